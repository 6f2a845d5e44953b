//! Computes keys with this binary's tables, for new commands and for lookups. No decision may call
//! these functions, because another replica can have other tables.
#![expect(clippy::disallowed_methods, reason = "this runs before the log")]

use std::{borrow::Cow, sync::Arc};

use authrai_token::target::normalized;

use super::{MatchKey, Target};
use crate::{
    Gate, Since, State, Version,
    audited::without_secrets,
    id::{ProviderId, Tenant},
    protected_resource::{ProtectedResource, ProtectedResources},
    scim_user::{ScimKey, ScimUser, ScimUsers},
};

/// Returns the form in which resource names are compared.
pub fn folded_name(name: &str) -> String {
    name.trim().to_lowercase()
}

/// Returns the key that a command carries for a resource's name.
pub fn resource_name_key(name: &str, active: Version) -> Since<3, MatchKey> {
    Since::if_active(active, MatchKey::new(name, &folded_name(name)))
}

/// Returns the key that a command carries for a SCIM `userName`, which ignores case (RFC 7643,
/// section 4.1.1).
pub fn user_name_key(name: &str, active: Version) -> Since<3, MatchKey> {
    Since::if_active(active, MatchKey::new(name, &name.to_lowercase()))
}

/// Returns the tag of the events about `target`, however it is spelled.
pub fn target_tag(target: &str) -> Vec<u8> {
    crate::audit::tags::normal_target_tag(&normalized(&without_secrets(target)))
}

impl Target {
    /// Returns the target with the normal form that a command of `tenant` carries. A call keeps
    /// the form of its token, which is the one that revocations are compared with.
    pub fn for_log(&self, state: &State, tenant: Tenant) -> Self {
        if !Gate::CarriedKeys.is_open(state.version) || *self.normal != MatchKey::Legacy {
            return self.clone();
        }

        // A resource's identifier keeps the key that it was registered with, whatever the parser
        // says today. Otherwise, deleting the resource could miss its tokens.
        let normal = match state.resources.with_identifier(tenant, self) {
            Some(resource) => Cow::Borrowed(&*resource.key),
            None => normalized(self),
        };

        // A request with a longer form is never evaluated, but its rejection is recorded.
        let is_bounded = normal.len() <= Self::NORMAL_MAX_BYTES;
        let key = if is_bounded { MatchKey::new(self, &normal) } else { MatchKey::Same };
        Self { text: Arc::clone(&self.text), normal: Since::new(key) }
    }

    /// Whether `other` is a spelling of this target.
    pub fn is_spelled(&self, other: &str) -> bool {
        other == self.as_str() || self.normal() == normalized(other)
    }
}

impl ProtectedResources {
    /// Returns the resource of `tenant` that `target` refers to, however it is spelled.
    pub fn at(&self, tenant: Tenant, target: &str) -> Option<&Arc<ProtectedResource>> {
        self.with_spelling(tenant, target, || normalized(target))
    }

    /// Returns the resource of `tenant` with this name, ignoring case.
    pub fn by_name(&self, tenant: Tenant, name: &str) -> Option<&Arc<ProtectedResource>> {
        self.with_name(tenant, name, &folded_name(name))
    }
}

impl ScimUsers {
    /// Returns the user of `provider` with this attribute.
    pub fn with(&self, provider: ProviderId, key: ScimKey<'_>) -> Option<&Arc<ScimUser>> {
        match key {
            ScimKey::UserName(name) => self.with_name(provider, name, &name.to_lowercase()),
            ScimKey::ExternalId(id) => self.with_external_id(provider, id),
        }
    }
}
