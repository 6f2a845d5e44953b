//! Determines whether an evaluation error caused a decision.
//!
//! If a restricting rule cannot be evaluated, it counts as a match. To tell whether that made a
//! difference, the request is decided once more without such rules.

use std::{mem, sync::Arc};

use authrai_core::{
    limits,
    policy::{EvaluationError, PolicyDecision, PolicyResult},
};

use crate::matching::Match;

/// Adds the errors of the `failed` rules to `result`. `certain` is the result without those rules.
pub fn attribute(
    result: PolicyResult,
    certain: PolicyResult,
    failed: &[Match<'_>],
) -> PolicyResult {
    let changed_outcome =
        mem::discriminant(&result.decision) != mem::discriminant(&certain.decision);

    match result.decision {
        // If a rule that evaluated successfully also denies the request, report that rule.
        PolicyDecision::Deny(_) if matches!(certain.decision, PolicyDecision::Deny(Some(_))) => {
            certain
        }
        PolicyDecision::Deny(rule) => {
            let mut cause = failed.iter().find(|matched| Some(matched.rule.at) == rule);
            if cause.is_none() && changed_outcome {
                cause = failed.first();
            }

            let other_errors = errors_of(failed, |matched| is_charged(matched, &result));
            PolicyResult { error: cause.and_then(error_of), other_errors, ..result }
        }
        PolicyDecision::Allow(_) | PolicyDecision::RequireApproval(_) => {
            let mut other_errors = errors_of(failed, |matched| {
                is_charged(matched, &result) || is_required(matched, &result)
            });

            let cause = failed.iter().find(|matched| is_required(matched, &result));
            let error = if changed_outcome { cause.and_then(error_of) } else { None };
            if let Some(error) = &error {
                other_errors.retain(|other| other.rule != error.rule);
            }
            PolicyResult { error, other_errors, ..result }
        }
    }
}

fn is_charged(matched: &Match<'_>, result: &PolicyResult) -> bool {
    result.throttles.iter().any(|charge| charge.rule == matched.rule.at)
}

fn is_required(matched: &Match<'_>, result: &PolicyResult) -> bool {
    let PolicyDecision::RequireApproval(rules) = &result.decision else { return false };
    rules.as_slice().contains(&matched.rule.at)
}

fn error_of(matched: &Match<'_>) -> Option<Arc<EvaluationError>> {
    matched.error().map(|failure| Arc::new(failure.of_rule(matched.rule.at)))
}

/// Returns one error per relevant rule in `failed`.
fn errors_of(
    failed: &[Match<'_>],
    is_relevant: impl Fn(&Match<'_>) -> bool,
) -> Vec<Arc<EvaluationError>> {
    let mut errors: Vec<Arc<EvaluationError>> = Vec::new();
    for matched in failed.iter().filter(|matched| is_relevant(matched)) {
        if errors.len() == limits::EVALUATION_ERRORS_MAX {
            break;
        }
        if errors.iter().all(|error| error.rule != matched.rule.at) {
            errors.extend(error_of(matched));
        }
    }
    errors
}
