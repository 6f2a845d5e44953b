//! Warns about a `max_ttl` that has no effect.
//!
//! `max_ttl` only narrows an `allow` rule. A request for a longer TTL skips that rule, and may
//! still be allowed by the default.

use authrai_core::{
    State,
    id::Tenant,
    organization::DefaultEffect,
    policy::{Effect, Rule},
};

use super::budget::{Budget, OverBudget, VALUE_STEPS};

/// Returns a warning if a request that exceeds the rule's `max_ttl` falls through to a default that
/// allows it.
pub fn warning(
    state: &State,
    tenant: Tenant,
    rule: &Rule,
    budget: &mut Budget,
) -> Result<Option<String>, OverBudget> {
    let Effect::Allow(allow) = rule.effect else { return Ok(None) };
    let Some(max_ttl) = allow.max_ttl_s else { return Ok(None) };
    if state.organizations.settings(tenant).default_effect != DefaultEffect::Allow {
        return Ok(None);
    }

    for policy in state.policies.list(&tenant).filter(|policy| policy.is_active) {
        budget.spend(policy.rules.len() * VALUE_STEPS)?;
        if policy.rules.iter().any(|other| is_fallback(other, rule)) {
            return Ok(None);
        }
    }

    Ok(Some(format!(
        "max_ttl does not stop longer tokens that the default_effect allows. To stop them, use a deny \
         rule with the condition request.ttl > {max_ttl}."
    )))
}

/// Whether `other` catches the requests that exceed `rule`'s `max_ttl`, either by denying them or
/// by requiring approval.
fn is_fallback(other: &Rule, rule: &Rule) -> bool {
    let lists = [
        (&other.scopes, &rule.scopes),
        (&other.agents, &rule.agents),
        (&other.owners, &rule.owners),
        (&other.target_services, &rule.target_services),
        (&other.groups, &rule.groups),
    ];

    matches!(other.effect, Effect::Deny | Effect::RequireApproval(_))
        && other.tools.is_none()
        && other.signed.is_none()
        && (other.resources.is_none() || other.resources == rule.resources)
        && other.condition.as_ref().is_none_or(|condition| condition.contains("request.ttl"))
        && lists.iter().all(|(wider, narrower)| wider.is_none() || wider == narrower)
}
