//! The timeouts between nodes, which all follow from the longest round trip that a node expects.
//!
//! A timeout says how long an answer can take, and grows with the distance. An interval says how
//! often a node asks, and does not. Nodes can have different timings. The longest lease and the
//! granter's wait are no part of the timing, because all nodes must agree on them: see
//! `lease::params`.

use std::time::Duration;

use crate::base::limits::ROUND_TRIP_MAX;

/// The time that a busy peer can take to answer a heartbeat, besides the round trip.
const HEARTBEAT_WORK: Duration = Duration::from_millis(150);
/// The same for a vote, which the peer must sync to its disk.
const VOTE_WORK: Duration = Duration::from_millis(200);
/// The same for log entries.
const APPEND_WORK: Duration = Duration::from_secs(2);
/// The round trips that the largest message with entries takes on a new TCP connection.
const APPEND_ROUND_TRIPS: u32 = 10;
/// The smallest range from which election timeouts are drawn.
const ELECTION_SPREAD: Duration = Duration::from_millis(200);

/// The timeouts of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    round_trip_max: Duration,
}

impl Timing {
    /// Returns the timing for voters that are at most `round_trip_max` apart. A value above
    /// [`ROUND_TRIP_MAX`] counts as that limit.
    #[must_use]
    pub fn new(round_trip_max: Duration) -> Timing {
        Timing { round_trip_max: round_trip_max.min(ROUND_TRIP_MAX) }
    }

    /// Returns the longest round trip that this timing allows for.
    #[must_use]
    pub fn round_trip_max(self) -> Duration {
        self.round_trip_max
    }

    /// Returns how long the answer to a heartbeat can take.
    pub(crate) fn heartbeat_timeout(self) -> Duration {
        self.round_trip_max + HEARTBEAT_WORK
    }

    /// Returns how long the answer to log entries can take.
    pub(crate) fn append_timeout(self) -> Duration {
        APPEND_ROUND_TRIPS * self.round_trip_max + APPEND_WORK
    }

    /// Returns the shortest election timeout, which is also how long a vote can take.
    pub(crate) fn election_timeout_min(self) -> Duration {
        self.round_trip_max + VOTE_WORK
    }

    /// Returns the longest election timeout. It is also how long a follower stays loyal to a silent
    /// leader before its election timeout begins, and how long a leader trusts the last answer of a
    /// quorum. That answer can be two round trips old when the next one arrives.
    pub(crate) fn election_timeout_max(self) -> Duration {
        self.election_timeout_min() + self.round_trip_max.max(ELECTION_SPREAD)
    }
}

impl Default for Timing {
    /// Allows for round trips of 200 ms. Nearby nodes then elect a new leader within 1.3 s, before
    /// the leases of the old one end.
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
