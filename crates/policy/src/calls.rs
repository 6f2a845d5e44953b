//! Evaluates call rules, and combines their result with that of the token rules.
//!
//! Call rules only restrict, so their order does not matter: any denial wins, every throttle
//! counts, and approval requirements add up. They are evaluated for each agent in the delegation
//! chain, so delegating escapes none of them.

use authrai_core::{
    limits,
    policy::{Charge, Effect, PolicyDecision, PolicyResult, RuleRef},
};

use crate::matching::Match;

/// Returns `tokens`, the result of the token rules, restricted by the matching call rules.
pub fn restrict<'a>(
    tokens: PolicyResult,
    matches: impl Iterator<Item = Match<'a>>,
) -> PolicyResult {
    let PolicyResult { mut throttles, mut decision, .. } = tokens;
    for Match { rule, agent, cost, .. } in matches {
        match (&rule.effect, cost) {
            (Effect::RequireApproval(_), _) => match &mut decision {
                PolicyDecision::Allow(_) => {
                    decision = PolicyDecision::RequireApproval(rule.at.into());
                }
                PolicyDecision::RequireApproval(rules) => rules.insert(rule.at),
                PolicyDecision::Deny(_) => {}
            },
            // Counting more throttles would take too long, and ignoring one is not safe.
            (Effect::Throttle(_), Ok(cost))
                if throttles.len() < limits::THROTTLES_PER_EVALUATION_MAX =>
            {
                throttles.push(Charge::new(rule.at, agent, cost));
            }
            // Validation rejects `allow`.
            (Effect::Deny(()) | Effect::Throttle(_) | Effect::Allow(_), _) => {
                return denied(rule.at);
            }
        }
    }

    PolicyResult::new(throttles, decision)
}

/// A denied call reports the denial even if it also exceeds a budget, since waiting would not help.
const fn denied(rule: RuleRef) -> PolicyResult {
    PolicyResult::new(Vec::new(), PolicyDecision::Deny(Some(rule)))
}

#[cfg(test)]
mod tests;
