//! The audit log: one hash chain per tenant, appended atomically with each change.
//!
//! [`authrai_core::audit::chain`] appends and verifies without I/O. Queries and exports read the
//! journal.

pub mod activity;
mod check;
mod expiry;
mod export;
mod gap;
mod issuance;
mod log;
mod proof;
mod query;
mod reverse_scan;
mod selection;
mod signer;
mod source;
pub mod stats;
mod summary;
mod unwritten;

#[cfg(test)]
mod tests;

pub use crate::audit::reverse_scan::{RetainedFrom, ReverseScan};
pub use check::Verdict;
pub use expiry::Expired;
pub use export::Export;
pub use gap::Gap;
pub use log::AuditLog;
pub use query::{Filter, Page, QueryError};
pub use selection::Order;
pub use signer::{SignError, Signer};
pub use source::{ArchivePlace, AuditError, Records};
