//! Messages for founding a cluster from empty nodes.

use serde::{Deserialize, Serialize};

use crate::base::codec::messages;
use crate::base::ids::DirectoryId;
use crate::base::roster::{Roster, SettingsDigest};

/// Asks a listed node for its [`FoundingReport`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FoundingRequest {}

/// A node's progress in founding a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FoundingReport {
    pub directory: DirectoryId,
    pub settings: SettingsDigest,
    /// The roster that the node is pledged to. `None` confirms that the node is empty.
    pub pledge: Option<Roster>,
    /// Whether the node is or was a member of a cluster.
    pub has_joined: bool,
    /// The newest state machine version that the node supports.
    pub newest_version: u32,
}

messages!(FoundingRequest, FoundingReport);
