//! On-disk representations of the engine's log entries, votes, log ids and memberships.
//!
//! These are plain structs with explicit tags, separate from the engine's types, so upgrading the
//! engine cannot change the meaning of stored bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;
use serde::{Deserialize, Serialize};

use crate::base::codec::{self, CodecError, decode, encode};
use crate::base::types::{self, Admit, Command, Member, Membership, Proposed};

/// Tags of [`StoredEntry::kind`].
mod kind {
    pub(super) const BLANK: u8 = 0;
    pub(super) const COMMAND: u8 = 1;
    pub(super) const MEMBERSHIP: u8 = 2;
    pub(super) const COMMAND_EVERYWHERE: u8 = 3;
    pub(super) const BARRIER: u8 = 4;
    pub(super) const VERSION_ACTIVATED: u8 = 5;
    pub(super) const ADMIT: u8 = 6;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredLogId {
    pub term: u64,
    pub node: u64,
    pub index: u64,
}

impl From<&types::LogId> for StoredLogId {
    fn from(id: &types::LogId) -> StoredLogId {
        let leader = id.committed_leader_id();
        StoredLogId { term: leader.term, node: leader.node_id, index: id.index() }
    }
}

impl From<StoredLogId> for types::LogId {
    fn from(id: StoredLogId) -> types::LogId {
        types::LogId::new(RaftLeaderId::new(id.term, id.node), id.index)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredVote {
    term: u64,
    node: u64,
    committed: bool,
}

impl From<&types::Vote> for StoredVote {
    fn from(vote: &types::Vote) -> StoredVote {
        let leader = vote.leader_id();
        StoredVote { term: leader.term, node: leader.node_id, committed: vote.is_committed() }
    }
}

impl StoredVote {
    pub(crate) fn vote(self) -> types::Vote {
        if self.committed {
            types::Vote::new_committed(self.term, self.node)
        } else {
            types::Vote::new(self.term, self.node)
        }
    }
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredMembership {
    voters: Vec<BTreeSet<u64>>,
    /// All members, including learners.
    nodes: BTreeMap<u64, Member>,
}

impl From<&Membership> for StoredMembership {
    fn from(membership: &Membership) -> StoredMembership {
        StoredMembership {
            voters: membership.get_joint_config().clone(),
            nodes: membership.nodes().map(|(id, member)| (*id, member.clone())).collect(),
        }
    }
}

impl TryFrom<StoredMembership> for Membership {
    type Error = CodecError;

    fn try_from(stored: StoredMembership) -> Result<Membership, CodecError> {
        if stored.voters.is_empty() && stored.nodes.is_empty() {
            return Ok(Membership::default());
        }
        Membership::new(stored.voters, stored.nodes)
            .map_err(|e| CodecError::Malformed(e.to_string()))
    }
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    id: StoredLogId,
    kind: u8,
    at_ms: u64,
    /// The command, or another payload with its own version byte.
    #[serde(with = "codec::bytes")]
    bytes: Arc<[u8]>,
}

pub(crate) fn encode_entry(entry: &types::Entry) -> Result<Vec<u8>, CodecError> {
    let (kind, at_ms, bytes) = match &entry.payload {
        EntryPayload::Blank => (kind::BLANK, 0, Arc::default()),
        EntryPayload::Normal(Proposed::Command(command)) => {
            let kind = if command.everywhere { kind::COMMAND_EVERYWHERE } else { kind::COMMAND };
            (kind, command.at_ms, command.bytes.clone())
        }
        EntryPayload::Normal(Proposed::Barrier { term, boot }) => {
            (kind::BARRIER, 0, encode(&(term, boot))?.into())
        }
        EntryPayload::Normal(Proposed::Version { version, at_ms }) => {
            (kind::VERSION_ACTIVATED, *at_ms, encode(version)?.into())
        }
        EntryPayload::Normal(Proposed::Admit(Admit { node, admitted, by, at_ms })) => {
            (kind::ADMIT, *at_ms, encode(&(node, admitted, by))?.into())
        }
        EntryPayload::Membership(membership) => {
            (kind::MEMBERSHIP, 0, encode(&StoredMembership::from(membership))?.into())
        }
    };

    encode(&StoredEntry { id: (&entry.log_id).into(), kind, at_ms, bytes })
}

pub(crate) fn decode_entry(bytes: &[u8]) -> Result<types::Entry, CodecError> {
    let stored: StoredEntry = decode(bytes)?;
    let payload = match stored.kind {
        kind::BLANK if stored.bytes.is_empty() => EntryPayload::Blank,
        kind::COMMAND | kind::COMMAND_EVERYWHERE => {
            let everywhere = stored.kind == kind::COMMAND_EVERYWHERE;
            let command = Command::new(stored.at_ms, everywhere, stored.bytes);
            EntryPayload::Normal(Proposed::Command(command))
        }
        kind::BARRIER => {
            let (term, boot) = decode(&stored.bytes)?;
            EntryPayload::Normal(Proposed::Barrier { term, boot })
        }
        kind::VERSION_ACTIVATED => {
            let version = decode(&stored.bytes)?;
            EntryPayload::Normal(Proposed::Version { version, at_ms: stored.at_ms })
        }
        kind::ADMIT => {
            let (node, admitted, by) = decode(&stored.bytes)?;
            let admit = Admit { node, admitted, by, at_ms: stored.at_ms };
            EntryPayload::Normal(Proposed::Admit(admit))
        }
        kind::MEMBERSHIP => {
            let membership: StoredMembership = decode(&stored.bytes)?;
            EntryPayload::Membership(membership.try_into()?)
        }
        unknown => {
            return Err(CodecError::Malformed(format!("the entry has unknown kind {unknown}")));
        }
    };

    Ok(types::Entry { log_id: stored.id.into(), payload })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::ids::Boot;
    use crate::base::types::Admitted;

    fn member(address: &str, directory: u64) -> Member {
        Member::new(address.into(), directory)
    }

    fn id(index: u64) -> types::LogId {
        StoredLogId { term: 2, node: 3, index }.into()
    }

    fn entries() -> [(types::Entry, &'static [u8]); 8] {
        let membership = Membership::new(
            vec![BTreeSet::from([1])],
            BTreeMap::from([(1, member("a:1", 5)), (2, member("b", 6))]),
        );
        let command = |everywhere| {
            let bytes = Arc::from(b"hi".as_slice());
            Proposed::Command(Command::new(300, everywhere, bytes))
        };
        let barrier = Proposed::Barrier { term: 2, boot: Boot(8) };
        let admitted = Admitted { fingerprint: [9; 32], directory: 5, voter: true };
        let admit =
            |admitted| Proposed::Admit(Admit { node: 4, admitted, by: "op".into(), at_ms: 300 });
        let payloads: [(_, &[u8]); 8] = [
            (EntryPayload::Blank, &[1, 2, 3, 7, 0, 0, 0]),
            (EntryPayload::Normal(command(false)), &[1, 2, 3, 7, 1, 251, 44, 1, 2, b'h', b'i']),
            (EntryPayload::Normal(command(true)), &[1, 2, 3, 7, 3, 251, 44, 1, 2, b'h', b'i']),
            (EntryPayload::Normal(barrier), &[1, 2, 3, 7, 4, 0, 3, 1, 2, 8]),
            (
                EntryPayload::Normal(Proposed::Version { version: 2, at_ms: 0 }),
                &[1, 2, 3, 7, 5, 0, 2, 1, 2],
            ),
            (
                EntryPayload::Normal(admit(None)),
                &[1, 2, 3, 7, 6, 251, 44, 1, 6, 1, 4, 0, 2, b'o', b'p'],
            ),
            (
                EntryPayload::Normal(admit(Some(admitted))),
                &[
                    1, 2, 3, 7, 6, 251, 44, 1, 40, 1, 4, 1, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9,
                    9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 5, 1, 2, b'o', b'p',
                ],
            ),
            (
                EntryPayload::Membership(membership.expect("valid")),
                &[
                    1, 2, 3, 7, 2, 0, 19, 1, 1, 1, 1, 2, 1, 3, b'a', b':', b'1', 5, 0, 0, 2, 1,
                    b'b', 6, 0, 0,
                ],
            ),
        ];
        payloads.map(|(payload, bytes)| (types::Entry { log_id: id(7), payload }, bytes))
    }

    #[test]
    fn entry_format_is_stable() {
        for (entry, bytes) in entries() {
            assert_eq!(encode_entry(&entry).as_deref(), Ok(bytes), "{entry:?}");
            let back = decode_entry(bytes).expect("decodes");
            assert_eq!((back.log_id, back.payload), (entry.log_id, entry.payload));
        }
    }

    #[test]
    fn vote_and_log_id_formats_are_stable() {
        let vote = types::Vote::new_committed(2, 3);
        let decode_vote = |bytes: &[u8]| decode(bytes).map(StoredVote::vote);
        assert_eq!(encode(&StoredVote::from(&vote)).as_deref(), Ok([1, 2, 3, 1].as_slice()));
        assert_eq!(decode_vote(&[1, 2, 3, 1]), Ok(vote));
        assert_eq!(decode_vote(&[1, 2, 3, 0]), Ok(types::Vote::new(2, 3)));
        let stored = Some(StoredLogId::from(&id(9)));
        assert_eq!(encode(&stored).as_deref(), Ok([1, 1, 2, 3, 9].as_slice()));
        assert_eq!(decode(&[1, 1, 2, 3, 9]), Ok(stored));
        assert_eq!(decode(&[1, 0]), Ok(None::<StoredLogId>));
    }

    #[test]
    fn unknown_version_or_kind_is_rejected() {
        assert_eq!(
            decode_entry(&[99, 2, 3, 7, 0, 0, 0]).map(|_| ()),
            Err(CodecError::Version {
                found: 99,
                supported: authrai_codec::Version::NEWEST.to_byte()
            })
        );
        let unknown = decode_entry(&[1, 2, 3, 7, 7, 0, 0]).map(|_| ());
        assert!(matches!(unknown, Err(CodecError::Malformed(_))), "{unknown:?}");
    }
}
