//! Webhook payloads, and their signatures as defined by Standard Webhooks 1.0.

mod chat_hosts;
mod message;
mod secret;

pub use chat_hosts::format_of;
pub use message::{Message, NotAnEvent, TEST_NAME};
pub use secret::{SIGNING_SECRET_PREFIX, SigningSecret, open_url, seal_url, signature};
