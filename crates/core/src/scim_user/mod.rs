//! SCIM users: the records through which an identity provider reports that a person has left (RFC 7643).
//!
//! A user is linked to the person whose subject is its `externalId`. Until that person exists, the link
//! follows the `externalId`; afterwards it never changes. A user that is inactive or deleted suspends its
//! person, and keeps a new one from signing in. This module must not know the protocol.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{EndScimUser, PutScimUser};
pub use events::ScimUserEvent;
pub use records::{ScimKey, ScimStatus, ScimUser, ScimUsers};
