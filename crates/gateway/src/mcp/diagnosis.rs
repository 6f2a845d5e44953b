//! Explains why a server did not list its tools: what it said, and the likely fix.

use authrai_json::verbatim::Verbatim;
use axum::http::StatusCode;

/// JSON error members that are omitted from quotes, to leave room for the cause.
const BOILERPLATE: [&str; 8] =
    ["jsonrpc", "id", "type", "status", "instance", "timestamp", "traceId", "requestId"];

const ADD_HEADER: &str =
    "If it needs a header, pass --header 'Name: value', or set its `headers` in gateway.yaml";
const CHECK_PATH: &str = "Check the URL's path, which is often /mcp. Add an HTTP API with --http";

/// Suggests a fix for a response that has no result. Set `is_rpc_error` if the response contains a
/// JSON-RPC error.
pub fn fix(status: StatusCode, is_rpc_error: bool) -> String {
    match status.as_u16() {
        200..=299 if is_rpc_error => ADD_HEADER.to_owned(),
        200..=399 | 404 | 405 | 410 | 415 | 501 => CHECK_PATH.to_owned(),
        402 => "Check the plan and balance of the account that its secret belongs to".to_owned(),
        403 => format!(
            "Check its secret (--secret-env), and which host names and addresses it accepts. \
             {ADD_HEADER}"
        ),
        421 => "Use a host name that it accepts, or add this one to its allowed hosts".to_owned(),
        426 => "Use its https URL. WebSocket servers are not supported".to_owned(),
        408 | 429 => "It is busy or limits requests, so try again later".to_owned(),
        500.. => "The server or its proxy failed. Check its log, and try again".to_owned(),
        _ => ADD_HEADER.to_owned(),
    }
}

/// Returns whether a stream opens with the `endpoint` event of the HTTP+SSE transport (2024-11-05).
pub fn is_legacy_sse(body: &[u8]) -> bool {
    let start = &body[..body.len().min(1024)];
    let mut lines = start.split(|byte| *byte == b'\n');
    lines.any(|line| matches!(line.trim_ascii(), b"event: endpoint" | b"event:endpoint"))
}

/// Reduces a JSON, HTML or plain text body to the part worth quoting, on one line.
pub fn gist(body: &str) -> String {
    let text = match Verbatim::parse(body) {
        Some(json) => json_gist(json),
        None if body.trim_start().starts_with('<') => without_markup(body),
        None => body.to_owned(),
    };
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Extracts the message if it is the only member. Otherwise keeps the JSON, since member names may
/// help explain the error.
fn json_gist(json: Verbatim<'_>) -> String {
    let mut members = match json {
        Verbatim::Object(members) => members,
        Verbatim::String(text) => return text.into_owned(),
        other => return other.to_string(),
    };

    members.retain(|(name, value)| match value {
        Verbatim::Null => false,
        Verbatim::Number(_) if name == "code" => false,
        _ => !BOILERPLATE.contains(&&**name),
    });
    match members.as_slice() {
        [] => String::new(),
        [(name, value)] if matches!(&**name, "error" | "message" | "detail") => {
            json_gist(value.clone())
        }
        _ => Verbatim::Object(members).to_string(),
    }
}

/// Removes tags, scripts and style sheets.
fn without_markup(html: &str) -> String {
    let mut texts = Vec::new();
    let mut is_code = false;
    for (tag, text) in html.split('<').filter_map(|piece| piece.split_once('>')) {
        let name = tag.split_whitespace().next().unwrap_or_default();
        match name.to_ascii_lowercase().as_str() {
            "script" | "style" => is_code = true,
            "/script" | "/style" => is_code = false,
            _ => {}
        }

        if !is_code {
            texts.push(text);
        }
    }
    texts.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gist_keeps_the_cause_of_any_error() {
        for (body, expected) in [
            ("No\r\n tenant\n", "No tenant"),
            ("<html><STYLE>p > a {}</STYLE><p class=x>No <b>tenant</b></p>", "No tenant"),
            (r#"{"jsonrpc":"2.0","id":0,"error":{"code":1,"message":"No tenant"}}"#, "No tenant"),
            (r#"{"status":400,"errors":{"Tenant":[]}}"#, r#"{"errors":{"Tenant":[]}}"#),
            (r#"{"error":"bad","hint":"\u0054enant"}"#, r#"{"error":"bad","hint":"Tenant"}"#),
            ("{}", ""),
        ] {
            assert_eq!(gist(body), expected);
        }
    }
}
