//! AuthRAI: identity and short-lived tokens for AI agents, self-hosted and clustered.
//!
//! `docs/architecture.md` describes the modules. In short: [`domain`] decides commands, the cluster
//! crate replicates them, [`verify`] checks tokens in memory, [`audit`] reads and checks the audit
//! log, [`actors`] run a node's background work, [`api`] serves HTTP, and [`cli`] is the command
//! line.

pub mod actors;
pub mod api;
pub mod audit;
pub mod cli;
pub mod config;
pub mod dns;
pub mod fair;
pub mod limits;
pub mod machine;
pub mod oauth;
pub mod outbound;
pub mod requests;
pub mod secrets;
pub mod server;
pub mod sys;
pub mod webhooks;
