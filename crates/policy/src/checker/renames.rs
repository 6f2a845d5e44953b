//! Finds the call rules that a tool leaves because it, or one of its arguments, is renamed.
//!
//! Such a rule still passes [`super::references`] if anything keeps the old name: another resource,
//! another tool that its pattern matches, a hidden tool or an open schema. Only comparing the tools
//! before and after the change shows the loss.

use std::collections::{BTreeSet, HashSet};

use authrai_core::{State, policy::Rule, protected_resource::Tool};

use super::{
    Checker, Finding, Level, Subject,
    arguments::TERM_STEPS,
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    coverage::{ToolPattern, has_match},
    outlines::{Outlines, expressions},
    references::relevant_expressions,
    report::Report,
    resource_changes::ResourceChange,
    shift::{Change, Shift},
    successors::{self, Succession},
    task::{Duty, Task},
    typing::{self, Fault, Outcome, Typed},
};
use crate::condition::{Matcher, Test};

/// Reports the renames in `resources` that escape a rule. A rule whose tools or expressions are
/// edited in the same change is taken to be written for the new names.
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
    let [earlier, mut tasks] = [before, inventory.state].map(|state| {
        let policies = state.policies.list(&inventory.tenant).filter(|policy| policy.is_active);
        let tasks = policies.flat_map(|policy| Task::all_of(policy, Duty::Stored));
        tasks.filter(|task| task.rule.tools.is_some()).collect::<Vec<_>>()
    });
    let earlier: HashSet<_> = earlier.iter().map(|task| Names::in_rule(task.rule)).collect();
    tasks.retain(|task| earlier.contains(&Names::in_rule(task.rule)) && !report.rejects(task.at));

    for resource in resources {
        if (Renames { resource, outlines, budget, report }).check(&tasks).is_err() {
            report.add(over_budget(resource));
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

impl Renames<'_, '_> {
    fn check(&mut self, tasks: &[Task<'_>]) -> Result<(), OverBudget> {
        let successions = successors::of_tools(self.resource, self.budget)?;
        let kept = self.resource.tools.iter().filter_map(|tool| tool.old.zip(tool.new));
        let redeclared: Vec<_> = kept.filter(|(old, new)| old.signature != new.signature).collect();
        if successions.is_empty() && redeclared.is_empty() {
            return Ok(());
        }

        self.budget.spend(tasks.len() * VALUE_STEPS)?;
        let id = self.resource.id;
        let tasks = tasks
            .iter()
            .filter(|task| task.rule.resources.as_ref().is_none_or(|ids| ids.contains(&id)));
        let texts = tasks.clone().flat_map(|task| relevant_expressions(task.rule));
        self.outlines.load(texts.map(|(_, text)| text), self.budget);

        for task in tasks {
            for succession in &successions {
                self.check_tool(task, succession)?;
            }
            for (old, new) in &redeclared {
                self.check_arguments(task, old, new)?;
            }
        }
        Ok(())
    }

    fn check_tool(
        &mut self,
        task: &Task<'_>,
        succession: &Succession<'_>,
    ) -> Result<(), OverBudget> {
        let Succession { old, successors, is_evident } = succession;
        if !self.restricts(task.rule, old)? {
            return Ok(());
        }

        for new in successors {
            if self.follows(task.rule, old, new)? {
                let is_same_tool = *is_evident && successors.len() == 1;
                return if is_same_tool { self.check_arguments(task, old, new) } else { Ok(()) };
            }
        }

        let new = successors[0];
        let (level, alternative) = if *is_evident {
            (Level::Error, " If they are unrelated, withdraw the one before you add the other.")
        } else {
            (Level::Warning, "")
        };
        let message = format!(
            "The tool {new:?} of {resource:?} may be {old:?} under a new name, but {rule} covers \
             only {old:?}. Add {new:?} to that rule in the same apply.{alternative}",
            new = new.name,
            old = old.name,
            resource = self.resource.name(),
            rule = the_rule(task),
        );
        self.add(level, task, format!("{}.name", self.resource.field_of(&new.name)), message);
        Ok(())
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

    /// Whether the name of `new` matches the rule wherever that of `old` did.
    fn follows(&mut self, rule: &Rule, old: &Tool, new: &Tool) -> Result<bool, OverBudget> {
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
    ) -> Result<(), OverBudget> {
        if !self.restricts(task.rule, old)? || !self.restricts(task.rule, new)? {
            return Ok(());
        }

        for (field, text) in relevant_expressions(task.rule) {
            let outline = self.outlines.get(text, self.budget)?;
            self.budget.spend(2 * outline.size * TERM_STEPS)?;
            let [before, after] =
                [old, new].map(|tool| typing::check(outline, field == "cost", None, tool));
            self.budget.spend(before.extra_steps + after.extra_steps)?;

            if let Some(fault) = new_fault(&before, &after)
                && successors::has_new_argument(old, new, self.budget)?
            {
                let (level, fix) = if new.hidden {
                    (Level::Warning, "Update the rule before you unhide the tool.")
                } else {
                    let fix = "If it was renamed, update the rule in the same apply. Otherwise, \
                               apply the removal on its own first.";
                    (Level::Error, fix)
                };
                self.add_loss(level, task, new, &format!("{}. {fix}", fault.problem));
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
            the_rule(task),
        );
        self.add(
            level,
            task,
            format!("{}.input_schema", self.resource.field_of(&tool.name)),
            message,
        );
    }

    fn add(&mut self, level: Level, task: &Task<'_>, field: String, message: String) {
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

/// Returns a use of an argument that fit the tool before, and no longer does.
fn new_fault<'t, 'a>(before: &Typed<'_>, after: &'t Typed<'a>) -> Option<&'t Fault<'a>> {
    let passed: BTreeSet<_> = before.passed().collect();
    // The rule already knows the new name if it finds one that it did not find before.
    if after.passed().any(|site| !passed.contains(&site)) {
        return None;
    }

    after.outcomes.iter().find_map(|(site, outcome)| match outcome {
        Outcome::Fault(fault) if passed.contains(site) => Some(fault),
        Outcome::Fault(_) | Outcome::Pass | Outcome::Undecided => None,
    })
}

/// Returns a tested argument that valid calls always had before, and can now lack.
fn newly_optional<'t>(before: &Typed<'_>, after: &'t Typed<'_>) -> Option<&'t String> {
    let optional = after.tested.iter().filter(|(_, is_optional)| **is_optional);
    optional.map(|(path, _)| path).find(|path| before.tested.get(*path) == Some(&false))
}

fn the_rule(task: &Task<'_>) -> String {
    let effect = task.rule.effect.as_str();
    format!("the {effect} rule at {} of the policy {:?}", task.path(""), task.policy.name)
}

fn over_budget(resource: &ResourceChange<'_>) -> Finding {
    let message = "The changed tools could not be compared with every rule, because there is too much \
                   to compare at once. Change fewer tools at a time.";
    Finding {
        level: if resource.is_harmless() { Level::Warning } else { Level::Error },
        subject: Subject::Resource(resource.id),
        rule: None,
        field: "tools".to_owned(),
        position: None,
        message: message.to_owned(),
    }
}
