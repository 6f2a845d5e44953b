//! Tests for byte quotas: which commands they reject and which records count.

use crate::{
    agent::*,
    api_key::*,
    billing::*,
    id::*,
    idempotency::*,
    limits,
    policy::*,
    reply::*,
    testing::{client_samples::*, samples::*, world::*},
    token::*,
    trust::*,
    webhook::*,
    *,
};

const DAY_MS: u64 = 86_400_000;

fn on_tiny() -> World {
    let mut world = World::new();
    let plan = ChangePlan { org: org(1), plan: "tiny".into() };
    world.run_as(OPERATOR, Action::ChangePlan(plan)).expect("accepted");
    world
}

fn limits_of(world: &World) -> PlanLimits {
    world.state.plan_of(org(1)).expect("a plan").limits.clone()
}

fn large_policy(n: u128) -> Action {
    let condition = Some("x".repeat(limits::CONDITION_MAX_BYTES));
    let rule = Rule { condition, ..rule(Effect::Deny) };
    Action::CreatePolicy(new_policy(n, vec![rule; 60]))
}

/// Builds a command that issues token `n` with an up-to-date policy evaluation.
fn issue(world: &World, n: u128) -> IssueToken {
    let evaluation = world.evaluate(1, Vec::new(), PolicyDecision::Allow(None));
    hashed(IssueToken { evaluation, ..new_token(n, 1, S0, 300) })
}

fn rename() -> Action {
    Action::UpdateAgent(UpdateAgent { name: Some("a much longer name".into()), ..update_agent(1) })
}

/// Returns commands that revoke access, ordered so that each can succeed.
fn security_actions() -> Vec<Action> {
    vec![
        Action::UpdatePolicy(UpdatePolicy { is_active: Some(false), ..update_policy(1) }),
        update_key(4, None, Some(false)),
        Action::UpdateWebhook(UpdateWebhook { enabled: Some(false), ..update_webhook(1) }),
        RevokeToken(TokenRef::Id(tok(1))).into(),
        Action::UpdateAgent(UpdateAgent { paused: Some(true), ..update_agent(1) }),
        RevokeAgentTokens(agent(1)).into(),
        RevokeAgent(agent(1)).into(),
        DeletePolicy(pol(1)).into(),
        DeleteWebhook(wh(1)).into(),
        DeleteApiKey(key(4)).into(),
    ]
}

#[test]
fn full_state_quota_rejects_only_commands_that_add_records() {
    let mut world = on_tiny();
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    let limit = limits_of(&world).state_bytes().expect("a quota");
    let mut policies = 0;
    for n in 1..1_000 {
        // Reset today's event bytes so that only the storage quota applies.
        world.state.usage.events.clear();
        match world.run_as(ALICE, large_policy(n)) {
            Ok(_) => policies = n,
            Err(rejection) => {
                assert_eq!(quota_of(&rejection), Some(Quota::StateBytes), "{rejection:?}");
                break;
            }
        }
    }
    let used = world.state.usage_of(org(1), T0).state_bytes;
    assert!(used >= limit && used < limit + limits::ITEM_MAX_BYTES as u64, "{used} of {limit}");
    assert!(policies > 200, "{policies} policies");
    let adding = [
        large_policy(1_000),
        Action::IssueToken(issue(&world, 20)),
        rename(),
        Action::CreateApiKey(new_key(9, 1, Environment::Live)),
    ];
    for action in adding {
        let rejection = world.run_as(ALICE, action.clone()).expect_err("the quota is full");
        assert_eq!(quota_of(&rejection), Some(Quota::StateBytes), "{action:?}");
    }
    world.run_as(BOB, large_policy(2_000)).expect("another organization");
    let create_key = Action::CreateApiKey(new_key(8, 1, Environment::Live));
    world.run_as(OPERATOR, create_key).expect("an operator");
    world.events(ALICE, rotate_key(4, 77, 0));
    for action in security_actions() {
        let result = world.run_as(ALICE, action.clone());
        assert!(result.is_ok_and(|(_, events)| !events.is_empty() || is_repeat(&action)));
    }
    for n in 2..6 {
        world.events(ALICE, DeletePolicy(pol(n)).into());
    }
    world.run_as(ALICE, large_policy(3_000)).expect("deleted policies do not count");
}

/// Whether an earlier command in [`security_actions`] already revoked the same access.
fn is_repeat(action: &Action) -> bool {
    matches!(action, Action::RevokeAgentTokens(_))
}

fn quota_of(rejection: &Rejection) -> Option<Quota> {
    match rejection {
        Rejection::PlanLimitReached(reached) => Some(reached.quota),
        _ => None,
    }
}

#[test]
fn deleted_records_do_not_count() {
    let mut world = World::new();
    let before = world.state.state_bytes(org(1));
    world.events(ALICE, large_policy(1));
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    let with_both = world.state.state_bytes(org(1));
    let least = 60 * limits::CONDITION_MAX_BYTES as u64 + limits::OUTBOX_BYTES;
    assert!(with_both > before + least, "{before} {with_both}");
    let new = issue(&world, 20);
    world.events(ALICE, Action::IssueToken(new));
    assert!(world.state.state_bytes(org(1)) > with_both + limits::TOKEN_RECORD_BYTES);
    world.events(ALICE, DeletePolicy(pol(1)).into());
    world.events(ALICE, DeleteWebhook(wh(1)).into());
    // The tick removes the token of the initial state too.
    let mut world = world.at(T0 + 400_000);
    world.events(NODE, Tick.into());
    world.events(NODE, Tick.into());
    let after = world.state.state_bytes(org(1));
    assert!(after < before && after > before - 1_024, "{before} {after}");
}

#[test]
fn revoked_agent_frees_its_bytes_immediately_and_is_removed_later() {
    let mut world = World::new().at(T0 + 400_000);
    world.events(NODE, Tick.into());
    world.events(ALICE, new_issuer(1, IssuerKind::Workload).into());
    let before = world.state.clone();
    world.events(ALICE, new_client(4).into());
    world.events(ALICE, new_identity(1, 4, 1).into());
    world.events(ALICE, RevokeAgent(agent(4)).into());
    assert_eq!(world.state.state_bytes(org(1)), before.state_bytes(org(1)));

    let due_at = world.state.clock + limits::REVOKED_AGENT_RETENTION_S * 1000;
    world.state.nonces.insert(ALICE_TENANT, agent(4), hash(1), due_at + 1);
    for (at, is_kept) in
        [(due_at - 1, true), (due_at, true), (due_at + 1, true), (due_at + 1, false)]
    {
        world = world.at(at);
        world.events(NODE, Tick.into());
        assert_eq!(world.state.agents.contains(&agent(4)), is_kept, "{at}");
    }
    assert_eq!(
        (&world.state.agents, &world.state.identities),
        (&before.agents, &before.identities)
    );
}

#[test]
fn revoked_agents_count_beyond_an_allowance_as_large_as_the_quota() {
    let mut world = on_tiny();
    let (before, quota) =
        (world.state.state_bytes(org(1)), limits_of(&world).state_bytes().expect("a quota"));
    let large = Agent {
        id: agent(9),
        description: Some("x".repeat(quota as usize + 5_000)),
        status: AgentStatus::Revoked,
        ..Agent::clone(&world.state.agents[&agent(1)])
    };
    world.state.agents.insert(large.into());
    world.state.recount_revoked(agent(9));
    assert!((5_000..6_000).contains(&(world.state.state_bytes(org(1)) - before)));
}

fn events_spent(limit_bytes: u64) -> Rejection {
    Rejection::CapacityExceeded(capacity::CapacityExceeded {
        kind: capacity::CapacityKind::EventQuota,
        owner: capacity::ShareOwner::Organization,
        used_bytes: limit_bytes + 1,
        limit_bytes,
        retry_after_s: Some((DAY_MS - T0 % DAY_MS) / 1000),
    })
}

/// Builds a world in which organization 1 has used just over this many event bytes today.
fn with_event_bytes(bytes: u64) -> World {
    let mut world = on_tiny();
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    world.events(ALICE, large_policy(1));
    world
        .state
        .usage
        .events
        .insert(org(1), EventDay { day: T0 / DAY_MS, bytes: bytes + 1, disk_bytes: 0 });
    world
}

#[test]
fn full_event_quota_rejects_audited_commands_but_not_revocations() {
    let limit = limits_of(&on_tiny()).event_bytes_per_day().expect("a quota");
    let world = with_event_bytes(limit);
    let audited = [
        Action::IssueToken(issue(&world, 20)),
        rename(),
        large_policy(2),
        update_key(4, Some("n"), None),
    ];
    for action in audited {
        world.rejects("the quota is full", ALICE, action, events_spent(limit));
    }
    let repeated = Action::CreateAgent(new_agent(1));
    let decision = world.state.decide(T0, &command(ALICE, repeated)).expect("no event");
    assert_eq!(decision.events, []);
    // Emergency commands succeed up to twice the quota.
    let plan = Action::ChangePlan(ChangePlan { org: org(1), plan: "big".into() });
    for action in [rotate_key(4, 77, 0), plan.clone()] {
        world.clone().events(ALICE, action.clone());
        let world = with_event_bytes(2 * limit);
        world.rejects("twice the quota", ALICE, action, events_spent(2 * limit));
    }
    world.clone().run_as(OPERATOR, plan).expect("an operator");
    let mut far_above = with_event_bytes(100 * limit);
    for action in security_actions() {
        let result = far_above.run_as(ALICE, action.clone());
        assert!(result.is_ok_and(|(_, events)| !events.is_empty() || is_repeat(&action)));
    }
    // The quota resets daily.
    let mut tomorrow = with_event_bytes(limit).at(T0 + DAY_MS);
    assert_eq!(tomorrow.events(ALICE, rename()), ["agent.updated"]);
    let counted = tomorrow.state.usage_of(org(1), T0 + DAY_MS).event_bytes_today;
    assert!(counted > 0 && counted < 10_000, "{counted}");
}

#[test]
fn test_keys_can_use_only_half_of_each_quota() {
    let limits = limits_of(&on_tiny());
    let (state, day) = (
        limits.state_bytes().expect("a quota") / 2,
        limits.event_bytes_per_day().expect("a quota") / 2,
    );
    let world = with_event_bytes(day);
    let rotate = Action::RotateAgentKey(RotateAgentKey {
        id: agent(2),
        public_key: [9; 32],
        secret_hash: [9; 32],
    });
    for action in [large_policy(2), rotate] {
        world.rejects("half of the quota is used", ALICE_TEST, action, events_spent(day));
    }
    let revoke = RevokeAgent(agent(2)).into();
    assert_eq!(world.clone().events(ALICE_TEST, revoke), ["agent.revoked"]);
    assert_eq!(world.clone().events(ALICE, large_policy(2)), ["policy.created"]);

    let mut world = on_tiny();
    world.state.replies.bytes.add(org(1), state);
    match world.run_as(ALICE_TEST, large_policy(2)) {
        Err(Rejection::PlanLimitReached(reached)) => assert_eq!(reached.limit, state),
        other => panic!("half of the quota is used: {other:?}"),
    }
    assert_eq!(world.events(ALICE, large_policy(2)), ["policy.created"]);
}

#[test]
fn stored_replies_count_but_never_block_a_rotation() {
    let limit = limits_of(&on_tiny()).state_bytes().expect("a quota");
    let once = |action| {
        let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![] };
        Command { idempotency: Some(claim), ..command(ALICE, action) }
    };
    let rotate = Action::RotateAgentKey(RotateAgentKey {
        id: agent(1),
        public_key: [9; 32],
        secret_hash: [9; 32],
    });
    for bytes in [limit, 2 * limit] {
        let mut world = on_tiny();
        world.state.replies.bytes.add(org(1), bytes);
        let rejection = world.rejection(&once(large_policy(1))).expect("the quota is full");
        assert_eq!(quota_of(&rejection), Some(Quota::StateBytes));
        assert_eq!(world.clone().accepts(&once(rotate.clone())), ["agent.key_rotated", "-"]);
        let events = world.events(ALICE, rotate.clone());
        assert_eq!(events, ["agent.key_rotated"], "without an idempotency key");
    }
}

#[test]
fn signed_request_rejected_by_a_quota_consumes_its_nonce() {
    let limit = limits_of(&on_tiny()).event_bytes_per_day().expect("a quota");
    let mut world = with_event_bytes(limit);
    let issue = issue(&world, 20).with(|it| it.signed = Some(signed(1, S0)));
    let issue = Action::IssueToken(issue);
    let (outcome, events) = world.run_as(ALICE, issue.clone()).expect("decided");
    assert_eq!(outcome, Outcome::Rejected(events_spent(limit)));
    assert_eq!(events, ["-"]);
    world.state.usage.events.clear();
    assert_eq!(world.run_as(ALICE, issue), Err(Rejection::NonceUsed), "a replayed request");
}

#[test]
fn quotas_are_derived_from_plan_limits() {
    let plan = |agents, tokens_per_month, webhooks| PlanLimits {
        agents,
        tokens_per_month,
        webhooks,
        requests_per_second: 1,
    };
    for (limits, state, events) in [
        (plan(Some(25), Some(10_000), Some(2)), 22_495_232, 37_257_216),
        (plan(Some(500), Some(1_000_000), Some(20)), 536_805_376, 2_064_777_216),
        (plan(Some(100_000), Some(100_000_000), Some(500)), 4 << 30, 64 << 30),
    ] {
        assert_eq!(
            (limits.state_bytes(), limits.event_bytes_per_day()),
            (Some(state), Some(events))
        );
    }

    let unlimited = plan(None, None, None);
    assert_eq!((unlimited.state_bytes(), unlimited.event_bytes_per_day()), (None, None));
}

#[test]
fn a_budget_window_counts_once_and_ends_with_its_policy() {
    let mut world = World::new();
    world.events(ALICE, Action::CreatePolicy(new_policy(1, vec![throttle(9, Per::Agent)])));
    let throttled_token = |world: &World, n: u128| {
        let throttles = vec![RuleRef { policy: pol(1), rule: 0 }];
        let evaluation = world.evaluate(1, throttles, PolicyDecision::Allow(None));
        Action::IssueToken(hashed(IssueToken { evaluation, ..new_token(n, 1, S0, 300) }))
    };
    for n in [20, 21] {
        let token = throttled_token(&world, n);
        world.events(ALICE, token);
        assert_eq!(world.state.policies.windows.of_tenant.get(&ALICE_TENANT), 1);
    }

    world.events(ALICE, DeletePolicy(pol(1)).into());
    assert_eq!(world.state.policies.windows.of_tenant.get(&ALICE_TENANT), 0);
    assert_eq!(world.state.policies.windows().count(), 1);
    assert!(world.state.is_tick_due(T0));
    assert_eq!(world.events(NODE, Tick.into()), ["-"]);
    assert_eq!(world.state.policies.windows, Default::default());
    assert!(!world.state.is_tick_due(T0));
}
