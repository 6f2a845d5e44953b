//! Adapts the token request concurrency limits to the node's capacity.
//!
//! All requests share the node's threads, and a task runs only after all other ready tasks. Large
//! batches would make a verification, which takes microseconds, wait for milliseconds. So while
//! verifications are delayed, fewer tokens are allowed in flight. The limit uses additive increase,
//! multiplicative decrease (AIMD), like the TCP congestion window (Chiu and Jain, 1989).
//!
//! A window alone would limit a node far from the leader to a few tokens per round trip, even
//! though a request awaiting its commit uses no CPU. So small batches may exceed the window, at a
//! minimum rate. The number in flight then scales with commit latency. That rate is per thread, so
//! that it takes the same share of a small node as of a large one.
//!
//! By Little's law, a request waits as long as the node takes to serve the requests ahead of it. So
//! the node admits only as many as it can complete in [`limits::TOKEN_WAIT_MAX_MS`].

use std::time::Duration;

use crate::limits;

/// The weight of each new sample in the moving average of the rate.
const NEWEST: f64 = 0.01;

/// A node's estimated capacity for token requests.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct AdaptiveLimit {
    /// The window: how many requests may be in flight regardless of rate.
    in_flight: usize,
    /// Requests completed per second.
    per_second: f64,
    /// The token rate that is sustained regardless of the window.
    per_second_min: u64,
}

impl AdaptiveLimit {
    /// Returns the highest limits, for a node with this many worker threads.
    pub(super) fn new(threads: u64) -> Self {
        let requests = limits::TOKEN_REQUESTS.total as f64;
        Self {
            in_flight: limits::TOKENS_IN_FLIGHT_MAX,
            per_second: requests * 1000.0 / limits::TOKEN_WAIT_MAX_MS as f64,
            per_second_min: threads * limits::TOKENS_PER_THREAD_SECOND_MIN,
        }
    }

    /// Returns the capacity updated with a new sample. `rate` is the number of requests completed
    /// per second, given only if the node was saturated. Otherwise the rate says nothing about
    /// capacity.
    pub(super) fn next(self, delays_verifications: bool, rate: Option<f64>) -> Self {
        let in_flight = match delays_verifications {
            true => self.in_flight / 2,
            false => self.in_flight + limits::TOKENS_IN_FLIGHT_STEP,
        };
        Self {
            in_flight: in_flight.min(limits::TOKENS_IN_FLIGHT_MAX),
            per_second: self.per_second + rate.map_or(0.0, |it| NEWEST * (it - self.per_second)),
            ..self
        }
    }

    /// Returns the maximum size of the next batch, or 0 if it must wait. `batches` and `in_flight`
    /// count the uncommitted batches and the requests in them. `gap` is the time since the last
    /// dispatch.
    pub(super) fn batch_size(self, batches: usize, in_flight: usize, gap: Duration) -> usize {
        use limits::{
            TOKEN_BATCH_GAP_MAX_MS, TOKEN_BATCH_MAX_REQUESTS, TOKEN_BATCHES_IN_FLIGHT,
            TOKEN_PACED_BATCH_MAX_REQUESTS, TOKENS_IN_FLIGHT_MAX,
        };
        let in_window = self.in_flight.saturating_sub(in_flight).min(TOKEN_BATCH_MAX_REQUESTS);
        if gap < Duration::from_millis(TOKEN_BATCH_GAP_MAX_MS) {
            return if batches < TOKEN_BATCHES_IN_FLIGHT { in_window } else { 0 };
        }
        if gap < Duration::from_millis(limits::TOKEN_PACED_BATCH_GAP_MS) {
            return in_window;
        }
        let earned = (gap.as_secs_f64() * self.per_second_min as f64) as usize;
        let room = TOKENS_IN_FLIGHT_MAX.saturating_sub(in_flight);
        in_window.max(earned.min(TOKEN_PACED_BATCH_MAX_REQUESTS).min(room))
    }

    /// Returns how many requests may be queued or in flight.
    pub(super) fn requests(self) -> usize {
        let most = self.per_second * limits::TOKEN_WAIT_MAX_MS as f64 / 1000.0;
        (most as usize).clamp(limits::TOKEN_REQUESTS_MIN, limits::TOKEN_REQUESTS.total)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;
    use crate::limits::{
        PACE_MEASURED_EVERY_MS, TOKEN_PACED_BATCH_MAX_REQUESTS, TOKENS_IN_FLIGHT_MAX,
        TOKENS_PER_THREAD_SECOND_MIN,
    };

    /// The result of simulating a node saturated with verifications for [`SIMULATED_S`].
    #[derive(Debug, Default)]
    struct Outcome {
        started: u64,
        longest_wait_ms: u64,
        largest_batch: usize,
        most_in_flight: usize,
    }

    const SIMULATED_S: u64 = 10;

    /// Simulates such a node in 1 ms steps. Like the actor, it starts batches only when a request
    /// arrives, a batch finishes, or a measurement completes (late, on a busy node).
    fn simulate(threads: u64, requests_per_second: u64, commit_ms: u64) -> Outcome {
        let pace = after(AdaptiveLimit::new(threads), 100, true, None);
        let (mut queue, mut batches) = (VecDeque::new(), VecDeque::<(u64, usize)>::new());
        let (mut outcome, mut last_batch_ms) = (Outcome::default(), 0);
        for now in 0..SIMULATED_S * 1_000 {
            let before = (queue.len(), batches.len());
            let arrivals =
                now * requests_per_second / 1_000..(now + 1) * requests_per_second / 1_000;
            queue.extend(arrivals.map(|_| now));
            batches.retain(|(ends, _)| *ends > now);
            let is_measured = now.is_multiple_of(2 * PACE_MEASURED_EVERY_MS);
            let is_woken = is_measured || before != (queue.len(), batches.len());
            let in_flight = batches.iter().map(|(_, size)| size).sum();
            let gap = Duration::from_millis(now - last_batch_ms);
            let size = pace.batch_size(batches.len(), in_flight, gap).min(queue.len());
            if is_woken && size > 0 {
                outcome.started += size as u64;
                outcome.longest_wait_ms = outcome.longest_wait_ms.max(now - queue[0]);
                outcome.largest_batch = outcome.largest_batch.max(size);
                outcome.most_in_flight = outcome.most_in_flight.max(in_flight + size);
                queue.drain(..size);
                batches.push_back((now + commit_ms, size));
                last_batch_ms = now;
            }
        }
        outcome
    }

    #[test]
    fn busy_node_sustains_a_modest_rate_at_any_latency() {
        for commit_ms in [2, 30, 150, 300, 600] {
            for (threads, rate) in [(1, 100), (2, 800)] {
                let outcome = simulate(threads, rate, commit_ms);
                assert!(outcome.longest_wait_ms <= 30, "{rate}/s, {commit_ms} ms: {outcome:?}");
                assert!(outcome.started >= rate * SIMULATED_S * 99 / 100, "{outcome:?}");
            }
        }
    }

    #[test]
    fn a_flood_of_token_requests_gets_a_bounded_share_of_a_busy_node() {
        for (threads, commit_ms) in [(1, 2), (1, 30), (2, 150), (64, 2_000)] {
            let outcome = simulate(threads, 20_000, commit_ms);
            let share = threads * TOKENS_PER_THREAD_SECOND_MIN * SIMULATED_S;
            assert!(outcome.started <= share, "{outcome:?}");
            assert!(outcome.largest_batch <= TOKEN_PACED_BATCH_MAX_REQUESTS, "{outcome:?}");
            assert!(outcome.most_in_flight <= TOKENS_IN_FLIGHT_MAX, "{outcome:?}");
        }
    }

    fn after(
        pace: AdaptiveLimit,
        times: usize,
        delays_verifications: bool,
        rate: Option<f64>,
    ) -> AdaptiveLimit {
        (0..times).fold(pace, |pace, _| pace.next(delays_verifications, rate))
    }

    #[test]
    fn window_closes_while_verifications_are_delayed() {
        let verifying = after(AdaptiveLimit::new(1), 100, true, None);
        assert_eq!(verifying.in_flight, 0);
        assert_eq!(after(verifying, 10_000, false, None), AdaptiveLimit::new(1));
    }

    #[test]
    fn admits_as_many_requests_as_complete_within_the_max_wait() {
        for (rate, expected) in [
            (1e9, limits::TOKEN_REQUESTS.total),
            (4_000.0, 4 * limits::TOKEN_WAIT_MAX_MS as usize),
            (0.0, limits::TOKEN_REQUESTS_MIN),
        ] {
            let admitted = after(AdaptiveLimit::new(1), 2_000, false, Some(rate)).requests();
            assert!(admitted.abs_diff(expected) <= 1, "{rate}: {admitted}");
        }
        let idle = after(AdaptiveLimit::new(1), 2_000, false, None);
        assert_eq!(idle.requests(), limits::TOKEN_REQUESTS.total);
    }
}
