//! Evaluates one past request under both the current and the proposed policies.
//!
//! A client with a grant gets every scope that the policies allow, so one request can take up to 65
//! evaluations per side. A [`Comparison`] runs one evaluation per side in each step, so no request
//! holds a thread for long.

use std::sync::Arc;

use authrai_core::{
    policy::{PolicyDecision, RuleRef},
    token::TokenRequest,
    verify::View,
};
use authrai_policy::PolicySet;

use super::past::Ineligible;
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

    fn decide(&self, resolved: &ResolvedRequest) -> Result<PolicyDecision, Ineligible> {
        let result = self.set.decide_recorded(&resolved.input(), resolved.baseline.effect());
        let mut result = result.ok_or(Ineligible::Unjudged)?;
        resolved.baseline.enforce(&mut result);
        Ok(result.decision)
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

    /// Runs one evaluation per side. Returns the result after the last step.
    pub fn step(&mut self, sides: &[Side; 2]) -> Result<Option<Compared>, Ineligible> {
        let request = self.resolved.request.to_ref();
        let is_by_scope = request.token().is_some_and(TokenRequest::is_decided_by_scope);
        let next = request.scope().get(self.by_scope.len()).filter(|_| is_by_scope);
        if let Some(scope) = next {
            let one = self.with_scope(vec![scope.clone()]);
            self.by_scope.push([sides[0].decide(&one)?, sides[1].decide(&one)?]);
            return Ok(None);
        }
        let (current, one) = self.outcome(&sides[0], 0)?;
        let (proposed, other) = self.outcome(&sides[1], 1)?;
        Ok(Some(Compared { outcomes: [current, proposed], is_uncertain: one || other }))
    }

    /// Returns the outcome for the side at index `at`, and whether it is uncertain.
    fn outcome(&self, side: &Side, at: usize) -> Result<(Outcome, bool), Ineligible> {
        let rejected = |decisions: &[PolicyDecision; 2], at: usize| {
            !matches!(decisions[at], PolicyDecision::Allow(_))
        };
        let scopes = self.resolved.request.to_ref().scope().iter().zip(&self.by_scope);
        let (withheld, granted): (Vec<_>, Vec<_>) = scopes.partition(|(_, it)| rejected(it, at));
        let names = |scopes: &[(&String, _)]| scopes.iter().map(|it| it.0.clone()).collect();
        let only_here = withheld.iter().find(|(_, it)| !rejected(it, 1 - at));
        if let Some((_, first)) = only_here.or(withheld.first()).filter(|_| granted.is_empty()) {
            let (decision, rule) = (Decision::Deny, first[at].rule());
            return Ok((
                Outcome { decision, rule, withheld: Vec::new() },
                self.is_target_shortened,
            ));
        }
        let part = (!withheld.is_empty()).then(|| self.with_scope(names(&granted)));
        let resolved = part.as_ref().unwrap_or(&self.resolved);
        let decided = side.decide(resolved)?;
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
        Ok((outcome, is_uncertain))
    }

    fn with_scope(&self, scope: Vec<String>) -> ResolvedRequest {
        let request = self.resolved.request.to_ref().with_scope(scope);
        ResolvedRequest { request, ..self.resolved.clone() }
    }
}
