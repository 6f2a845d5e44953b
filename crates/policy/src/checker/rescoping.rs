//! Warns when a tool's new scope takes it out of a rule.

use authrai_core::{
    State,
    glob::any,
    id::Tenant,
    limits,
    policy::{Effect, Rule},
};

use super::{
    Finding, Level, Subject,
    budget::{Budget, VALUE_STEPS, pattern_steps},
    coverage::{ToolPattern, has_match},
    report::Report,
    resource_changes::ResourceChange,
    task::{Duty, Task},
};
use crate::rule::target_patterns;

/// A tool whose scope changes.
struct Rescoped<'r, 'a> {
    resource: &'r ResourceChange<'a>,
    name: &'a str,
    lowercase: &'r str,
    old: &'a str,
    new: &'a str,
}

pub fn check(after: &State, tenant: Tenant, resources: &[ResourceChange<'_>], report: &mut Report) {
    let tools: Vec<_> = resources.iter().flat_map(rescoped).collect();
    if tools.is_empty() {
        return;
    }

    let mut budget = Budget::new(limits::CHECK_ADVICE_STEPS_MAX);
    let policies = after.policies.list(&tenant).filter(|policy| policy.is_active);
    for task in policies.flat_map(|policy| Task::all_of(policy, Duty::Stored)) {
        let rule = task.rule;
        if rule.scopes.is_none() && rule.except_scopes.is_none() {
            continue;
        }

        let lists = [
            &rule.scopes,
            &rule.except_scopes,
            &rule.tools,
            &rule.except_tools,
            &rule.target_services,
        ];
        let steps = VALUE_STEPS * pattern_steps(lists.into_iter().flatten().flatten());
        for tool in &tools {
            if budget.spend(steps).is_err() {
                let message = "Not every rule was compared with the tools' new scopes, because there \
                               is too much to compare at once. Change fewer tools at a time.";
                return report.add(tool.warning(&task, message.to_owned()));
            }
            if tool.leaves(rule) {
                report.add(tool.warning(&task, tool.describe(&task)));
            }
        }
    }
}

fn rescoped<'r, 'a>(resource: &'r ResourceChange<'a>) -> impl Iterator<Item = Rescoped<'r, 'a>> {
    resource.tools.iter().filter_map(move |tool| {
        let (old, new) = tool.old.zip(tool.new).filter(|(old, new)| old.scope != new.scope)?;
        let lowercase = &tool.lowercase;
        Some(Rescoped { resource, name: &new.name, lowercase, old: &old.scope, new: &new.scope })
    })
}

impl Rescoped<'_, '_> {
    fn leaves(&self, rule: &Rule) -> bool {
        if rule.resources.as_ref().is_some_and(|ids| !ids.contains(&self.resource.id)) {
            return false;
        }
        if rule.tools.is_some() {
            return has_match(&rule.except_scopes, self.new)
                && !has_match(&rule.except_scopes, self.old)
                && !has_match(&rule.except_tools, self.name)
                && ToolPattern::all_of(rule).iter().any(|pattern| pattern.matches(self.lowercase));
        }

        let targets = rule.target_services.as_deref().map(target_patterns);
        let is_target = self.resource.new.is_some_and(|resource| {
            any(targets.as_ref(), |pattern| pattern.overlaps(&resource.key))
        });
        is_target
            && !matches!(rule.effect, Effect::Allow(_))
            && has_match(&rule.scopes, self.old)
            && !has_match(&rule.scopes, self.new)
    }

    fn describe(&self, task: &Task<'_>) -> String {
        let Self { name, old, new, .. } = self;
        let fix = if task.rule.tools.is_some() {
            "If it should not be exempt, give it another scope, or name it in a rule of its own."
        } else {
            "Add the new scope to that rule, or restrict the tool with a call rule."
        };
        format!(
            "The tool {name:?} of {:?} moves from the scope {old:?} to {new:?}, which takes it out \
             of the {} rule at {} of the policy {:?}. {fix}",
            self.resource.name(),
            task.rule.effect.as_str(),
            task.path(""),
            task.policy.name,
        )
    }

    fn warning(&self, task: &Task<'_>, message: String) -> Finding {
        Finding {
            level: Level::Warning,
            subject: Subject::Resource(self.resource.id),
            rule: Some(task.at),
            field: format!("{}.scope", self.resource.field_of(self.name)),
            position: None,
            message,
        }
    }
}
