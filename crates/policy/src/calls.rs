//! Evaluates call rules, and combines their result with that of the token rules.
//!
//! Call rules only restrict, so their order does not matter: any denial wins, every throttle
//! counts, and approval requirements add up. The rules are evaluated for each agent in the
//! delegation chain, so an agent cannot evade them by delegating.

use authrai_core::{
    limits,
    policy::{Charge, Effect, PolicyDecision, PolicyResult, RuleRef},
};

use crate::matching::Match;

/// Applies the matching call rules on top of `tokens`, which is the result of the token rules.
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
            // A call that matches too many throttles is denied below. Counting them all would take
            // too long, and ignoring one is not safe.
            (Effect::Throttle(_), Ok(cost))
                if throttles.len() < limits::THROTTLES_PER_EVALUATION_MAX =>
            {
                throttles.push(Charge::new(rule.at, agent, cost));
            }
            // `Allow` cannot occur, because validation rejects it in call rules.
            (Effect::Deny | Effect::Throttle(_) | Effect::Allow(_), _) => {
                return deny_call(rule.at);
            }
        }
    }

    PolicyResult::new(throttles, decision)
}

/// Builds a denial that charges no throttles. A call that also exceeds a budget is then reported as
/// denied rather than throttled, since waiting would not help.
const fn deny_call(rule: RuleRef) -> PolicyResult {
    PolicyResult::new(Vec::new(), PolicyDecision::Deny(Some(rule)))
}

#[cfg(test)]
mod tests;
