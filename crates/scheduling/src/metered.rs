//! Charges a key for the CPU time of its work, by keeping its slot occupied afterward.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};
use tokio::{runtime::Handle, time::sleep};

use super::Slot;

/// After its work finishes, a slot stays occupied for this multiple of the CPU time used. This
/// limits each slot to an eighth of a CPU.
pub const PAUSE_FACTOR: u32 = 7;

/// Work that uses less CPU time than this causes no pause, because timers are too coarse for such
/// short delays.
const CHARGED_MIN: Duration = Duration::from_micros(250);

/// A [`Slot`] whose release is delayed in proportion to the CPU time used. That time is measured
/// rather than estimated, so no input can be undercharged.
///
/// Move the slot into the closure that does the work, so that a client cannot avoid the pause by
/// disconnecting.
pub struct MeteredSlot<K: Ord + Clone + Send + 'static> {
    /// `None` only during drop.
    slot: Option<Slot<K>>,
    used: Mutex<Duration>,
    /// Runs the delayed release, because worker threads have no timers.
    runtime: Handle,
}

impl<K: Ord + Clone + Send + 'static> MeteredSlot<K> {
    /// Starts metering `slot`.
    ///
    /// # Panics
    ///
    /// Outside a Tokio runtime.
    pub fn new(slot: Slot<K>) -> Self {
        Self { slot: Some(slot), used: Mutex::default(), runtime: Handle::current() }
    }

    /// Runs `work` on this thread, and charges the slot for it.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = thread_cpu_time();
        let result = work();

        let used = thread_cpu_time().saturating_sub(before);
        *self.used.lock().unwrap_or_else(PoisonError::into_inner) += used;
        result
    }
}

impl<K: Ord + Clone + Send + 'static> Drop for MeteredSlot<K> {
    fn drop(&mut self) {
        let used = *self.used.get_mut().unwrap_or_else(PoisonError::into_inner);
        if used < CHARGED_MIN {
            return;
        }

        let slot = self.slot.take();
        self.runtime.spawn(async move {
            sleep(used * PAUSE_FACTOR).await;
            drop(slot);
        });
    }
}

/// Returns the CPU time that this thread has used.
pub fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}
