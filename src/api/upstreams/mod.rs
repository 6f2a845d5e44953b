//! The node as an OAuth client of upstreams, at which people use their own accounts.
//!
//! No type that holds a credential implements `Debug`, and no error quotes a token endpoint.

pub mod account;
pub mod client;
pub mod refresh;
pub mod response;
