//! Fuzzing entry points for every decoder of peer or disk data. They bypass the checksums, which
//! would reject almost all random input.
//!
//! The first input byte selects the decoder. A decoder must either reject the rest or return a
//! value that round-trips, and must never panic. This module is only compiled for tests and with
//! the `fuzzing` feature, which release builds never enable.

use crate::base::codec::Message;
use crate::base::codec::decode;
use crate::lease::{LeaseResponse, Report, Request};
use crate::peer::wire::{
    Propose, ProposeResponse, ReadIndex, ReadIndexResponse, founding, journal, members, queries,
    raft,
};
use crate::store::frame::expand;
use crate::store::journal::record::StoredRecord;
use crate::store::journal::segment::{Entry, Footer, index::Page};
use crate::store::log::rows;
use crate::store::snapshot::file::{Header, Reader};
use crate::store::snapshot::meta_of;
use crate::store::stored::{StoredLogId, StoredVote, decode_entry, encode_entry};

/// Decodes a message and checks that it round-trips. Returns `false` if `bytes` is not a valid
/// message.
fn message<M: Message>(bytes: &[u8]) -> bool {
    let Ok(message) = M::from_wire(bytes) else { return false };
    assert_round_trip(&message, |message| message.to_wire().ok(), |bytes| M::from_wire(bytes).ok());
    true
}

fn assert_round_trip<T>(
    value: &T,
    encode: impl Fn(&T) -> Option<Vec<u8>>,
    decode: impl Fn(&[u8]) -> Option<T>,
) {
    let encoded = encode(value).expect("a decoded value encodes");
    let decoded = decode(&encoded).expect("an encoded value decodes");
    assert_eq!(encode(&decoded).as_ref(), Some(&encoded), "the encoding stays the same");
}

/// Returns whether the bytes are a valid value of one type.
type Decoder = fn(&[u8]) -> bool;

/// A decoder for every peer message. Only append to this list: the stored seeds refer to decoders
/// by index.
const MESSAGES: [Decoder; 32] = [
    message::<raft::Append>,
    message::<raft::AppendResponse>,
    message::<raft::RequestVote>,
    message::<raft::RequestVoteResponse>,
    message::<raft::Transfer>,
    message::<raft::TransferResponse>,
    message::<raft::SnapshotHead>,
    message::<raft::InstallSnapshotResponse>,
    message::<Propose>,
    message::<ProposeResponse>,
    message::<ReadIndex>,
    message::<ReadIndexResponse>,
    message::<members::Join>,
    message::<members::JoinResponse>,
    message::<members::Change>,
    message::<members::ChangeResponse>,
    message::<members::StatusRequest>,
    message::<members::StatusResponse>,
    message::<members::ListWaitingRequest>,
    message::<members::ListWaitingResponse>,
    message::<journal::RecordsRequest>,
    message::<journal::Records>,
    message::<queries::Query>,
    message::<queries::QueryResponse>,
    message::<Request>,
    message::<LeaseResponse>,
    message::<Report>,
    message::<members::AdmitRequest>,
    message::<founding::FoundingRequest>,
    message::<founding::FoundingReport>,
    message::<members::VotersRequest>,
    message::<members::VotersResponse>,
];

/// Decoders for stored values: log entries, log rows, journal chunks, votes, marks and snapshot
/// files.
const STORED: [Decoder; 12] = [
    |bytes| {
        let Ok(entry) = decode_entry(bytes) else { return false };
        assert_round_trip(
            &entry,
            |entry| encode_entry(entry).ok(),
            |bytes| decode_entry(bytes).ok(),
        );
        true
    },
    |bytes| decode::<Vec<StoredRecord>>(bytes).is_ok(),
    |bytes| decode::<StoredVote>(bytes).is_ok(),
    |bytes| decode::<u64>(bytes).is_ok(),
    |bytes| decode::<Option<StoredLogId>>(bytes).is_ok(),
    |bytes| {
        let Some((first, row)) = bytes.split_first_chunk() else { return false };
        rows::decode(u64::from_be_bytes(*first), row).is_ok()
    },
    |bytes| Reader::new(bytes).is_ok_and(|reader| reader.finish().is_ok()),
    |bytes| decode::<Header>(bytes).is_ok_and(|header| meta_of(header).is_ok()),
    |bytes| expand(bytes).is_ok(),
    |bytes| decode::<Page>(bytes).map(Page::postings).is_ok(),
    |bytes| decode::<Vec<Entry>>(bytes).is_ok(),
    |bytes| decode::<Footer>(bytes).is_ok(),
];

/// Selects a decoder by the first byte of `input`, and returns whether the rest is valid.
fn is_valid(decoders: &[Decoder], input: &[u8]) -> bool {
    let Some((number, bytes)) = input.split_first() else { return false };
    decoders.get(usize::from(*number)).is_some_and(|decodes| decodes(bytes))
}

/// Decodes a message between nodes. Returns whether the input is valid.
pub fn peer_message(input: &[u8]) -> bool {
    is_valid(&MESSAGES, input)
}

/// Decodes a value that a node reads from its disk. Returns whether the input is valid.
pub fn stored(input: &[u8]) -> bool {
    is_valid(&STORED, input)
}

#[cfg(test)]
#[path = "fuzz_tests.rs"]
mod tests;
