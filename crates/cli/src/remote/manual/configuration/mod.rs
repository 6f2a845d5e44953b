//! `authrai plan`, `apply`, `export` and `docs schema`: an environment's configuration as files.
//!
//! The node compares the configuration with the environment and applies the changes. This module
//! finds the files, and maps the node's errors and warnings back to their source lines.
//!
//! The binary crate reads the files and calls [`plan`] or [`apply`], because handling gateway files
//! and running tests require dependencies that this crate lacks.

mod export;
pub mod findings;
mod plan;
mod schema;

pub use authrai_files::{Files, Origin, Source};
use clap::{ArgAction, ArgMatches, Command};
use serde_json::{Value, json};

pub use self::{
    export::{command as export_command, run as export},
    plan::Plan,
    schema::run as schema,
};
pub use crate::remote::api::source::{read_source, read_sources};
use crate::{
    Exit, Failure,
    confirm::Confirm,
    flag,
    output::{self, counted},
    remote::{
        api::{
            client::Client,
            flags::with_flags,
            render::{self, Format},
        },
        show::{changes, replay},
    },
    styled,
};

const FILE_FORMAT: &str = "\
A file has any of the sections settings, agents, resources, policies, webhooks, trusted_issuers and
tests. `authrai export` prints the current ones. A gateway.yaml and its tools files define resources too.

  agents:
    - {name: mailer, owner: sales, allowed_scope: [mail.send]}
  resources:
    - {name: Mail, identifier: https://mail.example, scopes: [{name: mail.send}]}
  policies:
    - name: mail needs a person
      rules:
        - {effect: require_approval, agents: [mailer]}
  tests:
    - {name: mail waits, agent: mailer, scope: [mail.send], expect: pending}";

/// `authrai plan`
pub fn plan_command() -> Command {
    let about = "Show what applying files would change; exits with 1 if anything would";
    let command = with_files(Command::new("plan")).about(about).args(plan_flags());
    with_flags(command.arg(replay::flag()))
}

/// `authrai apply`
pub fn apply_command() -> Command {
    let about = "Make agents, resources, policies and more match files";
    let command = with_files(Command::new("apply")).about(about).args(plan_flags());
    with_flags(Confirm::add_to(command))
}

/// Adds `--file` and `--strict`, and describes the file format.
pub fn with_files(command: Command) -> Command {
    let path = "YAML or JSON file, a folder of them, or - for standard input. Can be repeated";
    let file = flag::with_value("file", "PATH", path).short('f').action(ArgAction::Append);
    let strict = flag::switch("strict", "Treat warnings as errors, which exit with 65");
    let zones = "Directory of newer time zones for the tests, like a node's time_zones_dir";
    let zones = flag::with_value("time-zones-dir", "DIR", zones).env("AUTHRAI__TIME_ZONES_DIR");
    command.after_help(FILE_FORMAT).arg(file.required(true)).arg(strict).arg(zones)
}

fn plan_flags() -> [clap::Arg; 2] {
    let prune = "Delete the objects that a section does not list. Agents are revoked";
    let overwrite = "Change this object even if it was last changed by hand. Can be repeated";
    [
        flag::switch("prune", prune),
        flag::with_value("overwrite", "NAME", overwrite).action(ArgAction::Append),
    ]
}

async fn fetch(client: &Client, files: &Files, flags: &ArgMatches) -> Result<Plan, Failure> {
    let overwrite = flags.get_many::<String>("overwrite").into_iter().flatten().cloned().collect();
    Plan::fetch(client, files, flags.get_flag("prune"), overwrite).await
}

/// Runs `authrai plan`.
///
/// # Errors
/// Fails with [`Exit::Negative`] if there are changes. No other failure uses that exit code.
pub async fn plan(client: &Client, files: &Files, flags: &ArgMatches) -> Result<(), Failure> {
    if flags.contains_id("replay") && Format::of(flags) != Format::Table {
        let message = "--replay needs the default output format. For JSON, send the plan's \
                       policy_changes to POST /v1/policies/replay";
        return Err(Failure::new(Exit::Usage, message));
    }

    let plan = fetch(client, files, flags).await?;
    let format = Format::of(flags);
    show(&plan, files, format)?;

    if format != Format::Table {
        print(&plan.response, format)?;
    } else if let Some(&period_s) = flags.get_one::<u64>("replay") {
        styled::show(&replay::show(client, period_s, &plan.details).await)?;
    }

    plan.check_conflicts(files)?;
    findings::enforce_strict(&plan.details.warnings, flags)?;
    if plan.details.changes.is_empty() {
        return Ok(());
    }

    let except = if flags.contains_id("replay") { ", except --replay" } else { "" };
    let message = format!(
        "the environment differs from the files. To change it, run `authrai apply` with the same \
         arguments{except}"
    );
    Err(Failure::new(Exit::Negative, message))
}

/// Runs `authrai apply`.
///
/// # Errors
/// If the files are invalid or the key lacks a permission, in which case nothing changes.
pub async fn apply(client: &Client, files: &Files, flags: &ArgMatches) -> Result<(), Failure> {
    let mut plan = fetch(client, files, flags).await?;
    let format = Format::of(flags);
    show(&plan, files, format)?;
    plan.resolve_conflicts(files, Confirm::of(flags))?;
    findings::enforce_strict(&plan.details.warnings, flags)?;
    plan.check_permissions()?;
    plan.confirm(Confirm::of(flags))?;

    // Apply even an empty plan, because an entry that equals its object clears the object's mark.
    let has_changes = !plan.details.changes.is_empty();
    let plan = plan.apply(client, files).await?;
    if format == Format::Table && has_changes {
        styled::show(&changes::applied(&plan.details.changes, styled::columns()))?;
    }

    if format == Format::Table { Ok(()) } else { print(&plan.response, format) }
}

/// Shows a plan's changes and warnings. Machine-readable formats get only warnings, on stderr.
fn show(plan: &Plan, files: &Files, format: Format) -> Result<(), Failure> {
    if format == Format::Table {
        if plan.details.changes.is_empty() && plan.details.uncompared > 0 {
            let secrets = counted(plan.details.uncompared, "secret");
            let summary =
                format!("{secrets} could not be compared. Everything else is up to date.");
            styled::show(&styled::Text::from(summary).wrapped(styled::columns()))?;
        } else {
            styled::show(&changes::lines(&plan.details.changes, styled::columns()))?;
        }
        for sentence in &plan.details.coverage {
            let line = styled::Look::Faint.of("coverage") + format!(": {sentence}");
            styled::show(&line.wrapped(styled::columns()))?;
        }
        findings::show(files, &plan.details.warnings)?;
    } else {
        for warning in &plan.details.warnings {
            let line = findings::line(files, warning);
            output::note(&line.to_string());
        }
    }

    if plan.details.unlisted > 0 {
        output::note(&format!(
            "note: the files do not list {}, which --prune would delete",
            counted(plan.details.unlisted, "existing object")
        ));
    }
    Ok(())
}

fn print(plan: &Value, format: Format) -> Result<(), Failure> {
    // Quiet output is the list of changed objects.
    let is_list = format == Format::Quiet;
    if is_list {
        return render::print_response(&json!({"data": plan["changes"]}), is_list, format);
    }
    render::print_response(plan, is_list, format)
}
