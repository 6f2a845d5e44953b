//! The wall clocks of other nodes, compared with this node's.
//!
//! Requests for leases contain the wall clock of the requesting node, so a leader can compute how
//! far its own clock deviates. A leader whose clock is far from the median assigns no more
//! timestamps and transfers leadership. No lease depends on this comparison. This module must not
//! know the use of the timestamps.

use std::collections::BTreeMap;

use crate::base::ids::NodeId;

/// The differences between this node's wall clock and those of the nodes that requested leases.
#[derive(Debug, Default)]
pub(super) struct WallClocks {
    /// The other clock minus this node's when the request arrived, in milliseconds. The value is
    /// too small by the time that the request took.
    offsets_ms: BTreeMap<NodeId, i64>,
}

impl WallClocks {
    /// Records that the wall clock of `node` showed `theirs_ms` when this node's showed `ours_ms`.
    pub(super) fn record(&mut self, node: NodeId, theirs_ms: u64, ours_ms: u64) {
        let clamp = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
        self.offsets_ms.insert(node, clamp(theirs_ms) - clamp(ours_ms));
    }

    pub(super) fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.offsets_ms.retain(|node, _| keep(*node));
    }

    /// Returns the median of the clocks of `voters`, `own` included, minus this node's clock. Of
    /// two middle values, the lower one counts. Returns `None` until more than half of the clocks
    /// are known.
    pub(super) fn median_offset_ms(&self, own: NodeId, voters: &[NodeId]) -> Option<i64> {
        let known = |node: &NodeId| {
            if *node == own { Some(0) } else { self.offsets_ms.get(node).copied() }
        };
        let mut offsets: Vec<i64> = voters.iter().filter_map(known).collect();
        if offsets.len() * 2 <= voters.len() {
            return None;
        }
        offsets.sort_unstable();
        offsets.get((offsets.len() - 1) / 2).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wall_clock_is_compared_with_the_median_of_the_voters() {
        let voters = [1, 2, 3];
        // Columns: the clocks of other nodes when this node's shows 10 000, and the expected
        // distance of the median.
        let rows = [
            (&[][..], None),
            (&[(2, 10_007)], Some(0)),
            (&[(2, 9_990), (3, 10_004)], Some(0)),
            (&[(2, 17_000), (3, 16_000)], Some(6_000)),
            (&[(2, 1_000), (3, 4_000)], Some(-6_000)),
            // The clock of a learner does not count.
            (&[(9, 90_000)], None),
        ];
        for (clocks, median) in rows {
            let mut wall = WallClocks::default();
            for (node, theirs_ms) in clocks {
                wall.record(*node, *theirs_ms, 10_000);
            }
            assert_eq!(wall.median_offset_ms(1, &voters), median, "{clocks:?}");
        }
    }
}
