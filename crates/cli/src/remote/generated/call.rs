//! Runs a single-operation command: builds the request, sends it, and prints the response.

use authrai_core::policy::path_in_words;
use authrai_core::{id::TokenId, rfc3339};
use authrai_sys::{clock, secrets::KeyKind, untrusted};
use clap::{ArgMatches, Command};
use serde_json::{Value, json};

use super::{approvals, arguments, bulk, irreversible, scopes};
use crate::{
    Exit, Failure, output, pasted,
    remote::{
        api::{
            client::Client,
            lookup,
            operations::Operation,
            rejection,
            render::{self, Format},
            request::Request,
            tenant,
        },
        show,
    },
};

/// How far a node's clock may be ahead of this machine's.
const CLOCKS_APART_MS: u64 = 5 * 60_000;

/// Operations that may revoke the current key, directly or through a key that it derives from.
const REVOKES_KEYS: [&str; 4] =
    ["deleteApiKey", "updateApiKey", "rotateApiKey", "deleteOperatorKey"];

/// Operations whose responses may include rule warnings.
const WARNING_ABOUT_RULES: [&str; 5] =
    ["createPolicy", "updatePolicy", "getPolicy", "updateAgent", "updateResource"];

/// The list sections of a configuration file, none of which is a field of a create request.
const SECTIONS: [&str; 5] = ["agents", "resources", "policies", "webhooks", "trusted_issuers"];

/// Returns the command of `operation`.
pub fn command(operation: &Operation) -> Command {
    bulk::with_selection(arguments::command(operation), operation)
}

/// Runs the command of `operation`.
///
/// # Errors
/// If the flags are invalid, the node rejects the request, or the result is negative.
pub async fn run(operation: &Operation, flags: &ArgMatches) -> Result<(), Failure> {
    if let Some(action) = bulk::Action::requested(operation, flags) {
        return bulk::run(operation, &action, flags).await;
    }
    let format = Format::of(flags);
    let mut request = adapted(operation, arguments::read(operation, flags).await?, format);
    arguments::check_filters(&request)?;
    if let Some(mistake) = mistake(operation, &request) {
        return Err(Failure::new(Exit::Usage, mistake));
    }
    // A resource belongs to one tenant, although another can register the same URL.
    let verifies_for_resource = operation.id == "verifyToken"
        && matches!(flags.try_contains_id(arguments::RESOURCE), Ok(true))
        && tenant::is_configured(flags);
    if operation.id == "consumeToken" || verifies_for_resource {
        tenant::complete(flags, request.body.get_or_insert_default()).await?;
    }

    let client = Client::new(flags, request.by_operator)?;
    scopes::edit(&client, operation, flags, &mut request).await?;
    if operation.id == "approveApproval" {
        approvals::review(&client, &request, flags).await?;
    }
    irreversible::confirm(&client, operation, &request, flags).await?;
    let response = match operation.has_pages() {
        true if flags.get_flag("all") => client.all(request.clone()).await,
        true => client.up_to_limit(&request).await,
        false => irreversible::send(&client, &request, flags).await,
    };
    let response = response.map_err(|Failure { exit, message }| {
        Failure::new(exit, rejection::with_ids(message, &request))
    });
    let mut response = match response {
        Err(Failure { exit, message })
            if operation.id == "issueToken" && message.contains(" pol_") =>
        {
            return Err(Failure::new(exit, show::names::in_message(&client, message).await));
        }
        response => {
            response.map_err(|failure| arguments::in_terms_of_flags(operation, flags, failure))?
        }
    };
    if matches!(operation.id, "createAgent" | "updateAgent")
        && request.body.as_ref().is_some_and(|body| body["name"].is_string())
        && let Some(warning) = lookup::namesakes(flags, &response).await
    {
        output::note(&format!("warning: {warning}"));
    }
    if WARNING_ABOUT_RULES.contains(&operation.id) {
        warn_about_rules(&response);
        if let Some(fields) = response.as_object_mut().filter(|_| format == Format::Table) {
            fields.remove("warnings");
        }
    }
    if REVOKES_KEYS.contains(&operation.id) {
        warn_if_locked_out(&client).await;
    }
    match format {
        Format::Table => show::answer(&client, operation, &request, &response).await?,
        format => render::print_response(&response, !operation.columns.is_empty(), format)?,
    }
    // Lets scripts test the result by exit code.
    negative(operation, &response).map_or(Ok(()), |why| Err(Failure::new(Exit::Negative, why)))
}

/// Prints a response's policy warnings to standard error.
fn warn_about_rules(response: &Value) {
    for warning in render::items(&response["warnings"]) {
        let policy = Some(&warning["policy_name"])
            .filter(|it| it.is_string())
            .unwrap_or(&warning["policy_id"]);
        let [policy, field, message] = [policy, &warning["field"], &warning["message"]]
            .map(|it| it.as_str().unwrap_or_default());
        let (policy, message) = (untrusted::quoted(policy), untrusted::line(message));
        let field = path_in_words(field);
        output::note(&format!("warning: policy {policy}, {field}: {message}"));
    }
}

/// Warns if the node no longer accepts the client's key.
async fn warn_if_locked_out(client: &Client) {
    let session = client.send(&Request::get("/v1/session")).await;
    if session.is_err_and(|failure| failure.exit == Exit::Negative) {
        output::note(&format!(
            "warning: the key you are using, from {}, no longer works. Replace it. If you have no \
             other key, create one in the dashboard or ask an operator",
            client.source().unwrap_or_default()
        ));
    }
}

/// Adjusts the request for interactive use.
fn adapted(operation: &Operation, request: Request, format: Format) -> Request {
    match (operation.id, request.parameter("q").filter(|it| pasted::is_secret(it))) {
        // Send a secret in the body, because proxies log URLs.
        ("search", Some(secret)) => {
            Request::post("/v1/search", json!({"q": pasted::secret(secret)}))
        }
        ("listAuditLog", _) if request.parameter("after_seq").is_none() => {
            request.or_query("order", "desc")
        }
        ("getStats", _) if format == Format::Table => request.or_query("group_by", "agent"),
        ("simulatePolicies", _) => {
            let mut body = request.body.unwrap_or_default();
            if body["scope"].is_null() {
                body["scope"] = json!([]);
            }
            Request { body: Some(body), ..request }
        }
        _ => request,
    }
}

/// Detects usage mistakes that would produce a misleading response.
fn mistake(operation: &Operation, request: &Request) -> Option<String> {
    let body = request.body.clone().unwrap_or_default();
    let token = body["token"].as_str().unwrap_or_default();
    let is_id = token.parse::<TokenId>().is_ok();
    Some(match operation.id {
        _ if KeyKind::ALL.iter().any(|kind| token.starts_with(kind.prefix())) => {
            "this is a key, not a token. `authrai search KEY` shows its owner and status. To \
             revoke a key, use `authrai key delete` or `authrai agent rotate-key`"
                .into()
        }
        "revokeToken" if body["token_id"].is_null() && !is_id && !pasted::is_secret(token) => {
            "pass a whole token, or a token ID from `authrai token list`. To revoke all of an \
             agent's tokens, run `authrai agent revoke-tokens AGENT`"
                .into()
        }
        // The verdict would be `malformed`, even for a valid token's ID.
        "verifyToken" if is_id => format!(
            "{token} is a token ID, and only the token itself can be verified. Run `authrai token \
             get {token}` to see whether it is active"
        ),
        "simulatePolicies" if !body["changes"].is_null() => {
            "a simulation uses the current policies. To try a change, use `authrai check` or \
             `authrai plan`"
                .into()
        }
        _ if operation.id.starts_with("create")
            && SECTIONS.iter().any(|it| body[it].is_array()) =>
        {
            "this file contains a configuration. Use `authrai apply -f FILE`".into()
        }
        _ => return empty_period(request),
    })
}

/// Returns why the request's time range is necessarily empty, if it is.
fn empty_period(request: &Request) -> Option<String> {
    let time =
        |name: &str| request.parameter(name).and_then(|it| Some((it, rfc3339::parse_ms(it)?)));
    let (from, from_ms) = time("from")?;
    match time("to") {
        Some((to, to_ms)) if to_ms < from_ms => Some(format!(
            "--from ({from}) is later than --to ({to}). Swap them: durations count back from now"
        )),
        _ if from_ms > clock::now_ms() + CLOCKS_APART_MS => Some(format!(
            "--from ({from}) is in the future. Times are in UTC unless they have an offset, such \
             as 2026-07-01T14:00:00+02:00"
        )),
        _ => None,
    }
}

/// Returns why the command should fail despite a successful response, if it should.
fn negative(operation: &Operation, response: &Value) -> Option<String> {
    Some(match operation.noun {
        _ if response["valid"] == false => rejection::of_token(&response["reason"]),
        "provider" if response["ok"] == false => "the provider has these problems".into(),
        _ if response["ok"] == false => "the token was rejected for these reasons".into(),
        _ if response["status"] == "pending_approval" => format!(
            "no token yet: the request needs approval at {}\n{}",
            render::text(&response["approval_url"]),
            output::HOW_TO_GET_APPROVAL
        ),
        _ => return None,
    })
}
