//! Commands on identity providers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use authrai_token::NamedKey;
use serde::{Deserialize, Serialize};

use super::{IdentityProvider, IdentityProviderEvent, ProviderSettings, records::Since};
use crate::{
    Backers, Decide, Decided, Decision, Hash, Millis, Refusal, ResourceKind, Role, Roles, State,
    audited::set,
    authority::caller::Caller,
    id::{ProviderId, Tenant},
    jwk, limits,
    reply::Deleted,
    text::{self, invalid},
    trust::{ClaimValue, check_claims},
};

const KIND: ResourceKind = ResourceKind::IdentityProvider(());

/// The settings with which an administrator could admit a second account of their own.
const ADMISSION_FIELDS: [&str; 5] =
    ["client_id", "groups_claim", "required_claims", "role_mappings", "default_role"];

/// Changes to the settings of a provider. `None` leaves a field as it is, `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderChanges {
    pub name: Option<String>,
    pub client_id: Option<Option<String>>,
    pub sealed_client_secret: Option<Option<Vec<u8>>>,
    pub scopes: Option<Vec<String>>,
    pub groups_claim: Option<String>,
    pub groups: Option<BTreeSet<String>>,
    pub absent_groups_are_empty: Option<bool>,
    pub required_claims: Option<BTreeMap<String, ClaimValue>>,
    pub role_mappings: Option<BTreeMap<String, Roles>>,
    pub default_role: Option<Option<Role>>,
    pub accept_id_jag: Option<bool>,
    pub keys: Option<Vec<NamedKey>>,
    pub enabled: Option<bool>,
}

impl ProviderChanges {
    /// Changes the settings, and returns the names of the fields that are different now.
    pub fn apply(&self, to: &mut ProviderSettings) -> Vec<&'static str> {
        let mut changed = Vec::new();
        set(&mut to.name, &self.name, "name", &mut changed);
        set(&mut to.client_id, &self.client_id, "client_id", &mut changed);
        let secret = &mut to.sealed_client_secret;
        set(secret, &self.sealed_client_secret, "client_secret", &mut changed);
        set(&mut to.scopes, &self.scopes, "scopes", &mut changed);
        set(&mut to.groups_claim, &self.groups_claim, "groups_claim", &mut changed);
        set(&mut to.groups, &self.groups, "groups", &mut changed);
        let omits_empty = &mut to.absent_groups_are_empty;
        set(omits_empty, &self.absent_groups_are_empty, "absent_groups_are_empty", &mut changed);
        set(&mut to.required_claims, &self.required_claims, "required_claims", &mut changed);
        set(&mut to.role_mappings, &self.role_mappings, "role_mappings", &mut changed);
        set(&mut to.default_role, &self.default_role, "default_role", &mut changed);
        set(&mut to.accept_id_jag, &self.accept_id_jag, "accept_id_jag", &mut changed);
        set(&mut to.keys, &self.keys, "jwks", &mut changed);
        set(&mut to.enabled, &self.enabled, "enabled", &mut changed);
        changed
    }

    /// Returns whether the change does nothing but disable the provider.
    pub(crate) fn only_disables(&self) -> bool {
        *self == Self { enabled: Some(false), ..Self::default() }
    }

    /// Returns whether only the keys, the scopes, the roles or the conditions on tokens change.
    pub(crate) fn only_sets_limits(&self) -> bool {
        let other = Self {
            scopes: None,
            required_claims: None,
            absent_groups_are_empty: None,
            role_mappings: None,
            default_role: None,
            accept_id_jag: None,
            keys: None,
            enabled: self.enabled.filter(|enabled| *enabled),
            ..self.clone()
        };
        other == Self::default()
    }
}

fn check(settings: &ProviderSettings) -> Result<(), Refusal> {
    let most = limits::CLAIM_MAX_CHARS;
    text::name("name", &settings.name)?;
    settings.client_id.iter().try_for_each(|id| text::filled("client_id", id, most))?;
    if settings
        .sealed_client_secret
        .iter()
        .any(|it| it.len() > limits::CLIENT_SECRET_SEALED_MAX_BYTES)
    {
        return Err(invalid("client_secret", "is too long"));
    }
    text::list("scopes", &settings.scopes, limits::SCOPES_MAX, limits::SCOPE_MAX_BYTES)?;
    text::filled("groups_claim", &settings.groups_claim, most)?;
    text::groups("groups", &settings.groups)?;
    text::groups("role_mappings", settings.role_mappings.keys())?;
    if settings.role_mappings.values().any(Roles::is_empty) {
        return Err(invalid("role_mappings", "must give each group a role"));
    }
    if !settings.required_claims.is_empty() {
        check_claims("required_claims", &settings.required_claims)?;
    }
    jwk::check(&settings.keys, limits::TRUSTED_KEYS_MAX)
}

fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: ProviderId,
) -> Result<&'a Arc<IdentityProvider>, Refusal> {
    state.identity_providers.find(caller.tenant()?.org, id).ok_or(Refusal::NotFound(KIND))
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateIdentityProvider {
    pub id: ProviderId,
    /// The `iss` of its tokens.
    pub issuer: String,
    /// The claim that identifies a person.
    pub subject_claim: String,
    pub settings: ProviderSettings,
}

impl Decide for CreateIdentityProvider {
    type Reply = Arc<IdentityProvider>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let (org, providers) = (caller.tenant()?.org, &state.identity_providers);
        if let Some(known) = providers.get(&self.id) {
            return Decision::repeated(
                known,
                known.org == org && known.issuer == self.issuer,
                KIND,
            );
        }
        // Ticks are still removing the users of a deleted provider with this id.
        if state.scim_users.count_all(self.id) > 0 {
            return Err(Refusal::IdTaken(KIND));
        }
        text::filled("issuer", &self.issuer, limits::ISSUER_MAX_CHARS)?;
        text::filled("subject_claim", &self.subject_claim, limits::CLAIM_MAX_CHARS)?;
        check(&self.settings)?;
        if providers.list(&org).any(|other| other.issuer == self.issuer) {
            return Err(Refusal::Exists(KIND));
        }
        let most = limits::PROVIDERS_PER_ORGANIZATION_MAX;
        Refusal::check_room(
            providers.count(&org),
            most,
            "identity providers of this organization",
        )?;
        let provider = IdentityProvider {
            id: self.id,
            org,
            issuer: self.issuer.clone(),
            subject_claim: self.subject_claim.clone(),
            settings: self.settings.clone(),
            scim_secret_hash: None,
            scim_secret_set_by: Backers::default(),
            keys_set_by: caller.backers_of_secret().bounded()?,
            client_secret_set_by: caller.backers_of_secret(),
            revision: 0,
            since: Since::default().after(&self.settings, 0),
            created_at: at,
            updated_at: at,
        };
        Ok(Decision::storing(Tenant::live(org), provider, IdentityProviderEvent::Created))
    }
}

/// Changes a provider. The sessions, grants and tokens of a person end if the provider is disabled, or no
/// longer gives the person a role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateIdentityProvider {
    pub id: ProviderId,
    pub changes: ProviderChanges,
}

impl Decide for UpdateIdentityProvider {
    type Reply = Arc<IdentityProvider>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        let mut new = IdentityProvider::clone(old);
        let changed = self.changes.apply(&mut new.settings);
        if changed.is_empty() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        check(&new.settings)?;
        let adds_key = new.settings.keys.iter().any(|key| !old.settings.keys.contains(key));
        if adds_key || changed.iter().any(|field| ADMISSION_FIELDS.contains(field)) {
            new.keys_set_by = caller.backers_of_secret().and(&old.keys_set_by).bounded()?;
        }
        if changed.contains(&"client_secret") {
            new.client_secret_set_by = caller.backers_of_secret().bounded()?;
        }
        new.revision = old.revision.saturating_add(1);
        new.since = old.since.after(&new.settings, new.revision);
        new.updated_at = at;
        let event = |it| IdentityProviderEvent::Updated(it, Arc::clone(old), changed);
        Ok(Decision::storing(Tenant::live(old.org), new, event))
    }
}

/// Replaces or removes the secret with which a provider calls SCIM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetScimSecret {
    pub id: ProviderId,
    /// SHA-256 of the new secret.
    pub secret_hash: Option<Hash>,
}

impl Decide for SetScimSecret {
    type Reply = Arc<IdentityProvider>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        if old.scim_secret_hash == self.secret_hash {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        let (scim_secret_hash, scim_secret_set_by) = (self.secret_hash, caller.backers_of_secret());
        let new = IdentityProvider {
            scim_secret_hash,
            scim_secret_set_by,
            updated_at: at,
            ..IdentityProvider::clone(old)
        };
        let event = |it| IdentityProviderEvent::Updated(it, Arc::clone(old), vec!["scim_secret"]);
        Ok(Decision::storing(Tenant::live(old.org), new, event))
    }
}

/// Deletes a provider. Its people stay on record, but can never act again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteIdentityProvider(pub ProviderId);

impl Decide for DeleteIdentityProvider {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let provider = find(state, caller, self.0)?;
        let event = IdentityProviderEvent::Deleted(Arc::clone(provider));
        Ok(Decision::one(Tenant::live(provider.org), event, Deleted))
    }
}
