//! A request's ID, client and route, and the checks on its framing.

pub mod body_timeout;
pub mod client;
pub mod context;
pub mod malformed;
pub mod request_id;
pub mod route;
