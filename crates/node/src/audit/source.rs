//! Reads audit log records from this node's journal.
//!
//! [`EventReader`] turns records into verified entries and reads ahead during sequential access.
//! Every event that a client sees goes through it, so a damaged one causes an error and is never
//! skipped. A [`Chain`] takes its first and last position from one view of the state, although the
//! journal may hold earlier and later records.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use authrai_audit::record::Entry;
use authrai_cluster::{Direction, Journal, JournalError};
use authrai_core::{
    Hash, State,
    audit::{ChainState, chain},
    id::Tenant,
    token::Denials,
};
use authrai_scheduling::Full;

use super::gap::Gap;
use crate::limits::{AUDIT_CHUNK_MAX_BYTES, AUDIT_CHUNK_MAX_RECORDS, AUDIT_SCAN_RECORD_BYTES};

/// Records with their positions.
pub type RecordsRead = Result<Vec<(u64, Vec<u8>)>, JournalError>;
/// Positions of records.
pub type Positions = Result<Vec<u64>, JournalError>;

/// Chains of records with posting lists, as provided by the journal. Positions start at 1.
pub trait Records: Send + Sync {
    /// Returns the position of the first retained record.
    fn first(&self, chain: &[u8]) -> u64;
    /// Returns records starting at `from`: at least one if any exists, stopping once `max_bytes` is
    /// reached.
    fn read(&self, chain: &[u8], from: u64, max_records: usize, max_bytes: usize) -> RecordsRead;
    /// Counts the records in `seqs` that have this tag.
    fn count(&self, chain: &[u8], tag: &[u8], seqs: Range<u64>) -> Result<u64, JournalError>;
    /// Returns the positions of records in `seqs` that have this tag, in `direction`, after
    /// skipping `skip`.
    fn seqs(
        &self,
        chain: &[u8],
        tag: &[u8],
        seqs: Range<u64>,
        direction: Direction,
        skip: u64,
        limit: usize,
    ) -> Positions;

    /// Returns the chain's gaps, in order.
    fn gaps(&self, _chain: &[u8]) -> Vec<Gap> {
        Vec::new()
    }

    /// See [`Journal::remnant`].
    fn remnant(&self, _chain: &[u8], _seq: u64) -> Result<Vec<u8>, JournalError> {
        Ok(Vec::new())
    }
}

impl Records for Journal {
    fn gaps(&self, chain: &[u8]) -> Vec<Gap> {
        let all = Journal::gaps(self);
        let start = all.partition_point(|gap| gap.chain.as_slice() < chain);
        let end = all.partition_point(|gap| gap.chain.as_slice() <= chain);
        Gap::all(&all[start..end]).collect()
    }

    fn remnant(&self, chain: &[u8], seq: u64) -> Result<Vec<u8>, JournalError> {
        Journal::remnant(self, chain, seq)
    }

    fn first(&self, chain: &[u8]) -> u64 {
        Journal::first(self, chain)
    }

    fn read(&self, chain: &[u8], from: u64, max_records: usize, max_bytes: usize) -> RecordsRead {
        Journal::read(self, chain, from, max_records, max_bytes)
    }

    fn count(&self, chain: &[u8], tag: &[u8], seqs: Range<u64>) -> Result<u64, JournalError> {
        Journal::count(self, chain, tag, seqs)
    }

    fn seqs(
        &self,
        chain: &[u8],
        tag: &[u8],
        seqs: Range<u64>,
        direction: Direction,
        skip: u64,
        limit: usize,
    ) -> Positions {
        Journal::seqs(self, chain, tag, seqs, direction, skip, limit)
    }
}

/// Why the audit log could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuditError {
    /// An event is damaged or missing. A `seq` of 0 refers to the chain's index.
    #[error("event {seq} of the {} chain of {} is damaged: {what}", chain.environment, chain.org)]
    Damaged {
        /// The damaged chain.
        chain: Tenant,
        /// Sequence number of the event.
        seq: u64,
        /// A description of the damage.
        what: String,
    },
    /// The read needs events that were lost to disk damage.
    #[error("{0}")]
    Lost(Gap),
    /// The read needs events that have been pruned from the nodes.
    #[error("the events before {first_seq} were pruned")]
    Pruned {
        /// The first retained event.
        first_seq: u64,
        /// Where to find earlier events, or `None` if the cluster has no archive.
        archive: Option<ArchivePlace>,
    },
    /// The disk failed.
    #[error("a disk error occurred while reading the audit log: {0}")]
    Disk(String),
    /// The node is shutting down.
    #[error("the node is shutting down")]
    Closed,
    /// Too many requests are waiting for the audit log.
    #[error("too many requests are reading the audit log: {0}")]
    Busy(Full),
}

/// A chain's location in the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchivePlace {
    /// The archive URL, without credentials.
    pub url: String,
    /// The chain's origin, which prefixes its object names.
    pub origin: String,
}

/// One chain in the journal, bounded by a single view.
#[derive(Clone)]
pub struct Chain {
    /// Where the chain begins and ends.
    pub state: Arc<ChainState>,
    /// The tenant that owns the chain.
    pub tenant: Tenant,
    /// The archive location to report in errors about pruned events.
    pub archive: Option<ArchivePlace>,
    /// The gaps among the retained events, in order.
    pub(super) gaps: Vec<Gap>,
    /// The time of the newest command, and so an upper bound on event timestamps.
    pub(super) clock: u64,
    /// Denials that have been counted but not yet appended to the chain.
    pub(super) denials: Denials,
    records: Arc<dyn Records>,
    key: Vec<u8>,
}

impl Chain {
    /// Opens `tenant`'s chain with the bounds in `state`.
    pub fn new(records: Arc<dyn Records>, state: &State, tenant: Tenant) -> Self {
        let bounds = state.chain(tenant);
        let key = tenant.chain_key();
        let mut gaps = records.gaps(&key);
        gaps.retain(|gap| gap.overlaps(bounds.pruned.seq, bounds.head.seq));

        Self {
            state: bounds,
            gaps,
            tenant,
            archive: None,
            clock: state.clock,
            denials: state.denials.clone(),
            records,
            key,
        }
    }

    /// Checks that no event after position `after` was pruned.
    pub fn check_kept_after(&self, after: u64) -> Result<(), AuditError> {
        if after < self.state.pruned.seq {
            return Err(self.pruned(self.state.first_seq()));
        }
        Ok(())
    }

    pub(super) fn gap_at(&self, seq: u64) -> Option<Gap> {
        self.gaps.iter().copied().find(|gap| gap.contains(seq))
    }

    /// Returns the gaps that overlap `after + 1..=last`.
    pub(super) fn gaps_in(&self, after: u64, last: u64) -> impl DoubleEndedIterator<Item = Gap> {
        self.gaps.iter().copied().filter(move |gap| gap.overlaps(after, last))
    }

    /// Checks that no event in `after + 1..=last` was lost.
    pub(super) fn check_intact(&self, after: u64, last: u64) -> Result<(), AuditError> {
        match self.gaps_in(after, last).next() {
            Some(gap) => Err(AuditError::Lost(gap)),
            None => Ok(()),
        }
    }

    /// Returns the surviving hashes of the lost event `seq`, if any.
    pub(super) fn remnant(&self, seq: u64) -> Result<Vec<u8>, AuditError> {
        self.records.remnant(&self.key, seq).map_err(|error| self.error(error))
    }

    /// Returns the raw, unverified record for event `seq`.
    pub fn record(&self, seq: u64) -> Result<Vec<u8>, AuditError> {
        let (_, record) = self.read(seq, 1)?.swap_remove(0);
        Ok(record)
    }

    /// Returns up to `records_max` records starting at `from`.
    pub(super) fn read(
        &self,
        from: u64,
        records_max: usize,
    ) -> Result<Vec<(u64, Vec<u8>)>, AuditError> {
        self.check_kept_after(from.saturating_sub(1))?;
        self.check_intact(from.saturating_sub(1), from)?;

        let records = self
            .records
            .read(&self.key, from, records_max, AUDIT_CHUNK_MAX_BYTES)
            .map_err(|error| self.error(error))?;
        match records.first() {
            Some((seq, _)) if *seq == from => Ok(records),
            _ => Err(self.damaged(from, "it is missing")),
        }
    }

    /// See [`Records::count`].
    pub fn count(&self, tag: &[u8], seqs: Range<u64>) -> Result<u64, AuditError> {
        self.check_index_read(seqs.clone(), self.records.count(&self.key, tag, seqs))
    }

    /// See [`Records::seqs`].
    pub fn seqs(
        &self,
        tag: &[u8],
        seqs: Range<u64>,
        direction: Direction,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<u64>, AuditError> {
        self.check_index_read(
            seqs.clone(),
            self.records.seqs(&self.key, tag, seqs, direction, skip, limit),
        )
    }

    /// Returns the result of a posting list `read` of `seqs`, or an error if the journal removed or
    /// lost part of that range concurrently.
    fn check_index_read<T>(
        &self,
        seqs: Range<u64>,
        read: Result<T, JournalError>,
    ) -> Result<T, AuditError> {
        for gap in self.records.gaps(&self.key) {
            let is_known =
                self.gap_at(gap.first).is_some_and(|known_gap| known_gap.last >= gap.last);
            if !is_known && gap.overlaps(seqs.start.saturating_sub(1), seqs.end.saturating_sub(1)) {
                return Err(AuditError::Lost(gap));
            }
        }

        let first = self.records.first(&self.key);
        if first > seqs.start {
            return Err(self.pruned(first));
        }
        read.map_err(|error| self.error(error))
    }

    fn error(&self, error: JournalError) -> AuditError {
        match error {
            JournalError::Damaged { seq: 0, .. } => {
                self.damaged(0, "the chain's index cannot be read")
            }
            JournalError::Damaged { seq, .. } => self.damaged(seq, "the journal cannot read it"),
            JournalError::Removed { first, .. } => self.pruned(first),
            JournalError::Disk { detail } => AuditError::Disk(detail),
            JournalError::Closed => AuditError::Closed,
        }
    }

    /// Builds the error for reading an event before `first_seq`.
    pub fn pruned(&self, first_seq: u64) -> AuditError {
        AuditError::Pruned { first_seq, archive: self.archive.clone() }
    }

    /// Returns the error for a damaged event.
    pub fn damaged(&self, seq: u64, what: impl Into<String>) -> AuditError {
        AuditError::Damaged { chain: self.tenant, seq, what: what.into() }
    }
}

/// If the requested event is at most this many records ahead, the reader keeps reading instead of
/// seeking. The journal stores many records per row, so nearby records cost no extra read.
const READ_THROUGH_MAX_RECORDS: u64 = 32;

/// Reads one chain's events. Fastest in ascending order.
pub struct EventReader {
    pub chain: Chain,
    /// Records that were read ahead, starting at `next`.
    ahead: VecDeque<(u64, Vec<u8>)>,
    next: u64,
    /// The hash of the event before `next`. It may be wrong right after a seek. That is harmless,
    /// because event `next` is then read only for its hash and is not returned.
    previous: Hash,
    /// How many records to read next. Doubles while access is sequential.
    batch: usize,
    /// Records read so far, including read-ahead. A large record counts as several.
    pub records_read: u64,
}

impl EventReader {
    /// The batch size after a seek: the requested event and its predecessor.
    const BATCH_MIN: usize = 2;

    /// Starts at the first event of `chain`.
    pub fn new(chain: Chain) -> Self {
        Self {
            ahead: VecDeque::new(),
            next: chain.state.first_seq(),
            previous: chain.state.pruned.hash,
            batch: Self::BATCH_MIN,
            records_read: 0,
            chain,
        }
    }

    /// Returns event `seq`, verified against its predecessor. An event beyond the head is reported
    /// as damaged.
    pub fn entry(&mut self, seq: u64) -> Result<Entry, AuditError> {
        self.chain.check_kept_after(seq.saturating_sub(1))?;
        self.chain.check_intact(seq.saturating_sub(1), seq)?;

        let crosses_gap = self.chain.check_intact(self.next - 1, seq).is_err();
        if seq < self.next || seq - self.next > READ_THROUGH_MAX_RECORDS || crosses_gap {
            self.seek(seq)?;
        }

        loop {
            let Some((position, record)) = self.ahead.pop_front() else {
                self.read_ahead()?;
                continue;
            };
            if position != self.next {
                return Err(self.chain.damaged(self.next, "it is missing"));
            }

            if position == seq {
                let entry = Entry::read(seq, self.previous, &record)
                    .map_err(|error| self.chain.damaged(seq, error.to_string()))?;
                self.previous = entry.hash;
                self.next = seq + 1;
                return Ok(entry);
            }

            let (hash, _) = chain::split(&record)
                .map_err(|error| self.chain.damaged(position, error.to_string()))?;
            self.previous = hash;
            self.next += 1;
        }
    }

    /// Seeks to the event before `seq`, because its hash is needed to verify `seq`. If that event
    /// was pruned, its hash comes from the state. If it was lost, the hash comes from the part of
    /// the record that survived.
    fn seek(&mut self, seq: u64) -> Result<(), AuditError> {
        self.ahead.clear();
        self.next = seq.saturating_sub(1).max(self.chain.state.first_seq());
        self.previous = self.chain.state.pruned.hash;
        self.batch = Self::BATCH_MIN;

        if let Some(gap) = self.chain.gap_at(self.next) {
            let hash = chain::stored_hash(&self.chain.remnant(self.next)?);
            self.previous = hash.ok_or(AuditError::Lost(Gap { last: seq, ..gap }))?;
            self.next = seq;
        }
        Ok(())
    }

    fn read_ahead(&mut self) -> Result<(), AuditError> {
        self.ahead = self.chain.read(self.next, self.batch)?.into();
        let weights =
            self.ahead.iter().map(|(_, record)| 1 + record.len() / AUDIT_SCAN_RECORD_BYTES);
        self.records_read += weights.sum::<usize>() as u64;
        self.batch = (self.batch * 2).min(AUDIT_CHUNK_MAX_RECORDS);
        Ok(())
    }
}
