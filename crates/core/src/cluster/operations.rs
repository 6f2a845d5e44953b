//! Operations on the cluster that its log does not show. A command records each operation in the
//! cluster's audit chain before the operation is carried out. (A clock is confirmed first, because
//! the cluster can refuse writes until then.)

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Millis, State, authority::caller::Caller, cluster::ClusterEvent,
    codec::stored_enum, id::Tenant,
};

stored_enum! {
    /// An operation, with the node to which it applies.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ClusterOperation {
        /// An operator transfers leadership to this node.
        220 => LeaderChangeOrdered(u64),
        /// An operator removes this node.
        221 => NodeRemovalOrdered(u64),
        /// An operator activates the newest version.
        222 => VersionActivationOrdered(()),
        /// An operator confirms that this node's clock is right.
        223 => ClockConfirmed(u64),
        /// An operator requests a backup from this node.
        224 => BackupOrdered(u64),
        /// The calling node gives the key file to this node.
        225 => KeyFileGiven(u64),
    }
}

impl ClusterOperation {
    /// Returns whether a node carries out the operation without an operator.
    pub(crate) const fn is_of_a_node(self) -> bool {
        match self {
            Self::KeyFileGiven(_) => true,
            Self::LeaderChangeOrdered(_)
            | Self::NodeRemovalOrdered(_)
            | Self::VersionActivationOrdered(())
            | Self::ClockConfirmed(_)
            | Self::BackupOrdered(_) => false,
        }
    }
}

/// Records an operation. Changes nothing but the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordClusterOperation {
    /// A new id. An operation that is recorded twice has one event.
    pub id: [u8; 16],
    pub operation: ClusterOperation,
}

impl Decide for RecordClusterOperation {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        if state.recent_operations.contains(&self.id) {
            return Ok(Decision::unchanged(()));
        }
        let id = self.id;
        let event = match self.operation {
            ClusterOperation::LeaderChangeOrdered(node) => {
                ClusterEvent::LeaderChangeOrdered(id, node)
            }
            ClusterOperation::NodeRemovalOrdered(node) => {
                ClusterEvent::NodeRemovalOrdered(id, node)
            }
            ClusterOperation::VersionActivationOrdered(()) => {
                ClusterEvent::VersionActivationOrdered(id)
            }
            ClusterOperation::ClockConfirmed(node) => ClusterEvent::ClockConfirmed(id, node),
            ClusterOperation::BackupOrdered(node) => ClusterEvent::BackupOrdered(id, node),
            ClusterOperation::KeyFileGiven(node) => ClusterEvent::KeyFileGiven(id, node),
        };
        Ok(Decision::one(Tenant::SYSTEM, event, ()))
    }
}
