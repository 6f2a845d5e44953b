//! Samples the load on the worker threads, to tell whether token requests delay verifications.
//!
//! With many clients, a delay shows up as scheduling latency. A few sequential clients never form a
//! long run queue, so for them the signal is high thread utilization.

use std::time::{Duration, Instant};

use tokio::{runtime::Handle, task::yield_now, time::sleep};

use crate::limits;

/// The load during one interval of [`limits::PACE_MEASURED_EVERY_MS`].
#[derive(Debug, Clone, Copy)]
pub(in crate::actors) struct Load {
    /// The scheduling delay: how long a ready task waited for a thread.
    task_wait: Duration,
    /// The share of the interval in which the worker threads were running tasks.
    busy_percent: u64,
}

impl Load {
    pub(super) async fn sample() -> Self {
        let (began, busy_before) = (Instant::now(), busy_time());
        sleep(Duration::from_millis(limits::PACE_MEASURED_EVERY_MS)).await;
        let ready = Instant::now();
        yield_now().await;
        let task_wait = ready.elapsed();
        let busy = busy_time().saturating_sub(busy_before).div_duration_f64(began.elapsed());
        Self { task_wait, busy_percent: (100.0 * busy) as u64 / worker_threads() }
    }

    /// Returns whether this load delayed the `verifications` of its interval.
    pub(super) fn delays(self, verifications: u64) -> bool {
        let is_slow = self.task_wait > Duration::from_micros(limits::TASK_WAIT_MAX_US);
        let is_busy = self.busy_percent > limits::THREADS_BUSY_MAX_PERCENT;
        is_slow && verifications > 0 || is_busy && verifications >= limits::VERIFICATIONS_STEADY
    }
}

/// Returns the number of threads that serve requests.
pub(super) fn worker_threads() -> u64 {
    Handle::current().metrics().num_workers() as u64
}

/// Returns the total time that those threads have spent running tasks.
fn busy_time() -> Duration {
    let metrics = Handle::current().metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_wait_delays_any_verification_and_busy_threads_delay_a_steady_stream() {
        for (wait_us, busy_percent, verifications, expected) in [
            (5_000, 100, 0, false),
            (5_000, 50, 1, true),
            (100, 100, 1, false),
            (100, 100, limits::VERIFICATIONS_STEADY, true),
            (100, 50, limits::VERIFICATIONS_STEADY, false),
        ] {
            let load = Load { task_wait: Duration::from_micros(wait_us), busy_percent };
            assert_eq!(load.delays(verifications), expected, "{load:?}, {verifications}");
        }
    }
}
