//! The messages about the membership: joining, leaving, leadership transfer, and the status of a
//! node.
//!
//! This module must not know how the membership changes.

use std::collections::BTreeMap;

use openraft::ServerState;
use serde::{Deserialize, Serialize};

use crate::base::codec::{self, messages, stored_record, stored_tags};
use crate::base::ids::{DirectoryId, Fingerprint};
use crate::lease::Reason;

/// Requests membership, a vote, or another address for the sender, which repeats the request until
/// the membership matches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Join {
    /// The sender, which the certificate of the peer must name.
    pub node: u64,
    /// The sender's data directory.
    pub directory: DirectoryId,
    /// The address at which peers reach the sender.
    pub address: String,
    /// Whether the sender requests a vote.
    pub voter: bool,
    /// The newest version of the state machine that the sender supports.
    pub version: u32,
}

stored_record! {
    /// The outcome of a [`Join`].
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub(crate) enum JoinAnswer
    record {
        leader: Option<(u64, String)>,
        #[serde(with = "codec::tag_or_zero")]
        refusal: Option<Refusal>,
    }
    {
        /// The node is a member without a vote.
        1 => Learner,
        /// The node is a member with a vote.
        2 => Voter,
        /// The receiver does not lead. The sender should ask the named leader, if there is one.
        3 => NotLeader(leader: Option<(u64, String)>),
        /// Another change is in progress, or there is no quorum: the sender should retry.
        4 => Busy,
        5 => Refused(refusal: Refusal),
        /// The node waits until an operator admits it.
        6 => Waiting,
    }
}

stored_tags! {
    /// The reason for which a change of the membership was refused.
    #[derive(thiserror::Error)]
    pub enum Refusal {
        /// The node was a member and was removed.
        #[error(
            "the node's id belongs to a node that was removed, and ids are never reused; use a new \
             id and a new certificate"
        )]
        1 => Removed,
        /// The id belongs to a member with another data directory.
        #[error(
            "the node's id belongs to a member with another data directory; remove that member, \
             and use a new id and a new certificate"
        )]
        2 => IdTaken,
        /// The node is not a member.
        #[error("there is no such member")]
        3 => NoMember,
        /// The node is the only voter, without which no decision is possible.
        #[error("the node is the only voter")]
        4 => LastVoter,
        /// The remaining voters could not form a quorum.
        #[error("too few of the remaining voters answer")]
        5 => QuorumLost,
        /// The node has no vote, lags behind, or does not answer.
        #[error("the node has no vote, has not caught up, or does not answer")]
        6 => CannotLead,
        /// The node's address is not `host:port`.
        #[error(
            "the node's address is not host:port; set peers.advertise to the address at which \
             peers reach the node"
        )]
        7 => InvalidAddress,
        /// The cluster consists of a single node without an address for peers.
        #[error(
            "a node without an address for peers cannot have peers; restart it with an address \
             first"
        )]
        8 => NoPeers,
        /// The node does not support the active version of the state machine.
        #[error(
            "the node's program does not support the version of the state machine that `authrai \
             cluster raise-version` activated; install the release that the members run"
        )]
        9 => TooOld,
        /// A member did not report the versions that it supports.
        #[error(
            "not every member reported the versions that it supports; all members must be running"
        )]
        10 => VersionUnknown,
        /// The number of stored admissions has reached its limit.
        #[error(
            "too many admitted nodes have not joined yet; remove those that will not join, by \
             their ids"
        )]
        11 => TooManyAdmitted,
        /// The node that uses this id has another certificate or data directory.
        #[error(
            "the node that uses this id has another certificate or data directory; compare both \
             with the values that the node printed"
        )]
        12 => OtherNode,
        /// The node requests to be a learner.
        #[error(
            "the node requests to be a learner; admit it as one, or set peers.voter = true at the \
             node"
        )]
        13 => LearnerOnly,
    }
}

stored_record! {
    /// A change of the membership, the leadership or the version of the state machine.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum Change
    record { node: u64 }
    {
        /// Removes the node from the cluster.
        1 => Remove(node: u64),
        /// Makes the node the leader.
        2 => Transfer(node: u64),
        /// Activates the newest version of the state machine that every member supports.
        3 => ActivateVersion,
    }
}

stored_record! {
    /// The outcome of a [`Change`].
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum ChangeAnswer
    record {
        #[serde(with = "codec::tag_or_zero")]
        refusal: Option<Refusal>,
    }
    {
        1 => Done,
        /// Nothing has changed permanently: the sender should ask the leader, or retry.
        2 => Retry,
        3 => Refused(refusal: Refusal),
    }
}

/// The admission of a node by an operator, as a member or as a voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The id of the node.
    pub node: u64,
    /// The SHA-256 hash of its certificate.
    pub fingerprint: Fingerprint,
    /// The identifier of its data directory.
    pub directory: u64,
    /// Whether the node gets a vote once it has caught up.
    pub voter: bool,
}

/// Requests the leader to admit a node. The answer is a [`ChangeAnswer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AskAdmit {
    pub admission: Admission,
    /// The name of the operator, at most [`crate::limits::ADMITTED_BY_MAX_BYTES`].
    pub by: String,
}

/// Requests the nodes that wait for an operator from the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AskWaiting {}

/// The nodes that wait for an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WaitingAnswer {
    pub nodes: Vec<WaitingNode>,
}

/// A node that waits for an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingNode {
    /// The id, as named by the certificate.
    pub id: u64,
    /// The address for peers that the node reports, `host:port`.
    pub address: String,
    /// The identifier of its data directory, a random number.
    pub directory: u64,
    /// The SHA-256 hash of the certificate (DER) that the node presented.
    pub fingerprint: Fingerprint,
    /// Whether the node requests a vote.
    pub voter: bool,
}

/// Requests the status of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AskStatus {}

/// The status of a node, as reported by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusAnswer {
    pub role: Role,
    pub term: u64,
    pub last_log_index: u64,
    pub applied_index: u64,
    /// The remaining time of its lease in milliseconds; 0 without a lease.
    pub lease_left_ms: u64,
    /// The reason why the last lease request was refused; `None` if it was granted.
    pub lease_refused: Option<Reason>,
    /// The tag of the reason why the node is not ready, see [`crate::NotReady`]; 0 if it is ready.
    pub not_ready: u8,
    /// The newest version of the state machine that the node supports.
    pub newest_version: u32,
    /// The longest round trip that the node's timeouts allow for, in milliseconds.
    pub round_trip_max_ms: u64,
    /// The measured round trip to each voter that answers, in microseconds.
    pub round_trips_us: BTreeMap<u64, u64>,
}

stored_tags! {
    /// The role of a node in its cluster.
    pub enum Role {
        /// Replicates the log without a vote.
        1 => Learner = "learner",
        /// Follows a leader, or waits for one.
        2 => Follower = "follower",
        /// Requests votes.
        3 => Candidate = "candidate",
        /// Leads.
        4 => Leader = "leader",
        /// Stops, or has stopped.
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

messages!(Join, JoinAnswer, Change, ChangeAnswer, AskStatus, StatusAnswer);
messages!(AskAdmit, AskWaiting, WaitingAnswer);

#[cfg(test)]
#[path = "members_tests.rs"]
mod tests;
