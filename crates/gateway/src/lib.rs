//! `authrai gateway`: a reverse proxy that puts an unmodified MCP server or HTTP API under
//! AuthRAI's sign-in, policies, budgets, approvals and audit log.
//!
//! The node decides; the gateway parses, asks and forwards. Nothing that a caller sends reaches an
//! upstream as received. Each request is parsed into a tool call, and the upstream request is built
//! from that call, so rules, reviewers and the upstream all see the same values.
//!
//! `router` finds a request's upstream, and `credential` its caller. [`mcp`] or [`http`] turns it into a
//! call, `exchange` has a node decide it, and `reply` streams the response back.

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
mod rejection;
mod reply;
mod route;
mod router;
mod schema;
mod server;
mod telemetry;
mod upstream;
mod watcher;

pub use declared::{DeclaredTool, ToolSettings, ToolsFileError};
pub use endpoint::probe;
pub use route::declared_tools;
pub use server::Gateway;
