//! Measured round-trip times from this node to the voters.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

/// Samples kept per voter.
const KEPT: usize = 5;

/// The most recent samples, by voter.
#[derive(Debug, Default)]
pub(crate) struct RoundTrips(Mutex<BTreeMap<u64, VecDeque<Duration>>>);

impl RoundTrips {
    /// Adds a sample for each voter that responded, and drops all other nodes.
    pub(crate) fn record(&self, samples: impl Iterator<Item = (u64, Duration)>) {
        let mut by_voter = self.0.lock();
        let mut before = std::mem::take(&mut *by_voter);
        for (node, round_trip) in samples {
            let mut recent = before.remove(&node).unwrap_or_default();
            recent.push_front(round_trip);
            recent.truncate(KEPT);
            by_voter.insert(node, recent);
        }
    }

    /// Returns each voter's shortest recent sample, in microseconds. Longer ones include a
    /// handshake or scheduling delay.
    pub(crate) fn shortest_us(&self) -> BTreeMap<u64, u64> {
        let by_voter = self.0.lock();
        by_voter
            .iter()
            .filter_map(|(node, recent)| {
                let shortest = recent.iter().min()?;
                Some((*node, u64::try_from(shortest.as_micros()).unwrap_or(u64::MAX)))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortest_recent_sample_is_used_until_a_voter_goes_silent() {
        let trips = RoundTrips::default();
        let record = |us| trips.record([(2, Duration::from_micros(us))].into_iter());
        [450, 150].into_iter().for_each(record);
        for _ in 0..KEPT {
            assert_eq!(trips.shortest_us(), [(2, 150)].into());
            record(190);
        }
        assert_eq!(trips.shortest_us(), [(2, 190)].into());
        trips.record([].into_iter());
        assert_eq!(trips.shortest_us(), [].into());
    }
}
