//! Completes the ids of resources in a shell: it asks the node, with the key of the current context.
//!
//! A shell waits for the answer, so a slow node yields no candidates instead of a delay.

use std::time::Duration;

use clap::Command;
use clap_complete::engine::{ArgValueCandidates, CompletionCandidate};
use serde_json::Value;

use super::{client::Client, flags::with_flags, render::text, request::Request};
use crate::untrusted::{shortened, word};

const LONGEST_WAIT: Duration = Duration::from_millis(1_500);
const NAME_MAX_CHARS: usize = 60;

/// The route that lists the resources to which each kind of id belongs.
const LISTS: [(&str, &str, &str); 12] = [
    ("/v1/agents/{id}", "agent_id", "/v1/agents"),
    ("/v1/tokens/{token_id}", "token_id", "/v1/tokens"),
    ("/v1/policies/{id}", "policy_id", "/v1/policies"),
    ("/v1/approvals/{id}", "approval_id", "/v1/approvals"),
    ("/v1/api-keys/{id}", "api_key_id", "/v1/api-keys"),
    ("/v1/webhooks/{id}", "webhook_id", "/v1/webhooks"),
    ("/v1/identity-providers/{id}", "identity_provider_id", "/v1/identity-providers"),
    ("/v1/people/{id}", "person_id", "/v1/people"),
    ("/v1/grants/{id}", "grant_id", "/v1/grants"),
    ("/v1/domains/{id}", "domain_id", "/v1/domains"),
    ("/v1/organizations/{id}", "organization_id", "/v1/organizations"),
    ("/v1/cluster/operator-keys/{id}", "operator_key_id", "/v1/cluster/operator-keys"),
];

/// Returns the candidates for an input of the operation at `path`, if the input is an id.
pub fn candidates(path: &str, input: &str) -> Option<ArgValueCandidates> {
    let is_meant = |(of, field, _): &&(&str, &str, &str)| {
        *field == input || (of.ends_with(&format!("{{{input}}}")) && path.starts_with(of))
    };
    let (_, _, list) = LISTS.iter().find(is_meant)?;
    Some(ArgValueCandidates::new(|| ids(list)))
}

/// Returns the ids of the newest resources, with their names.
fn ids(list: &'static str) -> Vec<CompletionCandidate> {
    crate::server::install_crypto_provider();
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
        return Vec::new();
    };
    let found = runtime.block_on(async { tokio::time::timeout(LONGEST_WAIT, fetch(list)).await });
    let found = found.ok().flatten().unwrap_or_default();
    let items = found["data"].as_array().into_iter().flatten();
    let candidate = |item: &Value| {
        let id = text(item["id"].as_str().map_or(&item["token_id"], |_| &item["id"]));
        let name = ["name", "domain", "url", "status"].iter().find_map(|name| item[name].as_str());
        CompletionCandidate::new(id)
            .help(name.map(|name| shortened(&word(name), NAME_MAX_CHARS).into()))
    };
    items.map(candidate).collect()
}

async fn fetch(list: &str) -> Option<Value> {
    let flags = with_flags(Command::new("ids")).try_get_matches_from(["ids"]).ok()?;
    let by_operator = list.starts_with("/v1/organizations") || list.starts_with("/v1/cluster");
    let client = Client::new(&flags, by_operator).ok()?;
    client.send(&Request::get(&format!("{list}?limit=100"))).await.ok()
}
