//! Log rows: encoding, decoding and verifying consecutive entries.
//!
//! ```text
//! row = previous entry's fingerprint u32, row as in `frame` (optionally compressed)
//! ```
//!
//! The fingerprint links each row to the previous one. After corruption, sled may lose some writes
//! but keep later ones. If a truncation is lost, the truncated entries reappear, and only the
//! broken link reveals that they are stale.

use crate::base::codec::CodecError;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::{LOG_ROW_MAX_BYTES, LOG_ROW_MAX_ENTRIES};
use crate::base::types::{Entry, LogId};
use crate::store::checked::checksum;
use crate::store::frame::RowBuilder;
use crate::store::stored::StoredLogId;
use crate::store::{frame, stored};

const FINGERPRINT_BYTES: usize = 4;
/// A shorter row holds about one request, so it has little repetition to remove.
const COMPRESSED_MIN_BYTES: usize = 2_048;

/// A point between two log entries. If two logs contain the same position, all their entries before
/// that position are identical (Raft's Log Matching property).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// The index of the following entry.
    pub next: u64,
    /// A checksum of the leader id of the preceding entry.
    pub fingerprint: u32,
}

impl Position {
    /// Returns the position after the entry `id`, or the start of the log.
    pub(crate) fn after(id: Option<&LogId>) -> Position {
        let Some(StoredLogId { term, node, index }) = id.map(StoredLogId::from) else {
            return Position::default();
        };
        let fingerprint = checksum(&[&term.to_le_bytes(), &node.to_le_bytes()]);
        Position { next: index.saturating_add(1), fingerprint }
    }
}

/// A decoded and verified row.
pub(crate) struct Row {
    /// The position before the first entry.
    pub start: Position,
    pub entries: Vec<Entry>,
}

/// Packs consecutive `entries` into as few rows as the limits allow, each paired with its first
/// index. `fingerprint` is that of the preceding entry.
pub(crate) fn encode(fingerprint: u32, entries: &[&Entry]) -> Result<Vec<(u64, Vec<u8>)>, Fatal> {
    let mut rows: Vec<([u8; FINGERPRINT_BYTES], RowBuilder)> = Vec::new();
    let mut link = fingerprint.to_le_bytes();

    for entry in entries {
        let index = entry.log_id.index();
        let payload = stored::encode_entry(entry).map_err(|e| entry_error(index, e))?;
        match rows.last_mut() {
            Some((_, row))
                if row.count() < LOG_ROW_MAX_ENTRIES && row.fits(&payload, LOG_ROW_MAX_BYTES) =>
            {
                row.push(&payload);
            }
            _ => {
                // Each entry's checksum also covers the link.
                let mut row = RowBuilder::new(&link, index);
                row.push(&payload);
                rows.push((link, row));
            }
        }
        link = Position::after(Some(&entry.log_id)).fingerprint.to_le_bytes();
    }

    let mut encoded = Vec::with_capacity(rows.len());
    for (link, row) in rows {
        let first = row.first;
        let mut frames = row.finish();
        if frames.len() >= COMPRESSED_MIN_BYTES {
            frames = frame::compress(frames);
        }
        encoded.push((first, [link.as_slice(), &frames].concat()));
    }
    Ok(encoded)
}

/// Returns the number of entries in the row that begins with `bytes`, if its header is valid.
pub(crate) fn count(bytes: &[u8]) -> Option<u64> {
    frame::count(bytes.get(FINGERPRINT_BYTES..)?).ok()
}

/// Decodes and checks the row that begins with entry `first`.
pub(crate) fn decode(first: u64, row: &[u8]) -> Result<Row, Fatal> {
    let (link, frames) = row.split_first_chunk().ok_or_else(|| damaged(first, "a short row"))?;
    let frames = frame::expand(frames).map_err(|e| entry_error(first, e))?;

    let mut entries = Vec::new();
    for record in frame::records(link, first, &frames) {
        let (index, payload) = record.map_err(|(index, e)| entry_error(index, e))?;
        // The checksum matches, so a failure means that another release wrote the entry.
        let entry = stored::decode_entry(payload).map_err(|e| Fatal::Unrestorable {
            place: format!("log entry {index}"),
            detail: e.to_string(),
        })?;
        if entry.log_id.index() != index {
            return Err(damaged(index, "the entry has the wrong index"));
        }
        entries.push(entry);
    }

    Ok(Row { start: Position { next: first, fingerprint: u32::from_le_bytes(*link) }, entries })
}

fn entry_error(index: u64, error: CodecError) -> Fatal {
    Fatal::codec(DamagedPart::Log, format!("index {index}"), error)
}

/// Returns the error for corruption at entry `index`.
pub(crate) fn damaged(index: u64, detail: &str) -> Fatal {
    Fatal::damaged(DamagedPart::Log, format!("index {index}"), detail)
}

/// Returns the error for an entry that is missing from the log.
pub(crate) fn missing(index: u64) -> Fatal {
    damaged(index, "an entry is missing")
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;

    use super::*;

    fn row() -> Vec<u8> {
        let entry = |index| Entry {
            log_id: LogId::new(RaftLeaderId::new(2, 3), index),
            payload: EntryPayload::Blank,
        };
        let before = Position::after(Some(&entry(6).log_id)).fingerprint;
        encode(before, &[&entry(7), &entry(8)]).expect("encodes").remove(0).1
    }

    #[test]
    fn row_format_is_stable() {
        let row = row();
        assert_eq!(
            row[..4],
            crc32fast::hash(b"\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0").to_le_bytes()
        );
        assert_eq!(row[4..13], [1, 2, 0, 0, 0, 7, 0, 0, 0]);
        assert_eq!(row[17..24], [1, 2, 3, 7, 0, 0, 0]);
        assert_eq!(row.len(), 4 + 5 + 2 * (8 + 7));
    }

    #[test]
    fn bit_flips_truncation_and_misplacement_are_detected() {
        let good = row();
        assert_eq!(decode(7, &good).map(|row| row.entries.len()), Ok(2));
        assert!(decode(8, &good).is_err());
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(7, &bad).is_err(), "bit {bit}");
        }
        for cut in 0..good.len() {
            assert!(decode(7, &good[..cut]).is_err(), "cut {cut}");
        }
    }
}
