//! Audit checkpoints for endpoints that subscribe to them.
//!
//! A checkpoint is not an event in the audit chain. It is added to an outbox's pending retries
//! under a reserved sequence number, which lets nodes send, retry and record it just like an event.
//! A new checkpoint supersedes the previous one.

use serde::{Deserialize, Serialize};

use crate::{Millis, audit::Head, id::EventId};

/// The message type of a checkpoint, which endpoints subscribe to.
pub const CHECKPOINT_NAME: &str = "audit.checkpoint";
/// The reserved sequence number for checkpoint deliveries.
pub const CHECKPOINT_SEQ: u64 = 0;

/// The latest checkpoint for an endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedCheckpoint {
    /// The signed head, kept so that the checkpoint can be sent even after its events are pruned.
    pub head: Head,
    /// When it was queued.
    pub at: Millis,
}

impl QueuedCheckpoint {
    /// Returns its message id, which is stable across attempts.
    pub fn id(&self) -> EventId {
        let mut id = [0; 16];
        id[..6].copy_from_slice(&self.at.to_be_bytes()[2..]);
        id[6..10].copy_from_slice(&self.head.seq.to_be_bytes()[4..]);
        id[10..].copy_from_slice(&self.head.hash[..6]);
        EventId(id)
    }
}
