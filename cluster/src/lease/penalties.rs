//! Limits how long a slow member can delay revocations (rule 12).
//!
//! A revocation waits until each lease holder has reported it or its lease has expired. A holder
//! that keeps renewing but reports late would delay every revocation by up to a full lease. A wait
//! of more than half a lease counts as a **delay**. As a penalty, the member temporarily gets no
//! new leases: a learner after its first delay, and a voter after two within a minute. Each further
//! penalty lasts twice as long, unless the member has gone a long time without one. Withholding a
//! lease never violates the guarantee.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::params::Params;
use crate::base::clock::Reading;
use crate::base::ids::NodeId;
use crate::base::limits::{LEASE_PENALTY_MAX, LEASE_PENALTY_RESET_AFTER, VOTER_DELAYS_WITHIN};

/// The wait for the oldest revocation that a member has not reported.
#[derive(Debug)]
struct Wait {
    index: u64,
    since: Reading,
    /// Whether the wait was counted as a delay. It is then kept until the member reports the
    /// revocation, so a stall counts once no matter how many revocations it blocks.
    counted: bool,
}

/// A period without new leases.
#[derive(Debug, Clone, Copy)]
struct Penalty {
    since: Reading,
    length: Duration,
}

/// A member's delay history.
#[derive(Debug, Default)]
struct Record {
    last_delay: Option<Reading>,
    penalty: Option<Penalty>,
}

/// The members that are blocking revocations in one leader epoch, and their penalties.
#[derive(Debug)]
pub(super) struct Penalties {
    first_length: Duration,
    /// The longest wait that does not count as a delay. It allows several round trips between
    /// distant nodes.
    wait_max: Duration,
    waits: BTreeMap<NodeId, Wait>,
    records: BTreeMap<NodeId, Record>,
}

impl Penalties {
    pub(super) fn new(params: &Params) -> Penalties {
        let lease = Duration::from_nanos(params.longest_ns());
        Penalties {
            first_length: lease * 2,
            wait_max: lease / 2,
            waits: BTreeMap::new(),
            records: BTreeMap::new(),
        }
    }

    /// Records that the revocation at `index` is waiting for `node`.
    pub(super) fn record_wait(&mut self, now: Reading, node: NodeId, index: u64) {
        self.waits.entry(node).or_insert(Wait { index, since: now, counted: false });
    }

    /// Records a delay for each node that has kept a revocation waiting longer than `wait_max`.
    /// Call this before removing a wait, or its delay would go uncounted.
    pub(super) fn count_delays(&mut self, now: Reading, voters: &BTreeSet<NodeId>) {
        for (node, wait) in &mut self.waits {
            if !wait.counted && elapsed(now, wait.since) > self.wait_max {
                wait.counted = true;
                let record = self.records.entry(*node).or_default();
                record.add_delay(now, voters.contains(node), self.first_length);
            }
        }
    }

    /// Records that `node` has applied every entry up to `index`.
    pub(super) fn record_report(&mut self, node: NodeId, index: u64) {
        if self.waits.get(&node).is_some_and(|wait| wait.index <= index) {
            self.waits.remove(&node);
        }
    }

    /// Records that the revocation at `index` is no longer waiting.
    pub(super) fn record_acknowledgment(&mut self, index: u64) {
        self.waits.retain(|_, wait| wait.counted || wait.index > index);
    }

    /// Returns whether `node` is penalized at `now`.
    pub(super) fn has_penalty(&self, now: Reading, node: NodeId) -> bool {
        let penalty = self.records.get(&node).and_then(|record| record.penalty);
        penalty.is_some_and(|penalty| penalty.is_active(now))
    }

    /// Lifts the penalty on `node` and clears its delay history.
    pub(super) fn lift_penalty(&mut self, node: NodeId) {
        self.records.remove(&node);
    }
}

impl Record {
    fn add_delay(&mut self, now: Reading, is_voter: bool, first_length: Duration) {
        let last_delay = self.last_delay.replace(now);
        if self.penalty.is_some_and(|penalty| penalty.is_active(now)) {
            return;
        }

        // A penalized member has no lease and cannot cause delays, so also measure the window from
        // the end of its last penalty.
        let is_repeated = last_delay.is_some_and(|at| elapsed(now, at) <= VOTER_DELAYS_WITHIN)
            || self.penalty.is_some_and(|last| last.since_end(now) <= VOTER_DELAYS_WITHIN);
        if is_voter && !is_repeated {
            return;
        }

        let length = match self.penalty {
            Some(last) if last.since_end(now) < LEASE_PENALTY_RESET_AFTER => {
                (last.length * 2).min(LEASE_PENALTY_MAX)
            }
            _ => first_length,
        };
        self.penalty = Some(Penalty { since: now, length });
    }
}

impl Penalty {
    fn is_active(self, now: Reading) -> bool {
        elapsed(now, self.since) < self.length
    }

    /// Returns the time since the penalty ended.
    fn since_end(self, now: Reading) -> Duration {
        elapsed(now, self.since).saturating_sub(self.length)
    }
}

fn elapsed(now: Reading, since: Reading) -> Duration {
    Duration::from_nanos(now.shortest_since(since))
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTER: NodeId = 2;
    const LEARNER: NodeId = 4;

    /// Penalties for two-second leases, with a fake clock.
    struct Timed {
        penalties: Penalties,
        ms: u64,
    }

    impl Timed {
        fn new() -> Timed {
            Timed { penalties: Penalties::new(&Params::default()), ms: 0 }
        }

        fn now(&self) -> Reading {
            Reading { boottime_ns: self.ms * 1_000_000, raw_ns: self.ms * 1_000_000 }
        }

        /// Makes the revocation at `index` wait `ms` for `node`, without a report.
        fn wait(&mut self, node: NodeId, index: u64, ms: u64) {
            self.penalties.record_wait(self.now(), node, index);
            self.ms += ms;
            self.penalties.count_delays(self.now(), &BTreeSet::from([1, VOTER, 3]));
            self.penalties.record_acknowledgment(index);
        }

        /// Has `node` report a revocation after `ms`. Waits out its penalty and returns the length
        /// in seconds.
        fn penalty_after(&mut self, node: NodeId, ms: u64) -> u64 {
            self.wait(node, 7, ms);
            self.penalties.record_report(node, 7);
            let begun = self.ms;
            while self.penalties.has_penalty(self.now(), node) {
                self.ms += 1_000;
            }
            (self.ms - begun) / 1_000
        }
    }

    #[test]
    fn penalties_double_from_a_learners_first_delay_and_a_voters_second() {
        for (node, expected) in [
            (LEARNER, [4, 8, 16, 32, 64, 128, 256, 300, 300]),
            (VOTER, [0, 4, 8, 16, 32, 64, 128, 256, 300]),
        ] {
            let mut timed = Timed::new();
            assert_eq!(expected.map(|_| timed.penalty_after(node, 1_001)), expected);
            timed.ms += LEASE_PENALTY_RESET_AFTER.as_secs() * 1_000;
            let again = [(); 2].map(|()| timed.penalty_after(node, 1_001));
            assert_eq!(again, expected[..2], "after a long time without a delay");
        }
    }

    #[test]
    fn voter_delays_more_than_a_minute_apart_are_not_penalized() {
        let mut timed = Timed::new();
        for (pause_ms, penalty_s) in [(0, 0), (58_001, 0), (58_001, 0), (58_000, 4)] {
            timed.ms += pause_ms;
            assert_eq!(timed.penalty_after(VOTER, 2_000), penalty_s, "{}", timed.ms);
        }
    }

    #[test]
    fn distant_member_that_reports_within_half_a_lease_is_not_penalized() {
        let mut timed = Timed::new();
        for ms in [200, 400, 1_000, 1_000, 1_000] {
            assert_eq!([VOTER, LEARNER].map(|node| timed.penalty_after(node, ms)), [0, 0]);
        }
    }

    #[test]
    fn stall_counts_once_however_many_revocations_it_blocks() {
        let mut timed = Timed::new();
        timed.wait(VOTER, 7, 2_100);
        timed.penalties.record_report(VOTER, 6);
        timed.wait(VOTER, 8, 1_200);
        assert!(!timed.penalties.has_penalty(timed.now(), VOTER));
        timed.penalties.record_report(VOTER, 8);
        timed.wait(VOTER, 9, 1_200);
        assert!(timed.penalties.has_penalty(timed.now(), VOTER));
        assert!(!timed.penalties.has_penalty(timed.now(), 3), "another voter is not affected");
    }
}
