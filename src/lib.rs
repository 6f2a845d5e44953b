//! AuthRAI: self-hosted, clustered identity and short-lived tokens for AI agents.
//!
//! This crate assembles the binary: the [`server`] that starts and stops a node, and the
//! [`commands`] that need a data directory. `docs/architecture.md` describes the others.

pub mod commands;
pub mod limits;
pub mod server;
