//! Errors for exhausted quotas.

use authrai_core::{
    billing::{Excess, PlanLimitReached, PlanTooSmall, Quota},
    rfc3339,
};

use crate::problem::{Code, Extension, FieldError, PlanLimit, Problem};

pub(super) fn plan_limit_reached(reached: PlanLimitReached) -> Problem {
    let PlanLimitReached { quota, limit, usage, plan, upgrade_to } = reached;
    let (what, instead) = match quota {
        Quota::Agents => ("agents", "Revoke one"),
        Quota::TokensPerMonth => ("tokens per calendar month", "Wait for the next month (UTC)"),
        Quota::Webhooks => ("webhooks", "Remove one"),
        Quota::StateBytes => (
            "bytes of stored data",
            "Delete policies or webhooks, revoke tokens, or wait until tokens expire",
        ),
    };

    let advice = match &upgrade_to {
        Some(better) => {
            format!(
                "{instead}, or upgrade to the plan {better}: use PUT /v1/billing/plan if it is \
                 self_service, or contact the operator."
            )
        }
        None => format!("{instead}; no available plan allows more."),
    };

    let detail = format!("The plan {plan} limits {what} to {limit}, with {usage} in use. {advice}");
    let reached = PlanLimit { quota: quota.as_str(), limit, usage, plan, upgrade_to };
    Code::PLAN_LIMIT_REACHED.problem(detail).with(Extension::PlanLimit(reached))
}

pub(super) fn plan_too_small(too_small: &PlanTooSmall) -> Problem {
    let resets_at = rfc3339::seconds(too_small.period_ends_at / 1000);
    let errors: Vec<_> =
        too_small.excess.iter().map(|excess| excess_error(excess, &resets_at)).collect();

    let reasons: Vec<&str> = errors.iter().map(|error| error.message.as_str()).collect();
    let detail = format!(
        "Current usage exceeds the limits of the plan {}, so no changes were made: {}.",
        too_small.plan,
        reasons.join("; ")
    );
    Problem { errors, ..Code::PLAN_TOO_SMALL.problem(detail) }
}

fn excess_error(excess: &Excess, resets_at: &str) -> FieldError {
    let Excess { quota, limit, usage } = *excess;
    let over = usage.saturating_sub(limit);

    let message = match quota {
        Quota::Agents => {
            format!("the limit for agents is {limit}, with {usage} in use: revoke {over}")
        }
        Quota::TokensPerMonth => format!(
            "{usage} tokens were issued this month and {limit} are allowed: wait until {resets_at}"
        ),
        Quota::Webhooks => {
            format!("the limit for webhooks is {limit}, with {usage} in use: remove {over}")
        }
        Quota::StateBytes => {
            format!("{usage} bytes of data are stored and {limit} are allowed: remove {over}")
        }
    };
    FieldError { field: quota.as_str().to_owned(), message }
}
