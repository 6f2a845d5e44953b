//! Identity providers as the state keeps them, and the roles that they give.

use std::collections::{BTreeMap, BTreeSet};

use authrai_token::NamedKey;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Backers, Hash, Millis, Role, Roles, codec,
    collections::{Record, Table},
    id::{OrgId, ProviderId},
    limits,
    trust::ClaimValue,
};

/// The fields of a provider that can change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderSettings {
    /// The name on the sign-in page.
    pub name: String,
    /// Our client id at the provider. Without one, nobody signs in there.
    pub client_id: Option<String>,
    /// The client secret, encrypted under the key file.
    pub sealed_client_secret: Option<Vec<u8>>,
    /// The scopes that a sign-in requests.
    pub scopes: Vec<String>,
    /// The claim that lists the groups of a person.
    pub groups_claim: String,
    /// Groups that are known to exist even if no member has signed in yet, in addition to those in `role_mappings`.
    pub groups: BTreeSet<String>,
    /// Whether a missing groups claim means "no groups" rather than "unknown".
    pub absent_groups_are_empty: bool,
    /// The claims that every token must have, by name or JSON pointer (RFC 6901).
    pub required_claims: BTreeMap<String, ClaimValue>,
    /// The roles that each group gives.
    pub role_mappings: BTreeMap<String, Roles>,
    /// The role that every person of the provider has.
    pub default_role: Option<Role>,
    /// Whether agents can present its assertions about people.
    pub accept_id_jag: bool,
    /// Its keys; none if a node fetches them.
    pub keys: Vec<NamedKey>,
    /// Whether its people can act.
    pub enabled: bool,
}

impl Default for ProviderSettings {
    fn default() -> Self {
        Self {
            name: String::new(),
            client_id: None,
            sealed_client_secret: None,
            scopes: ["openid", "email", "profile"].map(String::from).into(),
            groups_claim: "groups".into(),
            groups: BTreeSet::new(),
            absent_groups_are_empty: false,
            required_claims: BTreeMap::new(),
            role_mappings: BTreeMap::new(),
            default_role: None,
            accept_id_jag: false,
            keys: Vec::new(),
            enabled: true,
        }
    }
}

impl ProviderSettings {
    /// Returns whether the provider is expected to send groups.
    pub fn names_groups(&self) -> bool {
        !self.groups.is_empty() || !self.role_mappings.is_empty()
    }

    /// Returns `role_mappings` as the API and the audit log show them.
    pub fn mappings_json(&self) -> Value {
        let mappings = self.role_mappings.iter().flat_map(|(group, roles)| {
            roles.iter().map(move |role| json!({ "group": group, "role": role.as_str() }))
        });
        mappings.collect()
    }

    /// Returns the roles that the provider gives to a member of these groups.
    pub fn roles_of(&self, groups: &BTreeSet<String>) -> Roles {
        let mapped = groups.iter().filter_map(|group| self.role_mappings.get(group));
        mapped.flatten().copied().chain(self.default_role).collect()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityProvider {
    pub id: ProviderId,
    pub org: OrgId,
    /// The `iss` of its tokens. It never changes.
    pub issuer: String,
    /// The claim that identifies a person. It never changes.
    pub subject_claim: String,
    pub settings: ProviderSettings,
    /// SHA-256 of the secret with which the provider calls SCIM.
    pub scim_secret_hash: Option<Hash>,
    /// The parties that have seen that secret. SCIM never reactivates one of them.
    pub scim_secret_set_by: Backers,
    /// The parties that chose the issuer, added keys, or changed whom the provider admits.
    pub keys_set_by: Backers,
    /// The parties that have seen the client secret.
    pub client_secret_set_by: Backers,
    /// Advances with each change of the settings.
    pub revision: u64,
    /// The revisions since which the settings have given rights without a gap.
    pub(crate) since: Since,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// For each part of the settings that gives rights, the revision since which it has done so.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Since {
    enabled: Option<u64>,
    default_role: Option<u64>,
    groups: BTreeMap<String, u64>,
}

impl Since {
    /// Returns the revisions after a change, which has led to `settings` at `revision`.
    pub(super) fn after(&self, settings: &ProviderSettings, revision: u64) -> Self {
        let of_group =
            |group: &String| (group.clone(), *self.groups.get(group).unwrap_or(&revision));
        Self {
            enabled: settings.enabled.then(|| self.enabled.unwrap_or(revision)),
            default_role: settings.default_role.map(|_| self.default_role.unwrap_or(revision)),
            groups: settings.role_mappings.keys().map(of_group).collect(),
        }
    }
}

impl IdentityProvider {
    /// Returns whether the provider has been enabled ever since `revision`.
    pub(crate) fn is_enabled_since(&self, revision: u64) -> bool {
        self.since.enabled.is_some_and(|since| since <= revision)
    }

    /// Returns whether the default role, or one of these groups, has given a role ever since `revision`.
    pub(crate) fn gives_role_since(&self, revision: u64, groups: &BTreeSet<String>) -> bool {
        let (mapped, holds) = (&self.since.groups, |since: &u64| *since <= revision);
        // Verification calls this, so iterate over the shorter list.
        self.since.default_role.iter().any(holds)
            || match groups.len() <= mapped.len() {
                true => groups.iter().filter_map(|group| mapped.get(group)).any(holds),
                false => mapped.iter().any(|(group, since)| holds(since) && groups.contains(group)),
            }
    }
}

impl Record for IdentityProvider {
    type Id = ProviderId;
    type List = OrgId;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.org, self.id)
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

pub type IdentityProviders = Table<IdentityProvider>;
