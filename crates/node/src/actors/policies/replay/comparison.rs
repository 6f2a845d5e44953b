//! Evaluates one past request under both the current and the proposed policies.
//!
//! A client with a grant gets every scope that the policies allow, so one request can take up to 65
//! evaluations per side. A [`Comparison`] runs one evaluation per side in each step, so no request
//! holds a thread for long.

use std::sync::Arc;

use authrai_core::{
    policy::{PolicyDecision, PolicyResult, RuleRef},
    token::TokenRequest,
    verify::View,
};
use authrai_policy::PolicySet;

use super::{
    past::Ineligible,
    skipped::{SkipReason, Skipped},
};
use crate::actors::policies::ResolvedRequest;

/// The current or the proposed policies.
pub struct Side {
    /// The state containing these policies.
    pub view: Arc<View>,
    /// All their active rules.
    pub set: PolicySet,
}

/// The decision returned to the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decision {
    /// A token is issued, or the call is admitted.
    Allow,
    /// The request is denied.
    Deny,
    /// The request must wait for approval.
    RequireApproval,
}

/// A request's outcome under one set of policies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outcome {
    /// The decision returned to the caller.
    pub decision: Decision,
    /// The deciding rule, or `None` for the default decision. If these policies withhold a scope
    /// that the other set grants, this is the rule that withholds it.
    pub rule: Option<RuleRef>,
    /// The requested scopes omitted from the token.
    pub withheld: Vec<String>,
}

/// The outcomes under the current and proposed policies.
pub struct Compared {
    pub outcomes: [Outcome; 2],
    /// Whether the unrecorded part of the target could change the outcomes.
    pub is_uncertain: bool,
}

/// What one side makes of a request.
struct Judged {
    outcome: Outcome,
    result: PolicyResult,
    /// See [`Compared::is_uncertain`].
    is_uncertain: bool,
}

/// A comparison in progress.
pub struct Comparison {
    pub resolved: ResolvedRequest,
    is_target_shortened: bool,
    /// Both sides' decisions for each scope so far, if scopes are evaluated individually.
    by_scope: Vec<[PolicyDecision; 2]>,
}

impl Side {
    pub fn new(view: Arc<View>, set: PolicySet) -> Self {
        Self { view, set }
    }

    fn decide(&self, resolved: &ResolvedRequest) -> Result<PolicyResult, Ineligible> {
        let result = self.set.decide_recorded(&resolved.input(), resolved.baseline.effect());
        let mut result = result.ok_or(Ineligible::Unjudged)?;
        resolved.baseline.enforce(&mut result);
        Ok(result)
    }

    /// Returns how the core would act on a policy decision for the whole request.
    fn conclude(&self, resolved: &ResolvedRequest, decision: PolicyDecision) -> Decision {
        let policies = &self.view.state.policies;
        let has_person = resolved.parties.person.is_some();
        match decision {
            PolicyDecision::Allow(_) if resolved.origin.on_approval.is_empty() => Decision::Allow,
            PolicyDecision::RequireApproval(rules)
                if policies.unapprovable(&rules, has_person).is_none() =>
            {
                Decision::RequireApproval
            }
            PolicyDecision::Allow(_)
            | PolicyDecision::RequireApproval(_)
            | PolicyDecision::Deny(_) => Decision::Deny,
        }
    }
}

impl Comparison {
    pub fn new(resolved: ResolvedRequest, is_target_shortened: bool) -> Self {
        Self { resolved, is_target_shortened, by_scope: Vec::new() }
    }

    /// Runs one evaluation per side. Returns the result after the last step, and adds the changed
    /// rules that it could not evaluate to `skipped`.
    pub fn step(
        &mut self,
        sides: &[Side; 2],
        skipped: &mut Skipped,
    ) -> Result<Option<Compared>, Ineligible> {
        // The resource has moved or was deleted, so no rule can tell whether it is the one meant.
        if self.resolved.request.to_ref().call().is_some() && self.resolved.resource.is_none() {
            self.skip_candidates(sides, skipped, SkipReason::Resource);
            return Err(Ineligible::AgentRestricted);
        }

        let result = self.compare(sides, skipped);
        match &result {
            Err(_) => self.skip_candidates(sides, skipped, SkipReason::UnrecordedArgument),
            Ok(Some(Compared { is_uncertain: true, .. })) => {
                self.skip_candidates(sides, skipped, SkipReason::ShortenedTarget);
            }
            Ok(_) => {}
        }
        result
    }

    /// Withholds the verdict on every changed rule that could apply to the request.
    fn skip_candidates(&self, sides: &[Side; 2], skipped: &mut Skipped, reason: SkipReason) {
        let input = self.resolved.input();
        for (index, side) in sides.iter().enumerate() {
            let rules = if reason == SkipReason::UnrecordedArgument {
                side.set.matching_rules(&input)
            } else {
                side.set.rules_for_any_target(&input)
            };
            skipped.add_changed(index, rules, reason);
        }
    }

    fn compare(
        &mut self,
        sides: &[Side; 2],
        skipped: &mut Skipped,
    ) -> Result<Option<Compared>, Ineligible> {
        let request = self.resolved.request.to_ref();
        let is_by_scope = request.token().is_some_and(TokenRequest::is_decided_by_scope);
        let next = request.scope().get(self.by_scope.len()).filter(|_| is_by_scope);
        if let Some(scope) = next {
            let one = self.with_scope(vec![scope.clone()]);
            self.by_scope.push([sides[0].decide(&one)?.decision, sides[1].decide(&one)?.decision]);
            return Ok(None);
        }

        let current = self.judge(&sides[0], 0)?;
        let proposed = self.judge(&sides[1], 1)?;
        let states = sides.each_ref().map(|side| &side.view.state);
        skipped.compare(states, &[current.result, proposed.result]);

        Ok(Some(Compared {
            outcomes: [current.outcome, proposed.outcome],
            is_uncertain: current.is_uncertain || proposed.is_uncertain,
        }))
    }

    /// Decides the request for the side at index `at`.
    fn judge(&self, side: &Side, at: usize) -> Result<Judged, Ineligible> {
        let rejected = |decisions: &[PolicyDecision; 2], at: usize| {
            !matches!(decisions[at], PolicyDecision::Allow(_))
        };
        let scopes = self.resolved.request.to_ref().scope().iter().zip(&self.by_scope);
        let (withheld, granted): (Vec<_>, Vec<_>) = scopes.partition(|(_, it)| rejected(it, at));
        let names = |scopes: &[(&String, _)]| scopes.iter().map(|it| it.0.clone()).collect();
        let only_here = withheld.iter().find(|(_, it)| !rejected(it, 1 - at));
        if let Some((_, first)) = only_here.or(withheld.first()).filter(|_| granted.is_empty()) {
            let rule = first[at].rule();
            return Ok(Judged {
                outcome: Outcome { decision: Decision::Deny, rule, withheld: Vec::new() },
                result: PolicyResult::new(Vec::new(), PolicyDecision::Deny(rule)),
                is_uncertain: self.is_target_shortened,
            });
        }
        let part = (!withheld.is_empty()).then(|| self.with_scope(names(&granted)));
        let resolved = part.as_ref().unwrap_or(&self.resolved);
        let result = side.decide(resolved)?;
        let decided = result.decision;
        let is_uncertain =
            self.is_target_shortened && side.set.depends_on_target(&resolved.input(), decided);
        let decision = side.conclude(resolved, decided);
        let outcome = match decision {
            Decision::Allow => {
                let rule = only_here.map_or(decided, |(_, it)| it[at]).rule();
                Outcome { decision, rule, withheld: names(&withheld) }
            }
            Decision::Deny | Decision::RequireApproval => {
                Outcome { decision, rule: decided.rule(), withheld: Vec::new() }
            }
        };
        Ok(Judged { outcome, result, is_uncertain })
    }

    fn with_scope(&self, scope: Vec<String>) -> ResolvedRequest {
        let request = self.resolved.request.to_ref().with_scope(scope);
        ResolvedRequest { request, ..self.resolved.clone() }
    }
}
