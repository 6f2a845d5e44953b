//! `authrai gateway`: a reverse proxy that puts an unmodified MCP server or HTTP API under
//! AuthRAI's sign-in, policies, budgets, approvals and audit log.
//!
//! The node decides; the gateway parses, asks and forwards. The upstream receives what the caller
//! sent, or the call is rejected with the reason. Whatever rules, reviewers and the upstream could
//! read differently is rejected.
//!
//! `router` finds a request's upstream, and `credential` its caller. [`mcp`] or [`http`] turns it into a
//! call, `exchange` has a node decide it, and `reply` streams the response back.

mod arguments;
pub mod config;
mod cors;
mod credential;
mod declared;
mod endpoint;
mod exchange;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
pub mod http;
mod limits;
pub mod mcp;
mod media_type;
mod outcome;
mod rejection;
mod reply;
mod response_headers;
mod route;
mod router;
mod schema;
mod server;
mod shared;
mod telemetry;
mod token;
mod upstream;
pub mod url_keys;
mod watcher;

pub use declared::{DeclaredTool, ToolSettings, ToolsFileError};
pub use endpoint::probe;
pub use route::declared_tools;
pub use server::Gateway;
