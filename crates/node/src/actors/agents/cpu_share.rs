//! Keeps token requests from taking the CPU time that verifications need.
//!
//! While a node serves verifications, it throttles token requests to keep its request threads at
//! most [`THREADS_BUSY_MAX_PERCENT`] busy. It always allows at least
//! [`TOKENS_PER_THREAD_SECOND_MIN`]. The limit applies to the request rate rather than to
//! concurrency, so it does not depend on commit latency.

use std::time::{Duration, Instant};

use tokio::{runtime::Handle, time::sleep};

use crate::limits::{
    LOAD_MEASURED_EVERY_MS, THREADS_BUSY_MAX_PERCENT, TOKENS_PER_THREAD_SECOND_MIN,
};

/// The load on the request threads during one interval, summed over all of them.
#[derive(Debug, Clone, Copy)]
pub(in crate::actors) struct Load {
    available: Duration,
    busy: Duration,
}

impl Load {
    /// Measures the next interval.
    pub(super) async fn sample() -> Self {
        let began = Instant::now();
        let busy_before = busy_time();

        sleep(Duration::from_millis(LOAD_MEASURED_EVERY_MS)).await;

        Self {
            available: began.elapsed().mul_f64(worker_threads() as f64),
            busy: busy_time().saturating_sub(busy_before),
        }
    }

    /// Returns how many requests the next interval may start, given how many this one started.
    pub(super) fn allowance(self, started: usize) -> usize {
        let busy_percent = 100.0 * self.busy.div_duration_f64(self.available);
        let sustainable = started as f64 * THREADS_BUSY_MAX_PERCENT as f64 / busy_percent.max(1.0);
        let guaranteed = self.available.as_secs_f64() * TOKENS_PER_THREAD_SECOND_MIN as f64;
        sustainable.max(guaranteed) as usize
    }
}

/// Returns the number of threads that serve requests.
pub(super) fn worker_threads() -> u64 {
    Handle::current().metrics().num_workers() as u64
}

/// Returns the total time that the request threads have spent running tasks.
fn busy_time() -> Duration {
    let metrics = Handle::current().metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN_COST: Duration = Duration::from_micros(100);

    /// Returns the tokens per second at which a flood settles on one thread.
    fn settled_rate(verifying_percent: u32, mut started: usize) -> u64 {
        let available = Duration::from_millis(LOAD_MEASURED_EVERY_MS);
        for _ in 0..25 {
            let demand = available * verifying_percent / 100 + TOKEN_COST * started as u32;
            started = Load { available, busy: demand.min(available) }.allowance(started);
        }
        started as u64 * 1_000 / LOAD_MEASURED_EVERY_MS
    }

    #[test]
    fn token_requests_get_what_verifications_leave_and_never_starve() {
        for (verifying_percent, expected) in
            [(1, 7_900), (40, 4_000), (100, TOKENS_PER_THREAD_SECOND_MIN)]
        {
            for started in [0, 500] {
                let rate = settled_rate(verifying_percent, started);
                assert!(rate.abs_diff(expected) <= expected / 20, "{verifying_percent}%: {rate}");
            }
        }
    }
}
