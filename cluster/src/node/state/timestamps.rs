//! Timestamps log entries, and checks whether this node's wall clock can be trusted.
//!
//! Time in the log never goes backward, so a timestamp far in the future would permanently expire
//! everything. A wall clock jump that the machine's other clocks do not explain is therefore
//! distrusted until the other voters' clocks agree or an operator confirms it. A leader timestamps
//! entries only if most voters' clocks agree with its own.
//!
//! The leader also derives cluster time ([`ClusterTime`]) from a trusted clock. After a restart,
//! both resume from a [`ClockRecord`].

use authrai_sys::clock::advanced_ms;
use parking_lot::{Mutex, MutexGuard};

use super::cluster_time::ClusterTime;
use crate::base::clock::{Clock, ClockError, LeaseClock, Reading, WallClock, signed};
use crate::lease::{TimeBounds, WALL_SKEW_MAX_MS};
use crate::store::clock_record::{BootId, ClockRecord, is_plausible_downtime};

/// This node's wall clock and its trust state.
pub(crate) struct Timestamps {
    lease_clock: Clock,
    clock: WallClock,
    boot_id: BootId,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The last reading of the lease clocks and of the wall clock.
    last: Option<(Reading, u64)>,
    /// The unconfirmed wall clock jump, if any.
    jumped_ms: Option<i64>,
    /// Whether the machine may have been off for an unknown time before this process started.
    may_have_been_off: bool,
    /// Whether most voters' clocks agree with this one. Known only while this node is the leader.
    agreed: bool,
    /// The log's newest timestamp when the clock was last confirmed. The clock may be behind this
    /// timestamp without causing an error.
    behind_until_ms: u64,
    leads: bool,
    time: ClusterTime,
}

impl State {
    fn update(&mut self, now: Reading, wall_ms: u64) {
        let then = self.last.replace((now, wall_ms));
        if let Some((then, before_ms)) = then {
            self.note_jump(jump_ms(now, then, wall_ms, before_ms));
        }

        if self.leads {
            let elapsed_ns = then.map_or(0, |(then, _)| now.shortest_since(then));
            let trusted = self.agreed && self.jumped_ms.is_none();
            self.time.advance(elapsed_ns, trusted.then_some(wall_ms));
        }
    }

    fn note_jump(&mut self, by_ms: i64) {
        if by_ms == 0 {
            return;
        }

        let total_ms = self.jumped_ms.unwrap_or(0).saturating_add(by_ms);
        // Trust the clock again if it undoes the jump, or if it was behind after the machine was
        // off and has now been corrected.
        let is_corrected = self.may_have_been_off
            && is_plausible_downtime(total_ms)
            && self.jumped_ms.is_some_and(|ms| ms < 0);
        let back = is_corrected || total_ms.unsigned_abs() <= WALL_SKEW_MAX_MS;
        self.jumped_ms = (!back).then_some(total_ms);
        tracing::error!(by_ms, back, "the wall clock has jumped");
    }
}

/// Returns the size of a wall clock jump: the difference between how far the wall clock and the
/// lease clocks advanced. Returns 0 if the difference is within the allowed skew. Slewing never
/// registers as a jump, because the clocks are read often.
fn jump_ms(now: Reading, then: Reading, wall_ms: u64, before_ms: u64) -> i64 {
    let moved = signed(wall_ms).saturating_sub(signed(before_ms));
    let longest = signed(now.longest_since(then) / 1_000_000);
    let shortest = signed(now.shortest_since(then) / 1_000_000);

    let over = moved.saturating_sub(longest).max(0);
    let under = moved.saturating_sub(shortest).min(0);
    let by_ms = over.saturating_add(under);
    if by_ms.unsigned_abs() > WALL_SKEW_MAX_MS { by_ms } else { 0 }
}

impl Timestamps {
    /// Resumes from the previous run's clock record, if any.
    pub(crate) fn new(
        lease_clock: Clock,
        clock: WallClock,
        boot_id: BootId,
        record: Option<&ClockRecord>,
    ) -> Timestamps {
        let mut state = State::default();
        if let Some(record) = record {
            let now = lease_clock.read();
            let wall_ms = clock.system_ms();
            let since = record.since(boot_id, now);
            state.may_have_been_off = since.may_have_been_off();
            state.note_jump(since.jump_ms(wall_ms));
            state.time.raise_to(since.time_ms());
        }

        Timestamps { lease_clock, clock, boot_id, state: Mutex::new(state) }
    }

    fn update(&self) -> (MutexGuard<'_, State>, u64) {
        let mut state = self.state.lock();
        let wall_ms = self.clock.system_ms();
        state.update(self.lease_clock.read(), wall_ms);
        (state, wall_ms)
    }

    /// Returns the wall clock, even if it cannot be trusted.
    pub(crate) fn wall_ms(&self) -> u64 {
        let (_state, wall_ms) = self.update();
        wall_ms
    }

    /// Returns the timestamp for the next command, or why the wall clock is untrusted. `newest_ms`
    /// is the previous command's timestamp. A leader's timestamp is never ahead of cluster time,
    /// even while cluster time is slewing toward the wall clock. A token that has expired according
    /// to a timestamp has therefore also expired according to every lease.
    pub(crate) fn stamp(&self, newest_ms: u64) -> Result<u64, ClockError> {
        let (state, wall_ms) = self.update();
        let advanced_ms = advanced_ms();
        let behind_ms = newest_ms.saturating_sub(wall_ms + advanced_ms);

        if let Some(by_ms) = state.jumped_ms {
            Err(ClockError::Jumped { by_ms })
        } else if !state.agreed {
            Err(ClockError::Skewed)
        } else if behind_ms > WALL_SKEW_MAX_MS && newest_ms > state.behind_until_ms {
            Err(ClockError::Behind { by_ms: behind_ms })
        } else if state.leads {
            Ok(wall_ms.min(state.time.bounds().earliest_ms) + advanced_ms)
        } else {
            Ok(wall_ms + advanced_ms)
        }
    }

    /// Returns the unconfirmed wall clock jump, if any.
    pub(crate) fn jumped_ms(&self) -> Option<i64> {
        let (state, _) = self.update();
        state.jumped_ms
    }

    /// Returns cluster time, which the leader sends with each lease.
    pub(crate) fn time(&self) -> TimeBounds {
        let (state, _) = self.update();
        state.time.bounds()
    }

    /// Returns how long cluster time will stay paused. Only a leader with a trusted clock reports a
    /// pause.
    pub(crate) fn paused_ms(&self) -> Option<u64> {
        let (state, wall_ms) = self.update();
        let is_trusted = state.agreed && state.jumped_ms.is_none();
        if state.leads && is_trusted { state.time.paused_ms(wall_ms) } else { None }
    }

    /// Records whether this node is the leader. A new leader continues from `seen`, the last known
    /// bounds on cluster time.
    pub(crate) fn set_leading(&self, leads: bool, seen: TimeBounds) {
        let (mut state, _) = self.update();
        if leads && !state.leads {
            state.time.take_over(seen);
        }
        state.leads = leads;
    }

    /// Returns the record for the next startup. `seen` holds the last known bounds on cluster time.
    pub(crate) fn record(&self, seen: TimeBounds) -> ClockRecord {
        let (mut state, wall_ms) = self.update();
        state.time.raise_to(seen.earliest_ms);

        let believed_ms =
            wall_ms.saturating_add_signed(state.jumped_ms.unwrap_or(0).saturating_neg());
        let boottime_ms = state.last.map_or(0, |(now, _)| now.boottime_ns / 1_000_000);
        ClockRecord { boot_id: self.boot_id, boottime_ms, believed_ms, time_ms: state.time.ms() }
    }

    /// Checks a follower's clock against the cluster time `seen`, which may be ahead of the
    /// leader's clock but never behind it.
    pub(crate) fn follower_error(&self, seen: TimeBounds) -> Option<ClockError> {
        let wall_ms = self.wall_ms();
        let ahead = wall_ms.saturating_sub(seen.latest_ms) > WALL_SKEW_MAX_MS;
        let behind = seen.earliest_ms.saturating_sub(wall_ms) > 2 * WALL_SKEW_MAX_MS;
        (ahead || behind).then_some(ClockError::Skewed)
    }

    /// Records whether most voters' clocks agree with this one. `others` says whether there are
    /// other voters, whose agreement confirms the clock even after a jump. `jumped_ms` is what
    /// [`Self::jumped_ms`] returned before the clocks were compared.
    pub(crate) fn set_agreement(
        &self,
        agreed: bool,
        others: bool,
        newest_ms: u64,
        jumped_ms: Option<i64>,
    ) {
        let (mut state, _) = self.update();
        // A comparison says nothing about a jump that came after it.
        if state.jumped_ms != jumped_ms {
            return;
        }

        state.agreed = agreed;
        if agreed && others {
            state.behind_until_ms = newest_ms;
            if state.jumped_ms.take().is_some() {
                tracing::warn!("the other voters' clocks confirm the wall clock jump");
            }
        }
    }

    /// Accepts the current wall clock at an operator's request.
    pub(crate) fn confirm(&self, newest_ms: u64) {
        let (mut state, _) = self.update();
        state.jumped_ms = None;
        state.behind_until_ms = newest_ms;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn at(boottime_ms: u64, raw_ms: u64) -> Reading {
        Reading { boottime_ns: boottime_ms * 1_000_000, raw_ns: raw_ms * 1_000_000 }
    }

    #[test]
    fn a_jump_is_a_change_that_neither_clock_explains() {
        let start = 1_000_000;
        for (boottime, raw, wall, jumped) in [
            (100, 100, start + 100, 0),
            (100, 100, start + 5_100, 0),
            (100, 100, start + 5_101, 5_001),
            (6_000, 6_000, start + 1_000, 0),
            (6_000, 6_000, start + 900, -5_100),
            (100, 100, start - 5_000, -5_100),
            // The machine was suspended for an hour: one of the two clocks kept running.
            (3_600_000, 100, start + 3_600_000, 0),
            (3_600_000, 100, start, 0),
            (100, 100, start + 31_536_000_000, 31_535_999_900),
        ] {
            let got = jump_ms(at(boottime, raw), at(0, 0), wall, start);
            assert_eq!(got, jumped, "{boottime} {raw} {wall}");
        }
    }

    /// Nodes that have not applied the command check expiry against their leases' time.
    #[test]
    fn timestamps_are_never_ahead_of_cluster_time() {
        let wall = Arc::new(std::sync::atomic::AtomicU64::new(1_000_000));
        let read = wall.clone();
        let clock = WallClock::new(move || read.load(std::sync::atomic::Ordering::SeqCst));
        let timestamps = Timestamps::new(Clock::default(), clock, BootId::default(), None);
        timestamps.set_agreement(true, true, 0, timestamps.jumped_ms());
        let seen = TimeBounds { earliest_ms: 999_000, latest_ms: 999_500 };
        timestamps.set_leading(true, seen);
        let first = timestamps.stamp(0).expect("trusted");
        assert!(first < 999_900, "{first}: the cluster's time follows slowly");
        wall.store(1_004_000, std::sync::atomic::Ordering::SeqCst);
        let second = timestamps.stamp(0).expect("within the allowed skew");
        assert!(second <= timestamps.time().earliest_ms && second < 1_003_000, "{second}");
    }

    #[test]
    fn an_agreement_from_before_a_jump_does_not_confirm_it() {
        let wall = Arc::new(std::sync::atomic::AtomicU64::new(1_000_000));
        let read = wall.clone();
        let clock = WallClock::new(move || read.load(std::sync::atomic::Ordering::SeqCst));
        let timestamps = Timestamps::new(Clock::default(), clock, BootId::default(), None);

        let jumped_ms = timestamps.jumped_ms();
        wall.store(9_000_000, std::sync::atomic::Ordering::SeqCst);
        timestamps.set_agreement(true, true, 0, jumped_ms);

        assert!(matches!(timestamps.stamp(0), Err(ClockError::Jumped { .. })));
    }

    #[test]
    fn a_jump_is_trusted_only_after_a_confirmation() {
        let wall = Arc::new(std::sync::atomic::AtomicU64::new(1_000_000));
        let read = wall.clone();
        let clock = WallClock::new(move || read.load(std::sync::atomic::Ordering::SeqCst));
        let set = |ms: u64| wall.store(ms, std::sync::atomic::Ordering::SeqCst);
        let timestamps = Timestamps::new(Clock::default(), clock, BootId::default(), None);
        assert_eq!(timestamps.stamp(0), Err(ClockError::Skewed), "no voter has responded yet");
        timestamps.set_agreement(true, false, 0, timestamps.jumped_ms());
        assert_eq!(timestamps.stamp(0), Ok(1_000_000));
        set(9_000_000);
        let jumped = timestamps.stamp(0);
        assert!(matches!(jumped, Err(ClockError::Jumped { by_ms }) if by_ms > 7_900_000));
        // A sole voter agreeing with itself confirms nothing.
        timestamps.set_agreement(true, false, 0, timestamps.jumped_ms());
        assert_eq!(timestamps.stamp(0).is_err(), jumped.is_err());
        // After a jump back, the clock is trusted again.
        set(1_000_001);
        assert_eq!(timestamps.stamp(0), Ok(1_000_001));
        let agreed = |timestamps: &Timestamps| {
            timestamps.set_agreement(true, true, 0, timestamps.jumped_ms());
        };
        for agree in [|timestamps: &Timestamps| timestamps.confirm(0), agreed] {
            set(9_000_000);
            assert!(timestamps.stamp(0).is_err());
            agree(&timestamps);
            assert_eq!(timestamps.stamp(0), Ok(9_000_000));
            set(1_000_000);
            agree(&timestamps);
        }
        // The log's newest timestamp counts too, because a restart loses the previous readings.
        let newest_ms = 1_006_000;
        assert_eq!(timestamps.stamp(newest_ms), Err(ClockError::Behind { by_ms: 6_000 }));
        timestamps.confirm(newest_ms);
        assert_eq!(timestamps.stamp(newest_ms), Ok(1_000_000));
        assert!(timestamps.stamp(newest_ms + 1).is_err());
    }
}
