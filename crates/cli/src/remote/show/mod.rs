//! Human-readable output for API responses: lists as tables, objects field by field, and changes as
//! sentences.
//!
//! [`value`] formats a single value, [`list`] and [`object`] arrange values, and [`table`] fits
//! them to the terminal. Scripts should read JSON, so this output may change.

mod budgets;
mod calls;
pub mod changes;
mod confirmation;
pub mod events;
mod flow;
mod footprint;
pub mod headline;
pub mod list;
pub mod names;
mod object;
mod plans;
pub mod replay;
pub mod review;
pub mod sentence;
mod simulation;
mod stats;
pub mod table;
mod tool_changes;
pub mod value;

pub use authrai_sys::units;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::value::Reader;
use crate::{
    Exit, Failure,
    invocation::quoted,
    remote::api::{client::Client, operations::Operation, render::text, request::Request},
    styled::{self, Look, Text},
};

/// Prints the response to a request.
///
/// # Errors
/// If standard output cannot be written.
pub async fn answer(
    client: &Client,
    operation: &Operation,
    request: &Request,
    answer: &Value,
) -> Result<(), Failure> {
    let room = styled::columns();
    styled::show(&match operation.id {
        "getStats" => stats::lines(request, answer, room),
        "getBilling" | "changePlan" => plans::lines(answer, room),
        "previewOffboarding" | "offboardPerson" | "previewContainment" | "containApiKey"
        | "containActor" => footprint::lines(request, answer, room),
        "listActivity" => calls::list(request, &typed(answer)?, room),
        "getActivity" => calls::detail(&typed(answer)?, room),
        "listBudgets" => budgets::lines(request, &typed(answer)?, room),
        "simulatePolicies" => simulation::lines(request, answer, room),
        _ if !operation.columns.is_empty() => list::page(operation, request, answer, room),
        // The command's error message says it all.
        _ if answer["valid"] == false => Vec::new(),
        _ => single(client, operation, request, answer, room).await,
    })
}

fn typed<T: DeserializeOwned>(answer: &Value) -> Result<T, Failure> {
    T::deserialize(answer).map_err(|error| {
        let message = format!(
            "cannot read the node's response: {error}. Run `authrai version` to compare versions, \
             or add -o json"
        );
        Failure::new(Exit::Data, message)
    })
}

async fn single(
    client: &Client,
    operation: &Operation,
    request: &Request,
    answer: &Value,
    room: usize,
) -> Vec<Text> {
    let names = Value::from(names::of(client, answer).await);
    let reader = Reader::new(&names);
    let mut lines = Vec::new();
    if let Some(confirmed) = confirmation::of(operation, answer, &reader) {
        lines = confirmed.sentence.behind(Look::Good.of("✓") + " ", room);
        if confirmed.is_complete {
            return lines;
        }
        lines.push(Text::default());
    }
    let secret = confirmation::secret(operation);
    let mut shown = object::flattened(answer);
    if let Some(fields) = shown.as_object_mut() {
        let is_secret = |field: &str| secret.is_some_and(|(secret, _)| secret == field);
        fields.retain(|field, _| is_news(operation, request, field) && !is_secret(field));
    }
    lines.extend(object::fields(&shown, &reader, room));
    lines.extend(next_step(client, operation, answer, room).await);
    if let Some((secret, what)) =
        secret.and_then(|(field, what)| Some((answer[field].as_str()?, what)))
    {
        lines.extend(styled::shown_once(what, secret));
    }
    lines
}

/// Returns whether to show a response field. After a write, only the affected fields are shown.
fn is_news(operation: &Operation, request: &Request, field: &str) -> bool {
    let is_given = request.body.as_ref().is_some_and(|body| body.get(field).is_some());
    let begins = |verbs: &[&str]| verbs.iter().any(|verb| operation.verb.starts_with(verb));
    match field {
        // Already conveyed by the sentence above or the exit code.
        "valid" | "ok" => false,
        "id" => true,
        _ if operation.id.starts_with("update") => {
            is_given || ["status", "roles", "secrets_seen"].contains(&field)
        }
        _ if begins(&["rotate", "sign-in-link"]) && confirmation::secret(operation).is_some() => {
            field.ends_with("expires_at") || field == "public_key"
        }
        _ => true,
    }
}

/// A narrower terminal gets no optional tip, because its commands would not fit.
const TIP_MIN_COLUMNS: usize = 80;

/// Returns the user's next step for an object, if any. Text that is meant to be copied is never
/// wrapped.
async fn next_step(
    client: &Client,
    operation: &Operation,
    answer: &Value,
    room: usize,
) -> Vec<Text> {
    let id = text(&answer["id"]);
    let has_worked = answer["last_token_at"].is_string();
    let (step, copied) = match operation.noun {
        "agent" if operation.id == "createAgent" && answer["secret_key"].is_string() => (
            "Run the agent with these variables, and its key as AUTHRAI_CLIENT_SECRET:",
            variables(client, &id).await,
        ),
        "agent" if operation.id == "getAgent" && has_worked && room >= TIP_MIN_COLUMNS => (
            "To see its calls, and what it has spent:",
            vec![
                format!("authrai call list --agent {id} --since today"),
                format!("authrai budget list --agent {id}"),
            ],
        ),
        "webhook" if answer["failing_since"].is_string() => (
            "Deliveries to this webhook are failing. To inspect them and try again:",
            vec![format!("authrai webhook deliveries {id}"), format!("authrai webhook test {id}")],
        ),
        "domain" if answer["txt_record"].is_object() && answer["status"] != "verified" => (
            "The domain is not verified. Publish the TXT record, then check it:",
            vec![format!("authrai domain check {}", text(&answer["domain"]))],
        ),
        _ => return Vec::new(),
    };
    let mut lines = vec![Text::default()];
    lines.extend(Text::from(step).wrapped(room));
    lines.push(Text::default());
    lines.extend(copied.iter().map(|line| Text::blank(2) + Look::Code.of(line)));
    lines
}

/// Returns shell commands that set an agent's environment variables, except its secret key.
async fn variables(client: &Client, agent: &str) -> Vec<String> {
    // The agent already exists, so an error here must not fail the command.
    let session = client.send(&Request::get("/v1/session")).await.unwrap_or_default();
    let all = [
        ("URL", Some(&*client.url)),
        ("ISSUER", session["issuer"].as_str()),
        ("CLIENT_ID", Some(agent)),
    ];
    let export = |(name, value): (&str, Option<&str>)| {
        Some(format!("export AUTHRAI_{name}={}", quoted(value?)))
    };
    all.into_iter().filter_map(export).collect()
}
