//! `authrai plan`, `apply`, `export` and `schema`: an environment's configuration as files.
//!
//! The node compares and applies. This module reads the files, and maps the node's errors back to
//! their lines.

mod export;
mod files;
mod outline;
mod schema;

use authrai_sys::untrusted;
use clap::{ArgAction, ArgMatches, Command};
use serde_json::{Value, json};

use self::files::Files;
pub use self::{
    export::{command as export_command, run as export},
    schema::{command as schema_command, run as schema},
};
use crate::{
    Exit, Failure,
    confirm::Confirm,
    flag,
    output::{self, counted},
    progress,
    remote::{
        api::{
            client::Client,
            flags::with_flags,
            render::{self, Format, count, items, text},
            request::Request,
        },
        show::{changes, replay},
    },
    styled::{self, Text},
};

const FILE_FORMAT: &str = "\
A file has any of the sections settings, agents, resources, policies, webhooks and trusted_issuers.
`authrai export` prints the current ones:

  agents:
    - {name: mailer, owner: sales, allowed_scope: [mail.send]}
  policies:
    - name: mail needs a person
      rules:
        - {effect: require_approval, agents: [mailer]}";

/// Maximum names in the question before deletions.
const NAMES_MAX: usize = 10;

/// `authrai plan`
pub fn plan_command() -> Command {
    let about = "Show what applying files would change; exits with 1 if anything would";
    with_flags(with_files(Command::new("plan")).about(about).args(replay::flags()))
}

/// `authrai apply`
pub fn apply_command() -> Command {
    let about = "Make agents, resources, policies and more match files";
    with_flags(Confirm::add_to(with_files(Command::new("apply"))).about(about))
}

fn with_files(command: Command) -> Command {
    let path = "YAML or JSON file, a folder of them, or - for standard input. Can be repeated";
    let file = flag::with_value("file", "PATH", path).short('f').action(ArgAction::Append);
    let prune = "Delete the objects that a section does not list. Agents are revoked";
    command.after_help(FILE_FORMAT).arg(file.required(true)).arg(flag::switch("prune", prune))
}

/// Runs `authrai plan`.
///
/// # Errors
/// With [`Exit::Negative`] if there are changes, and only then.
pub async fn plan(flags: &ArgMatches) -> Result<(), Failure> {
    let (client, files) = (Client::new(flags, false)?, Files::read(flags)?);
    let plan = send(&client, &files, "plan", json!({"prune": flags.get_flag("prune")})).await?;
    let (changes, policy_changes) = (items(&plan["changes"]), items(&plan["policy_changes"]));
    match Format::of(flags) {
        Format::Table => {
            let mut lines = changes::lines(changes, styled::columns());
            if !policy_changes.is_empty() {
                lines.extend(replay::show(&client, flags, policy_changes).await);
            }
            styled::show(&lines)?;
        }
        format => print(&plan, format)?,
    }
    warn(&files, &plan);
    if changes.is_empty() {
        return Ok(());
    }
    let message = "the environment differs from the files. To change it, run `authrai apply` with the same arguments";
    Err(Failure::new(Exit::Negative, message))
}

/// Runs `authrai apply`.
///
/// # Errors
/// If the files are invalid or the key lacks a permission, in which case nothing changes.
pub async fn apply(flags: &ArgMatches) -> Result<(), Failure> {
    let (client, files) = (Client::new(flags, false)?, Files::read(flags)?);
    let (prune, format) = (flags.get_flag("prune"), Format::of(flags));
    let mut plan = send(&client, &files, "plan", json!({"prune": prune})).await?;
    if format == Format::Table {
        styled::show(&changes::lines(items(&plan["changes"]), styled::columns()))?;
    }
    warn(&files, &plan);
    if !items(&plan["changes"]).is_empty() {
        check_permissions(&plan)?;
        confirm_deletions(&plan, flags)?;
        plan = send(&client, &files, "apply", json!({"prune": prune, "digest": plan["digest"]}))
            .await?;
        if format == Format::Table {
            styled::show(&changes::applied(items(&plan["changes"]), styled::columns()))?;
        }
    }
    if format == Format::Table { Ok(()) } else { print(&plan, format) }
}

fn print(plan: &Value, format: Format) -> Result<(), Failure> {
    match format {
        Format::Quiet => render::print_response(&json!({"data": plan["changes"]}), true, format),
        format => render::print_response(plan, false, format),
    }
}

/// Sends the files with the other fields in `body`. An error never has the exit code of drift.
async fn send(
    client: &Client,
    files: &Files,
    action: &str,
    mut body: Value,
) -> Result<Value, Failure> {
    body["configuration"] = files.configuration.clone();
    let spinner = progress::waiting(if action == "plan" { "Planning" } else { "Applying" });
    let sent =
        client.send_or_problem(&Request::post(&format!("/v1/configuration/{action}"), body)).await;
    spinner.finish_and_clear();
    let not_drift = |Failure { exit, message }| {
        Failure::new(if exit == Exit::Negative { Exit::TryAgain } else { exit }, message)
    };
    let (problem, failure) = match sent.map_err(not_drift)? {
        Ok(plan) => return Ok(plan),
        Err(rejected) => rejected,
    };
    Err(match problem["status"].as_u64() {
        Some(422) if !items(&problem["errors"]).is_empty() => {
            invalid(files, items(&problem["errors"]))
        }
        Some(401 | 403) => Failure::new(Exit::Denied, failure.message),
        Some(409 | 429) => Failure::new(Exit::TryAgain, failure.message),
        Some(400..500) => Failure::new(Exit::Data, failure.message),
        _ => Failure::new(Exit::Unavailable, failure.message),
    })
}

fn invalid(files: &Files, errors: &[Value]) -> Failure {
    let line = |error: &Value| {
        let field = error["field"].as_str().unwrap_or_default();
        let (place, field) = files.locate(field.strip_prefix("configuration.").unwrap_or(field));
        let message = error["message"]
            .as_str()
            .unwrap_or_default()
            .replace("field of this request", "known field");
        format!("\n  {}", untrusted::line(&format!("{place}{field} {message}")))
    };
    let lines: String = errors.iter().map(line).collect();
    Failure::new(
        Exit::Data,
        format!("the configuration is not valid, so nothing was changed:{lines}"),
    )
}

fn warn(files: &Files, plan: &Value) {
    for warning in items(&plan["warnings"]) {
        let (place, field) = files.locate(warning["path"].as_str().unwrap_or_default());
        let message = warning["message"].as_str().unwrap_or_default();
        output::note(&untrusted::line(&format!("warning: {place}{field}: {message}")));
    }
    if let unlisted @ 1.. = count(&plan["unlisted"]) {
        output::note(&format!(
            "note: the files do not list {}, which --prune would delete",
            counted(unlisted, "existing object")
        ));
    }
}

fn check_permissions(plan: &Value) -> Result<(), Failure> {
    let missing: Vec<_> = items(&plan["missing_permissions"]).iter().map(text).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!(
        "these changes need a key that also has {}. Nothing was changed",
        missing.join(", ")
    );
    Err(Failure::new(Exit::Denied, message))
}

/// Without `--prune`, the only deletions are identities that are being replaced.
fn confirm_deletions(plan: &Value, flags: &ArgMatches) -> Result<(), Failure> {
    let deleted = items(&plan["changes"]).iter().filter(|it| it["action"] == "delete");
    let names: Vec<_> = deleted.map(|it| Text::to_string(&changes::subject(it))).collect();
    if names.is_empty() || !flags.get_flag("prune") {
        return Ok(());
    }
    let more = if names.len() > NAMES_MAX { ", …" } else { "" };
    let shown = names[..names.len().min(NAMES_MAX)].join(", ");
    Confirm::of(flags)
        .ask(&format!("This deletes {}: {shown}{more}.", counted(names.len(), "object")))
}
