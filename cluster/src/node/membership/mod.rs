//! Cluster membership: joining, admission, promotion and removal.
//!
//! A node requests its own membership in [`joining`]; the leader changes the membership in
//! [`changes`]. Empty nodes create the first membership in [`founding`]. A node that missed a
//! change learns of it in [`stale`].

pub(crate) mod changes;
pub(crate) mod founding;
pub(crate) mod joining;
pub(crate) mod returned;
pub(crate) mod rolled_back;
pub(crate) mod stale;
