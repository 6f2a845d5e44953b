//! Looks up names for the IDs in a response that is not a page and so has no `names` field.
//!
//! Names are cosmetic. If the lookup is slow or fails, IDs are shown instead.

use std::{collections::BTreeSet, time::Duration};

use serde_json::{Map, Value};

use super::value::can_refer;
use crate::remote::api::{
    client::Client,
    nouns,
    render::{items, text},
    request::Request,
};

const LONGEST_WAIT: Duration = Duration::from_secs(10);
/// Maximum number of IDs per search.
pub const IDS_MAX: usize = 100;

/// Returns names by ID, and by URL for targets that are resources.
pub async fn of(client: &Client, response: &Value) -> Map<String, Value> {
    let mut wanted = BTreeSet::new();
    collect("", response, &mut wanted);
    // Look up the response's own object only if the response lacks its name.
    if ["name", "domain", "url"].iter().all(|field| response[field].is_null()) {
        wanted.extend(response["id"].as_str().filter(|id| is_named(id)));
    }
    if wanted.is_empty() {
        return Map::new();
    }
    let q = wanted.iter().take(IDS_MAX).copied().collect::<Vec<_>>().join(",");
    let search =
        Request::get("/v1/search").or_query("q", &q).or_query("limit", &IDS_MAX.to_string());
    let Ok(Ok(found)) = tokio::time::timeout(LONGEST_WAIT, client.send(&search)).await else {
        return Map::new();
    };
    let mut names = found["names"].as_object().cloned().unwrap_or_default();
    for result in items(&found["data"]).iter().filter(|result| result["name"] != result["id"]) {
        let url = result["detail"].as_str().filter(|_| result["kind"] == "resource");
        let keys = result["id"].as_str().into_iter().chain(url);
        names.extend(keys.map(|key| (key.to_owned(), result["name"].clone())));
    }
    names
}

/// Inserts the policy's name before each policy ID in a message.
pub async fn in_message(client: &Client, mut message: String) -> String {
    let words = message.split(' ').filter(|word| nouns::prefix_of(word) == Some("pol"));
    for (id, name) in of(client, &words.collect()).await {
        message = message.replace(&id, &format!("{} ({id})", text(&name)));
    }
    message
}

fn is_named(text: &str) -> bool {
    nouns::prefix_of(text).and_then(nouns::with_prefix).is_some_and(|noun| !noun.names.is_empty())
}

fn collect<'a>(field: &str, value: &'a Value, wanted: &mut BTreeSet<&'a str>) {
    // A query string may hold a secret, which must not end up in a proxy log.
    let is_resource = |url: &str| url.starts_with("http") && !url.contains([',', '?', '@', '#']);
    match value {
        _ if !can_refer(field) => {}
        Value::String(text)
            if is_named(text) || (field == "target_service" && is_resource(text)) =>
        {
            wanted.insert(text);
        }
        Value::Array(all) => all.iter().for_each(|one| collect(field, one, wanted)),
        Value::Object(members) => members.iter().for_each(|(name, it)| collect(name, it, wanted)),
        _ => {}
    }
}
