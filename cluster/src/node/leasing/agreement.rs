//! Detects members whose state has diverged from the leader's.
//!
//! A lease request carries the node's applied index and its state digest at that index. If the
//! leader's digest differs, one of the two state machines is wrong, and the node gets no lease. A
//! leader whose state differs from most voters' takes no lease itself.

use std::collections::BTreeSet;

use authrai_sys::log_limit::log_limited;

use crate::base::ids::NodeId;
use crate::store::journal::digest::{Digest, RecentDigests};

/// The nodes whose state differs from this leader's.
#[derive(Debug, Default)]
pub(super) struct Agreement {
    diverged: BTreeSet<NodeId>,
}

impl Agreement {
    /// Returns whether the state of `node` matches the leader's, given its `digest` at the applied
    /// `index`. If the leader has no digest for that index, the previous result stands.
    pub(super) fn agrees(
        &mut self,
        node: NodeId,
        index: u64,
        digest: Digest,
        leader_digests: &RecentDigests,
    ) -> bool {
        // Index 0 is ambiguous, so do not compare its digest: a node reports index 0 both before
        // and after it applies the first entry.
        let leader_digest = if index > 0 { leader_digests.at(index) } else { None };

        match leader_digest {
            Some(leader_digest) if leader_digest == digest => {
                if self.diverged.remove(&node) {
                    log_limited!(
                        info,
                        node = node,
                        "a node's state agrees with the leader's again",
                        index
                    );
                }
                true
            }
            Some(_) => {
                if self.diverged.insert(node) {
                    log_limited!(
                        error,
                        node = node,
                        "a node's state differs from the leader's, so it gets no lease and serves \
                         no requests: restart it with an empty data directory, and run `authrai \
                         cluster replace`",
                        index
                    );
                }
                false
            }
            None => !self.diverged.contains(&node),
        }
    }

    /// Returns whether the leader's state differs from most voters'. The leader counts as a voter.
    pub(super) fn differs_from_most(&self, voters: &[NodeId]) -> bool {
        voters.iter().filter(|voter| self.diverged.contains(voter)).count() * 2 > voters.len()
    }

    /// Discards all results. Called when this node is not the leader.
    pub(super) fn clear(&mut self) {
        self.diverged.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diverged_node_stays_diverged_until_its_digest_agrees() {
        let own = RecentDigests::default();
        own.restart(10, Digest(1));
        own.extend(vec![(11, Digest(2))]);
        let mut agreement = Agreement::default();
        for (index, digest, agrees) in [
            // The leader has no digest for these indexes.
            (9, 7, true),
            (12, 7, true),
            (11, 2, true),
            (11, 3, false),
            (12, 7, false),
            (9, 7, false),
            (10, 1, true),
            (12, 7, true),
        ] {
            let got = agreement.agrees(2, index, Digest(digest), &own);
            assert_eq!(got, agrees, "{index} {digest}");
        }
    }

    #[test]
    fn a_founder_that_has_applied_nothing_is_not_diverged() {
        let own = RecentDigests::default();
        own.restart(0, Digest(1));
        assert!(Agreement::default().agrees(2, 0, Digest(0), &own));
    }

    #[test]
    fn a_leader_that_differs_from_most_voters_is_wrong() {
        let own = RecentDigests::default();
        own.restart(1, Digest(1));
        let mut agreement = Agreement::default();
        for (node, differs_from_most) in [(2, false), (9, false), (3, true)] {
            assert!(!agreement.agrees(node, 1, Digest(2), &own));
            assert_eq!(agreement.differs_from_most(&[1, 2, 3]), differs_from_most, "{node}");
        }
        agreement.clear();
        assert!(!agreement.differs_from_most(&[1, 2, 3]));
    }
}
