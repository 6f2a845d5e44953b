//! The token index: all issued tokens' records and their expiry order.
//!
//! Ids increase over time, so a batch of tokens touches only a few leaves of each tree.

use std::sync::Arc;

use imbl::OrdMap;

use super::{
    LiveToken, TokenAccess, TokenCharge, TokenContext, TokenDetails, TokenFingerprint, TokenLists,
    TokenRecord,
};
use crate::{
    Millis,
    capacity::{RequestMemory, Writer},
    collections::{Counts, Tree},
    id::{PersonId, Tenant, TokenId},
    limits,
    token::relations::RelationIndex,
};

const LAST_ID: TokenId = TokenId::from_ulid(u128::MAX);

/// Converts `at` to the whole seconds used in token records.
fn to_seconds(at: Millis) -> u32 {
    u32::try_from(at / 1000).unwrap_or(u32::MAX)
}

/// All issued tokens, kept until shortly after they expire.
#[derive(Debug, Clone, Default)]
pub struct Tokens {
    pub(crate) records: Tree<TokenId, TokenRecord>,
    /// Interned accesses, with reference counts.
    pub(super) accesses: OrdMap<Arc<TokenAccess>, u64>,
    /// When each individually revoked token was revoked. Descendants look up their ancestors here.
    pub(crate) revoked_at: OrdMap<TokenId, Millis>,
    /// Records in expiry order.
    pub(crate) by_expiry: Tree<(u32, TokenId)>,
    /// The last entry in `by_expiry` that has been unlisted because it expired.
    pub expired_through: (u32, TokenId),
    /// Record counts per tenant, including revoked and expired tokens.
    pub(crate) counts: Counts<Tenant>,
    pub(crate) memory: RequestMemory,
    /// [`TokenCharge::person`] of the tokens that have one. In the records, it would enlarge all.
    pub(super) charged_people: Tree<TokenId, (TokenId, PersonId)>,
    /// Derived and on-behalf-of tokens.
    pub(super) relations: RelationIndex,
    /// Each agent's live tokens.
    pub lists: TokenLists,
}

impl Tokens {
    /// Returns the record of the token with this id.
    pub fn get(&self, id: &TokenId) -> Option<&TokenRecord> {
        self.records.get(id)
    }

    /// Looks up a token by fingerprint. The comparison need not be constant-time, because the hash
    /// does not help recover the token.
    pub fn find(&self, fingerprint: &TokenFingerprint) -> Option<&TokenRecord> {
        self.get(&fingerprint.id).filter(|record| record.hash == fingerprint.hash)
    }

    /// Returns the person who is charged for a token along with its agent.
    pub(crate) fn charged_person(&self, id: &TokenId) -> Option<PersonId> {
        self.charged_people.get(id).map(|(_, person)| *person)
    }

    /// Counts all records, including revoked and expired tokens.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Iterates over all records in id order.
    pub fn iter(&self) -> impl Iterator<Item = &TokenRecord> {
        self.records.iter()
    }

    /// Iterates over each record's expiry and id, earliest first.
    pub(crate) fn in_expiry_order(&self) -> impl Iterator<Item = (u32, TokenId)> {
        self.by_expiry.iter().copied()
    }

    /// Returns expired tokens that are still listed, earliest first.
    pub(crate) fn expired(&self, at: Millis) -> impl Iterator<Item = TokenId> {
        let until = (to_seconds(at), LAST_ID).max(self.expired_through);
        let start = self.by_expiry.rank(&self.expired_through);

        self.by_expiry
            .range(start..)
            .copied()
            .skip_while(|key| *key == self.expired_through)
            .take_while(move |key| *key <= until)
            .map(|(_, id)| id)
    }

    /// Returns the tokens whose records can be removed, earliest first.
    pub(crate) fn removable(&self, at: Millis) -> impl Iterator<Item = TokenId> {
        // No record expires at second 0, so saturating to 0 selects nothing.
        let until = to_seconds(at.saturating_sub(limits::EXPIRY_MARGIN_S * 1000));

        self.in_expiry_order()
            .take_while(move |(expires_at, _)| *expires_at <= until)
            .map(|(_, id)| id)
    }

    /// Adds the record of a new token, and lists it.
    pub(crate) fn issue(
        &mut self,
        tenant: Tenant,
        live: LiveToken,
        details: &TokenDetails,
        access: TokenAccess,
        context: Option<&Arc<TokenContext>>,
    ) {
        if self.records.contains(&live.id) {
            return;
        }

        let charge = TokenCharge::new(&access, details.intent.as_deref(), context.map(Arc::as_ref));
        self.memory.add(tenant.org, Writer::new(live.agent, charge.person), charge.bytes.into());
        self.counts.add(tenant, 1);
        if let Some(person) = charge.person {
            self.charged_people.insert((live.id, person));
        }
        if let Some(context) = context {
            self.relations.insert(tenant, live.id, context);
        }

        let record = TokenRecord {
            live,
            hash: details.hash,
            issued_at: u32::try_from(details.issued_at).unwrap_or(u32::MAX),
            access: Some(self.intern(access)),
            intent: details.intent.clone(),
            context: context.cloned(),
            charged_bytes: charge.bytes,
        };
        self.lists.insert(tenant, &record);
        self.by_expiry.insert((live.expires_at, live.id));
        self.records.insert(record);
    }

    /// Sets a token's context. That changes the bytes charged for it, so it is listed anew.
    pub(super) fn set_context(&mut self, tenant: Tenant, id: TokenId, context: Arc<TokenContext>) {
        self.unlist(tenant, id);
        if let Some(record) = self.records.get_mut(&id).filter(|record| record.access.is_some()) {
            self.relations.insert(tenant, id, &context);
            record.context = Some(context);
            self.lists.insert(tenant, record);
        }
    }

    /// Interns a new record's access.
    fn intern(&mut self, access: TokenAccess) -> Arc<TokenAccess> {
        if let Some((shared, records)) = self.accesses.get_key_value_mut(&access) {
            *records += 1;
            return Arc::clone(shared);
        }

        let shared = Arc::new(access);
        self.accesses.insert(Arc::clone(&shared), 1);
        shared
    }

    pub(crate) fn revoke(&mut self, tenant: Tenant, id: TokenId, at: Millis) {
        self.unlist(tenant, id);
        if let Some(record) = self.records.get_mut(&id) {
            record.live.revoked = true;
            self.revoked_at.insert(id, at);
        }
    }

    /// Unlists an expired token but keeps its record.
    pub(crate) fn expire(&mut self, tenant: Tenant, id: TokenId) {
        self.unlist(tenant, id);
        if let Some(record) = self.records.get(&id) {
            self.expired_through = self.expired_through.max((record.live.expires_at, id));
        }
    }

    pub(crate) fn remove(&mut self, tenant: Tenant, id: TokenId) {
        self.unlist(tenant, id);
        let Some(TokenRecord { live, access, context, charged_bytes, .. }) =
            self.records.remove(&id)
        else {
            return;
        };

        if let Some(context) = context {
            self.relations.remove(tenant, id, &context);
        }
        self.revoked_at.remove(&id);
        self.by_expiry.remove(&(live.expires_at, id));

        self.counts.subtract(&tenant, 1);
        let person = self.charged_people.remove(&id).map(|(_, person)| person);
        self.memory.subtract(tenant.org, Writer::new(live.agent, person), charged_bytes.into());

        // Release the interned access once no record refers to it.
        let Some(access) = access else { return };
        match self.accesses.get_mut(&access) {
            Some(records) if *records > 1 => *records -= 1,
            Some(_) | None => {
                self.accesses.remove(&access);
            }
        }
    }

    fn unlist(&mut self, tenant: Tenant, id: TokenId) {
        let Some(record) = self.records.get(&id) else { return };
        if self.lists.contains(&record.live) {
            self.lists.remove(tenant, record);
        }
    }
}

/// Does not compare the records' `access`, which replicas may or may not keep for unlisted tokens.
impl PartialEq for Tokens {
    fn eq(&self, other: &Self) -> bool {
        let ours = self.iter().map(|record| (record.hash, record.live));
        let theirs = other.iter().map(|record| (record.hash, record.live));

        ours.eq(theirs)
            && self.revoked_at == other.revoked_at
            && self.expired_through == other.expired_through
            && self.counts == other.counts
            && self.memory == other.memory
            && self.charged_people == other.charged_people
            && self.lists == other.lists
    }
}

impl Eq for Tokens {}
