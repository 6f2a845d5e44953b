//! Finds renames that a plan takes for additions.
//!
//! An entry without an `id` that matches nothing creates an object, and the old one stays. The rules
//! then protect only one of the two.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    policy::Effect,
    protected_resource::ProtectedResource,
};
use authrai_policy::Subject;
use authrai_sys::untrusted::quoted;
use authrai_wire::policy::finding::field_error;

use super::{matching::managed_agents, planner::Planner};

pub(super) fn check(planner: &mut Planner, before: &State, after: &State) {
    check_copied_resources(planner, before, after);
    warn_about_abandoned_resources(planner, before, after);
    warn_about_unlisted_agents(planner, before, after);
}

/// Finds a new resource without rules that has the tools of an unlisted one with rules, as when a
/// gateway's upstream is renamed.
fn check_copied_resources(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    let named = named_by_rules(after, tenant);
    let mut unlisted: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for old in named.iter().filter_map(|id| after.resources.get(id)) {
        if planner.path_of(Subject::Resource(old.id)).is_none() {
            unlisted.entry(tool_names(old)).or_default().push(old);
        }
    }
    unlisted.remove(&BTreeSet::new());

    for new in after.resources.list(&tenant) {
        if before.resources.contains(&new.id) || named.contains(&new.id) {
            continue;
        }
        let similar = unlisted.get(&tool_names(new)).into_iter().flatten();
        let Some(old) = similar.max_by_key(|old| is_copy(old, new)) else { continue };

        let path = planner.path_of(Subject::Resource(new.id)).unwrap_or("resources").to_owned();
        let message = format!(
            "{} has the same tools as {}, but none of its rules. If you renamed and moved that \
             resource, add `id: {}` to this entry. If both are meant to exist, apply them together.",
            quoted(&new.name),
            quoted(&old.name),
            old.id,
        );
        if is_copy(old, new) {
            planner.reject(field_error(format!("configuration.{path}.name"), &message));
        } else {
            planner.warn(path, message);
        }
    }
}

fn tool_names(resource: &ProtectedResource) -> BTreeSet<&str> {
    resource.tools.iter().flatten().map(|tool| tool.name.as_str()).collect()
}

/// Whether both have identical tools at the same host. A second instance of a server gets other scopes.
fn is_copy(old: &ProtectedResource, new: &ProtectedResource) -> bool {
    old.key.split('/').nth(2) == new.key.split('/').nth(2) && old.tools == new.tools
}

/// Warns if the plan creates an agent, while a restricting rule in the files names one that they omit.
fn warn_about_unlisted_agents(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    if managed_agents(after, tenant).all(|agent| before.agents.get(&agent.id).is_some()) {
        return;
    }

    let policies = after
        .policies
        .list(&tenant)
        .filter(|policy| policy.is_active && planner.path_of(Subject::Policy(policy.id)).is_some());
    let restricted: BTreeSet<_> = policies
        .flat_map(|policy| policy.rules.iter())
        .filter(|rule| !matches!(rule.effect, Effect::Allow(_)))
        .flat_map(|rule| rule.agents.iter().flatten())
        .collect();

    for agent in managed_agents(after, tenant) {
        if restricted.contains(&agent.name) && planner.path_of(Subject::Agent(agent.id)).is_none() {
            let message = format!(
                "A rule restricts {}, which is not in `agents`. If you renamed it, add `id: {}` to \
                 its entry, and update the rule.",
                quoted(&agent.name),
                agent.id,
            );
            planner.warn("agents".to_owned(), message);
        }
    }
}

/// An entry whose name and identifier both change is a new resource. Its rules would move to it,
/// and leave the old one registered and unprotected.
fn warn_about_abandoned_resources(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    let still_named = named_by_rules(after, tenant);
    for id in named_by_rules(before, tenant).difference(&still_named) {
        let is_abandoned =
            planner.has_resources_section && planner.path_of(Subject::Resource(*id)).is_none();
        if let Some(resource) = after.resources.get(id).filter(|_| is_abandoned) {
            let message = format!(
                "{} at {} stays registered, but no rule will name it any more. If you renamed and \
                 moved it, add `id: {id}` to its entry. Otherwise, delete it with --prune.",
                quoted(&resource.name),
                resource.identifier
            );
            planner.warn("resources".to_owned(), message);
        }
    }
}

fn named_by_rules(state: &State, tenant: Tenant) -> BTreeSet<ResourceId> {
    let active = state.policies.list(&tenant).filter(|policy| policy.is_active);
    let rules = active.flat_map(|policy| policy.rules.iter());
    rules.flat_map(|rule| rule.resources.iter().flatten().copied()).collect()
}
