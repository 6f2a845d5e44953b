//! Grants: the consent of a person that a client gets tokens for one service (RFC 6749, section 4.1).
//!
//! The state stores neither codes nor refresh tokens. A node derives them from the grant with a MAC, and
//! tells the core which one a client has presented. Every token names its grant, and is valid only while the
//! grant exists. This module must not know MACs, redirects, or how a client is identified.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{Consent, EndGrant, NewHost, ReportReuse, RevokeRefreshToken};
pub use events::GrantEvent;
pub use records::{ClientProof, Grant, GrantClient, GrantUse, Grants, Presented};
