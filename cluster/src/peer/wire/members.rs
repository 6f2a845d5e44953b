//! Membership messages: joining, leaving, leadership transfer and node status.

use std::collections::BTreeMap;

use authrai_codec::Since;
use openraft::ServerState;
use serde::{Deserialize, Serialize};

use crate::base::codec::{self, messages, stored_record, stored_tags};
use crate::base::ids::{DirectoryId, Fingerprint};
use crate::base::types::Member;
use crate::lease::Reason;

/// Requests membership, promotion or an address change for the sender. The sender retries until the
/// membership reflects its request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Join {
    /// The sender's id, which must match its certificate.
    pub node: u64,
    /// The sender's data directory.
    pub directory: DirectoryId,
    /// The address at which peers reach the sender.
    pub address: String,
    /// Whether the sender wants to be a voter, which must match its certificate.
    pub voter: bool,
    /// The newest state machine version that the sender supports.
    pub version: u32,
}

stored_record! {
    /// The outcome of a [`Join`].
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub(crate) enum JoinResponse
    record {
        leader: Option<(u64, String)>,
        #[serde(with = "codec::tag_or_zero")]
        rejection: Option<Rejection>,
    }
    {
        /// The node is a learner.
        1 => Learner,
        /// The node is a voter.
        2 => Voter,
        /// The receiver is not the leader. The sender should try the given leader, if any.
        3 => NotLeader(leader: Option<(u64, String)>),
        /// Another change is in progress, or there is no quorum. The sender should retry.
        4 => Busy,
        5 => Rejected(rejection: Rejection),
        /// The node is waiting for an operator to admit it.
        6 => Waiting,
        /// The id belongs to a member with a different data directory, and the node is waiting for
        /// an operator to replace that member.
        7 => WaitingToReplace,
        /// The node has been admitted, and will be added to the membership when it retries.
        8 => Admitted,
    }
}

stored_tags! {
    /// Why a membership change was rejected.
    #[derive(thiserror::Error)]
    pub enum Rejection {
        /// The node was a member and was removed.
        #[error(
            "the node's id belongs to a node that was removed, and ids are never reused; use a new \
             id and a new certificate"
        )]
        1 => Removed,
        /// The id belongs to a member with a different data directory.
        #[error(
            "the node's id belongs to a member with a different data directory; if that member \
             lost its disk, use `authrai cluster replace`"
        )]
        2 => IdTaken,
        /// The node is not a member.
        #[error("there is no such member")]
        3 => NoMember,
        /// The node is the only voter, so the cluster cannot work without it.
        #[error("the node is the only voter")]
        4 => LastVoter,
        /// The remaining voters could not form a quorum.
        #[error("too few of the remaining voters are responding")]
        5 => QuorumLost,
        /// The node is not a voter, is lagging, or is not responding.
        #[error("the node is not a voter, has not caught up, or is not responding")]
        6 => CannotLead,
        /// The node's address is not `host:port`.
        #[error(
            "the node's address is not host:port; set peers.advertise to the address at which \
             peers reach the node"
        )]
        7 => InvalidAddress,
        /// The cluster is a single node without a peer address.
        #[error(
            "a node without a peer address cannot have peers; restart it with an address first"
        )]
        8 => NoPeers,
        /// The node does not support the active state machine version.
        #[error(
            "the node's binary does not support the state machine version that `authrai cluster \
             raise-version` activated; install the release that the members run"
        )]
        9 => TooOld,
        /// A member did not report the versions that it supports.
        #[error(
            "not every member reported the versions that it supports; all members must be running"
        )]
        10 => VersionUnknown,
        /// The limit on pending admissions has been reached.
        #[error(
            "too many admitted nodes have not joined yet; remove those that will not join, by \
             their ids"
        )]
        11 => TooManyAdmitted,
        /// The node using this id has a different certificate or data directory.
        #[error(
            "the node using this id has a different certificate or data directory; compare both \
             with the values that the node printed"
        )]
        12 => OtherNode,
        /// Every join target has a learner's certificate.
        #[error(
            "a node cannot join through a learner; pass a voter's id and address to `authrai \
             cluster join`"
        )]
        13 => ThroughLearner,
        /// The member to replace still responds from its old data directory.
        #[error(
            "the member is still running on its data directory; stop it first, or give the new \
             node an id of its own"
        )]
        14 => StillRunning,
        /// The role in the node's certificate is not the one in its admission or membership.
        #[error(
            "the role, voter or learner, does not match; admit a node in the role that its \
             certificate names, and give a replacement a certificate for the member's role"
        )]
        15 => OtherRole,
        /// After the change, an election could depend on an offline voter that would not recognize
        /// any of the candidates.
        #[error(
            "another voter is not responding, and might not recognize the cluster after this \
             change; find it with `authrai cluster status`, and start, replace or remove it first"
        )]
        16 => VoterAbsent,
    }
}

stored_record! {
    /// A change to the membership, the leadership or the state machine version.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum Change
    record { node: u64 }
    {
        /// Removes the node from the cluster.
        1 => Remove(node: u64),
        /// Makes the node the leader.
        2 => Transfer(node: u64),
        /// Activates the newest state machine version that every member supports.
        3 => ActivateVersion,
    }
}

stored_record! {
    /// The outcome of a [`Change`].
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum ChangeResponse
    record {
        #[serde(with = "codec::tag_or_zero")]
        rejection: Option<Rejection>,
    }
    {
        1 => Done,
        /// The request had no lasting effect. The sender should retry, or contact the leader.
        2 => Retry,
        3 => Rejected(rejection: Rejection),
    }
}

/// An operator's admission of a node, as a learner or a voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The node's id.
    pub node: u64,
    /// The SHA-256 hash of its certificate.
    pub fingerprint: Fingerprint,
    /// The id of its data directory.
    pub directory: u64,
    /// Whether the node becomes a voter once it has caught up.
    pub voter: bool,
}

/// Asks the leader to admit a node. The response is a [`ChangeResponse`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AdmitRequest {
    pub admission: Admission,
    /// The operator's name, at most [`crate::limits::ADMITTED_BY_MAX_BYTES`] long.
    pub by: String,
    /// Whether the node may take the place of a member with its id.
    pub replace: bool,
}

/// Asks the leader for the nodes awaiting admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListWaitingRequest {}

/// The nodes awaiting admission.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListWaitingResponse {
    pub nodes: Vec<WaitingNode>,
}

/// A node awaiting admission by an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingNode {
    /// The node's id, from its certificate.
    pub id: u64,
    /// The peer address that the node reports, as `host:port`.
    pub address: String,
    /// The random id of its data directory.
    pub directory: u64,
    /// The SHA-256 hash of the certificate (DER) that the node presented.
    pub fingerprint: Fingerprint,
    /// Whether the node has a voter's certificate, which means that it requests that role.
    pub voter: bool,
    /// Whether the id belongs to a member with a different data directory.
    pub replaces: bool,
}

/// Asks a voter which voters it knows. This needs no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VotersRequest {
    /// The log index of the sender's committed membership, if it has one.
    pub after: Option<u64>,
}

/// The voters known to the responding node, taken only from memberships newer than
/// [`VotersRequest::after`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VotersResponse {
    pub voters: BTreeMap<u64, Member>,
}

/// Requests a node's status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StatusRequest {
    /// Whether the response may have [`StatusResponse::time_zone_release`], which older nodes
    /// cannot decode. Asking for it lets an operator compare nodes before raising the version.
    pub wants_time_zones: Since<3, bool>,
}

/// When the certificates that a node presents to clients and to peers expire, in seconds since the
/// Unix epoch.
pub type CertificateExpiries = [Option<u64>; 2];

/// A node's self-reported status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusResponse {
    pub role: Role,
    pub term: u64,
    pub last_log_index: u64,
    pub applied_index: u64,
    /// The lease time remaining in milliseconds, or 0 without a lease.
    pub lease_left_ms: u64,
    /// Why the last lease request was rejected, or `None` if it was granted.
    pub lease_rejected: Option<Reason>,
    /// The tag of the node's [`crate::NotReady`] reason, or 0 if it is ready.
    pub not_ready: u8,
    /// The newest state machine version that the node supports.
    pub newest_version: u32,
    /// The longest round trip that the node's timeouts allow for, in milliseconds.
    pub round_trip_max_ms: u64,
    /// The measured round-trip time to each responsive voter, in microseconds.
    pub round_trips_us: BTreeMap<u64, u64>,
    /// When the node's certificates expire, as its application reports it.
    pub certificate_expiries: Since<2, CertificateExpiries>,
    /// The release of the node's time zone data, as its application reports it.
    pub time_zone_release: Since<3, Option<String>>,
}

stored_tags! {
    /// A node's Raft role.
    pub enum Role {
        /// Replicates the log but does not vote.
        1 => Learner = "learner",
        /// Follows a leader, or waits for one.
        2 => Follower = "follower",
        /// Is campaigning for votes.
        3 => Candidate = "candidate",
        /// Leads the cluster.
        4 => Leader = "leader",
        /// Is stopping or has stopped.
        5 => Stopped = "stopped",
    }
}

impl From<ServerState> for Role {
    fn from(state: ServerState) -> Role {
        match state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        }
    }
}

messages!(Join, JoinResponse, Change, ChangeResponse, StatusRequest, StatusResponse);
messages!(AdmitRequest, ListWaitingRequest, ListWaitingResponse, VotersRequest, VotersResponse);

#[cfg(test)]
#[path = "members_tests.rs"]
mod tests;
