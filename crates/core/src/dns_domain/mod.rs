//! Domains: DNS names that an organization proves it controls.
//!
//! The organization publishes a TXT record with the random challenge that it was given. A node
//! looks up the record and reports the result. The report includes the domain's epoch from when the
//! lookup began, so the core can ignore a result that another lookup has superseded. Only one
//! organization can hold a name at any time.

mod commands;
mod events;
mod records;
#[cfg(test)]
pub(crate) mod tests;

pub use commands::{CreateDomain, DeleteDomain, RecordDomainCheck};
pub use events::DomainEvent;
pub use records::{DnsDomain, DomainStatus, Domains, TxtLookup};
