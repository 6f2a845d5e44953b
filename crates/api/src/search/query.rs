//! Parses search queries.

use std::collections::HashSet;

use authrai_api_base::{limits::PAGE_MAX, objects::ids_in};
use authrai_protocol::{
    oauth::grant_secrets::{CODE_PREFIX, REFRESH_PREFIX},
    webhook::SIGNING_SECRET_PREFIX,
};
use authrai_secrets::KeyKind;
use authrai_token::Prefix;

use crate::limits::SECRET_MIN_CHARS;

/// How a JWT starts when it has no `rai_live_` or `rai_test_` prefix.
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

        let is_list_of_urls =
            list_items(text).count() > 1 && list_items(text).any(|item| item.contains("://"));
        if !is_list_of_urls && ids_in(text).next().is_none() {
            return Ok(Self::Text(text.trim().to_owned()));
        }

        let keys = keys_in(text);
        if keys.len() as u64 > PAGE_MAX {
            return Err(format!("must have at most {PAGE_MAX} IDs or URLs; got {}", keys.len()));
        }
        Ok(Self::Keys(keys))
    }
}

fn list_items(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Returns the distinct URLs and IDs in a comma-separated list, in order.
fn keys_in(text: &str) -> Vec<String> {
    let mut seen = HashSet::new();
    let mut keys = Vec::new();

    for item in list_items(text) {
        let url = item.contains(':').then_some(item);
        for key in url.into_iter().chain(ids_in(item)) {
            if seen.insert(key) {
                keys.push(key.to_owned());
            }
        }
    }
    keys
}

/// Splits `text` into words made of ASCII letters, digits and `symbols`.
fn words<'a>(text: &'a str, symbols: &'static str) -> impl Iterator<Item = &'a str> {
    text.split(move |c: char| !c.is_ascii_alphanumeric() && !symbols.contains(c))
}

/// Returns the first secret in `text`, which may be a whole log line.
fn secret_in(text: &str) -> Option<&str> {
    if let Some(secret) = words(text, "_-.").find(|word| is_secret(word)) {
        return Some(secret.trim_end_matches('.'));
    }

    // A webhook's signing secret uses the standard base64 alphabet.
    words(text, "_+/=")
        .filter_map(|word| word.get(word.find(SIGNING_SECRET_PREFIX)?..))
        .find(|secret| secret.len() >= SIGNING_SECRET_PREFIX.len() + SECRET_MIN_CHARS)
}

/// Whether a word looks like one of this cluster's secrets, or a large part of one.
fn is_secret(word: &str) -> bool {
    KeyKind::ALL
        .into_iter()
        .map(KeyKind::prefix)
        .chain([Prefix::Live, Prefix::Test].map(Prefix::as_str))
        .chain([BARE_TOKEN, REFRESH_PREFIX, CODE_PREFIX])
        .filter_map(|prefix| word.strip_prefix(prefix))
        .any(|rest| rest.len() >= SECRET_MIN_CHARS)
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
