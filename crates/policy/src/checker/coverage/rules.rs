//! Finds the restricting rules that a write keeps or edits, and the members that they select.

use std::collections::{BTreeSet, HashSet};

use authrai_core::{
    State, codec,
    id::Tenant,
    policy::{Effect, Policy, Rule},
};

use super::{
    members::{Kind, Member},
    reading::Reading,
};
use crate::{
    checker::{
        arguments::declares_arguments,
        budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
        outlines::{Outlines, expressions},
        task::{Duty, Task},
    },
    rule::CompiledRule,
};

/// What a write does to a rule's selectors, condition, cost and limit.
#[derive(PartialEq, Eq)]
pub enum History<'a> {
    /// An active rule had the same ones, perhaps at another position or in another policy.
    Kept,
    /// The rule takes the place of this one.
    Edited(&'a Rule),
    Added,
}

impl<'a> History<'a> {
    pub const fn replaced(&self) -> Option<&'a Rule> {
        if let Self::Edited(old) = self { Some(old) } else { None }
    }
}

/// Returns the restricting rules that are active after a write.
pub fn restricting<'a>(
    before: &'a State,
    after: &'a State,
    tenant: Tenant,
) -> Vec<(Task<'a>, History<'a>)> {
    let old_keys = keys_of_changed_policies(before, after, tenant);
    let new_keys = keys_of_changed_policies(after, before, tenant);

    let mut rules = Vec::new();
    for policy in after.policies.list(&tenant) {
        let old = before.policies.get(&policy.id);
        if old == Some(policy) {
            rules.extend(restrictions(policy).map(|task| (task, History::Kept)));
            continue;
        }

        // Rules have no IDs, so those that the write replaces are paired in order.
        let old_rules = old.into_iter().flat_map(|old| restrictions(old));
        let mut replaced = old_rules.filter(|old| !new_keys.contains(&key(old.rule)));
        for task in restrictions(policy) {
            let history = if old_keys.contains(&key(task.rule)) {
                History::Kept
            } else {
                replaced.next().map_or(History::Added, |old| History::Edited(old.rule))
            };
            rules.push((task, history));
        }
    }
    rules
}

/// Whether it may matter to `rule` what an agent's `field` is.
pub fn may_read(rule: &Rule, field: &str) -> bool {
    let is_listed = match field {
        "name" => rule.agents.is_some(),
        "owner" => rule.owners.is_some(),
        _ => false,
    };
    // An escape sequence could spell the field's name.
    is_listed
        || Kind::Agent.expressions(rule).any(|text| text.contains(field) || text.contains('\\'))
}

fn restrictions(policy: &Policy) -> impl Iterator<Item = Task<'_>> {
    Task::all_of(policy, Duty::Stored)
        .filter(|task| task.policy.is_active && !matches!(task.rule.effect, Effect::Allow(_)))
}

fn keys_of_changed_policies(state: &State, other: &State, tenant: Tenant) -> HashSet<Vec<u8>> {
    let policies = state.policies.list(&tenant);
    let changed = policies.filter(|policy| other.policies.get(&policy.id) != Some(policy));
    changed.flat_map(|policy| restrictions(policy)).map(|task| key(task.rule)).collect()
}

/// Encodes a rule's selectors, condition, cost and limit. Reordering a list or respacing an
/// expression is no edit, so it must not exempt the rule.
fn key(rule: &Rule) -> Vec<u8> {
    fn as_set<T: Ord>(list: Option<&Vec<T>>) -> Option<BTreeSet<&T>> {
        list.map(BTreeSet::from_iter)
    }

    let lists = rule.plain_patterns().into_iter().chain([&rule.scopes, &rule.groups]);
    let lists: Vec<_> = lists.map(|list| as_set(list.as_ref())).collect();
    let expressions: Vec<_> = expressions(rule)
        .map(|(field, text)| (field, text.replace(char::is_whitespace, "")))
        .collect();
    let limit = rule.throttle().map(|throttle| throttle.limit);
    codec::encode(&(lists, as_set(rule.resources.as_ref()), rule.signed, expressions, limit))
}

/// Matches one rule against members of one kind.
pub struct Selector<'a> {
    lists: CompiledRule,
    has_scopes: bool,
    /// The cost of matching one member against the lists.
    steps: usize,
    condition: Option<&'a str>,
    cost: Option<&'a str>,
    outlines: &'a Outlines,
}

impl<'a> Selector<'a> {
    /// Compiles a rule. Its [`Kind::expressions`] must already be loaded into `outlines`.
    pub fn new(
        task: &Task<'a>,
        kind: Kind,
        outlines: &'a Outlines,
        budget: &mut Budget,
    ) -> Result<Self, OverBudget> {
        let rule = task.rule;
        let lists = rule.plain_patterns().into_iter().chain([&rule.scopes]);
        let resources = rule.resources.as_ref().map_or(0, Vec::len);
        let steps = resources + VALUE_STEPS * (1 + pattern_steps(lists.flatten().flatten()));
        budget.spend(VALUE_STEPS * steps)?;

        let can_parse = false;
        let cost = rule.throttle().and_then(|throttle| throttle.cost.as_deref());
        Ok(Self {
            lists: CompiledRule::new(task.policy, task.at.rule.into(), rule, can_parse),
            has_scopes: rule.scopes.is_some(),
            steps,
            condition: rule.condition.as_deref().filter(|text| kind.may_be_read_by(text)),
            cost: cost.filter(|text| kind.may_be_read_by(text)),
            outlines,
        })
    }

    /// Returns how the rule covers `member`, or `None` if its lists or its condition rule that out.
    pub fn select<'m>(
        &self,
        member: Option<Member<'m>>,
        budget: &mut Budget,
    ) -> Result<Option<Membership<'m>>, OverBudget> {
        budget.spend(self.steps)?;
        let Some(member) = member.filter(|member| self.is_listed(*member)) else { return Ok(None) };

        let condition = Reading::of(self.condition, member, self.outlines, budget)?;
        let cost = Reading::of(self.cost, member, self.outlines, budget)?;
        Ok((condition.truth != Some(false)).then_some(Membership { member, condition, cost }))
    }

    fn is_listed(&self, member: Member<'_>) -> bool {
        match member {
            Member::Agent(agent) => self.lists.agents.matches(agent),
            Member::Resource(resource) => self.lists.selects_resource(resource),
            Member::Scope(resource, scope) => {
                self.lists.selects_resource(resource) && self.lists.selects_scope(scope)
            }
            // Without a tool list, each call chooses its own scope.
            Member::Tool(resource, _) if resource.tools.is_none() && self.has_scopes => false,
            Member::Tool(resource, tool) => {
                self.lists.selects_resource(resource) && self.lists.selects_listed(tool)
            }
        }
    }
}

/// A member that a rule selects, with what the rule reads of it.
pub struct Membership<'a> {
    pub member: Member<'a>,
    condition: Reading<'a>,
    cost: Reading<'a>,
}

impl Membership<'_> {
    /// Whether the rule restricts this member wherever it restricted `old`.
    pub fn preserves(&self, old: &Self) -> bool {
        self.condition.preserves(&old.condition)
            && self.cost.preserves(&old.cost)
            && self.redeclared(old).is_none()
    }

    /// Returns an argument that the rule reads, and that this member declares differently from `old`.
    pub fn redeclared(&self, old: &Self) -> Option<String> {
        // An added argument counts too, unless this is another tool, or the tool's first schema.
        let is_revision = matches!(old.member, Member::Tool(_, tool) if declares_arguments(tool))
            && self.member.is_same_object(old.member);

        [(&self.condition, &old.condition), (&self.cost, &old.cost)]
            .into_iter()
            .filter(|(new, _)| new.truth.is_none())
            .find_map(|(new, old)| {
                new.lacks(old)
                    .or_else(|| new.makes_optional(old))
                    .or_else(|| old.lacks(new).filter(|_| is_revision))
            })
            .cloned()
    }

    /// Whether the member declares any argument that the rule reads.
    pub fn has_declarations(&self) -> bool {
        self.condition.has_declarations() || self.cost.has_declarations()
    }

    /// Returns the cost of comparing another membership with this one.
    pub const fn steps(&self) -> usize {
        VALUE_STEPS + self.condition.steps + self.cost.steps
    }
}
