//! A node's plan for a configuration, and the request that applies it.

use authrai_sys::untrusted;
use serde_json::{Value, json};

use super::{files::Files, findings};
use crate::{
    Exit, Failure,
    confirm::Confirm,
    output::counted,
    progress,
    remote::{
        api::{
            client::Client,
            render::{items, text},
            request::Request,
        },
        show::changes,
    },
};

/// Maximum names in a confirmation prompt.
const NAMES_MAX: usize = 10;

/// The changes that make an environment match some files.
pub struct Plan {
    /// The node's `ConfigurationPlan`.
    pub response: Value,
    prune: bool,
    overwrite: Vec<String>,
}

impl Plan {
    /// Has a node compare `files` with the environment. `overwrite` names the objects whose
    /// conflicts to accept.
    ///
    /// # Errors
    /// If the files are invalid, or the request fails.
    pub async fn fetch(
        client: &Client,
        files: &Files,
        prune: bool,
        overwrite: Vec<String>,
    ) -> Result<Self, Failure> {
        let body = json!({"prune": prune, "overwrite": overwrite});
        let response = send(client, files, "plan", body).await?;
        Ok(Self { response, prune, overwrite })
    }

    /// Makes exactly the planned changes, and returns them.
    ///
    /// # Errors
    /// If the environment has changed since the plan, or the request fails.
    pub async fn apply(&self, client: &Client, files: &Files) -> Result<Self, Failure> {
        let digest = &self.response["digest"];
        let body = json!({"prune": self.prune, "overwrite": self.overwrite, "digest": digest});
        let response = send(client, files, "apply", body).await?;
        Ok(Self { response, prune: self.prune, overwrite: self.overwrite.clone() })
    }

    /// Returns the changes, each with an `action`, a `kind`, a `name` and `fields`.
    pub fn changes(&self) -> &[Value] {
        items(&self.response["changes"])
    }

    /// Returns the warnings and notes, as [`findings::show`] takes them.
    pub fn warnings(&self) -> &[Value] {
        items(&self.response["warnings"])
    }

    /// Checks that the key can make the changes.
    ///
    /// # Errors
    /// If it lacks a permission.
    pub fn check_permissions(&self) -> Result<(), Failure> {
        let missing: Vec<_> =
            items(&self.response["missing_permissions"]).iter().map(text).collect();
        if missing.is_empty() {
            return Ok(());
        }

        let message = format!(
            "these changes need a key that also has {}. Nothing was changed",
            missing.join(", ")
        );
        Err(Failure::new(Exit::Denied, message))
    }

    /// Fails if a change would restore access that was withdrawn by hand.
    pub(super) fn check_conflicts(&self, files: &Files) -> Result<(), Failure> {
        let conflicts = items(&self.response["conflicts"]);
        if conflicts.is_empty() {
            return Ok(());
        }

        let mut report =
            "the files would restore access that was withdrawn by hand, so nothing was changed:"
                .to_owned();
        for conflict in conflicts {
            let (place, _) = files.locate(conflict["path"].as_str().unwrap_or_default());
            let message = conflict["message"].as_str().unwrap_or_default();
            report += "\n  ";
            report += &untrusted::line(&format!("{place}{message}"));
        }

        report += "\nUpdate the files to match `authrai export`. To restore the access instead, add \
                   --overwrite NAME for each object";
        Err(Failure::new(Exit::Data, report))
    }

    /// Asks before deleting objects or moving resources.
    pub(super) fn confirm(&self, confirm: Confirm) -> Result<(), Failure> {
        let mut effects = Vec::new();

        // Without `--prune`, the only deletions are identities that are being replaced.
        let deleted: Vec<_> =
            self.changes().iter().filter(|change| change["action"] == "delete").collect();
        if self.prune && !deleted.is_empty() {
            let count = counted(deleted.len(), "object");
            effects.push(format!("This deletes {count}: {}.", names(&deleted)));
        }

        let moved: Vec<_> = self.changes().iter().filter(|change| is_move(change)).collect();
        if !moved.is_empty() {
            effects.push(format!(
                "This changes the identifier of {}, and revokes all tokens, grants and approvals \
                 for the old and the new one.",
                names(&moved)
            ));
        }

        if effects.is_empty() { Ok(()) } else { confirm.ask(&effects.join(" ")) }
    }
}

fn is_move(change: &Value) -> bool {
    change["kind"] == "resource"
        && change["action"] == "update"
        && items(&change["fields"]).iter().any(|field| field["field"] == "identifier")
}

fn names(changed: &[&Value]) -> String {
    let shown = changed.iter().take(NAMES_MAX);
    let mut names: Vec<_> = shown.map(|change| changes::subject(change).to_string()).collect();
    if changed.len() > NAMES_MAX {
        names.push("…".to_owned());
    }
    names.join(", ")
}

/// Gives a failed request another exit code than 1, which `plan` reserves for drift.
fn not_drift(failure: Failure) -> Failure {
    let exit = if failure.exit == Exit::Negative { Exit::TryAgain } else { failure.exit };
    Failure::new(exit, failure.message)
}

/// Sends the files with the other fields in `body`. An error never has the exit code of drift.
async fn send(
    client: &Client,
    files: &Files,
    action: &str,
    mut body: Value,
) -> Result<Value, Failure> {
    body["configuration"] = files.configuration.clone();
    let request = Request::post(&format!("/v1/configuration/{action}"), body);

    let spinner = progress::waiting(if action == "plan" { "Planning" } else { "Applying" });
    let sent = client.send_or_problem(&request).await;
    spinner.finish_and_clear();

    let (problem, failure) = match sent.map_err(not_drift)? {
        Ok(plan) => return Ok(plan),
        Err(rejected) => rejected,
    };
    let errors = items(&problem["errors"]);
    Err(match problem["status"].as_u64() {
        Some(422) if !errors.is_empty() => findings::invalid(files, errors),
        Some(401 | 403) => Failure::new(Exit::Denied, failure.message),
        Some(409 | 429) => Failure::new(Exit::TryAgain, failure.message),
        Some(400..500) => Failure::new(Exit::Data, failure.message),
        _ => Failure::new(Exit::Unavailable, failure.message),
    })
}
