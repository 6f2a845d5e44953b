//! Key file rotation: which key version is active, and which stored secrets are encrypted with it.
//!
//! The state never holds a key. A node reserves a version, stores a new key under that version on a
//! majority of the voters, activates it, and then re-encrypts the stored secrets.

mod commands;
mod events;
mod records;
mod sealed;
#[cfg(test)]
mod tests;

pub use commands::{ActivateKeyVersion, ResealSecrets, ReserveKeyVersion};
pub use events::KeyFileEvent;
pub use records::{KeyVersions, Sealed, SecretOwner};
pub use sealed::{Resealed, SecretLocation, StoredSecret};
