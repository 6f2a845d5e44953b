//! Finds the call rules that stop matching when a tool moves, or a tool or argument is renamed.
//!
//! Such a rule still passes [`super::references`] as long as the old name resolves somewhere: in
//! another resource, another matching tool, a hidden tool or an open schema. The only way to detect
//! the lost coverage is to compare the tools before and after the change.

use std::collections::{BTreeSet, HashSet};

use authrai_core::{State, policy::Rule, protected_resource::Tool};

use super::{
    Checker, Finding, Level, Subject,
    arguments::TERM_STEPS,
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    counterpart,
    coverage::{ToolPattern, has_match},
    outlines::{Outlines, expressions},
    references::relevant_expressions,
    report::Report,
    resource_changes::ResourceChange,
    shift::{Change, Shift},
    successors::{self, Arrivals, Move, Succession},
    task::{Duty, Task},
    typing::{self, Outcome, TypeError, Typed},
};
use crate::condition::{Matcher, Test};

/// Reports the renames in `resources` that stop a rule from matching. If the same change edits the
/// rule's tools or expressions, this may be intentional, so it is only a warning.
pub fn check(
    before: &State,
    resources: &[ResourceChange<'_>],
    checker: &mut Checker<'_>,
    report: &mut Report,
) {
    if resources.iter().all(|resource| resource.old.is_none() || resource.tools.is_empty()) {
        return;
    }

    let Checker { inventory, outlines, budget, .. } = checker;
    let earlier: HashSet<_> = Task::active(before, inventory.tenant, |rule| rule.tools.is_some())
        .iter()
        .map(|task| Names::in_rule(task.rule))
        .collect();

    let mut tasks = Task::active(inventory.state, inventory.tenant, |rule| rule.tools.is_some());
    tasks.retain(|task| !report.rejects(task.at));
    for task in tasks.iter_mut().filter(|task| !earlier.contains(&Names::in_rule(task.rule))) {
        task.duty = Duty::Written;
    }

    let arrivals = Arrivals::at(resources);
    for resource in resources {
        let mut renames = Renames { resource, outlines, budget, report };
        if renames.check(&tasks).is_err() || renames.check_moves(&tasks, &arrivals).is_err() {
            report.add(resource.over_budget());
        }
    }
}

/// The parts of a rule that name tools and arguments.
#[derive(PartialEq, Eq, Hash)]
struct Names<'a> {
    tools: Option<&'a [String]>,
    expressions: Vec<(&'static str, &'a str)>,
}

impl<'a> Names<'a> {
    fn in_rule(rule: &'a Rule) -> Self {
        Self { tools: rule.tools.as_deref(), expressions: expressions(rule).collect() }
    }
}

/// Checks the change to one resource.
struct Renames<'r, 'a> {
    resource: &'r ResourceChange<'a>,
    outlines: &'r mut Outlines,
    budget: &'r mut Budget,
    report: &'r mut Report,
}

impl<'a> Renames<'_, 'a> {
    fn check(&mut self, tasks: &[Task<'_>]) -> Result<(), OverBudget> {
        let successions = successors::of_tools(self.resource, self.budget)?;
        let kept = self.resource.tools.iter().filter_map(|tool| tool.old.zip(tool.new));
        let redeclared: Vec<_> = kept.filter(|(old, new)| old.signature != new.signature).collect();
        if successions.is_empty() && redeclared.is_empty() {
            return Ok(());
        }

        self.budget.spend(tasks.len() * VALUE_STEPS)?;
        let resource = self.resource;
        let tasks = tasks.iter().filter(|task| resource.is_covered_by(task.rule));
        let texts = tasks.clone().flat_map(|task| relevant_expressions(task.rule));
        self.outlines.load(texts.map(|(_, text)| text), self.budget);

        for task in tasks {
            for succession in &successions {
                self.check_tool(task, succession)?;
            }
            for (old, new) in &redeclared {
                let is_same_tool = true;
                self.check_arguments(task, old, new, is_same_tool)?;
            }
        }
        Ok(())
    }

    /// Reports tools that move to a resource that their rule does not cover, as when a service is
    /// split.
    fn check_moves(
        &mut self,
        tasks: &[Task<'_>],
        arrivals: &Arrivals<'_, 'a>,
    ) -> Result<(), OverBudget> {
        let source = self.resource;
        for Move { destination, old, new } in arrivals.moves_from(source, self.budget)? {
            self.budget.spend(tasks.len() * VALUE_STEPS)?;
            for task in tasks.iter().filter(|task| source.is_covered_by(task.rule)) {
                if !self.restricts(task.rule, old)?
                    || self.has_counterpart(task.rule, tasks, destination, new)?
                {
                    continue;
                }

                let message = format!(
                    "The tool {:?} moves from {:?} to {:?}, which takes it out of {}. Make the rule \
                     cover it there. If the tools are unrelated, withdraw the one before you add \
                     the other.",
                    old.name,
                    source.name(),
                    destination.name(),
                    task.describe(),
                );
                let level = if new.hidden { Level::Warning } else { Level::Error };
                self.add(level, task, "tools".to_owned(), message);
            }
        }
        Ok(())
    }

    /// Whether `rule`, or one at least as strict, restricts `tool` at `destination`.
    fn has_counterpart(
        &mut self,
        rule: &Rule,
        tasks: &[Task<'_>],
        destination: &ResourceChange<'_>,
        tool: &Tool,
    ) -> Result<bool, OverBudget> {
        self.budget.spend(tasks.len() * VALUE_STEPS)?;
        for other in tasks.iter().filter(|other| destination.is_covered_by(other.rule)) {
            if self.restricts(other.rule, tool)? && counterpart::is_as_strict(other.rule, rule) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn check_tool(
        &mut self,
        task: &Task<'_>,
        succession: &Succession<'_>,
    ) -> Result<(), OverBudget> {
        let Succession { old, successors, are_similar } = succession;
        let is_evident = succession.is_evident();
        if !self.restricts(task.rule, old)? {
            return Ok(());
        }

        let is_same_tool = is_evident && successors.len() == 1;
        let mut uncovered = Vec::new();
        for new in successors {
            if !self.matches_new_name(task.rule, old, new)? {
                uncovered.push(new);
            } else if self.restricts(task.rule, new)? {
                self.check_arguments(task, old, new, is_same_tool)?;
            } else if *are_similar || !old.hidden {
                self.check_exception(task, old, new);
            }
        }

        let Some(new) = uncovered.first() else { return Ok(()) };
        let (level, alternative) = if is_evident && uncovered.len() == successors.len() {
            (Level::Error, " If they are unrelated, withdraw the one before you add the other.")
        } else {
            (Level::Warning, " If they are unrelated, delete the old tool first.")
        };

        let message = format!(
            "The tool {new:?} of {resource:?} may be {old:?} under a new name, but {rule} covers \
             only {old:?}. Add {new:?} to that rule in the same apply.{alternative}",
            new = new.name,
            old = old.name,
            resource = self.resource.name(),
            rule = task.describe(),
        );
        let field = format!("{}.name", self.resource.field_of(&new.name));
        self.add(level, task, field, message);
        Ok(())
    }

    /// Warns that a renamed tool falls under an exception that was not written for it.
    fn check_exception(&mut self, task: &Task<'_>, old: &Tool, new: &Tool) {
        if task.rule.except_tools.iter().flatten().any(|entry| *entry == new.name) {
            return;
        }

        let message = format!(
            "The tool {:?} of {:?} may be {:?} under a new name, but is exempt from {}. Narrow the \
             exception or, if that is intended, name the tool in except_tools.",
            new.name,
            self.resource.name(),
            old.name,
            task.describe(),
        );
        let field = format!("{}.name", self.resource.field_of(&new.name));
        self.add(Level::Warning, task, field, message);
    }

    /// Whether the rule's `tools` match the tool.
    fn selects(&mut self, rule: &Rule, tool: &Tool) -> Result<bool, OverBudget> {
        self.budget.spend(4 * VALUE_STEPS * pattern_steps(rule.tools.iter().flatten()))?;
        let name = tool.name.to_ascii_lowercase();
        Ok(ToolPattern::all_of(rule).iter().any(|pattern| pattern.matches(&name)))
    }

    /// Whether the rule selects the tool, and does not exempt it.
    fn restricts(&mut self, rule: &Rule, tool: &Tool) -> Result<bool, OverBudget> {
        let exceptions = rule.except_tools.iter().chain(&rule.except_scopes).flatten();
        self.budget.spend(VALUE_STEPS * pattern_steps(exceptions))?;

        let is_exempt = has_match(&rule.except_tools, &tool.name)
            || has_match(&rule.except_scopes, &tool.scope);
        Ok(!is_exempt && self.selects(rule, tool)?)
    }

    /// Whether the rule matches the new name everywhere that it matched the old one.
    fn matches_new_name(
        &mut self,
        rule: &Rule,
        old: &Tool,
        new: &Tool,
    ) -> Result<bool, OverBudget> {
        let variable = "call.tool";
        let change = Change { variable, old: &old.name, new: &new.name, holds: Test::holds_for };
        for (_, text) in relevant_expressions(rule) {
            let outline = self.outlines.get(text, self.budget)?;
            let matchers = outline.tests_of(variable).flat_map(|test| &test.matchers);
            self.budget.spend(2 * matchers.map(Matcher::steps).sum::<usize>())?;

            if change.shift(outline) == Shift::Escapes {
                return Ok(false);
            }
        }
        self.selects(rule, new)
    }

    fn check_arguments(
        &mut self,
        task: &Task<'_>,
        old: &Tool,
        new: &Tool,
        is_same_tool: bool,
    ) -> Result<(), OverBudget> {
        if !self.restricts(task.rule, old)? || !self.restricts(task.rule, new)? {
            return Ok(());
        }

        for (field, text) in relevant_expressions(task.rule) {
            let outline = self.outlines.get(text, self.budget)?;
            self.budget.spend(2 * outline.size * TERM_STEPS)?;
            let is_cost = field == "cost";
            let before = typing::check(outline, is_cost, None, old);
            let after = typing::check(outline, is_cost, None, new);
            self.budget.spend(before.extra_steps + after.extra_steps)?;

            let is_updated =
                task.duty == Duty::Written && after.passed().count() >= before.passed().count();
            if !is_updated
                && let Some(error) = new_error(&before, &after)
                && successors::has_new_argument(old, new, self.budget)?
            {
                let (level, fix) = if new.hidden {
                    (Level::Warning, "Update the rule before you unhide the tool.")
                } else if !is_same_tool || passes_new_check(&before, &after) {
                    (
                        Level::Warning,
                        "If it was renamed, make sure that the rule reads the new name.",
                    )
                } else {
                    let fix = "If it was renamed, update the rule in the same apply. Otherwise, \
                               apply the removal on its own first.";
                    (Level::Error, fix)
                };
                self.add_loss(level, task, new, &format!("{}. {fix}", error.problem));
            } else if let Some(path) = newly_optional(&before, &after) {
                let loss = format!(
                    "{path} is no longer required or defaulted, so has() is false for calls that \
                     omit it. Declare its default, or make the rule cover those calls."
                );
                self.add_loss(Level::Warning, task, new, &loss);
            }
        }
        Ok(())
    }

    fn add_loss(&mut self, level: Level, task: &Task<'_>, tool: &Tool, loss: &str) {
        let message = format!(
            "The tool {:?} of {:?} loses what {} checks: {loss}",
            tool.name,
            self.resource.name(),
            task.describe(),
        );
        let field = format!("{}.input_schema", self.resource.field_of(&tool.name));
        self.add(level, task, field, message);
    }

    fn add(&mut self, level: Level, task: &Task<'_>, field: String, message: String) {
        let level = if task.duty == Duty::Written { Level::Warning } else { level };
        let subject = Subject::Resource(self.resource.id);
        self.report.add(Finding {
            level,
            subject,
            rule: Some(task.at),
            field,
            position: None,
            message,
        });
    }
}

/// Returns the first type error in a check that passed before the change.
fn new_error<'t, 'a>(before: &Typed<'_>, after: &'t Typed<'a>) -> Option<&'t TypeError<'a>> {
    let passed: BTreeSet<_> = before.passed().collect();
    after.outcomes.iter().find_map(|(site, outcome)| match outcome {
        Outcome::Error(error) if passed.contains(site) => Some(error),
        Outcome::Error(_) | Outcome::Pass | Outcome::Undecided => None,
    })
}

/// Whether some check passes after the change but did not pass before. This suggests that the rule
/// already reads the argument's new name.
fn passes_new_check(before: &Typed<'_>, after: &Typed<'_>) -> bool {
    let passed: BTreeSet<_> = before.passed().collect();
    after.passed().any(|site| !passed.contains(&site))
}

/// Finds an argument that the change makes optional, among those whose presence the rule tests.
fn newly_optional<'t>(before: &Typed<'_>, after: &'t Typed<'_>) -> Option<&'t String> {
    after
        .tested
        .iter()
        .find(|&(path, &is_optional)| is_optional && before.tested.get(path) == Some(&false))
        .map(|(path, _)| path)
}
