//! Plans the `resources` section.

use std::collections::BTreeSet;

use authrai_api_base::problem::{ApiResult, Problem};
use authrai_api_types::{
    configuration::{ConfiguredResource, plan::ConfiguredKind},
    policy::references::{NamedResource, ResourceNames},
    resource::CreateResource,
};
use authrai_core::{
    State,
    change_set::Change,
    id::{AgentId, ResourceId, Tenant},
    mark::ConfigObject,
    protected_resource::{self, DeleteResource, Identifier, UpdateResource},
    spelling::current::folded_name,
};
use authrai_protocol::oauth::resource_key;
use authrai_sys::mint;
use authrai_text::untrusted::quoted;

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject},
    upstreams,
};
use crate::routes::resources::check_identifier;

/// The section's entries, each matched with the resource that it describes. Matching happens before
/// planning, because policies need the resource IDs.
pub(super) struct Matched {
    entries: Vec<MatchedEntry>,
    /// The existing resources that no entry describes.
    unlisted: Vec<ResourceId>,
}

struct MatchedEntry {
    resource: CreateResource,
    extra: ConfiguredResource,
    /// The ID of the existing resource, or a new one.
    id: ResourceId,
    /// Why the entry matches no resource and cannot create one.
    error: Option<Problem>,
}

impl Matched {
    /// Matches `entries` with `tenant`'s resources: by `id`, then by name, then by identifier.
    pub(super) fn new(
        state: &State,
        tenant: Tenant,
        entries: Vec<(CreateResource, ConfiguredResource)>,
    ) -> Self {
        let mut unlisted: BTreeSet<_> =
            state.resources.list(&tenant).map(|resource| resource.id).collect();
        let mut ids = vec![None; entries.len()];

        // Each pass considers only the resources that earlier passes left unmatched.
        for (id, (_, extra)) in ids.iter_mut().zip(&entries) {
            *id = extra.id.and_then(|id| unlisted.take(&id));
        }
        for (id, (resource, _)) in ids.iter_mut().zip(&entries) {
            let named = state.resources.by_name(tenant, &resource.name);
            *id = id.or_else(|| unlisted.take(&named?.id));
        }
        for (id, (resource, _)) in ids.iter_mut().zip(&entries) {
            let key = resource_key(&resource.identifier).unwrap_or_default();
            let located = state.resources.with_identifier(tenant, &key);
            *id = id.or_else(|| unlisted.take(&located?.id));
        }

        let mut names = BTreeSet::new();
        let mut matched = Vec::with_capacity(entries.len());
        for ((resource, extra), id) in entries.into_iter().zip(ids) {
            let error = if extra.id.is_some() && extra.id != id {
                let message = "matches nothing in this environment, or is listed twice; remove it \
                               to match by name";
                Some(Problem::invalid_field("id", message))
            } else if !names.insert(folded_name(&resource.name)) {
                let message = format!("{} is listed twice, ignoring case", quoted(&resource.name));
                Some(Problem::invalid_field("name", message))
            } else {
                None
            };
            let id = id.unwrap_or_else(|| ResourceId::from_ulid(mint::ulid()));
            matched.push(MatchedEntry { resource, extra, id, error });
        }
        Self { entries: matched, unlisted: unlisted.into_iter().collect() }
    }

    /// Like [`Self::new`], but for a `state` that has no resources. Each entry keeps its configured
    /// ID.
    pub(super) fn offline(
        state: &State,
        tenant: Tenant,
        mut entries: Vec<(CreateResource, ConfiguredResource)>,
    ) -> Self {
        let ids: Vec<_> = entries.iter_mut().map(|(_, extra)| extra.id.take()).collect();
        let mut matched = Self::new(state, tenant, entries);
        for (entry, id) in matched.entries.iter_mut().zip(ids) {
            entry.id = id.unwrap_or(entry.id);
        }
        matched
    }

    /// Returns the names that the configuration's rules can use.
    pub(super) fn names(&self) -> ResourceNames {
        ResourceNames::configured(self.entries.iter().map(|entry| NamedResource {
            id: entry.id,
            name: entry.resource.name.clone(),
            identifier: entry.resource.identifier.clone(),
        }))
    }
}

pub(super) fn plan(planner: &mut Planner, Matched { entries, unlisted }: Matched) {
    let before = planner.before.clone();
    for old in planner.pruned(unlisted).iter().filter_map(|id| before.resources.get(id)) {
        // An unregistered target has no list of scopes, so deleting a resource can grant access.
        let subject = Subject::new(ConfiguredKind::Resource, &old.name, old.id, "resources");
        planner.delete(subject, Phase::Switch, Change::DeleteResource(DeleteResource(old.id)));
    }

    let agents = planner.agents();
    planner.each("resources", entries, |planner, path, entry| {
        plan_entry(planner, path, &agents, entry)
    });
}

fn plan_entry(
    planner: &mut Planner,
    path: &str,
    agents: &Index<AgentId>,
    MatchedEntry { resource: entry, extra, id, error }: MatchedEntry,
) -> ApiResult<()> {
    if let Some(error) = error {
        return Err(error);
    }

    let agent_id = match &extra.agent {
        Some(name) => {
            Some(agents.resolve(name).map_err(|why| Problem::invalid_field("agent", why))?)
        }
        None => entry.agent_id,
    };
    if let Some(agent_id) = agent_id {
        planner.create_early(agent_id);
    }

    let old = planner.before.resources.get(&id).cloned();
    if let Some(old) = &old {
        planner.adopt(path, &ConfigObject::resource(old));
    }

    let upstream =
        entry.upstream.as_ref().map(|new| upstreams::plan(planner, path, id, new)).transpose()?;
    let sets_secret = upstream.as_ref().is_some_and(|upstream| upstream.client_secret.is_some());
    let replaces_secret = sets_secret && planner.before.resources.contains(&id);

    let new =
        CreateResource { agent_id, ..entry }.into_command(id, upstream, planner.before.version);
    let subject = Subject::new(ConfiguredKind::Resource, &new.name, id, path);
    if old.as_ref().is_none_or(|old| *old.key != new.key) {
        check_identifier(planner.state(), planner.tenant.org, &new.key)?;
    }

    let gains_first_tools = new.tools.as_ref().is_some_and(|tools| !tools.is_empty())
        && old.as_ref().is_some_and(|old| old.tools.as_ref().is_some_and(Vec::is_empty));
    let (phase, change) = if gains_first_tools {
        // An empty list denies every call, so filling it is an addition. An interrupted apply can
        // leave more of these than one entry holds.
        let mut rest = build_full_update(new);
        let tools = UpdateResource { id, tools: rest.tools.take(), ..Default::default() };
        planner.rehearse(Phase::Switch, Change::UpdateResource(rest))?;
        (Phase::Addition, Change::UpdateResource(tools))
    } else if old.is_some() {
        (Phase::Switch, Change::UpdateResource(build_full_update(new)))
    } else {
        (Phase::Switch, Change::CreateResource(new))
    };

    let is_changed = planner.make(subject, phase, change, |state| {
        Some(export::resource(state, agents, state.resources.get(&id)?))
    })?;
    if is_changed && replaces_secret {
        planner.record_hidden("upstream.client_secret");
    }
    Ok(())
}

/// Returns the update that sets every field as `new` would.
fn build_full_update(new: protected_resource::CreateResource) -> UpdateResource {
    UpdateResource {
        id: new.id,
        identifier: Some(Identifier { url: new.identifier, key: new.key }),
        name: Some(new.name),
        name_key: new.name_key,
        scopes: Some(new.scopes),
        default_scope: Some(new.default_scope),
        token_format: Some(new.token_format),
        agent: Some(new.agent),
        documentation: Some(new.documentation),
        token_ttl_s: Some(new.token_ttl_s),
        person_claims: Some(new.person_claims),
        tools: Some(new.tools),
        allowed_people: Some(new.allowed_people),
        upstream: Some(new.upstream),
    }
}
