//! This node's applied membership, plus any other leaders that it trusts.
//!
//! A node that is joining, or that was offline during a membership change, does not know the
//! current voters. Until it does, it trusts the operator's join targets, and any leader or voter
//! reported by a join target or a known voter.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::base::cluster_state::ClusterState;
use crate::base::ids::DirectoryId;
use crate::base::limits::NAMED_LEADERS_MAX;
use crate::store::progress::AppliedCluster;

/// A reported leader's id, and its data directory if that is known.
type NamedLeader = (u64, Option<DirectoryId>);

/// The members, and other nodes that may be the leader.
pub(crate) struct Members {
    own: u64,
    state: watch::Sender<Arc<ClusterState>>,
    /// Leaders that trusted nodes have reported. Each membership change removes those that are now
    /// known voters.
    named_leaders: Mutex<BTreeSet<NamedLeader>>,
    /// Whether the join targets are trusted.
    trusts_join_targets: AtomicBool,
    /// The nodes that had been removed as of the last run. They are tracked separately because a
    /// rebuild replays the log from an index at which they were still members.
    removed_before: BTreeSet<u64>,
}

impl Members {
    /// Creates the state for node `own`, before it has applied its log.
    pub(crate) fn new(own: u64, removed_before: BTreeSet<u64>) -> Members {
        Members {
            own,
            state: watch::Sender::new(Arc::default()),
            named_leaders: Mutex::default(),
            trusts_join_targets: AtomicBool::new(false),
            removed_before,
        }
    }

    /// Returns whether `node` is a former member.
    pub(crate) fn was_removed(&self, node: u64) -> bool {
        self.removed_before.contains(&node) || self.state().removed.contains(&node)
    }

    pub(crate) fn state(&self) -> Arc<ClusterState> {
        self.state.borrow().clone()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.state.subscribe()
    }

    /// Trusts the operator's join targets.
    pub(crate) fn trust_join_targets(&self) {
        self.trusts_join_targets.store(true, Ordering::Release);
    }

    pub(crate) fn trusts_join_targets(&self) -> bool {
        self.trusts_join_targets.load(Ordering::Acquire)
    }

    /// Stops trusting join targets and reported leaders. Called while this node holds a lease,
    /// which shows that a leader with a quorum has sent the current membership.
    pub(crate) fn trust_voters_only(&self) {
        self.trusts_join_targets.store(false, Ordering::Release);
        self.named_leaders.lock().clear();
    }

    /// Records that a trusted node reported `node` as the leader or as a voter. Without a
    /// `directory`, the report applies to any data directory.
    pub(crate) fn note_named_leader(&self, node: u64, directory: Option<DirectoryId>) {
        let mut named_leaders = self.named_leaders.lock();
        if named_leaders.len() < NAMED_LEADERS_MAX && !self.was_removed(node) {
            named_leaders.insert((node, directory));
        }
    }

    pub(crate) fn is_named_leader(&self, node: u64, from: DirectoryId) -> bool {
        let named_leaders = self.named_leaders.lock();
        named_leaders.contains(&(node, Some(from))) || named_leaders.contains(&(node, None))
    }
}

impl AppliedCluster for Members {
    fn state(&self) -> Arc<ClusterState> {
        Members::state(self)
    }

    fn replace(&self, next: ClusterState) {
        let next = Arc::new(next);
        let before = self.state.send_replace(next.clone());

        // Once this node is a member, it trusts the voters in its membership instead of reported
        // leaders.
        let mut named_leaders = self.named_leaders.lock();
        if before.member(self.own).is_none() && next.member(self.own).is_some() {
            named_leaders.clear();
        }
        named_leaders.retain(|(node, _)| !next.is_voter(*node) && !next.removed.contains(node));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::base::types::{Admitted, Member, Membership, StoredMembership};

    impl Members {
        /// Applies an entry that contains `membership`.
        pub(crate) fn applied(&self, membership: StoredMembership) {
            self.replace(self.state().with_membership(membership));
        }
    }

    fn membership(voters: &[&[u64]], nodes: &[u64]) -> StoredMembership {
        let voters = voters.iter().map(|v| v.iter().copied().collect()).collect();
        let nodes = nodes.iter().map(|id| (*id, Member::default())).collect::<BTreeMap<_, _>>();
        StoredMembership::new(None, Membership::new(voters, nodes).expect("valid"))
    }

    #[test]
    fn removed_ids_are_kept_and_role_changes_are_not_removals() {
        let members = Members::new(1, BTreeSet::new());
        members.applied(membership(&[&[1]], &[1]));
        assert!(members.state().was_always_sole_member(1));
        // Learner, joint configuration, voter, and learner again.
        for voters in [&[&[1][..]][..], &[&[1], &[1, 2]], &[&[1, 2]], &[&[1]]] {
            members.applied(membership(voters, &[1, 2]));
            assert_eq!(members.state().removed, BTreeSet::new(), "{voters:?}");
        }
        assert!(!members.state().was_always_sole_member(1));
        members.applied(membership(&[&[1]], &[1]));
        assert_eq!(members.state().removed, BTreeSet::from([2]));
        assert!(!members.state().was_always_sole_member(1), "node 2 can still have a lease");
        members.applied(membership(&[&[1]], &[1, 3]));
        assert_eq!(members.state().removed, BTreeSet::from([2]));
    }

    #[test]
    fn an_admission_lasts_until_it_is_fulfilled_or_the_node_is_removed() {
        let members = Members::new(1, BTreeSet::new());
        members.applied(membership(&[&[1]], &[1]));
        let admitted = |voter| Admitted { fingerprint: [1; 32], directory: 0, voter };
        let admit = |node, voter| {
            members.replace(members.state().with_admission(node, Some(admitted(voter))));
        };
        admit(2, false);
        admit(3, true);
        admit(4, true);
        members.replace(members.state().with_admission(4, None));
        assert_eq!(members.state().admitted.keys().copied().collect::<Vec<_>>(), [2, 3]);
        members.applied(membership(&[&[1]], &[1, 2, 3]));
        assert_eq!(members.state().admitted.keys().copied().collect::<Vec<_>>(), [3]);
        admit(2, true);
        members.applied(membership(&[&[1], &[1, 3]], &[1, 2, 3]));
        members.applied(membership(&[&[1, 3]], &[1, 3]));
        assert_eq!(members.state().admitted, BTreeMap::new(), "node 3 votes, node 2 is removed");
        admit(2, true);
        assert_eq!(members.state().admitted, BTreeMap::new(), "a removed id is never admitted");
    }

    #[test]
    fn a_replacement_keeps_the_id_unless_its_admission_is_withdrawn() {
        let replacement = Admitted { fingerprint: [1; 32], directory: 9, voter: true };
        let both = ClusterState::default().with_membership(membership(&[&[1, 2]], &[1, 2]));
        let admitted = both.with_admission(2, Some(replacement));
        assert!(admitted.is_being_replaced(2), "the old voter does not fulfill the admission");
        let evicted = admitted.with_membership(membership(&[&[1]], &[1]));
        assert!(evicted.removed.is_empty() && evicted.admitted.contains_key(&2));
        assert!(!evicted.was_always_sole_member(1), "the old node can still have a lease");
        assert_eq!(evicted.with_admission(2, None).removed, BTreeSet::from([2]));
        assert_eq!(admitted.with_admission(2, None), both);
    }

    #[test]
    fn join_targets_and_reported_leaders_are_trusted_until_the_first_lease() {
        let members = Members::new(3, BTreeSet::new());
        assert!(!members.trusts_join_targets(), "there are no join targets");
        members.trust_join_targets();
        members.applied(membership(&[&[1]], &[1, 3]));
        members.note_named_leader(2, None);
        assert!(
            members.trusts_join_targets() && members.is_named_leader(2, 0),
            "the membership can be out of date"
        );
        members.trust_voters_only();
        assert!(!members.trusts_join_targets() && !members.is_named_leader(2, 0));
    }

    #[test]
    fn a_leader_reported_with_its_directory_is_trusted_from_no_other() {
        let members = Members::new(3, BTreeSet::new());
        members.note_named_leader(1, Some(10));
        assert!(members.is_named_leader(1, 10) && !members.is_named_leader(1, 11));
        members.note_named_leader(1, None);
        assert!(members.is_named_leader(1, 11), "it may have replaced the member that was known");
    }

    #[test]
    fn reported_leader_is_trusted_until_it_appears_as_a_voter() {
        let members = Members::new(3, BTreeSet::new());
        members.note_named_leader(1, None);
        members.note_named_leader(2, None);
        // At the beginning of the log, this node is not yet a member.
        members.applied(membership(&[&[1]], &[1]));
        assert!(!members.is_named_leader(1, 0), "node 1 is a known voter");
        assert!(members.is_named_leader(2, 0));
        members.applied(membership(&[&[1]], &[1, 3]));
        assert!(!members.is_named_leader(2, 0), "node 2 is not a voter");
        // Node 4 becomes the leader after membership changes that this node has not applied.
        members.note_named_leader(4, None);
        for voters in [&[1][..], &[1, 3]] {
            members.applied(membership(&[voters], &[1, 3, 4]));
            assert!(members.is_named_leader(4, 0), "it can get a vote later");
        }
        members.applied(membership(&[&[1, 4]], &[1, 3, 4]));
        members.applied(membership(&[&[1]], &[1, 3, 4]));
        assert!(!members.is_named_leader(4, 0), "it had a vote and lost it");
        for node in 100..=100 + NAMED_LEADERS_MAX as u64 {
            members.note_named_leader(node, None);
        }
        assert!(
            !members.is_named_leader(100 + NAMED_LEADERS_MAX as u64, 0),
            "the number is bounded"
        );
    }
}
