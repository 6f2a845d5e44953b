//! Starts a new count when a named budget changes what it counts.
//!
//! Otherwise, 25,000 cents that were spent would become 25,000 calls. A budget can have any number
//! of windows, so none is touched. Instead, a restart changes the digest under which they are
//! stored, and the old ones expire unseen.

use std::{collections::BTreeMap, sync::Arc};

use super::{Policy, PolicyEvent, Rule, RuleRef, charged_argument};
use crate::{
    Event, Gate, Since, State, characters,
    protected_resource::{ProtectedResource, Tool},
};

/// Returns the restarts of a policy whose rules are replaced with `rules`.
pub(super) fn after_edit(
    state: &State,
    old: &Policy,
    rules: &[Rule],
) -> Since<2, BTreeMap<u16, u64>> {
    let earlier: BTreeMap<_, _> =
        budgets(&old.rules).map(|(index, name, rule)| (name, (index, rule))).collect();

    let mut restarts = BTreeMap::new();
    for (index, name, rule) in budgets(rules) {
        let epoch = match earlier.get(name) {
            Some((old_index, old_rule)) if counts_the_same(old_rule, rule) => {
                old.restarts.get(old_index).copied()
            }
            // A removed budget of this name may have left windows behind.
            Some(_) | None => Some(state.policies.epoch(old.tenant)),
        };
        restarts.extend(epoch.map(|epoch| (index, epoch)));
    }
    Since::if_active(state.version, restarts)
}

/// Returns the events that restart the budgets on an argument whose unit `new` changes.
pub(crate) fn after_resource_update(
    state: &State,
    old: &ProtectedResource,
    new: &ProtectedResource,
) -> Vec<Event> {
    let replaces_unit = |tool: &Tool| {
        !tool.units.is_empty() && new.tool(&tool.name).is_none_or(|new| new.units != tool.units)
    };
    if !Gate::BudgetRestarts.is_open(state.version)
        || !old.tools.iter().flatten().any(replaces_unit)
    {
        return Vec::new();
    }

    let mut events = Vec::new();
    for policy in state.policies.list(&new.tenant) {
        let mut restarts = BTreeMap::clone(&policy.restarts);
        for (index, _, rule) in budgets(&policy.rules) {
            // Comparing units takes a pass over the tools, so skip budgets that have no count.
            if rule.resources.as_ref().is_some_and(|ids| ids.contains(&new.id))
                && state
                    .policies
                    .has_windows(new.tenant, RuleRef { policy: policy.id, rule: index })
                && let Some(old_unit) = rule.unit_among(old.tools.iter().flatten())
                && rule.unit_among(new.tools.iter().flatten()).is_some_and(|unit| unit != old_unit)
            {
                restarts.insert(index, state.policies.epoch(new.tenant));
            }
        }

        if restarts != *policy.restarts {
            let policy = Policy { restarts: Since::new(restarts), ..Policy::clone(policy) };
            events.push(Event::new(new.tenant, PolicyEvent::Restarted(Arc::new(policy))));
        }
    }
    events
}

/// Returns the index, name and rule of each named budget. Any edit restarts an unnamed one.
fn budgets(rules: &[Rule]) -> impl Iterator<Item = (u16, &str, &Rule)> {
    let indexed = (0..=u16::MAX).zip(rules);
    indexed.filter_map(|(index, rule)| Some((index, rule.throttle()?.name.as_deref()?, rule)))
}

/// Whether both budgets count tokens, calls, or the same cost.
fn counts_the_same(old: &Rule, new: &Rule) -> bool {
    old.tools.is_some() == new.tools.is_some() && counted(old) == counted(new)
}

/// Returns a budget's cost without what leaves its unit unchanged: spaces, and the conversion of an
/// argument to a number.
fn counted(rule: &Rule) -> Option<String> {
    let cost = rule.throttle()?.cost.as_ref()?.replace(characters::is_space, "");
    let unrounded = cost.strip_prefix("int(").and_then(|rest| rest.strip_suffix(')'));
    let path = charged_argument(unrounded.unwrap_or(&cost));
    Some(path.unwrap_or(&cost).to_owned())
}
