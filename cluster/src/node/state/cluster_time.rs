//! Cluster time: the monotonic clock that every node uses for expiry checks.
//!
//! Nodes with different wall clocks would disagree on whether a token has expired, so every node
//! uses the leader's clock, distributed with leases ([`crate::lease::Gate::time_bounds`]). Cluster
//! time stays continuous when the leader or its wall clock changes. If the wall clock is far
//! behind, cluster time pauses until it catches up; a wall clock that has jumped is ignored.
//! Differences within the allowed skew are slewed, so a lease's time bounds hold for its whole
//! duration. A new leader continues from the last time it saw from its predecessor.

use crate::lease::{LENGTH_MAX_NS, TimeBounds, WALL_SKEW_MAX_MS};

/// The largest offset from the wall clock that is corrected by slewing, that is, by running
/// slightly fast or slow. It equals the maximum skew between two leaders' clocks.
///
/// If cluster time is further ahead than this, it pauses. If it is further behind, it steps
/// forward, which is safe because the other voters or an operator have confirmed the wall clock.
const SLEW_MAX_NS: u64 = 2 * WALL_SKEW_MAX_MS * 1_000_000;
/// Slewing speeds cluster time up or slows it down by 1/N. Even combined with the clocks' own 1%
/// drift, the error over one lease stays within the margin that holders allow for.
const SLEW_DIVISOR: u64 = 80;
/// How long leases from the previous leader may remain in use, allowing for clock drift.
const HANDOVER_NS: u64 = LENGTH_MAX_NS + LENGTH_MAX_NS / 20;

/// Cluster time, in nanoseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ClusterTime {
    ns: u64,
    /// Whether the time has been set from a trusted clock. Until it has, it may step forward
    /// instead of slewing.
    followed: bool,
    /// How far the previous leader's time may lag behind `ns`.
    uncertainty_ms: u64,
    /// The time left until the previous leader's leases expire. After that, `uncertainty_ms` no
    /// longer applies.
    handover_ns: u64,
}

impl ClusterTime {
    /// Returns the time in milliseconds since the Unix epoch.
    pub(crate) fn ms(self) -> u64 {
        self.ns / 1_000_000
    }

    /// Returns bounds that contain this leader's time. While the previous leader's leases may still
    /// be in use, the bounds also contain that leader's time.
    pub(crate) fn bounds(self) -> TimeBounds {
        let uncertainty_ms = if self.handover_ns > 0 { self.uncertainty_ms } else { 0 };
        TimeBounds { earliest_ms: self.ms().saturating_sub(uncertainty_ms), latest_ms: self.ms() }
    }

    /// Returns how long cluster time will stay paused while the wall clock, now at `wall_ms`,
    /// catches up.
    pub(crate) fn paused_ms(self, wall_ms: u64) -> Option<u64> {
        let ahead_ms = self.ms().saturating_sub(wall_ms);
        (ahead_ms > SLEW_MAX_NS / 1_000_000).then_some(ahead_ms)
    }

    /// Advances the time to `ms` if it is behind.
    pub(crate) fn raise_to(&mut self, ms: u64) {
        self.ns = self.ns.max(ms.saturating_mul(1_000_000));
    }

    /// Resumes from the previous leader's time, which lies within `seen` (zero if unknown).
    /// Existing leases are based on that time, so even the initial offset from this node's clock is
    /// corrected by slewing.
    pub(crate) fn take_over(&mut self, seen: TimeBounds) {
        self.raise_to(seen.latest_ms);
        if seen.latest_ms > 0 {
            self.followed = true;
            self.uncertainty_ms = self.ms().saturating_sub(seen.earliest_ms);
            self.handover_ns = HANDOVER_NS;
        }
    }

    /// Advances the time, given that at least `elapsed_ns` have passed. `wall_ms` is the wall
    /// clock, if trusted.
    pub(crate) fn advance(&mut self, elapsed_ns: u64, wall_ms: Option<u64>) {
        self.handover_ns = self.handover_ns.saturating_sub(elapsed_ns);
        let advanced = self.ns.saturating_add(elapsed_ns);
        let Some(wall_ms) = wall_ms else {
            self.ns = advanced;
            return;
        };

        let wall_ns = wall_ms.saturating_mul(1_000_000);
        let ahead = advanced.saturating_sub(wall_ns);
        let behind = wall_ns.saturating_sub(advanced);
        let slew = elapsed_ns / SLEW_DIVISOR;

        self.ns = if ahead > SLEW_MAX_NS {
            self.ns
        } else if ahead > 0 {
            (advanced - slew).max(wall_ns)
        } else if !self.followed || behind > SLEW_MAX_NS {
            wall_ns
        } else {
            advanced.saturating_add(slew).min(wall_ns)
        };
        self.followed = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: u64 = 1_700_000_000_000;

    #[test]
    fn time_follows_a_trusted_clock_and_is_monotonic() {
        // The trusted wall clock and the expected time after eight seconds, both relative to the
        // start.
        for (wall_ms, expected_ms) in [
            (Some(8_000), 8_000),
            (Some(8_050), 8_050),
            // A step within the allowed skew is slewed.
            (Some(8_200), 8_100),
            (Some(18_000), 8_100),
            // More than two leaders' clocks can differ by, so the clock must have been confirmed.
            (Some(18_001), 18_001),
            (Some(3_600_000), 3_600_000),
            (None, 8_000),
            // Behind, but within the skew between two leaders: the time slows down.
            (Some(7_950), 7_950),
            (Some(-2_000), 7_900),
            // Further behind: the time pauses.
            (Some(-2_001), 0),
            (Some(-3_600_000), 0),
        ] {
            let mut time = ClusterTime::default();
            time.advance(0, Some(START_MS));
            let wall_ms = wall_ms.map(|ms| START_MS.saturating_add_signed(ms));
            time.advance(8_000_000_000, wall_ms);
            assert_eq!(time.ms(), START_MS + expected_ms, "{wall_ms:?}");
            time.raise_to(START_MS);
            assert_eq!(time.ms(), START_MS + expected_ms, "{wall_ms:?}");
        }
    }

    #[test]
    fn the_first_trusted_clock_sets_the_time_unless_it_is_behind() {
        for (wall_ms, expected_ms) in [(4_000, 4_000), (-4_000, 0)] {
            let mut time = ClusterTime::default();
            time.raise_to(START_MS);
            time.advance(0, Some(START_MS.saturating_add_signed(wall_ms)));
            assert_eq!(time.ms(), START_MS + expected_ms, "{wall_ms}");
        }
    }

    #[test]
    fn a_new_leader_continues_the_time_without_a_step() {
        for (wall_ms, expected_ms) in [(4_000, 100), (-4_000, -100)] {
            let mut time = ClusterTime::default();
            time.take_over(TimeBounds { earliest_ms: START_MS - 300, latest_ms: START_MS });
            time.advance(8_000_000_000, Some(START_MS.saturating_add_signed(8_000 + wall_ms)));
            assert_eq!(time.ms(), START_MS.saturating_add_signed(8_000 + expected_ms), "{wall_ms}");
        }
    }

    #[test]
    fn a_new_leader_expires_no_token_that_an_old_lease_still_accepts() {
        // A slow lease renewal left the new leader with bounds that are 400 ms apart.
        let seen = TimeBounds { earliest_ms: START_MS - 400, latest_ms: START_MS };
        let mut time = ClusterTime::default();
        time.take_over(seen);
        assert_eq!(time.bounds(), seen);
        time.advance(LENGTH_MAX_NS, None);
        let during = TimeBounds { earliest_ms: START_MS + 1_600, latest_ms: START_MS + 2_000 };
        assert_eq!(time.bounds(), during);
        time.advance(100_000_000, None);
        let after = TimeBounds { earliest_ms: START_MS + 2_100, latest_ms: START_MS + 2_100 };
        assert_eq!(time.bounds(), after);
    }

    #[test]
    fn fractions_of_a_millisecond_accumulate() {
        let mut time = ClusterTime::default();
        for _ in 0..4_000 {
            time.advance(250_000, None);
        }
        assert_eq!(time.ms(), 1_000);
    }
}
