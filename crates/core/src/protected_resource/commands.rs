//! Protected resource commands.

use std::{collections::BTreeSet, sync::Arc};

use authrai_token::scope;
use serde::{Deserialize, Serialize};

use super::{
    AllowedPeople, PersonClaim, ProtectedResource, ProtectedResourceEvent, ResourceScope,
    TokenFormat, Tool, tools,
};
use crate::{
    Decide, Decided, Decision, MatchKey, Millis, Permission, Rejection, ResourceKind, Seconds,
    SecretHolders, Since, State, agent,
    audited::{set, without_secrets},
    authority::caller::Caller,
    characters,
    id::{AgentId, ResourceId},
    limits, policy,
    reply::Deleted,
    text::{self, invalid},
    token::ANY_TARGET,
    upstream::Upstream,
};

const KIND: ResourceKind = ResourceKind::ProtectedResource;

/// Registers a protected resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateResource {
    pub id: ResourceId,
    /// The URL as entered by its owner.
    pub identifier: String,
    /// The normalized URL.
    pub key: String,
    /// 1 to 100 characters.
    pub name: String,
    /// From [`crate::spelling::current::resource_name_key`].
    pub name_key: Since<3, MatchKey>,
    /// 1 to 100 scopes.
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
    /// The upstream service, which each person accesses with their own account.
    pub upstream: Option<Arc<Upstream>>,
}

impl Decide for CreateResource {
    type Reply = Arc<ProtectedResource>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let existing = state.resources.get(&self.id);
        let created_at = existing.map_or(at, |existing| existing.created_at);
        let mut resource = ProtectedResource {
            id: self.id,
            tenant,
            identifier: self.identifier.as_str().into(),
            key: self.key.as_str().into(),
            name: self.name.clone(),
            name_key: self.name_key.clone(),
            scopes: self.scopes.clone(),
            default_scope: self.default_scope.clone(),
            token_format: self.token_format,
            agent: self.agent,
            documentation: self.documentation.clone(),
            token_ttl_s: self.token_ttl_s,
            person_claims: self.person_claims.clone(),
            tools: self.tools.clone(),
            allowed_people: self.allowed_people.clone(),
            moves: 0,
            created_at,
            updated_at: created_at,
            upstream: self.upstream.clone(),
            upstream_set_by: existing.map_or_default(|existing| existing.upstream_set_by.clone()),
            gateway_secret: existing.and_then(|existing| existing.gateway_secret.clone()),
            edits: Default::default(),
        };

        if let Some(existing) = existing {
            let changed_since = existing.updated_at != created_at;
            let is_same = existing.tenant == tenant && (changed_since || **existing == resource);
            return Decision::repeated(existing, is_same, KIND);
        }

        if self.agent.is_some() {
            caller.check_can_vouch_for_agents("agent_id")?;
        }
        if let Some(upstream) = &self.upstream {
            check_can_change_upstream(caller)?;
            upstream.check(None)?;
            resource.upstream_set_by = caller.holders_of_change(state, at).bounded()?;
        }

        check_identifier(state, &resource)?;
        check(state, caller, &resource)?;
        let max = limits::RESOURCES_PER_TENANT_MAX;
        Rejection::check_room(
            state.resources.count(&tenant),
            max,
            "resources in this environment",
        )?;

        Ok(Decision::storing(tenant, resource, ProtectedResourceEvent::Created))
    }
}

/// Checks that the resource's URL is valid and not used by another resource.
fn check_identifier(state: &State, resource: &ProtectedResource) -> Result<(), Rejection> {
    // The index holds both the original and normalized URL, and each must map to one resource.
    for url in [&resource.identifier, &resource.key] {
        text::filled("identifier", url, limits::TARGET_SERVICE_MAX_CHARS)?;
        let holder = state.resources.with_identifier(resource.tenant, url);
        if holder.is_some_and(|holder| holder.id != resource.id) {
            return Err(Rejection::Exists(KIND));
        }
    }
    Ok(())
}

/// Validates all fields except the identifier and the upstream.
fn check(state: &State, caller: Caller<'_>, resource: &ProtectedResource) -> Result<(), Rejection> {
    check_name(state, resource)?;
    check_scopes(resource)?;
    if let Some(page) = &resource.documentation {
        text::filled("documentation", page, limits::DOCUMENTATION_URL_MAX_CHARS)?;
    }
    if !(1..=limits::TTL_MAX_S).contains(&resource.token_ttl_s) {
        return Err(invalid("token_ttl", format!("must be between 1 and {}", limits::TTL_MAX_S)));
    }

    let tools = resource.tools.as_deref().unwrap_or_default();
    tools::check(tools, state.version, |name| has_scope(resource, name))?;
    if let AllowedPeople::Groups(patterns) = &resource.allowed_people {
        check_group_patterns(patterns)?;
    }

    // Only check a newly assigned agent. The existing one may have been revoked and removed by now.
    let old_agent = state.resources.get(&resource.id).and_then(|old| old.agent);
    if let Some(agent) = resource.agent
        && old_agent != Some(agent)
    {
        agent::find(state, caller, agent)?;
    }
    Ok(())
}

/// Validates `scopes` and `default_scope`.
fn check_scopes(resource: &ProtectedResource) -> Result<(), Rejection> {
    if resource.scopes.is_empty() || resource.scopes.len() > limits::RESOURCE_SCOPES_MAX {
        let max = limits::RESOURCE_SCOPES_MAX;
        return Err(invalid("scopes", format!("must have 1 to {max} scopes")));
    }

    for (index, ResourceScope { name, description }) in resource.scopes.iter().enumerate() {
        if resource.scopes[..index].iter().any(|other| other.name == *name) {
            return Err(text::invalid_scope("scopes", name, "is a duplicate"));
        }
        if !scope::is_valid(name) || name.ends_with('*') {
            return Err(text::invalid_scope("scopes", name, "is not a scope without *"));
        }
        text::description(description.as_deref())?;
    }

    let Some(default) = &resource.default_scope else { return Ok(()) };
    let max = limits::SCOPES_MAX;
    if !(1..=max).contains(&default.len()) {
        return Err(invalid("default_scope", format!("must have 1 to {max} scopes")));
    }
    if let Some(unknown) = default.iter().find(|name| !has_scope(resource, name)) {
        let problem = "is not one of the resource's scopes";
        return Err(text::invalid_scope("default_scope", unknown, problem));
    }
    Ok(())
}

fn has_scope(resource: &ProtectedResource, name: &str) -> bool {
    resource.scopes.iter().any(|scope| scope.name == name)
}

/// Checks that the name is unambiguous wherever the API accepts a name, ID or URL.
fn check_name(state: &State, resource: &ProtectedResource) -> Result<(), Rejection> {
    text::name("name", &resource.name)?;

    let name = characters::trim(&resource.name);
    let folded = resource.folded_name();
    let is_url = folded.contains("://") || folded.starts_with("urn:");
    let is_id = name.parse::<ResourceId>().is_ok() || name.parse::<AgentId>().is_ok();
    if folded == ANY_TARGET || folded.contains('*') || is_url || is_id {
        return Err(invalid(
            "name",
            "cannot be `any`, contain *, or look like a URL or an ID; use a name such as Store",
        ));
    }

    match state.resources.with_name(resource.tenant, &resource.name, &folded) {
        Some(other) if other.id != resource.id => Err(invalid(
            "name",
            format!(
                "is already the name of the resource at {}, ignoring case; choose another name, \
                 or update that resource",
                without_secrets(&other.identifier)
            ),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Limits the number and complexity of group patterns, because the state machine matches them for
/// every on-behalf-of token.
fn check_group_patterns(patterns: &[String]) -> Result<(), Rejection> {
    let field = "allowed_people.groups";
    text::list(field, patterns, limits::PATTERNS_MAX, limits::GROUP_MAX_CHARS)?;

    let searches: usize =
        patterns.iter().map(|pattern| pattern.matches('*').count().saturating_sub(1)).sum();
    if searches > limits::ALLOWED_PEOPLE_SEARCHES_MAX {
        return Err(invalid(field, "has too many wildcards; use one * per pattern"));
    }
    Ok(())
}

/// A resource's URL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identifier {
    /// The URL as entered by its owner.
    pub url: String,
    /// The normalized URL.
    pub key: String,
}

/// Updates a protected resource. `None` leaves a field unchanged; `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateResource {
    pub id: ResourceId,
    /// Moves the resource to a new URL. This revokes existing tokens, grants and approvals for both
    /// the old and the new URL.
    pub identifier: Option<Identifier>,
    pub name: Option<String>,
    /// The key of `name`, if that is set.
    pub name_key: Since<3, MatchKey>,
    /// Replaces all scopes.
    pub scopes: Option<Vec<ResourceScope>>,
    /// The scopes used when a request specifies none.
    pub default_scope: Option<Option<Vec<String>>>,
    /// The format of its tokens.
    pub token_format: Option<TokenFormat>,
    /// The resource's own agent.
    pub agent: Option<Option<AgentId>>,
    /// A developer documentation URL.
    pub documentation: Option<Option<String>>,
    pub token_ttl_s: Option<Seconds>,
    pub person_claims: Option<BTreeSet<PersonClaim>>,
    pub tools: Option<Option<Vec<Tool>>>,
    pub allowed_people: Option<AllowedPeople>,
    /// Changing the upstream's settings revokes the resource's tokens, grants and approvals. If the
    /// settings are unchanged and the client secret is omitted, the stored secret is kept.
    pub upstream: Option<Option<Arc<Upstream>>>,
}

impl UpdateResource {
    /// Whether the command only changes the resource's agent or its token limits, or removes its
    /// upstream.
    pub(crate) fn only_sets_limits(&self) -> bool {
        let Self {
            id: _,
            name_key: _,
            scopes: _,
            default_scope: _,
            agent: _,
            token_ttl_s: _,
            person_claims: _,
            tools: _,
            allowed_people: _,
            identifier,
            name,
            token_format,
            documentation,
            upstream,
        } = self;

        identifier.is_none()
            && name.is_none()
            && token_format.is_none()
            && documentation.is_none()
            && !matches!(upstream, Some(Some(_)))
    }
}

impl Decide for UpdateResource {
    type Reply = Arc<ProtectedResource>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old =
            state.resources.find(caller.tenant()?, self.id).ok_or(Rejection::NotFound(KIND))?;
        let mut new = ProtectedResource::clone(old);
        let mut changed = Vec::new();

        if let Some(Identifier { url, key }) = &self.identifier
            && *url != *old.identifier
        {
            new.identifier = url.as_str().into();
            new.key = key.as_str().into();
            new.moves = old.moves.wrapping_add(1);
            changed.push("identifier");
        }

        set(&mut new.name, &self.name, "name", &mut changed);
        if new.name != old.name {
            new.name_key = self.name_key.clone();
        }
        set(&mut new.scopes, &self.scopes, "scopes", &mut changed);
        set(&mut new.default_scope, &self.default_scope, "default_scope", &mut changed);
        set(&mut new.token_format, &self.token_format, "token_format", &mut changed);
        set(&mut new.agent, &self.agent, "agent_id", &mut changed);
        set(&mut new.documentation, &self.documentation, "documentation", &mut changed);
        set(&mut new.token_ttl_s, &self.token_ttl_s, "token_ttl", &mut changed);
        set(&mut new.person_claims, &self.person_claims, "person_claims", &mut changed);
        set(&mut new.tools, &self.tools, "tools", &mut changed);
        set(&mut new.allowed_people, &self.allowed_people, "allowed_people", &mut changed);

        if let Some(upstream) = &self.upstream
            && !keeps_upstream(old.upstream.as_deref(), upstream.as_deref())
        {
            check_can_change_upstream(caller)?;
            replace_upstream(&mut new, upstream.clone(), &caller.holders_of_change(state, at))?;
            changed.push("upstream");
        }
        if changed.is_empty() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        let is_moved = new.identifier != old.identifier;
        if is_moved || new.name != old.name || !only_hides(old, &new) {
            check_can_change_rules(caller)?;
        }
        // The resource's agent can exchange any token issued for the resource's URL, so changing
        // the agent or the URL gives an agent new access.
        if new.agent.is_some() && (is_moved || new.agent != old.agent) {
            caller.check_can_vouch_for_agents("agent_id")?;
        }
        if is_moved {
            check_identifier(state, &new)?;
        }
        check(state, caller, &new)?;

        new.updated_at = at;
        new.edits = old.edits.next(state.version);
        let restarts = policy::restart_budgets(state, old, &new);
        let mut decision = Decision::storing(new.tenant, new, |new| {
            ProtectedResourceEvent::Updated(new, Arc::clone(old), changed)
        });
        decision.events.extend(restarts);
        Ok(decision)
    }
}

fn keeps_upstream(old: Option<&Upstream>, new: Option<&Upstream>) -> bool {
    match (old, new) {
        (Some(old), Some(new)) if new.client_secret.is_none() => old.settings == new.settings,
        _ => old == new,
    }
}

fn replace_upstream(
    resource: &mut ProtectedResource,
    new: Option<Arc<Upstream>>,
    author: &SecretHolders,
) -> Result<(), Rejection> {
    let old = resource.upstream.as_deref();
    resource.upstream_set_by = match &new {
        Some(new) => {
            new.check(old)?;
            // Keep the earlier authors. Someone who edits one setting has not necessarily checked
            // the endpoints that others chose.
            resource.upstream_set_by.clone().and(author).bounded()?
        }
        None => SecretHolders::default(),
    };

    // Rotating only the client secret changes no endpoint, so existing grants stay valid.
    if old.map(|old| &old.settings) != new.as_ref().map(|new| &new.settings) {
        resource.moves = resource.moves.wrapping_add(1);
    }
    resource.upstream = new;
    Ok(())
}

fn check_can_change_upstream(caller: Caller<'_>) -> Result<(), Rejection> {
    if caller.is_administrator() {
        return Ok(());
    }
    Err(Rejection::forbidden(
        "changing a resource's upstream requires all permissions in the live environment, because \
         it decides where people's credentials are sent",
    ))
}

/// Whether `new` has the same tools as `old`, apart from hiding some of them.
fn only_hides(old: &ProtectedResource, new: &ProtectedResource) -> bool {
    let Some(old_tools) = &old.tools else { return new.tools.is_none() };
    let Some(new_tools) = &new.tools else { return false };

    old_tools.len() == new_tools.len()
        && old_tools
            .iter()
            .zip(new_tools)
            .all(|(old, new)| old == new || *new == Tool { hidden: true, ..old.clone() })
}

/// Requires `policies:write`. Rules refer to a resource by its name, URL and tools, so editing any
/// of these affects what the rules protect.
fn check_can_change_rules(caller: Caller<'_>) -> Result<(), Rejection> {
    caller.check_has(Permission::PoliciesWrite).map_err(|_| {
        Rejection::forbidden(
            "changing a resource's name, identifier or tools also requires the permission \
             policies:write, because rules depend on them. Hiding a tool does not",
        )
    })
}

/// Deletes a protected resource, and revokes its tokens, grants and approvals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteResource(pub ResourceId);

impl Decide for DeleteResource {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let resource =
            state.resources.find(caller.tenant()?, self.0).ok_or(Rejection::NotFound(KIND))?;
        let event = ProtectedResourceEvent::Deleted(Arc::clone(resource));
        Ok(Decision::one(resource.tenant, event, Deleted))
    }
}
