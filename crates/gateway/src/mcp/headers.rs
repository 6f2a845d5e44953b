//! The headers that mirror a message's body (MCP 2026-07-28, "Request Metadata").
//!
//! Authorization is based on the body alone. The gateway rejects a request whose headers disagree
//! with its body, and generates the headers for the upstream itself.

use authrai_call::arguments::canonical_number;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::Value;

use super::message::{Kind, Message, invalid_params};
use crate::{
    mcp_names::{CAPABILITIES_KEY, MODERN, VERSION, VERSIONS},
    rejection::{Rejection, quote},
};

/// The value of `Accept` in every request.
pub const ACCEPT: HeaderValue = HeaderValue::from_static("application/json, text/event-stream");
const METHOD: HeaderName = HeaderName::from_static("mcp-method");
const NAME: HeaderName = HeaderName::from_static("mcp-name");
const PARAM_PREFIX: &str = "mcp-param-";

/// A tool's argument that has an `x-mcp-header` annotation.
pub struct Param {
    header: HeaderName,
    path: Vec<String>,
}

impl Param {
    /// Finds the annotations in a tool's input schema.
    pub fn of(schema: &Value) -> Result<Vec<Self>, String> {
        let mut params = Vec::new();
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let mut inner = Self::of(property)?;
            if let Some(suffix) = property.get("x-mcp-header") {
                let header = suffix
                    .as_str()
                    .and_then(|suffix| format!("{PARAM_PREFIX}{suffix}").parse().ok())
                    .ok_or("it has an invalid x-mcp-header")?;
                inner.push(Self { header, path: Vec::new() });
            }

            for mut param in inner {
                param.path.insert(0, name.clone());
                params.push(param);
            }
        }
        Ok(params)
    }
}

/// Returns the headers that a message implies, with their unencoded values.
fn expected_headers(message: &Message, params: &[Param]) -> Vec<(HeaderName, Value)> {
    let mut headers = Vec::with_capacity(2 + params.len());
    headers.push((METHOD, Value::from(message.method)));
    if matches!(message.kind, Kind::CallTool | Kind::Read(_))
        && let Some(name) = message.params.get("name").or_else(|| message.params.get("uri"))
    {
        headers.push((NAME, name.clone()));
    }
    for Param { header, path } in params {
        let value = path.iter().fold(&message.params["arguments"], |value, name| &value[name]);
        headers.push((header.clone(), value.clone()));
    }

    headers.retain(|(_, value)| value.is_string() || value.is_number() || value.is_boolean());
    headers
}

/// Checks that a request's headers agree with its message. `params` lists the tool arguments that
/// are mirrored in headers.
pub fn check(headers: &HeaderMap, message: &Message, params: &[Param]) -> Result<(), Rejection> {
    check_version(headers, message)?;

    let expected = expected_headers(message, params);
    for (name, given) in headers.iter().filter(|(name, _)| is_mirror(name)) {
        if !expected.iter().any(|(header, value)| header == name && agrees(given, value)) {
            return Err(mismatch(name, "does not match the body"));
        }
    }

    if message.version().is_some()
        && !message.id.is_null()
        && let Some((name, _)) = expected.iter().find(|(name, _)| !headers.contains_key(name))
    {
        return Err(mismatch(name, "is missing"));
    }
    Ok(())
}

fn is_mirror(name: &HeaderName) -> bool {
    name == METHOD || name == NAME || name.as_str().starts_with(PARAM_PREFIX)
}

fn check_version(headers: &HeaderMap, message: &Message) -> Result<(), Rejection> {
    let mut versions = headers.get_all(VERSION).iter();
    let version = versions.next().map(|header| header.to_str().unwrap_or_default());
    if versions.next().is_some() {
        return Err(mismatch(&VERSION, "is repeated"));
    }
    if message.version().is_some_and(|in_body| version != Some(in_body)) {
        return Err(mismatch(&VERSION, "does not match the version in _meta"));
    }
    // Let the upstream negotiate the version, since clients rely on its response.
    if message.kind == Kind::Handshake {
        return Ok(());
    }

    let is_complete =
        message.version().is_some() && message.params["_meta"][CAPABILITIES_KEY].is_object();
    match version {
        Some(MODERN) if !is_complete && !message.id.is_null() => {
            Err(invalid_params("The _meta needs a protocol version and the client's capabilities."))
        }
        Some(version) if !VERSIONS.contains(&version) => {
            let detail = format!("The gateway does not support MCP version {}.", quote(version));
            let rejection = Rejection::new(StatusCode::BAD_REQUEST, "unsupported_version", detail);
            Err(rejection.with("supported", VERSIONS.to_vec()).with("requested", version))
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the headers that mirror a modern message, and none for a legacy one.
pub fn mirror(
    message: &Message,
    params: &[Param],
) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
    let is_modern = message.version().is_some();
    let headers = if is_modern { expected_headers(message, params) } else { Vec::new() };
    headers.into_iter().filter_map(|(name, value)| Some((name, encode(value)?)))
}

fn mismatch(name: &HeaderName, why: &str) -> Rejection {
    let detail = format!("The header {} {why}.", quote(name.as_str()));
    Rejection::new(StatusCode::BAD_REQUEST, "header_mismatch", detail)
}

fn agrees(header: &HeaderValue, value: &Value) -> bool {
    let Ok(text) = header.to_str() else { return false };
    let decoded = match strip_base64_markers(text) {
        Some(base64) => {
            STANDARD.decode(base64).ok().and_then(|bytes| String::from_utf8(bytes).ok())
        }
        None => Some(text.to_owned()),
    };

    decoded.is_some_and(|text| match value {
        Value::String(expected) => *expected == text,
        Value::Number(expected) => expected.as_f64() == text.parse().ok(),
        expected => expected.as_bool() == text.parse().ok(),
    })
}

fn encode(value: Value) -> Option<HeaderValue> {
    let text = match value {
        Value::String(text) => text,
        Value::Number(number) => canonical_number(&number.to_string()).into_owned(),
        other => other.to_string(),
    };

    let is_plain = text.bytes().all(|c| matches!(c, b' '..=b'~'))
        && text.trim() == text
        && !text.starts_with("=?");
    let text = if is_plain { text } else { format!("=?base64?{}?=", STANDARD.encode(text)) };
    text.try_into().ok()
}

fn strip_base64_markers(text: &str) -> Option<&str> {
    text.strip_prefix("=?base64?")?.strip_suffix("?=")
}
