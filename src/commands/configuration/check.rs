//! `authrai check`, and the test run that precedes `plan` and `apply`.

use authrai_api::check::{self, NamedRule, Report, TestResult};
use authrai_api_base::problem::FieldError;
use authrai_cli::{
    Exit, Failure, model,
    output::{self, counted},
    remote::{
        Format,
        configuration::{self, Files, findings},
        print_response, with_output,
    },
    styled::{self, Look, Text},
};
use authrai_core::policy::rule_number;
use clap::{ArgMatches, Command};
use serde_json::{Value, json};

use super::input::Input;

/// `authrai check`
pub fn command() -> Command {
    let about = "Check files and run their tests, without a node or a key";
    with_output(configuration::with_files(Command::new("check")).about(about))
}

/// Runs `authrai check`.
///
/// # Errors
/// With [`Exit::Negative`] if a test fails, and with [`Exit::Data`] if the files are invalid.
pub fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let Input { mut files, tests, .. } = Input::read(flags)?;
    let report =
        check::run(files.configuration.take(), tests).map_err(|errors| invalid(&files, &errors))?;
    let warnings: Vec<model::PlanWarning> = model::parse(&json!(report.warnings))?;

    let format = Format::of(flags);
    match format {
        Format::Table => {
            findings::show(&files, &warnings)?;
            show(&failures(&files, &report))?;
            show(&untested(&files, &report))?;
        }
        Format::Json | Format::Yaml => print_response(&document(&files, &report), false, format)?,
        Format::Quiet => {}
    }

    require_success(&report, Exit::Negative, "")?;
    findings::enforce_strict(&warnings, flags)?;
    if format == Format::Table { styled::show(&[success(&report)]) } else { Ok(()) }
}

/// Runs the tests in `input`, if it has any. Warnings are not printed here, because the node
/// reports them with its plan.
///
/// # Errors
/// With [`Exit::Data`] if a test fails, because `plan` reserves [`Exit::Negative`] for drift.
pub fn run_tests(input: &mut Input, flags: &ArgMatches) -> Result<(), Failure> {
    let Some(tests) = input.tests.take().filter(|tests| *tests != json!([])) else {
        return Ok(());
    };

    let files = &input.files;
    let report = check::run(files.configuration.clone(), Some(tests))
        .map_err(|errors| invalid(files, &errors))?;

    let mut lines = failures(files, &report);
    if lines.is_empty() {
        lines.push(success(&report));
    }
    if Format::of(flags) == Format::Table {
        show(&lines)?;
    } else {
        for line in lines {
            output::note(&line.to_string());
        }
    }

    require_success(&report, Exit::Data, ", so nothing was changed")
}

fn invalid(files: &Files, errors: &[FieldError]) -> Failure {
    let errors: Vec<_> = errors
        .iter()
        .cloned()
        .map(|FieldError { field, message }| model::FieldError { field, message })
        .collect();
    findings::invalid(files, &errors)
}

fn require_success(report: &Report, exit: Exit, consequence: &str) -> Result<(), Failure> {
    let failed = report.tests.iter().filter(|test| !test.passed).count();
    if failed == 0 {
        return Ok(());
    }

    let all = counted(report.tests.len(), "test");
    Err(Failure::new(exit, format!("{failed} of {all} failed{consequence}")))
}

/// Prints a paragraph and a blank line, unless the paragraph is empty.
fn show(lines: &[Text]) -> Result<(), Failure> {
    if lines.is_empty() {
        return Ok(());
    }

    styled::show(lines)?;
    styled::show(&[Text::default()])
}

fn success(report: &Report) -> Text {
    let summary = match report.tests.len() {
        0 => "The configuration is valid. It has no tests.".to_owned(),
        count => format!("{} passed.", counted(count, "test")),
    };
    Look::Good.of("✓ ") + summary
}

fn failures(files: &Files, report: &Report) -> Vec<Text> {
    let mut lines = Vec::new();
    for test in report.tests.iter().filter(|test| !test.passed) {
        let place = files.place(&test.path);
        lines.push(Look::Bad.of("✗ ") + format!("{place}: ") + Look::Strong.of(&test.name));
        lines.extend(details(files, test).into_iter().map(|detail| Text::blank(4) + detail));
    }
    lines
}

fn details(files: &Files, test: &TestResult) -> Vec<String> {
    let mut details: Vec<_> = test.problem.iter().chain(&test.reason).cloned().collect();
    let Some(rule) = &test.rule else { return details };

    let rule = format!("{}, at {}", rule_name(rule), files.place(&rule.path));
    details.push(match &test.evaluation_error {
        Some(error) => format!("{rule}, cannot be evaluated: {error}."),
        None => format!("Decided by {rule}."),
    });
    details
}

fn untested(files: &Files, report: &Report) -> Vec<Text> {
    let heading = match report.untested_rules.len() {
        0 => return Vec::new(),
        1 => "No test triggers this rule:",
        _ => "No test triggers these rules:",
    };

    let mut lines = vec![Text::from(heading)];
    for rule in &report.untested_rules {
        lines.push(Text::blank(2) + format!("{}: {}", files.place(&rule.path), rule_name(rule)));
    }
    lines
}

fn rule_name(rule: &NamedRule) -> String {
    format!("{}, rule {}", rule.policy, rule_number(rule.index))
}

/// Returns the report for `--output json`, with a `location` next to each `path`.
fn document(files: &Files, report: &Report) -> Value {
    let mut document = json!(report);
    add_locations(files, &mut document);
    document
}

fn add_locations(files: &Files, value: &mut Value) {
    match value {
        Value::Array(items) => {
            for item in items {
                add_locations(files, item);
            }
        }
        Value::Object(members) => {
            for member in members.values_mut() {
                add_locations(files, member);
            }
            if let Some(path) = members.get("path").and_then(Value::as_str) {
                members.insert("location".into(), files.place(path).into());
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
