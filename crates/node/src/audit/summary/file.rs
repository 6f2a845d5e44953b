//! Summaries: compact rollups of consecutive events, optimized for counting.
//!
//! Each counted event is a 26-byte row holding its time, its position, and a dictionary index per
//! column. The columns are the keys and the counts, so any filter, grouping and period can be
//! counted exactly. The file format is:
//!
//! ```text
//! frames    the bounds, the rows, a bitmap of calls per result, and each column's keys, which are
//!           also frames
//! checksum  u32
//! ```
//!
//! A frame is a u32 length followed by that many bytes.

use std::{array, collections::BTreeMap, iter, ops::Range};

use authrai_core::{Hash, Millis, audit::chain::split, codec};
use roaring::RoaringTreemap;
use serde::{Deserialize, Serialize};

use super::{
    counted::{Column, Counted, Counts},
    results::{CallsByResult, Reported},
};
use crate::{
    audit::source::{AuditError, Chain},
    limits::{
        AUDIT_CHUNK_MAX_RECORDS, SUMMARY_EVENTS_MAX_BYTES, SUMMARY_KEYS_MAX_BYTES,
        SUMMARY_STRETCH_RECORDS,
    },
};

/// Included in the checksum. Bump it whenever the format or what is counted changes, so that nodes
/// rebuild their summaries.
const VERSION: u32 = 8;
/// The index of the counts column, which follows the key columns.
const COUNTS: usize = Column::COUNT;
const COLUMNS: usize = COUNTS + 1;
/// The index of a row's last field: its event's offset from the summary's first event.
const POSITION: usize = COLUMNS;

const _: () = assert!(SUMMARY_STRETCH_RECORDS <= 1 << 16, "row fields must fit in two bytes");

/// Returns the first position of the stretch that contains position `seq`.
///
/// A chain is divided into stretches of [`SUMMARY_STRETCH_RECORDS`] events. A summary never spans
/// two stretches.
pub const fn stretch_of(seq: u64) -> u64 {
    seq.saturating_sub(1) / SUMMARY_STRETCH_RECORDS * SUMMARY_STRETCH_RECORDS + 1
}

/// The events that a summary covers.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Bounds {
    /// The first event's position.
    pub first: u64,
    /// The last event's position, or `first` − 1 if there are none.
    pub last: u64,
    /// The last event's hash, which ties the summary to its chain.
    pub hash: Hash,
    /// Whether the next event belongs to another summary.
    pub is_complete: bool,
    /// The first row's timestamp.
    start: Millis,
    event_bytes: u64,
}

/// One counted event: a u32 of milliseconds since the first row, then a u16 per column and a u16
/// for its position.
pub type Row = [u8; 4 + 2 * (COLUMNS + 1)];

/// Returns the index of the row's key in [`Summary::keys`].
pub fn key_of(row: &Row, column: impl Into<Column>) -> usize {
    read_field(row, column.into().index())
}

/// Returns the index of the row's counts in [`Summary::counts`].
pub fn counts_of(row: &Row) -> usize {
    read_field(row, COUNTS)
}

fn read_field(row: &Row, column: usize) -> usize {
    u16::from_le_bytes([row[4 + 2 * column], row[5 + 2 * column]]).into()
}

/// The counted events in a consecutive range, oldest first.
#[derive(Default)]
pub struct Summary {
    /// The range of events covered.
    pub bounds: Bounds,
    /// The results that these events report. Their calls may be in earlier summaries.
    pub(super) results: CallsByResult,
    rows: Vec<u8>,
    keys: [Vec<u8>; COLUMNS],
}

/// Per-column dictionaries from key to index.
type Numbers = [BTreeMap<Vec<u8>, u16>; COLUMNS];

impl Summary {
    /// Creates an empty summary starting at position `first`.
    pub fn starting_at(first: u64) -> Self {
        Self { bounds: Bounds { first, last: first - 1, ..Bounds::default() }, ..Self::default() }
    }

    /// Returns the rows, in time order.
    pub fn rows(&self) -> &[Row] {
        let (rows, _) = self.rows.as_chunks();
        rows
    }

    /// Returns the rows of the events in `period`, up to position `last`.
    pub fn rows_in(&self, period: Range<Millis>, last: u64) -> &[Row] {
        let end = self
            .rows()
            .partition_point(|row| self.time(row) < period.end && self.position(row) <= last);
        let rows = &self.rows()[..end];
        let start = rows.partition_point(|row| self.time(row) < period.start);
        &rows[start..]
    }

    /// Returns a row's timestamp.
    pub fn time(&self, row: &Row) -> Millis {
        self.bounds.start + u64::from(u32::from_le_bytes([row[0], row[1], row[2], row[3]]))
    }

    /// Returns the position of a row's event.
    pub fn position(&self, row: &Row) -> u64 {
        self.bounds.first + read_field(row, POSITION) as u64
    }

    /// Returns the distinct keys in one column.
    pub fn keys(&self, column: impl Into<Column>) -> impl Iterator<Item = &[u8]> {
        frames(&self.keys[column.into().index()])
    }

    /// Returns the distinct counts.
    pub fn counts(&self) -> Vec<Counts> {
        frames(&self.keys[COUNTS])
            .map(|key| {
                let (fields, _) = key.as_chunks();
                Counts::from_array(array::from_fn(|index| u64::from_le_bytes(fields[index])))
            })
            .collect()
    }

    /// Appends events until the summary is complete or `chain` ends. Blocks.
    ///
    /// Events are not hashed again. The journal's checksums detect damage, and a summary is no
    /// evidence: its own file has only a checksum.
    pub fn extend(&mut self, chain: &Chain) -> Result<(), AuditError> {
        if !self.can_extend(chain) {
            return Ok(());
        }

        let mut numbers: Numbers =
            self.keys.each_ref().map(|keys| frames(keys).map(Vec::from).zip(0..).collect());
        let mut ahead = Vec::<(u64, Vec<u8>)>::new().into_iter();
        while self.can_extend(chain) {
            let seq = self.bounds.last + 1;
            // Skip lost events. This cannot skew a result, because queries reject any period that
            // contains a gap.
            if chain.gap_at(seq).is_some() {
                self.bounds.last = seq;
                self.bounds.is_complete = self.is_full();
                continue;
            }

            let Some((_, record)) = ahead.find(|(position, _)| *position == seq) else {
                ahead = chain.read(seq, AUDIT_CHUNK_MAX_RECORDS)?.into_iter();
                continue;
            };
            let (hash, text) =
                split(&record).map_err(|error| chain.damaged(seq, error.to_string()))?;
            let counted = Counted::read(text).map_err(|reason| chain.damaged(seq, reason))?;
            if let Some(counted) = counted {
                if !self.push(&counted, &mut numbers) {
                    self.bounds.is_complete = true;
                    break;
                }
            } else {
                for result in Reported::all_in(text) {
                    self.results.insert(result);
                }
            }

            self.bounds.last = seq;
            self.bounds.hash = hash;
            self.bounds.event_bytes += text.len() as u64;
            self.bounds.is_complete = self.is_full();
        }
        Ok(())
    }

    fn can_extend(&self, chain: &Chain) -> bool {
        !self.bounds.is_complete && self.bounds.last < chain.state.head.seq
    }

    fn is_full(&self) -> bool {
        self.bounds.last.is_multiple_of(SUMMARY_STRETCH_RECORDS)
            || self.bounds.event_bytes >= SUMMARY_EVENTS_MAX_BYTES
            || self.keys.iter().map(Vec::len).sum::<usize>() >= SUMMARY_KEYS_MAX_BYTES
    }

    /// Appends a row for the next event. Returns false instead if its timestamp is too far from the
    /// first row's.
    fn push(&mut self, event: &Counted, numbers: &mut Numbers) -> bool {
        if self.rows.is_empty() {
            self.bounds.start = event.at;
        }
        let Ok(elapsed) = u32::try_from(event.at.saturating_sub(self.bounds.start)) else {
            return false;
        };
        self.rows.extend(elapsed.to_le_bytes());

        let counts = event.counts.to_array().map(u64::to_le_bytes);
        let keys = event.keys().into_iter().chain([counts.as_flattened()]);
        for ((key, numbers), column) in keys.zip(numbers).zip(&mut self.keys) {
            let number = match numbers.get(key) {
                Some(&number) => number,
                None => {
                    let next = numbers.len() as u16;
                    numbers.insert(key.to_vec(), next);
                    push_frame(column, key);
                    next
                }
            };
            self.rows.extend(number.to_le_bytes());
        }

        let offset = (self.bounds.last + 1 - self.bounds.first) as u16;
        self.rows.extend(offset.to_le_bytes());
        true
    }

    /// Serializes the summary.
    pub fn encode(&self) -> Vec<u8> {
        let bounds = codec::encode(&self.bounds);
        let results = self.results.0.each_ref().map(|calls| {
            let mut bytes = Vec::new();
            calls.serialize_into(&mut bytes).expect("a vector accepts every write");
            bytes
        });

        let mut bytes = Vec::new();
        for part in [&bounds, &self.rows].into_iter().chain(&results).chain(&self.keys) {
            push_frame(&mut bytes, part);
        }
        bytes.extend(checksum(&bytes));
        bytes
    }

    /// Deserializes a summary. Returns `None` if it is damaged or has a different version.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (bytes, stored_checksum) = bytes.split_last_chunk::<4>()?;
        if checksum(bytes) != *stored_checksum {
            return None;
        }

        let mut parts = frames(bytes);
        let bounds = codec::decode(parts.next()?).ok()?;
        let rows = parts.next()?.to_vec();
        let mut results = CallsByResult::default();
        for calls in &mut results.0 {
            *calls = RoaringTreemap::deserialize_from(parts.next()?).ok()?;
        }
        let keys: Vec<_> = parts.map(Vec::from).collect();
        Some(Self { bounds, results, rows, keys: keys.try_into().ok()? })
    }
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    let mut sum = crc32fast::Hasher::new_with_initial(VERSION);
    sum.update(bytes);
    sum.finalize().to_le_bytes()
}

fn push_frame(bytes: &mut Vec<u8>, frame: &[u8]) {
    // The summary size limits keep every frame far below 4 GiB.
    bytes.extend((frame.len() as u32).to_le_bytes());
    bytes.extend_from_slice(frame);
}

fn frames(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (frame, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        bytes = rest;
        Some(frame)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These bytes follow the Roaring format specification's 64-bit extension.
    #[test]
    fn the_stored_form_of_a_bitmap_never_changes() {
        let stored = concat!(
            "0200000000000000 ",
            "00000000 3a300000 01000000 0000 0100 10000000 0100 ffff ",
            "01000000 3a300000 01000000 0100 0000 10000000 0700",
        );
        let stored = hex::decode(stored.replace(' ', "")).unwrap();
        let calls = RoaringTreemap::deserialize_from(stored.as_slice()).unwrap();
        assert_eq!(calls.iter().collect::<Vec<_>>(), [1, 0xffff, 0x1_0001_0007]);
    }
}
