//! The journal: append-only chains of records that the state machine writes but does not keep in
//! memory.
//!
//! New records go to an in-memory tail, with the Raft log as its write-ahead log. When the combined
//! tails reach a size or age limit, and before each snapshot, they are [sealed](sealing) into one
//! [`segment`]. [`compaction`] merges small segments and erases records that no reader [`needs`].
//! The number of files and syncs therefore scales with records, not chains. See
//! docs/decisions.md.
//!
//! After a restart, the state machine replays the log from the newest snapshot. Records that are
//! already sealed are skipped.

mod cache;
mod chain;
mod chains;
pub(crate) mod compaction;
pub(crate) mod digest;
mod evidence;
mod gaps;
pub(crate) mod manifest;
pub(crate) mod needs;
pub(crate) mod reader;
pub(crate) mod record;
mod repairs;
pub(crate) mod salvage;
pub(crate) mod scrub;
mod sealing;
pub(crate) mod segment;
mod tags;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::damage::DamageCell;
use super::data_dir::DataDir;
use crate::base::environment::runtime::blocking;
use crate::base::error::Fatal;
use crate::base::limits::{JOURNAL_START_MAX_SEQ, JOURNAL_TAIL_OVERDUE_FACTOR};
use crate::base::machine::Record;
use cache::BlockCache;
use chain::Run;
use chains::{Chains, PublishedChains};
use manifest::Manifest;
use needs::{Needs, Retained};
use record::{RecordRange, Remnant, Slice, StoredRecord, check_limits, damaged};
use repairs::Repairs;
use segment::Segment;
use segment::chunk::SegmentFile;

/// Lock order: `compacting`, `sealing`, `segments`, `chains`. Applying an entry may wait for the
/// last three, so a [`reader`] must take none of them.
pub(crate) struct JournalShared {
    dir: DataDir,
    chains: PublishedChains,
    /// The segments in the manifest, oldest first. Held while writing the manifest.
    segments: Mutex<Vec<Arc<Segment>>>,
    /// The number of records and bytes in `segments`.
    disk_usage: ArcSwap<(u64, u64)>,
    sealing: Mutex<()>,
    compacting: Mutex<()>,
    next_id: AtomicU64,
    /// The weight (approximate in-memory size) of the records appended since the last seal began.
    tail_bytes: AtomicUsize,
    /// The value of `tail_bytes` at which a seal is due.
    tail_max_bytes: usize,
    cache: BlockCache,
    is_closed: AtomicBool,
    /// Signals that the tail has reached its limit.
    pub seal_due: Notify,
    /// Signals a change to the segments, or to the set of records that must be retained.
    pub compaction_due: Arc<Notify>,
    pub needs: Needs,
    /// The positions of all sealed placeholders, sorted by chain and position.
    gaps: ArcSwap<Arc<[RecordRange]>>,
    /// False once the directory is known to contain no [`evidence`].
    may_have_evidence: AtomicBool,
    pub repairs: Repairs,
    remnant: Remnant,
    /// Corruption in the node's other files.
    pub damage: DamageCell,
}

fn disk_usage(segments: &[Arc<Segment>]) -> Arc<(u64, u64)> {
    let records = segments.iter().map(|segment| u64::from(segment.footer.records)).sum();
    let bytes = segments.iter().map(|segment| segment.bytes).sum();
    Arc::new((records, bytes))
}

impl JournalShared {
    /// Opens the journal in `data_dir`, or creates an empty one. Reads every segment's directory,
    /// but no records.
    pub(crate) fn open(data_dir: &DataDir, tail_max_bytes: usize) -> Result<JournalShared, Fatal> {
        let dir = DataDir::new(&data_dir.join("journal"), &data_dir.files);
        dir.files
            .create_dir_all(&dir)
            .and_then(|()| dir.files.sync_dir(data_dir))
            .map_err(|e| Fatal::disk(format!("creating {}", dir.display()), &e))?;

        let manifest = Manifest::open(&dir)?;
        let mut chains = Chains::default();
        let mut segments = Vec::new();
        for (order, id) in (0..).zip(&manifest.segments) {
            let is_listed = true;
            let (segment, entries) = Segment::open(SegmentFile::new(&dir, *id, is_listed), order)?;
            let segment = Arc::new(segment);
            for (entry, run) in Run::all(&segment, entries) {
                chains.get_or_create(&entry.chain, entry.created_by).add_run(run);
            }
            segments.push(segment);
        }

        let compaction_due = Arc::new(Notify::new());
        let journal = JournalShared {
            dir,
            chains: PublishedChains::new(chains),
            disk_usage: ArcSwap::new(disk_usage(&segments)),
            cache: BlockCache::new(segments.len()),
            segments: Mutex::new(segments),
            sealing: Mutex::default(),
            compacting: Mutex::default(),
            next_id: AtomicU64::new(manifest.next_id),
            tail_bytes: AtomicUsize::new(0),
            tail_max_bytes,
            is_closed: AtomicBool::new(false),
            seal_due: Notify::new(),
            needs: Needs::new(compaction_due.clone()),
            compaction_due,
            gaps: ArcSwap::default(),
            may_have_evidence: AtomicBool::new(true),
            repairs: Repairs::default(),
            remnant: |_, _| &[],
            damage: DamageCell::default(),
        };

        journal.update_gaps(&journal.segments.lock());
        if !journal.incomplete_segments().is_empty() {
            journal.repairs.request();
        }
        Ok(journal)
    }

    /// Sets the function that selects a record's remnant, the part that segments store twice.
    pub(crate) fn with_remnants(self, remnant: Remnant) -> JournalShared {
        JournalShared { remnant, ..self }
    }

    /// Seals the tail, fails all later operations, and waits for in-flight writes.
    pub(crate) fn seal_and_close(&self) -> Result<(), Fatal> {
        let sealed = self.seal();
        self.is_closed.store(true, Ordering::Release);

        // Acquiring the locks waits for a running compaction or seal.
        let _compacting = self.compacting.lock();
        let _sealing = self.sealing.lock();
        sealed
    }

    fn check_open(&self) -> Result<(), Fatal> {
        if self.is_closed.load(Ordering::Acquire) { Err(Fatal::Closed) } else { Ok(()) }
    }

    pub(crate) fn segments(&self) -> Vec<Arc<Segment>> {
        self.segments.lock().clone()
    }

    /// Returns the first position in `chain` that has not been removed.
    pub(crate) fn first(&self, chain: &[u8]) -> u64 {
        self.chains.load().get(chain).map_or(1, |chain| chain.first)
    }

    pub(crate) fn head(&self, chain: &[u8]) -> u64 {
        self.chains.load().get(chain).map_or(0, |chain| chain.head)
    }

    /// Returns the chains that may have been created after log index `index`.
    pub(crate) fn created_after(&self, index: u64) -> Vec<Vec<u8>> {
        self.chains
            .load()
            .iter()
            .filter(|(_, chain)| chain.created_by > index)
            .map(|(name, _)| name.to_vec())
            .collect()
    }

    /// Returns whether a snapshot that needs only `retained` would release any record.
    pub(crate) fn would_release(&self, retained: &Retained) -> bool {
        let chains = self.chains.load();
        let chains = chains.iter().map(|(name, chain)| (name, chain.created_by));
        self.needs.would_release(retained, chains)
    }

    /// Appends the records of the log entries up to `index`.
    pub(crate) fn append(&self, index: u64, records: Vec<Record>) -> Result<(), Fatal> {
        if records.is_empty() {
            return Ok(());
        }

        self.chains.update(|chains| {
            records.into_iter().try_for_each(|Record { chain, seq, tags, bytes }| {
                let record = StoredRecord::new(&tags, bytes);
                check_limits(&chain, seq, &record)?;
                self.push(chains, index, &chain, seq, record)
            })
        })?;
        self.limit_tail()
    }

    /// Appends records from a peer or a backup, for a chain that exists at log index `index`. If
    /// they start beyond the head, the records in between were pruned, and the chain skips ahead.
    pub(crate) fn import(&self, index: u64, slice: Slice) -> Result<(), Fatal> {
        if !(1..=JOURNAL_START_MAX_SEQ).contains(&slice.from) {
            return Err(damaged(&slice.chain, slice.from, "no chain can begin at this position"));
        }

        let Slice { chain: name, from, records } = slice;
        if records.is_empty() {
            return Ok(());
        }
        for (seq, record) in (from..).zip(&records) {
            check_limits(&name, seq, record)?;
        }

        self.chains.update(|chains| {
            let chain = chains.get_or_create(&name, index);
            if from > chain.head + 1 {
                chain.skip_to(from);
            }
            (from..)
                .zip(records)
                .try_for_each(|(seq, record)| self.push(chains, index, &name, seq, record))
        })?;
        self.limit_tail()
    }

    fn push(
        &self,
        chains: &mut Chains,
        index: u64,
        name: &[u8],
        seq: u64,
        record: StoredRecord,
    ) -> Result<(), Fatal> {
        let chain = chains.get_mut(name);
        let expected = chain.as_ref().map_or(1, |chain| chain.head + 1);
        if seq == 0 || seq > expected {
            let chain = name.escape_ascii().to_string();
            return Err(Fatal::JournalGap { chain, expected, found: seq });
        }

        let weight = record.weight();
        match chain {
            Some(chain) if seq == expected => chain.push(record),
            Some(chain) if chain.contradicts(seq, &record) => {
                let chain = name.escape_ascii().to_string();
                return Err(Fatal::JournalRewritten { chain, seq });
            }
            // The record is already stored, for example because the log is being replayed.
            Some(_) => return Ok(()),
            None => chains.get_or_create(name, index).push(record),
        }
        self.tail_bytes.fetch_add(weight, Ordering::Relaxed);
        Ok(())
    }

    /// Requests a background seal if the tail is full. If the background task has fallen far
    /// behind, seals on the calling thread instead.
    fn limit_tail(&self) -> Result<(), Fatal> {
        let bytes = self.tail_bytes.load(Ordering::Relaxed);
        if bytes >= self.tail_max_bytes.saturating_mul(JOURNAL_TAIL_OVERDUE_FACTOR) {
            return blocking(|| self.seal());
        }
        if self.is_tail_full() {
            self.seal_due.notify_one();
        }
        Ok(())
    }

    pub(crate) fn is_tail_full(&self) -> bool {
        self.tail_bytes.load(Ordering::Relaxed) >= self.tail_max_bytes
    }
}

#[cfg(test)]
mod tests;
