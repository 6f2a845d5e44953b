//! Limits each key to a share of a CPU.
//!
//! A key's work runs in turns, and its measured CPU time is taken from a token bucket that refills
//! at an eighth of a CPU per concurrent turn. A key in debt waits before its next turn.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use tokio::time::{Instant, sleep};

use super::{
    capacity::Capacity,
    queue::{FairQueue, Slot},
};

/// Work that uses less CPU time than this is free, because timers are too coarse for the delay that
/// it would earn.
const CHARGED_MIN: Duration = Duration::from_micros(250);

/// The turns and buckets of all keys. Clones share them.
#[derive(Clone)]
pub struct CpuMeter<K: Ord + Clone> {
    turns: FairQueue<K>,
    burst: Duration,
    /// How many seconds it takes to earn one second of CPU time.
    refill_factor: u32,
    /// When each key's bucket will be full again. Keys without an entry have a full bucket.
    full_at: Arc<Mutex<BTreeMap<K, Instant>>>,
}

/// A key's turn, which ends when the last clone is dropped. Move it into the closure that does the
/// work, so that a client cannot end it early by disconnecting.
#[derive(Clone)]
pub struct MeteredTurn<K: Ord + Clone> {
    meter: CpuMeter<K>,
    key: K,
    _slot: Arc<Slot<K>>,
}

impl<K: Ord + Clone> CpuMeter<K> {
    /// Creates a meter that gives each key one to eight concurrent `turns`, and a bucket that holds
    /// `burst` of CPU time.
    pub fn new(turns: u32, burst: Duration) -> Self {
        Self {
            turns: FairQueue::new(Capacity::new(usize::MAX, turns as usize)),
            burst,
            refill_factor: 8 / turns,
            full_at: Arc::default(),
        }
    }

    /// Waits until `key` has a free turn and CPU time left.
    pub async fn turn(&self, key: K) -> MeteredTurn<K> {
        let slot = self.turns.take(key.clone(), 1).await;

        let wait = self.time_in_debt(&key);
        if !wait.is_zero() {
            sleep(wait).await;
        }
        MeteredTurn { meter: self.clone(), key, _slot: Arc::new(slot) }
    }

    /// Returns how long it takes until `key` has CPU time again.
    pub fn time_in_debt(&self, key: &K) -> Duration {
        let covered_until = Instant::now() + self.burst * self.refill_factor;
        self.full_at
            .lock()
            .get(key)
            .map_or(Duration::ZERO, |full_at| full_at.saturating_duration_since(covered_until))
    }
}

impl<K: Ord + Clone> MeteredTurn<K> {
    /// Runs `work` on this thread, and charges the key for it.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = thread_cpu_time();
        let result = work();

        let used = thread_cpu_time().saturating_sub(before);
        if used >= CHARGED_MIN {
            self.charge(used);
        }
        result
    }

    /// Deducts `used` CPU time from the key's bucket. The balance may become negative.
    pub fn charge(&self, used: Duration) {
        let now = Instant::now();
        let mut buckets = self.meter.full_at.lock();
        buckets.retain(|_, full_at| *full_at > now);
        *buckets.entry(self.key.clone()).or_insert(now) += used * self.meter.refill_factor;
    }
}

/// Returns the CPU time that this thread has used.
pub fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}
