//! Remembers access that was withdrawn manually, so that applying configuration files (an *apply*)
//! cannot silently restore it.
//!
//! Each configurable object is reduced to a set of *terms*. A term is either a *permit*, such as a
//! key or a scope, or a *restriction*, such as a deny rule. When a manual change removes a permit
//! or adds a restriction, that term is recorded. If an apply would undo a recorded change, the
//! result is a [`Conflict`].
//!
//! Objects are identified by name, as they are in configuration files, so a record still applies
//! after its object is deleted.

mod records;
mod terms;
mod tracking;

pub(crate) use records::Withdrawal;
pub use records::{Fingerprint, ObjectKey, ObjectKind, Withdrawals};
pub use tracking::Conflict;

#[cfg(test)]
mod tests;
