//! Checks a whole chain against the head in the replicated state, in steps.
//!
//! The head is stored outside the journal, so a chain whose end was rewritten with new hashes
//! fails. This module does not know HTTP.

use authrai_core::{Hash, Head};

use super::source::{AuditError, Chain, EventReader};
use crate::limits::audit::AUDIT_VERIFY_TURN_RECORDS;

/// The result of checking a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    /// Number of events of the chain, according to the state.
    pub length: u64,
    /// Hash of the last event, according to the state.
    pub head_hash: Hash,
    /// The first event that is damaged, missing, or not continued by the head.
    pub first_bad_seq: Option<u64>,
}

/// A check in progress.
pub struct ChainCheck {
    reader: EventReader,
    head: Head,
    next: u64,
    last: Hash,
}

impl ChainCheck {
    /// Starts a check of all events up to `head`.
    pub fn new(chain: Chain, head: Head) -> Self {
        Self { reader: EventReader::new(chain), head, next: 1, last: Head::START.hash }
    }

    /// Checks some more events. Returns the result when the check is complete, and an error if the
    /// disk fails or the node stops.
    pub fn advance(&mut self) -> Result<Option<Verdict>, AuditError> {
        let end = self.head.seq.min(self.next + AUDIT_VERIFY_TURN_RECORDS - 1);
        while self.next <= end {
            match self.next_hash() {
                Ok(hash) => (self.next, self.last) = (self.next + 1, hash),
                Err(AuditError::Damaged { seq, .. }) => return Ok(Some(self.verdict(Some(seq)))),
                Err(error) => return Err(error),
            }
        }
        if self.next <= self.head.seq {
            return Ok(None);
        }
        let follows = self.last == self.head.hash;
        Ok(Some(self.verdict((!follows).then_some(self.head.seq.max(1)))))
    }

    fn next_hash(&mut self) -> Result<Hash, AuditError> {
        let entry = self.reader.entry(self.next)?;
        match entry.fields() {
            Ok(_) => Ok(entry.hash),
            Err(what) => Err(self.reader.chain.damaged(entry.seq, what)),
        }
    }

    fn verdict(&self, first_bad_seq: Option<u64>) -> Verdict {
        Verdict { length: self.head.seq, head_hash: self.head.hash, first_bad_seq }
    }
}
