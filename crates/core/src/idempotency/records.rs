//! Idempotency records.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis,
    capacity::{Writer, WriterCounts},
    collections::{Counts, Expires, Expiring},
    id::OrgId,
    limits,
};

/// Identifies the request behind a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyClaim {
    /// Digest of the caller, the route and the `Idempotency-Key`.
    pub record: Hash,
    /// Digest of the request body.
    pub request: Hash,
    /// The reply's sealed secret, or empty if it has none.
    pub sealed: Vec<u8>,
}

/// A stored reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredReply {
    /// The encoded [`crate::reply::Outcome`].
    pub outcome: Vec<u8>,
    /// The sealed secret; empty if there is none.
    pub sealed: Vec<u8>,
}

impl StoredReply {
    pub(super) fn bytes(&self) -> u64 {
        (self.outcome.len() + self.sealed.len()) as u64
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyRecord {
    /// The caller's organization, or [`OrgId::SYSTEM`] for operators.
    pub org: OrgId,
    /// [`IdempotencyClaim::request`] of the command.
    pub request: Hash,
    pub reply: StoredReply,
    /// When the record expires.
    pub expires_at: Millis,
    /// The writer of the token request that the reply belongs to, if any.
    pub writer: Option<Writer>,
}

impl IdempotencyRecord {
    fn memory_bytes(&self) -> u64 {
        // Count the reply twice, because its buffer's capacity can be up to double its length.
        limits::SMALL_RECORD_MEMORY_BYTES + 2 * self.reply.bytes()
    }
}

impl Expires for IdempotencyRecord {
    fn expires_at(&self) -> Millis {
        self.expires_at
    }
}

/// All idempotency records, by [`IdempotencyClaim::record`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IdempotencyRecords {
    pub(crate) records: Expiring<Hash, Arc<IdempotencyRecord>>,
    /// Record counts per organization.
    pub(crate) counts: Counts<OrgId>,
    /// Reply bytes per organization.
    pub(crate) bytes: Counts<OrgId>,
    /// Estimated memory per organization.
    pub(crate) memory: Counts<OrgId>,
    pub(crate) writer_memory: WriterCounts,
}

impl IdempotencyRecords {
    /// Returns the record with this id, expired or not.
    pub fn get(&self, id: &Hash) -> Option<&Arc<IdempotencyRecord>> {
        self.records.get(id)
    }

    /// Returns the bytes charged to `org`'s quota.
    pub(crate) fn bytes_of(&self, org: OrgId) -> u64 {
        self.bytes.get(&org).saturating_add(self.counts.get(&org) * limits::ITEM_INDEX_BYTES)
    }

    pub(crate) fn insert(&mut self, id: Hash, record: Arc<IdempotencyRecord>) {
        self.remove(&id);

        self.counts.add(record.org, 1);
        self.bytes.add(record.org, record.reply.bytes());
        self.memory.add(record.org, record.memory_bytes());
        if let Some(writer) = record.writer {
            self.writer_memory.add(writer, record.memory_bytes());
        }
        self.records.insert(id, record);
    }

    pub(super) fn remove(&mut self, id: &Hash) {
        let Some(old) = self.records.remove(id) else { return };

        self.counts.subtract(old.org, 1);
        self.bytes.subtract(old.org, old.reply.bytes());
        self.memory.subtract(old.org, old.memory_bytes());
        if let Some(writer) = old.writer {
            self.writer_memory.subtract(writer, old.memory_bytes());
        }
    }
}
