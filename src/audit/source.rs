//! Reads the records of the audit log from the journal of this node.
//!
//! [`EventReader`] converts records into checked entries and reads ahead for sequential access. All
//! code reads the log through it, so a damaged record always causes an error and is never skipped.
//! This module does not know filters, formats or HTTP.

use std::{collections::VecDeque, sync::Arc};

use authrai_cluster::{Journal, JournalError};
use authrai_core::{
    Hash,
    audit::chain::{self, ChainError},
    id::Tenant,
};

use super::record::Entry;
use crate::{
    fair::Full,
    limits::audit::{AUDIT_CHUNK_MAX_BYTES, AUDIT_CHUNK_MAX_RECORDS},
};

/// Records with their positions.
pub type RecordsRead = Result<Vec<(u64, Vec<u8>)>, JournalError>;
/// Positions of records.
pub type Positions = Result<Vec<u64>, JournalError>;

/// Chains of records with posting lists, as in the journal. Positions count from 1.
pub trait Records: Send + Sync {
    /// Position of the last record; 0 when there is none.
    fn head(&self, chain: &[u8]) -> u64;
    /// Returns records from position `from` on: at least one if it exists, and no further record
    /// once `max_bytes` is reached.
    fn read(&self, chain: &[u8], from: u64, max_records: usize, max_bytes: usize) -> RecordsRead;
    /// Number of records with this tag.
    fn count(&self, chain: &[u8], tag: &[u8]) -> Result<u64, JournalError>;
    /// Ascending positions after `after` of the records with this tag, without the first `skip`.
    fn seqs(&self, chain: &[u8], tag: &[u8], after: u64, skip: u64, limit: usize) -> Positions;
}

impl Records for Journal {
    fn head(&self, chain: &[u8]) -> u64 {
        Journal::head(self, chain)
    }

    fn read(&self, chain: &[u8], from: u64, max_records: usize, max_bytes: usize) -> RecordsRead {
        Journal::read(self, chain, from, max_records, max_bytes)
    }

    fn count(&self, chain: &[u8], tag: &[u8]) -> Result<u64, JournalError> {
        Journal::count(self, chain, tag)
    }

    fn seqs(&self, chain: &[u8], tag: &[u8], after: u64, skip: u64, limit: usize) -> Positions {
        Journal::seqs(self, chain, tag, after, skip, limit)
    }
}

/// Why the audit log could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuditError {
    /// An event is damaged or missing. 0 means the index of the chain.
    #[error("event {seq} of the {} chain of {} is damaged: {what}", chain.environment, chain.org)]
    Damaged {
        /// The damaged chain.
        chain: Tenant,
        /// Sequence number of the event.
        seq: u64,
        /// A description of the damage.
        what: String,
    },
    /// The disk failed.
    #[error("the disk failed while the audit log was read: {0}")]
    Disk(String),
    /// The node is shutting down.
    #[error("the node is shutting down")]
    Closed,
    /// Too many requests are waiting for the audit log.
    #[error("too many requests are reading the audit log: {0}")]
    Busy(Full),
}

/// One chain of the journal.
#[derive(Clone)]
pub struct Chain {
    records: Arc<dyn Records>,
    tenant: Tenant,
    key: Vec<u8>,
}

impl Chain {
    /// Opens the chain of `tenant`.
    pub fn new(records: Arc<dyn Records>, tenant: Tenant) -> Self {
        Self { records, tenant, key: tenant.chain_key() }
    }

    /// Position of the last event; 0 when there is none.
    pub fn head(&self) -> u64 {
        self.records.head(&self.key)
    }

    /// See [`Records::count`].
    pub fn count(&self, tag: &[u8]) -> Result<u64, AuditError> {
        self.records.count(&self.key, tag).map_err(|error| self.error(error))
    }

    /// See [`Records::seqs`].
    pub fn seqs(
        &self,
        tag: &[u8],
        after: u64,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<u64>, AuditError> {
        let seqs = self.records.seqs(&self.key, tag, after, skip, limit);
        seqs.map_err(|error| self.error(error))
    }

    fn error(&self, error: JournalError) -> AuditError {
        match error {
            JournalError::Damaged { seq: 0, .. } => {
                self.damaged(0, "the index of the chain cannot be read")
            }
            JournalError::Damaged { seq, .. } => self.damaged(seq, "the journal cannot read it"),
            JournalError::Disk { detail } => AuditError::Disk(detail),
            JournalError::Closed => AuditError::Closed,
        }
    }

    /// Returns the error for a damaged event.
    pub fn damaged(&self, seq: u64, what: impl Into<String>) -> AuditError {
        AuditError::Damaged { chain: self.tenant, seq, what: what.into() }
    }
}

/// Longest gap that is read through instead of skipped. The journal stores many records in one row,
/// so nearby records cost no extra read.
const READ_THROUGH_MAX_RECORDS: u64 = 32;

/// Reads the events of one chain. Ascending order is the fastest.
pub struct EventReader {
    pub chain: Chain,
    /// Records that were read ahead, starting at `next`.
    ahead: VecDeque<(u64, Vec<u8>)>,
    next: u64,
    /// Hash of the event before `next`. Zeros after a jump, when that event is not returned.
    previous: Hash,
    /// Number of records of the next read. Doubles while access is sequential.
    batch: usize,
    /// Number of records read so far, including those read ahead.
    pub records_read: u64,
}

impl EventReader {
    /// Number of records of a read after a jump: the requested event and the one before.
    const BATCH_MIN: usize = 2;

    /// Starts at the first event of `chain`.
    pub fn new(chain: Chain) -> Self {
        let batch = Self::BATCH_MIN;
        Self { chain, ahead: VecDeque::new(), next: 1, previous: [0; 32], batch, records_read: 0 }
    }

    /// Returns the event at `seq`, checked against its predecessor. An event beyond the head is
    /// reported as damaged.
    pub fn entry(&mut self, seq: u64) -> Result<Entry, AuditError> {
        if seq < self.next || seq - self.next > READ_THROUGH_MAX_RECORDS {
            self.seek(seq);
        }
        loop {
            let Some((found, record)) = self.ahead.pop_front() else {
                self.read_ahead()?;
                continue;
            };
            if found != self.next {
                return Err(self.chain.damaged(self.next, "it is missing"));
            }
            let damaged = |broken: ChainError| self.chain.damaged(found, broken.to_string());
            if found == seq {
                let entry = Entry::read(seq, self.previous, &record).map_err(damaged)?;
                (self.next, self.previous) = (seq + 1, entry.hash);
                return Ok(entry);
            }
            self.previous = chain::split(&record).map_err(damaged)?.0;
            self.next += 1;
        }
    }

    /// Continues one event before `seq`, whose hash `seq` must continue.
    fn seek(&mut self, seq: u64) {
        self.ahead.clear();
        self.next = seq.saturating_sub(1).max(1);
        self.previous = [0; 32];
        self.batch = Self::BATCH_MIN;
    }

    fn read_ahead(&mut self) -> Result<(), AuditError> {
        let Chain { records, key, .. } = &self.chain;
        let read = records.read(key, self.next, self.batch, AUDIT_CHUNK_MAX_BYTES);
        self.ahead = read.map_err(|error| self.chain.error(error))?.into();
        self.records_read += self.ahead.len() as u64;
        if self.ahead.is_empty() {
            return Err(self.chain.damaged(self.next, "it is missing"));
        }
        self.batch = (self.batch * 2).min(AUDIT_CHUNK_MAX_RECORDS);
        Ok(())
    }
}
