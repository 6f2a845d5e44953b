//! The foundation for all other layers: types, errors, the [`machine::Machine`] trait, the codec,
//! limits and the node environment.

pub(crate) mod attached;
pub(crate) mod clock;
pub(crate) mod cluster_state;
pub(crate) mod codec;
pub(crate) mod compression;
pub(crate) mod environment;
pub(crate) mod error;
pub(crate) mod fatal;
pub(crate) mod ids;
pub mod limits;
pub(crate) mod log_event;
pub(crate) mod machine;
pub(crate) mod metrics;
pub(crate) mod platform;
pub(crate) mod roster;
pub(crate) mod skip;
pub(crate) mod start_error;
pub(crate) mod trace;
pub(crate) mod types;
