//! Error messages for rejected requests and invalid tokens.
//!
//! API messages refer to routes and fields. This module adds the equivalent commands.

use authrai_core::policy::path_in_words;
use authrai_sys::untrusted;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::{
    access, document, nouns,
    operations::OPERATIONS,
    render::{items, text},
    request::Request,
};

/// The prefix of each invalid field's line.
pub const FIELD: &str = "\n  ";

/// API sentences and their CLI equivalents.
const TRANSLATED: [(&str, &str); 8] = [
    ("POST /v1/calls", "`authrai call decide`"),
    ("GET /v1/cluster lists", "`authrai cluster status` lists"),
    ("`GET /v1/cluster`", "`authrai cluster status`"),
    ("PATCH it with {\"enabled\": true}", "`authrai webhook enable WEBHOOK`"),
    ("Set its status to active first", "Resume it: `authrai agent resume AGENT`"),
    ("Create a new agent", "Create a new one: `authrai agent create NAME --owner OWNER`"),
    (
        "outside the agent's allowed_scope",
        "outside the agent's allowed_scope. To allow it, run `authrai agent update AGENT \
         --add-scope SCOPE`",
    ),
    ("This route requires", "This command requires"),
];

/// Formats an API `problem` from `url`. `source` is where the key came from.
pub fn message(problem: &Value, status: u16, url: &str, source: Option<&str>) -> String {
    let Some(detail) = problem["detail"].as_str() else {
        return format!(
            "{url} returned {status} and does not look like an AuthRAI node. Check the URL and \
             port"
        );
    };
    let errors = items(&problem["errors"]);
    let field = |error: &Value| {
        let message = translated(untrusted::line(error["message"].as_str().unwrap_or_default()));
        format!("{FIELD}{}: {message}", path_in_words(&text(&error["field"])))
    };
    let fields: String = errors.iter().map(field).collect();
    // This detail only restates the field errors.
    if problem["code"] == "validation_failed" && !errors.is_empty() {
        return format!("the request is not valid:{fields}");
    }
    let detail = translated(untrusted::line(detail));
    let remedy = remedy(problem["code"].as_str().unwrap_or_default(), &detail, url, source);
    detail + &fields + &remedy.map(|remedy| format!("\n{remedy}")).unwrap_or_default()
}

/// Replaces routes with commands in an API message.
pub fn translated(mut text: String) -> String {
    for (said, typed) in TRANSLATED {
        text = text.replace(said, typed);
    }
    for operation in OPERATIONS {
        let Some((method, path, _)) = document::route(operation.id) else { continue };
        let command = format!("authrai {} {}", operation.noun, operation.verb);
        // Require a delimiter, so that a longer path with the same prefix does not match.
        for end in [' ', '.', ','] {
            let route = format!("{} {path}{end}", method.to_uppercase());
            text = text.replace(&route, &format!("`{}`{end}", command.trim_end()));
        }
    }
    text
}

/// Replaces placeholders such as `AGENT` in suggested commands with the IDs in `request`.
pub fn with_ids(mut message: String, request: &Request) -> String {
    let path = percent_decode_str(&request.path).decode_utf8_lossy();
    let agent = request.body.as_ref().and_then(|body| body["agent_id"].as_str());
    for id in path.split('/').chain(agent) {
        let Some(noun) = nouns::prefix_of(id).and_then(nouns::with_prefix) else { continue };
        for end in ["`", " --"] {
            let placeholder = format!(" {}{end}", noun.word.to_uppercase());
            message = message.replace(&placeholder, &format!(" {id}{end}"));
        }
    }
    message
}

fn remedy(code: &str, detail: &str, url: &str, source: Option<&str>) -> Option<String> {
    Some(match code {
        "invalid_api_key" | "wrong_kind_of_key" | "missing_permission" => match source? {
            access::INPUT => format!("Nothing was stored. Check that the key belongs to {url}."),
            variable if variable.starts_with("AUTHRAI_") => {
                format!("The key for {url} is from {variable}. Set it to a different key.")
            }
            source => {
                format!("The key for {url} is from {source}. Run `authrai login` to replace it.")
            }
        },
        // Search does not cover cluster objects.
        "not_found" if !detail.contains("`authrai cluster ") => {
            "`authrai search ID` also finds inactive objects, and `authrai whoami` shows your \
             key's organization and environment."
                .into()
        }
        "no_such_route" => format!(
            "Check that {url} is a node's base URL, without a page or API path. Run `authrai \
             version` to see whether the node is older than this CLI."
        ),
        "plan_limit_reached" => {
            "Run `authrai billing show` for usage, or `authrai billing plans` for available plans."
                .into()
        }
        _ => return None,
    })
}

/// Formats the message for a token that is invalid for `reason`.
pub fn of_token(reason: &Value) -> String {
    let remedy = match reason.as_str().unwrap_or_default() {
        "malformed" => {
            "Pass the whole token, which starts with rai_live_, rai_test_ or eyJ. `authrai \
             search` identifies any other secret.\nTo read a file, use - < FILE. In a pipe, add \
             -q to `authrai token issue` to print only the token"
        }
        "unknown_key" | "bad_signature" => "It is incomplete, or from another cluster",
        "expired" | "revoked" | "consumed" => "Issue a new one with `authrai token issue`",
        "agent_revoked" => "This is permanent: create a new agent",
        "agent_paused" | "origin_paused" => "Resume the agent with `authrai agent resume AGENT`",
        "wrong_environment" => "Use a key for the token's environment, or pass --environment",
        "wrong_target" => "Pass the token's resource with --resource",
        "insufficient_scope" => "Omit --required-scope to see the token's scopes",
        "single_use" => "Only `authrai token consume` accepts it",
        "not_single_use" => "Use `authrai token verify` instead",
        "wrong_details" => "Pass the token's call with --authorization-details",
        _ => "`authrai audit list --token-id TOKEN` shows its history",
    };
    format!("the token is not valid: {}. {remedy}", text(reason))
}
