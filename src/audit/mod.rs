//! The audit log: one hash chain per tenant, appended in the same step as the change.
//!
//! [`authrai_core::audit::chain`] appends and checks without I/O. Queries and exports read the
//! journal. This module does not know how a change was decided, and does not know HTTP.

mod check;
mod export;
mod log;
pub mod offline;
mod query;
mod record;
mod selection;
mod source;
mod table;

#[cfg(test)]
mod tests;

pub use check::Verdict;
pub use export::Export;
pub use log::AuditLog;
pub use query::{Filter, Page, QueryError};
pub use record::{Entry, EventFields};
pub use selection::Order;
pub use source::{AuditError, Records};
