//! Finds the rules that stop matching when a tool moves to another scope, and the token rules that
//! stop matching when it moves to another resource.
//!
//! Getting out of those rules is usually the purpose of the move, so it only causes a warning. But
//! if the scope is new and no rule mentions it, the tool would have no protection at all, however
//! strict the scope's name sounds. That case is an error.

use authrai_core::{
    State,
    glob::any,
    policy::{Effect, Rule},
    protected_resource::Tool,
};

use super::{
    Checker, Finding, Level, Subject,
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    counterpart,
    coverage::{ToolPattern, has_match},
    escapes::target_passes,
    outlines::Outlines,
    report::Report,
    resource_changes::ResourceChange,
    shift::{Change, Shift},
    successors::{self, Arrivals, Move},
    task::Task,
};
use crate::{condition::Test, rule::target_patterns};

/// A tool that moves to another scope or resource. It may be renamed at the same time.
struct Rescoped<'r, 'a> {
    resource: &'r ResourceChange<'a>,
    destination: &'r ResourceChange<'a>,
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
    let tasks = Task::active(inventory.state, inventory.tenant, |rule| {
        rule.tools.is_none() || rule.except_scopes.is_some()
    });
    if tasks.is_empty() {
        return;
    }

    let arrivals = Arrivals::at(resources);
    for resource in resources {
        let checked = find_rescoped_tools(resource, &arrivals, budget).and_then(|tools| {
            tools.iter().try_for_each(|tool| tool.check(before, &tasks, outlines, budget, report))
        });
        if checked.is_err() {
            report.add(resource.over_budget());
        }
    }
}

/// Returns a token rule's condition, if it may read the scopes or the target.
fn access_condition(rule: &Rule) -> Option<&str> {
    rule.condition.as_deref().filter(|text| {
        rule.tools.is_none() && (text.contains("scope") || text.contains("target_service"))
    })
}

fn find_rescoped_tools<'r, 'a>(
    resource: &'r ResourceChange<'a>,
    arrivals: &Arrivals<'r, 'a>,
    budget: &mut Budget,
) -> Result<Vec<Rescoped<'r, 'a>>, OverBudget> {
    let mut pairs: Vec<_> =
        resource.tools.iter().filter_map(|tool| tool.old.zip(tool.new)).collect();
    for succession in successors::of_tools(resource, budget)? {
        if succession.old.hidden && !succession.are_similar {
            continue;
        }
        pairs.extend(succession.successors.iter().map(|new| (succession.old, *new)));
    }

    pairs.retain(|(old, new)| old.scope != new.scope);
    let mut tools: Vec<_> = pairs
        .into_iter()
        .map(|(old, new)| Rescoped { resource, destination: resource, old, new })
        .collect();

    for Move { destination, old, new } in arrivals.moves_from(resource, budget)? {
        tools.push(Rescoped { resource, destination, old, new });
    }
    Ok(tools)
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
        budget.spend(tasks.iter().map(|task| matching_steps(task.rule)).sum())?;
        outlines.load(tasks.iter().filter_map(|task| access_condition(task.rule)), budget);

        let replacements: Vec<_> = tasks
            .iter()
            .filter(|task| {
                applies_at(task.rule, self.destination)
                    && self.is_written_for_destination(task.rule)
            })
            .collect();
        let is_unprotected = self.is_first_in_scope() && replacements.is_empty();

        for task in tasks.iter().filter(|task| applies_at(task.rule, self.resource)) {
            if task.rule.tools.is_some() {
                if self.becomes_exempt(task.rule) {
                    let fix = "If that is intended, also name the tool in except_tools.";
                    report.add(self.finding(Level::Warning, task, fix));
                }
                continue;
            }

            let shift = self.shift(task.rule, outlines, budget)?;
            if shift == Shift::Holds {
                continue;
            }

            let was_active = before
                .policies
                .get(&task.policy.id)
                .is_some_and(|policy| policy.is_active && policy.rules.contains(task.rule));
            let is_error = shift == Shift::Escapes && is_unprotected && was_active;

            budget.spend(replacements.len() * matching_steps(task.rule))?;
            let level = if is_error {
                Level::Error
            } else if replacements.iter().any(|other| is_as_strict(other, task)) {
                Level::Note
            } else {
                Level::Warning
            };
            let fix = "Make a rule like it cover the tool there. If the tool needs no such \
                       rule, remove the tool first, and add it again in a later change.";
            report.add(self.finding(level, task, fix));
        }
        Ok(())
    }

    /// Whether the tool keeps its name, stays callable, and moves to a previously unused scope.
    fn is_first_in_scope(&self) -> bool {
        let mut earlier = self.resource.old.iter().flat_map(|old| old.tools.iter().flatten());
        self.is_in_place()
            && !self.old.hidden
            && !self.new.hidden
            && earlier.all(|tool| tool.scope != self.new.scope)
    }

    /// Whether only the tool's scope changes.
    fn is_in_place(&self) -> bool {
        self.resource.id == self.destination.id && self.old.name == self.new.name
    }

    /// Whether the rule was written for the new scope or resource, as opposed to the old one.
    fn is_written_for_destination(&self, rule: &Rule) -> bool {
        let scope = &self.new.scope;
        if !applies_at(rule, self.resource) {
            return rule.scopes.is_none() || has_match(&rule.scopes, scope);
        }

        let mut lists = [&rule.scopes, &rule.except_scopes].into_iter();
        lists.any(|list| has_match(list, scope) && !has_match(list, &self.old.scope))
            || access_condition(rule)
                .is_some_and(|text| text.split(['\'', '"']).any(|part| part == scope))
    }

    /// Whether the new scope exempts the tool. [`super::renames`] handles renamed and moved tools.
    fn becomes_exempt(&self, rule: &Rule) -> bool {
        let lowercase = self.new.name.to_ascii_lowercase();
        self.is_in_place()
            && has_match(&rule.except_scopes, &self.new.scope)
            && !has_match(&rule.except_scopes, &self.old.scope)
            && !has_match(&rule.except_tools, &self.new.name)
            && ToolPattern::all_of(rule).iter().any(|pattern| pattern.matches(&lowercase))
    }

    /// Determines whether a token rule still matches the tool after the move.
    fn shift(
        &self,
        rule: &Rule,
        outlines: &Outlines,
        budget: &mut Budget,
    ) -> Result<Shift, OverBudget> {
        let was_listed = rule.scopes.is_none() || has_match(&rule.scopes, &self.old.scope);
        let is_listed = rule.scopes.is_none() || has_match(&rule.scopes, &self.new.scope);
        if !was_listed || matches!(rule.effect, Effect::Allow(_)) {
            return Ok(Shift::Holds);
        }
        if !is_listed || !applies_at(rule, self.destination) {
            return Ok(Shift::Escapes);
        }

        let Some(text) = access_condition(rule) else { return Ok(Shift::Holds) };
        let outline = outlines.get(text, budget)?;
        let changes = [
            Change {
                variable: "request.scope",
                old: &self.old.scope,
                new: &self.new.scope,
                holds: Test::holds_for,
            },
            Change {
                variable: "request.target_service",
                old: self.resource.key(),
                new: self.destination.key(),
                holds: target_passes,
            },
        ];

        let worst = changes
            .iter()
            .filter(|change| change.old != change.new)
            .map(|change| change.shift(outline))
            .max();
        Ok(worst.unwrap_or(Shift::Holds))
    }

    fn finding(&self, level: Level, task: &Task<'_>, fix: &str) -> Finding {
        let Self { resource, destination, old, new } = self;
        let alias = if old.name == new.name {
            String::new()
        } else {
            format!(", if it is now {:?},", new.name)
        };
        let route = if resource.id == destination.id {
            format!("from the scope {:?} to {:?}", old.scope, new.scope)
        } else {
            format!("to the scope {:?} of {:?}", new.scope, destination.name())
        };

        let message = format!(
            "The tool {:?} of {:?}{alias} moves {route}, which takes it out of {}. {fix}",
            old.name,
            resource.name(),
            task.describe(),
        );
        Finding {
            level,
            subject: Subject::Resource(destination.id),
            rule: Some(task.at),
            field: format!("{}.scope", destination.field_of(&new.name)),
            position: None,
            message,
        }
    }
}

/// Whether `replacement` is a token rule that is at least as strict as `original`.
fn is_as_strict(replacement: &Task<'_>, original: &Task<'_>) -> bool {
    replacement.rule.tools.is_none()
        && access_condition(replacement.rule).is_none()
        && replacement.policy.priority >= original.policy.priority
        && counterpart::is_as_strict(replacement.rule, original.rule)
}

fn applies_at(rule: &Rule, resource: &ResourceChange<'_>) -> bool {
    let targets = rule.target_services.as_deref().map(target_patterns);
    resource.is_covered_by(rule)
        && any(targets.as_ref(), |pattern| pattern.overlaps(resource.key()))
}

/// Returns the cost of matching a tool against the rule's lists.
fn matching_steps(rule: &Rule) -> usize {
    let lists =
        [&rule.scopes, &rule.except_scopes, &rule.tools, &rule.except_tools, &rule.target_services];
    let condition = access_condition(rule).map_or(0, str::len);
    condition + 4 * VALUE_STEPS * (1 + pattern_steps(lists.into_iter().flatten().flatten()))
}
