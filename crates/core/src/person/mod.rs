//! People on whose behalf agents hold tokens.
//!
//! An identity provider vouches for a person, and the state knows the person while such a token can
//! live. One command invalidates all tokens on behalf of a person at once: each token has the time at
//! which it was granted, and the record of the person has the time of the last revocation. This
//! module must not know how a person is identified.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::RevokePerson;
pub use events::PersonEvent;
pub use records::{KnownPerson, Person, PersonId, Persons};
