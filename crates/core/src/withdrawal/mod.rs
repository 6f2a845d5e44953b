//! Remembers access that was withdrawn by hand, so that an apply cannot restore it unnoticed.
//!
//! Each configurable object is reduced to its *terms*: what it permits, such as a key or a scope,
//! and what it restricts, such as a deny rule. A change outside an apply records the permits that
//! it removes and the restrictions that it adds. An apply that reverses one has a [`Conflict`].
//!
//! Objects are identified by name, as in files, so a record outlives its object.

mod records;
mod terms;
mod tracking;

pub(crate) use records::Withdrawal;
pub use records::{Fingerprint, ObjectKey, ObjectKind, Withdrawals};
pub use tracking::Conflict;

#[cfg(test)]
mod tests;
