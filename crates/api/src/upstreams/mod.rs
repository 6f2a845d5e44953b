//! The node's OAuth client for upstreams, the external services where people use their own
//! accounts.
//!
//! To keep credentials out of logs, no type that holds one implements `Debug`, and no error quotes
//! a token endpoint's response.

pub mod account;
pub mod client;
pub mod refresh;
pub mod response;
