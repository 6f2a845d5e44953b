//! MCP's versions, headers, `_meta` keys and fixed responses, which both transports need.

use axum::http::HeaderName;
use serde_json::{Value, json};

pub const VERSION: HeaderName = HeaderName::from_static("mcp-protocol-version");
pub const SESSION: HeaderName = HeaderName::from_static("mcp-session-id");
/// Marks a modern request to a stdio server if its host has declared form elicitation. This header
/// never leaves the gateway.
pub const HAS_FORMS: HeaderName = HeaderName::from_static("authrai-has-forms");

/// The first version without a handshake.
pub const MODERN: &str = "2026-07-28";
/// The versions that the gateway understands, newest first. The oldest is included because some
/// Streamable HTTP servers still report it.
pub const VERSIONS: [&str; 5] = [MODERN, "2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"];

/// The `_meta` key of a modern request's version.
pub const VERSION_KEY: &str = "io.modelcontextprotocol/protocolVersion";
/// The `_meta` key of a modern client's capabilities.
pub const CAPABILITIES_KEY: &str = "io.modelcontextprotocol/clientCapabilities";
/// The `_meta` key of a modern client's name and version.
pub const CLIENT_KEY: &str = "io.modelcontextprotocol/clientInfo";

/// JSON-RPC 2.0, section 5.1.
pub const METHOD_NOT_FOUND: i64 = -32601;

/// The method with which a server asks the person a question.
pub const ELICIT: &str = "elicitation/create";

/// Returns the capabilities in the gateway's own modern requests.
pub fn capabilities(has_forms: bool) -> Value {
    if has_forms { json!({"elicitation": {"form": {}}}) } else { json!({}) }
}

/// Returns the parameters of the gateway's own `initialize`.
pub fn legacy_handshake(capabilities: &Value) -> Value {
    json!({"protocolVersion": VERSIONS[1], "capabilities": capabilities, "clientInfo": client()})
}

/// Returns the parameters with which the gateway introduces itself in a modern version.
pub fn modern_handshake(capabilities: &Value) -> Value {
    json!({"_meta": {VERSION_KEY: MODERN, CAPABILITIES_KEY: capabilities, CLIENT_KEY: client()}})
}

fn client() -> Value {
    json!({"name": "authrai-gateway", "version": env!("CARGO_PKG_VERSION")})
}

/// Returns the answer of a person who has dismissed a question.
pub fn canceled() -> Value {
    json!({"action": "cancel"})
}

/// Returns the name and value of the member that responds to a server's request, if the host does
/// not get it. A question is canceled, because a server may take an error to mean that it need not
/// ask.
pub fn own_response(method: &str) -> (&'static str, Value) {
    match method {
        "ping" => ("result", json!({})),
        ELICIT => ("result", canceled()),
        _ => {
            let message = "The gateway does not relay this request to the client";
            ("error", json!({"code": METHOD_NOT_FOUND, "message": message}))
        }
    }
}

/// Returns whether a response to `initialize` says that the server supports only [`MODERN`]. Its
/// error is then "unsupported protocol version" or "method not found".
pub fn is_modern_only(response: &Value) -> bool {
    matches!(response["error"]["code"].as_i64(), Some(-32022 | -32601))
}
