//! The hostile tenant's expensive and malformed requests, shared with
//! `tests/integration/api/limits/hostile.rs`.

use serde_json::{Map, Value, json};

/// Bodies that are not JSON, or not a verification request.
pub const MALFORMED_BODIES: [&str; 5] =
    ["[", "{\"token\":\"", "\u{0}\u{1}", "{\"token\":1e999}", "nul"];

/// Requests with invalid HTTP framing.
pub const WRONG_FRAMING: [&str; 5] = [
    "GET /v1/agents HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
    "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\
     Transfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /v1/agents HTTP/1.1\r\n\r\n",
    "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\
     \r\nfffffffffffffffff\r\n",
    "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Encoding: br\r\n\
     Content-Length: 1\r\n\r\nx",
    "\u{16}\u{3}\u{1}\u{2}\u{0}\u{1}\u{0}\u{1}\r\n\r\n",
];

/// Returns the largest allowed agent metadata.
pub fn largest_metadata() -> Map<String, Value> {
    (0..20).map(|n| (format!("{n:040}"), json!("\u{e9}".repeat(500)))).collect()
}

/// Returns a policy with about 60 KiB of patterns.
pub fn largest_policy() -> Value {
    let patterns: Vec<_> = (0..58).map(|n| format!("{n:03}{}", "*a".repeat(45))).collect();
    let rule = json!({"effect": "deny", "scopes": ["never.*"], "owners": patterns});
    json!({"name": "largest", "priority": 1, "rules": vec![rule; 10]})
}

/// Returns a policy whose regular expressions match every request, so that it denies nothing.
pub fn regular_expressions() -> Value {
    let condition = "!request.intent.matches('(a|b|c|d){1,20}(e|f)*[a-z]{1,10}$')";
    let rule = json!({"effect": "deny", "condition": condition});
    json!({"name": "regular", "priority": 1, "rules": vec![rule; 20]})
}

/// Returns the largest allowed verification batch, with valid, forged and malformed tokens.
pub fn token_batch(token: &str) -> Value {
    let forged = format!("{}AAAA", &token[..token.len() - 4]);
    let tokens = [token.to_owned(), forged, format!("rai_live_{}", "a".repeat(7_000))];
    json!({"tokens": tokens.iter().cycle().take(100).collect::<Vec<_>>()})
}

/// Returns a verification request that declares `length` bytes but contains only `body`.
pub fn verification(length: usize, body: &str) -> String {
    format!(
        "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
         Content-Length: {length}\r\n\r\n{body}"
    )
}
