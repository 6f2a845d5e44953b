//! Finds out whether a decision rests on an evaluation error.
//!
//! A restricting rule that cannot be evaluated matches. To tell whether that made a difference, the
//! request is decided once more without such rules.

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
    match result.decision {
        // A rule that really denies the request is the better reason.
        PolicyDecision::Deny(_) if matches!(certain.decision, PolicyDecision::Deny(Some(_))) => {
            certain
        }
        PolicyDecision::Deny(rule) => {
            let deciding = failed.iter().find(|found| Some(found.rule.at) == rule);
            let cause = deciding.or(failed.first().filter(|_| differ(&result, &certain)));
            let other_errors = errors_of(failed, |found| is_charged(found, &result));
            PolicyResult { error: cause.and_then(error_of), other_errors, ..result }
        }
        PolicyDecision::Allow(_) | PolicyDecision::RequireApproval(_) => {
            let mut other_errors = errors_of(failed, |found| {
                is_charged(found, &result) || is_required(found, &result)
            });

            let cause = failed.iter().find(|found| is_required(found, &result));
            let error = cause.filter(|_| differ(&result, &certain)).and_then(error_of);
            other_errors
                .retain(|other| error.as_ref().is_none_or(|error| error.rule != other.rule));
            PolicyResult { error, other_errors, ..result }
        }
    }
}

fn differ(one: &PolicyResult, other: &PolicyResult) -> bool {
    mem::discriminant(&one.decision) != mem::discriminant(&other.decision)
}

fn is_charged(found: &Match<'_>, result: &PolicyResult) -> bool {
    result.throttles.iter().any(|charge| charge.rule == found.rule.at)
}

fn is_required(found: &Match<'_>, result: &PolicyResult) -> bool {
    matches!(&result.decision, PolicyDecision::RequireApproval(rules) if rules.as_slice().contains(&found.rule.at))
}

fn error_of(found: &Match<'_>) -> Option<Arc<EvaluationError>> {
    found.error().map(|failure| Arc::new(failure.of_rule(found.rule.at)))
}

/// Returns one error for each of the `failed` rules that `is_relevant`.
fn errors_of(
    failed: &[Match<'_>],
    is_relevant: impl Fn(&Match<'_>) -> bool,
) -> Vec<Arc<EvaluationError>> {
    let mut errors: Vec<Arc<EvaluationError>> = Vec::new();
    for found in failed.iter().filter(|found| is_relevant(found)) {
        if errors.len() == limits::EVALUATION_ERRORS_MAX {
            break;
        }
        if errors.iter().all(|error| error.rule != found.rule.at) {
            errors.extend(error_of(found));
        }
    }
    errors
}
