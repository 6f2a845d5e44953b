//! Evaluates one past request under both the current and the proposed policies.
//!
//! The two sets of policies are called sides. A client with a grant gets every scope that the
//! policies allow, so each scope is evaluated separately, and one request can take up to 65
//! evaluations per side. A [`Comparison`] runs one evaluation per side in each step, so no request
//! holds a thread for long.

use std::sync::Arc;

use authrai_core::{
    policy::{PolicyDecision, PolicyResult, RuleRef},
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
    /// Whether the outcomes could depend on a part of the target that the audit event omits.
    pub is_uncertain: bool,
}

/// A request's evaluation under one side's policies.
struct SideResult {
    outcome: Outcome,
    result: PolicyResult,
    /// See [`Compared::is_uncertain`].
    is_uncertain: bool,
}

/// The requested scopes, split by whether one side grants them.
#[derive(Default)]
struct ScopeSplit {
    granted: Vec<String>,
    withheld: Vec<String>,
    /// The decision on the first withheld scope.
    first_withheld: Option<PolicyDecision>,
    /// The decision on the first withheld scope that the other side grants.
    first_difference: Option<PolicyDecision>,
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
        let mut result = self
            .set
            .decide_recorded(&resolved.input(), resolved.baseline.effect())
            .ok_or(Ineligible::Unjudged)?;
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

    /// Runs one evaluation per side. Returns `None` until the last step, which returns the result.
    /// If a changed rule cannot be evaluated, it is added to `skipped`.
    pub fn step(
        &mut self,
        sides: &[Side; 2],
        skipped: &mut Skipped,
    ) -> Result<Option<Compared>, Ineligible> {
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

    /// Marks every changed rule that could apply to the request as skipped.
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
        let [current, proposed] = sides;
        let request = self.resolved.request.to_ref();
        let is_by_scope = request.token().is_some_and(|token| token.source.has_consent());
        if is_by_scope && let Some(scope) = request.scope().get(self.by_scope.len()) {
            let narrowed = self.with_scope(vec![scope.clone()]);
            let decisions =
                [current.decide(&narrowed)?.decision, proposed.decide(&narrowed)?.decision];
            self.by_scope.push(decisions);
            return Ok(None);
        }

        let current = self.evaluate(current, 0)?;
        let proposed = self.evaluate(proposed, 1)?;
        let states = sides.each_ref().map(|side| &side.view.state);
        skipped.compare(states, &[current.result, proposed.result]);

        Ok(Some(Compared {
            outcomes: [current.outcome, proposed.outcome],
            is_uncertain: current.is_uncertain || proposed.is_uncertain,
        }))
    }

    /// Splits the scopes into those that the side at `index` grants and those that it withholds.
    /// Both lists are empty unless the scopes were evaluated individually.
    fn split_scopes(&self, index: usize) -> ScopeSplit {
        let scopes = self.resolved.request.to_ref().scope();
        let mut split = ScopeSplit::default();

        for (scope, decisions) in scopes.iter().zip(&self.by_scope) {
            let decision = decisions[index];
            if matches!(decision, PolicyDecision::Allow(_)) {
                split.granted.push(scope.clone());
                continue;
            }

            split.withheld.push(scope.clone());
            split.first_withheld.get_or_insert(decision);
            if matches!(decisions[1 - index], PolicyDecision::Allow(_)) {
                split.first_difference.get_or_insert(decision);
            }
        }
        split
    }

    /// Decides the request for the side at `index`.
    fn evaluate(&self, side: &Side, index: usize) -> Result<SideResult, Ineligible> {
        let ScopeSplit { granted, withheld, first_withheld, first_difference } =
            self.split_scopes(index);
        if granted.is_empty()
            && let Some(decision) = first_difference.or(first_withheld)
        {
            let rule = decision.rule();
            return Ok(SideResult {
                outcome: Outcome { decision: Decision::Deny, rule, withheld: Vec::new() },
                result: PolicyResult::new(Vec::new(), PolicyDecision::Deny(rule)),
                is_uncertain: self.is_target_shortened,
            });
        }

        let resolved = if withheld.is_empty() { &self.resolved } else { &self.with_scope(granted) };
        let result = side.decide(resolved)?;
        let decided = result.decision;
        let is_uncertain =
            self.is_target_shortened && side.set.depends_on_target(&resolved.input(), decided);

        let decision = side.conclude(resolved, decided);
        let outcome = match decision {
            Decision::Allow => {
                let rule = first_difference.unwrap_or(decided).rule();
                Outcome { decision, rule, withheld }
            }
            Decision::Deny | Decision::RequireApproval => {
                Outcome { decision, rule: decided.rule(), withheld: Vec::new() }
            }
        };
        Ok(SideResult { outcome, result, is_uncertain })
    }

    fn with_scope(&self, scope: Vec<String>) -> ResolvedRequest {
        let request = self.resolved.request.to_ref().with_scope(scope);
        ResolvedRequest { request, ..self.resolved.clone() }
    }
}
