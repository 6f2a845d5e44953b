//! The rows of the log: encoding, decoding and checking entries.
//!
//! ```text
//! row = length u32, checksum u32, and a row as in `frame`
//! ```
//!
//! The checksum covers the length and the index of the first entry. A row whose length can be
//! trusted, but which the file does not contain completely, comes from an interrupted write. Must
//! not know which entries are purged.

use super::checked::checksum;
use super::frame::{self, RowBuilder};
use super::stored;
use crate::base::codec::CodecError;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::{LOG_ROW_MAX_BYTES, LOG_ROW_MAX_ENTRIES};
use crate::base::types::Entry;

/// The prefix of all checksums in the log.
const CHECKSUM_PREFIX: &[u8] = b"log";
const HEADER_BYTES: usize = 8;
/// Disks write a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

/// A row that was read, whose entries are not checked yet.
pub(crate) struct Row<'a> {
    first: u64,
    count: u64,
    bytes: &'a [u8],
}

impl Row<'_> {
    /// Returns the index after the last entry.
    pub(crate) fn next(&self) -> u64 {
        self.first.saturating_add(self.count)
    }

    /// Returns the entries, each of them checked.
    pub(crate) fn entries(&self) -> Result<Vec<Entry>, Fatal> {
        decode(self.first, self.bytes)
    }
}

/// Adds consecutive `entries` to `out`, in as few rows as the limits allow.
pub(crate) fn encode(entries: &[&Entry], out: &mut Vec<u8>) -> Result<(), Fatal> {
    let mut put = |row: RowBuilder| {
        let (first, row) = (row.first, row.finish());
        // The codec limits entries, and with them rows, to far less than 4 GiB.
        let length = (row.len() as u32).to_le_bytes();
        out.extend_from_slice(&length);
        out.extend_from_slice(&length_checksum(first, length).to_le_bytes());
        out.extend_from_slice(&row);
    };
    let mut row: Option<RowBuilder> = None;
    for entry in entries {
        let index = entry.log_id.index();
        let payload = stored::encode_entry(entry).map_err(|e| entry_error(index, e))?;
        let is_full = |row: &mut RowBuilder| {
            row.count() == LOG_ROW_MAX_ENTRIES || !row.fits(&payload, LOG_ROW_MAX_BYTES)
        };
        row.take_if(is_full).map(&mut put);
        row.get_or_insert_with(|| RowBuilder::new(CHECKSUM_PREFIX, index)).push(&payload);
    }
    row.map(put);
    Ok(())
}

fn length_checksum(first: u64, length: [u8; 4]) -> u32 {
    checksum(&[CHECKSUM_PREFIX, &first.to_le_bytes(), &length])
}

/// Returns the length of the row that begins with entry `first` at the start of `bytes`, or `None`
/// if it cannot be trusted.
fn row_length(first: u64, bytes: &[u8]) -> Option<usize> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let found = u32::from_le_bytes(*rest.first_chunk::<4>()?);
    (found == length_checksum(first, *length)).then_some(u32::from_le_bytes(*length) as usize)
}

/// Takes the row that begins with entry `first` from the start of `bytes`.
pub(crate) fn take<'a>(first: u64, bytes: &mut &'a [u8]) -> Result<Row<'a>, Fatal> {
    let error = |detail: &str| entry_error(first, CodecError::Malformed(detail.to_owned()));
    let length = row_length(first, bytes).ok_or_else(|| error("the row has no valid length"))?;
    let row = bytes.get(HEADER_BYTES..).and_then(|bytes| bytes.split_at_checked(length));
    let (row, rest) = row.ok_or_else(|| error("the row is cut short"))?;
    let count = frame::count(row).map_err(|e| entry_error(first, e))?;
    *bytes = rest;
    Ok(Row { first, count, bytes: row })
}

/// Corrects the damaged row that begins with entry `first` at the start of `bytes`, if exactly one
/// of its bits is wrong. Returns whether the row now matches all its checksums.
pub(crate) fn correct_bit(first: u64, bytes: &mut [u8]) -> bool {
    let row = row_length(first, bytes).and_then(|length| bytes.get(HEADER_BYTES..)?.get(..length));
    let in_row = row.map(|row| frame::suspect_bits(CHECKSUM_PREFIX, first, row));
    let in_row = in_row.into_iter().flatten().map(|bit| HEADER_BYTES * 8 + bit);
    let bits = bytes.len() * 8;
    (0..HEADER_BYTES * 8).chain(in_row).filter(|bit| *bit < bits).any(|bit| {
        bytes[bit / 8] ^= 1 << (bit % 8);
        let is_intact = take(first, &mut &*bytes).and_then(|row| row.entries()).is_ok();
        if !is_intact {
            bytes[bit / 8] ^= 1 << (bit % 8);
        }
        is_intact
    })
}

/// Returns whether an unreadable row looks like an interrupted write and not like damage. The row
/// begins with entry `first`, at offset `at` of the file `bytes`. After an interrupted write, the
/// file ends within the row, or has a sector of zeros there.
pub(crate) fn is_interrupted(first: u64, at: usize, bytes: &[u8]) -> bool {
    let rest = bytes.get(at..).unwrap_or_default();
    let end = row_length(first, rest).map(|length| HEADER_BYTES + length);
    if rest.len() < end.unwrap_or(HEADER_BYTES) {
        return true;
    }
    let row = &rest[..end.unwrap_or(rest.len())];
    let (begin, sectors) = row.split_at((SECTOR_BYTES - at % SECTOR_BYTES).min(row.len()));
    let is_missing = |sector: &[u8]| !sector.is_empty() && sector.iter().all(|byte| *byte == 0);
    is_missing(begin) || sectors.chunks(SECTOR_BYTES).any(is_missing)
}

/// Returns the error for the entry at `index`, which cannot be encoded or decoded.
pub(crate) fn entry_error(index: u64, error: CodecError) -> Fatal {
    Fatal::codec(DamagedPart::Log, format!("index {index}"), error)
}

/// Returns the entries of a row as in [`frame`], which begins with entry `first`. Each is checked.
pub(crate) fn decode(first: u64, row: &[u8]) -> Result<Vec<Entry>, Fatal> {
    let mut entries = Vec::new();
    for record in frame::records(CHECKSUM_PREFIX, first, row) {
        let (index, payload) = record.map_err(|(index, e)| entry_error(index, e))?;
        let entry = stored::decode_entry(payload).map_err(|e| entry_error(index, e))?;
        if entry.log_id.index() != index {
            let detail = "the entry has another index".to_owned();
            return Err(entry_error(index, CodecError::Malformed(detail)));
        }
        entries.push(entry);
    }
    Ok(entries)
}

/// Checks that `entry` directly follows `last`.
pub(crate) fn check_follows(last: Option<&Entry>, entry: &Entry) -> Result<(), Fatal> {
    match last.map(|last| last.log_id.index() + 1) {
        Some(next) if next != entry.log_id.index() => Err(missing(next)),
        _ => Ok(()),
    }
}

/// Returns the error for a missing entry.
pub(crate) fn missing(index: u64) -> Fatal {
    Fatal::damaged(DamagedPart::Log, format!("index {index}"), "an entry is missing")
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::base::types::LogId;

    fn file() -> Vec<u8> {
        let entry = |index| Entry {
            log_id: LogId::new(RaftLeaderId::new(2, 3), index),
            payload: EntryPayload::Blank,
        };
        let mut file = Vec::new();
        encode(&[&entry(7), &entry(8)], &mut file).expect("encodes");
        file
    }

    #[test]
    fn the_stored_form_of_a_row_does_not_change() {
        let file = file();
        assert_eq!(file[..4], 35_u32.to_le_bytes());
        assert_eq!(file[4..8], crc32fast::hash(b"log\x07\0\0\0\0\0\0\0\x23\0\0\0").to_le_bytes());
        assert_eq!(file[8..17], [1, 2, 0, 0, 0, 7, 0, 0, 0]);
        assert_eq!(file[21..28], [1, 2, 3, 7, 0, 0, 0]);
        assert_eq!(file.len(), 8 + 5 + 2 * (8 + 7));
    }

    #[test]
    fn a_flipped_bit_is_no_interrupted_write() {
        let good = file();
        assert_eq!(take(7, &mut good.as_slice()).map(|row| row.next()), Ok(9));
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            let read = take(7, &mut bad.as_slice()).and_then(|row| row.entries());
            assert!(read.is_err() && !is_interrupted(7, 0, &bad), "bit {bit}");
        }
    }

    #[test]
    fn any_single_flipped_bit_is_corrected_and_no_pair_is() {
        let good = file();
        let flipped = |bytes: &[u8], bit: usize| {
            let mut bytes = bytes.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            bytes
        };
        let bits = good.len() * 8;
        for bit in 0..bits {
            let mut once = flipped(&good, bit);
            let twice = flipped(&once, (bit + 11) % bits);
            assert!(correct_bit(7, &mut once) && once == good, "bit {bit}");
            let mut tried = twice.clone();
            assert!(!correct_bit(7, &mut tried) && tried == twice, "bit {bit} and another");
        }
    }

    #[test]
    fn a_row_that_is_cut_short_or_lacks_a_sector_is_an_interrupted_write() {
        let good = file();
        for cut in 0..good.len() {
            assert!(take(7, &mut &good[..cut]).is_err() && is_interrupted(7, 0, &good[..cut]));
        }
        // The row begins in one sector and ends in the next.
        let at = SECTOR_BYTES - 20;
        for lost in [at..SECTOR_BYTES, SECTOR_BYTES..at + good.len()] {
            let mut file = [vec![1; at], good.clone()].concat();
            file[lost].fill(0);
            assert!(take(7, &mut &file[at..]).and_then(|row| row.entries()).is_err());
            assert!(is_interrupted(7, at, &file));
        }
    }
}
