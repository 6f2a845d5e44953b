//! Domains: DNS names that an organisation proves to control.
//!
//! The organisation publishes a TXT record with a challenge that only it received. A node looks the
//! record up and reports the result, together with the domain's epoch before the lookup; the core
//! ignores a result that a later lookup has overtaken. One organisation at a time holds a name.
//! This module must not know how to query the DNS.

mod commands;
mod events;
mod records;
#[cfg(test)]
pub(crate) mod tests;

pub use commands::{CreateDomain, DeleteDomain, RecordDomainCheck};
pub use events::DomainEvent;
pub use records::{DnsDomain, DomainStatus, Domains, TxtLookup};
