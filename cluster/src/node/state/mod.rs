//! The pieces of state that [`Core`](super::core::Core) shares among a node's tasks.

pub(crate) mod cluster_time;
pub(crate) mod in_flight;
pub(crate) mod leasing;
pub(crate) mod listed;
pub(crate) mod log_retention;
pub(crate) mod members;
pub(crate) mod not_ready;
pub(crate) mod peer_roles;
pub(crate) mod round_trips;
pub(crate) mod stalls;
pub(crate) mod timestamps;
pub(crate) mod timing;
pub(crate) mod waiting;
