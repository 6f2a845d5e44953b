//! The journal: append-only chains of records that the state machine writes and does not keep.
//!
//! Records are in the store, and can be read, as soon as they are applied. The writer's next sync
//! makes them durable. After a restart the state machine writes the records of the log again: an
//! identical record is ignored, a different one is fatal. A row holds records of one batch and
//! never crosses a block of 4,096 positions, so that a start scans only the last blocks
//! of each chain. When a block or its span is complete, [`archiver`] writes its posting lists
//! and moves it from the store into [`segments`]. Applying never waits for that.
//! This module must not know the meaning of records.

pub(crate) mod archiver;
pub(crate) mod digest;
pub(crate) mod postings;
pub(crate) mod record_limits;
pub(crate) mod rows;
pub(crate) mod scrub;
pub(crate) mod segments;

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, Range};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use tokio::sync::watch;

use super::damage::DamageCell;
use super::database::{Store, Trees};
use super::frame::RowBuilder;
use super::row_parts::Rows;
use super::{frame, keys};
use crate::base::environment::rows::Batch;
use crate::base::error::{DamagedPart, Fatal, JournalError};
use crate::base::limits;
use crate::base::machine::Record;
use postings::{Lists, Unsealed, block_of, completes_block, first_of, is_sealed};
use record_limits::check_limits;
use rows::{
    Scan, StoredRecord, UnreadableRecord, encode_record, parse, record_error, row_batch, rows,
};
use segments::{SegmentWriter, Segments};

/// The state of a chain that is kept in memory.
#[derive(Default)]
struct Chain {
    head: u64,
    unsealed: Unsealed,
}

pub(crate) struct JournalShared {
    pub(super) store: Arc<Store>,
    segments: Segments,
    chains: RwLock<BTreeMap<Vec<u8>, Chain>>,
    /// The number of blocks in segments, for each chain that has any: always the first blocks. The
    /// lock is held for reading while record rows are read, and for writing while rows are removed
    /// from the store. While a thread holds the lock, it must never wait for `chains`.
    archived: RwLock<Archived>,
    /// `true` ends the archive worker after the current block. Marking the value as changed wakes
    /// the worker.
    pub archiver_stop: watch::Sender<bool>,
    /// The damage that reads and the background check have found.
    pub damage: DamageCell,
}

pub(crate) type Archived = BTreeMap<Vec<u8>, u64>;

impl JournalShared {
    /// Finds the head of every chain, and rebuilds the postings of its last blocks.
    pub(crate) fn open(store: Arc<Store>, segments: Segments) -> Result<JournalShared, Fatal> {
        let (mut chains, mut archived) = (BTreeMap::new(), Archived::new());
        store.with(|trees| {
            let (mut cursor, end) = keys::journal_rows();
            while let Some(key) = rows(trees).first_key(&cursor, &end)? {
                let (name, first) = parse(&key)?;
                cursor = keys::prefix_end(&keys::chain_prefix(name));
                if block_of(first) > 0 {
                    archived.insert(name.to_vec(), block_of(first));
                }
                chains.insert(name.to_vec(), open_chain(trees, name, block_of(first))?);
            }
            Ok(())
        })?;
        let (chains, archived) = (RwLock::new(chains), RwLock::new(archived));
        let (archiver_stop, damage) = Default::default();
        Ok(JournalShared { store, segments, chains, archived, archiver_stop, damage })
    }

    fn archived(&self) -> RwLockReadGuard<'_, Archived> {
        self.archived.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the posting lists of the blocks that are [due](Unsealed::due) to the store.
    pub(crate) fn seal(&self) -> Result<(), Fatal> {
        loop {
            let due = |(name, chain): (&Vec<u8>, &Chain)| {
                chain.unsealed.due(chain.head).map(|span| (name.clone(), span))
            };
            let due: Vec<_> = self.chains().iter().filter_map(due).collect();
            if due.is_empty() {
                return Ok(());
            }
            for (name, span) in due {
                self.store.with(|trees| span.seal(lists(trees), &name))?;
                if let Some(chain) = self.chains_mut().get_mut(&name) {
                    chain.unsealed.mark_sealed(&span);
                }
            }
        }
    }

    /// Returns the blocks of each chain that must still be moved into segments.
    pub(crate) fn due(&self) -> Vec<(Vec<u8>, Range<u64>)> {
        let archived = self.archived().clone();
        let chains = self.chains();
        let blocks = chains.iter().map(|(name, chain)| {
            let done = archived.get(name).copied().unwrap_or(0);
            // The newest complete block stays in the store.
            let end = (chain.head / limits::JOURNAL_BLOCK_RECORDS).saturating_sub(1);
            (name.clone(), done..end.min(chain.unsealed.sealed))
        });
        blocks.filter(|(_, blocks)| !blocks.is_empty()).collect()
    }

    /// Moves `block` of `chain`, the first one outside the segments, into a segment.
    pub(crate) fn archive(&self, chain: &[u8], block: u64) -> Result<(), Fatal> {
        self.store.with(|trees| {
            let removal = self.segments.copy(rows(trees), chain, block)?;
            let mut archived = self.archived.write().unwrap_or_else(PoisonError::into_inner);
            rows(trees).write(removal, "removing archived rows")?;
            archived.insert(chain.to_vec(), block + 1);
            Ok(())
        })
    }

    /// Creates the segment that replaces the damaged segment of `block` once it is finished.
    pub(crate) fn replace_block(&self, chain: &[u8], block: u64) -> Result<SegmentWriter, Fatal> {
        self.segments.create(chain, block, "mended.tmp")
    }

    /// Visits the records `from..=last` of `chain` and checks each, until `visit` breaks.
    fn scan(
        &self,
        trees: &Trees,
        archived: &Archived,
        chain: &[u8],
        from: u64,
        last: u64,
        visit: impl FnMut(u64, StoredRecord) -> ControlFlow<()>,
    ) -> Result<(), UnreadableRecord> {
        let mut scan = Scan { chain, next: from, last, visit };
        for block in block_of(from)..archived.get(chain).copied().unwrap_or(0) {
            let segment =
                self.segments.read(chain, block).map_err(|fatal| scan.unreadable(fatal))?;
            for row in segment.rows(scan.next) {
                let (first, row) = row.map_err(|fatal| scan.unreadable(fatal))?;
                if scan.visit_row(first, &row)?.is_break() {
                    return Ok(());
                }
            }
        }
        scan.visit_store(trees)
    }

    fn chains_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<Vec<u8>, Chain>> {
        self.chains.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn chains(&self) -> RwLockReadGuard<'_, BTreeMap<Vec<u8>, Chain>> {
        self.chains.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn head(&self, chain: &[u8]) -> u64 {
        self.chains().get(chain).map_or(0, |c| c.head)
    }

    /// Returns at most `max` chains that follow `after`, with their heads.
    pub(crate) fn heads_after(&self, after: &[u8], max: usize) -> Vec<(Vec<u8>, u64)> {
        let chains = self.chains();
        let later = chains.range::<[u8], _>((Bound::Excluded(after), Bound::Unbounded));
        let nonempty = later.filter(|(_, chain)| chain.head > 0);
        nonempty.take(max).map(|(name, chain)| (name.clone(), chain.head)).collect()
    }

    /// Appends the records of one batch of entries.
    pub(crate) fn append(&self, records: Vec<Record>) -> Result<(), Fatal> {
        if records.is_empty() {
            return Ok(());
        }
        let mut by_chain: BTreeMap<Vec<u8>, Vec<Record>> = BTreeMap::new();
        for record in records {
            check_limits(&record)?;
            by_chain.entry(record.chain.clone()).or_default().push(record);
        }
        let mut chains = self.chains_mut();
        let (mut completed, mut overdue) = (false, false);
        self.store.with(|trees| {
            let (mut batches, mut heads) = (Vec::new(), Vec::new());
            for (name, records) in by_chain {
                let chain = chains.entry(name.clone()).or_default();
                let (replayed, new) = split_replayed(&name, chain.head, records)?;
                self.check_replayed(trees, &name, replayed)?;
                let head = append_chain(&name, chain, new, &mut batches)?;
                completed |= block_of(head + 1) > block_of(chain.head + 1);
                if let Some(span) = chain.unsealed.due(head) {
                    completed = true;
                    overdue |= block_of(head) - span.first > limits::JOURNAL_UNSEALED_MAX_BLOCKS;
                }
                heads.push((name, head));
            }
            // A batch for each row is much faster than one for all, as long as a row has one part.
            // A crash can leave the first rows only. The log then restores the others.
            for batch in batches {
                rows(trees).write(batch, "appending to the journal")?;
            }
            for (name, head) in heads {
                chains.entry(name).or_default().head = head;
            }
            Ok(())
        })?;
        drop(chains);
        if completed {
            self.archiver_stop.send_modify(|_| {});
        }
        // If the archive worker is too slow, the appending thread seals the blocks itself.
        if overdue { self.seal() } else { Ok(()) }
    }

    /// Compares `records` with the stored ones.
    fn check_replayed(
        &self,
        trees: &Trees,
        chain: &[u8],
        records: Vec<Record>,
    ) -> Result<(), Fatal> {
        let (Some(first), Some(last)) = (records.first(), records.last()) else {
            return Ok(());
        };
        let (first, last) = (first.seq, last.seq);
        let mut records = records.into_iter();
        let mut rewritten = None;
        let visit = |seq, there: StoredRecord| {
            let again = records.next().filter(|again| again.seq == seq);
            if again.map(StoredRecord::from) == Some(there) {
                return ControlFlow::Continue(());
            }
            rewritten = Some(seq);
            ControlFlow::Break(())
        };
        let archived = self.archived();
        self.scan(trees, &archived, chain, first, last, visit).map_err(|(_, fatal)| fatal)?;
        match rewritten {
            Some(seq) => {
                Err(Fatal::JournalRewritten { chain: chain.escape_ascii().to_string(), seq })
            }
            None => Ok(()),
        }
    }

    /// Returns records with their tags; see [`Journal::read`].
    pub(crate) fn read_records(
        &self,
        chain: &[u8],
        from: u64,
        max_records: usize,
        max_bytes: usize,
    ) -> Result<Vec<Record>, JournalError> {
        let (from, max) = (from.max(1), max_records.min(limits::JOURNAL_READ_MAX_RECORDS));
        let head = self.head(chain);
        if from > head || max == 0 {
            return Ok(Vec::new());
        }
        let mut records = Vec::new();
        let mut bytes = 0;
        let visit = |seq, record: StoredRecord| {
            bytes += record.bytes.len();
            if !records.is_empty() && bytes > max_bytes {
                return ControlFlow::Break(());
            }
            let StoredRecord { tags, bytes } = record;
            records.push(Record { chain: chain.to_vec(), seq, tags, bytes });
            if records.len() == max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        let archived = self.archived();
        let scanned =
            self.store.with(|trees| Ok(self.scan(trees, &archived, chain, from, head, visit)));
        match scanned {
            Err(fatal) => {
                self.damage.report(&fatal, None);
                Err(JournalError::at(chain, from, fatal))
            }
            Ok(Err((seq, fatal))) => {
                let block = block_of(seq);
                let sealed = archived.get(chain).is_some_and(|archived| block < *archived);
                self.damage.report(&fatal, sealed.then(|| (chain.to_vec(), block)));
                Err(JournalError::at(chain, seq, fatal))
            }
            Ok(Ok(())) => Ok(records),
        }
    }

    /// Runs `f` on the lists of `tag` in `chain` and on a copy of the positions that are in no list
    /// yet. With the copy, appending does not wait for the disk.
    fn lists<T: Default>(
        &self,
        chain: &[u8],
        tag: &[u8],
        f: impl FnOnce(&Lists<'_>, &[u64]) -> Result<T, Fatal>,
    ) -> Result<T, JournalError> {
        if tag.len() > limits::TAG_MAX_BYTES {
            return Ok(T::default());
        }
        let copy = |chain: &Chain| (chain.unsealed.sealed, chain.unsealed.positions(tag));
        let Some((sealed, unsealed)) = self.chains().get(chain).map(copy) else {
            return Ok(T::default());
        };
        self.store
            .with(|trees| f(&Lists { rows: lists(trees), chain, tag, sealed }, &unsealed))
            .map_err(|fatal| {
                self.damage.report(&fatal, None);
                JournalError::at(chain, 0, fatal)
            })
    }

    /// Runs `f` on the journal's tree, the segments, and the number of segments of each chain, for
    /// the background check. No block moves in the meantime.
    pub(crate) fn with_parts<T>(
        &self,
        f: impl FnOnce(Rows<'_>, &Segments, &Archived) -> Result<T, Fatal>,
    ) -> Result<T, Fatal> {
        let archived = self.archived();
        self.store.with(|trees| f(rows(trees), &self.segments, &archived))
    }
}

fn lists(trees: &Trees) -> Rows<'_> {
    Rows { tree: &trees.journal, what: DamagedPart::Postings }
}

/// Checks the newest row and the last block of `chain`, and collects the postings that are in no
/// list. The first `sealed` blocks are in segments, so their lists exist.
fn open_chain(trees: &Trees, name: &[u8], mut sealed: u64) -> Result<Chain, Fatal> {
    let Some((key, row)) = rows(trees).last_with_prefix(&keys::chain_prefix(name))? else {
        return Ok(Chain::default());
    };
    let (_, first) = parse(&key)?;
    let count = frame::count(&row).map_err(|e| record_error(name, first, e))?;
    let head = first + count - 1;
    while sealed < head / limits::JOURNAL_BLOCK_RECORDS && is_sealed(lists(trees), name, sealed)? {
        sealed += 1;
    }
    let mut unsealed = Unsealed::after(sealed);
    let visit = |seq, record: StoredRecord| {
        unsealed.push(seq, &record.tags);
        ControlFlow::Continue(())
    };
    let from = first_of(sealed.min(block_of(head)));
    let mut scan = Scan { chain: name, next: from, last: head, visit };
    scan.visit_store(trees).map_err(|(_, fatal)| fatal)?;
    Ok(Chain { head, unsealed })
}

/// Splits `records` after position `head`. The records after it must follow without a gap.
fn split_replayed(
    chain: &[u8],
    head: u64,
    records: Vec<Record>,
) -> Result<(Vec<Record>, Vec<Record>), Fatal> {
    let gap = |expected, found| {
        Err(Fatal::JournalGap { chain: chain.escape_ascii().to_string(), expected, found })
    };
    let (replayed, new): (Vec<_>, Vec<_>) = records.into_iter().partition(|r| r.seq <= head);
    let mut expected = new.iter().zip(head + 1..);
    if let Some((record, expected)) = expected.find(|(record, expected)| record.seq != *expected) {
        return gap(expected, record.seq);
    }
    if replayed.iter().any(|r| r.seq == 0) {
        return gap(1, 0);
    }
    Ok((replayed, new))
}

/// Adds `records` to `batches`, one for each row. Returns the new head.
fn append_chain(
    name: &[u8],
    chain: &mut Chain,
    records: Vec<Record>,
    batches: &mut Vec<Batch>,
) -> Result<u64, Fatal> {
    let mut head = chain.head;
    let mut row: Option<RowBuilder> = None;
    let mut put = |row: Option<RowBuilder>| batches.extend(row.map(|row| row_batch(name, row)));
    for record in records {
        head = record.seq;
        chain.unsealed.push(head, &record.tags);
        let payload = encode_record(name, head, &record.into())?;
        put(row.take_if(|row| !row.fits(&payload, limits::JOURNAL_ROW_MAX_BYTES)));
        row.get_or_insert_with(|| RowBuilder::new(name, head)).push(&payload);
        if completes_block(head) {
            put(row.take());
        }
    }
    put(row);
    Ok(head)
}

/// Reads the journal. Clones share it. After a shutdown every read returns
/// [`JournalError::Closed`].
#[derive(Clone)]
pub struct Journal {
    pub(crate) shared: Arc<JournalShared>,
}

impl Journal {
    /// Returns the chains that have at least one record, in order.
    pub fn chains(&self) -> Vec<Vec<u8>> {
        self.shared.chains().iter().filter(|(_, c)| c.head > 0).map(|(k, _)| k.clone()).collect()
    }

    /// Returns the position of the last record of `chain`, or 0 if there is none.
    pub fn head(&self, chain: &[u8]) -> u64 {
        self.shared.head(chain)
    }

    /// Returns records of `chain` from `from_seq` on: at most `max_records` and about `max_bytes`,
    /// but at least one if there is any. Each is checked; a damaged one is an error and is never
    /// left out.
    pub fn read(
        &self,
        chain: &[u8],
        from_seq: u64,
        max_records: usize,
        max_bytes: usize,
    ) -> Result<Vec<(u64, Vec<u8>)>, JournalError> {
        let records = self.shared.read_records(chain, from_seq, max_records, max_bytes)?;
        Ok(records.into_iter().map(|record| (record.seq, record.bytes)).collect())
    }

    /// Returns the number of records of `chain` with `tag`.
    pub fn count(&self, chain: &[u8], tag: &[u8]) -> Result<u64, JournalError> {
        self.shared.lists(chain, tag, |lists, unsealed| Ok(lists.total()? + unsealed.len() as u64))
    }

    /// Returns the positions after `after` of records of `chain` with `tag`, without the first
    /// `skip`, and at most `limit`. The cost does not grow with `skip`.
    pub fn seqs(
        &self,
        chain: &[u8],
        tag: &[u8],
        after: u64,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<u64>, JournalError> {
        let limit = limit.min(limits::JOURNAL_SEQS_MAX);
        self.shared.lists(chain, tag, |lists, unsealed| lists.seqs(unsealed, after, skip, limit))
    }
}

#[cfg(test)]
mod tests;
