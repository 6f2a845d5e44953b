//! Reads as much as possible of the log of a stopped node.
//!
//! A running node refuses a damaged log, because the other members have a copy. The last survivor of
//! a cluster has none. So this reader corrects a flipped bit in a row, passes over damage in entries
//! that a snapshot covers, and otherwise keeps the entries before the damage. Must not change the
//! files, and must not know which entries are committed.

use super::log_files::{LogFiles, read_error};
use super::log_rows::{self, correct_bit, is_interrupted, missing};
use crate::base::environment::files::Files;
use crate::base::error::Fatal;
use crate::base::types::Entry;

/// A pass over the log.
pub(crate) struct Salvage {
    /// The index of the next entry to visit.
    next: u64,
    /// The index after the last entry that is known to be synced.
    synced: u64,
    /// The number of bits that were corrected.
    pub corrected_bits: u64,
    /// The damage at which the pass has ended, if it has not reached the end of the log.
    pub damage: Option<Fatal>,
}

impl Salvage {
    /// Visits the entries from index `from` on, row by row. All entries below `synced` were durable
    /// once. Fails only if `visit` does.
    pub(crate) fn read(
        log: &LogFiles,
        files: &Files,
        from: u64,
        synced: u64,
        mut visit: impl FnMut(Vec<Entry>) -> Result<(), Fatal>,
    ) -> Result<Salvage, Fatal> {
        let mut pass = Salvage { next: from, synced, corrected_bits: 0, damage: None };
        for (first, end) in log.ranges() {
            if pass.damage.is_some() || end.is_some_and(|end| end <= pass.next) {
                continue;
            }
            let path = log.path(first);
            match files.read(&path) {
                _ if first > pass.next => pass.damage = Some(missing(pass.next)),
                Ok(bytes) => pass.read_file(bytes, first, end, &mut visit)?,
                Err(error) => pass.damage = Some(read_error(&path, &error)),
            }
        }
        if pass.next < synced {
            pass.damage.get_or_insert_with(|| missing(pass.next));
        }
        Ok(pass)
    }

    /// Reads the file that begins with entry `first`. The next file begins with entry `end`.
    fn read_file(
        &mut self,
        mut bytes: Vec<u8>,
        mut first: u64,
        end: Option<u64>,
        visit: &mut impl FnMut(Vec<Entry>) -> Result<(), Fatal>,
    ) -> Result<(), Fatal> {
        let (mut at, is_newest, end) = (0, end.is_none(), end.unwrap_or(u64::MAX));
        while at < bytes.len() && first < end {
            let mut rest = &bytes[at..];
            let row = log_rows::take(first, &mut rest).map(|row| (row.next(), row.entries()));
            let after = bytes.len() - rest.len();
            match row {
                Ok((next, Ok(mut entries))) => {
                    entries.retain(|entry| (self.next..end).contains(&entry.log_id.index()));
                    self.next += entries.len() as u64;
                    visit(entries)?;
                    (at, first) = (after, next);
                }
                _ if correct_bit(first, &mut bytes[at..]) => self.corrected_bits += 1,
                Ok((next, Err(_))) if next <= self.next => (at, first) = (after, next),
                _ if is_newest && first >= self.synced && is_interrupted(first, at, &bytes) => {
                    break;
                }
                Ok((_, Err(damage))) | Err(damage) => {
                    self.damage = Some(damage);
                    break;
                }
            }
        }
        Ok(())
    }
}
