//! Tracks the skew between other nodes' wall clocks and this node's.
//!
//! Lease requests carry the requester's wall clock, so the leader can estimate its own skew. A
//! leader whose clock is far from the median stops timestamping commands and transfers leadership.
//! No lease depends on this comparison.

use std::collections::BTreeMap;

use crate::base::clock::signed;
use crate::base::ids::NodeId;

/// The wall clock offsets of the nodes that requested leases.
#[derive(Debug, Default)]
pub(super) struct WallClocks {
    /// The peer's clock minus ours when its request arrived, in milliseconds. Underestimated by the
    /// request's transit time.
    offsets_ms: BTreeMap<NodeId, i64>,
}

impl WallClocks {
    /// Records that the wall clock of `node` read `theirs_ms` when ours read `ours_ms`.
    pub(super) fn record(&mut self, node: NodeId, theirs_ms: u64, ours_ms: u64) {
        self.offsets_ms.insert(node, signed(theirs_ms) - signed(ours_ms));
    }

    pub(super) fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.offsets_ms.retain(|node, _| keep(*node));
    }

    /// Returns the median offset of the voters' clocks from this node's clock. `own` is this node's
    /// id, and has an offset of 0. With an even count, the lower middle value is used. Returns
    /// `None` until a majority of the clocks is known.
    pub(super) fn median_offset_ms(&self, own: NodeId, voters: &[NodeId]) -> Option<i64> {
        let mut offsets = Vec::new();
        for voter in voters {
            if *voter == own {
                offsets.push(0);
            } else if let Some(offset) = self.offsets_ms.get(voter) {
                offsets.push(*offset);
            }
        }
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
        // Columns: other nodes' clocks when ours reads 10,000, and the expected median offset.
        let rows = [
            (&[][..], None),
            (&[(2, 10_007)], Some(0)),
            (&[(2, 9_990), (3, 10_004)], Some(0)),
            (&[(2, 17_000), (3, 16_000)], Some(6_000)),
            (&[(2, 1_000), (3, 4_000)], Some(-6_000)),
            // A learner's clock does not count.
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
