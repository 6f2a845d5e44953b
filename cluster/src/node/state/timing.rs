//! Peer timeouts, all derived from the longest expected round-trip time.
//!
//! Timeouts grow with distance; polling intervals do not. Nodes may use different timings. The
//! maximum lease length and the granter's wait are not included here, because all nodes must agree
//! on them; see `lease::params`.

use std::time::Duration;

use crate::base::limits::ROUND_TRIP_MAX;

/// Processing time allowed for a busy peer to respond to a heartbeat, on top of the round trip.
const HEARTBEAT_WORK: Duration = Duration::from_millis(150);
/// Processing time allowed for a vote, which the peer must sync to disk.
const VOTE_WORK: Duration = Duration::from_millis(200);
/// Processing time allowed for appending and syncing log entries.
const APPEND_WORK: Duration = Duration::from_secs(2);
/// Round trips needed to send the largest append message over a new TCP connection.
const APPEND_ROUND_TRIPS: u32 = 10;
/// The minimum width of the randomized election timeout range.
const ELECTION_SPREAD: Duration = Duration::from_millis(200);

/// A node's timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    round_trip_max: Duration,
}

impl Timing {
    /// Returns the timing for voters at most `round_trip_max` apart. The value is capped at
    /// [`ROUND_TRIP_MAX`].
    #[must_use]
    pub fn new(round_trip_max: Duration) -> Timing {
        Timing { round_trip_max: round_trip_max.min(ROUND_TRIP_MAX) }
    }

    /// Returns the longest round trip that this timing allows for.
    #[must_use]
    pub fn round_trip_max(self) -> Duration {
        self.round_trip_max
    }

    /// Returns the timeout for a heartbeat response.
    pub(crate) fn heartbeat_timeout(self) -> Duration {
        self.round_trip_max + HEARTBEAT_WORK
    }

    /// Returns the timeout for an append response.
    pub(crate) fn append_timeout(self) -> Duration {
        APPEND_ROUND_TRIPS * self.round_trip_max + APPEND_WORK
    }

    /// Returns the minimum election timeout, which is also the vote request timeout.
    pub(crate) fn election_timeout_min(self) -> Duration {
        self.round_trip_max + VOTE_WORK
    }

    /// Returns the maximum election timeout. It is also how long a follower waits for a silent
    /// leader before starting its election timer, and how long a leader trusts a quorum's last
    /// response. That response may be two round trips old by the time the next one arrives.
    pub(crate) fn election_timeout_max(self) -> Duration {
        self.election_timeout_min() + self.round_trip_max.max(ELECTION_SPREAD)
    }
}

impl Default for Timing {
    /// Allows for 200 ms round trips. With this timing, nodes that are close together elect a new
    /// leader within 1.3 s, before the old leader's leases expire.
    fn default() -> Timing {
        Timing::new(Duration::from_millis(200))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::limits::HEARTBEAT_INTERVAL;
    use crate::node::config::Config;

    #[test]
    fn every_timing_suits_the_engine_and_outlasts_its_round_trips() {
        for ms in [0, 1, 83, 200, 300, 5_000] {
            let timing = Timing::new(Duration::from_millis(ms));
            let round_trip = timing.round_trip_max();
            assert!(round_trip <= ROUND_TRIP_MAX);
            assert!(timing.heartbeat_timeout() > round_trip, "{ms}");
            assert!(timing.election_timeout_max() > 2 * round_trip + HEARTBEAT_INTERVAL, "{ms}");
            let engine = Config { timing, ..Config::new("unused") }.raft();
            assert!(engine.validate().is_ok(), "{ms}");
        }
    }
}
