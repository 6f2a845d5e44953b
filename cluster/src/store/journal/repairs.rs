//! Tracks pending journal repairs.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

/// Counts repair requests, so that a request arriving during a repair stays pending.
#[derive(Default)]
pub(crate) struct Repairs {
    requested: AtomicU64,
    finished: AtomicU64,
    pub due: Notify,
}

impl Repairs {
    pub(super) fn request(&self) {
        self.requested.fetch_add(1, Ordering::SeqCst);
        self.due.notify_one();
    }

    /// Returns the value to pass to [`Repairs::finish`] once the repair succeeds.
    pub(crate) fn begin(&self) -> u64 {
        self.requested.load(Ordering::SeqCst)
    }

    pub(crate) fn finish(&self, requested: u64) {
        self.finished.store(requested, Ordering::SeqCst);
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.finished.load(Ordering::SeqCst) < self.requested.load(Ordering::SeqCst)
    }
}
