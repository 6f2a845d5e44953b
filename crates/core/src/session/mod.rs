//! Sessions: a person who has signed in with a browser.
//!
//! The state holds the hash of a session's secret. A session ends after twelve hours, when the person
//! signs out, or with the other rights of the person. This module must not know cookies.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{EndSession, NewSession, SignIn, SignInWithLink};
pub use events::SessionEvent;
pub use records::{Session, Sessions};
