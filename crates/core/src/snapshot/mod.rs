//! Snapshots: the state as a stream of small, length-prefixed records.
//!
//! Only one record at a time is held in memory besides the state. Record order is fixed, so equal
//! states produce identical snapshots. A snapshot starts with a magic number and ends with its
//! record count. [`read`] rejects anything [`write()`] would not produce, and [`check`] compares a
//! new snapshot with its state record by record.
//!
//! A snapshot omits the `context` and `access` fields of revoked and expired tokens. Decisions must
//! not read omitted data, or a restarted node would decide differently from its peers.

mod contents;

use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Write};

use crate::{
    State, Version, codec,
    limits::STORED_ITEM_MAX_BYTES,
    token::{Indexer, InlineIndexer, RestoredTokens},
};

use contents::{Place, Record, check_whole, records};

/// The magic number. Its last byte is the framing version.
pub const MAGIC: &[u8; 16] = b"AuthRAI-snapsho\x01";

/// The I/O buffer size.
pub const BUFFER_BYTES: usize = 256 * 1024;

/// Why a snapshot cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("cannot read the snapshot: {0}")]
    Io(#[from] io::Error),
    #[error("the file is not a snapshot, or this version of AuthRAI cannot read it")]
    NotASnapshot,
    #[error("record {0} of the snapshot is invalid: {1}")]
    Record(u64, String),
}

/// Writes `state` to `out`.
pub fn write(state: &State, out: &mut dyn Write) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(BUFFER_BYTES, out);
    out.write_all(MAGIC)?;

    let mut written = 0;
    for record in records(state) {
        write_record(&mut out, &record, state.version)?;
        written += 1;
    }

    write_record(&mut out, &Record::End(written), state.version)?;
    out.flush()
}

fn write_record(out: &mut impl Write, record: &Record, active: Version) -> io::Result<()> {
    let bytes = codec::encode(record);
    // The previous release could not read this record, which would prevent a rollback.
    let needed = Version::of_encoded(&bytes);
    if needed > active {
        let message = format!("a record needs version {}, which is not active", needed.0);
        return Err(io::Error::new(ErrorKind::InvalidData, message));
    }

    let length = bytes.len();
    // `read` would reject this record, making the snapshot useless. Fail now, so that the previous
    // snapshot is kept.
    if length > STORED_ITEM_MAX_BYTES {
        let message =
            format!("a record is {length} bytes long, but the limit is {STORED_ITEM_MAX_BYTES}");
        return Err(io::Error::new(ErrorKind::InvalidData, message));
    }

    let length = u32::try_from(length).map_err(io::Error::other)?;
    out.write_all(&length.to_be_bytes())?;
    out.write_all(&bytes)
}

/// Reads a state from a snapshot.
pub fn read(from: &mut dyn Read) -> Result<State, SnapshotError> {
    read_with::<InlineIndexer>(from)
}

/// Like [`read`], but builds the token indexes with `I`.
pub fn read_with<I: Indexer>(from: &mut dyn Read) -> Result<State, SnapshotError> {
    let mut from = open(from)?;
    let mut state = State::default();
    // There can be millions of tokens, so collect them and bulk-load them.
    let mut tokens: Option<RestoredTokens<I>> = None;
    let mut last = None;
    let mut revoked = 0;

    for number in 0.. {
        let invalid = |why: &str| SnapshotError::Record(number, why.to_owned());
        let record = read_record(&mut from, number)?;
        if !matches!(record, Record::Tokens(_))
            && let Some(tokens) = tokens.take()
        {
            tokens.restore(&mut state).map_err(invalid)?;
        }

        if let Record::End(count) = record {
            if last.is_none() || !is_end(&mut from, count, number)? {
                return Err(unexpected_end(number));
            }
            check_whole(&state, revoked).map_err(invalid)?;
            state.count_revoked_agents();
            return Ok(state);
        }

        if last.is_none() && !matches!(record, Record::Singles(_)) {
            return Err(invalid("the mandatory first record is missing"));
        }
        check_order(&mut last, record.place(&state)).map_err(invalid)?;

        if let Record::Tokens(block) = &record {
            let tokens = match &mut tokens {
                Some(tokens) => tokens,
                None => tokens.insert(RestoredTokens::new(&state)?),
            };
            tokens.add(block).map_err(invalid)?;
            revoked += block.count_revoked();
        }
        record.restore(&mut state).map_err(invalid)?;
    }
    Err(SnapshotError::NotASnapshot)
}

/// Checks that [`read`] would return `state`.
pub fn check(state: &State, from: &mut dyn Read) -> Result<(), SnapshotError> {
    let mut from = open(from)?;
    let mut last = None;
    let mut number = 0;
    let mut revoked = 0;

    for expected in records(state) {
        let invalid = |why: &str| SnapshotError::Record(number, why.to_owned());
        let record = read_record(&mut from, number)?;
        if record != expected {
            return Err(invalid("it differs from the record that was written"));
        }
        check_order(&mut last, record.place(state)).map_err(invalid)?;
        record.check(state).map_err(invalid)?;

        if let Record::Tokens(block) = &record {
            revoked += block.count_revoked();
        }
        number += 1;
    }

    match read_record(&mut from, number)? {
        Record::End(count) if is_end(&mut from, count, number)? => {}
        _ => return Err(unexpected_end(number)),
    }
    check_whole(state, revoked).map_err(|why| SnapshotError::Record(number, why.to_owned()))
}

/// Checks the magic number and returns a buffered reader.
fn open(from: &mut dyn Read) -> Result<BufReader<&mut dyn Read>, SnapshotError> {
    let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
    let mut magic = [0; MAGIC.len()];
    fill(&mut magic, &mut from, || SnapshotError::NotASnapshot)?;
    if magic == *MAGIC { Ok(from) } else { Err(SnapshotError::NotASnapshot) }
}

/// Fills `bytes`, or returns `truncated()` on early EOF.
fn fill(
    bytes: &mut [u8],
    from: &mut impl Read,
    truncated: impl Fn() -> SnapshotError,
) -> Result<(), SnapshotError> {
    from.read_exact(bytes).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => truncated(),
        _ => SnapshotError::Io(error),
    })
}

fn read_record(from: &mut impl Read, number: u64) -> Result<Record, SnapshotError> {
    let invalid = |why: String| SnapshotError::Record(number, why);
    let truncated = || invalid("the snapshot is truncated".into());

    let mut length = [0; 4];
    fill(&mut length, from, truncated)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > STORED_ITEM_MAX_BYTES {
        return Err(invalid(format!("it is too long ({length} bytes)")));
    }

    let mut bytes = vec![0; length];
    fill(&mut bytes, from, truncated)?;
    codec::decode(&bytes).map_err(|error| invalid(error.to_string()))
}

/// Whether the end record has the right count and nothing follows it.
fn is_end(from: &mut impl Read, count: u64, number: u64) -> Result<bool, SnapshotError> {
    Ok(count == number && from.read(&mut [0])? == 0)
}

fn unexpected_end(number: u64) -> SnapshotError {
    SnapshotError::Record(
        number,
        "the number of records is wrong, or data follows the last one".into(),
    )
}

fn check_order(last: &mut Option<Place>, place: Place) -> Result<(), &'static str> {
    if last.as_ref().is_some_and(|last| *last >= place) {
        return Err("it is a duplicate, or in the wrong position");
    }
    *last = Some(place);
    Ok(())
}

#[cfg(test)]
mod lifetimes;
#[cfg(test)]
mod tests;
