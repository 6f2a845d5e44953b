//! Identity provider events.

use std::sync::Arc;

use serde_json::json;

use super::IdentityProvider;
use crate::{
    Data, Role, State,
    audited::{change, events, object, without_secrets},
    capacity::stored::Size,
    cluster::TrustAnchor,
    jwk,
};

const ID: &str = "identity_provider_id";

events! {
    /// An identity provider event. Carries the provider's state after the change, or its final
    /// state if it was deleted.
    pub enum IdentityProviderEvent {
        /// The provider was created.
        Created(provider: Arc<IdentityProvider>) = "identity_provider.created", data(provider);
        /// The listed fields were updated.
        Updated(provider: Arc<IdentityProvider>, old: Arc<IdentityProvider>, changed: Vec<&'static str>) =
            "identity_provider.updated", change_data(old, provider, changed);
        /// The provider was deleted.
        Deleted(provider: Arc<IdentityProvider>) = "identity_provider.deleted", data(provider);
    }
    bookkeeping {
        /// Someone lifted the block on one of the provider's accounts.
        UnblockingNoted(Arc<IdentityProvider>);
    }
}

fn data(provider: &IdentityProvider) -> Data {
    let settings = &provider.settings;
    object(json!({
        ID: provider.id.to_string(),
        "name": settings.name,
        "issuer": without_secrets(&provider.issuer),
        "subject_claim": provider.subject_claim,
        "client_id": settings.client_id,
        "has_client_secret": settings.sealed_client_secret.is_some(),
        "has_scim_secret": provider.scim_secret_hash.is_some(),
        "scopes": settings.scopes,
        "groups_claim": settings.groups_claim,
        "groups": settings.groups,
        "absent_groups_are_empty": settings.absent_groups_are_empty,
        "groups_can_approve": settings.groups_can_approve,
        // Record only the claim names, because the values may contain a person's email address.
        "required_claims": settings.required_claims.keys().collect::<Vec<_>>(),
        "role_mappings": settings.mappings_json(),
        "default_role": settings.default_role.map(Role::as_str),
        "accept_id_jag": settings.accept_id_jag,
        "jwks": jwk::audited(&settings.keys),
        "enabled": settings.enabled,
    }))
}

fn change_data(old: &IdentityProvider, new: &IdentityProvider, changed: &[&str]) -> Data {
    let mut old = data(old);
    let mut new = data(new);

    // The event data shows only the claim names, not their values, so record the change as
    // redacted.
    old.remove("required_claims");
    new.remove("required_claims");
    change(old, new, changed, &[ID, "name", "has_client_secret", "has_scim_secret"])
}

impl IdentityProviderEvent {
    pub(crate) fn stored(&self, state: &State) -> Option<Size> {
        match self {
            Self::Created(provider) | Self::Updated(provider, ..) => {
                Size::changed("role_mappings", provider, state.identity_providers.get(&provider.id))
            }
            Self::UnblockingNoted(provider) => Size::uncounted("role_mappings", provider),
            Self::Deleted(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(provider)
            | Self::Updated(provider, ..)
            | Self::UnblockingNoted(provider) => {
                state.identity_providers.insert(Arc::clone(provider));
            }
            Self::Deleted(provider) => {
                state.identity_providers.remove(&provider.id);
                state.scim_users.orphan(provider.id);
                state.suspended_anchors.remove(&TrustAnchor::Provider(provider.id));
            }
        }
    }
}
