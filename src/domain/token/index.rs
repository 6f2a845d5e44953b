//! All issued tokens: records by the hash of their bytes and by id, and the order in which they
//! expire.

use std::sync::Arc;

use imbl::OrdMap;

use super::{Grant, IssuedToken, LiveToken, Origin, TokenDetails, TokenLists, kin::KinIndex};
use crate::{
    codec,
    domain::{
        Hash, Millis, SigningKeyId, Tenant, TokenId,
        collections::{Counts, Tree},
    },
    limits,
};

const LAST_HASH: Hash = [u8::MAX; 32];

/// Returns the last second that has passed at `at`, in the unit of token records.
fn passed(at: Millis) -> u32 {
    u32::try_from(at / 1000).unwrap_or(u32::MAX)
}

/// All issued tokens, until a margin after their expiry.
#[derive(Debug, Clone, Default)]
pub struct Tokens {
    pub(super) records: Tree<Hash, IssuedToken>,
    pub(super) hashes: Tree<TokenId, Hash>,
    /// The grants of all records, each with the number of its records.
    pub(super) grants: OrdMap<Arc<Grant>, u64>,
    /// The time of revocation of each token that was revoked on its own.
    pub(crate) revoked_at: OrdMap<TokenId, Millis>,
    /// Records in the order of their expiry.
    pub(super) by_expiry: Tree<(u32, Hash)>,
    /// The last token in that order that was removed from its list because it had expired.
    pub(crate) expired_through: (u32, Hash),
    /// The number of records of each tenant, revoked and expired tokens included.
    pub(in crate::domain) counts: Counts<Tenant>,
    /// The tokens that derive from others, or act on behalf of a person.
    pub(super) kin: KinIndex,
    /// The live tokens of each agent.
    pub lists: TokenLists,
}

impl Tokens {
    /// Returns the record of the token whose bytes have this hash.
    pub fn issued(&self, hash: &Hash) -> Option<&IssuedToken> {
        self.records.get(hash)
    }

    /// Returns the state of the token whose bytes have this hash.
    pub fn get(&self, hash: &Hash) -> Option<&LiveToken> {
        self.issued(hash).map(|record| &record.live)
    }

    /// Returns the state of the token with this id, and the hash of its bytes.
    pub fn by_id(&self, id: &TokenId) -> Option<(&Hash, &LiveToken)> {
        let hash = self.hashes.get(id)?;
        Some((hash, self.get(hash)?))
    }

    /// Returns the number of records, revoked and expired tokens included.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Returns every token, in the order of the hashes.
    pub fn iter(&self) -> impl Iterator<Item = (&Hash, &LiveToken)> {
        self.records.iter().map(|(hash, record)| (hash, &record.live))
    }

    /// Returns the expired tokens that are still in a list, the earliest first.
    pub(in crate::domain) fn expired(&self, at: Millis) -> impl Iterator<Item = Hash> {
        let until = (passed(at), LAST_HASH).max(self.expired_through);
        let listed = self.by_expiry.rank(&self.expired_through)..;
        let expired =
            self.by_expiry.range(listed).skip_while(|(key, ())| **key == self.expired_through);
        expired.map_while(move |(key, ())| (*key <= until).then_some(key.1))
    }

    /// Returns the tokens whose records are no longer needed, the earliest first.
    pub(in crate::domain) fn forgettable(&self, at: Millis) -> impl Iterator<Item = Hash> {
        // No record expires in second 0, so none is forgettable before the margin has passed once.
        let until = passed(at.saturating_sub(limits::EXPIRY_MARGIN_S * 1000));
        let records = self.by_expiry.range(0..);
        records.map_while(move |(key, ())| (*key <= (until, LAST_HASH)).then_some(key.1))
    }

    /// Inserts a record, or changes the state of the token in it.
    pub(in crate::domain) fn insert(&mut self, tenant: Tenant, hash: Hash, live: LiveToken) {
        if let Some(record) = self.records.get_mut(&hash) {
            record.live = live;
            return;
        }
        let record = IssuedToken { live, issued_at: 0, grant: None, intent: None, origin: None };
        self.records.insert(hash, record);
        self.hashes.insert(live.id, hash);
        self.by_expiry.insert((live.expires_at, hash), ());
        self.counts.add(tenant, 1);
    }

    /// Adds the details of a live token to its record, and lists the token.
    pub(in crate::domain) fn list(&mut self, tenant: Tenant, details: &TokenDetails) {
        let Some(record) = self.records.get(&details.hash) else { return };
        let live = record.live;
        if record.grant.is_none() {
            let grant = self.intern(details);
            if let Some(record) = self.records.get_mut(&details.hash) {
                record.issued_at = u32::try_from(details.issued_at).unwrap_or(u32::MAX);
                record.grant = Some(grant);
                record.intent.clone_from(&details.intent);
            }
        }
        let origin = self.records.get(&details.hash).and_then(|record| record.origin.as_deref());
        let bytes = bytes_of(details, origin);
        self.lists.insert(tenant, live, origin, bytes);
    }

    /// Sets the origin of a token that is not listed yet.
    pub(in crate::domain) fn set_origin(
        &mut self,
        tenant: Tenant,
        hash: &Hash,
        origin: Arc<Origin>,
    ) {
        if let Some(record) = self.records.get_mut(hash) {
            self.kin.insert(tenant, record.live.id, &origin);
            record.origin = Some(origin);
        }
    }

    /// Returns the shared grant of a new record.
    fn intern(&mut self, details: &TokenDetails) -> Arc<Grant> {
        let grant = Arc::new(Grant {
            target_service: Arc::clone(&details.target_service),
            scope: Arc::clone(&details.scope),
        });
        let (shared, records) = match self.grants.get_key_value(&grant) {
            Some((shared, records)) => (Arc::clone(shared), *records),
            None => (grant, 0),
        };
        self.grants.insert(Arc::clone(&shared), records + 1);
        shared
    }

    pub(in crate::domain) fn revoke(&mut self, tenant: Tenant, hash: &Hash, at: Millis) {
        self.unlist(tenant, hash);
        if let Some(record) = self.records.get_mut(hash) {
            record.live.revoked = true;
            self.revoked_at.insert(record.live.id, at);
        }
    }

    /// Removes an expired token from its list; its record stays.
    pub(in crate::domain) fn expire(&mut self, tenant: Tenant, hash: Hash) {
        self.unlist(tenant, &hash);
        if let Some(record) = self.records.get(&hash) {
            self.expired_through = self.expired_through.max((record.live.expires_at, hash));
        }
    }

    pub(in crate::domain) fn remove(&mut self, tenant: Tenant, hash: &Hash) {
        self.unlist(tenant, hash);
        let Some(IssuedToken { live, grant, origin, .. }) = self.records.remove(hash) else {
            return;
        };
        if let Some(origin) = origin {
            self.kin.remove(tenant, live.id, &origin);
        }
        self.hashes.remove(&live.id);
        self.revoked_at.remove(&live.id);
        self.by_expiry.remove(&(live.expires_at, *hash));
        self.counts.subtract(tenant, 1);
        if let Some(grant) = grant {
            match self.grants.get(&grant) {
                Some(records @ 2..) => self.grants.insert(grant, records - 1),
                _ => self.grants.remove(&grant),
            };
        }
    }

    pub(super) fn unlist(&mut self, tenant: Tenant, hash: &Hash) {
        let Some(record) = self.records.get(hash) else { return };
        if self.lists.contains(&record.live)
            // The length of the stored form does not depend on the signing key.
            && let Some(details) = record.details(*hash, SigningKeyId([0; 16]))
        {
            let origin = record.origin.as_deref();
            self.lists.remove(tenant, record.live, origin, bytes_of(&details, origin));
        }
    }
}

/// Compares the tokens. A record that is in no list can have a grant or not.
impl PartialEq for Tokens {
    fn eq(&self, other: &Self) -> bool {
        let live_eq = self.iter().eq(other.iter());
        live_eq
            && self.revoked_at == other.revoked_at
            && self.expired_through == other.expired_through
            && self.counts == other.counts
            && self.lists == other.lists
    }
}

impl Eq for Tokens {}

/// Returns the bytes that a live token counts towards its tenant's quota.
pub(super) fn bytes_of(token: &TokenDetails, origin: Option<&Origin>) -> u64 {
    let of_origin = origin.map_or(0, |it| codec::encoded_len(it) as u64 + limits::ITEM_INDEX_BYTES);
    codec::encoded_len(token) as u64 + limits::ITEM_INDEX_BYTES + of_origin
}
