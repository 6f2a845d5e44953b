//! Authentication and authorization for API keys, operator keys and sessions.

pub mod access_token;
pub mod anyone;
pub mod caller;
pub mod cookies;
pub mod credential;
pub mod gateway;
pub mod observer;
pub mod permissions;
pub mod principal;
pub mod session;
pub mod session_proof;
pub mod signatures;

pub use anyone::Anyone;
pub use caller::{Caller, Operator};
pub use permissions::perm;
