//! Plan and usage tests.

mod quota;

use crate::{agent::*, billing::*, organization::*, testing::world::*, token::*, *};

/// Builds a world with organization 1 on this plan.
fn world_on(plan: &str) -> World {
    let mut world = World::new();
    world.run_as(OPERATOR, change(plan)).expect("accepted");
    world
}

fn change(plan: &str) -> Action {
    Action::ChangePlan(ChangePlan { org: org(1), plan: plan.into() })
}

fn limit_reached(quota: Quota, limit: u64, plan: &str, upgrade_to: Option<&str>) -> Rejection {
    Rejection::PlanLimitReached(PlanLimitReached {
        quota,
        limit,
        usage: limit,
        plan: plan.into(),
        upgrade_to: upgrade_to.map(str::to_owned),
    })
}

#[test]
fn unrevoked_agents_of_both_environments_count() {
    // The state has one live agent and one test agent.
    let mut world = world_on("tiny");
    let full = limit_reached(Quota::Agents, 2, "tiny", Some("small"));
    world.assert_rejected(vec![
        ("live agent", ALICE, Action::CreateAgent(new_agent(5)), full.clone()),
        ("test agent", ALICE_TEST, Action::CreateAgent(new_agent(5)), full.clone()),
    ]);
    world.run_as(BOB, Action::CreateAgent(new_agent(5))).expect("another organization");
    let again = Action::CreateAgent(new_agent(1));
    assert!(world.events(ALICE, again).is_empty(), "the agent exists");
    let pause = Action::UpdateAgent(UpdateAgent { paused: Some(true), ..update_agent(1) });
    world.run_as(ALICE, pause).expect("accepted");
    world.rejects("a paused agent counts", ALICE, Action::CreateAgent(new_agent(6)), full);
    world.run_as(ALICE_TEST, RevokeAgent(agent(2)).into()).expect("accepted");
    assert_eq!(world.events(ALICE, Action::CreateAgent(new_agent(6))), ["agent.created"]);
    assert_eq!(world.state.usage_of(org(1), T0).agents, 2);
}

#[test]
fn tokens_count_in_the_calendar_month_of_their_log_entry() {
    let end = Period::of(T0).ends_at();
    let mut world = world_on("tiny").at(end - 1_000);
    let issue = |n: u128, at: Millis| Action::IssueToken(new_token(n, 1, at / 1000, 300));
    // The state has one token, which was issued in this month too.
    for n in 2..=4 {
        world.run_as(ALICE, issue(n, end - 1_000)).expect("within the limit");
    }
    world.run_as(ALICE, RevokeToken(TokenRef::Id(tok(2))).into()).expect("accepted");
    assert!(world.events(ALICE, issue(4, end - 1_000)).is_empty(), "the same command again");
    let over = limit_reached(Quota::TokensPerMonth, 4, "tiny", Some("small"));
    world.rejects("a revoked token counts", ALICE, issue(5, end - 1_000), over);
    assert_eq!(world.state.usage_of(org(1), end - 1).tokens_this_month, 4);

    let mut world = world.at(end);
    assert_eq!(world.state.usage_of(org(1), end).tokens_this_month, 0);
    for n in 5..=8 {
        world.run_as(ALICE, issue(n, end)).expect("a new month");
    }
    let over = limit_reached(Quota::TokensPerMonth, 4, "tiny", Some("small"));
    world.rejects("the limit of the new month", ALICE, issue(9, end), over);
    assert_eq!(world.state.usage_of(org(2), end).tokens_this_month, 0, "another organization");
}

#[test]
fn limit_error_suggests_the_lowest_sufficient_plan() {
    for (plan, agents, upgrade_to) in [("tiny", 2, Some("small")), ("small", 3, Some("big"))] {
        let mut world = world_on(plan);
        for n in 10..8 + agents as u8 {
            world.run_as(ALICE, Action::CreateAgent(new_agent(n))).expect("within the limit");
        }
        let rejection = limit_reached(Quota::Agents, agents, plan, upgrade_to);
        world.rejects(plan, ALICE, Action::CreateAgent(new_agent(50)), rejection);
    }
    let mut world = world_on("tiny");
    let only = vec![new_plan("tiny", 0, Some(2)), new_plan("same", 1, Some(2))];
    world.run_as(OPERATOR, SetPlans(only).into()).expect("accepted");
    let rejection = limit_reached(Quota::Agents, 2, "tiny", None);
    world.rejects("no plan is sufficient", ALICE, Action::CreateAgent(new_agent(50)), rejection);
}

#[test]
fn the_event_of_a_new_plan_is_an_upgrade_or_a_downgrade() {
    let mut world = World::new();
    let chain = |world: &World, action| {
        world.state.decide(T0, &command(ALICE, action)).expect("accepted").events[0].chain
    };
    assert_eq!(chain(&world, change("tiny")), ALICE_TENANT, "the organization's chain");
    for (plan, events) in [
        ("tiny", &["billing.plan_downgraded"][..]),
        ("tiny", &[]),
        ("small", &["billing.plan_upgraded"]),
        ("big", &["billing.plan_upgraded"]),
    ] {
        assert_eq!(world.events(ALICE, change(plan)), events, "{plan}");
        assert_eq!(world.state.plan_of(org(1)).expect("a plan").name, plan);
    }
    let of_bob = Action::ChangePlan(ChangePlan { org: org(2), plan: "tiny".into() });
    world.assert_rejected(vec![
        ("another organization", ALICE, of_bob, Rejection::NotFound(ResourceKind::Organization)),
        (
            "without the permission",
            CLERK,
            change("tiny"),
            Rejection::Forbidden("this requires the billing:write permission".into()),
        ),
    ]);
    let unknown = world.state.decide(T0, &command(ALICE, change("huge")));
    assert_eq!(invalid_field(unknown), "plan");
}

#[test]
fn plan_below_usage_is_rejected_listing_every_excess() {
    let mut world = World::new();
    world.run_as(ALICE, Action::CreateAgent(new_agent(10))).expect("accepted");
    for n in 2..=5 {
        world.run_as(ALICE, Action::IssueToken(new_token(n, 1, S0, 300))).expect("accepted");
    }
    let excess = vec![
        Excess { quota: Quota::Agents, limit: 2, usage: 3 },
        Excess { quota: Quota::TokensPerMonth, limit: 4, usage: 5 },
    ];
    let period_ends_at = Period::of(T0).ends_at();
    let too_small = PlanTooSmall { plan: "tiny".into(), excess, period_ends_at };
    world.rejects("too small", ALICE, change("tiny"), Rejection::PlanTooSmall(too_small));
    assert_eq!(
        world.events(ALICE, change("small")),
        ["billing.plan_downgraded"],
        "the usage equals the limits"
    );
}

#[test]
fn the_newest_configuration_determines_the_offered_plans() {
    let mut world = world_on("tiny");
    let same = SetPlans(new_plans()).into();
    assert!(world.events(OPERATOR, same).is_empty());
    let larger = vec![new_plan("big", 0, None), new_plan("huge", 1, None)];
    assert_eq!(world.events(OPERATOR, SetPlans(larger.clone()).into()), ["plans.updated"]);
    assert!(world.state.plans.all_offered().into_iter().map(|plan| &**plan).eq(&larger));
    assert!(world.events(SETUP, SetPlans(new_plans()).into()).is_empty(), "a file only seeds");
    // Organization 1 stays on a plan that is no longer offered.
    let names: Vec<_> = world.state.plans.by_name.keys().map(String::as_str).collect();
    assert_eq!(names, ["big", "huge", "tiny"]);
    assert!(world.state.plans.offered("tiny").is_none());
    let full = limit_reached(Quota::Agents, 2, "tiny", Some("huge"));
    world.rejects("the limits of the old plan", ALICE, Action::CreateAgent(new_agent(5)), full);
    let result = world.state.decide(
        T0,
        &command(BOB, Action::ChangePlan(ChangePlan { org: org(2), plan: "tiny".into() })),
    );
    assert_eq!(invalid_field(result), "plan");
    // Once no organization is on the plan, the next command removes it.
    world.run_as(ALICE, change("huge")).expect("accepted");
    world.run_as(OPERATOR, SetPlans(larger).into()).expect("accepted");
    assert_eq!(world.state.plans.by_name.len(), 2);
}

#[test]
fn only_an_operator_can_change_an_organization_to_an_operator_plan() {
    let mut world = world_on("tiny");
    let plans = |self_service| {
        let mut plans = new_plans();
        plans[2].self_service = self_service;
        Action::from(SetPlans(plans))
    };
    assert_eq!(world.events(OPERATOR, plans(false)), ["plans.updated"]);
    assert!(world.events(OPERATOR, plans(false)).is_empty(), "the same plans");
    world.assert_rejected(vec![
        ("by an API key", ALICE, change("big"), Rejection::PlanNotSelfService("big".into())),
        (
            "setting the plans",
            BOB,
            plans(true),
            Rejection::Forbidden("an API key cannot do this".into()),
        ),
    ]);
    world.run_as(ALICE, change("small")).expect("a self-service plan");
    world.run_as(OPERATOR, change("big")).expect("an operator");
    world.run_as(ALICE, change("big")).expect("no change");
    world.run_as(OPERATOR, plans(true)).expect("accepted");
    world.run_as(ALICE, change("small")).expect("accepted");
    world.run_as(ALICE, change("big")).expect("a self-service plan");
}

#[test]
fn new_limit_applies_immediately() {
    let mut world = world_on("tiny");
    let mut plans = new_plans();
    plans[0].limits.agents = Some(1);
    world.run_as(OPERATOR, SetPlans(plans.clone()).into()).expect("accepted");
    let over = PlanLimitReached {
        quota: Quota::Agents,
        limit: 1,
        usage: 2,
        plan: "tiny".into(),
        upgrade_to: Some("small".into()),
    };
    world.rejects(
        "a limit below the usage",
        ALICE,
        Action::CreateAgent(new_agent(5)),
        Rejection::PlanLimitReached(over),
    );
    plans[0].limits.agents = None;
    world.run_as(OPERATOR, SetPlans(plans).into()).expect("accepted");
    world.run_as(ALICE, Action::CreateAgent(new_agent(5))).expect("no limit");
}

#[test]
fn invalid_plans_are_rejected() {
    let world = World::new();
    let named = |name: &str| new_plan(name, 0, None);
    let rated = |requests_per_second| {
        let limits = PlanLimits { requests_per_second, ..named("a").limits };
        Plan { limits, ..named("a") }
    };
    for (case, plans) in [
        ("no plans", Vec::new()),
        ("no name", vec![named("")]),
        ("a long name", vec![named(&"a".repeat(crate::limits::PLAN_NAME_MAX_BYTES + 1))]),
        ("a name in capitals", vec![named("Free")]),
        ("one plan twice", vec![named("a"), named("a")]),
        ("no price", vec![Plan { price: String::new(), ..named("a") }]),
        ("too high a limit", vec![new_plan("a", 0, Some(u64::MAX / 2))]),
        ("no requests", vec![rated(0)]),
        ("too many requests", vec![rated(crate::limits::REQUESTS_PER_SECOND_MAX + 1)]),
    ] {
        let result = world.state.decide(T0, &command(OPERATOR, SetPlans(plans).into()));
        assert_eq!(invalid_field(result), "plans", "{case}");
    }
    let many = (0..=crate::limits::PLANS_MAX).map(|n| named(&format!("p{n}"))).collect();
    let most = crate::limits::PLANS_MAX as u64;
    let by_a_tenant = "an API key cannot do this".to_owned();
    world.assert_rejected(vec![
        (
            "too many",
            OPERATOR,
            SetPlans(many).into(),
            Rejection::too_many("plans", most, "Offer fewer."),
        ),
        ("by a tenant", ALICE, SetPlans(new_plans()).into(), Rejection::Forbidden(by_a_tenant)),
    ]);
}

#[test]
fn a_new_organization_needs_an_offered_plan() {
    let mut world = World::new();
    let create = |n: u128, plan: &str| {
        Action::CreateOrganization(CreateOrganization { plan: plan.into(), ..new_org(n) })
    };
    world.run_as(OPERATOR, create(7, "tiny")).expect("accepted");
    assert_eq!(world.state.plan_of(org(7)).expect("a plan").name, "tiny");
    let result = world.state.decide(T0, &command(OPERATOR, create(8, "huge")));
    assert_eq!(invalid_field(result), "plan");
}
