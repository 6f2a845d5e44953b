//! Checks that every fuzz seed is valid, and that no decoder panics on a slightly mutated seed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::*;
use crate::peer::wire::Rpc;

/// Returns a fuzz target's seed directory.
fn folder(target: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fuzz/seeds").join(target)
}

fn seeds(target: &str) -> Vec<Vec<u8>> {
    let files = std::fs::read_dir(folder(target)).expect("a directory");
    files.map(|file| std::fs::read(file.expect("reads").path()).expect("reads")).collect()
}

fn check_seeds(target: &str, decoders: usize, decode: fn(&[u8]) -> bool) {
    let seeds = seeds(target);
    let covered: BTreeSet<usize> = seeds.iter().map(|seed| usize::from(seed[0])).collect();
    assert!(covered.into_iter().eq(0..decoders), "{target}: a seed for each decoder");
    for seed in seeds {
        assert!(decode(&seed), "{target}: {seed:?}");
        for cut in 0..seed.len() {
            decode(&seed[..cut]);
        }
        for bit in 0..8 * seed.len() {
            let mut flipped = seed.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            decode(&flipped);
        }
    }
}

#[test]
fn peer_messages_decode_or_are_rejected() {
    check_seeds("peers", MESSAGES.len(), peer_message);
}

/// Returns the names of the request and response messages of `rpc`.
fn messages_of(rpc: Rpc) -> &'static [&'static str] {
    match rpc {
        Rpc::Append => &["Append", "AppendAnswer"],
        Rpc::Vote | Rpc::PreVote => &["AskVote", "VoteAnswer"],
        Rpc::Snapshot => &["SnapshotHead", "SnapshotAnswer"],
        Rpc::TransferLeader => &["Transfer", "TransferAnswer"],
        Rpc::Propose => &["Propose", "ProposeAnswer"],
        Rpc::ReadIndex => &["ReadIndex", "ReadIndexAnswer"],
        Rpc::Lease => &["Request", "Answer"],
        Rpc::LeaseReport => &["Report"],
        Rpc::Join => &["Join", "JoinAnswer"],
        Rpc::Change => &["Change", "ChangeAnswer"],
        Rpc::Status => &["AskStatus", "StatusAnswer"],
        Rpc::Records => &["AskRecords", "Records"],
        Rpc::Query => &["Question", "QuestionAnswer"],
        Rpc::Admit => &["AskAdmit", "ChangeAnswer"],
        Rpc::Waiting => &["AskWaiting", "WaitingAnswer"],
        Rpc::Founding => &["FoundingRequest", "FoundingReport"],
        Rpc::Voters => &["VotersRequest", "VotersResponse"],
    }
}

#[test]
fn every_peer_message_has_a_seed() {
    let messages: BTreeSet<&str> = Rpc::ALL.into_iter().flat_map(messages_of).copied().collect();
    assert_eq!(messages.len(), MESSAGES.len(), "each has a decoder");
    for message in messages {
        assert!(folder("peers").join(format!("{message}-1")).exists(), "{message} has a seed");
    }
}

#[test]
fn stored_values_decode_or_are_rejected() {
    check_seeds("stored", STORED.len(), stored);
}

#[test]
fn a_log_row_at_the_last_possible_index_is_rejected() {
    let key = [[5].as_slice(), &[u8::MAX; 8], &[0; 4]].concat();
    for row in [vec![], vec![1, 1, 0, 0, 0], vec![1, 2, 0, 0, 0], vec![1, 1, 0, 0, 0, 0, 0]] {
        assert!(!stored(&[key.as_slice(), row.as_slice()].concat()), "{row:?}");
    }
}
