//! Who can give a command: its caller, with a credential and permissions.

pub(crate) mod backers;
pub(crate) mod caller;
pub(crate) mod credential;
pub(crate) mod permission;
mod recheck;
pub(crate) mod role;
