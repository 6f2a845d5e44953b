//! The part of the history that is about the upgrade rehearsal.

use serde::{Deserialize, Serialize};

/// A phase of the rehearsal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    OldLeader,
    SnapshotToNew,
    NewLeader,
    SnapshotToOld,
    Upgrade,
    Rollback,
    Backup,
    SecondUpgrade,
    Raise,
    OldBinaryRejected,
    Restore,
}

/// Every phase in the order in which it runs, with its report label.
pub const PHASES: [(Phase, &str); 11] = [
    (Phase::OldLeader, "upgrade: a mixed cluster with an old leader"),
    (Phase::SnapshotToNew, "upgrade: a snapshot from old to new"),
    (Phase::NewLeader, "upgrade: a mixed cluster with a new leader"),
    (Phase::SnapshotToOld, "upgrade: a snapshot from new to old"),
    (Phase::Upgrade, "upgrade: every process upgraded"),
    (Phase::Rollback, "upgrade: every process rolled back"),
    (Phase::Backup, "upgrade: a backup by the old binary"),
    (Phase::SecondUpgrade, "upgrade: upgraded again, with no early raise"),
    (Phase::Raise, "upgrade: the version raised"),
    (Phase::OldBinaryRejected, "upgrade: the old binary no longer starts"),
    (Phase::Restore, "upgrade: the old backup restored by the new binary"),
];

/// An event in the rehearsal's history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpgradeEvent {
    /// The phase took place, and the replicas agreed afterward.
    Passed(Phase),
    /// A request during a node's restart, and its failed attempts. It is retried once.
    Request { failures: Vec<String> },
}
