//! Lease protocol messages and their encoding.
//!
//! Each message is a version byte followed by a plain record. Variants have explicit tags, and
//! unknown tags are rejected. Messages never contain lease clock readings, which are meaningless on
//! other nodes.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::gate::TimeBounds;
use crate::base::codec::{Codec, messages, stored_tags};
use crate::base::ids::{Boot, NodeId};

/// A node's lease request to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The requesting node. Must match the peer's certificate.
    pub node: NodeId,
    /// The node's boot id.
    pub boot: Boot,
    /// The request number, unique within the process.
    pub nonce: u64,
    /// The log index that the node's published view has reached.
    pub published: u64,
    /// The digest of the records written by the node's state machine up to that index.
    pub digest: u64,
    /// The node's wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// A granted lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseGrant {
    /// The requester's boot id.
    pub boot: Boot,
    /// The request's nonce.
    pub nonce: u64,
    /// The commit index, which the node's view must reach before it uses the lease.
    pub commit: u64,
    /// Cluster time at the leader. The bounds differ only right after a leader change.
    pub time: TimeBounds,
}

stored_tags! {
    /// Why the leader rejected a lease request.
    #[derive(thiserror::Error)]
    pub enum Reason {
        /// The node that received the request is not the leader.
        #[error("the node that received the request is not the leader")]
        1 => NotLeader = "not_leader",
        /// The leader is new and has not yet applied its first entry.
        #[error("the leader was just elected and is not ready yet")]
        2 => EpochStarting = "taking_office",
        /// The requesting node is neither a voter nor a learner, or its certificate names another
        /// node.
        #[error("the node is not a member of the cluster")]
        3 => NotMember = "not_member",
        /// The node's view is too far behind. A lease would delay every revocation.
        #[error("the node is too far behind the leader")]
        4 => Lagging = "lagging",
        /// No quorum confirmed the leader in time.
        #[error("no quorum confirmed the leader in time")]
        5 => NoQuorum = "no_quorum",
        /// The node has the maximum number of unexpired grants, or too many requests are waiting.
        #[error("the node has too many leases, or too many requests are waiting")]
        6 => TooMany = "too_many",
        /// The node's state differs from the leader's at the same log index, so one of them is
        /// wrong.
        #[error("the node's state differs from the leader's")]
        7 => Diverged = "diverged",
        /// The node has delayed revocations and temporarily gets no leases.
        #[error("the node has delayed revocations and temporarily gets no lease")]
        8 => Slow = "slow",
    }
}

/// The leader's response to a [`Request`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseResponse {
    /// Encoded with tag 1.
    Granted(LeaseGrant),
    /// Encoded with tag 2.
    Rejected {
        /// The requester's boot id.
        boot: Boot,
        /// The request's nonce.
        nonce: u64,
        /// Why the request was rejected.
        reason: Reason,
    },
}

/// A holder's report to the leader: how far its view has advanced, or that it has released its
/// leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The reporting node. Must match the peer's certificate.
    pub node: NodeId,
    /// The node's boot id.
    pub boot: Boot,
    /// The log index that the node's published view has reached.
    pub published: u64,
    /// Whether this process has released its leases permanently.
    pub released: bool,
}

/// The maximum message length.
const MESSAGE_MAX_BYTES: usize = 128;
const CODEC: Codec<{ 16 * MESSAGE_MAX_BYTES }> = Codec::new(MESSAGE_MAX_BYTES);

messages!(CODEC: Request, LeaseResponse, Report);

/// The wire form of [`LeaseResponse`]. The meaning of `detail` depends on the tag, which
/// `stored_record!` does not support.
#[derive(Serialize, Deserialize)]
struct StoredLeaseResponse {
    tag: u8,
    boot: Boot,
    nonce: u64,
    /// The commit index, or the rejection reason's tag.
    detail: u64,
    /// Zero in a rejection.
    time: TimeBounds,
}

impl Serialize for LeaseResponse {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let stored = match *self {
            LeaseResponse::Granted(LeaseGrant { boot, nonce, commit, time }) => {
                StoredLeaseResponse { tag: 1, boot, nonce, detail: commit, time }
            }
            LeaseResponse::Rejected { boot, nonce, reason } => {
                let detail = u8::from(reason).into();
                StoredLeaseResponse { tag: 2, boot, nonce, detail, time: TimeBounds::default() }
            }
        };
        stored.serialize(to)
    }
}

impl<'de> Deserialize<'de> for LeaseResponse {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<LeaseResponse, D::Error> {
        let StoredLeaseResponse { tag, boot, nonce, detail, time } =
            Deserialize::deserialize(from)?;
        match tag {
            1 => Ok(LeaseResponse::Granted(LeaseGrant { boot, nonce, commit: detail, time })),
            2 => {
                let reason = u8::try_from(detail).map_err(D::Error::custom)?;
                let reason = Reason::try_from(reason).map_err(D::Error::custom)?;
                Ok(LeaseResponse::Rejected { boot, nonce, reason })
            }
            other => Err(D::Error::custom(format_args!("unknown lease response tag {other}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{CodecError, Message};

    const REQUEST: Request = Request {
        node: 3,
        boot: Boot(300),
        nonce: 7,
        published: 250,
        digest: 5,
        wall_ms: 1_700_000_000_000,
    };

    fn encodes_as<M: Message + PartialEq + std::fmt::Debug>(message: &M, bytes: &[u8]) {
        assert_eq!(message.to_wire().as_deref(), Ok(bytes));
        assert_eq!(M::from_wire(bytes).as_ref(), Ok(message));
        for cut in 0..bytes.len() {
            assert!(M::from_wire(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        let more = [bytes, &[0]].concat();
        assert_eq!(M::from_wire(&more), Err(CodecError::Leftover { bytes: 1 }));
        let supported = authrai_codec::Version::NEWEST.to_byte();
        let newer = [&[supported + 1], &bytes[1..]].concat();
        let version = CodecError::Version { found: supported + 1, supported };
        assert_eq!(M::from_wire(&newer), Err(version));
    }

    #[test]
    fn message_encoding_is_stable() {
        let wall = [253, 0, 104, 229, 207, 139, 1, 0, 0];
        encodes_as(&REQUEST, &[&[1, 3, 251, 44, 1, 7, 250, 5][..], &wall].concat());
        encodes_as(
            &LeaseResponse::Granted(LeaseGrant {
                boot: Boot(300),
                nonce: 7,
                commit: 9,
                time: TimeBounds { earliest_ms: 8, latest_ms: 1_700_000_000_000 },
            }),
            &[&[1, 1, 251, 44, 1, 7, 9, 8][..], &wall].concat(),
        );
        for (tag, reason) in [
            (1, Reason::NotLeader),
            (2, Reason::EpochStarting),
            (3, Reason::NotMember),
            (4, Reason::Lagging),
            (5, Reason::NoQuorum),
            (6, Reason::TooMany),
            (7, Reason::Diverged),
            (8, Reason::Slow),
        ] {
            encodes_as(
                &LeaseResponse::Rejected { boot: Boot(2), nonce: 7, reason },
                &[1, 2, 2, 7, tag, 0, 0],
            );
        }
        for released in [false, true] {
            encodes_as(
                &Report { node: 3, boot: Boot(2), published: 9, released },
                &[1, 3, 2, 9, u8::from(released)],
            );
        }
    }

    #[test]
    fn invalid_messages_are_rejected() {
        for bytes in [&[1, 3, 2, 7, 1, 0, 0][..], &[1, 2, 2, 7, 0, 0, 0], &[1, 2, 2, 7, 9, 0, 0]] {
            let read = LeaseResponse::from_wire(bytes);
            assert!(matches!(read, Err(CodecError::Malformed(_))), "{bytes:?}");
        }
        let long = [1; MESSAGE_MAX_BYTES + 1];
        let too_long = CodecError::TooLong { bytes: long.len(), limit: MESSAGE_MAX_BYTES };
        assert_eq!(Report::from_wire(&long), Err(too_long));
    }
}
