//! Protected resource records.

use std::{borrow::Cow, collections::BTreeSet, sync::Arc};

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{AllowedPeople, Exclusion, Tool};
use crate::{
    Edits, Hash, MatchKey, Millis, Seconds, SecretHolders, Since, Target,
    codec::{self, stored_tags},
    collections::{Counts, NameIndex, Record, Table, deref_to_table},
    id::{AgentId, OrgId, ResourceId, Tenant},
    limits,
    person::PersonFacts,
    spelling::Raw,
    upstream::{GatewaySecret, Upstream},
};

stored_tags! {
    /// The format of a resource's tokens.
    pub enum TokenFormat {
        /// A plain JWT, readable by any library.
        1 => Jwt = "jwt",
        /// A JWT prefixed with `rai_live_` or `rai_test_`, so that secret scanners can detect it.
        2 => Prefixed = "prefixed",
    }
}

stored_tags! {
    /// A claim about a person that a resource can receive.
    pub enum PersonClaim {
        1 => Email = "email",
        2 => Name = "name",
        3 => Groups = "groups",
        /// The issuer and the subject at the identity provider.
        4 => SubId = "sub_id",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceScope {
    /// The scope, without a wildcard.
    pub name: String,
    /// A human-readable description.
    pub description: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtectedResource {
    pub id: ResourceId,
    /// The owning tenant.
    pub tenant: Tenant,
    /// The URL as entered by its owner.
    pub identifier: Arc<str>,
    /// The normalized URL.
    pub key: Arc<str>,
    /// The name by which rules and people refer to it. Unique in its tenant, ignoring case.
    pub name: String,
    /// See [`ProtectedResource::folded_name`].
    pub name_key: Since<3, MatchKey>,
    pub scopes: Vec<ResourceScope>,
    /// The scopes used when a request specifies none.
    pub default_scope: Option<Vec<String>>,
    /// The format of its tokens.
    pub token_format: TokenFormat,
    /// The resource's own agent.
    pub agent: Option<AgentId>,
    /// A developer documentation URL.
    pub documentation: Option<String>,
    /// The lifetime of tokens issued from its grants.
    pub token_ttl_s: Seconds,
    /// The person claims exposed through its tokens, introspection and forward auth.
    pub person_claims: BTreeSet<PersonClaim>,
    /// The tools that can be called. `None` allows any.
    pub tools: Option<Vec<Tool>>,
    /// The people on whose behalf agents can get its tokens.
    pub allowed_people: AllowedPeople,
    /// The number of times its identifier or upstream settings have changed. Each change revokes
    /// its grants.
    pub moves: u32,
    /// When the resource was created.
    pub created_at: Millis,
    /// When the resource was last updated.
    pub updated_at: Millis,
    /// The upstream service, which each person accesses with their own account.
    pub upstream: Option<Arc<Upstream>>,
    /// The parties who have changed `upstream` since it was last unset.
    pub upstream_set_by: SecretHolders,
    pub gateway_secret: Option<GatewaySecret>,
    pub edits: Since<2, Edits>,
}

impl ProtectedResource {
    /// Returns the listed tool with this name.
    pub fn tool(&self, name: &str) -> Option<&Tool> {
        self.tools.iter().flatten().find(|tool| tool.name == name)
    }

    /// Returns the listed tool with this name, unless it is hidden.
    pub fn callable_tool(&self, name: &str) -> Option<&Tool> {
        self.tool(name).filter(|tool| !tool.hidden)
    }

    /// Returns the name in lowercase, without surrounding spaces.
    pub fn folded_name(&self) -> Cow<'_, str> {
        self.name_key.of(Raw::ResourceName(&self.name))
    }
}

impl Record for ProtectedResource {
    type Id = ResourceId;
    type List = Tenant;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.tenant, self.id)
    }

    fn secrets(&self) -> [Option<Hash>; 2] {
        [self.gateway_secret.as_ref().map(|secret| secret.hash), None]
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProtectedResources {
    table: Table<ProtectedResource>,
    /// By [`ProtectedResource::key`] and [`ProtectedResource::identifier`].
    by_identifier: OrdMap<(Arc<str>, Tenant), ResourceId>,
    by_name: NameIndex<Tenant, ResourceId>,
    /// How many resources refer to each agent.
    pub(crate) of_agent: Counts<AgentId>,
}

deref_to_table!(ProtectedResources, ProtectedResource);

impl ProtectedResources {
    /// Returns the resource of `tenant` with this identifier or key.
    pub fn with_identifier(&self, tenant: Tenant, url: &str) -> Option<&Arc<ProtectedResource>> {
        // Skip allocating a lookup key in the common case that no resources are registered.
        if self.table.is_empty() {
            return None;
        }
        self.get(self.by_identifier.get(&(url.into(), tenant))?)
    }

    /// Returns the resource of `tenant` with this name, whose key is `key`.
    pub(crate) fn with_name(
        &self,
        tenant: Tenant,
        name: &str,
        key: &str,
    ) -> Option<&Arc<ProtectedResource>> {
        self.get(&self.by_name.find(tenant, name, key)?)
    }

    /// Returns the resource of `tenant` that `target` refers to.
    pub fn of(&self, tenant: Tenant, target: &Target) -> Option<&Arc<ProtectedResource>> {
        self.with_spelling(tenant, target, || target.normal())
    }

    /// Returns the resource of `tenant` at `target`, or else at its `normal` form.
    pub(crate) fn with_spelling<'a>(
        &self,
        tenant: Tenant,
        target: &str,
        normal: impl FnOnce() -> Cow<'a, str>,
    ) -> Option<&Arc<ProtectedResource>> {
        if let Some(resource) = self.with_identifier(tenant, target) {
            return Some(resource);
        }
        if self.count(&tenant) == 0 {
            return None;
        }

        let normal = normal();
        if normal == target {
            return None;
        }
        self.with_identifier(tenant, &normal)
    }

    /// Returns the id of the resource [`Self::of`] `target`.
    pub fn id_of(&self, tenant: Tenant, target: &Target) -> Option<ResourceId> {
        self.of(tenant, target).map(|resource| resource.id)
    }

    /// Returns why a token for `target` cannot act on behalf of `person`, or `None` if it can.
    /// `target` is a resource's URL, either as entered or normalized.
    pub fn exclusion(
        &self,
        tenant: Tenant,
        target: &str,
        person: &PersonFacts,
    ) -> Option<Exclusion> {
        match self.with_identifier(tenant, target) {
            Some(resource) => resource.allowed_people.excludes(person),
            None => Some(Exclusion::Unregistered),
        }
    }

    pub(crate) fn insert(&mut self, resource: Arc<ProtectedResource>) {
        self.remove(resource.id);

        for url in [&resource.key, &resource.identifier] {
            self.by_identifier.insert((Arc::clone(url), resource.tenant), resource.id);
        }
        self.by_name.insert(resource.tenant, &resource.name, &resource.folded_name(), resource.id);
        if let Some(agent) = resource.agent {
            self.of_agent.add(agent, 1);
        }

        self.table.insert(resource);
    }

    pub(crate) fn remove(&mut self, id: ResourceId) {
        let Some(old) = self.table.remove(&id) else { return };

        for url in [&old.key, &old.identifier] {
            self.by_identifier.remove(&(Arc::clone(url), old.tenant));
        }
        self.by_name.remove(old.tenant, &old.name, &old.folded_name(), id);
        if let Some(agent) = old.agent {
            self.of_agent.subtract(&agent, 1);
        }
    }
}
