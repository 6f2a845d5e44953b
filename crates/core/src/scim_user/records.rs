//! SCIM user records.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis,
    codec::{self, stored_tags},
    collections::{Record, Table, deref_to_table},
    id::{OrgId, ProviderId, ScimUserId},
    limits,
};

stored_tags! {
    /// Whether a SCIM user's person may sign in.
    pub enum ScimStatus {
        1 => Active = "active",
        2 => Inactive = "inactive",
        /// The user was deleted before its first sign-in. Only the link remains, to block sign-in.
        3 => Deleted = "deleted",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScimUser {
    pub id: ScimUserId,
    pub org: OrgId,
    pub provider: ProviderId,
    pub user_name: String,
    pub external_id: Option<String>,
    /// The [`crate::person::ProviderLink::mac`] of its person, who need not exist yet.
    pub link: Option<Hash>,
    pub status: ScimStatus,
    /// Whether this user has lifted a suspension of its current person.
    pub has_reactivated: bool,
    /// All other attributes, as a JSON object that is opaque to the core.
    pub attributes: String,
    /// Incremented on every change.
    pub version: u64,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// An attribute that uniquely identifies a user within a provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScimKey {
    /// Lowercased, because it is case-insensitive (RFC 7643, section 4.1.1).
    UserName(String),
    ExternalId(String),
}

impl ScimKey {
    /// Returns the case-insensitive key for a `userName`.
    pub fn user_name(name: &str) -> Self {
        Self::UserName(name.to_lowercase())
    }
}

impl ScimUser {
    /// Returns the user's lookup keys.
    pub(crate) fn keys(&self) -> impl Iterator<Item = ScimKey> + use<> {
        let name =
            (self.status != ScimStatus::Deleted).then(|| ScimKey::user_name(&self.user_name));
        name.into_iter().chain(self.external_id.clone().map(ScimKey::ExternalId))
    }
}

impl Record for ScimUser {
    type Id = ScimUserId;
    type List = (ProviderId, ScimStatus);

    fn place(&self) -> (Self::List, Self::Id) {
        ((self.provider, self.status), self.id)
    }

    fn secrets(&self) -> [Option<Hash>; 2] {
        [self.link, None]
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.org, codec::encoded_len(self) as u64 + 2 * limits::ITEM_INDEX_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScimUsers {
    table: Table<ScimUser>,
    by_key: OrdMap<(ProviderId, ScimKey), ScimUserId>,
    /// Deleted providers that still have users. Later ticks remove those users.
    orphaned: OrdSet<ProviderId>,
}

deref_to_table!(ScimUsers, ScimUser);

impl ScimUsers {
    /// Returns the user of `provider` with this id, unless it is deleted.
    pub fn of(&self, provider: ProviderId, id: ScimUserId) -> Option<&Arc<ScimUser>> {
        self.get(&id).filter(|user| user.provider == provider && user.status != ScimStatus::Deleted)
    }

    /// Returns the user of `provider` with this attribute.
    pub fn with(&self, provider: ProviderId, key: ScimKey) -> Option<&Arc<ScimUser>> {
        self.get(self.by_key.get(&(provider, key))?)
    }

    /// Returns the user of `provider` with this link, deleted or not.
    pub fn linked(&self, provider: ProviderId, link: &Hash) -> Option<&Arc<ScimUser>> {
        self.by_secret(link).filter(|user| user.provider == provider)
    }

    /// Returns whether the provider has deactivated or deleted the user with this link.
    pub(crate) fn blocks(&self, provider: ProviderId, link: &Hash) -> bool {
        self.linked(provider, link).is_some_and(|user| user.status != ScimStatus::Active)
    }

    /// Counts a provider's users, including deleted ones.
    pub(crate) fn count_all(&self, provider: ProviderId) -> usize {
        ScimStatus::ALL.iter().map(|status| self.count(&(provider, *status))).sum()
    }

    /// Marks a deleted provider's users for removal.
    pub(crate) fn orphan(&mut self, provider: ProviderId) {
        if self.count_all(provider) > 0 {
            self.orphaned.insert(provider);
        }
    }

    /// Returns the users of deleted providers.
    pub(crate) fn orphans(&self) -> impl Iterator<Item = ScimUserId> {
        let lists = self.orphaned.iter().flat_map(|id| ScimStatus::ALL.map(|status| (*id, status)));
        lists.flat_map(|list| self.list(&list)).map(|user| user.id)
    }

    pub(crate) fn insert(&mut self, user: Arc<ScimUser>) {
        self.remove(user.id);
        self.by_key.extend(user.keys().map(|key| ((user.provider, key), user.id)));
        self.table.insert(user);
    }

    pub(super) fn remove(&mut self, id: ScimUserId) {
        let Some(old) = self.table.remove(&id) else { return };
        for key in old.keys() {
            self.by_key.remove(&(old.provider, key));
        }
        if self.count_all(old.provider) == 0 {
            self.orphaned.remove(&old.provider);
        }
    }
}
