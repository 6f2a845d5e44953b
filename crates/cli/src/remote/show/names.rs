//! Looks up the names for the IDs in a response. Unlike pages of a list, these responses have no
//! `names` field.
//!
//! Names are cosmetic. If the lookup is slow or fails, IDs are shown instead.

use std::{collections::BTreeSet, time::Duration};

use serde_json::{Map, Value};

use super::value::can_refer;
use crate::{
    model::{SearchKind, SearchResults},
    remote::api::{client::Client, nouns, render::text, request::Request},
};

const LONGEST_WAIT: Duration = Duration::from_secs(10);
/// Maximum number of IDs per search.
pub const IDS_MAX: usize = 100;

/// Returns a map from the IDs in `response` to their names. Resources are also keyed by URL.
pub async fn of(client: &Client, response: &Value) -> Map<String, Value> {
    let mut ids = BTreeSet::new();
    collect("", response, &mut ids);
    // Look up the response's own object only if the response lacks its name.
    if ["name", "domain", "url"].iter().all(|field| response[field].is_null()) {
        ids.extend(response["id"].as_str().filter(|id| is_named(id)));
    }
    if ids.is_empty() {
        return Map::new();
    }

    let q = ids.iter().take(IDS_MAX).copied().collect::<Vec<_>>().join(",");
    let search =
        Request::get("/v1/search").or_query("q", &q).or_query("limit", &IDS_MAX.to_string());
    let lookup = tokio::time::timeout(LONGEST_WAIT, client.fetch::<SearchResults>(&search));
    let Ok(Ok(results)) = lookup.await else {
        return Map::new();
    };

    let mut names = results.names.as_object().cloned().unwrap_or_default();
    for result in results.data.into_iter().filter(|result| result.name != result.id) {
        if result.kind == SearchKind::Resource
            && let Some(url) = result.detail
        {
            names.insert(url, result.name.clone().into());
        }
        names.insert(result.id, result.name.into());
    }
    names
}

/// Returns `name (id)`, or only the ID if the key cannot look up its name.
pub async fn with_name(client: &Client, id: &str) -> String {
    match of(client, &id.into()).await.get(id) {
        Some(name) => format!("{} ({id})", text(name)),
        None => id.to_owned(),
    }
}

fn is_named(text: &str) -> bool {
    nouns::prefix_of(text).and_then(nouns::with_prefix).is_some_and(|noun| !noun.names.is_empty())
}

/// Returns whether `url` is safe to send in a search query, which proxies may log. A URL with
/// userinfo, a query or a fragment may contain a secret.
fn is_searchable_url(url: &str) -> bool {
    url.starts_with("http") && !url.contains([',', '?', '@', '#'])
}

fn collect<'a>(field: &str, value: &'a Value, ids: &mut BTreeSet<&'a str>) {
    if !can_refer(field) {
        return;
    }

    match value {
        Value::String(text)
            if is_named(text) || (field == "target_service" && is_searchable_url(text)) =>
        {
            ids.insert(text);
        }
        Value::Array(items) => {
            for item in items {
                collect(field, item, ids);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                collect(name, member, ids);
            }
        }
        _ => {}
    }
}
