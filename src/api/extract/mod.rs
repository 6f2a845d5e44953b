//! What handlers read from a request: its caller, its body, its query and its path, each validated
//! and bounded.

pub mod anyone;
pub mod auth;
pub mod body;
pub mod body_limits;
pub mod body_timeout;
pub mod client;
pub mod fields;
pub mod idempotency;
pub mod notes;
pub mod pagination;
pub mod query;
pub mod reply;
pub mod rules;
pub mod signed;
pub mod unknown_parameters;
