//! Signing keys: the public halves of the keys with which nodes sign tokens.
//!
//! A key signs from its registration until it is retired or revoked. A retired key stays published
//! until the last token that it signed has expired. Revoking a key unpublishes it and revokes every
//! token that it signed.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{RegisterSigningKey, RetireSigningKey, RevokeSigningKey};
pub use events::SigningKeyEvent;
pub use records::{SigningKey, SigningKeys};
