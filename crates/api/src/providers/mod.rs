//! The identity provider client, and provider diagnostics.
//!
//! Every outbound request goes through the SSRF guard.

pub mod account;
pub mod check;
pub mod client;
pub mod wrong_codes;
