//! Points out a rule that restricts tokens where its author probably means calls.

use authrai_core::{
    Gate,
    limits::PATTERNS_MAX,
    policy::{Effect, Policy, Rule, Throttle, rule_data, rule_number},
    protected_resource::ProtectedResource,
};

use super::{
    Duty, Level,
    budget::{OverBudget, VALUE_STEPS, pattern_steps},
    catalog::Catalog,
    issue::Issue,
    outlines::mentions,
    task::Task,
    wording::format_resources,
};
use crate::rule::CompiledRule;

/// Returns a warning for a budget, or a note for an approval, that leaves the calls of listed tools
/// unrestricted. If possible, it ends with the call rule as JSON, which the dashboard extracts.
pub fn check(
    task: &Task<'_>,
    catalog: &mut Catalog<'_>,
) -> Result<Option<Issue<'static>>, OverBudget> {
    let rule = task.rule;
    let is_new = matches!(task.duty, Duty::Written | Duty::Stored);
    if is_new && rule.denies_calls() && !Gate::TokenRulesDenyCalls.is_open(catalog.state.version) {
        let message = "Until the cluster's version is raised, this rule denies only new tokens.";
        return Ok(Some(Issue::new(Level::Note, "", message)));
    }

    let (level, effect, action) = match rule.effect {
        Effect::Throttle(_) => (Level::Warning, "This budget counts tokens", "count calls"),
        Effect::RequireApproval(_) if is_new => {
            (Level::Note, "This rule asks once per token", "ask for each call")
        }
        Effect::RequireApproval(_) | Effect::Allow(_) | Effect::Deny => return Ok(None),
    };
    let resources = resources_with_free_calls(task, catalog)?;
    if resources.is_empty() {
        return Ok(None);
    }

    let fix = match call_rule(task, &resources) {
        Some(json) => format!("add: {json}"),
        None => "add a rule with tools.".to_owned(),
    };
    let message = format!(
        "{effect}, and one token can make any number of calls to {}. To {action}, {fix}",
        format_resources(&resources)
    );
    Ok(Some(Issue::new(level, "", message)))
}

/// Returns the resources with tools that the rule's tokens can call, and no call rule of the same
/// effect for any of them.
fn resources_with_free_calls<'a>(
    task: &Task<'_>,
    catalog: &mut Catalog<'a>,
) -> Result<Vec<&'a ProtectedResource>, OverBudget> {
    let Task { policy, rule, .. } = *task;
    let Catalog { state, tenant, budget, .. } = catalog;

    // A rule on all tokens, or on how they are requested, is not meant for calls.
    let is_narrow = rule.resources.is_some()
        || rule.target_services.is_some()
        || rule.scopes.is_some()
        || reads_access(rule);
    if rule.tools.is_some() || !is_narrow || rule.reads_token_request() {
        return Ok(Vec::new());
    }

    let others = state.policies.list(tenant).map(AsRef::as_ref);
    let policies = others.filter(|other| other.is_active && other.id != policy.id).chain([policy]);
    let mut call_rules = Vec::new();
    for policy in policies {
        budget.spend(policy.rules.len())?;
        let alike = policy.rules.iter().filter(|other| other.effect.rank() == rule.effect.rank());
        call_rules.extend(alike.filter(|other| other.tools.is_some()));
    }

    let selectors = lists_of(policy, rule);
    let steps = 1 + pattern_steps(rule.scopes.iter().chain(&rule.target_services).flatten());
    let mut resources = Vec::new();
    'resources: for resource in state.resources.list(tenant) {
        budget.spend(steps)?;
        let Some(listed) = &resource.tools else { continue };
        if !selectors.selects_resource(resource) {
            continue;
        }

        budget.spend(steps * resource.scopes.len())?;
        if !resource.scopes.iter().any(|scope| selectors.selects_scope(&scope.name)) {
            continue;
        }

        budget.spend(steps * listed.len() + call_rules.len())?;
        let tools: Vec<_> = listed.iter().filter(|tool| selectors.selects_listed(tool)).collect();
        for call_rule in &call_rules {
            if call_rule.resources.as_ref().is_some_and(|ids| !ids.contains(&resource.id)) {
                continue;
            }

            let lists = lists_of(policy, call_rule);
            let results = tools.iter().map(|tool| lists.selects_listed(tool));
            if budget.any(VALUE_STEPS * lists.selector_steps as usize, results)? {
                continue 'resources;
            }
        }
        if !tools.is_empty() {
            resources.push(resource.as_ref());
        }
    }
    Ok(resources)
}

fn lists_of(policy: &Policy, rule: &Rule) -> CompiledRule {
    let can_parse = false;
    CompiledRule::new(policy, 0, rule, can_parse)
}

/// Whether the condition reads the scopes or the target, which a call rule's cannot.
fn reads_access(rule: &Rule) -> bool {
    mentions(rule, "request.scope") || mentions(rule, "request.target_service")
}

/// Returns the rule that does to calls at `resources` what the task's rule does to tokens.
fn call_rule(task: &Task<'_>, resources: &[&ProtectedResource]) -> Option<serde_json::Value> {
    if reads_access(task.rule) || resources.len() > PATTERNS_MAX {
        return None;
    }

    let tools = Some(vec!["*".to_owned()]);
    let mut rule = Rule { tools, target_services: None, ..task.rule.clone() };
    if let Effect::Throttle(Throttle { name, .. }) = &mut rule.effect {
        *name = Some(format!("calls-{}", rule_number(task.at.rule)));
    }

    let mut json = rule_data(&rule);
    json["resources"] = resources.iter().map(|resource| resource.name.as_str()).collect();
    Some(json)
}
