//! Checks the configuration that a write would produce. The write is rejected only if it introduces
//! new errors.

use std::sync::Arc;

use authrai_core::{
    State,
    id::{AgentId, Tenant},
    limits,
};

use super::{
    Checker, Finding, Level, Subject,
    budget::{Budget, OverBudget, VALUE_STEPS},
    coverage,
    inventory::Inventory,
    issue::{Cause, Issue},
    references,
    report::Report,
    resource_changes::{Impact, ResourceChange},
    task::{Duty, Task},
};

/// Checks everything that the change from `before` to `after` can affect. `agents` lists the agents
/// that the change creates, updates or revokes.
///
/// The findings are sorted with errors first. Preexisting errors are downgraded to warnings.
pub fn check_change(
    before: &State,
    after: &State,
    tenant: Tenant,
    agents: &[AgentId],
) -> Vec<Finding> {
    check_within(before, after, tenant, agents, limits::CHECK_STEPS_MAX)
}

pub(super) fn check_within(
    before: &State,
    after: &State,
    tenant: Tenant,
    agents: &[AgentId],
    steps: usize,
) -> Vec<Finding> {
    let resources = ResourceChange::all(before, after, tenant);
    let mut checker = Checker::with_steps(after, tenant, steps);
    let mut report = Report::default();

    let affected = AffectedRules::find(before, after, tenant, &resources);
    let mut classifier =
        Classifier { earlier: Inventory::new(before, tenant), resources: &resources };
    checker.check_references(&affected.all, &mut report, |task, issues, checker| {
        classifier.classify(task, issues, checker)
    });

    coverage::check(before, &resources, agents, &mut checker, &mut report);

    checker.advise(&affected.in_changed_policies, &mut report);
    report.finish()
}

#[derive(Default)]
struct AffectedRules<'a> {
    all: Vec<Task<'a>>,
    in_changed_policies: Vec<Task<'a>>,
}

impl<'a> AffectedRules<'a> {
    fn find(
        before: &State,
        after: &'a State,
        tenant: Tenant,
        resources: &[ResourceChange<'_>],
    ) -> Self {
        let mut affected = Self::default();
        let mut budget = Budget::new(limits::CHECK_ADVICE_STEPS_MAX);
        let worst = if resources.iter().all(ResourceChange::is_harmless) {
            Impact::Harmless
        } else {
            Impact::MayBreak
        };

        for policy in after.policies.list(&tenant) {
            let old = before.policies.get(&policy.id);
            let is_changed = old.is_none_or(|old| !Arc::ptr_eq(old, policy) && old != policy);
            if !is_changed && resources.is_empty() {
                continue;
            }

            for mut task in Task::all_of(policy, Duty::Written) {
                let impact = impact_on(&task, resources, &mut budget).unwrap_or(worst);
                let was_active = old.is_some_and(|old| {
                    old.is_active && (!is_changed || old.rules.contains(task.rule))
                });
                if policy.is_active && was_active {
                    task.duty = if impact == Impact::MayBreak {
                        Duty::Threatened
                    } else {
                        Duty::Unaffected
                    };
                }

                if is_changed {
                    affected.in_changed_policies.push(task);
                }
                if is_changed || impact != Impact::None {
                    affected.all.push(task);
                }
            }
        }

        affected
    }
}

fn impact_on(
    task: &Task<'_>,
    resources: &[ResourceChange<'_>],
    budget: &mut Budget,
) -> Result<Impact, OverBudget> {
    let mut impact = Impact::None;
    for resource in resources {
        budget.spend(VALUE_STEPS)?;
        impact = impact.max(resource.impact_on(task.rule, budget)?);
        if impact == Impact::MayBreak {
            break;
        }
    }
    Ok(impact)
}

/// Separates new errors from preexisting ones, and attributes each new one to a resource.
struct Classifier<'r, 'a> {
    /// The resources before the change.
    earlier: Inventory<'a>,
    resources: &'r [ResourceChange<'a>],
}

impl<'a> Classifier<'_, 'a> {
    fn classify(
        &mut self,
        task: &Task<'_>,
        issues: Vec<Issue<'a>>,
        checker: &mut Checker<'a>,
    ) -> Vec<Finding> {
        let may_reject = issues.iter().any(|issue| issue.level == Level::Error || issue.is_excused);
        if task.duty != Duty::Threatened || !may_reject {
            return issues
                .into_iter()
                .map(|issue| task.classify(self.explain_deleted_resource(issue)))
                .collect();
        }

        // Check the rule against the old resources to find its preexisting errors. If the budget
        // runs out, any errors that were not found yet will count as new.
        let mut earlier = Vec::new();
        let Checker { outlines, budget, .. } = checker;
        let _ = references::check(task.rule, outlines, &mut self.earlier, budget, &mut earlier);

        // Treat excused errors as errors here. The excuse exists so that a change can hide tools,
        // but a change that only hides tools has already returned above.
        let mut findings = Vec::new();
        for issue in issues {
            let is_error = issue.level == Level::Error || issue.is_excused;
            if is_error && !issue.is_among(&earlier) {
                findings.push(self.blame(task, issue));
            } else {
                findings.push(task.classify(issue));
            }
        }
        findings
    }

    /// If `issue` is about a resource that this change deletes, rewrites the message to say so.
    fn explain_deleted_resource(&self, mut issue: Issue<'a>) -> Issue<'a> {
        if let Cause::MissingResource(id) = issue.cause
            && let Some(deleted) = self.resources.iter().find(|resource| resource.id == id)
        {
            issue.message = format!(
                "The rule names the resource {:?}, which this change deletes. Remove it from \
                 resources, or name another one.",
                deleted.name()
            );
        }
        issue
    }

    /// Attributes a new error in an unchanged rule to the resource that caused it.
    fn blame(&self, task: &Task<'_>, issue: Issue<'a>) -> Finding {
        let Some(culprit) = self.find_culprit(task, &issue.cause) else {
            return task.finding(Issue { level: Level::Error, ..issue });
        };

        let name = culprit.name();
        let rule = task.describe_field(&issue.field);
        let (field, message) = match issue.cause {
            Cause::MissingResource(_) => (
                "id",
                format!(
                    "The resource {name:?} cannot be deleted, because {rule} names it. Remove it \
                     from the rule, or deactivate or delete the policy."
                ),
            ),
            Cause::ResourceName(_) => (
                "name",
                format!(
                    "A resource cannot be named {name:?}, because {rule} has that name as a \
                     literal value, which would not match the resource. Choose another name, or \
                     take it out of the rule and select the resource with resources."
                ),
            ),
            Cause::Absence | Cause::Tools(_) => {
                let (action, alternative) = match (culprit.old, culprit.new) {
                    (None, _) => ("Creating", ""),
                    (_, None) => ("Deleting", ""),
                    (Some(_), Some(_)) => {
                        ("This change to", " To withhold a tool, mark it hidden.")
                    }
                };
                let message = format!(
                    "{action} the resource {name:?} would break {rule}: {} Change the rule first, \
                     or both in one apply.{alternative}",
                    issue.message
                );
                (if culprit.new.is_some() { "tools" } else { "id" }, message)
            }
        };

        Finding {
            level: Level::Error,
            subject: Subject::Resource(culprit.id),
            rule: Some(task.at),
            field: field.to_owned(),
            position: issue.position,
            message,
        }
    }

    fn find_culprit(&self, task: &Task<'_>, cause: &Cause<'_>) -> Option<&ResourceChange<'a>> {
        let mut resources = self.resources.iter();
        match cause {
            Cause::MissingResource(id) | Cause::ResourceName(id) => {
                resources.find(|resource| resource.id == *id)
            }
            Cause::Tools(tools) => resources
                .find(|resource| tools.binary_search_by_key(&resource.id, |(id, _)| *id).is_ok()),
            // Prefer to blame a resource that existed before the change, since it probably had the
            // tool or argument that the rule needs.
            Cause::Absence => {
                let mut budget =
                    Budget::new(limits::CHECK_ADVICE_STEPS_MAX / limits::FIELD_ERRORS_MAX);
                resources
                    .filter(|resource| {
                        matches!(resource.impact_on(task.rule, &mut budget), Ok(Impact::MayBreak))
                    })
                    .min_by_key(|resource| resource.old.is_none())
            }
        }
    }
}
