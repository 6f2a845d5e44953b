//! The tail of the log: the applied entries that the newest snapshot does not contain.
//!
//! A start replays the tail, so a short tail makes starts fast. But each snapshot costs as much as
//! the whole state. Therefore a large state gets a longer tail: the work for snapshots stays a
//! small part of the work for writes. This module must not know how a snapshot is written.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use crate::base::limits::{TAIL_LONG_ENTRIES, TAIL_LONG_STATE_PART, TAIL_MAX_STATE_PART};

/// The size of the tail, and the size from which on a snapshot is due.
#[derive(Default)]
pub(crate) struct Tail {
    max_entries: u64,
    max_bytes: u64,
    entries: AtomicU64,
    /// The size of the commands.
    bytes: AtomicU64,
    due: Notify,
}

impl Tail {
    /// Creates an empty tail. A snapshot is due after `max_entries`, or after `max_bytes` of
    /// commands, unless the state is large.
    pub(crate) fn new(max_entries: u64, max_bytes: u64) -> Tail {
        Tail { max_entries, max_bytes, ..Tail::default() }
    }

    /// Adds applied entries. `snapshot_bytes` returns the size of the newest snapshot.
    pub(crate) fn add(&self, entries: u64, bytes: u64, snapshot_bytes: impl FnOnce() -> u64) {
        let entries = self.entries.fetch_add(entries, Ordering::Relaxed) + entries;
        let bytes = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let is_long = entries >= self.max_entries || bytes >= self.max_bytes;
        if is_long && bytes >= snapshot_bytes() / TAIL_MAX_STATE_PART {
            self.due.notify_one();
        }
    }

    /// Starts again from 0, because a snapshot contains everything applied so far.
    pub(crate) fn restart(&self) {
        self.entries.store(0, Ordering::Relaxed);
        self.bytes.store(0, Ordering::Relaxed);
    }

    /// Waits until a snapshot is due.
    pub(crate) async fn due(&self) {
        self.due.notified().await;
    }

    /// Returns whether replaying the tail takes noticeable time, and a snapshot of
    /// `snapshot_bytes` is worth its cost while the node has nothing else to do.
    pub(crate) fn is_long(&self, snapshot_bytes: u64) -> bool {
        self.entries.load(Ordering::Relaxed) >= TAIL_LONG_ENTRIES
            && self.bytes.load(Ordering::Relaxed) >= snapshot_bytes / TAIL_LONG_STATE_PART
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_snapshot_is_due_later_if_the_state_is_large() {
        let tail = Tail::new(10, 1_000);
        let is_due = |entries, bytes, snapshot_bytes| {
            tail.add(entries, bytes, || snapshot_bytes);
            tail.due().now_or_never().is_some()
        };
        assert!(!is_due(9, 90, 0));
        assert!(is_due(1, 10, 0), "10 entries");
        assert!(!is_due(1, 10, 1_000 * TAIL_MAX_STATE_PART));
        assert!(is_due(0, 890, 1_000 * TAIL_MAX_STATE_PART), "1,000 bytes");
        tail.restart();
        assert!(!is_due(9, 999, 0));
        assert!(is_due(0, 1, 0), "1,000 bytes and 9 entries");
    }
}
