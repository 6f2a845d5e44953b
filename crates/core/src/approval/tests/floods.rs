//! Tests that an unprivileged requester cannot exhaust its organization's quotas.

use super::*;
use crate::{organization::UpdateOrganization, person::RevokePersonTokens, reply::Outcome};

const DAY_MS: Millis = 86_400_000;

/// Returns a world on the smallest quotas, in which approvals expire after ten minutes.
fn small_world() -> World {
    let mut world = world(reviewers(1, false));
    let plan = Some("small".into());
    world.events(
        OPERATOR,
        UpdateOrganization { id: org(1), name: None, suspended: None, plan }.into(),
    );
    world
}

/// Returns a large request that differs for each `n`.
fn large(world: &World, n: u128) -> DenyToken {
    ask(world, n, world.service_token(n, 1)).with(|it| {
        it.scope = (0..60).map(|place| format!("s{place}.{n:0>100}")).collect();
    })
}

fn for_person(world: &World, n: u128, person: u128) -> Command {
    let request = ask(world, n, world.asserted_token(n, person));
    command(Actor::Agent(agent(1)), request.with(|it| it.intent = Some(n.to_string())).into())
}

/// Runs an action, and returns the `count` of each `token.denied` event.
fn counts(world: &mut World, actor: Actor, action: Action) -> Vec<u64> {
    let command = command(actor, action);
    let events = world.state.decide(world.state.clock, &command).expect("accepted").events;
    world.accepts(&command);
    events.iter().filter_map(|event| data_of(&event.fact)["count"].as_u64()).collect()
}

fn advance(world: &mut World, ms: Millis) -> Vec<u64> {
    world.state.clock += ms;
    counts(world, NODE, Tick.into())
}

#[test]
fn repeated_denials_are_coalesced_and_a_retried_command_counts_once() {
    let mut world = World::new();
    let written = (1..=20)
        .chain(1..=20)
        .flat_map(|n| counts(&mut world, ALICE, record_rejection(n, 1).into()));
    assert_eq!(written.collect::<Vec<_>>(), [1]);
    assert_eq!(advance(&mut world, 5_000), [19]);
    assert!(advance(&mut world, 60_000).is_empty());
    assert_eq!(world.state.denials, Denials::default());
}

#[tier::extended]
#[test]
fn denials_at_any_rate_are_all_counted_and_use_a_small_share_of_the_quota() {
    for (pause_ms, variants) in [(1, 500), (6_000, 1), (6_000, 7), (61_000, 1), (61_000, 500)] {
        let (mut world, mut written) = (small_world(), Vec::new());
        for n in 0..500 {
            let mut request = DenyToken { id: apr(n), ..large(&world, n % variants) };
            request.evaluation.result.decision = PolicyDecision::Deny(None);
            written.extend(counts(&mut world, ALICE, request.into()));
            written.extend(advance(&mut world, pause_ms));
        }
        let used = world.state.usage_of(org(1), world.state.clock).event_bytes_today;
        assert!(used < limits::EVENT_BYTES_PER_DAY_BASE / 64, "{pause_ms} ms: {used} bytes");
        assert_eq!(counts(&mut world, ALICE_TEST, record_rejection(999, 2).into()), [1]);
        written.extend(advance(&mut world, DAY_MS));
        assert_eq!(written.iter().sum::<u64>(), 500);
    }
}

#[test]
fn repeated_denials_count_toward_their_agents_share_and_are_summarized_beyond_it() {
    let mut world = small_world();
    let writer = capacity::Writer::Agent(agent(1));
    let used = |world: &World| world.state.usage.events_of_writer(writer, T0).bytes;
    for n in 1..=2 {
        world.events(ALICE, record_rejection(n, 1).into());
    }
    let before = used(&world);
    assert_eq!(advance(&mut world, 5_000), [1]);
    assert!(used(&world) > before);

    world.state.usage.count_event(
        org(1),
        Some(writer),
        T0,
        limits::EVENT_BYTES_PER_DAY_BASE / 2,
        0,
    );
    world.events(ALICE, record_rejection(3, 1).into());
    let unwritten: Vec<_> = world.state.denials.unwritten(ALICE_TENANT).collect();
    assert!(matches!(unwritten[..], [summary] if summary.first_seq.is_none()), "{unwritten:?}");
}

#[test]
fn a_week_of_expiring_approvals_stays_within_the_share_of_their_agent() {
    let (mut world, mut ids) = (small_world(), 1..);
    let quota = world.state.plan_of(org(1)).expect("a plan").limits.state_bytes().expect("a quota");
    for _ in 0..7 {
        for n in ids.by_ref().take(60) {
            world.events(ALICE, large(&world, n).into());
        }
        assert!(world.state.approvals.bytes_of(org(1)) <= quota / 16);
        advance(&mut world, DAY_MS);
    }
}

#[test]
fn one_person_cannot_fill_the_approvals_of_a_shared_agent() {
    let mut world = small_world();
    let rejection = (1..=101).find_map(|n| world.run(&for_person(&world, n, 2)).err());
    let Some(Rejection::TooMany(reached)) = rejection else { panic!("{rejection:?}") };
    assert_eq!(reached.what, "open approvals for this person");
    assert!(world.accepts(&for_person(&world, 1, 2)).is_empty(), "polling still works");
    assert_eq!(world.accepts(&for_person(&world, 200, 3)), ["approval.requested"]);

    advance(&mut world, reached.retry_after_s.expect("a time") * 1000);
    assert_eq!(world.accepts(&for_person(&world, 101, 2)), ["approval.requested"]);
}

#[test]
fn approvals_that_a_rule_change_made_stale_give_way_to_new_ones() {
    let mut world = small_world();
    for n in 1..=100 {
        world.accepts(&for_person(&world, n, 2));
    }

    let rules =
        Some(new_policy(1, vec![rule(Effect::RequireApproval(require_approval(900)))]).rules);
    world.events(ALICE, UpdatePolicy { rules, ..update_policy(1) }.into());
    assert_eq!(world.accepts(&for_person(&world, 101, 2)), ["-", "approval.requested"]);
    assert!(!world.state.approvals.contains(&apr(1)));
}

/// Returns a world in which large approvals have filled their agent's share of the memory.
fn full_of_large_approvals() -> World {
    let mut world = small_world();
    world.events(OPERATOR, memory_capacity(8).into());
    let rejection = (1..50).find_map(|n| world.run(&command(ALICE, large(&world, n).into())).err());
    let Some(Rejection::TooMany(reached)) = rejection else { panic!("{rejection:?}") };
    assert_eq!(reached.what, "bytes of open approvals for this agent");
    world
}

#[test]
fn the_memory_of_open_approvals_is_watched_like_their_number() {
    let world = full_of_large_approvals();
    assert!(world.state.fullest_limits(T0)["open_approvals"].percent > 80);
}

#[test]
fn stale_approvals_also_give_up_their_memory() {
    let mut world = full_of_large_approvals();
    let rules =
        Some(new_policy(1, vec![rule(Effect::RequireApproval(require_approval(900)))]).rules);
    world.events(ALICE, UpdatePolicy { rules, ..update_policy(1) }.into());

    world.events(ALICE, large(&world, 100).into());
    assert!(world.state.approvals.contains(&apr(100)));
}

#[test]
fn a_revocation_cancels_exactly_the_approvals_that_depend_on_it() {
    let mut world = small_world();
    world.accepts(&for_person(&world, 1, 2));
    world.accepts(&for_person(&world, 2, 3));
    world.accepts(&by_holder(world.service_token(8, 1)));
    world.events(ALICE, ask(&world, 3, exchanged(world.service_token(9, 1), tok(8))).into());
    world.events(ALICE, large(&world, 4).into());
    world.accepts(&approve(4));
    for (revocation, expected) in [
        (suspend_person(2, true), vec![1]),
        (RevokePersonTokens(usr(3)).into(), vec![2]),
        (identity_provider::DeleteIdentityProvider(idp(1)).into(), vec![1, 2]),
        (RevokeToken(TokenRef::Id(tok(8))).into(), vec![3]),
        (RevokeToken(TokenRef::Id(tok(1))).into(), vec![]),
        (RevokeAgentTokens(agent(1)).into(), vec![1, 2, 3, 4]),
        (RevokeAgent(agent(1)).into(), vec![1, 2, 3, 4]),
    ] {
        let mut world = world.clone();
        world.events(ALICE, revocation.clone());
        let is_canceled =
            |n: &u128| world.state.approvals[&apr(*n)].status == ApprovalStatus::Canceled;
        assert_eq!((1..=4).filter(is_canceled).collect::<Vec<_>>(), expected, "{revocation:?}");
    }
}

#[test]
fn only_an_agent_that_is_denied_and_holds_no_token_leaves_the_shared_rate() {
    let mut world = World::new();
    assert!(!world.state.is_unprivileged_requester(agent(3)));
    world.events(ALICE, record_rejection(1, 1).into());
    world.events(BOB, record_rejection(2, 3).into());
    assert_eq!([1, 3].map(|n| world.state.is_unprivileged_requester(agent(n))), [false, true]);
    assert!(!world.at(T0 + DAY_MS).state.is_unprivileged_requester(agent(3)));
}

#[test]
fn sign_ins_have_a_daily_share_per_person_that_other_writes_cannot_spend() {
    let mut world = small_world();
    let sign_in = |world: &World, person, n| world.sign_in(person, n, &["admin", "other"]);
    let quota = limits::EVENT_BYTES_PER_DAY_BASE;
    world.state.usage.count_event(org(1), Some(capacity::Writer::Person(usr(2))), T0, quota / 2, 0);
    assert!(world.rejection(&by_person(2, new_consent(1))).is_some());
    world.accepts(&by_person(3, new_consent(2)));
    world.accepts(&sign_in(&world, 2, 10));
    assert!(world.state.usage.events_of_writer(capacity::Writer::SignIns(usr(2)), T0).bytes > 0);

    let writer = Some(capacity::Writer::SignIns(usr(2)));
    world.state.usage.count_event(org(1), writer, T0, quota / 60, 0);
    let rejection = world.rejection(&sign_in(&world, 2, 11));
    assert!(matches!(rejection, Some(Rejection::CapacityExceeded(_))), "{rejection:?}");
    world.accepts(&sign_in(&world, 3, 12));
    assert!(world.clone().accepts(&world.sign_in(2, 13, &["other"])).contains(&"person.updated"));

    advance(&mut world, DAY_MS);
    world.accepts(&sign_in(&world, 2, 14));
}

#[test]
fn a_throttle_per_person_separates_the_users_of_one_agent() {
    let mut world = world(reviewers(1, false));
    world.events(ALICE, new_policy(2, vec![throttle(1, Per::Person)]).into());
    let issued = [(10, 2), (11, 2), (12, 3)].map(|(n, person)| {
        let mut token = world.asserted_token(n, person);
        token.evaluation.result.throttles = charges(1, [RuleRef { policy: pol(2), rule: 0 }]);
        token.evaluation.person = person_digest(&world.state, &token.request);
        matches!(world.run(&by_holder(token)), Ok((Outcome::TokenIssued(_), _)))
    });
    assert_eq!(issued, [true, false, true]);
    world.events(ALICE, DeletePolicy(pol(2)).into());
    advance(&mut world, 0);
    assert_eq!(world.state.policies.windows().count(), 0);
}
