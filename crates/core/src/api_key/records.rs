//! API keys as the state keeps them, and their ancestry.
//!
//! A key that another key created works only while its creator works, and so on up to a key that an
//! operator or the setup created. Disabling or deleting a creator changes no other record: each use
//! of a key checks its ancestors, of which [`limits::API_KEY_GENERATIONS_MAX`] allows few.

use std::sync::Arc;

use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis, Permissions,
    collections::{Found, Record, Span, Table, deref_to_table},
    id::{ApiKeyId, OrgId, Tenant},
    limits,
};

/// The secret that a rotation replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousSecret {
    /// SHA-256 of the old secret.
    pub hash: Hash,
    /// The end of the grace period, in which the old secret still authenticates.
    pub works_until: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    pub id: ApiKeyId,
    /// The organisation and environment to which the key gives access.
    pub tenant: Tenant,
    /// A name for people.
    pub name: String,
    /// The permissions, which never change.
    pub permissions: Permissions,
    /// SHA-256 of the secret.
    pub secret_hash: Hash,
    /// The secret's last four characters, for the masked form.
    pub last_four: String,
    /// The secret before the last rotation, while it still works.
    pub previous: Option<PreviousSecret>,
    /// Whether the key authenticates.
    pub enabled: bool,
    /// The time of creation.
    pub created_at: Millis,
    /// The time from which the key no longer authenticates.
    pub expires_at: Option<Millis>,
    /// The time of the last use, exact to a minute.
    pub last_used_at: Option<Millis>,
    /// The key that created this one, and can be deleted; `None` if an operator or the setup did.
    pub created_by: Option<ApiKeyId>,
}

impl ApiKey {
    /// Returns whether the key itself works at `at`, regardless of its ancestors.
    fn is_alive(&self, at: Millis) -> bool {
        self.enabled && self.expires_at.is_none_or(|end| at < end)
    }

    /// Returns whether the secret with this hash is the present one at `at`, or in its grace period.
    pub(crate) fn has_secret(&self, hash: &Hash, at: Millis) -> bool {
        self.secret_hash == *hash
            || self.previous.as_ref().is_some_and(|old| old.hash == *hash && at < old.works_until)
    }

    /// Returns whether a key of `from` can see this key: a live key sees all keys of its
    /// organisation, a test key those of the test environment.
    pub fn is_seen_from(&self, from: Tenant) -> bool {
        self.tenant == from || from == Tenant::live(self.tenant.org)
    }
}

impl Record for ApiKey {
    type Id = ApiKeyId;
    type List = Tenant;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.tenant, self.id)
    }

    fn due_at(&self) -> Option<Millis> {
        self.previous.as_ref().map(|previous| previous.works_until)
    }

    fn secrets(&self) -> [Option<Hash>; 2] {
        [Some(self.secret_hash), self.previous.as_ref().map(|previous| previous.hash)]
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, limits::API_KEY_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApiKeys {
    table: Table<ApiKey>,
    /// Keys that a restoration suspended, until an operator lifts that.
    pub suspended: OrdSet<ApiKeyId>,
}

deref_to_table!(ApiKeys, ApiKey);

impl ApiKeys {
    /// Returns the key that the secret with this hash authenticates at `at`.
    pub fn authenticate(&self, hash: &Hash, at: Millis) -> Option<&Arc<ApiKey>> {
        self.by_secret(hash).filter(|key| key.has_secret(hash, at) && self.is_alive(key, at))
    }

    /// Returns a page of the keys that a key of `tenant` sees, the newest first.
    pub fn page_seen_from(
        &self,
        tenant: Tenant,
        span: Span<ApiKeyId>,
    ) -> Found<ApiKeyId, Arc<ApiKey>> {
        let tenants = tenant.org.tenants().into_iter();
        let seen = tenants.filter(|of| *of == tenant || tenant == Tenant::live(tenant.org));
        self.page(&seen.collect::<Vec<_>>(), span)
    }

    /// Returns the ancestors of `id`, the creator first. The limit is one more than there can be.
    fn ancestors(&self, id: ApiKeyId) -> impl Iterator<Item = ApiKeyId> {
        let creator = |id: &ApiKeyId| self.get(id)?.created_by;
        std::iter::successors(creator(&id), creator).take(limits::API_KEY_GENERATIONS_MAX)
    }

    /// Returns whether the key and all its ancestors work at `at`.
    pub fn is_alive(&self, key: &ApiKey, at: Millis) -> bool {
        let mut generations = 1;
        let are_alive = self.ancestors(key.id).all(|id| {
            generations += 1;
            self.get(&id).is_some_and(|ancestor| ancestor.is_alive(at))
        });
        key.is_alive(at) && are_alive && generations <= limits::API_KEY_GENERATIONS_MAX
    }

    /// Returns whether the key or one of its ancestors is suspended.
    pub fn is_suspended(&self, id: ApiKeyId) -> bool {
        self.ancestors(id).chain([id]).any(|id| self.suspended.contains(&id))
    }

    /// Returns the earliest expiry of the key and its ancestors.
    pub(crate) fn expiry(&self, key: &ApiKey) -> Option<Millis> {
        let of_ancestors = self.ancestors(key.id).filter_map(|id| self.get(&id)?.expires_at);
        of_ancestors.chain(key.expires_at).min()
    }

    /// Returns whether `ancestor` created `id` or one of its ancestors.
    pub(crate) fn descends_from(&self, id: ApiKeyId, ancestor: ApiKeyId) -> bool {
        self.ancestors(id).any(|id| id == ancestor)
    }

    /// Returns whether the key can create keys: its line of ancestors has room for one more.
    pub(crate) fn can_create(&self, id: ApiKeyId) -> bool {
        self.ancestors(id).count() + 1 < limits::API_KEY_GENERATIONS_MAX
    }

    pub(crate) fn insert(&mut self, key: Arc<ApiKey>) {
        self.table.insert(key);
    }

    pub(crate) fn note_use(&mut self, id: ApiKeyId, at: Millis) {
        self.table.amend(&id, |key| key.last_used_at = key.last_used_at.max(Some(at)));
    }

    pub(crate) fn remove(&mut self, id: ApiKeyId) {
        self.table.remove(&id);
        self.suspended.remove(&id);
    }
}
