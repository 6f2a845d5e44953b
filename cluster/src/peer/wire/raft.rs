//! The wire format of the consensus engine's messages.
//!
//! The format uses its own records rather than the engine's types, so upgrading the engine cannot
//! change the bytes that two releases exchange.

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use crate::base::codec::{self, CodecError, Message, messages, stored_tags};
use crate::base::types::{LogId, SnapshotMeta, StoredMembership as MembershipAt, TypeConfig, Vote};
use crate::store::stored::{StoredLogId, StoredMembership, StoredVote, decode_entry, encode_entry};

pub(crate) type Append = AppendEntriesRequest<TypeConfig>;
pub(crate) type RequestVote = VoteRequest<TypeConfig>;
pub(crate) type RequestVoteResponse = VoteResponse<TypeConfig>;
pub(crate) type Transfer = TransferLeaderRequest<TypeConfig>;
pub(crate) type InstallSnapshotResponse = SnapshotResponse<TypeConfig>;

#[derive(Serialize, Deserialize)]
struct StoredAppend {
    vote: StoredVote,
    previous: Option<StoredLogId>,
    committed: Option<StoredLogId>,
    /// The entries in their stored form.
    #[serde(with = "authrai_codec::byte_strings")]
    entries: Vec<Vec<u8>>,
}

fn stored(id: Option<&LogId>) -> Option<StoredLogId> {
    id.map(Into::into)
}

impl Message for Append {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        codec::encode(&StoredAppend {
            vote: (&self.vote).into(),
            previous: stored(self.prev_log_id.as_ref()),
            committed: stored(self.leader_commit.as_ref()),
            entries: self.entries.iter().map(encode_entry).collect::<Result<_, _>>()?,
        })
    }

    fn from_wire(bytes: &[u8]) -> Result<Append, CodecError> {
        let StoredAppend { vote, previous, committed, entries } = codec::decode(bytes)?;
        Ok(AppendEntriesRequest {
            vote: vote.vote(),
            prev_log_id: previous.map(Into::into),
            entries: entries.iter().map(|bytes| decode_entry(bytes)).collect::<Result<_, _>>()?,
            leader_commit: committed.map(Into::into),
        })
    }
}

/// The outcome of an [`Append`]. It has no log positions: the leader takes them from its own
/// request, so a follower cannot acknowledge entries that it was never sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AppendResponse {
    /// The follower has stored all the entries.
    Success,
    /// The follower's log lacks the previous entry.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> AppendResponse {
        match result {
            Ok(_) => AppendResponse::Success,
            Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
        }
    }
}

impl Message for AppendResponse {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        let (tag, vote): (u8, Option<StoredVote>) = match self {
            AppendResponse::Success => (1, None),
            AppendResponse::Conflict => (2, None),
            AppendResponse::HigherVote(vote) => (3, Some(vote.into())),
        };
        codec::encode(&(tag, vote))
    }

    fn from_wire(bytes: &[u8]) -> Result<AppendResponse, CodecError> {
        let (tag, vote): (u8, Option<StoredVote>) = codec::decode(bytes)?;
        match (tag, vote) {
            (1, None) => Ok(AppendResponse::Success),
            (2, None) => Ok(AppendResponse::Conflict),
            (3, Some(vote)) => Ok(AppendResponse::HigherVote(vote.vote())),
            (tag, _) => Err(CodecError::Malformed(format!("unknown response tag {tag}"))),
        }
    }
}

impl Message for RequestVote {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        let last = stored(self.last_log_id.as_ref());
        let transfer_from = self.leadership_transfer_from.as_ref().map(StoredVote::from);
        codec::encode(&(StoredVote::from(&self.vote), last, transfer_from))
    }

    fn from_wire(bytes: &[u8]) -> Result<RequestVote, CodecError> {
        let (vote, last, transfer_from): (StoredVote, Option<StoredLogId>, Option<StoredVote>) =
            codec::decode(bytes)?;
        let last_log_id = last.map(Into::into);
        let leadership_transfer_from = transfer_from.map(StoredVote::vote);
        Ok(VoteRequest { vote: vote.vote(), last_log_id, leadership_transfer_from })
    }
}

impl Message for RequestVoteResponse {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        let last = stored(self.last_log_id.as_ref());
        codec::encode(&(StoredVote::from(&self.vote), self.vote_granted, last))
    }

    fn from_wire(bytes: &[u8]) -> Result<RequestVoteResponse, CodecError> {
        let (vote, vote_granted, last): (StoredVote, _, Option<StoredLogId>) =
            codec::decode(bytes)?;
        Ok(VoteResponse { vote: vote.vote(), vote_granted, last_log_id: last.map(Into::into) })
    }
}

impl Message for Transfer {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        let from = StoredVote::from(self.from_leader());
        codec::encode(&(from, self.to_node_id(), stored(self.last_log_id())))
    }

    fn from_wire(bytes: &[u8]) -> Result<Transfer, CodecError> {
        let (from, to, last): (StoredVote, u64, Option<StoredLogId>) = codec::decode(bytes)?;
        Ok(TransferLeaderRequest::new(from.vote(), to, last.map(Into::into)))
    }
}

stored_tags! {
    /// The outcome of a [`Transfer`].
    pub(crate) enum TransferResponse {
        1 => Taken,
        /// The receiver's vote differs from the sender's, or its log is behind.
        2 => Declined,
    }
}

messages!(TransferResponse);

/// The header that precedes the file in a snapshot transfer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SnapshotHead {
    pub vote: Vote,
    pub meta: SnapshotMeta,
}

#[derive(Serialize, Deserialize)]
struct StoredSnapshotHead {
    vote: StoredVote,
    last: Option<StoredLogId>,
    membership_at: Option<StoredLogId>,
    membership: StoredMembership,
}

impl Message for SnapshotHead {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        let SnapshotMeta { last_log_id, last_membership } = &self.meta;
        codec::encode(&StoredSnapshotHead {
            vote: (&self.vote).into(),
            last: stored(last_log_id.as_ref()),
            membership_at: stored(last_membership.log_id().as_ref()),
            membership: last_membership.membership().into(),
        })
    }

    fn from_wire(bytes: &[u8]) -> Result<SnapshotHead, CodecError> {
        let StoredSnapshotHead { vote, last, membership_at, membership } = codec::decode(bytes)?;
        let membership = MembershipAt::new(membership_at.map(Into::into), membership.try_into()?);
        let meta = SnapshotMeta { last_log_id: last.map(Into::into), last_membership: membership };
        Ok(SnapshotHead { vote: vote.vote(), meta })
    }
}

impl Message for InstallSnapshotResponse {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        codec::encode(&StoredVote::from(&self.vote))
    }

    fn from_wire(bytes: &[u8]) -> Result<InstallSnapshotResponse, CodecError> {
        codec::decode(bytes).map(StoredVote::vote).map(InstallSnapshotResponse::new)
    }
}

#[cfg(test)]
#[path = "raft_tests.rs"]
mod tests;
