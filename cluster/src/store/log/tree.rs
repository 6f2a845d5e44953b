//! Log rows in the store's `log` tree.
//!
//! ```text
//! key  = index of the row's first entry, part number
//! head = count of remaining parts u16, the row's first bytes
//! ```
//!
//! Each part is written with its own `insert`, because a sled batch waits for the disk twice. Most
//! rows consist of just a head. A large entry gets its own row, with additional parts.
//!
//! The head has the highest key in its row, so it is written last and removed first. After a crash,
//! the store recovers a prefix of its writes, so a row with a head is always complete. Readers
//! ignore parts that have no head.

use std::ops::Range;

use sled::IVec;

use super::rows;
use super::rows::{Position, Row, damaged, missing};
use crate::base::environment::rows::Tree;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::ROW_PART_MAX_BYTES;
use crate::base::types::Entry;
use crate::store::keys;

/// The part number of a row's head.
pub(crate) const HEAD: u16 = u16::MAX;
const COUNT_BYTES: usize = 2;

/// Reads and modifies log rows.
#[derive(Clone, Copy)]
pub(crate) struct LogTree<'a>(pub &'a Tree);

struct Part {
    /// The index of the row's first entry.
    first: u64,
    number: u16,
    value: IVec,
}

impl LogTree<'_> {
    /// Writes consecutive `entries` after the entry with `fingerprint`. Returns the number of
    /// parts.
    pub(crate) fn append(self, fingerprint: u32, entries: &[&Entry]) -> Result<usize, Fatal> {
        let mut parts = 0;
        for (first, row) in rows::encode(fingerprint, entries)? {
            let (start, rest) = row.split_at(row.len().min(ROW_PART_MAX_BYTES - COUNT_BYTES));
            // The codec limits a row to about a thousand parts.
            let mut others = 0_u16;
            for part in rest.chunks(ROW_PART_MAX_BYTES) {
                self.insert(first, others, part)?;
                others += 1;
            }
            self.insert(first, HEAD, &[others.to_le_bytes().as_slice(), start].concat())?;
            parts += usize::from(others) + 1;
        }
        Ok(parts)
    }

    /// Removes the entries starting at index `from`, newest first, so a crash leaves no gap.
    pub(crate) fn truncate(self, from: u64) -> Result<(), Fatal> {
        for part in self.parts(from..u64::MAX).rev() {
            self.remove(&part?)?;
        }

        let Some(row) = self.rows(from)?.next().transpose()? else { return Ok(()) };
        // A row with several entries has one part, so a single insert replaces it.
        let kept: Vec<&Entry> =
            row.entries.iter().filter(|entry| entry.log_id.index() < from).collect();
        self.append(row.start.fingerprint, &kept)?;
        Ok(())
    }

    /// Removes up to `max_parts` parts of the rows that start in `purged`, and shrinks `purged`
    /// accordingly.
    pub(crate) fn purge(self, purged: &mut Range<u64>, max_parts: usize) -> Result<(), Fatal> {
        let mut parts = self.parts(purged.clone());
        for part in parts.by_ref().take(max_parts) {
            self.remove(&part?)?;
        }
        purged.start = parts.next().transpose()?.map_or(purged.end, |part| part.first);
        Ok(())
    }

    /// Returns the first index of the row that contains the entry `index`, or `index` if no row
    /// does.
    pub(crate) fn row_start(self, index: u64) -> Result<u64, Fatal> {
        let Some(head) = self.heads(0..index.saturating_add(1)).next_back().transpose()? else {
            return Ok(index);
        };

        // If the row's header is corrupt, assume that the row contains the entry. Reading the row
        // then reports the corruption.
        let count = head.value.get(COUNT_BYTES..).and_then(rows::count);
        let contains_index = count.is_none_or(|count| count > index - head.first);
        Ok(if contains_index { head.first } else { index })
    }

    /// Returns the rows starting with the one that contains entry `from`.
    pub(crate) fn rows(self, from: u64) -> Result<impl Iterator<Item = Result<Row, Fatal>>, Fatal> {
        Ok(self.heads(self.row_start(from)?..u64::MAX).map(move |head| self.row(&head?)))
    }

    /// Visits the entries starting at index `from`, row by row, stopping at the first corruption.
    /// They must form a contiguous log that reaches the position `synced`.
    pub(crate) fn check(
        self,
        from: u64,
        synced: Position,
        mut visit: impl FnMut(Vec<Entry>),
    ) -> Result<(), Fatal> {
        let mut reached: Option<Position> = None;
        for row in self.rows(from)? {
            let Row { start, mut entries } = row?;
            match reached {
                None if start.next > from => return Err(missing(from)),
                Some(reached) if start.next != reached.next => return Err(missing(reached.next)),
                Some(reached) if start != reached => return Err(wrong_leader(reached)),
                _ => {}
            }

            entries.retain(|entry| entry.log_id.index() >= from);
            for entry in &entries {
                let after = Position::after(Some(&entry.log_id));
                if after.next == synced.next && after != synced {
                    return Err(wrong_leader(after));
                }
                reached = Some(after);
            }
            visit(entries);
        }

        let next = reached.map_or(from, |reached| reached.next);
        if next < synced.next {
            let last = synced.next - 1;
            let detail = format!("the log ends there, although index {last} was synced");
            return Err(damaged(next, &detail));
        }
        Ok(())
    }

    fn row(self, head: &Part) -> Result<Row, Fatal> {
        let (others, start) = head.value.split_first_chunk().ok_or_else(|| incomplete(head))?;

        let mut row = start.to_vec();
        for number in 0..u16::from_le_bytes(*others) {
            let part = self.0.get(&keys::log_part(head.first, number)).map_err(read_error)?;
            row.extend_from_slice(&part.ok_or_else(|| incomplete(head))?);
        }
        rows::decode(head.first, &row)
    }

    /// Returns the parts of the rows that begin in `firsts`.
    fn parts(self, firsts: Range<u64>) -> impl DoubleEndedIterator<Item = Result<Part, Fatal>> {
        let low = keys::log_part(firsts.start, 0);
        let high = keys::log_part(firsts.end, 0);

        self.0.range(&low, &high).map(|pair| {
            let (key, value) = pair.map_err(read_error)?;
            let (first, number) = keys::parse_log_part(&key).ok_or_else(|| {
                let place = format!("row {}", key.escape_ascii());
                Fatal::damaged(DamagedPart::Log, place, "unknown key")
            })?;
            Ok(Part { first, number, value })
        })
    }

    fn heads(self, firsts: Range<u64>) -> impl DoubleEndedIterator<Item = Result<Part, Fatal>> {
        self.parts(firsts).filter(|part| !matches!(part, Ok(part) if part.number != HEAD))
    }

    fn insert(self, first: u64, number: u16, value: &[u8]) -> Result<(), Fatal> {
        self.0.insert(&keys::log_part(first, number), value).map_err(write_error)
    }

    fn remove(self, part: &Part) -> Result<(), Fatal> {
        self.0.remove(&keys::log_part(part.first, part.number)).map_err(write_error)
    }
}

/// Returns the error for a stale entry before `position` that should have been truncated.
fn wrong_leader(position: Position) -> Fatal {
    damaged(position.next - 1, "the entry belongs to another leader")
}

fn incomplete(head: &Part) -> Fatal {
    damaged(head.first, "a part of the entry is missing")
}

fn read_error(error: sled::Error) -> Fatal {
    Fatal::sled_read(DamagedPart::Log, "reading the log", error)
}

fn write_error(error: sled::Error) -> Fatal {
    Fatal::sled(DamagedPart::Log, "writing to the log", error)
}
