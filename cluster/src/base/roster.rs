//! The roster, which lists the data directories of a cluster's founding members.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ids::DirectoryId;

/// A SHA-256 digest of the settings that all founders must share.
pub(crate) type SettingsDigest = [u8; 32];

/// A cluster's founders. The default roster is empty, and stands for a cluster whose founders are
/// unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Roster {
    /// Each founder's data directory, by node id.
    pub directories: BTreeMap<u64, DirectoryId>,
    pub settings: SettingsDigest,
    /// The time at which the roster was proposed, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The newest state machine version that every founder supports.
    pub version: u32,
}

impl Roster {
    pub(crate) fn contains(&self, node: u64, directory: DirectoryId) -> bool {
        self.directories.get(&node) == Some(&directory)
    }
}
