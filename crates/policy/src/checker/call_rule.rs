//! Offers the call rule that does to existing tokens what a token rule does only to new ones.

use std::collections::BTreeSet;

use authrai_core::{
    glob::{any, globs},
    limits::PATTERNS_MAX,
    policy::{Effect, Rule, rule_data},
};

use super::{Level, budget::pattern_steps, inventory::Inventory, issue::Issue, task::Task};
use crate::rule::CompiledRule;

const NOTE: &str = "This rule applies only to new tokens, so existing ones work until they expire. \
                    A call rule acts immediately, but ignores priority, and cannot exempt unlisted \
                    tools. To restrict calls now, add:";

/// Returns a note that ends with the call rule as JSON, which the dashboard's editor extracts.
/// Returns `None` if no call rule corresponds to the rule, or the policy already has it.
pub fn offer(task: &Task<'_>, inventory: &mut Inventory<'_>) -> Option<Issue<'static>> {
    let Task { policy, rule, .. } = *task;
    match rule.effect {
        Effect::Deny | Effect::RequireApproval(_) => {}
        Effect::Allow(_) | Effect::Throttle(_) => return None,
    }
    // Call rules see only the delegation of a token request.
    let condition = rule.condition.as_deref().unwrap_or_default().replace("request.delegation", "");
    if rule.tools.is_some() || rule.signed.is_some() || condition.contains("request") {
        return None;
    }

    let can_parse = false;
    let compiled = CompiledRule::new(policy, task.at.rule.into(), rule, can_parse);
    let patterns = globs(rule.scopes.as_ref());
    let steps = 1 + pattern_steps(rule.scopes.iter().chain(&rule.target_services).flatten());
    let mut resources = Vec::new();
    let mut exempt = BTreeSet::new();
    for resource in inventory.state.resources.list(&inventory.tenant) {
        if !inventory.speller.can_search(steps * (1 + resource.scopes.len())) {
            return None;
        }

        let scopes = resource.scopes.iter().map(|scope| &scope.name);
        let (restricted, others): (Vec<_>, Vec<_>) =
            scopes.partition(|name| any(patterns.as_ref(), |glob| glob.matches(name)));
        if !restricted.is_empty() && compiled.selects_resource(resource) {
            resources.push(resource);
            exempt.extend(others.into_iter().filter(|_| resource.tools.is_some()));
        }
    }

    let is_narrow =
        rule.resources.is_some() || rule.target_services.is_some() || rule.scopes.is_some();
    let call_rule = Rule {
        tools: Some(vec!["*".to_owned()]),
        except_scopes: (!exempt.is_empty()).then(|| exempt.iter().copied().cloned().collect()),
        resources: is_narrow.then(|| resources.iter().map(|resource| resource.id).collect()),
        scopes: None,
        target_services: None,
        ..rule.clone()
    };
    let is_too_long = exempt.len() > PATTERNS_MAX || is_narrow && resources.len() > PATTERNS_MAX;
    if resources.is_empty() || is_too_long || policy.rules.contains(&call_rule) {
        return None;
    }

    let mut json = rule_data(&call_rule);
    if is_narrow {
        json["resources"] = resources.iter().map(|resource| resource.name.as_str()).collect();
    }
    Some(Issue::new(Level::Note, "", format!("{NOTE} {json}")))
}
