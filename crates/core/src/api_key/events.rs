//! API key events.

use std::sync::Arc;

use serde_json::json;

use crate::{
    Data, Hash, Millis, Party, Permission, State,
    api_key::ApiKey,
    audited::{change, events, object, time},
    capacity::stored::Size,
    id::{ApiKeyId, OrgId},
    limits,
};

events! {
    /// An API key event. Audited events carry the key's state after the change, or its final state
    /// if it was deleted.
    pub enum ApiKeyEvent {
        /// The key was created.
        Created(key: Arc<ApiKey>) = "api_key.created", data(key);
        /// The listed fields were updated.
        Updated(key: Arc<ApiKey>, old: Arc<ApiKey>, changed: Vec<&'static str>) =
            "api_key.updated", change(data(old), data(key), changed, &["api_key_id", "name"]);
        /// The secret with this hash was replaced at this time.
        Rotated(key: Arc<ApiKey>, old_hash: Hash, at: Millis) =
            "api_key.rotated", rotation_data(key);
        /// The key was deleted at this time.
        Deleted(key: Arc<ApiKey>, at: Millis) = "api_key.deleted", data(key);
        /// An operator lifted the key's suspension.
        SuspensionLifted(key: Arc<ApiKey>) = "api_key.suspension_lifted", data(key);
    }
    bookkeeping {
        /// The key was last used at this time.
        Used(ApiKeyId, Millis);
        /// The old secret's grace period ended.
        PreviousSecretForgotten(ApiKeyId);
        /// A retired secret's tombstone expired.
        RetiredSecretForgotten(Hash);
        /// The key was removed because it was orphaned and its retention period ended, or because
        /// its organization was deleted.
        Forgotten(ApiKeyId);
        /// All keys orphaned by this party were removed.
        OrphansForgotten(Party);
    }
}

fn data(key: &ApiKey) -> Data {
    let permissions = key.permissions.in_version(key.permissions.version());

    object(json!({
        "api_key_id": key.id.to_string(),
        "name": key.name,
        "environment": key.tenant.environment.as_str(),
        "permissions": permissions.map(Permission::as_str).collect::<Vec<_>>(),
        "gains_new_permissions": key.permissions.gains_new_permissions(),
        "last_four": key.last_four,
        "enabled": key.enabled,
        "adopted": key.is_adopted,
        "expires_at": key.expires_at.map(time),
    }))
}

fn rotation_data(key: &ApiKey) -> Data {
    object(json!({
        "api_key_id": key.id.to_string(),
        "name": key.name,
        "last_four": key.last_four,
        "old_secret_works_until": key.previous.as_ref().map(|old| time(old.works_until)),
    }))
}

impl ApiKeyEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(key) => Size::new("name", key),
            Self::Updated(key, ..) | Self::Rotated(key, ..) => Size::uncounted("name", key),
            Self::Deleted(..)
            | Self::SuspensionLifted(_)
            | Self::Used(..)
            | Self::PreviousSecretForgotten(_)
            | Self::RetiredSecretForgotten(_)
            | Self::Forgotten(_)
            | Self::OrphansForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        let keys = &mut state.api_keys;
        match self {
            Self::Created(key) | Self::Updated(key, ..) => keys.insert(Arc::clone(key)),
            Self::Rotated(key, old_hash, at) => {
                keys.insert(Arc::clone(key));
                state.retire_secret(*old_hash, *at, key.tenant.org);
            }
            Self::Deleted(key, at) => {
                keys.remove(key.id);
                keys.dependents.orphan(Party::ApiKey(key.id), *at);
                state.retire_secret(key.secret_hash, *at, key.tenant.org);
            }
            Self::SuspensionLifted(key) => {
                keys.suspended.remove(&key.id);
            }
            Self::Used(id, at) => keys.note_use(*id, *at),
            Self::PreviousSecretForgotten(id) => {
                if let Some(key) = keys.get(id) {
                    keys.insert(Arc::new(ApiKey { previous: None, ..ApiKey::clone(key) }));
                }
            }
            Self::RetiredSecretForgotten(secret) => state.retired_secrets.remove(secret),
            Self::Forgotten(id) => {
                keys.remove(*id);
                // The key's descendants stopped working when it did, so they are due for removal
                // too.
                keys.dependents.schedule(Party::ApiKey(*id), state.clock);
            }
            Self::OrphansForgotten(party) => {
                keys.dependents.due.remove(party);
            }
        }
    }
}

impl State {
    /// Records a tombstone for a secret that stopped working at `at`.
    pub(crate) fn retire_secret(&mut self, secret: Hash, at: Millis, org: OrgId) {
        let until = at.saturating_add(limits::RETIRED_SECRET_MEMORY_S * 1000);
        self.retired_secrets.insert(secret, org, until);
    }
}
