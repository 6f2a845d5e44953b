//! A node's persistent data: snapshots and the journal in files, and everything else in one store.
//!
//! ```text
//! data dir/  lock        locked while a process uses the directory
//!            identity    the node id and cluster id
//!            version     the active state machine version, unless it is the first
//!            pledge      the founders that this directory is bound to, if any
//!            mark        the position up to which the log is known to be synced
//!            ballot      a second copy of the vote, and the other voters
//!            removed     the ids of removed nodes, if any
//!            skipped     a second copy of the skipped entry list, if any
//!            clock       the node's latest clock readings
//!            store/      sled: the trees `log` and `meta`
//!            journal/    journal segments and their manifest
//!            snapshots/  complete states, one file each
//! ```
//!
//! A rebuild adds more files; see [`rebuild`]. All components share the store, and closing it
//! affects all of them. While a node is running, only [`log::writer`] syncs the store.

pub(crate) mod apply;
pub(crate) mod checked;
pub(crate) mod clock_record;
pub(crate) mod damage;
pub(crate) mod data_dir;
pub(crate) mod database;
pub(crate) mod frame;
pub(crate) mod identity;
pub(crate) mod journal;
pub(crate) mod keys;
pub(crate) mod log;
pub(crate) mod pledge;
pub(crate) mod progress;
mod quick;
pub(crate) mod rebuild;
pub(crate) mod removed;
pub(crate) mod skips;
pub(crate) mod sled_damage;
pub(crate) mod sled_format;
pub(crate) mod snapshot;
pub(crate) mod stored;
pub(crate) mod synced;
pub(crate) mod version_file;
pub(crate) mod vote_file;

#[cfg(test)]
mod suite;
