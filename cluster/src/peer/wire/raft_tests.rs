//! Checks that the engine's messages have a stable encoding.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;

use super::*;
use crate::base::types::{Command, Entry as LogEntry, Member, Membership, Proposed};

fn id(index: u64) -> LogId {
    LogId::new(RaftLeaderId::new(2, 3), index)
}

/// Checks a message against its golden bytes. Messages are compared by debug output, because the
/// engine's types do not implement `PartialEq`.
fn golden<M: Message + Debug>(message: &M, bytes: &[u8]) {
    assert_eq!(message.to_wire().as_deref(), Ok(bytes), "{message:?}");
    let back = M::from_wire(bytes).expect("decodes");
    assert_eq!(format!("{back:?}"), format!("{message:?}"));
    for cut in 0..bytes.len() {
        assert!(M::from_wire(&bytes[..cut]).is_err(), "{message:?} cut at {cut}");
    }
    assert!(M::from_wire(&[bytes, &[0]].concat()).is_err(), "{message:?} and more");
}

#[test]
fn leader_message_encoding_is_stable() {
    let command = Command::new(7, false, Arc::from(b"hi".as_slice()));
    let entry =
        LogEntry { log_id: id(9), payload: EntryPayload::Normal(Proposed::Command(command)) };
    let append = Append {
        vote: Vote::new_committed(2, 3),
        prev_log_id: Some(id(8)),
        entries: vec![entry],
        leader_commit: Some(id(7)),
    };
    let entry_bytes = [1, 2, 3, 9, 1, 7, 2, b'h', b'i'];
    let head = [1, 2, 3, 1, 1, 2, 3, 8, 1, 2, 3, 7, 1, 9];
    golden(&append, &[head.as_slice(), &entry_bytes].concat());
    let heartbeat = Append {
        vote: Vote::new_committed(2, 3),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    golden(&heartbeat, &[1, 2, 3, 1, 0, 0, 0]);
    golden(&Transfer::new(Vote::new_committed(2, 3), 4, Some(id(9))), &[1, 2, 3, 1, 4, 1, 2, 3, 9]);
    let members = BTreeMap::from([(1, Member::new("a".into(), 5))]);
    let membership = Membership::new(vec![BTreeSet::from([1])], members).expect("valid");
    let meta = SnapshotMeta {
        last_log_id: Some(id(9)),
        last_membership: MembershipAt::new(Some(id(1)), membership),
    };
    golden(
        &SnapshotHead { vote: Vote::new_committed(2, 3), meta },
        &[1, 2, 3, 1, 1, 2, 3, 9, 1, 2, 3, 1, 1, 1, 1, 1, 1, 1, b'a', 5, 0, 0],
    );
}

#[test]
fn vote_and_response_encoding_is_stable() {
    let ask = RequestVote {
        vote: Vote::new(2, 3),
        last_log_id: Some(id(9)),
        leadership_transfer_from: Some(Vote::new_committed(1, 4)),
    };
    golden(&ask, &[1, 2, 3, 0, 1, 2, 3, 9, 1, 1, 4, 1]);
    let response =
        RequestVoteResponse { vote: Vote::new(2, 3), vote_granted: true, last_log_id: None };
    golden(&response, &[1, 2, 3, 0, 1, 0]);
    golden(&AppendResponse::Success, &[1, 1, 0]);
    golden(&AppendResponse::Conflict, &[1, 2, 0]);
    golden(&AppendResponse::HigherVote(Vote::new(4, 1)), &[1, 3, 1, 4, 1, 0]);
    golden(&TransferResponse::Taken, &[1, 1]);
    golden(&TransferResponse::Declined, &[1, 2]);
    golden(&InstallSnapshotResponse::new(Vote::new(4, 1)), &[1, 4, 1, 0]);
    for unknown in [&[1, 4, 0], &[1, 3, 0], &[1, 0, 0]] {
        assert!(AppendResponse::from_wire(unknown).is_err(), "{unknown:?}");
    }
    assert!(TransferResponse::from_wire(&[1, 3]).is_err());
}
