//! This server as a client of identity providers: its requests to them, and the check of their settings.
//!
//! Every request goes through the address guard. This module must not know pages or sessions.

pub mod account;
pub mod check;
pub mod client;
pub mod failure_log;
pub mod wrong_codes;
