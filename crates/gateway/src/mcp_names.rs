//! MCP's versions, headers and `_meta` keys, which both transports need.

use axum::http::HeaderName;

pub const VERSION: HeaderName = HeaderName::from_static("mcp-protocol-version");
pub const SESSION: HeaderName = HeaderName::from_static("mcp-session-id");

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
