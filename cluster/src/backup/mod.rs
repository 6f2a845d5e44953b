//! Backups. A backup is one compressed file with the state at one log index and all records of the
//! journal that this state needs.
//!
//! A running node creates a backup as a stream ([`crate::Handle::backup`]), and [`StoppedNode`]
//! creates one from a data directory. [`check()`] verifies a backup without a node, and
//! [`restore()`] creates a new cluster from one. Both check all data, and report the first damaged
//! place. This module must not know the meaning of the state or the records.

mod check;
mod create;
mod file;
mod restore;
mod stopped;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::base::ids::ClusterId;

pub use check::{check, check_frames};
pub use create::{Backup, BackupAborted};
pub use restore::{RestoreError, Restored, is_node_file, restore};
pub use stopped::{Findings, StoppedError, StoppedNode};

/// The origin of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The id of the cluster that was backed up.
    pub cluster: ClusterId,
    /// The log index of the state, which includes every command up to that index.
    pub index: u64,
    /// The time up to which the backup reaches, in milliseconds since the Unix epoch: the wall clock
    /// of a running node, or the timestamp of the last command of a stopped one.
    pub at_ms: u64,
    /// The name and version of the program that created the backup, for users.
    pub program: String,
    /// The version of the state machine that was active.
    pub version: u32,
}

impl Origin {
    /// Returns the cluster id in lowercase hex.
    pub fn cluster_hex(&self) -> String {
        hex::encode(self.cluster)
    }
}

/// A summary of a backup that was read completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contents {
    /// The origin of the backup.
    pub origin: Origin,
    /// The number of chains in the journal.
    pub chains: u64,
    /// The number of records in all chains.
    pub records: u64,
    /// SHA-256 of the file up to its last frame, which contains this value.
    pub sha256: [u8; 32],
    /// The size of the file.
    pub size: Size,
}

/// The size of a backup, with and without its compression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    /// The bytes of the file.
    pub bytes: u64,
    /// The bytes that it would have without compression.
    pub expanded_bytes: u64,
}

/// Why a backup cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    /// The disk failed, or the file cannot be accessed.
    #[error("it cannot be read: {0}")]
    Unreadable(String),
    /// The file is not a backup.
    #[error("it is no backup of AuthRAI")]
    NotABackup,
    /// Another version of this program wrote the backup.
    #[error("it has format version {found}, but this program reads version {supported}")]
    Version {
        /// The format version of the backup.
        found: u8,
        /// The format version that this program reads.
        supported: u8,
    },
    /// The state needs a version of the state machine that this program does not support.
    #[error(
        "its cluster ran at version {found}, but this program supports only versions up to {newest}; \
         run a newer release of AuthRAI"
    )]
    MachineVersion {
        /// The version that was active in the cluster.
        found: u32,
        /// The newest version that this program supports.
        newest: u32,
    },
    /// The file is damaged.
    #[error("damaged in frame {frame}, which begins at byte {offset}: {detail}")]
    Damaged {
        /// The number of the damaged frame, from 1.
        frame: u64,
        /// The position of the frame's first byte, from 0.
        offset: u64,
        /// The problem with the frame.
        detail: String,
    },
}
