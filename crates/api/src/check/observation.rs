//! What happened to one request, and why.

use std::sync::Arc;

use authrai_api_base::problem::{ApiResult, Problem, denial};
use authrai_api_types::configuration::test_case::Outcome;
use authrai_core::{
    Rejection, State,
    id::TokenId,
    policy::{Effect, EvaluationError, PolicyDecision, RuleRef},
    reply::TokenReply,
};
use authrai_node::actors::{CommandError, SandboxDecision};
use authrai_policy::Explanation;

/// The kind of request that was decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Token,
    Call,
}

/// Why a request has its outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    Rule(RuleRef),
    /// No rule decided.
    Default,
    /// No policy could have granted the request, for the given reason.
    Rejected(String),
}

/// A decided request.
#[derive(Debug, Clone)]
pub(super) struct Observation {
    pub(super) stage: Stage,
    pub(super) outcome: Outcome,
    pub(super) cause: Cause,
    /// The evaluation error that caused the outcome, if any.
    pub(super) error: Option<Arc<EvaluationError>>,
    /// Evaluation errors that made other rules count as a match. For example, a budget rule that
    /// cannot be evaluated is still charged.
    pub(super) other_errors: Vec<Arc<EvaluationError>>,
    /// The rules that were evaluated without an error and that give the request this outcome.
    pub(super) triggered: Vec<RuleRef>,
    /// The token, if one was issued.
    pub(super) token: Option<IssuedToken>,
}

#[derive(Debug, Clone)]
pub(super) struct IssuedToken {
    pub(super) id: TokenId,
    pub(super) text: String,
}

impl Observation {
    /// Interprets the core's reply.
    ///
    /// # Errors
    ///
    /// If the request is malformed, or exceeds a limit that has nothing to do with access.
    pub(super) fn of(
        stage: Stage,
        state: &State,
        decided: Result<SandboxDecision, CommandError>,
    ) -> ApiResult<Self> {
        let SandboxDecision { reply, token, explanation, failed_allow } = match decided {
            Ok(decision) => decision,
            Err(CommandError::Rejected(rejection)) => return Self::of_rejection(stage, rejection),
            Err(error) => return Err(error.into()),
        };

        let evaluated = explanation.result.decision.rule();
        let mut issued = None;
        let (outcome, rule) = match reply {
            TokenReply::Issued(details) => {
                issued = token.map(|text| IssuedToken { id: details.id, text });
                (Outcome::Allowed, evaluated)
            }
            TokenReply::Admitted(_) => (Outcome::Allowed, evaluated),
            TokenReply::Pending(_) => (Outcome::Pending, evaluated),
            TokenReply::Denied(rule) => (Outcome::Denied, rule),
            TokenReply::Throttled(by) => (Outcome::Throttled, Some(by.rule)),
            TokenReply::NotAllowed(part) => {
                return Ok(Self::rejected(stage, denial::not_allowed(part)));
            }
        };

        let triggered = triggered_rules(state, &explanation, outcome, rule);
        let own_error = rule.and_then(|rule| explanation.result.error_of(rule)).cloned();

        // An allow rule that failed to evaluate explains the outcome only if it could have changed
        // it. Allow rules cannot override a call rule or a throttle.
        let is_liftable = matches!(outcome, Outcome::Denied | Outcome::Pending)
            && !triggered.iter().any(|rule| is_call_rule(state, *rule));
        let error = match own_error {
            Some(error) if triggered.is_empty() => Some(error),
            _ if is_liftable => failed_allow.map(Arc::new),
            _ => None,
        };

        Ok(Self {
            stage,
            outcome,
            cause: triggered.first().copied().or(rule).map_or(Cause::Default, Cause::Rule),
            error,
            other_errors: explanation.result.other_errors.clone(),
            triggered,
            token: issued,
        })
    }

    /// Combines this decision with the `earlier` one on a token that the request presents. If that
    /// token needs approval, so does the request.
    pub(super) fn after(self, earlier: &Self) -> Self {
        let is_held = earlier.outcome == Outcome::Pending;
        let rests_on_earlier = self.outcome == Outcome::Allowed
            || self.outcome == Outcome::Pending && self.error.is_some() && earlier.error.is_none();

        let (main, other) =
            if is_held && rests_on_earlier { (earlier, &self) } else { (&self, earlier) };
        let mut combined = main.clone();
        if other.outcome == Outcome::Allowed || other.outcome == combined.outcome {
            combined.triggered.extend(&other.triggered);
        }
        combined
    }

    /// Treats a rejection as a denial if the configuration does not grant the required access.
    fn of_rejection(stage: Stage, rejection: Rejection) -> ApiResult<Self> {
        let is_denial = match &rejection {
            Rejection::Invalid((field, _)) => ["scope", "subject_token"].contains(&field.as_str()),
            other => matches!(
                other,
                Rejection::Forbidden(_)
                    | Rejection::AgentNotActive(_)
                    | Rejection::SignatureRequired
            ),
        };

        let problem = Problem::from(rejection);
        if is_denial { Ok(Self::rejected(stage, describe_problem(&problem))) } else { Err(problem) }
    }

    const fn rejected(stage: Stage, reason: String) -> Self {
        Self {
            stage,
            outcome: Outcome::Denied,
            cause: Cause::Rejected(reason),
            error: None,
            other_errors: Vec::new(),
            triggered: Vec::new(),
            token: None,
        }
    }
}

/// Returns the matching rules that would each be enough to cause `outcome`. The `deciding` rule
/// comes first.
fn triggered_rules(
    state: &State,
    explanation: &Explanation,
    outcome: Outcome,
    deciding: Option<RuleRef>,
) -> Vec<RuleRef> {
    let mut rules = Vec::new();
    for matched in explanation.matched.iter().filter(|matched| matched.error.is_none()) {
        let also_applies = match (outcome, &explanation.result.decision) {
            (Outcome::Pending, PolicyDecision::RequireApproval(required)) => {
                required.as_slice().contains(&matched.at)
            }
            // A token rule can be overridden by one with higher priority, but every matching call
            // rule applies.
            (Outcome::Denied, _) => {
                matched.effect == Effect::Deny && is_call_rule(state, matched.at)
            }
            (Outcome::Allowed | Outcome::Pending | Outcome::Throttled, _) => false,
        };

        if Some(matched.at) == deciding {
            rules.insert(0, matched.at);
        } else if also_applies {
            rules.push(matched.at);
        }
    }
    rules
}

fn is_call_rule(state: &State, at: RuleRef) -> bool {
    state.policies.rule_at(at).is_some_and(|rule| rule.tools.is_some())
}

/// Describes the problem's first invalid field, or returns its detail if it has none.
pub(super) fn describe_problem(problem: &Problem) -> String {
    match problem.errors.first() {
        Some(error) => format!("The {} {}.", error.field, error.message),
        None => problem.detail.to_string(),
    }
}
