//! Peer messages.
//!
//! A request's path contains the protocol version and the request kind. This module defines the
//! kinds, and the messages for client reads and writes. Other topics have their own modules.

pub(crate) mod founding;
pub(crate) mod journal;
pub(crate) mod members;
pub(crate) mod queries;
pub(crate) mod raft;

use hyper::StatusCode;
use serde::{Deserialize, Serialize};

use crate::base::codec::{self, Message, messages, stored_record, stored_tags};

stored_tags! {
    /// The request kinds. Each name is the last path segment.
    pub(crate) enum Rpc {
        1 => Append = "append",
        2 => Vote = "vote",
        3 => PreVote = "pre-vote",
        4 => Snapshot = "snapshot",
        5 => TransferLeader = "transfer-leader",
        6 => Propose = "propose",
        7 => ReadIndex = "read-index",
        8 => Lease = "lease",
        9 => LeaseReport = "lease-report",
        10 => Join = "join",
        11 => Change = "change",
        12 => Status = "status",
        14 => Records = "records",
        15 => Query = "question",
        16 => Admit = "admit",
        17 => Waiting = "waiting",
        18 => Founding = "founding",
        19 => Voters = "voters",
    }
}

impl Rpc {
    /// Returns the request path.
    pub(super) fn path(self) -> String {
        format!("/1/{}", self.as_str())
    }

    /// Returns the request kind for this path.
    pub(super) fn at(path: &str) -> Option<Rpc> {
        let name = path.strip_prefix("/1/")?;
        Rpc::ALL.into_iter().find(|rpc| rpc.as_str() == name)
    }
}

/// The HTTP status that tells a node it was removed. The body is empty, so it never decodes as a
/// message.
pub(super) const REMOVED: StatusCode = StatusCode::GONE;

/// Asks the leader to append a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Propose {
    /// Whether the response must wait until no node can serve a state without the command.
    pub everywhere: bool,
    /// How long the sender waits for the response, in milliseconds.
    pub wait_ms: u32,
    /// The command, in the machine's encoding.
    #[serde(with = "codec::bytes")]
    pub command: Vec<u8>,
}

stored_record! {
    /// The outcome of a [`Propose`].
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub(crate) enum ProposeResponse
    record {
        index: u64,
        #[serde(with = "codec::bytes")]
        reply: Vec<u8>,
    }
    {
        1 => Committed {
            index: u64,
            /// In the machine's encoding.
            reply: Vec<u8>,
        },
        /// The command was not appended and never will be.
        2 => NotAppended,
        /// The command was not appended, because too many are in flight.
        3 => Overloaded,
        4 => Unknown,
        /// The command was appended, but the leader epoch ended before every node had applied it,
        /// so it must be proposed again.
        5 => EpochEnded {
            /// In the machine's encoding.
            reply: Vec<u8>,
        },
    }
}

/// Returns the response to a request that exceeds the sender's budget. Only proposals get one,
/// because a proposer must learn that its proposal had no effect.
pub(super) fn overload_response(rpc: Rpc) -> Option<Vec<u8>> {
    if rpc == Rpc::Propose { ProposeResponse::Overloaded.to_wire().ok() } else { None }
}

/// Requests the log index that a linearizable read must wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReadIndex {
    /// How long the sender waits for the response, in milliseconds.
    pub wait_ms: u32,
}

stored_record! {
    /// The leader's response to a [`ReadIndex`].
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum ReadIndexResponse
    record { index: u64, last: u64 }
    {
        /// Everything acknowledged before the request is at or below `index`. The log ends at
        /// `last`.
        1 => Confirmed { index: u64, last: u64 },
        2 => NotLeader,
        /// No quorum confirmed the leader.
        3 => NoQuorum,
    }
}

messages!(Propose, ProposeResponse, ReadIndex, ReadIndexResponse);

#[cfg(test)]
pub(super) mod tests;
