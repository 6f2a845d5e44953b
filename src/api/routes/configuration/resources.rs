//! Plans the `resources` section.

use authrai_core::{
    State,
    change_set::Change,
    id::{AgentId, ResourceId},
    protected_resource::{self, DeleteResource, UpdateResource},
};
use authrai_http::problem::{ApiResult, Problem};
use authrai_protocol::oauth::resource_key;
use authrai_sys::mint;

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject, invalid},
};
use crate::api::{
    routes::resources::check_identifier,
    wire::{
        configuration::{ConfiguredResource, plan::ConfiguredKind},
        resource::CreateResource,
    },
};

pub(super) fn plan(planner: &mut Planner, entries: Vec<(CreateResource, ConfiguredResource)>) {
    let (before, agents) = (planner.before.clone(), planner.agents());
    let existing = before.resources.list(&planner.tenant).map(|it| (it.id, Some(&*it.key)));
    let urls: Vec<_> = entries.iter().map(|(it, _)| resource_key(&it.identifier)).collect();
    let keys: Vec<_> = urls.iter().map(|url| (None, url.as_deref())).collect();
    let (matches, unlisted) = Index::new("identifier", existing).assign(&keys);
    for old in planner.pruned(unlisted).iter().filter_map(|id| before.resources.get(id)) {
        // An unregistered target has no list of scopes, so deleting a resource can grant access.
        let subject = Subject::new(ConfiguredKind::Resource, &old.name, old.id, "resources");
        planner.delete(subject, Phase::Switch, Change::DeleteResource(DeleteResource(old.id)));
    }
    planner.each("resources", entries.into_iter().zip(matches), |planner, path, (entry, found)| {
        one(planner, path, &agents, entry, found.map_err(invalid)?)
    });
}

fn one(
    planner: &mut Planner,
    path: &str,
    agents: &Index<AgentId>,
    (entry, extra): (CreateResource, ConfiguredResource),
    old: Option<ResourceId>,
) -> ApiResult<()> {
    let named = extra.agent.map(|it| agents.resolve(&it)).transpose();
    let agent_id = named.map_err(|why| Problem::invalid_field("agent", why))?.or(entry.agent_id);
    agent_id.into_iter().for_each(|id| planner.create_early(id));
    let id = old.unwrap_or_else(|| ResourceId::from_ulid(mint::ulid()));
    let new = CreateResource { agent_id, ..entry }.into_command(id);
    let subject = Subject::new(ConfiguredKind::Resource, &new.name, id, path);
    let change = match old {
        Some(_) => Change::UpdateResource(replacing(new)),
        None => {
            check_identifier(planner.state(), planner.tenant.org, &new.key)?;
            Change::CreateResource(new)
        }
    };
    let describe = |state: &State| Some(export::resource(state, agents, state.resources.get(&id)?));
    planner.make(subject, (Phase::Switch, change), describe).map(drop)
}

/// Returns the update that sets every field as `new` would.
fn replacing(new: protected_resource::CreateResource) -> UpdateResource {
    UpdateResource {
        id: new.id,
        name: Some(new.name),
        scopes: Some(new.scopes),
        default_scope: Some(new.default_scope),
        token_format: Some(new.token_format),
        agent: Some(new.agent),
        documentation: Some(new.documentation),
        token_ttl_s: Some(new.token_ttl_s),
        person_claims: Some(new.person_claims),
        tools: Some(new.tools),
        allowed_people: Some(new.allowed_people),
    }
}
