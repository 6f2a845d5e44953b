//! Filters an upstream's response headers with a denylist.

use axum::http::{HeaderMap, HeaderName, header};

/// The headers that hold the upstream's URLs, which `http::links` rewrites. Clients poll the last
/// two, and the `Location` of a 202.
pub const URL_HEADERS: [&str; 5] =
    ["location", "content-location", "link", "operation-location", "azure-asyncoperation"];

const WITHHELD: &[&str] = &[
    // Hop-by-hop and framing headers (RFC 9110, section 7.6.1).
    "connection",
    "content-length",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    // State of the gateway's own session with the upstream.
    "authentication-info",
    "authorization",
    "mcp-session-id",
    "www-authenticate",
    // Policies that would apply to the gateway's origin.
    "accept-ch",
    "alt-svc",
    "clear-site-data",
    "critical-ch",
    "expect-ct",
    "nel",
    "origin-agent-cluster",
    "origin-trial",
    "refresh",
    "report-to",
    "reporting-endpoints",
    "service-worker-allowed",
    "set-login",
    "strict-transport-security",
    "timing-allow-origin",
    "x-frame-options",
    // Instructions for a proxy or cache in front of the gateway.
    "edge-control",
    "surrogate-control",
    "x-lighttpd-send-file",
    "x-reproxy-url",
];

/// Prefixes of further headers that are withheld for the same reasons.
const WITHHELD_PREFIXES: &[&str] = &[
    "access-control-",
    "content-security-policy",
    "cross-origin-",
    "document-policy",
    "feature-policy",
    "permissions-policy",
    "proxy-",
    "public-key-pins",
    "referrer-policy",
    "set-cookie",
    "x-accel-",
    "x-authrai-",
    "x-sendfile",
];

/// Returns whether the header `name`, one of `headers`, is relayed unchanged.
pub fn is_relayed(name: &HeaderName, headers: &HeaderMap) -> bool {
    let text = name.as_str();
    !WITHHELD.contains(&text)
        && !URL_HEADERS.contains(&text)
        && !WITHHELD_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
        && !text.ends_with("cache-control")
        && !is_connection_option(name, headers)
}

/// Returns whether a message's `Connection` header makes `name` hop-by-hop.
pub fn is_connection_option(name: &HeaderName, headers: &HeaderMap) -> bool {
    headers
        .get_all(header::CONNECTION)
        .iter()
        .flat_map(|list| list.as_bytes().split(|byte| *byte == b','))
        .any(|option| option.trim_ascii().eq_ignore_ascii_case(name.as_ref()))
}
