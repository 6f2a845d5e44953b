//! Commands on protected resources.

use std::{collections::BTreeSet, sync::Arc};

use authrai_token::scope;
use serde::{Deserialize, Serialize};

use super::{
    AllowedPeople, PersonClaim, ProtectedResource, ProtectedResourceEvent, ResourceScope,
    TokenFormat,
};
use crate::{
    Decide, Decided, Decision, Millis, Refusal, ResourceKind, Seconds, State, agent,
    audited::set,
    authority::caller::Caller,
    id::{AgentId, ResourceId},
    limits,
    reply::Deleted,
    text::{self, invalid},
};

const KIND: ResourceKind = ResourceKind::ProtectedResource(());

/// Registers a protected resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateResource {
    pub id: ResourceId,
    /// The URL, as its owner spells it.
    pub identifier: String,
    /// The URL in a form that is the same for every equivalent spelling.
    pub key: String,
    /// 1 to 100 characters.
    pub name: String,
    /// 1 to 100 scopes.
    pub scopes: Vec<ResourceScope>,
    /// The scopes of a request that names none.
    pub default_scope: Option<Vec<String>>,
    /// The form of its tokens.
    pub token_format: TokenFormat,
    /// The agent of the service itself.
    pub agent: Option<AgentId>,
    /// The URL of a page for developers.
    pub documentation: Option<String>,
    /// The lifetime of the tokens of its grants.
    pub token_ttl_s: Seconds,
    /// The facts about a person that its tokens, introspection and forward auth reveal.
    pub person_claims: BTreeSet<PersonClaim>,
    /// The types of authorization details that its tokens can have; `None` for all.
    pub detail_types: Option<Vec<String>>,
    /// The people on whose behalf agents can get its tokens.
    pub allowed_people: AllowedPeople,
}

impl Decide for CreateResource {
    type Reply = Arc<ProtectedResource>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let known = state.resources.get(&self.id);
        let created_at = known.map_or(at, |known| known.created_at);
        let resource = ProtectedResource {
            id: self.id,
            tenant,
            identifier: self.identifier.as_str().into(),
            key: self.key.as_str().into(),
            name: self.name.clone(),
            scopes: self.scopes.clone(),
            default_scope: self.default_scope.clone(),
            token_format: self.token_format,
            agent: self.agent,
            documentation: self.documentation.clone(),
            token_ttl_s: self.token_ttl_s,
            person_claims: self.person_claims.clone(),
            detail_types: self.detail_types.clone(),
            allowed_people: self.allowed_people.clone(),
            created_at,
            updated_at: created_at,
        };
        if let Some(known) = known {
            let changed_since = known.updated_at != created_at;
            let is_same = known.tenant == tenant && (changed_since || **known == resource);
            return Decision::repeated(known, is_same, KIND);
        }
        text::filled("identifier", &self.identifier, limits::TARGET_SERVICE_MAX_CHARS)?;
        text::filled("identifier", &self.key, limits::TARGET_SERVICE_MAX_CHARS)?;
        if self.agent.is_some() {
            caller.check_can_vouch_for_agents("agent_id")?;
        }
        check(state, caller, &resource)?;
        // The index of names has both spellings, and each must lead to one resource.
        let is_taken = |name: &str| state.resources.named(tenant, name).is_some();
        if is_taken(&self.key) || is_taken(&self.identifier) {
            return Err(Refusal::Exists(KIND));
        }
        let most = limits::RESOURCES_PER_TENANT_MAX;
        Refusal::check_room(state.resources.count(&tenant), most, "resources in this environment")?;
        Ok(Decision::storing(tenant, resource, ProtectedResourceEvent::Created))
    }
}

/// Checks the fields that can change.
fn check(state: &State, caller: Caller<'_>, resource: &ProtectedResource) -> Result<(), Refusal> {
    text::name("name", &resource.name)?;
    if resource.scopes.is_empty() || resource.scopes.len() > limits::RESOURCE_SCOPES_MAX {
        let most = limits::RESOURCE_SCOPES_MAX;
        return Err(invalid("scopes", format!("must have 1 to {most} scopes")));
    }
    for (place, one) in resource.scopes.iter().enumerate() {
        let is_repeated = resource.scopes[..place].iter().any(|other| other.name == one.name);
        if !scope::is_valid(&one.name) || one.name.ends_with('*') || is_repeated {
            return Err(invalid("scopes", format!("entry {place} is not a new scope without *")));
        }
        text::description(one.description.as_deref())?;
    }
    let is_known = |name: &String| resource.scopes.iter().any(|scope| scope.name == *name);
    if let Some(default) = &resource.default_scope
        && (default.is_empty()
            || default.len() > limits::SCOPES_MAX
            || !default.iter().all(is_known))
    {
        return Err(invalid("default_scope", "must have some of the scopes of the resource"));
    }
    if let Some(page) = &resource.documentation {
        text::filled("documentation", page, limits::DOCUMENTATION_URL_MAX_CHARS)?;
    }
    if !(1..=limits::TTL_MAX_S).contains(&resource.token_ttl_s) {
        return Err(invalid("token_ttl", format!("must be between 1 and {}", limits::TTL_MAX_S)));
    }
    let types = resource.detail_types.iter().flatten();
    text::list("detail_types", types, limits::DETAIL_TYPES_MAX, limits::TARGET_SERVICE_MAX_CHARS)?;
    if let AllowedPeople::Groups(patterns) = &resource.allowed_people {
        check_group_patterns(patterns)?;
    }
    // The agent that the resource has already can be revoked and forgotten by now.
    let known = state.resources.get(&resource.id).and_then(|known| known.agent);
    match resource.agent.filter(|agent| known != Some(*agent)) {
        Some(agent) => agent::find(state, caller, agent).map(drop),
        None => Ok(()),
    }
}

/// Every token for a person matches these patterns in the state machine, so their cost is bounded.
fn check_group_patterns(patterns: &[String]) -> Result<(), Refusal> {
    let field = "allowed_people.groups";
    text::list(field, patterns, limits::PATTERNS_MAX, limits::GROUP_MAX_CHARS)?;
    let searches: usize = patterns.iter().map(|it| it.matches('*').count().saturating_sub(1)).sum();
    if searches > limits::ALLOWED_PEOPLE_SEARCHES_MAX {
        return Err(invalid(field, "has too many wildcards; use one * per pattern"));
    }
    Ok(())
}

/// Changes a protected resource. `None` leaves a field as it is, `Some(None)` clears it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateResource {
    pub id: ResourceId,
    pub name: Option<String>,
    /// New scopes instead of all old ones.
    pub scopes: Option<Vec<ResourceScope>>,
    /// New scopes of a request that names none.
    pub default_scope: Option<Option<Vec<String>>>,
    /// A new form of its tokens.
    pub token_format: Option<TokenFormat>,
    /// Another agent of the service itself.
    pub agent: Option<Option<AgentId>>,
    /// Another page for developers.
    pub documentation: Option<Option<String>>,
    pub token_ttl_s: Option<Seconds>,
    pub person_claims: Option<BTreeSet<PersonClaim>>,
    pub detail_types: Option<Option<Vec<String>>>,
    pub allowed_people: Option<AllowedPeople>,
}

impl UpdateResource {
    /// Returns whether the command changes only the agent of the resource, or limits on its tokens.
    pub(crate) fn only_sets_limits(&self) -> bool {
        let Self {
            id: _,
            scopes: _,
            default_scope: _,
            agent: _,
            token_ttl_s: _,
            person_claims: _,
            detail_types: _,
            allowed_people: _,
            name,
            token_format,
            documentation,
        } = self;
        name.is_none() && token_format.is_none() && documentation.is_none()
    }
}

impl Decide for UpdateResource {
    type Reply = Arc<ProtectedResource>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = state.resources.find(caller.tenant()?, self.id).ok_or(Refusal::NotFound(KIND))?;
        let mut new = ProtectedResource::clone(old);
        let mut changed = Vec::new();
        set(&mut new.name, &self.name, "name", &mut changed);
        set(&mut new.scopes, &self.scopes, "scopes", &mut changed);
        set(&mut new.default_scope, &self.default_scope, "default_scope", &mut changed);
        set(&mut new.token_format, &self.token_format, "token_format", &mut changed);
        set(&mut new.agent, &self.agent, "agent_id", &mut changed);
        set(&mut new.documentation, &self.documentation, "documentation", &mut changed);
        set(&mut new.token_ttl_s, &self.token_ttl_s, "token_ttl", &mut changed);
        set(&mut new.person_claims, &self.person_claims, "person_claims", &mut changed);
        set(&mut new.detail_types, &self.detail_types, "detail_types", &mut changed);
        set(&mut new.allowed_people, &self.allowed_people, "allowed_people", &mut changed);
        if changed.is_empty() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        if new.agent.is_some() && new.agent != old.agent {
            caller.check_can_vouch_for_agents("agent_id")?;
        }
        check(state, caller, &new)?;
        new.updated_at = at;
        let event = |it| ProtectedResourceEvent::Updated(it, Arc::clone(old), changed);
        Ok(Decision::storing(new.tenant, new, event))
    }
}

/// Deletes a protected resource. Its tokens remain valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteResource(pub ResourceId);

impl Decide for DeleteResource {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let resource =
            state.resources.find(caller.tenant()?, self.0).ok_or(Refusal::NotFound(KIND))?;
        let event = ProtectedResourceEvent::Deleted(Arc::clone(resource));
        Ok(Decision::one(resource.tenant, event, Deleted))
    }
}
