//! SCIM user records.

use std::{borrow::Cow, sync::Arc};

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::{
    Hash, MatchKey, Millis, Since,
    codec::{self, stored_tags},
    collections::{NameIndex, Record, Table, deref_to_table},
    id::{OrgId, ProviderId, ScimUserId},
    limits,
    spelling::Raw,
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
    pub user_name_key: Since<3, MatchKey>,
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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScimKey<'a> {
    /// In any case.
    UserName(&'a str),
    ExternalId(&'a str),
}

impl ScimUser {
    /// Returns the `userName` in lowercase, unless the user is deleted.
    fn folded_name(&self) -> Option<Cow<'_, str>> {
        let is_named = self.status != ScimStatus::Deleted;
        is_named.then(|| self.user_name_key.of(Raw::UserName(&self.user_name)))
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
    by_name: NameIndex<ProviderId, ScimUserId>,
    by_external_id: OrdMap<(ProviderId, String), ScimUserId>,
    /// Deleted providers that still have users. Later ticks remove those users.
    orphaned: OrdSet<ProviderId>,
}

deref_to_table!(ScimUsers, ScimUser);

impl ScimUsers {
    /// Returns the user of `provider` with this id, unless it is deleted.
    pub fn of(&self, provider: ProviderId, id: ScimUserId) -> Option<&Arc<ScimUser>> {
        self.get(&id).filter(|user| user.provider == provider && user.status != ScimStatus::Deleted)
    }

    /// Returns the user of `provider` with this `userName`, whose key is `key`.
    pub(crate) fn with_name(
        &self,
        provider: ProviderId,
        name: &str,
        key: &str,
    ) -> Option<&Arc<ScimUser>> {
        self.get(&self.by_name.find(provider, name, key)?)
    }

    pub(crate) fn with_external_id(
        &self,
        provider: ProviderId,
        id: &str,
    ) -> Option<&Arc<ScimUser>> {
        self.get(self.by_external_id.get(&(provider, id.to_owned()))?)
    }

    /// Returns the stored users with the `userName` or the `externalId` of `user`.
    pub(crate) fn namesakes(&self, user: &ScimUser) -> impl Iterator<Item = &Arc<ScimUser>> {
        let provider = user.provider;
        let by_name =
            user.folded_name().and_then(|key| self.with_name(provider, &user.user_name, &key));
        let by_id = user.external_id.as_ref().and_then(|id| self.with_external_id(provider, id));
        by_name.into_iter().chain(by_id)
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

        if let Some(key) = user.folded_name() {
            self.by_name.insert(user.provider, &user.user_name, &key, user.id);
        }
        if let Some(external_id) = &user.external_id {
            self.by_external_id.insert((user.provider, external_id.clone()), user.id);
        }
        self.table.insert(user);
    }

    pub(super) fn remove(&mut self, id: ScimUserId) {
        let Some(old) = self.table.remove(&id) else { return };

        if let Some(key) = old.folded_name() {
            self.by_name.remove(old.provider, &old.user_name, &key, id);
        }
        if let Some(external_id) = &old.external_id {
            self.by_external_id.remove(&(old.provider, external_id.clone()));
        }
        if self.count_all(old.provider) == 0 {
            self.orphaned.remove(&old.provider);
        }
    }
}
