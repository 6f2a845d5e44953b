//! The audit log and its consumers: queries, exports, proofs, archives and webhooks.

mod archive;
mod export;
mod filters;
mod history;
pub mod log;
mod proofs;
mod pruned_log;
mod reference_verifiers;
mod stats;
mod webhook_crash;
mod webhook_filters;
mod webhooks;
