//! The retry schedule: which node gets the next attempt, when, and with what timeout. Uses no I/O
//! or clock.

use std::time::Duration;

use tokio::time::Instant;

/// The maximum backoff after a node's first failure. It doubles with each further failure.
const BACKOFF_FIRST: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The first attempt on a node gets this fraction of the timeout, but at least
/// [`ATTEMPT_TIMEOUT_MIN`].
const ATTEMPT_TIMEOUT_DIVISOR: u32 = 10;
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Why an attempt is retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetryReason {
    /// The connection failed.
    Broken,
    /// The attempt timed out.
    Silent,
    /// The node is unavailable for this long.
    Busy(Duration),
    /// The caller is rate-limited on all nodes for this long.
    Limited(Duration),
}

/// The attempts of one request.
pub(crate) struct Schedule {
    /// In order of first attempt.
    nodes: Vec<Turn>,
    deadline: Instant,
}

/// The next attempt on a node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Turn {
    pub node: usize,
    pub not_before: Instant,
    /// The attempt's timeout. It doubles each time the node times out, because the request may just
    /// be slow to process.
    pub patience: Duration,
    backoff: Duration,
    last_failure: Option<RetryReason>,
}

impl Schedule {
    /// Starts with node `first` of `count`.
    pub fn new(count: usize, first: usize, now: Instant, timeout: Duration) -> Self {
        let patience =
            (timeout / ATTEMPT_TIMEOUT_DIVISOR).max(ATTEMPT_TIMEOUT_MIN.min(timeout / 2));
        let nodes = (0..count)
            .map(|step| Turn {
                node: (first + step) % count,
                not_before: now,
                patience,
                backoff: BACKOFF_FIRST,
                last_failure: None,
            })
            .collect();

        Self { nodes, deadline: now + timeout }
    }

    /// Returns the earliest attempt, unless it would start after the deadline.
    pub fn next(&self, now: Instant) -> Option<Turn> {
        let turn = self.nodes.iter().min_by_key(|turn| turn.not_before)?;
        (turn.not_before.max(now) < self.deadline).then_some(*turn)
    }

    /// Records a failed attempt. `jitter` is between 0 and 1.
    pub fn record(&mut self, node: usize, reason: RetryReason, now: Instant, jitter: f64) {
        let has_others = self.nodes.len() > 1;
        for turn in &mut self.nodes {
            if turn.node != node && !matches!(reason, RetryReason::Limited(_)) {
                continue;
            }

            let pause = match reason {
                RetryReason::Busy(pause) | RetryReason::Limited(pause) => pause,
                RetryReason::Broken => Duration::ZERO,
                RetryReason::Silent => {
                    turn.patience *= 2;
                    // Gives the other nodes time to elect a leader.
                    if has_others { turn.patience } else { Duration::ZERO }
                }
            };

            turn.not_before = now + pause + turn.backoff.mul_f64(0.5 + jitter / 2.0);
            turn.backoff = (turn.backoff * 2).min(BACKOFF_MAX);
            turn.last_failure = Some(reason);
        }
    }

    /// Returns whether every node's latest attempt ended in a connection failure.
    pub fn is_all_broken(&self) -> bool {
        self.nodes.iter().all(|turn| turn.last_failure == Some(RetryReason::Broken))
    }
}

#[cfg(test)]
mod tests {
    use super::{RetryReason::*, *};

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns the node and start time in milliseconds of each attempt within five seconds.
    fn attempts(nodes: &[RetryReason]) -> Vec<(usize, u128)> {
        let start = Instant::now();
        let mut schedule = Schedule::new(nodes.len(), 0, start, 5 * SECOND);
        let (mut now, mut seen) = (start, Vec::new());
        while let Some(turn) = schedule.next(now) {
            now = now.max(turn.not_before);
            seen.push((turn.node, (now - start).as_millis()));
            now += if nodes[turn.node] == Silent { turn.patience } else { Duration::ZERO };
            schedule.record(turn.node, nodes[turn.node], now, 1.0);
        }
        seen
    }

    #[test]
    fn backoff_doubles_until_the_deadline() {
        assert_eq!(attempts(&[Broken]), [0, 100, 300, 700, 1500, 3100].map(|at| (0, at)));
    }

    #[test]
    fn an_unresponsive_node_leaves_time_for_the_others() {
        assert_eq!(attempts(&[Silent, Busy(SECOND)])[..3], [(0, 0), (1, 1000), (1, 2100)]);
    }

    #[test]
    fn retry_after_applies_to_one_node_after_a_503_and_to_all_after_a_429() {
        assert_eq!(attempts(&[Busy(9 * SECOND), Busy(9 * SECOND)]), [(0, 0), (1, 0)]);
        assert_eq!(attempts(&[Limited(9 * SECOND), Broken]), [(0, 0)]);
    }
}
