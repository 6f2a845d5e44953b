//! The status and the code of each refusal and failure.

use std::collections::BTreeSet;

use authrai_core::{
    BudgetSpent, EventsSpent,
    billing::{Excess, PlanLimitReached, PlanTooSmall, Quota},
    id::{DomainId, PolicyId},
};

use super::*;

#[test]
fn every_refusal_has_a_status() {
    let reached = LimitReached { what: "live tokens in this environment".into(), limit: 5 };
    let spent = EventsSpent { limit: 5, usage: 5, plan: "free".into(), retry_after_s: 9 };
    let mut tested = BTreeSet::new();
    for (refusal, status, name) in [
        (Refusal::CallerUnknown(()), 401, "invalid_api_key"),
        (Refusal::NotFound(ResourceKind::Agent(())), 404, "not_found"),
        (Refusal::Forbidden("no".into()), 403, "forbidden"),
        (Refusal::AgentNotActive(AgentStatus::Paused), 409, "agent_paused"),
        (Refusal::AgentNotActive(AgentStatus::Revoked), 409, "agent_revoked"),
        (Refusal::IdTaken(ResourceKind::Token(())), 409, "conflict"),
        (Refusal::SigningKeyDead(()), 503, "not_ready"),
        (Refusal::ExpiredInFlight(()), 503, "overloaded"),
        (Refusal::IssuedAtOff(1), 503, "not_ready"),
        (Refusal::TtlTooLong(300), 422, "validation_failed"),
        (
            Refusal::BudgetSpent(BudgetSpent { what: "consents".into(), retry_after_s: 9 }),
            429,
            "limit_reached",
        ),
        (Refusal::ApprovalBacklog("for this agent".into()), 429, "limit_reached"),
        (Refusal::ApprovalNot(ApprovalStatus::Canceled), 409, "approval_stale"),
        (Refusal::TooMany(reached), 429, "limit_reached"),
        (Refusal::LastOne(ResourceKind::OperatorKey(())), 409, "last_one"),
        (Refusal::Invalid(("scope".into(), "is wrong".into())), 422, "validation_failed"),
        (Refusal::AgentKeyReplaced(()), 409, "agent_key_replaced"),
        (Refusal::SignatureRequired(()), 401, "signature_required"),
        (Refusal::Stale(()), 503, "not_ready"),
        (Refusal::SignatureOutOfTime(1), 401, "invalid_signature"),
        (Refusal::PolicyChanged(PolicyId::from_ulid(1)), 409, "policy_changed"),
        (Refusal::NonceUsed(()), 401, "nonce_used"),
        (Refusal::ApprovalStale(()), 409, "approval_stale"),
        (Refusal::ApprovalNot(ApprovalStatus::Pending), 409, "approval_pending"),
        (Refusal::ApprovalNot(ApprovalStatus::Approved), 409, "approval_approved"),
        (Refusal::ApprovalNot(ApprovalStatus::Denied), 409, "approval_denied"),
        (Refusal::ApprovalNot(ApprovalStatus::Expired), 409, "approval_expired"),
        (Refusal::ApprovalNot(ApprovalStatus::Consumed), 409, "approval_consumed"),
        (Refusal::ApprovalElsewhere(()), 422, "validation_failed"),
        (Refusal::PoliciesTooExpensive(5), 422, "validation_failed"),
        (Refusal::WebhookDisabled(()), 409, "webhook_disabled"),
        (Refusal::WebhookSecretMoved(()), 409, "conflict"),
        (Refusal::EventPruned(2), 410, "audit_pruned"),
        (Refusal::DomainListed(DomainId([1; 16])), 409, "domain_exists"),
        (Refusal::DomainHeld(()), 409, "domain_taken"),
        (Refusal::DomainCheckStale(()), 409, "conflict"),
        (limit_reached(Some("team")), 402, "plan_limit_reached"),
        (too_small(), 409, "plan_too_small"),
        (Refusal::IdempotencyKeyReused(()), 422, "idempotency_key_reused"),
        (Refusal::PlanNotSelfService("free".into()), 403, "plan_not_self_service"),
        (Refusal::CallerSuspended(()), 403, "api_key_suspended"),
        (Refusal::OrganizationSuspended(()), 403, "organization_suspended"),
        (Refusal::OrganizationDeleted(()), 409, "organization_deleted"),
        (Refusal::AgentSuspended(()), 409, "agent_suspended"),
        (Refusal::EventsSpent(spent), 429, "event_quota_reached"),
        (Refusal::Exists(ResourceKind::TrustedIssuer(())), 409, "already_exists"),
        (Refusal::ProofRefused(()), 401, "assertion_refused"),
        (Refusal::PersonRefused(PersonRefusal::ProviderChanged), 409, "provider_changed"),
        (Refusal::PersonRefused(PersonRefusal::Erased), 403, "person_suspended"),
        (Refusal::PersonRefused(PersonRefusal::NoRole), 403, "person_has_no_role"),
        (Refusal::PersonRefused(PersonRefusal::LinkNotValid), 403, "sign_in_link_not_valid"),
        (Refusal::GrantRefused(GrantRefusal::Reused), 400, "grant_not_valid"),
    ] {
        tested.insert(refusal.variant());
        let problem = Problem::from(CommandError::Refused(refusal));
        assert_eq!((problem.code.status, problem.code.name), (status, name));
        assert!(problem.detail.ends_with('.'), "{}", problem.detail);
    }
    assert_eq!(tested, BTreeSet::from(Refusal::VARIANTS));
}

fn limit_reached(upgrade_to: Option<&str>) -> Refusal {
    Refusal::PlanLimitReached(PlanLimitReached {
        quota: Quota::Agents,
        limit: 25,
        usage: 25,
        plan: "free".into(),
        upgrade_to: upgrade_to.map(str::to_owned),
    })
}

fn too_small() -> Refusal {
    let excess = |(quota, limit, usage)| Excess { quota, limit, usage };
    Refusal::PlanTooSmall(PlanTooSmall {
        plan: "free".into(),
        excess: [(Quota::Agents, 2, 5), (Quota::TokensPerMonth, 10, 11), (Quota::Webhooks, 0, 1)]
            .map(excess)
            .to_vec(),
        period_ends_at: 1_785_542_400_000,
    })
}

#[test]
fn the_detail_of_a_plan_limit_contains_a_remedy() {
    for (refusal, detail) in [
        (
            limit_reached(Some("team")),
            "The plan free allows 25 agents, and 25 are in use. Revoke one, or change to the \
             plan team: with PUT /v1/billing/plan if the plan is self_service, and through the \
             operator otherwise.",
        ),
        (
            limit_reached(None),
            "The plan free allows 25 agents, and 25 are in use. Revoke one; no available plan \
             allows more.",
        ),
        (
            too_small(),
            "The current usage exceeds the limits of the plan free, so nothing was changed: 5 \
             agents are in use and 2 are allowed: revoke 3; 11 tokens were issued in this month \
             and 10 are allowed: wait until 2026-08-01T00:00:00Z; 1 webhooks are in use and 0 are \
             allowed: remove 1.",
        ),
    ] {
        assert_eq!(Problem::from(refusal).detail, detail);
    }
    let unrecoverable = Problem::from(CommandError::Unrecoverable);
    assert_eq!(unrecoverable.code, Code::IDEMPOTENCY_UNRECOVERABLE);
}

#[test]
fn a_command_that_cannot_be_stored_is_a_4xx_and_other_failures_are_a_503_with_retry_after() {
    for (error, status, name) in [
        (CommandError::TooLarge { bytes: 9, limit: 8 }, 413, "body_too_large"),
        (CommandError::DecodedTooLarge { limit: 8 }, 413, "body_too_large"),
        (CommandError::Unreadable("why".into()), 422, "not_storable"),
        (CommandError::Overloaded, 503, "overloaded"),
        (CommandError::NoQuorum, 503, "no_quorum"),
        (CommandError::OutcomeUnknown, 503, "outcome_unknown"),
        (CommandError::NotReady("it has no signing key yet"), 503, "not_ready"),
        (CommandError::ShuttingDown, 503, "shutting_down"),
        (CommandError::Failed("/var/lib/authrai/db".into()), 503, "not_ready"),
    ] {
        let problem = Problem::from(error);
        assert_eq!((problem.code.status, problem.code.name), (status, name));
        assert_eq!(problem.retry_after_s.is_some(), status == 503);
        assert!(!problem.detail.contains("/var"), "the answer contains no paths");
    }
}
