//! The permission table for peer requests: which roles may send each kind of request, and its size
//! limits.
//!
//! The membership grants a sender's permissions, and the role in its certificate limits them.
//! Consensus messages are accepted only from voters, because the engine trusts any sender that
//! claims to lead a higher term. A learner may send the requests it needs to replicate the log and
//! serve clients. A non-member may only ask to join or to found a cluster. See
//! `node::state::peer_roles` for how roles are determined.

use std::sync::Arc;

use tokio::sync::watch;

use super::wire::Rpc;
use crate::base::cluster_state::ClusterState;
use crate::base::ids::DirectoryId;
use crate::base::limits::{
    COMMAND_MAX_BYTES, FRAME_MAX_BYTES, JOURNAL_FETCH_RESPONSE_MAX_BYTES, PEER_JOIN_MAX_BYTES,
    PEER_MESSAGE_MAX_BYTES, PEER_SMALL_MAX_BYTES, QUERY_MAX_BYTES, REPLY_MAX_BYTES,
};

/// A peer's role in the membership known to this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PeerRole {
    /// A voter in every membership that may be in effect.
    Voter,
    /// A voter in only some of the memberships that may be in effect, because this node has not yet
    /// seen a membership change complete.
    ChangingVoter,
    /// A member without a vote.
    Learner,
    /// Not a member: the node is awaiting admission, is unknown, or has a different data directory
    /// from the member with its id.
    NonMember,
    /// Not a voter as far as this node knows, but a join target or a known voter has reported it as
    /// a voter or as the leader. This happens when this node is joining, or was offline during a
    /// membership change.
    NamedLeader,
    /// A former member.
    Removed,
}

impl PeerRole {
    /// Caps this role at what the certificate allows. If a promoted node's old learner certificate
    /// is presented, the sender is treated as a non-member.
    pub(crate) fn limited_by_certificate(self, may_vote: bool) -> PeerRole {
        let needs_voter = match self {
            PeerRole::Voter | PeerRole::ChangingVoter | PeerRole::NamedLeader => true,
            PeerRole::Learner | PeerRole::NonMember | PeerRole::Removed => false,
        };
        if needs_voter && !may_vote { PeerRole::NonMember } else { self }
    }
}

/// Looks up peer roles. Implemented by the node's membership.
pub(crate) trait MemberLookup: Send + Sync {
    /// Returns the role of `node`, which uses the data directory `from`.
    fn peer_role(&self, node: u64, from: DirectoryId) -> PeerRole;
    /// Records that a consensus message arrived from a node that is not a known voter or leader.
    fn note_unknown_leader(&self);
    /// Subscribes to the applied cluster state.
    fn watch(&self) -> watch::Receiver<Arc<ClusterState>>;
}

/// One row of the table: the rule for one kind of request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestRule {
    /// The roles that may send the request, in the order of [`PeerRole`].
    roles: [bool; 6],
    /// The maximum request size. Snapshots are streamed and have their own limits.
    pub message_max_bytes: usize,
    /// The maximum response size.
    pub response_max_bytes: usize,
}

const fn rule(
    roles: [bool; 6],
    message_max_bytes: usize,
    response_max_bytes: usize,
) -> RequestRule {
    RequestRule { roles, message_max_bytes, response_max_bytes }
}

impl RequestRule {
    /// Returns the rule for `rpc`.
    pub(crate) const fn of(rpc: Rpc) -> RequestRule {
        const YES: bool = true;
        const NO: bool = false;
        const SMALL: usize = PEER_SMALL_MAX_BYTES;
        // voter, changing voter, learner, non-member, named leader, removed
        const LEADERS: [bool; 6] = [YES, YES, NO, NO, YES, NO];
        const VOTERS: [bool; 6] = [YES, YES, NO, NO, NO, NO];
        const MEMBERS: [bool; 6] = [YES, YES, YES, NO, NO, NO];

        match rpc {
            Rpc::Append => rule(LEADERS, PEER_MESSAGE_MAX_BYTES, SMALL),
            Rpc::Vote | Rpc::PreVote | Rpc::Snapshot | Rpc::TransferLeader => {
                rule(LEADERS, SMALL, SMALL)
            }
            Rpc::Propose => {
                rule(VOTERS, COMMAND_MAX_BYTES + FRAME_MAX_BYTES, REPLY_MAX_BYTES + FRAME_MAX_BYTES)
            }
            Rpc::Change | Rpc::Admit => rule(VOTERS, SMALL, SMALL),
            Rpc::ReadIndex | Rpc::Lease | Rpc::LeaseReport => rule(MEMBERS, SMALL, SMALL),
            Rpc::Query => {
                let max_bytes = QUERY_MAX_BYTES + FRAME_MAX_BYTES;
                rule(MEMBERS, max_bytes, max_bytes)
            }
            Rpc::Waiting | Rpc::Voters => rule(MEMBERS, SMALL, FRAME_MAX_BYTES),
            Rpc::Records => rule(MEMBERS, FRAME_MAX_BYTES, JOURNAL_FETCH_RESPONSE_MAX_BYTES),
            Rpc::Status => rule([YES, YES, YES, NO, YES, NO], SMALL, SMALL),
            Rpc::Join | Rpc::Founding => {
                rule([YES, YES, YES, YES, YES, NO], PEER_JOIN_MAX_BYTES, SMALL)
            }
        }
    }

    /// Returns the bytes to reserve for a response until its actual size is known. Proposals and
    /// queries reserve far less than their maximum, because their responses are usually small and
    /// many are in flight at once.
    pub(crate) const fn response_expected_bytes(rpc: Rpc) -> usize {
        match rpc {
            Rpc::Propose | Rpc::Query => PEER_SMALL_MAX_BYTES,
            _ => RequestRule::of(rpc).response_max_bytes,
        }
    }
}

/// Returns whether a peer with this role may send this kind of request.
pub(crate) const fn is_allowed(peer_role: PeerRole, rpc: Rpc) -> bool {
    RequestRule::of(rpc).roles[peer_role as usize]
}

/// Returns whether this kind of request may omit the receiver's data directory.
pub(crate) const fn is_first_contact(rpc: Rpc) -> bool {
    matches!(rpc, Rpc::Join | Rpc::Founding | Rpc::Voters)
}

/// Returns whether this kind of request is a consensus message.
pub(crate) const fn is_consensus(rpc: Rpc) -> bool {
    matches!(rpc, Rpc::Append | Rpc::Vote | Rpc::PreVote | Rpc::Snapshot | Rpc::TransferLeader)
}
