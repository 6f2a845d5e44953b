//! Detects a stuck node by observing it over time.

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::base::limits::STUCK_AFTER;

/// When the node last had a lease or applied an entry, and its last applied index.
#[derive(Debug, Default)]
pub(crate) struct Stalls(Mutex<Option<(Instant, u64)>>);

impl Stalls {
    /// Records the last applied index. `waits` means that the node knows a leader but has no lease.
    pub(crate) fn note(&self, now: Instant, applied_index: u64, waits: bool) {
        let mut idle = self.0.lock();
        if !waits {
            *idle = None;
        } else if idle.is_none_or(|(_, last_index)| last_index != applied_index) {
            *idle = Some((now, applied_index));
        }
    }

    /// If the node is stuck, returns its last applied index and how many seconds it has been stuck.
    pub(crate) fn stuck(&self, now: Instant) -> Option<(u64, u64)> {
        let stall = *self.0.lock();
        let (since, applied_index) = stall?;
        let idle = now.saturating_duration_since(since);
        (idle >= STUCK_AFTER).then_some((applied_index, idle.as_secs()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_node_without_a_lease_that_applies_nothing_is_stuck() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let idle = Stalls::default();
        idle.note(at(0), 5, true);
        idle.note(at(14), 5, true);
        assert_eq!(idle.stuck(at(14)), None);
        assert_eq!(idle.stuck(at(16)), Some((5, 16)));
        // The node applies an entry, or gets a lease.
        for (applied_index, waits) in [(6, true), (6, false)] {
            idle.note(at(17), applied_index, waits);
            assert_eq!(idle.stuck(at(18)), None, "{applied_index} {waits}");
        }
        idle.note(at(20), 6, true);
        assert_eq!(idle.stuck(at(34)), None, "the time counts from the start of the wait");
        assert_eq!(idle.stuck(at(35)), Some((6, 15)));
    }
}
