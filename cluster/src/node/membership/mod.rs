//! The membership of the cluster: joining, admission, promotion and removal, and the role of each
//! peer.
//!
//! [`members`] contains the applied membership, and [`peer_roles`] derives the role of each peer
//! from it. A node requests its own membership in [`joining`]; the leader changes the membership in
//! [`changes`].

pub(crate) mod changes;
pub(crate) mod joining;
pub(crate) mod members;
pub(crate) mod peer_roles;
pub(crate) mod rolled_back;
pub(crate) mod waiting;
