//! Replicated cluster metadata: members, former members, admissions and the state machine version.
//!
//! The id of a removed node is never reused, because the cluster would credit the old node's votes
//! and acknowledgments to the new one. Removed ids are therefore part of the state and of every
//! snapshot. The exception is a node that replaces a member and inherits its id. That is safe
//! because every message also identifies its sender's data directory.

use std::collections::{BTreeMap, BTreeSet};

use authrai_codec::Version;

use super::ids::DirectoryId;
use super::types::{Admitted, Member, StoredMembership};

/// The state of the cluster at one log index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClusterState {
    /// The last applied membership.
    pub membership: StoredMembership,
    /// The ids of former members.
    pub removed: BTreeSet<u64>,
    /// The active state machine version.
    pub version: u32,
    /// Pending admissions, by node id.
    pub admitted: BTreeMap<u64, Admitted>,
}

impl Default for ClusterState {
    fn default() -> ClusterState {
        ClusterState {
            membership: StoredMembership::default(),
            removed: BTreeSet::new(),
            version: Version::FIRST.0,
            admitted: BTreeMap::new(),
        }
    }
}

impl ClusterState {
    pub(crate) fn member(&self, node: u64) -> Option<&Member> {
        self.membership.membership().get_node(&node)
    }

    pub(crate) fn is_voter(&self, node: u64) -> bool {
        self.membership.membership().voter_ids().any(|voter| voter == node)
    }

    /// Returns whether `node` is a voter, or is admitted as one.
    pub(crate) fn is_or_will_be_voter(&self, node: u64) -> bool {
        self.is_voter(node) || self.admitted.get(&node).is_some_and(|admitted| admitted.voter)
    }

    /// Returns whether `node`, running on `directory`, may ask to be a voter (or a learner, if
    /// `voter` is false). The role must match the node's existing membership or admission, except
    /// that a learner may request a promotion.
    pub(crate) fn allows_role(&self, node: u64, directory: DirectoryId, voter: bool) -> bool {
        match self.member(node) {
            Some(member) if member.directory == directory => voter || !self.is_voter(node),
            None if !self.admitted.contains_key(&node) => true,
            Some(_) | None => voter == self.is_or_will_be_voter(node),
        }
    }

    pub(crate) fn has_single_voter(&self) -> bool {
        self.membership.membership().voter_ids().count() == 1
    }

    /// Returns the ids of all voters and learners.
    pub(crate) fn ids(&self) -> BTreeSet<u64> {
        self.membership.membership().nodes().map(|(id, _)| *id).collect()
    }

    /// Returns whether `node` is the only member the cluster has ever had.
    pub(crate) fn was_always_sole_member(&self, node: u64) -> bool {
        // A member that is being replaced is briefly neither a member nor removed.
        self.removed.is_empty() && self.admitted.is_empty() && self.ids() == BTreeSet::from([node])
    }

    /// Returns whether another data directory is admitted in place of the member `node`.
    pub(crate) fn is_being_replaced(&self, node: u64) -> bool {
        let Some(member) = self.member(node) else { return false };
        self.admitted.get(&node).is_some_and(|admitted| admitted.directory != member.directory)
    }

    /// Returns the state after an entry that sets `membership`.
    pub(crate) fn with_membership(&self, membership: StoredMembership) -> ClusterState {
        let mut next = ClusterState { membership, ..self.clone() };
        let ids = next.ids();
        next.removed.extend(self.ids().difference(&ids).filter(|id| !self.is_being_replaced(**id)));
        next.remove_completed_admissions();
        next
    }

    /// Returns the state after an entry that admits `node`, or withdraws its admission. Withdrawing
    /// a non-member's admission also retires its id, so it cannot rejoin by being listed in the
    /// configuration.
    pub(crate) fn with_admission(&self, node: u64, admitted: Option<Admitted>) -> ClusterState {
        let mut next = self.clone();
        if let Some(admitted) = admitted {
            next.admitted.insert(node, admitted);
        } else {
            next.admitted.remove(&node);
            if self.member(node).is_none() {
                next.removed.insert(node);
            }
        }

        next.remove_completed_admissions();
        next
    }

    /// Drops the admissions of nodes that have reached their role or were removed.
    fn remove_completed_admissions(&mut self) {
        let ClusterState { membership, removed, admitted, .. } = self;
        let membership = membership.membership();
        admitted.retain(|id, admitted| {
            let is_voter = membership.voter_ids().any(|voter| voter == *id);
            let is_member = membership
                .get_node(id)
                .is_some_and(|member| member.directory == admitted.directory);
            let has_role = is_member && (is_voter || !admitted.voter);
            !has_role && !removed.contains(id)
        });
    }
}
