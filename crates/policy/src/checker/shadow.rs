//! Finds restrictions on tokens that never take effect: a rule whose requests an earlier `allow`
//! rule matches, and a `max_ttl` whose longer requests the default allows.
//!
//! Partial overlap gets no warning, since that is how exceptions are written.

use authrai_core::{
    State,
    glob::{Glob, globs},
    id::Tenant,
    organization::DefaultEffect,
    policy::{Effect, Policy, Rule},
};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    issue::Issue,
};

const LISTS: usize = 5;

/// The `allow` rules in a tenant's active policies, found on first use.
pub struct Allows<'a> {
    state: &'a State,
    tenant: Tenant,
    rules: Option<Vec<Allow<'a>>>,
}

struct Allow<'a> {
    policy: &'a Policy,
    index: usize,
    rule: &'a Rule,
    lists: [Option<Vec<Glob>>; LISTS],
    /// The cost of comparing one entry of another rule with `lists`.
    steps: usize,
}

impl<'a> Allows<'a> {
    pub const fn new(state: &'a State, tenant: Tenant) -> Self {
        Self { state, tenant, rules: None }
    }

    /// Returns a warning if `rule`, which is in `policy`, is shadowed.
    pub fn check(
        &mut self,
        policy: &Policy,
        rule: &Rule,
        budget: &mut Budget,
    ) -> Result<Option<Issue<'static>>, OverBudget> {
        if rule.tools.is_some() || matches!(rule.effect, Effect::Allow(_)) {
            return Ok(None);
        }
        if self.rules.is_none() {
            self.rules = Some(self.find(budget)?);
        }

        let longest = lists(rule).into_iter().flatten().map(Vec::len).max().unwrap_or(0);
        // An `allow` rule needs a higher priority to shadow anything, since it loses ties.
        let allows = self.rules.iter().flatten();
        for allow in allows.take_while(|allow| allow.policy.priority > policy.priority) {
            budget.spend(VALUE_STEPS + longest * allow.steps)?;
            if allow.covers(rule) {
                let Policy { name, priority, .. } = allow.policy;
                let message = format!(
                    "This {} rule is shadowed: rule {} of the policy {name:?} allows its requests \
                     first. Give this policy a priority of at least {priority}, or narrow that rule.",
                    rule.effect.as_str(),
                    allow.index + 1,
                );
                return Ok(Some(Issue::warning("", message)));
            }
        }
        Ok(None)
    }

    /// Returns the rules by descending priority. A rule with a `max_ttl` shadows nothing, since
    /// requests for longer tokens fall through it.
    fn find(&self, budget: &mut Budget) -> Result<Vec<Allow<'a>>, OverBudget> {
        let mut allows = Vec::new();
        for policy in self.state.policies.list(&self.tenant).filter(|policy| policy.is_active) {
            budget.spend(policy.rules.len())?;
            for (index, rule) in policy.rules.iter().enumerate() {
                if matches!(rule.effect, Effect::Allow(allow) if allow.max_ttl_s.is_none()) {
                    let steps = pattern_steps(lists(rule).into_iter().flatten().flatten());
                    budget.spend((1 + steps) * VALUE_STEPS)?;
                    allows.push(Allow {
                        policy,
                        index,
                        rule,
                        lists: lists(rule).map(globs),
                        steps,
                    });
                }
            }
        }

        allows.sort_by_key(|allow| std::cmp::Reverse(allow.policy.priority));
        Ok(allows)
    }
}

impl Allow<'_> {
    fn covers(&self, other: &Rule) -> bool {
        let rule = self.rule;
        let covers_resources = rule.resources.as_ref().is_none_or(|allowed| {
            other.resources.as_ref().is_some_and(|ids| ids.iter().all(|id| allowed.contains(id)))
        });

        // If a pattern matches another pattern's text, stars included, it is at least as broad.
        let covers_lists = self.lists.iter().zip(lists(other)).all(|pair| match pair {
            (None, _) => true,
            (Some(allowed), None) => allowed.iter().any(Glob::matches_all),
            (Some(allowed), Some(entries)) => {
                entries.iter().all(|entry| allowed.iter().any(|glob| glob.matches(entry)))
            }
        });

        covers_resources
            && covers_lists
            && (rule.signed.is_none() || rule.signed == other.signed)
            && (rule.condition.is_none() || rule.condition == other.condition)
            // Unlike an omitted list, `groups: ["*"]` matches only if there is a person.
            && (rule.groups.is_none() || other.groups.is_some())
    }
}

const fn lists(rule: &Rule) -> [Option<&Vec<String>>; LISTS] {
    [
        rule.scopes.as_ref(),
        rule.agents.as_ref(),
        rule.owners.as_ref(),
        rule.target_services.as_ref(),
        rule.groups.as_ref(),
    ]
}

/// Returns a warning if a request that exceeds the rule's `max_ttl` falls through to a default that
/// allows it. `max_ttl` only narrows an `allow` rule, so a longer request skips the rule.
pub fn check_max_ttl(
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
    let mut pairs = lists(other).into_iter().zip(lists(rule));

    matches!(other.effect, Effect::Deny | Effect::RequireApproval(_))
        && other.tools.is_none()
        && other.signed.is_none()
        && (other.resources.is_none() || other.resources == rule.resources)
        && other.condition.as_ref().is_none_or(|condition| condition.contains("request.ttl"))
        && pairs.all(|(wider, narrower)| wider.is_none() || wider == narrower)
}
