//! Parses search queries.

use std::collections::HashSet;

use authrai_http::{limits::PAGE_MAX, objects::ids_in};
use authrai_protocol::{
    oauth::grant_secrets::{CODE_PREFIX, REFRESH_PREFIX},
    webhook::SIGNING_SECRET_PREFIX,
};
use authrai_sys::secrets::KeyKind;
use authrai_token::Prefix;

use crate::limits::SECRET_MIN_CHARS;

/// The prefix of a bare JWT, which is a token with its own prefix removed.
pub const BARE_TOKEN: &str = "eyJ";

/// A parsed query. It does not implement `Debug` because it may hold a secret.
pub enum ParsedQuery {
    /// Find the object that this secret belongs to.
    Secret(String),
    /// Find objects by ID and resources by URL. Deduplicated.
    Keys(Vec<String>),
    /// Find objects that contain this substring.
    Text(String),
}

impl ParsedQuery {
    /// Parses a query.
    ///
    /// # Errors
    ///
    /// If the list of IDs or URLs is too long.
    pub fn read(text: &str) -> Result<Self, String> {
        if let Some(secret) = secret_in(text) {
            return Ok(Self::Secret(secret.to_owned()));
        }
        if let Some(id) = generated_request_id(text) {
            return Ok(Self::Text(id.to_owned()));
        }
        let parts = || text.split(',').map(str::trim).filter(|part| !part.is_empty());
        let is_list_of_urls = parts().count() > 1 && parts().any(|part| part.contains("://"));
        if !is_list_of_urls && ids_in(text).next().is_none() {
            return Ok(Self::Text(text.trim().to_owned()));
        }
        let mut seen = HashSet::new();
        let keys =
            parts().flat_map(|it| it.contains(':').then_some(it).into_iter().chain(ids_in(it)));
        let keys: Vec<_> = keys.filter(|key| seen.insert(*key)).map(str::to_owned).collect();
        match keys.len() as u64 {
            ..=PAGE_MAX => Ok(Self::Keys(keys)),
            more => Err(format!("must have at most {PAGE_MAX} IDs or URLs; got {more}")),
        }
    }
}

/// Returns the first request ID in `text` that a node generated. An error body or a log line has
/// other IDs too, and its events lead to those.
fn generated_request_id(text: &str) -> Option<&str> {
    let is_generated = |word: &&str| {
        word.strip_prefix("req-")
            .is_some_and(|rest| rest.len() == 24 && rest.bytes().all(|it| it.is_ascii_hexdigit()))
    };
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').find(is_generated)
}

/// Returns the first secret in `text`, which may be a whole log line.
fn secret_in(text: &str) -> Option<&str> {
    let words = |signs: &'static str| {
        text.split(move |c: char| !c.is_ascii_alphanumeric() && !signs.contains(c))
    };
    let of_webhook = || {
        let mut tails = words("_+/=").filter_map(|it| it.get(it.find(SIGNING_SECRET_PREFIX)?..));
        tails.find(|it| it.len() >= SIGNING_SECRET_PREFIX.len() + SECRET_MIN_CHARS)
    };
    words("_-.").find(|it| is_secret(it)).map(|it| it.trim_end_matches('.')).or_else(of_webhook)
}

/// Whether a word looks like one of this cluster's secrets, or a large part of one.
fn is_secret(word: &str) -> bool {
    let of_keys = KeyKind::ALL.map(KeyKind::prefix).into_iter();
    let of_tokens = [Prefix::Live, Prefix::Test].map(Prefix::as_str);
    let mut prefixes = of_keys.chain(of_tokens).chain([BARE_TOKEN, REFRESH_PREFIX, CODE_PREFIX]);
    prefixes.any(|it| word.strip_prefix(it).is_some_and(|rest| rest.len() >= SECRET_MIN_CHARS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_parse_as_secret_keys_or_substring() {
        let (id, key) =
            ("agent_01j1qz4zk8e6m2v7x9c3b5n0ah", format!("sk_live_{}", "a-".repeat(24)));
        for (text, expected) in [
            (format!("Bearer {key}\n"), format!("secret {key}")),
            (format!(r#"{id} sent {{"Authorization":"bearer {key}"}}"#), format!("secret {key}")),
            (format!("It was {key}."), format!("secret {key}")),
            (format!(" {id}, {id},"), format!("keys {id}")),
            (format!(r#"denied agent="{id}"."#), format!("keys {id}")),
            (
                format!("secret=whsec_{}=", "+/".repeat(21)),
                format!("secret whsec_{}=", "+/".repeat(21)),
            ),
            (id.replace("agent", "worker"), format!("text {}", id.replace("agent", "worker"))),
            ("https://a.example,urn:b".into(), "keys https://a.example|urn:b".into()),
            ("https://a.example".into(), "text https://a.example".into()),
            (" sk_test_runner ".into(), "text sk_test_runner".into()),
            (
                format!(r#"{{"detail":"{id}","request_id":"req-{:024}"}}"#, 7),
                format!("text req-{:024}", 7),
            ),
            ("Lovelace, Ada".into(), "text Lovelace, Ada".into()),
            (
                "nightly_export_of_the_sales_tables".into(),
                "text nightly_export_of_the_sales_tables".into(),
            ),
        ] {
            let read = match ParsedQuery::read(&text).expect("short") {
                ParsedQuery::Secret(secret) => format!("secret {secret}"),
                ParsedQuery::Keys(keys) => format!("keys {}", keys.join("|")),
                ParsedQuery::Text(text) => format!("text {text}"),
            };
            assert_eq!(read, expected);
        }
    }
}
