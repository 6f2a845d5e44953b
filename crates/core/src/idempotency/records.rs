//! Idempotency records.

use std::sync::Arc;

use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis, Party,
    capacity::{RequestMemory, Writer},
    codec::stored_enum,
    collections::{Counts, Tree},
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
    #[serde(with = "authrai_codec::bytes")]
    pub sealed: Vec<u8>,
}

/// A stored reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredReply {
    /// The encoded [`crate::reply::Outcome`].
    #[serde(with = "authrai_codec::bytes")]
    pub outcome: Vec<u8>,
    /// The sealed secret; empty if there is none.
    #[serde(with = "authrai_codec::bytes")]
    pub sealed: Vec<u8>,
}

stored_enum! {
    /// What a stored reply counts toward.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ReplyCharge {
        /// This writer's share, like the token in the reply.
        1 => Writer(Writer),
        /// The organization's objects.
        2 => Objects,
        /// The organization's reserve, because this caller's urgent command found no other room.
        /// All operators count as one caller.
        3 => Reserve(Option<Party>),
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyRecord {
    /// [`IdempotencyClaim::record`] of the command.
    pub id: Hash,
    /// The caller's organization, or [`OrgId::SYSTEM`] for operators.
    pub org: OrgId,
    /// [`IdempotencyClaim::request`] of the command.
    pub request: Hash,
    pub reply: StoredReply,
    pub stored_at: Millis,
    pub expires_at: Millis,
    pub charge: ReplyCharge,
}

/// A record's expiry and the time at which it was stored. The second keeps a log entry's records
/// next to each other, so that inserting them copies few nodes.
type Times = (Millis, Millis);
type ExpiryKey = (Times, Hash);

impl IdempotencyRecord {
    /// Returns the size charged to the organization's storage quota.
    fn quota_bytes(&self) -> u64 {
        (self.reply.outcome.len() + self.reply.sealed.len()) as u64 + limits::ITEM_INDEX_BYTES
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        // The allocator rounds sizes up by as much as a quarter.
        let variable = (self.reply.outcome.len() + self.reply.sealed.len()) as u64 * 5 / 4;
        limits::SMALL_RECORD_MEMORY_BYTES + variable
    }
}

/// All idempotency records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IdempotencyRecords {
    by_expiry: Tree<ExpiryKey, (ExpiryKey, Arc<IdempotencyRecord>)>,
    /// Ids are random, so every insertion copies a leaf. Plain values keep that cheap.
    times: Tree<Hash, (Hash, Times)>,
    /// The records in each organization's reserve, oldest first.
    reserved: OrdSet<(OrgId, Millis, Hash)>,
    /// The size charged to each organization's storage quota.
    pub(crate) bytes: Counts<OrgId>,
    /// Estimated memory of the replies that are charged to objects.
    pub(crate) object_memory: Counts<OrgId>,
    /// Estimated memory of the replies that are charged to writers.
    pub(crate) request_memory: RequestMemory,
}

impl IdempotencyRecords {
    /// Returns the record with this id, expired or not.
    pub fn get(&self, id: &Hash) -> Option<&Arc<IdempotencyRecord>> {
        let (_, times) = self.times.get(id)?;
        self.by_expiry.get(&(*times, *id)).map(|(_, record)| record)
    }

    /// Iterates over all records in expiry order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<IdempotencyRecord>> {
        self.by_expiry.iter().map(|(_, record)| record)
    }

    /// Returns the ids of the records that have expired by `at`.
    pub(crate) fn expired(&self, at: Millis) -> impl Iterator<Item = Hash> {
        self.iter().take_while(move |record| record.expires_at <= at).map(|record| record.id)
    }

    /// Iterates over the records in `org`'s reserve, oldest first.
    pub(super) fn reserved(&self, org: OrgId) -> impl Iterator<Item = &Arc<IdempotencyRecord>> {
        let of_org = (org, 0, [0; 32])..=(org, Millis::MAX, [u8::MAX; 32]);
        self.reserved.range(of_org).filter_map(|(.., id)| self.get(id))
    }

    pub(crate) fn insert(&mut self, record: Arc<IdempotencyRecord>) {
        let IdempotencyRecord { id, org, stored_at, expires_at, .. } = *record;
        let times = (expires_at, stored_at);
        if let Some((_, old_times)) = self.times.insert((id, times)) {
            self.release(&(old_times, id));
        }

        match record.charge {
            ReplyCharge::Writer(writer) => {
                self.bytes.add(org, record.quota_bytes());
                self.request_memory.add(org, writer, record.memory_bytes());
            }
            ReplyCharge::Objects => {
                self.bytes.add(org, record.quota_bytes());
                self.object_memory.add(org, record.memory_bytes());
            }
            ReplyCharge::Reserve(_) => {
                self.reserved.insert((org, stored_at, id));
            }
        }

        self.by_expiry.insert(((times, id), record));
    }

    pub(super) fn remove(&mut self, id: &Hash) {
        let Some((_, times)) = self.times.remove(id) else { return };
        self.release(&(times, *id));
    }

    /// Removes a record from everything but `times`.
    fn release(&mut self, key: &ExpiryKey) {
        let Some((_, old)) = self.by_expiry.remove(key) else { return };

        match old.charge {
            ReplyCharge::Writer(writer) => {
                self.bytes.subtract(&old.org, old.quota_bytes());
                self.request_memory.subtract(old.org, writer, old.memory_bytes());
            }
            ReplyCharge::Objects => {
                self.bytes.subtract(&old.org, old.quota_bytes());
                self.object_memory.subtract(&old.org, old.memory_bytes());
            }
            ReplyCharge::Reserve(_) => {
                self.reserved.remove(&(old.org, old.stored_at, old.id));
            }
        }
    }
}
