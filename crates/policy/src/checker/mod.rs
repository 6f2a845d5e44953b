//! Checks policies against resources, so that an accepted rule never refers to a resource, tool or
//! argument that does not exist.
//!
//! [`references`] finds the errors in one rule. [`advice`] finds the warnings that do not depend on
//! resources. [`change`] decides which rules a write affects, and which errors the write
//! introduces. Findings are computed on demand and never stored.

mod advice;
mod arguments;
mod budget;
mod catalog;
mod change;
mod contradictions;
mod coverage;
mod finding;
mod grouping;
mod inventory;
mod issue;
mod known;
mod literals;
mod outlines;
mod partial;
mod references;
mod report;
mod resource_changes;
mod selector;
mod shadow;
mod task;
#[cfg(test)]
mod tests;
mod token_only;
mod tool_matches;
mod tools;
mod typing;
mod wording;

use std::collections::BTreeSet;

use authrai_core::{State, id::Tenant, limits, policy::Policy};

use self::{
    budget::Budget, catalog::Catalog, inventory::Inventory, issue::Issue, outlines::Outlines,
    report::Report, shadow::Allows, task::Task,
};
pub use self::{
    change::check_change,
    coverage::describe_coverage,
    finding::{Finding, Level, Subject},
    known::Known,
    task::Duty,
};

/// Checks stored policies, and returns the findings with errors first. An object is reported as
/// missing only if `known` says that `state` has all objects of its kind.
///
/// To validate a write, use [`check_change`], which ignores what the write cannot affect.
pub fn check_policies<'p>(
    state: &State,
    tenant: Tenant,
    policies: impl Iterator<Item = &'p Policy>,
    known: Known,
) -> Vec<Finding> {
    let tasks: Vec<_> = policies.flat_map(|policy| Task::all_of(policy, Duty::Stored)).collect();

    let mut checker = Checker::with_steps(state, tenant, limits::CHECK_STEPS_MAX);
    checker.catalog.known = known;
    checker.check(&tasks)
}

/// Computes the findings that are displayed with a policy. All calls on a checker share one work
/// budget, so create a new checker for each request.
pub struct Checker<'a> {
    inventory: Inventory<'a>,
    catalog: Catalog<'a>,
    allows: Allows<'a>,
    outlines: Outlines,
    /// The budget for checks that can find errors. Advisory checks use the catalog's budget.
    budget: Budget,
}

impl<'a> Checker<'a> {
    /// Creates a checker for `tenant`'s policies.
    pub fn new(state: &'a State, tenant: Tenant) -> Self {
        Self::with_steps(state, tenant, limits::CHECK_ADVICE_STEPS_MAX)
    }

    fn with_steps(state: &'a State, tenant: Tenant, steps: usize) -> Self {
        Self {
            inventory: Inventory::new(state, tenant),
            catalog: Catalog::new(state, tenant),
            allows: Allows::new(state, tenant),
            outlines: Outlines::default(),
            budget: Budget::new(steps),
        }
    }

    /// Returns the findings about a policy, with at most [`limits::WARNINGS_MAX`] warnings.
    pub fn policy(&mut self, policy: &Policy, duty: Duty) -> Vec<Finding> {
        let tasks: Vec<_> = Task::all_of(policy, duty).collect();
        self.check(&tasks)
    }

    fn check(&mut self, tasks: &[Task<'_>]) -> Vec<Finding> {
        let mut report = Report::default();
        if self.catalog.known.resources {
            self.check_references(tasks, &mut report, |task, issues, _| {
                issues.into_iter().map(|issue| task.classify(issue)).collect()
            });
        }
        self.advise(tasks, &mut report);
        report.finish()
    }

    /// Checks rules against the resources. `classify` turns each rule's issues into findings.
    fn check_references(
        &mut self,
        tasks: &[Task<'_>],
        report: &mut Report,
        mut classify: impl FnMut(&Task<'_>, Vec<Issue<'a>>, &mut Self) -> Vec<Finding>,
    ) {
        // Start with the rules whose errors would reject the configuration, so that the other rules
        // cannot use up the budget first.
        let (binding, others): (Vec<&Task<'_>>, _) =
            tasks.iter().partition(|task| task.is_binding());
        let mut reported_limits = BTreeSet::new();

        for batch in [binding, others] {
            let texts = batch.iter().flat_map(|task| references::relevant_expressions(task.rule));
            self.outlines.load(texts.map(|(_, text)| text), &mut self.budget);

            for task in batch {
                if report.is_full() {
                    return;
                }

                let mut issues = Vec::new();
                let Self { outlines, inventory, budget, .. } = self;
                let checked =
                    references::check(task.rule, outlines, inventory, budget, &mut issues);
                for finding in classify(task, issues, self) {
                    report.add(finding);
                }

                if checked.is_err() {
                    let finding = task.over_budget();
                    if reported_limits.insert(finding.level) {
                        report.add(finding);
                    }
                }
            }
        }
    }

    fn advise(&mut self, tasks: &[Task<'_>], report: &mut Report) {
        let texts = tasks.iter().flat_map(|task| advice::relevant_expressions(task.rule));
        self.outlines.load(texts.map(|(_, text)| text), &mut self.catalog.budget);

        for task in tasks {
            let mut issues = Vec::new();
            let Self { outlines, catalog, allows, .. } = self;
            let mut checked =
                advice::check(task.policy, task.rule, outlines, catalog, allows, &mut issues);
            // A rule with a warning may not select what its author meant, so do not copy it.
            if checked.is_ok() && issues.iter().all(|issue| issue.level == Level::Note) {
                checked = token_only::check(task, catalog).map(|issue| issues.extend(issue));
            }
            for issue in issues {
                report.add_unless_explained(task.finding(issue));
            }

            if checked.is_err() {
                let message = "This rule and the later ones were not compared with agents, groups \
                               and other rules, because there is too much to compare at once. View \
                               one policy at a time to see such warnings.";
                report.add(task.finding(Issue::warning("", message)));
                return;
            }
        }
    }
}
