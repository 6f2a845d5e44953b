//! Finds the rules that a tool leaves by moving to another scope.
//!
//! That is usually the purpose of the move, and gets a warning. But a new scope that no rule
//! mentions has no protection at all, however strict its name sounds, so moving there is an error.

use authrai_core::{
    State,
    glob::any,
    policy::{Effect, Rule},
    protected_resource::Tool,
};

use super::{
    Checker, Finding, Level, Subject,
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    coverage::{ToolPattern, has_match},
    outlines::{Outlines, mentions},
    report::Report,
    resource_changes::ResourceChange,
    shift::{Change, Shift},
    successors,
    task::{Duty, Task},
};
use crate::{condition::Test, rule::target_patterns};

const VARIABLE: &str = "request.scope";

/// A tool whose scope changes, and possibly its name.
struct Rescoped<'r, 'a> {
    resource: &'r ResourceChange<'a>,
    old: &'a Tool,
    new: &'a Tool,
}

pub fn check(
    before: &State,
    resources: &[ResourceChange<'_>],
    checker: &mut Checker<'_>,
    report: &mut Report,
) {
    let Checker { inventory, outlines, budget, .. } = checker;
    let policies =
        inventory.state.policies.list(&inventory.tenant).filter(|policy| policy.is_active);
    let tasks: Vec<_> = policies
        .flat_map(|policy| Task::all_of(policy, Duty::Stored))
        .filter(|task| reads_scopes(task.rule))
        .collect();

    for resource in resources.iter().filter(|_| !tasks.is_empty()) {
        let checked = rescoped(resource, budget).and_then(|tools| {
            tools.iter().try_for_each(|tool| tool.check(before, &tasks, outlines, budget, report))
        });
        if checked.is_err() {
            report.add(resource.over_budget());
        }
    }
}

fn reads_scopes(rule: &Rule) -> bool {
    rule.scopes.is_some() || rule.except_scopes.is_some() || mentions(rule, "scope")
}

fn scope_condition(rule: &Rule) -> Option<&str> {
    rule.condition.as_deref().filter(|text| rule.tools.is_none() && text.contains("scope"))
}

fn rescoped<'r, 'a>(
    resource: &'r ResourceChange<'a>,
    budget: &mut Budget,
) -> Result<Vec<Rescoped<'r, 'a>>, OverBudget> {
    let mut pairs: Vec<_> =
        resource.tools.iter().filter_map(|tool| tool.old.zip(tool.new)).collect();
    for succession in successors::of_tools(resource, budget)? {
        pairs.extend(succession.successors.iter().map(|new| (succession.old, *new)));
    }

    pairs.retain(|(old, new)| old.scope != new.scope);
    Ok(pairs.into_iter().map(|(old, new)| Rescoped { resource, old, new }).collect())
}

impl Rescoped<'_, '_> {
    fn check(
        &self,
        before: &State,
        tasks: &[Task<'_>],
        outlines: &mut Outlines,
        budget: &mut Budget,
        report: &mut Report,
    ) -> Result<(), OverBudget> {
        budget.spend(tasks.iter().map(|task| steps(task.rule)).sum())?;
        outlines.load(tasks.iter().filter_map(|task| scope_condition(task.rule)), budget);

        let tasks = tasks.iter().filter(|task| self.is_at_resource(task.rule));
        let takers: Vec<_> = tasks.clone().filter(|task| self.enters(task.rule)).collect();
        let is_unprotected = self.is_first_in_scope() && takers.is_empty();
        for task in tasks {
            if task.rule.tools.is_some() {
                if self.becomes_exempt(task.rule) {
                    let fix = "If that is intended, also name the tool in except_tools.";
                    report.add(self.finding(Level::Warning, task, fix));
                }
                continue;
            }

            let shift = self.shift(task.rule, outlines, budget)?;
            if shift != Shift::Holds {
                let earlier =
                    before.policies.get(&task.policy.id).filter(|policy| policy.is_active);
                let was_active = earlier.is_some_and(|policy| policy.rules.contains(task.rule));
                let is_error = shift == Shift::Escapes && is_unprotected && was_active;

                budget.spend(takers.len() * steps(task.rule))?;
                let level = if is_error {
                    Level::Error
                } else if takers.iter().any(|taker| is_as_strict(taker, task)) {
                    Level::Note
                } else {
                    Level::Warning
                };
                let fix = "Add the new scope to that rule, or deny it. If the tool needs no such \
                           rule, remove the tool first, and add it again in a later change.";
                report.add(self.finding(level, task, fix));
            }
        }
        Ok(())
    }

    /// Whether the tool stays callable under its name, in a scope that no tool had before.
    fn is_first_in_scope(&self) -> bool {
        let mut earlier = self.resource.old.iter().flat_map(|old| old.tools.iter().flatten());
        self.old.name == self.new.name
            && !self.old.hidden
            && !self.new.hidden
            && earlier.all(|tool| tool.scope != self.new.scope)
    }

    fn is_at_resource(&self, rule: &Rule) -> bool {
        let targets = rule.target_services.as_deref().map(target_patterns);
        rule.resources.as_ref().is_none_or(|ids| ids.contains(&self.resource.id))
            && self.resource.new.is_some_and(|resource| {
                any(targets.as_ref(), |pattern| pattern.overlaps(&resource.key))
            })
    }

    /// Whether the rule was written for the new scope, as opposed to the old one.
    fn enters(&self, rule: &Rule) -> bool {
        let scope = &self.new.scope;
        let mut lists = [&rule.scopes, &rule.except_scopes].into_iter();
        lists.any(|list| has_match(list, scope) && !has_match(list, &self.old.scope))
            || scope_condition(rule)
                .is_some_and(|text| text.split(['\'', '"']).any(|part| part == scope))
    }

    /// A renamed tool is left to [`super::renames`].
    fn becomes_exempt(&self, rule: &Rule) -> bool {
        let lowercase = self.new.name.to_ascii_lowercase();
        self.old.name == self.new.name
            && has_match(&rule.except_scopes, &self.new.scope)
            && !has_match(&rule.except_scopes, &self.old.scope)
            && !has_match(&rule.except_tools, &self.new.name)
            && ToolPattern::all_of(rule).iter().any(|pattern| pattern.matches(&lowercase))
    }

    /// Returns what the move does to a token rule.
    fn shift(
        &self,
        rule: &Rule,
        outlines: &Outlines,
        budget: &mut Budget,
    ) -> Result<Shift, OverBudget> {
        let [was_listed, is_listed] = [self.old, self.new]
            .map(|tool| rule.scopes.is_none() || has_match(&rule.scopes, &tool.scope));
        if !was_listed || matches!(rule.effect, Effect::Allow(_)) {
            return Ok(Shift::Holds);
        }
        if !is_listed {
            return Ok(Shift::Escapes);
        }

        let Some(text) = scope_condition(rule) else { return Ok(Shift::Holds) };
        let change = Change {
            variable: VARIABLE,
            old: &self.old.scope,
            new: &self.new.scope,
            holds: Test::holds_for,
        };
        Ok(change.shift(outlines.get(text, budget)?))
    }

    fn finding(&self, level: Level, task: &Task<'_>, fix: &str) -> Finding {
        let Self { resource, old, new } = self;
        let alias = if old.name == new.name {
            String::new()
        } else {
            format!(", if it is now {:?},", new.name)
        };
        let message = format!(
            "The tool {:?} of {:?}{alias} moves from the scope {:?} to {:?}, which takes it out of \
             {}. {fix}",
            old.name,
            resource.name(),
            old.scope,
            new.scope,
            task.describe(),
        );
        Finding {
            level,
            subject: Subject::Resource(resource.id),
            rule: Some(task.at),
            field: format!("{}.scope", resource.field_of(&new.name)),
            position: None,
            message,
        }
    }
}

/// Whether `taker` is the rule `left` for other scopes, or a denial of the same requests.
fn is_as_strict(taker: &Task<'_>, left: &Task<'_>) -> bool {
    let Rule { effect, scopes, message, .. } = taker.rule.clone();
    taker.policy.priority >= left.policy.priority
        && (effect == left.rule.effect || effect == Effect::Deny(()))
        && *taker.rule == Rule { effect, scopes, message, ..left.rule.clone() }
}

/// Returns the cost of matching a tool against the rule's lists.
fn steps(rule: &Rule) -> usize {
    let lists =
        [&rule.scopes, &rule.except_scopes, &rule.tools, &rule.except_tools, &rule.target_services];
    let condition = scope_condition(rule).map_or(0, str::len);
    condition + 4 * VALUE_STEPS * (1 + pattern_steps(lists.into_iter().flatten().flatten()))
}
