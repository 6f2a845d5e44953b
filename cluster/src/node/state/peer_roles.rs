//! Derives each peer's role from the membership, never from the peer's own claims.
//!
//! The engine's log may be ahead of the applied state, and appended entries may still be truncated.
//! A node therefore counts as a voter if it is one in the newest appended, the newest committed or
//! the applied membership: any node that could be elected under one of them must be accepted.
//!
//! A joining node has no membership yet, and a node that was offline may have a stale one that does
//! not include the current leader or the best candidate. Both ask nodes they trust: the operator's
//! join targets and the known voters, which must present voters' certificates. A node reported this
//! way is accepted until it appears as a voter, or until this node becomes a member or gets a lease.
//!
//! Log entries cannot prove their sender's authority, because the sender writes them. If every
//! known voter was removed while the node was offline, its operator must rerun `join` against a
//! current voter. A removed voter's stolen certificate works only against nodes that have not
//! applied the removal yet.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use tokio::sync::{Notify, watch};

use super::members::Members;
use crate::base::cluster_state::ClusterState;
use crate::base::ids::DirectoryId;
use crate::base::limits::TERM_JUMP_MAX;
use crate::base::types::StoredMembership;
use crate::peer::permissions::{MemberLookup, PeerRole};

/// The newest appended and the newest committed membership.
type EngineMemberships = [Arc<StoredMembership>; 2];
type EngineSource = Box<dyn Fn() -> EngineMemberships + Send + Sync>;

/// Determines the roles of other nodes.
pub(crate) struct PeerRoles {
    members: Arc<Members>,
    /// Set once the engine is running.
    engine: OnceLock<EngineSource>,
    /// Notified when a consensus message arrives from a node that is not a known voter or leader.
    pub unknown_leader: Notify,
    /// Notified when a peer needs a snapshot with this node's current address.
    pub snapshot_request: Notify,
}

impl PeerRoles {
    pub(crate) fn new(members: Arc<Members>) -> PeerRoles {
        PeerRoles {
            members,
            engine: OnceLock::new(),
            unknown_leader: Notify::new(),
            snapshot_request: Notify::new(),
        }
    }

    /// Sets the source of the engine's memberships.
    pub(crate) fn read_engine(
        &self,
        newest: impl Fn() -> EngineMemberships + Send + Sync + 'static,
    ) {
        // A node starts only one engine, so this cannot fail.
        let _ = self.engine.set(Box::new(newest));
    }

    fn newest(&self) -> Option<EngineMemberships> {
        self.engine.get().map(|newest| newest())
    }

    /// Returns whether `node` is a voter in any membership that may be in effect.
    pub(crate) fn has_vote(&self, node: u64) -> bool {
        if self.members.was_removed(node) {
            return false;
        }
        let cluster = self.members.state();
        let newest = self.newest();
        voter_sets(&cluster, newest.as_ref()).any(|voters| voters.contains(&node))
    }

    /// Returns the address of `node` in the newest membership that contains the node.
    pub(crate) fn address(&self, node: u64) -> Option<String> {
        let cluster = self.members.state();
        let newest = self.newest();
        memberships(&cluster, newest.as_ref())
            .find_map(|stored| stored.membership().get_node(&node))
            .map(|member| member.address.clone())
    }

    /// Returns whether `membership` contains the current address of `node`.
    pub(crate) fn is_current(&self, node: u64, membership: &StoredMembership) -> bool {
        let cluster = self.members.state();
        let stored = membership.membership().get_node(&node);
        cluster.member(node).is_none_or(|member| stored == Some(member))
    }
}

impl MemberLookup for PeerRoles {
    fn peer_role(&self, node: u64, from: DirectoryId) -> PeerRole {
        if self.members.was_removed(node) {
            return PeerRole::Removed;
        }
        let cluster = self.members.state();
        let named = self.members.is_named_leader(node, from);
        peer_role(&cluster, self.newest().as_ref(), named, node, from)
    }

    fn note_unknown_leader(&self) {
        self.unknown_leader.notify_one();
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.members.subscribe()
    }
}

/// Returns the memberships that may be in effect, newest first.
fn memberships<'a>(
    cluster: &'a ClusterState,
    newest: Option<&'a EngineMemberships>,
) -> impl Iterator<Item = &'a StoredMembership> {
    newest.into_iter().flatten().map(Arc::as_ref).chain([&cluster.membership])
}

fn voter_sets<'a>(
    cluster: &'a ClusterState,
    newest: Option<&'a EngineMemberships>,
) -> impl Iterator<Item = &'a BTreeSet<u64>> {
    memberships(cluster, newest).flat_map(|stored| stored.membership().get_joint_config())
}

fn peer_role(
    cluster: &ClusterState,
    newest: Option<&EngineMemberships>,
    named: bool,
    node: u64,
    from: DirectoryId,
) -> PeerRole {
    let member =
        memberships(cluster, newest).find_map(|stored| stored.membership().get_node(&node));
    // A sender with a member's id but a different data directory is not that member. Reported
    // leaders are exempt from this check, because they may have replaced the member.
    if !named && member.is_some_and(|member| member.directory != from) {
        return PeerRole::NonMember;
    }

    // Check the directory too: in an older membership, this id may belong to a replaced voter.
    let has_vote =
        memberships(cluster, newest).map(StoredMembership::membership).any(|membership| {
            let is_sender =
                membership.get_node(&node).is_some_and(|member| member.directory == from);
            (named || is_sender) && membership.voter_ids().any(|voter| voter == node)
        });
    if has_vote {
        let settled = voter_sets(cluster, newest).all(|voters| voters.contains(&node));
        return if settled { PeerRole::Voter } else { PeerRole::ChangingVoter };
    }

    if named {
        PeerRole::NamedLeader
    } else if member.is_some() {
        PeerRole::Learner
    } else {
        PeerRole::NonMember
    }
}

/// Returns whether a peer with this role may send `term` to a node whose term is `own`.
///
/// An accepted term is persisted forever, and no election can follow the maximum term. A term is
/// therefore accepted only if this node could plausibly have missed that many elections. A joining
/// node has missed them all, so it accepts up to half the term range from the leader reported to
/// it.
pub(crate) fn is_plausible_term(peer_role: PeerRole, own: u64, term: u64) -> bool {
    let baseline = match peer_role {
        PeerRole::NamedLeader => own.max(u64::MAX / 2 - TERM_JUMP_MAX),
        _ => own,
    };
    term <= baseline.saturating_add(TERM_JUMP_MAX).min(u64::MAX / 2)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::base::types::{Member, Membership};

    fn membership(voters: &[&[u64]], nodes: &[u64]) -> Arc<StoredMembership> {
        let voters = voters.iter().map(|ids| ids.iter().copied().collect()).collect();
        let member = |id| Member { directory: id * 10, ..Member::default() };
        let nodes = nodes.iter().map(|id| (*id, member(*id))).collect::<BTreeMap<_, _>>();
        Arc::new(StoredMembership::new(None, Membership::new(voters, nodes).expect("valid")))
    }

    #[test]
    fn a_vote_in_any_possible_membership_counts() {
        let nodes = [1, 2, 3, 4];
        let applied = membership(&[&[1, 2]], &nodes);
        let committed = membership(&[&[1, 2], &[1, 3]], &nodes);
        let newest = membership(&[&[1, 3]], &nodes);
        let known =
            ClusterState { membership: applied.as_ref().clone(), ..ClusterState::default() };
        let engine = Some([newest, committed]);
        for (node, from, named, expected) in [
            (1, 10, false, PeerRole::Voter),
            (2, 20, false, PeerRole::ChangingVoter),
            (3, 30, false, PeerRole::ChangingVoter),
            (4, 40, false, PeerRole::Learner),
            (4, 40, true, PeerRole::NamedLeader),
            (5, 50, false, PeerRole::NonMember),
            (5, 50, true, PeerRole::NamedLeader),
            // The data directory was wiped.
            (1, 11, false, PeerRole::NonMember),
            (4, 41, false, PeerRole::NonMember),
            // The leader replaced a member while this node was offline.
            (1, 11, true, PeerRole::Voter),
        ] {
            let got = peer_role(&known, engine.as_ref(), named, node, from);
            assert_eq!(got, expected, "node {node} from {from}, named: {named}");
        }
        assert_eq!(peer_role(&known, None, false, 3, 30), PeerRole::Learner);
    }

    #[test]
    fn a_replacement_in_the_log_counts_before_it_is_applied() {
        let applied = membership(&[&[1, 2]], &[1, 2]).as_ref().clone();
        let known = ClusterState { membership: applied, ..ClusterState::default() };
        let nodes = BTreeMap::from([(1, Member::default()), (2, Member::new(String::new(), 21))]);

        for (voters, expected) in
            [([1].into(), PeerRole::Learner), ([1, 2].into(), PeerRole::Voter)]
        {
            let newest = Membership::new(vec![voters], nodes.clone()).expect("valid");
            let newest = Arc::new(StoredMembership::new(None, newest));
            let engine = [newest.clone(), newest];
            assert_eq!(peer_role(&known, Some(&engine), false, 2, 21), expected);
            assert_eq!(peer_role(&known, Some(&engine), false, 2, 20), PeerRole::NonMember);
        }
    }

    /// A node that is being rebuilt replays the log from the start, where the removed node is still
    /// a voter.
    #[test]
    fn removed_node_stays_removed_during_log_replay() {
        let members = Arc::new(Members::new(3, BTreeSet::from([2])));
        members.note_named_leader(2, None);
        members.applied(membership(&[&[1, 2, 3]], &[1, 2, 3]).as_ref().clone());
        let peer_roles = PeerRoles::new(members.clone());
        assert_eq!(peer_roles.peer_role(1, 10), PeerRole::Voter);
        assert_eq!(peer_roles.peer_role(2, 20), PeerRole::Removed);
        assert!(peer_roles.has_vote(1) && !peer_roles.has_vote(2));
        members.applied(membership(&[&[3]], &[3]).as_ref().clone());
        assert_eq!(peer_roles.peer_role(1, 10), PeerRole::Removed);
    }

    #[test]
    fn terms_far_ahead_and_the_last_terms_are_implausible() {
        let own = 7;
        for peer_role in [PeerRole::Voter, PeerRole::ChangingVoter] {
            assert!(is_plausible_term(peer_role, own, own + TERM_JUMP_MAX));
            assert!(!is_plausible_term(peer_role, own, own + TERM_JUMP_MAX + 1));
            assert!(is_plausible_term(peer_role, own, 0), "an older term gets a response");
        }
        assert!(is_plausible_term(PeerRole::NamedLeader, 0, own + 2 * TERM_JUMP_MAX));
        for peer_role in PeerRole::ALL {
            assert!(!is_plausible_term(peer_role, own, u64::MAX));
            assert!(!is_plausible_term(peer_role, u64::MAX / 2, u64::MAX / 2 + 1));
        }
    }
}
