//! The log tail: the applied entries that the newest snapshot does not cover.
//!
//! Startup replays the tail, so a short tail means a fast start. But a snapshot's cost is
//! proportional to the whole state, so a large state gets a longer tail, which keeps snapshot work
//! a small fraction of write work. A batch entry counts once per item.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use crate::base::limits::{TAIL_LONG_ITEMS, TAIL_LONG_STATE_PART, TAIL_MAX_STATE_PART};

/// The size of applied entries.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Size {
    pub entries: u64,
    /// The number of items. A batch counts each of its items, and any other entry counts as one.
    pub items: u64,
    /// The size of the commands.
    pub bytes: u64,
}

/// The tail's size, and the threshold at which a snapshot is due.
#[derive(Default)]
pub(crate) struct Tail {
    max_items: u64,
    max_bytes: u64,
    entries: AtomicU64,
    items: AtomicU64,
    bytes: AtomicU64,
    /// The average number of items per entry in the previous tail.
    items_per_entry: AtomicU64,
    /// The size of the commands in all previous tails.
    bytes_before: AtomicU64,
    due: Notify,
}

impl Tail {
    /// Creates an empty tail. A snapshot is due after `max_items` or `max_bytes` of commands,
    /// unless the state is large.
    pub(crate) fn new(max_items: u64, max_bytes: u64) -> Tail {
        Tail { max_items, max_bytes, ..Tail::default() }
    }

    /// Adds applied entries. `snapshot_bytes` returns the size of the newest snapshot.
    pub(crate) fn add(&self, size: Size, snapshot_bytes: impl FnOnce() -> u64) {
        self.entries.fetch_add(size.entries, Ordering::Relaxed);
        let items = self.items.fetch_add(size.items, Ordering::Relaxed) + size.items;
        let bytes = self.bytes.fetch_add(size.bytes, Ordering::Relaxed) + size.bytes;

        let is_long = items >= self.max_items || bytes >= self.max_bytes;
        if is_long && bytes >= snapshot_bytes() / TAIL_MAX_STATE_PART {
            self.due.notify_one();
        }
    }

    /// Resets to 0, because a snapshot covers everything applied so far.
    pub(crate) fn restart(&self) {
        let entries = self.entries.swap(0, Ordering::Relaxed);
        let items = self.items.swap(0, Ordering::Relaxed);
        let bytes = self.bytes.swap(0, Ordering::Relaxed);

        self.bytes_before.fetch_add(bytes, Ordering::Relaxed);
        if let Some(mean) = items.checked_div(entries) {
            self.items_per_entry.store(mean, Ordering::Relaxed);
        }
    }

    pub(crate) fn items(&self) -> u64 {
        self.items.load(Ordering::Relaxed)
    }

    /// Returns the size of the commands that this process applied before the tail.
    pub(crate) fn bytes_before(&self) -> u64 {
        self.bytes_before.load(Ordering::Relaxed)
    }

    /// Returns the average items per entry before the newest snapshot, at least 1.
    pub(crate) fn items_per_entry(&self) -> u64 {
        self.items_per_entry.load(Ordering::Relaxed).max(1)
    }

    /// Waits until a snapshot is due.
    pub(crate) async fn due(&self) {
        self.due.notified().await;
    }

    /// Returns whether the tail is long enough for an idle node to write a snapshot.
    /// `snapshot_bytes` is the newest snapshot's size, which indicates the cost of writing another.
    pub(crate) fn is_long(&self, snapshot_bytes: u64) -> bool {
        self.items() >= TAIL_LONG_ITEMS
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
        let is_due = |items, bytes, snapshot_bytes| {
            tail.add(Size { entries: 1, items, bytes }, || snapshot_bytes);
            tail.due().now_or_never().is_some()
        };
        assert!(!is_due(9, 90, 0));
        assert!(is_due(1, 10, 0), "10 items");
        assert!(!is_due(1, 10, 1_000 * TAIL_MAX_STATE_PART));
        assert!(is_due(0, 890, 1_000 * TAIL_MAX_STATE_PART), "1,000 bytes");
        tail.restart();
        assert!(!is_due(9, 999, 0));
        assert!(is_due(0, 1, 0), "1,000 bytes and 9 items");
    }

    #[test]
    fn average_batch_size_survives_a_snapshot() {
        let tail = Tail::new(10, 1_000);
        assert_eq!(tail.items_per_entry(), 1);
        tail.add(Size { entries: 3, items: 300, bytes: 0 }, || 0);
        // The second snapshot contains nothing new.
        (0..2).for_each(|_| tail.restart());
        assert_eq!((tail.items(), tail.items_per_entry()), (0, 100));
    }
}
