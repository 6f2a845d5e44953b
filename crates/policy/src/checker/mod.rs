//! Checks rules against a tenant's existing objects, because a rule that can never match gives a
//! false sense of security.
//!
//! A resource's display name in place of its identifier is an error. Anything else is a warning,
//! since the agent or group may be created later. Warnings are computed on demand and never stored.

mod catalog;
mod finding;
mod max_ttl;
mod selector;

use std::{cell::LazyCell, collections::BTreeMap};

use authrai_core::{
    State,
    agent::Agent,
    id::{AgentId, Tenant},
    limits,
    policy::{Policy, Rule, RuleRef},
    token::ANY_TARGET,
};

pub use self::finding::{Finding, Level, Subject};
use self::{
    catalog::{Catalog, OverBudget},
    selector::{Kind, Selector},
};
use crate::{RuleError, agents::AgentLists};

fn warning(at: RuleRef, field: String, message: impl Into<String>) -> Finding {
    Finding {
        level: Level::Warning,
        subject: Subject::Policy(at.policy),
        rule: Some(at),
        field,
        position: None,
        message: message.into(),
    }
}

fn on_rule(at: RuleRef, message: impl Into<String>) -> Finding {
    warning(at, format!("rules[{}]", at.rule), message)
}

/// Checks a tenant's whole configuration.
pub fn check_all(state: &State, tenant: Tenant) -> Vec<Finding> {
    let mut checker = Checker::new(state, tenant);
    state.policies.list(&tenant).flat_map(|policy| checker.policy(policy)).collect()
}

/// Returns everything about `after` that the change from `before` can affect. Only the errors that
/// the change introduces are reported as errors. `agents` lists the agents that it updates.
pub fn check_change(
    before: &State,
    after: &State,
    tenant: Tenant,
    agents: &[AgentId],
) -> Vec<Finding> {
    let mut checker = Checker::new(after, tenant);
    let mut findings = Vec::new();
    for policy in after.policies.list(&tenant) {
        if before.policies.get(&policy.id) != Some(policy) {
            findings.extend(checker.policy(policy));
        }
    }

    for id in agents {
        if let Some((old, new)) = before.agents.get(id).zip(after.agents.get(id)) {
            let left = rules_left_by(after, old, new).into_iter();
            findings
                .extend(left.map(|finding| Finding { subject: Subject::Agent(*id), ..finding }));
        }
    }
    findings
}

/// Finds selectors that match nothing in a tenant. Its total work is bounded, so use one per
/// request.
pub struct Checker<'a>(Catalog<'a>);

impl<'a> Checker<'a> {
    /// Creates a checker for `tenant`'s policies.
    pub const fn new(state: &'a State, tenant: Tenant) -> Self {
        Self(Catalog::new(state, tenant))
    }

    /// Returns the first [`limits::WARNINGS_MAX`] warnings about a policy's rules.
    pub fn policy(&mut self, policy: &Policy) -> Vec<Finding> {
        let mut warnings = Vec::new();
        for (index, rule) in (0..=u16::MAX).zip(policy.rules.iter()) {
            let at = RuleRef { policy: policy.id, rule: index };
            let Ok(found) = self.check_rule(at, rule) else {
                let message = "This rule and the later ones were not checked: there is too much to compare in one request.";
                warnings.push(on_rule(at, message));
                break;
            };
            warnings.extend(found);
            if warnings.len() >= limits::WARNINGS_MAX {
                break;
            }
        }
        warnings.truncate(limits::WARNINGS_MAX);
        warnings
    }

    fn check_rule(&mut self, at: RuleRef, rule: &Rule) -> Result<Vec<Finding>, OverBudget> {
        let mut selectors = selector::in_lists(rule);
        if let Some(condition) = selector::relevant_condition(rule) {
            self.0.budget.spend(condition.len() * limits::LINT_STEPS_PER_CONDITION_BYTE)?;
            selectors.extend(selector::in_condition(condition));
        }
        let mut warnings = Vec::new();
        for selector in &selectors {
            if !self.0.knows(selector, rule)? {
                let field = format!("rules[{}].{}", at.rule, selector.field);
                warnings.push(warning(at, field, unmatched(selector)));
            }
        }
        let lists = AgentLists::of(rule);
        if warnings.is_empty()
            && lists.is_combination()
            && !self.0.has_agent(&lists, selectors.len())?
        {
            warnings.push(on_rule(at, "No single agent matches all of this rule's lists."));
        }
        if let Some(message) =
            max_ttl::warning(self.0.state, self.0.tenant, rule, &mut self.0.budget)?
        {
            warnings.push(warning(at, format!("rules[{}].max_ttl", at.rule), message));
        }
        Ok(warnings)
    }
}

fn unmatched(Selector { kind, value, is_pattern, .. }: &Selector) -> String {
    let hint = if !is_pattern && value.contains('*') { " Here, * is not a wildcard." } else { "" };
    format!("{value:?} matches no {}.{hint}", kind.noun())
}

/// Rejects rules that refer to a resource by its display name or id, which tokens do not carry.
///
/// # Errors
///
/// Each such field, with the identifier to use.
pub fn check_identifiers(
    state: &State,
    tenant: Tenant,
    rules: &[Rule],
) -> Result<(), Vec<RuleError>> {
    let identifiers = LazyCell::new(|| {
        let resources = state.resources.list(&tenant);
        let aliases = resources.flat_map(|it| {
            [it.name.to_lowercase(), it.id.to_string()].map(|name| (name, &it.identifier))
        });
        aliases.collect::<BTreeMap<_, _>>()
    });
    let mut faults = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let condition = rule.condition.as_deref().filter(|it| it.contains("target_service"));
        let selectors = selector::in_lists(rule)
            .into_iter()
            .chain(condition.into_iter().flat_map(selector::in_condition));
        for Selector { field, value, .. } in selectors.filter(is_plain_target) {
            if let Some(url) = identifiers.get(&value.trim().to_lowercase())
                && state.resources.with_identifier(tenant, &value).is_none()
            {
                let message = format!(
                    "names a resource as {value:?}, but tokens carry its identifier; use {url}"
                );
                faults.push(RuleError { field: format!("rules[{index}].{field}"), message });
            }
        }
    }
    faults.truncate(limits::FIELD_ERRORS_MAX);
    if faults.is_empty() { Ok(()) } else { Err(faults) }
}

/// Whether the selector is a target that could be a display name. `any`, patterns and URLs are
/// excluded, so naming a resource after one cannot make it unusable in rules.
fn is_plain_target(Selector { kind, value, .. }: &Selector) -> bool {
    *kind == Kind::Target && value != ANY_TARGET && !value.contains('*') && !value.contains("://")
}

/// Returns the active rules that may stop applying to an agent when it changes from `old` to `new`.
fn rules_left_by(state: &State, old: &Agent, new: &Agent) -> Vec<Finding> {
    let variables = [
        ("agent.name", old.name != new.name),
        ("agent.owner", old.owner != new.owner),
        ("agent.description", old.description != new.description),
        ("agent.model_provider", old.model_provider != new.model_provider),
        ("agent.model_name", old.model_name != new.model_name),
        ("agent.framework", old.framework != new.framework),
        ("agent.metadata", old.metadata != new.metadata),
    ];
    let warning = |(at, rule): (RuleRef, &Rule)| {
        let (effect, name) = (rule.effect.as_str(), &new.name);
        if !AgentLists::of(rule).matches(new) {
            return Some(on_rule(at, format!("This {effect} rule no longer applies to {name:?}.")));
        }
        let condition = rule.condition.as_ref()?;
        let (variable, _) =
            variables.iter().find(|(it, has_changed)| *has_changed && condition.contains(it))?;
        let message =
            format!("This {effect} rule reads {variable}, so it may no longer apply to {name:?}.");
        Some(on_rule(at, message))
    };
    let applied = crate::rules_for(old, state.policies.list(&old.tenant).map(AsRef::as_ref));
    applied.into_iter().filter_map(warning).take(limits::WARNINGS_MAX).collect()
}
