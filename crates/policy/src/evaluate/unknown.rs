//! Evaluates partially known requests, such as those replayed from the audit log.

use authrai_core::{
    organization::DefaultEffect,
    policy::{Effect, PolicyDecision, PolicyResult, RuleRef},
    token::ANY_TARGET,
};

use super::{PolicySet, token_stage};
use crate::{Failure, PolicyInput, Session, matching::Match};

impl PolicySet {
    /// Decides a request whose call may have arguments that were not recorded. Returns `None` if
    /// the outcome depends on them.
    ///
    /// Call rules only restrict, so the real outcome lies between the two in which none and all of
    /// the undecidable rules match. A cost that reads such an argument counts as 0.
    pub fn decide_recorded(
        &self,
        input: &PolicyInput<'_>,
        default: DefaultEffect,
    ) -> Option<PolicyResult> {
        let mut calls = self.calls.matching(input, &mut Session::default(), Match::truly_denies);
        for call in calls.iter_mut().filter(|it| it.cost.as_ref().is_err_and(Failure::is_blind)) {
            call.cost = Ok(0);
        }

        let most = self.decide_with(input, default, &calls);
        let count = calls.len();
        calls.retain(|found| !found.failure.as_ref().is_some_and(Failure::is_blind));
        if calls.len() == count {
            return Some(most);
        }

        let least = self.decide_with(input, default, &calls);
        match (least.decision, most.decision) {
            (PolicyDecision::Deny(_), _) => Some(least),
            // This one has the errors of the undecidable rules.
            (PolicyDecision::Allow(_), PolicyDecision::Allow(_))
            | (PolicyDecision::RequireApproval(_), PolicyDecision::RequireApproval(_)) => {
                Some(most)
            }
            (PolicyDecision::Allow(_) | PolicyDecision::RequireApproval(_), _) => None,
        }
    }

    /// Returns every rule that matches `input`, or that cannot be evaluated for it.
    pub fn matching_rules(&self, input: &PolicyInput<'_>) -> Vec<RuleRef> {
        let calls = self.calls.matching(input, &mut Session::default(), |_| false);
        self.matching_tokens(input).chain(calls).map(|found| found.rule.at).collect()
    }

    /// Returns the rules that could match `input` if its target were another one.
    pub fn rules_for_any_target(&self, input: &PolicyInput<'_>) -> Vec<RuleRef> {
        let anywhere = PolicyInput { target_service: ANY_TARGET, ..*input };
        let mut rules = self.matching_rules(&anywhere);

        // An `allow` rule for one target does not match a request for all.
        if token_stage(input).is_some() {
            let selective = self.tokens.rules.iter().filter(|rule| rule.reads_target());
            rules.extend(
                selective
                    .filter(|rule| matches!(rule.effect, Effect::Allow(_)))
                    .map(|rule| rule.at),
            );
        }
        rules
    }

    /// Whether another target could change `decision`: a rule that reads the target comes before
    /// the rule that allows or denies.
    pub fn depends_on_target(&self, input: &PolicyInput<'_>, decision: PolicyDecision) -> bool {
        let decisive = match decision {
            PolicyDecision::Allow(rule) | PolicyDecision::Deny(rule) => rule,
            PolicyDecision::RequireApproval(_) => None,
        };
        let calls = self.calls.rules.iter().filter(|_| input.call.is_some());
        let rules = calls.chain(&self.tokens.rules);
        for rule in rules.filter(|rule| !matches!(rule.effect, Effect::Throttle(_))) {
            if rule.reads_target() {
                return true;
            }
            // Later approval rules can combine with an earlier one.
            if decisive == Some(rule.at) && !matches!(rule.effect, Effect::RequireApproval(_)) {
                break;
            }
        }
        false
    }
}
