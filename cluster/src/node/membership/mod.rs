//! Cluster membership: joining, admission, promotion and removal.
//!
//! A node requests its own membership in [`joining`]; the leader changes the membership in
//! [`changes`]. Empty nodes create the first membership in [`founding`].

pub(crate) mod changes;
pub(crate) mod founding;
pub(crate) mod joining;
pub(crate) mod rolled_back;
