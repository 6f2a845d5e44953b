//! Measures how many token requests a node can process, and adapts its limits.
//!
//! All requests of a node share its threads, and a task gets its turn after all others that are
//! ready. Hundreds of concurrent token requests would make a verification, which needs a few
//! microseconds, wait for many milliseconds. So the node measures how long a task waits. While that
//! is too long, fewer token requests run at a time, and the fewest while the node also verifies
//! tokens. The others wait in a queue, where they need no thread. The number grows by a constant and shrinks by a factor, as the
//! window of TCP does (Chiu and Jain, 1989). Slow disks and distant nodes do not reduce it.
//!
//! By Little's law, a request waits for as long as the node needs for all that are in front of it.
//! So the node also measures how many requests it completes, and admits only as many as it can
//! complete in [`limits::TOKEN_WAIT_MAX_MS`]. This module must not know what a request contains.

use std::time::{Duration, Instant};

use tokio::{task::yield_now, time::sleep};
use tokio_util::task::AbortOnDropHandle;

use crate::limits;

/// The part of the measured rate that each new measurement replaces.
const NEWEST: f64 = 0.01;

/// The work of a node since it started.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// Token requests that got their turn.
    pub(super) completed: u64,
    /// Whether others wait for theirs.
    pub(super) have_waited: bool,
    /// Whether the node has verified tokens since the last measurement.
    pub(super) has_verified: bool,
}

/// The capacity of a node for token requests.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Pace {
    /// Requests that are processed at a time.
    pub(super) turns: usize,
    /// Requests that the node completes in a second.
    per_second: f64,
}

impl Pace {
    const MOST: Self = Self {
        turns: limits::TOKEN_TURNS_MAX,
        per_second: limits::TOKEN_REQUESTS_MAX as f64 * 1000.0 / limits::TOKEN_WAIT_MAX_MS as f64,
    };

    /// Returns the capacity after a measurement: whether tasks wait too long for a thread, whether
    /// verifications are among them, and the requests completed in a second while others waited.
    /// Without waiting requests, the node could have done more, so that rate means nothing.
    fn next(self, is_slow: bool, has_verified: bool, rate: Option<f64>) -> Self {
        let least = match has_verified {
            true => limits::TOKEN_TURNS_BESIDE_VERIFICATIONS_MIN,
            false => limits::TOKEN_TURNS_MIN,
        };
        let turns = match is_slow {
            true => self.turns / 2,
            false => self.turns + limits::TOKEN_TURNS_STEP,
        };
        let change = rate.map_or(0.0, |rate| NEWEST * (rate - self.per_second));
        Self {
            turns: turns.clamp(least, limits::TOKEN_TURNS_MAX),
            per_second: self.per_second + change,
        }
    }

    /// Returns the number of requests that can be in progress or wait.
    pub(super) fn requests(self) -> usize {
        let most = self.per_second * limits::TOKEN_WAIT_MAX_MS as f64 / 1000.0;
        (most as usize).clamp(limits::TOKEN_REQUESTS_MIN, limits::TOKEN_REQUESTS_MAX)
    }
}

/// Starts to measure `progress`, until the handle is dropped. `adapt` applies each change.
pub(super) fn start(
    progress: impl Fn() -> Progress + Send + 'static,
    adapt: impl Fn(Pace) + Send + 'static,
) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(async move {
        let mut pace = Pace::MOST;
        let (mut before, mut measured) = (0, Instant::now());
        loop {
            sleep(Duration::from_millis(limits::PACE_MEASURED_EVERY_MS)).await;
            let ready = Instant::now();
            yield_now().await;
            let is_slow = ready.elapsed() > Duration::from_micros(limits::TASK_WAIT_MAX_US);
            let Progress { completed, have_waited, has_verified } = progress();
            let rate = (completed - before) as f64 / measured.elapsed().as_secs_f64();
            (before, measured) = (completed, Instant::now());
            let next = pace.next(is_slow, has_verified, have_waited.then_some(rate));
            if next != pace {
                pace = next;
                adapt(pace);
            }
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(mut pace: Pace, times: usize, is_slow: bool, rate: Option<f64>) -> Pace {
        (0..times).for_each(|_| pace = pace.next(is_slow, false, rate));
        pace
    }

    #[test]
    fn fewer_requests_run_while_tasks_wait_and_the_fewest_beside_verifications() {
        let busy = after(Pace::MOST, 100, true, None);
        assert_eq!(busy.turns, limits::TOKEN_TURNS_MIN);
        assert_eq!(after(busy, 10_000, false, None), Pace::MOST);
        let verifying = (0..100).fold(busy, |pace, _| pace.next(true, true, None));
        assert_eq!(verifying.turns, limits::TOKEN_TURNS_BESIDE_VERIFICATIONS_MIN);
        assert_eq!(verifying.next(true, false, None).turns, limits::TOKEN_TURNS_MIN);
    }

    #[test]
    fn as_many_requests_are_admitted_as_the_node_completes_in_the_longest_wait() {
        for (rate, expected) in [
            (1e9, limits::TOKEN_REQUESTS_MAX),
            (4_000.0, 4 * limits::TOKEN_WAIT_MAX_MS as usize),
            (0.0, limits::TOKEN_REQUESTS_MIN),
        ] {
            let admitted = after(Pace::MOST, 2_000, false, Some(rate)).requests();
            assert!(admitted.abs_diff(expected) <= 1, "{rate}: {admitted}");
        }
        let idle = after(Pace::MOST, 2_000, false, None);
        assert_eq!(idle.requests(), limits::TOKEN_REQUESTS_MAX);
    }
}
