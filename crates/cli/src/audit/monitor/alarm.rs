//! Alarms that a monitor round can raise, and their exit codes.

use crate::{Exit, Failure};

/// Something the monitor could not prove. Each variant holds the full explanation.
#[derive(Debug, thiserror::Error)]
pub enum Alarm {
    /// The log key signed two inconsistent checkpoints.
    #[error("FORK: {0}")]
    Fork(String),
    /// The log has a new origin that is not proved to contain all of the old origin's events.
    #[error("RESTORED: {0}")]
    Restored(String),
    /// Retention is shorter than pinned, or events were pruned early.
    #[error("RETENTION: {0}")]
    Retention(String),
    /// The nodes have pruned data that a proof needs.
    #[error("NOT PROVED: {0}")]
    Pruned(String),
    /// A response is invalid, or a proof is overdue.
    #[error("NOT PROVED: {0}")]
    Unproved(String),
    /// A node or the archive is unreachable or returned an error.
    #[error("UNREACHABLE: {0}")]
    Unreachable(String),
    /// No node has caught up enough to provide a proof, but the deadline has not passed.
    #[error("WAITING: {0}")]
    Behind(String),
}

impl Alarm {
    /// Returns the exit code for a single run, or `None` if the run should wait.
    pub const fn exit(&self) -> Option<Exit> {
        match self {
            Self::Fork(_)
            | Self::Restored(_)
            | Self::Retention(_)
            | Self::Pruned(_)
            | Self::Unproved(_) => Some(Exit::Negative),
            Self::Unreachable(_) => Some(Exit::Unavailable),
            Self::Behind(_) => None,
        }
    }

    /// Converts an archive read error into an alarm.
    pub fn of_archive(failure: impl Into<Failure>) -> Self {
        let Failure { exit, message, .. } = failure.into();
        match exit {
            Exit::Unavailable => Self::Unreachable(message),
            _ => {
                Self::Pruned(format!("the nodes have pruned events, and in the archive {message}"))
            }
        }
    }
}
