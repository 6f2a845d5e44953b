//! Detects renames that a plan would mistake for additions.
//!
//! If a renamed entry has no `id`, it may match nothing. The plan then creates a new object and
//! keeps the old one, and the rules protect only one of the two.

use std::collections::{BTreeMap, BTreeSet};

use authrai_api_types::policy::finding::field_error;
use authrai_core::{
    State,
    id::{PolicyId, ResourceId, Tenant},
    policy::{Effect, RuleRef},
    protected_resource::ProtectedResource,
};
use authrai_policy::Subject;
use authrai_text::untrusted::quoted;

use super::{matching::managed_agents, planner::Planner};

/// The most resources that are compared for one tool name.
const NAMESAKES_MAX: usize = 32;

pub(super) fn check(planner: &mut Planner, before: &State, after: &State) {
    check_copied_resources(planner, before, after);
    warn_about_abandoned_resources(planner, before, after);
    warn_about_unlisted_agents(planner, before, after);
}

/// Looks for a new resource that shares its tools with an existing resource that the configuration
/// does not list. The new resource is reported if it lacks some of the existing one's rules. This
/// happens when a gateway's upstream is renamed.
fn check_copied_resources(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    let rules = rules_by_resource(after, tenant);
    let mut unlisted: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for old in rules.keys().filter_map(|id| after.resources.get(id)) {
        if planner.path_of(Subject::Resource(old.id)).is_none() {
            for tool in old.tools.iter().flatten() {
                unlisted.entry(&tool.name).or_default().push((old, tool));
            }
        }
    }

    for new in after.resources.list(&tenant) {
        if before.resources.contains(&new.id) {
            continue;
        }

        let mut overlaps = BTreeMap::new();
        for tool in new.tools.iter().flatten() {
            for (old, namesake) in
                unlisted.get(&tool.name).into_iter().flatten().take(NAMESAKES_MAX)
            {
                let overlap =
                    overlaps.entry(old.id).or_insert(Overlap { old, names: 0, copies: 0 });
                overlap.names += 1;
                overlap.copies += usize::from(
                    namesake.scope == tool.scope && namesake.signature == tool.signature,
                );
            }
        }

        let similar = overlaps.values().filter(|overlap| {
            let has_its_rules = rules
                .get(&new.id)
                .is_some_and(|new_rules| new_rules.is_superset(&rules[&overlap.old.id]));
            overlap.is_half(overlap.names) && !has_its_rules
        });
        let Some(overlap) = similar.max_by_key(|overlap| overlap.is_copy(new)) else { continue };

        let old = overlap.old;
        let path = planner.path_of(Subject::Resource(new.id)).unwrap_or("resources").to_owned();
        let message = format!(
            "{} shares its tools with {}, but not all of its rules. If you renamed and moved that \
             resource, add `id: {}` to this entry. If both are meant to exist, apply them together.",
            quoted(&new.name),
            quoted(&old.name),
            old.id,
        );
        if overlap.is_copy(new) {
            planner.reject(field_error(format!("configuration.{path}.name"), &message));
        } else {
            planner.warn(path, message);
        }
    }
}

/// The tools that a new resource has in common with an old one.
struct Overlap<'a> {
    old: &'a ProtectedResource,
    /// The number of tools with the same name.
    names: usize,
    /// How many of those also have the same scope and signature.
    copies: usize,
}

impl Overlap<'_> {
    /// Whether `count` is at least half of the old resource's tools.
    fn is_half(&self, count: usize) -> bool {
        2 * count >= self.old.tools.as_ref().map_or(0, Vec::len)
    }

    /// Whether `new` looks like a copy: it has the same host, and at least half of the old tools
    /// match in scope and signature. A second instance of a server would have different scopes.
    fn is_copy(&self, new: &ProtectedResource) -> bool {
        self.old.key.split('/').nth(2) == new.key.split('/').nth(2) && self.is_half(self.copies)
    }
}

/// Warns if the plan creates an agent while a restricting rule names an unlisted one, which
/// suggests a rename.
fn warn_about_unlisted_agents(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    if managed_agents(after, tenant).all(|agent| before.agents.get(&agent.id).is_some()) {
        return;
    }

    let restricted: BTreeSet<_> = after
        .policies
        .list(&tenant)
        .filter(|policy| policy.is_active && planner.path_of(Subject::Policy(policy.id)).is_some())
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

/// Warns about resources that stay registered but lose their rules. If an entry's name and
/// identifier both change, the plan creates a new resource. The rules then move to the new resource
/// and leave the old one unprotected.
fn warn_about_abandoned_resources(planner: &mut Planner, before: &State, after: &State) {
    let tenant = planner.tenant;
    let rules = rules_by_resource(after, tenant);
    let of_new_resources = rules.iter().filter(|(id, _)| !before.resources.contains(id));
    let naming_new = policies_of(of_new_resources.flat_map(|(_, rules)| rules));

    for (id, earlier) in &rules_by_resource(before, tenant) {
        let remaining = policies_of(rules.get(id).into_iter().flatten());
        let is_replaced =
            policies_of(earlier).difference(&remaining).any(|policy| naming_new.contains(policy));
        if !is_replaced && !remaining.is_empty() {
            continue;
        }

        let is_abandoned =
            planner.has_resources_section && planner.path_of(Subject::Resource(*id)).is_none();
        if is_abandoned && let Some(resource) = after.resources.get(id) {
            let message = format!(
                "{} at {} stays registered, but rules stop naming it. If you renamed and \
                 moved it, add `id: {id}` to its entry. Otherwise, delete it with --prune.",
                quoted(&resource.name),
                resource.identifier
            );
            planner.warn("resources".to_owned(), message);
        }
    }
}

/// Returns the active rules that name each resource.
fn rules_by_resource(state: &State, tenant: Tenant) -> BTreeMap<ResourceId, BTreeSet<RuleRef>> {
    let mut rules: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for policy in state.policies.list(&tenant).filter(|policy| policy.is_active) {
        for (index, rule) in (0..=u16::MAX).zip(policy.rules.iter()) {
            for id in rule.resources.iter().flatten() {
                rules.entry(*id).or_default().insert(RuleRef { policy: policy.id, rule: index });
            }
        }
    }
    rules
}

fn policies_of<'a>(rules: impl IntoIterator<Item = &'a RuleRef>) -> BTreeSet<PolicyId> {
    rules.into_iter().map(|rule| rule.policy).collect()
}
