//! Tests of the stored forms of policies, approvals and throttles.

use std::sync::Arc;

use super::{golden::check, golden_clients::an_approval_source};
use crate::{
    approval::*,
    id::*,
    organization::*,
    policy::*,
    reply::*,
    testing::{client_samples::*, samples::*, world::*},
    token::*,
    *,
};

pub(crate) fn a_rule() -> Rule {
    Rule {
        scopes: Some(vec!["a".into()]),
        signed: Some(true),
        condition: Some("b".into()),
        ..rule(Effect::Throttle(Throttle { limit: 1, window_s: 2, per: Per::Owner }))
    }
}

pub(crate) fn a_rule_ref() -> RuleRef {
    RuleRef { policy: PolicyId::from_ulid(1), rule: 2 }
}

pub(crate) fn a_policy() -> Policy {
    Policy {
        id: PolicyId::from_ulid(1),
        tenant: Tenant::live(org(1)),
        name: "a".into(),
        description: None,
        priority: 100,
        rules: vec![a_rule()].into(),
        steps: 2,
        is_active: true,
        created_at: 3,
        updated_at: 4,
        revision: 5,
    }
}

pub(crate) fn some_settings() -> Settings {
    Settings {
        default_effect: DefaultEffect::Deny,
        verify_requires_target: true,
        registered_resources_only: false,
    }
}

pub(crate) fn an_approval() -> Approval {
    Approval {
        id: ApprovalId::from_ulid(1),
        tenant: Tenant::live(org(1)),
        agent: agent(1),
        scope: vec!["a".into()],
        ttl_s: 2,
        target_service: "b".into(),
        intent: None,
        rule: a_rule_ref(),
        rule_digest: hash(3),
        asked_by: [key(1)].into(),
        status: ApprovalStatus::Consumed,
        created_at: 4,
        expires_at: 5,
        answered_by: Some(key(2)),
        answered_at: Some(6),
        token: Some(tok(1)),
        reason: None,
        agent_digest: hash(7),
        source: None,
    }
}

pub(crate) fn a_throttled() -> Throttled {
    Throttled { rule: a_rule_ref(), until: 3, retry_after_s: 4 }
}

pub(crate) fn a_throttle_key(counted: Counted) -> ThrottleKey {
    ThrottleKey { policy: PolicyId::from_ulid(1), rule: hash(2), counted }
}

#[test]
fn every_stored_action_on_policies_keeps_its_meaning() {
    let rules = CheckedRules { rules: vec![a_rule()].into(), steps: 3 };
    let create = CreatePolicy {
        id: PolicyId::from_ulid(1),
        name: "a".into(),
        description: Some("b".into()),
        priority: 100,
        rules: rules.clone(),
        is_active: true,
    };
    let update = UpdatePolicy {
        id: PolicyId::from_ulid(1),
        name: None,
        description: Some(None),
        priority: Some(7),
        rules: Some(rules),
        is_active: Some(false),
    };
    let deny = DenyToken {
        request: TokenRequest {
            agent: agent(2),
            scope: vec!["a".into()],
            ttl_s: 3,
            target_service: "b".into(),
            intent: None,
            signed: None,
            source: source(),
            approval: None,
            has_prefix: true,
        },
        id: ApprovalId::from_ulid(1),
        evaluation: evaluation(1, 2, PolicyDecision::RequireApproval(a_rule_ref())),
    };
    check(&[
        (
            Action::DenyToken(deny),
            "0120000000000000000000000000000000020101610301620000000102021468747470733a2f2f617574682e6578616d706c65000000000000030000000000000000000000000000000102000101010101010101010101010101010101010101010101010101010101010101fbd00700000000000000000000000000000001",
        ),
        (
            Action::CreatePolicy(create),
            "01460000000000000000000000000000000101610101626401030102020101016100000000000001010101620301",
        ),
        (
            Action::UpdatePolicy(update),
            "0147000000000000000000000000000000010001000107010103010202010101610000000000000101010162030100",
        ),
        (DeletePolicy(PolicyId::from_ulid(1)).into(), "014800000000000000000000000000000001"),
        (
            ApplyPolicies(vec![PolicyChange {
                command: ChangeOfPolicy::Delete(DeletePolicy(pol(1))),
                revision: Some(2),
            }])
            .into(),
            "01490103000000000000000000000000000000010102",
        ),
        (
            apply_policies([
                ChangeOfPolicy::Create(new_policy(1, Vec::new())),
                ChangeOfPolicy::Update(update_policy(2)),
            ]),
            "014902010000000000000000000000000000000101700064000101000200000000000000000000000000000002000000000000",
        ),
        (
            UpdateSettings { registered_resources_only: Some(true), ..deny_by_default() }.into(),
            "01040102000101",
        ),
        (Approve(ApprovalId::from_ulid(1)).into(), "015000000000000000000000000000000001"),
        (
            DenyApproval { id: ApprovalId::from_ulid(1), reason: Some("a".into()) }.into(),
            "015100000000000000000000000000000001010161",
        ),
    ]);
}

#[test]
fn every_stored_outcome_of_policies_keeps_its_meaning() {
    check(&[
        (
            Outcome::Policy(Arc::new(a_policy())),
            "010b0000000000000000000000000000000100000000000000000000000000000001010161006401030102020101016100000000000001010101620201030405",
        ),
        (
            Outcome::Approval(Arc::new(an_approval())),
            "010c000000000000000000000000000000010000000000000000000000000000000101000000000000000000000000000000010101610201620000000000000000000000000000000001020303030303030303030303030303030303030303030303030303030303030303010000000000000000000000000000000105040501000000000000000000000000000000020106010000000000000000000000000000000100070707070707070707070707070707070707070707070707070707070707070700",
        ),
        (Outcome::TokenDenied(Some(a_rule_ref())), "010d010000000000000000000000000000000102"),
        (Outcome::Settings(some_settings()), "0111020100"),
        (
            Outcome::PoliciesApplied(PoliciesApplied(vec![(pol(1), Some(2))])),
            "011201000000000000000000000000000000010102",
        ),
        (Outcome::TokenDenied(None), "010d00"),
        (Outcome::TokenThrottled(a_throttled()), "010e00000000000000000000000000000001020304"),
        (
            Outcome::ApprovalPending(Arc::new(Approval {
                source: Some(an_approval_source()),
                ..an_approval()
            })),
            "010f000000000000000000000000000000010000000000000000000000000000000101000000000000000000000000000000010101610201620000000000000000000000000000000001020303030303030303030303030303030303030303030303030303030303030303010000000000000000000000000000000105040501000000000000000000000000000000020106010000000000000000000000000000000100070707070707070707070707070707070707070707070707070707070707070701010000000000000000000000000000000101610100000000000000000000000000000002",
        ),
        (Outcome::Refused(Refusal::NonceUsed(())), "011010"),
    ]);
    check(&[
        (Refusal::NotFound(ResourceKind::Policy(())), "010207"),
        (Refusal::NotFound(ResourceKind::Approval(())), "010208"),
        (Refusal::Stale(()), "010e"),
        (Refusal::SignatureOutOfTime(1), "010f01"),
        (Refusal::NonceUsed(()), "0110"),
        (Refusal::ApprovalStale(()), "0111"),
        (Refusal::ApprovalNot(ApprovalStatus::Pending), "011201"),
        (Refusal::ApprovalNot(ApprovalStatus::Approved), "011202"),
        (Refusal::ApprovalNot(ApprovalStatus::Denied), "011203"),
        (Refusal::ApprovalNot(ApprovalStatus::Expired), "011204"),
        (Refusal::ApprovalElsewhere(()), "0113"),
        (Refusal::PolicyChanged(pol(1)), "011500000000000000000000000000000001"),
        (Refusal::PoliciesTooExpensive(1), "011401"),
    ]);
}

#[test]
fn every_stored_effect_keeps_its_meaning() {
    check(&[
        (Effect::Allow(Allow { max_ttl_s: Some(1) }), "01010101"),
        (Effect::Deny(()), "0102"),
        (Effect::Throttle(Throttle { limit: 1, window_s: 2, per: Per::Agent }), "0103010201"),
        (
            Effect::Throttle(Throttle { limit: 1, window_s: 2, per: Per::Organization }),
            "0103010203",
        ),
        (Effect::RequireApproval(RequireApproval { approval_ttl_s: 1 }), "010401"),
    ]);
}
