//! Grants: the consent of a person that a client gets tokens for one service (RFC 6749, section 4.1).
//!
//! The state stores only hashes of a grant's random secrets. A node checks the MAC of a code or refresh token,
//! and tells the core which one a client has presented. Every token names its grant, and is valid only while
//! the grant exists.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{Consent, EndGrant, NewHost, ReportReuse, RevokeRefreshToken};
pub use events::GrantEvent;
pub use records::{ClientProof, Grant, GrantClient, GrantUse, Grants, Presented};
