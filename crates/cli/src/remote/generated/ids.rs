//! Shell completion for object IDs, fetched from the node with the current context's key.
//!
//! The shell blocks on the result, so a slow node yields no candidates instead of a delay.

use std::time::Duration;

use authrai_text::untrusted::{shortened, word};
use clap::Command;
use clap_complete::engine::{ArgValueCandidates, CompletionCandidate};
use serde_json::Value;

use crate::remote::api::{
    client::Client,
    flags::with_flags,
    nouns::{Noun, id_of},
    render::items,
    request::Request,
};

const LONGEST_WAIT: Duration = Duration::from_millis(1_500);
const NAME_MAX_CHARS: usize = 60;

/// Returns the completion candidates for a `noun` ID.
pub fn candidates(noun: &'static Noun) -> ArgValueCandidates {
    ArgValueCandidates::new(|| ids(noun))
}

/// Returns the IDs and names of the newest objects.
fn ids(noun: &Noun) -> Vec<CompletionCandidate> {
    authrai_net::install_crypto_provider();
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
        return Vec::new();
    };

    match runtime.block_on(async { tokio::time::timeout(LONGEST_WAIT, fetch(noun)).await }) {
        Ok(Some(page)) => items(&page["data"]).iter().map(|item| candidate(noun, item)).collect(),
        Ok(None) | Err(_) => Vec::new(),
    }
}

fn candidate(noun: &Noun, item: &Value) -> CompletionCandidate {
    let name = noun.names.iter().chain(&["status"]).find_map(|field| item[field].as_str());
    CompletionCandidate::new(word(id_of(item)))
        .help(name.map(|name| shortened(&word(name), NAME_MAX_CHARS).into()))
}

async fn fetch(noun: &Noun) -> Option<Value> {
    if noun.list.is_empty() {
        return None;
    }

    let flags = with_flags(Command::new("ids")).try_get_matches_from(["ids"]).ok()?;
    let client = Client::new(&flags, noun.is_of_operators()).ok()?;
    client.send(&Request::get(noun.list).or_query("limit", "100")).await.ok()
}
