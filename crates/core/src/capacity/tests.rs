//! Tests for the cluster's capacity and its shares.

use super::{
    CapacityKind::{DiskPerDay, EventQuota, Memory, Nonces, Objects, StateQuota},
    *,
};
use crate::{
    agent::{RevokeAgent, RevokeAgentTokens, UpdateAgent},
    billing::{EventDay, SetPlans},
    idempotency::IdempotencyClaim,
    policy::Effect,
    reply::Outcome,
    testing::{call_samples::*, client_samples::*, people_samples::*, samples::*, world::*},
    token::{IssueToken, RevokeToken, TokenRef, UseAssertion},
    *,
};

const MIB: u64 = 1 << 20;
const DAY_MS: Millis = 86_400_000;
/// Agent 1's sibling.
const SIBLING: u128 = 4;

/// Builds request `n`.
type Request = fn(&World, u128) -> Command;

fn world_with(capacity: SetCapacity) -> World {
    let mut world = World::with_people();
    world.join(2, &["admin"]);
    world.events(ALICE, new_agent(4).into());
    world.events(OPERATOR, capacity.into());
    world
}

fn with_long_intent(token: IssueToken) -> IssueToken {
    hashed(token.with(|request| request.intent = Some("\u{1F600}".repeat(500))))
}

/// Requests token `n` for an agent with its organization's API key.
fn issue(world: &World, n: u128, agent: u128) -> Command {
    let evaluation = world.evaluate(agent, Vec::new(), policy::PolicyDecision::Allow(None));
    let token = IssueToken { evaluation, ..new_token(n, agent, world.state.clock / 1000, 300) };
    command(if agent == 3 { BOB } else { ALICE }, with_long_intent(token).into())
}

fn rejection_of(world: &mut World, command: &Command) -> Option<Rejection> {
    match world.run(command) {
        Err(rejection) | Ok((Outcome::Rejected(rejection), _)) => Some(rejection),
        Ok(_) => None,
    }
}

/// Runs numbered commands until one does not fit, and returns why.
fn flood(
    world: &mut World,
    request: impl Fn(&World, u128) -> Command,
) -> (CapacityKind, ShareOwner) {
    let first = 1_000 + world.state.tokens.len() as u128;
    let rejection = (first..first + 5_000).find_map(|n| {
        let command = request(world, n);
        rejection_of(world, &command)
    });
    let Some(Rejection::CapacityExceeded(exceeded)) = rejection else { panic!("{rejection:?}") };
    (exceeded.kind, exceeded.owner)
}

#[track_caller]
fn assert_issued(world: &World, command: &Command) {
    assert_eq!(rejection_of(&mut world.clone(), command), None);
}

#[test]
fn no_kind_of_request_lets_an_agent_crowd_out_others() {
    let requests: [Request; 5] = [
        |world, n| issue(world, n, 1),
        |world, n| by_holder(exchanged(world.service_token(n, 1), tok(9))),
        |world, n| {
            let mut call = world.call(n, 9);
            call.request.attempt[..16].copy_from_slice(&n.to_be_bytes());
            by_caller(call)
        },
        |_, n| command(ALICE, record_rejection(n, 1).into()),
        |world, n| {
            let claim = IdempotencyClaim {
                record: hash(n as u8),
                request: hash(1),
                sealed: vec![0; 9_000],
            };
            Command { idempotency: Some(claim), ..issue(world, n, 1) }
        },
    ];
    for request in requests {
        let mut world = world_with(memory_capacity(1));
        let idle = world.state.memory_used();
        world.accepts(&by_holder(world.service_token(9, 1)));

        assert_eq!(flood(&mut world, request), (Memory, ShareOwner::Agent));
        let fullest = &world.state.fullest_limits(T0)["memory"];
        assert!(fullest.percent >= 100 && fullest.holder == Some(agent(1).to_string()));
        assert!((MIB / 4..MIB / 2).contains(&world.state.memory_used()));
        assert_issued(&world, &issue(&world, 10, SIBLING));
        assert_issued(&world, &issue(&world, 10, 3));

        // A series of denials ends a minute after the tick that flushes it.
        world.tick_until(T0 + DAY_MS / 2);
        world.tick_until(T0 + DAY_MS);
        assert_eq!(world.state.writer_memory(Writer::Agent(agent(1))), 0);
        assert!(world.state.memory_used() <= idle);
    }
}

#[test]
fn nonces_and_tokens_do_not_displace_each_other() {
    let mut world = world_with(memory_capacity(1));
    let signature = |n: u128| {
        let mut signature = signed(0, S0);
        signature.nonce[..16].copy_from_slice(&n.to_be_bytes());
        signature
    };
    let use_assertion = |n, of| command(Actor::Agent(agent(of)), UseAssertion(signature(n)).into());

    // An agent that has no room for tokens can still authenticate, for example to revoke one.
    flood(&mut world, |world, n| issue(world, n, 1));
    let tokens = world.state.memory_used();
    world.accepts(&use_assertion(1, 1));

    assert_eq!(flood(&mut world, |_, n| use_assertion(n, 1)), (Nonces, ShareOwner::Agent));
    assert_eq!(world.state.memory_used(), tokens);
    let token = world.service_token(9, SIBLING).with(|request| request.signed = Some(signature(1)));
    assert_issued(&world, &command(ALICE, token.into()));
}

#[test]
fn revoked_tokens_count_until_they_are_removed_even_after_a_restart() {
    let mut world = world_with(memory_capacity(1));
    world.accepts(&by_holder(world.asserted_token(9, 2)));
    flood(&mut world, |world, n| issue(world, n, 1));
    let memory = world.state.tokens.memory.clone();

    world.events(ALICE, RevokeAgentTokens(agent(1)).into());
    let mut bytes = Vec::new();
    snapshot::write(&world.state, &mut bytes).expect("written");
    world.state = snapshot::read(&mut bytes.as_slice()).expect("restored");
    assert_eq!(world.state.tokens.memory, memory);
    assert!(world.rejection(&issue(&world, 10, 1)).is_some());

    world.tick_until(T0 + 400_000);
    assert_issued(&world, &issue(&world, 10, 1));
}

#[test]
fn a_retry_works_after_the_announced_time_and_not_much_earlier() {
    let requests: [(Seconds, Request); 3] = [
        (300, |world, n| issue(world, n, 1)),
        (3_600, |world, n| {
            let token = new_token(n, 1, world.state.clock / 1000, 3_600);
            command(ALICE, with_long_intent(world.current(token)).into())
        }),
        (30, |_, n| command(ALICE, record_rejection(n, 1).into())),
    ];
    for (lifetime_s, request) in requests {
        let mut world = world_with(memory_capacity(1));
        world.tick_until(T0 + 400_000);
        // More of a neighbor's tokens expire first than the answer examines.
        for n in 100..140 {
            let token = new_token(n, 3, world.state.clock / 1000, lifetime_s - 1);
            world.events(BOB, token.into());
        }
        if lifetime_s > 60 {
            // An older, long-lived token does not decide when there is room.
            let now_s = world.state.clock / 1000;
            world.events(ALICE, world.current(new_token(99, 1, now_s, 86_400)).into());
        }
        flood(&mut world, request);
        world.tick_until(world.state.clock + 1_000);

        let rejection = world.rejection(&request(&world, 10));
        let Some(Rejection::CapacityExceeded(exceeded)) = rejection else {
            panic!("{rejection:?}")
        };
        let wait_ms = exceeded.retry_after_s.expect("a time") * 1000;
        let rejected_at = world.state.clock;
        world.tick_until(rejected_at + wait_ms / 3);
        assert!(world.rejection(&request(&world, 10)).is_some());
        world.tick_until(rejected_at + wait_ms);
        assert_issued(&world, &request(&world, 10));
    }
}

fn retry_after_s(world: &World) -> Option<Seconds> {
    match world.rejection(&issue(world, 10, 1)) {
        Some(Rejection::CapacityExceeded(exceeded)) => exceeded.retry_after_s,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_call_that_frees_too_little_does_not_shorten_the_wait() {
    let mut world = world_with(memory_capacity(2));
    world.accepts(&by_holder(world.service_token(9, 1)));
    world.accepts(&by_caller(world.call(1, 9)));
    flood(&mut world, |world, n| issue(world, n, 1));
    world.events(OPERATOR, memory_capacity(1).into());

    assert!(retry_after_s(&world) > Some(2 * limits::CALL_ATTEMPT_MEMORY_S));
}

#[test]
fn no_retry_is_announced_if_objects_alone_exceed_the_capacity() {
    let mut world = world_with(memory_capacity(3));
    flood(&mut world, |_, n| by_person(2, agent::CreateAgent { id: agent(n), ..new_agent(9) }));
    world.events(OPERATOR, memory_capacity(1).into());

    assert_eq!(retry_after_s(&world), None);
}

#[test]
fn a_person_and_an_agent_cannot_exhaust_each_others_share() {
    let mut world = world_with(memory_capacity(1));
    let exceeded =
        flood(&mut world, |world, n| by_holder(with_long_intent(world.asserted_token(n, 2))));
    assert_eq!(exceeded, (Memory, ShareOwner::Person));

    assert_issued(&world, &by_holder(world.asserted_token(10, 1)));
    assert_issued(&world, &issue(&world, 10, 1));
    world.accepts(&by_person(2, new_consent(9)));
}

#[test]
fn many_hostile_agents_leave_room_for_a_sibling_and_for_other_organizations() {
    let mut world = world_with(memory_capacity(2));
    for n in 10..30 {
        world.events(ALICE, new_agent(n).into());
    }
    for agent in 10..30 {
        flood(&mut world, |world, n| issue(world, n, agent));
    }

    assert!(world.state.memory_used() < 2 * MIB / 4 * 3);
    assert_issued(&world, &issue(&world, 10, SIBLING));
    assert_issued(&world, &issue(&world, 10, 3));
}

#[test]
fn objects_leave_room_for_tokens() {
    let mut world = world_with(memory_capacity(1));
    let exceeded =
        flood(&mut world, |_, n| by_person(2, agent::CreateAgent { id: agent(n), ..new_agent(9) }));
    assert_eq!(exceeded, (Objects, ShareOwner::Organization));
    assert_issued(&world, &issue(&world, 10, 1));
}

#[test]
fn stored_replies_of_other_requests_leave_room_for_tokens() {
    let mut world = world_with(memory_capacity(1));
    let exceeded = flood(&mut world, |_, n| {
        let claim =
            IdempotencyClaim { record: hash(n as u8), request: hash(1), sealed: vec![0; 9_000] };
        let create = agent::CreateAgent { id: agent(n), ..new_agent(9) };
        Command { idempotency: Some(claim), ..command(ALICE, create.into()) }
    });
    assert_eq!(exceeded, (Objects, ShareOwner::Organization));
    assert_issued(&world, &issue(&world, 10, 1));
}

fn half_full_disk() -> ReportHardware {
    let mut report = hardware_report(4_096);
    report.hardware.disk_level = DiskLevel::HalfFull;
    report
}

#[test]
fn each_days_disk_space_is_shared_only_once_a_disk_is_half_full() {
    let mut world =
        world_with(SetCapacity { memory_bytes: None, disk_bytes_per_day: Some(Some(MIB)) });
    world.events(Actor::Node(2), hardware_report(4_096).into());
    while world.state.usage_of(org(1), T0).event_bytes_today < 2 * MIB {
        let request = issue(&world, 100_000 + world.state.tokens.len() as u128, 1);
        world.accepts(&request);
    }

    world.events(NODE, half_full_disk().into());
    assert_eq!(flood(&mut world, |world, n| issue(world, n, 1)), (DiskPerDay, ShareOwner::Agent));

    let exceeded = flood(&mut world, |_, n| {
        let description = Some(Some(format!("{n:0>900}")));
        by_person(2, UpdateAgent { description, ..update_agent(1) })
    });
    assert_eq!(exceeded, (DiskPerDay, ShareOwner::Person));
    world.accepts(&by_person(2, RevokeAgentTokens(agent(1))));
    assert_issued(&world, &issue(&world, 10, SIBLING));

    // Urgent commands stop only once the organization alone has written a whole day's capacity.
    let rotation = command(ALICE, rotate_key(4, 77, 0));
    assert_eq!(world.rejection(&rotation), None);
    world.state.usage.count_event(org(1), None, T0, MIB, MIB);
    assert!(world.rejection(&rotation).is_some());
    world.accepts(&by_person(2, RevokeAgent(agent(SIBLING))));

    let tomorrow = world.at(T0 + DAY_MS);
    assert_issued(&tomorrow, &issue(&tomorrow, 10, 1));
}

#[test]
fn an_agent_gets_only_a_share_of_what_its_plan_has_left() {
    let plan = new_plan("big", 2, Some(1_000));
    let mut world = world_with(SetCapacity::default());
    world.events(OPERATOR, SetPlans(vec![plan.clone()]).into());

    let mut stored = world.clone();
    stored.state.replies.bytes.add(org(1), plan.limits.state_bytes().expect("a quota") - MIB);
    let bytes = plan.limits.event_bytes_per_day().expect("a quota") - MIB;
    world.state.usage.events.insert(org(1), EventDay { day: T0 / DAY_MS, bytes, disk_bytes: 0 });

    for (mut world, kind) in [(stored, StateQuota), (world, EventQuota)] {
        assert_eq!(flood(&mut world, |world, n| issue(world, n, 1)), (kind, ShareOwner::Agent));
        assert_issued(&world, &issue(&world, 10, SIBLING));
    }
}

#[test]
fn a_full_cluster_rejects_tokens_and_calls_but_nothing_urgent() {
    let mut world = world_with(memory_capacity(4));
    world.accepts(&by_holder(world.service_token(9, 1)));
    flood(&mut world, |world, n| issue(world, n, 3));
    let mut low_disk = hardware_report(512);
    low_disk.hardware.disk_level = DiskLevel::AlmostFull;

    for cause in [command(OPERATOR, memory_capacity(1).into()), command(NODE, low_disk.into())] {
        let mut world = world.clone();
        world.accepts(&cause);
        for request in [issue(&world, 10, 1), by_caller(world.call(10, 9))] {
            assert!(matches!(
                world.rejection(&request),
                Some(
                    Rejection::DisksFull
                        | Rejection::CapacityExceeded(CapacityExceeded {
                            owner: ShareOwner::Cluster,
                            ..
                        })
                )
            ));
        }

        world.accepts(&world.sign_in(2, 90, &["admin"]));
        for urgent in [
            RevokeToken(TokenRef::Id(tok(9))).into(),
            rotate_key(4, 77, 0),
            new_policy(9, vec![rule(Effect::Deny)]).into(),
            RevokeAgent(agent(1)).into(),
        ] {
            assert!(!world.events(ALICE, urgent).is_empty());
        }
    }
}

#[test]
fn the_smallest_voter_determines_the_capacity_unless_an_operator_does() {
    let mut world = World::new();
    let automatic = SetCapacity { memory_bytes: Some(None), disk_bytes_per_day: None };
    let after_removal = ReportHardware { departed: Some(2), ..hardware_report(4_096) };
    for (actor, action, mib) in [
        (Actor::Node(2), hardware_report(512).into(), 128),
        (NODE, hardware_report(4_096).into(), 128),
        (OPERATOR, memory_capacity(200).into(), 200),
        (OPERATOR, automatic.into(), 128),
        (NODE, after_removal.into(), 1_561),
    ] {
        world.events(actor, action);
        assert_eq!(world.state.capacity.memory_bytes() / MIB, mib);
    }
    assert_eq!(world.state.disk_capacity_per_day(), None);
    world.events(NODE, half_full_disk().into());
    assert_eq!(world.state.disk_capacity_per_day(), Some(2_560 * MIB));
}

#[test]
fn a_minority_of_full_disks_does_not_stop_the_cluster() {
    for (low, are_full) in [(0, false), (1, false), (2, true)] {
        let mut world = World::new();
        for node in 1..=3 {
            let mut report = hardware_report(512);
            if node <= low {
                report.hardware.disk_level = DiskLevel::AlmostFull;
            }
            world.events(Actor::Node(node), report.into());
        }
        assert_eq!(world.state.capacity.are_disks_full(), are_full);
    }
}
