//! Tracks how much of a response is waiting for the client to read it.
//!
//! Times come from the runtime's clock.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::limits;

#[derive(Debug)]
pub struct Progress(Mutex<Inner>);

#[derive(Debug)]
struct Inner {
    /// Bytes in unsent chunks.
    held: usize,
    /// Whether the next chunk is still being produced, in which case the client is waiting on this
    /// node.
    is_producing: bool,
    /// Whether the client has read any chunk.
    is_taken: bool,
    /// When progress last changed.
    moved: Instant,
}

impl Inner {
    fn waits(&self) -> bool {
        self.held > 0 || !self.is_producing
    }
}

impl Progress {
    /// Creates a tracker for a response that has not started sending.
    pub fn new() -> Self {
        Self(Mutex::new(Inner {
            held: 0,
            is_producing: false,
            is_taken: false,
            moved: Instant::now(),
        }))
    }

    /// Records whether this node is busy producing the next chunk, so that the delay is not blamed
    /// on the client.
    pub fn set_producing(&self, is_producing: bool) {
        self.change(|inner| inner.is_producing = is_producing);
    }

    pub fn add(&self, bytes: usize) {
        self.change(|inner| inner.held += bytes);
    }

    pub fn remove(&self, bytes: usize) {
        self.change(|inner| {
            inner.held = inner.held.saturating_sub(bytes);
            inner.is_taken = true;
        });
    }

    fn change(&self, change: impl FnOnce(&mut Inner)) {
        let mut inner = self.inner();
        inner.moved = Instant::now();
        change(&mut inner);
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock()
    }

    pub fn moved(&self) -> Instant {
        self.inner().moved
    }

    /// Returns whether the request is still in flight only because the client is not reading. A
    /// client that has read part of the response may pause briefly.
    pub fn waits_for_client(&self, now: Instant) -> bool {
        let inner = self.inner();
        let pause = Duration::from_millis(limits::CLIENT_PAUSE_MAX_MS);
        let is_pausing = inner.is_taken && now.saturating_duration_since(inner.moved) < pause;
        inner.waits() && !is_pausing
    }

    /// Returns whether the client has left pending data unread for too long.
    pub fn is_stalled(&self, now: Instant) -> bool {
        let inner = self.inner();
        let timeout = Duration::from_secs(limits::READ_PROGRESS_TIMEOUT_S);
        inner.waits() && now.saturating_duration_since(inner.moved) >= timeout
    }
}
