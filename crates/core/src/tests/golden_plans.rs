//! Golden encodings for plans, usage and idempotency records.

use super::golden::check;
use crate::{
    billing::*,
    cluster::*,
    idempotency::*,
    organization::*,
    reply::*,
    testing::{samples::*, world::*},
    *,
};

pub(crate) fn a_plan() -> Plan {
    Plan {
        name: "a".into(),
        price: "b".into(),
        rank: 1,
        limits: PlanLimits {
            agents: Some(2),
            tokens_per_month: None,
            webhooks: Some(3),
            requests_per_second: 4,
        },
        is_offered: true,
        is_default: false,
        self_service: false,
    }
}

pub(crate) fn an_idempotency_record() -> IdempotencyRecord {
    let reply = StoredReply { outcome: vec![1, 2], sealed: vec![3] };
    IdempotencyRecord {
        id: hash(1),
        org: org(1),
        request: hash(2),
        reply,
        stored_at: 2,
        expires_at: 3,
        charge: ReplyCharge::Objects,
    }
}

pub(crate) fn a_token_count() -> TokenCount {
    TokenCount { period: Period::of(T0), tokens: 2 }
}

#[test]
fn plan_action_encodings_are_stable() {
    check(&[
        (SetPlans(vec![a_plan()]).into(), "0182010161016201010200010304010000"),
        (hardware_report(1).into(), "01e1fc00001000fd00000000050000000100"),
        (memory_capacity(1).into(), "01e20101fc0000100000"),
        (DeleteOrganization(org(1)).into(), "010300000000000000000000000000000001"),
        (
            Action::RecordClusterOperation(an_operation(ClusterOperation::KeyFileGiven(2))),
            "01dc01010101010101010101010101010101e102",
        ),
        (
            Action::ChangePlan(ChangePlan { org: org(1), plan: "a".into() }),
            "0183000000000000000000000000000000010161",
        ),
    ]);
    let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![3] };
    check(&[(
        Command { idempotency: Some(claim), ..command(ALICE, Tick.into()) },
        "010100000000000000000000000000000001057265715f313c01010101010101010101010101010101010101010101010101010101010101010102020202020202020202020202020202020202020202020202020202020202020103000000",
    )]);
}

#[test]
fn plan_outcome_encodings_are_stable() {
    check(&[(Outcome::Replayed(an_idempotency_record().reply), "01280201020103")]);
    let limit_reached = |quota, upgrade_to: Option<&str>| PlanLimitReached {
        quota,
        limit: 1,
        usage: 2,
        plan: "a".into(),
        upgrade_to: upgrade_to.map(str::to_owned),
    };
    let excess = vec![Excess { quota: Quota::Agents, limit: 1, usage: 2 }];
    let too_small = PlanTooSmall { plan: "a".into(), excess, period_ends_at: 3 };
    check(&[
        (
            Rejection::PlanLimitReached(limit_reached(Quota::Agents, Some("b"))),
            "01280101020161010162",
        ),
        (
            Rejection::PlanLimitReached(limit_reached(Quota::TokensPerMonth, None)),
            "0128020102016100",
        ),
        (Rejection::PlanLimitReached(limit_reached(Quota::Webhooks, None)), "0128030102016100"),
        (Rejection::PlanTooSmall(too_small), "012901610101010203"),
        (Rejection::IdempotencyKeyReused, "012a"),
        (Rejection::PlanNotSelfService("a".into()), "01f00161"),
        (Rejection::OrganizationSuspended, "01e6"),
    ]);
}
