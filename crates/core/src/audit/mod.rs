//! The part of the audit log that needs no I/O.
//!
//! [`chain`] links events to a hash chain, and checks the links. Each chain is also a Merkle
//! [`tree`], whose right edge is in its [`Head`]. The log key signs checkpoints of these trees. The
//! leader moves old events to the archive and prunes them, and the commands for that are in
//! `retention`. This module must not know the journal or the archive's store.

pub mod chain;
mod events;
mod head;
mod log_keys;
mod records;
mod retention;
pub mod tags;
#[cfg(test)]
pub(crate) mod tests;
pub mod tree;

pub use events::AuditEvent;
pub use head::Head;
pub use log_keys::RegisterLogKey;
pub use records::{AuditSettings, ChainState, LogKey, LogKeys, Retention, origin};
pub use retention::{BeginUpload, FinishUpload, PruneAudit, SetAuditSettings, SetRetention};
