//! Audits cluster operations that do not otherwise appear in the log.
//!
//! Each operation is recorded in the cluster's audit chain before it runs. The exception is a clock
//! confirmation, which is recorded afterward, because the cluster may reject writes until the clock
//! is confirmed.

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Millis, State,
    authority::caller::{Allowed, Caller, Callers},
    cluster::ClusterEvent,
    codec::stored_enum,
    id::Tenant,
};

stored_enum! {
    /// An operation and its target node.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ClusterOperation {
        /// An operator transfers leadership to this node.
        220 => LeaderChangeOrdered(u64),
        /// An operator removes this node.
        221 => NodeRemovalOrdered(u64),
        /// An operator activates the newest version.
        222 => VersionActivationOrdered,
        /// An operator confirms that this node's clock is correct.
        223 => ClockConfirmed(u64),
        /// An operator requests a backup from this node.
        224 => BackupOrdered(u64),
        /// The calling node sends the key file to this node.
        225 => KeyFileGiven(u64),
    }
}

impl ClusterOperation {
    /// Returns who may perform the operation.
    pub(crate) const fn callers(self) -> Callers {
        match self {
            Self::KeyFileGiven(_) => &[Allowed::Node],
            Self::BackupOrdered(_) => &[Allowed::Operator, Allowed::BackupOperator],
            Self::LeaderChangeOrdered(_)
            | Self::NodeRemovalOrdered(_)
            | Self::VersionActivationOrdered
            | Self::ClockConfirmed(_) => &[Allowed::Operator],
        }
    }
}

/// Records an operation in the audit log. Has no other effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordClusterOperation {
    /// A fresh id that makes retries idempotent.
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
            ClusterOperation::VersionActivationOrdered => {
                ClusterEvent::VersionActivationOrdered(id)
            }
            ClusterOperation::ClockConfirmed(node) => ClusterEvent::ClockConfirmed(id, node),
            ClusterOperation::BackupOrdered(node) => ClusterEvent::BackupOrdered(id, node),
            ClusterOperation::KeyFileGiven(node) => ClusterEvent::KeyFileGiven(id, node),
        };
        Ok(Decision::one(Tenant::SYSTEM, event, ()))
    }
}
