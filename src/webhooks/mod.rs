//! Sends webhooks: messages, signatures, and a check of the target address.
//!
//! A message contains one audit event and is signed according to Standard Webhooks 1.0. It is sent
//! only to public addresses. This module does not know schedules and retries.

mod deliver;
mod message;
mod secret;

pub use deliver::{Answer, Deliverer, OutgoingMessage};
pub use message::{Message, NotAnEvent, TEST_NAME};
pub use secret::{SIGNING_SECRET_PREFIX, SigningSecret, signature};
