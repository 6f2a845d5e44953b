//! Shared fixtures: nodes, clusters, clients, and mocks of the systems that a node talks to.

pub mod browser;
pub mod clock;
pub mod cluster;
pub mod dns;
pub mod fixtures;
pub mod harness;
pub mod http2;
pub mod identity_provider;
pub mod mcp_host;
pub mod personal_account;
pub mod process;
pub mod receiver;
pub mod tool_caller;
