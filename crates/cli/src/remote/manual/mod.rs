//! Hand-written commands, which combine several requests or manage local state.

pub mod configuration;
pub mod doctor;
pub mod follow;
pub mod login;
pub mod session;
pub mod tree;
pub mod watch;
