//! Command authorization: callers, credentials and permissions.

pub(crate) mod caller;
pub(crate) mod credential;
pub(crate) mod permission;
mod provenance;
mod recheck;
pub(crate) mod role;
pub(crate) mod secret_holders;
