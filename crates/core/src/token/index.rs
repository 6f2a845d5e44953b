//! All issued tokens: their records, and the order in which they expire.
//!
//! Ids ascend with time, so the tokens of a batch share a few leaves of each tree.

use std::sync::Arc;

use imbl::OrdMap;

use super::{
    LiveToken, Origin, TokenAccess, TokenDetails, TokenFingerprint, TokenLists, TokenRecord,
    kin::KinIndex,
};
use crate::{
    Hash, Millis, codec,
    collections::{Counts, Tree},
    id::{Tenant, TokenId},
    limits,
};

const LAST_ID: TokenId = TokenId::from_ulid(u128::MAX);

/// Returns the last second that has passed at `at`, in the unit of token records.
fn passed(at: Millis) -> u32 {
    u32::try_from(at / 1000).unwrap_or(u32::MAX)
}

/// All issued tokens, until a margin after their expiry.
#[derive(Debug, Clone, Default)]
pub struct Tokens {
    pub(super) records: Tree<TokenId, TokenRecord>,
    /// The accesses of all records, each with the number of its records.
    pub(super) accesses: OrdMap<Arc<TokenAccess>, u64>,
    /// The time of revocation of each token that was revoked on its own. Its descendants look it up here.
    pub(crate) revoked_at: OrdMap<TokenId, Millis>,
    /// The attempt that has consumed each token for single use.
    pub(crate) consumed: OrdMap<TokenId, Hash>,
    /// Records in the order of their expiry.
    pub(super) by_expiry: Tree<(u32, TokenId)>,
    /// The last token in that order that was removed from its list because it had expired.
    pub expired_through: (u32, TokenId),
    /// The number of records of each tenant, revoked and expired tokens included.
    pub(crate) counts: Counts<Tenant>,
    /// The tokens that derive from others, or act on behalf of a person.
    pub(super) kin: KinIndex,
    /// The live tokens of each agent.
    pub lists: TokenLists,
}

impl Tokens {
    /// Returns the record of the token with this id.
    pub fn get(&self, id: &TokenId) -> Option<&TokenRecord> {
        self.records.get(id)
    }

    /// Returns the record of the token whose text has this fingerprint. The comparison need not take
    /// constant time, because the hash does not help to find the text.
    pub fn find(&self, fingerprint: &TokenFingerprint) -> Option<&TokenRecord> {
        self.get(&fingerprint.id).filter(|record| record.hash == fingerprint.hash)
    }

    /// Returns whether an attempt has consumed the token.
    pub fn is_consumed(&self, id: TokenId) -> bool {
        self.consumed.contains_key(&id)
    }

    /// Returns the number of records, revoked and expired tokens included.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Returns every record, in the order of the ids.
    pub fn iter(&self) -> impl Iterator<Item = &TokenRecord> {
        self.records.iter().map(|(_, record)| record)
    }

    /// Returns the expired tokens that are still in a list, the earliest first.
    pub(crate) fn expired(&self, at: Millis) -> impl Iterator<Item = TokenId> {
        let until = (passed(at), LAST_ID).max(self.expired_through);
        let listed = self.by_expiry.rank(&self.expired_through)..;
        let expired =
            self.by_expiry.range(listed).skip_while(|(key, ())| **key == self.expired_through);
        expired.map_while(move |(key, ())| (*key <= until).then_some(key.1))
    }

    /// Returns the tokens whose records are no longer needed, the earliest first.
    pub(crate) fn forgettable(&self, at: Millis) -> impl Iterator<Item = TokenId> {
        // No record expires in second 0, so none is forgettable before the margin has passed once.
        let until = passed(at.saturating_sub(limits::EXPIRY_MARGIN_S * 1000));
        let records = self.by_expiry.range(0..);
        records.map_while(move |(key, ())| (*key <= (until, LAST_ID)).then_some(key.1))
    }

    /// Inserts a record, or changes the state of the token in it.
    pub(crate) fn insert(&mut self, tenant: Tenant, hash: Hash, live: LiveToken) {
        if let Some(record) = self.records.get_mut(&live.id) {
            record.live = live;
            return;
        }
        self.records.insert(live.id, TokenRecord::new(hash, live));
        self.by_expiry.insert((live.expires_at, live.id), ());
        self.counts.add(tenant, 1);
    }

    /// Adds the details of a live token to its record, and lists the token.
    pub(crate) fn list(&mut self, tenant: Tenant, details: &TokenDetails) {
        let Some(record) = self.records.get_mut(&details.id) else { return };
        if record.access.is_none() {
            record.issued_at = u32::try_from(details.issued_at).unwrap_or(u32::MAX);
            record.access = Some(Self::intern(&mut self.accesses, details));
            record.intent.clone_from(&details.intent);
        }
        self.lists.insert(tenant, record.live, record.origin.as_deref(), bytes_of(record));
    }

    /// Sets the origin of a token that is not listed yet.
    pub(crate) fn set_origin(&mut self, tenant: Tenant, id: TokenId, origin: Arc<Origin>) {
        if let Some(record) = self.records.get_mut(&id) {
            self.kin.insert(tenant, id, &origin);
            record.origin = Some(origin);
        }
    }

    /// Returns the shared access of a new record.
    fn intern(
        known: &mut OrdMap<Arc<TokenAccess>, u64>,
        details: &TokenDetails,
    ) -> Arc<TokenAccess> {
        let access = Arc::new(TokenAccess {
            target_service: Arc::clone(&details.target_service),
            scope: Arc::clone(&details.scope),
        });
        let (shared, records) = match known.get_key_value(&access) {
            Some((shared, records)) => (Arc::clone(shared), *records),
            None => (access, 0),
        };
        known.insert(Arc::clone(&shared), records + 1);
        shared
    }

    pub(crate) fn revoke(&mut self, tenant: Tenant, id: TokenId, at: Millis) {
        self.unlist(tenant, id);
        if let Some(record) = self.records.get_mut(&id) {
            record.live.revoked = true;
            self.revoked_at.insert(id, at);
        }
    }

    /// Removes an expired token from its list; its record stays.
    pub(crate) fn expire(&mut self, tenant: Tenant, id: TokenId) {
        self.unlist(tenant, id);
        if let Some(record) = self.records.get(&id) {
            self.expired_through = self.expired_through.max((record.live.expires_at, id));
        }
    }

    pub(crate) fn remove(&mut self, tenant: Tenant, id: TokenId) {
        self.unlist(tenant, id);
        let Some(TokenRecord { live, access, origin, .. }) = self.records.remove(&id) else {
            return;
        };
        if let Some(origin) = origin {
            self.kin.remove(tenant, id, &origin);
        }
        self.revoked_at.remove(&id);
        self.consumed.remove(&id);
        self.by_expiry.remove(&(live.expires_at, id));
        self.counts.subtract(tenant, 1);
        if let Some(access) = access {
            match self.accesses.get(&access) {
                Some(records @ 2..) => self.accesses.insert(access, records - 1),
                _ => self.accesses.remove(&access),
            };
        }
    }

    pub(super) fn unlist(&mut self, tenant: Tenant, id: TokenId) {
        let Some(record) = self.records.get(&id) else { return };
        if self.lists.contains(&record.live) {
            self.lists.remove(tenant, record.live, record.origin.as_deref(), bytes_of(record));
        }
    }
}

/// Compares the tokens. A record that is in no list can have an access or not.
impl PartialEq for Tokens {
    fn eq(&self, other: &Self) -> bool {
        let state = |record: &TokenRecord| (record.hash, record.live);
        self.iter().map(state).eq(other.iter().map(state))
            && self.revoked_at == other.revoked_at
            && self.consumed == other.consumed
            && self.expired_through == other.expired_through
            && self.counts == other.counts
            && self.lists == other.lists
    }
}

impl Eq for Tokens {}

/// Returns the bytes that a live token counts towards its tenant's quota.
pub(super) fn bytes_of(token: &TokenRecord) -> u64 {
    let of_origin = |origin| codec::encoded_len(origin) as u64 + limits::ITEM_INDEX_BYTES;
    let texts = codec::encoded_len(&(&token.access, &token.intent)) as u64;
    let own = limits::TOKEN_FIXED_BYTES + texts + limits::ITEM_INDEX_BYTES;
    own + token.origin.as_ref().map_or(0, of_origin)
}
