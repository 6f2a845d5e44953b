//! Tests that a retried request runs once and gets the same reply.

use std::sync::Arc;

use crate::{
    agent::*,
    id::*,
    idempotency::*,
    limits,
    policy::*,
    reply::*,
    testing::{samples::*, world::*},
    tests::golden_plans::an_idempotency_record,
    *,
};

fn claim(record: u8, request: u8) -> IdempotencyClaim {
    IdempotencyClaim { record: hash(record), request: hash(request), sealed: vec![record] }
}

/// Returns the command with this claim.
fn once(actor: Actor, action: Action, claim: IdempotencyClaim) -> Command {
    Command { idempotency: Some(claim), ..command(actor, action) }
}

/// Returns the outcome and the sealed secret of a replayed reply.
fn replayed(result: RunResult) -> (Outcome, Vec<u8>) {
    match result {
        Ok((Outcome::Replayed(reply), events)) => {
            assert!(events.is_empty(), "a replay changes nothing: {events:?}");
            (reply.outcome().expect("a stored outcome"), reply.sealed)
        }
        other => panic!("not a replay: {other:?}"),
    }
}

#[test]
fn every_retry_gets_the_original_reply() {
    let mut world = World::new();
    let first = once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2));
    let (outcome, events) = world.run(&first).expect("accepted");
    assert_eq!(events, ["agent.created", "-"]);
    // A concurrent request has a different id and sealed secret.
    let other_secret = IdempotencyClaim { sealed: vec![9], ..claim(1, 2) };
    let second = once(ALICE, Action::CreateAgent(new_agent(11)), other_secret);
    assert_eq!(replayed(world.run(&second)), (outcome.clone(), vec![1]));
    assert!(!world.state.agents.contains(&agent(11)));
    // A node retries a command whose outcome is unknown.
    assert_eq!(replayed(world.run(&first)), (outcome.clone(), vec![1]));
    // The reply stays the same after the agent has changed.
    world.run_as(ALICE, RevokeAgent(agent(10)).into()).expect("accepted");
    assert_eq!(replayed(world.run(&second)), (outcome, vec![1]));
}

#[test]
fn different_request_with_the_same_idempotency_key_is_rejected() {
    let mut world = World::new();
    world.run(&once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2))).expect("accepted");
    let reused = Err(Rejection::IdempotencyKeyReused);
    for (case, actor, claim) in
        [("another body", ALICE, claim(1, 3)), ("another organization", BOB, claim(1, 2))]
    {
        let other = once(actor, Action::CreateAgent(new_agent(11)), claim);
        assert_eq!(world.run(&other), reused, "{case}");
    }
    let other = once(ALICE, Action::CreateAgent(new_agent(11)), claim(2, 2));
    assert_eq!(world.run(&other).expect("another key").1, ["agent.created", "-"]);
}

#[test]
fn caller_without_a_working_key_gets_no_stored_reply() {
    let mut world = World::new();
    world.run(&once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2))).expect("accepted");
    world.events(OPERATOR, update_key(1, None, Some(false)));
    let repeated = once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2));
    assert_eq!(world.run(&repeated), Err(Rejection::CallerUnknown));
}

#[test]
fn rejections_and_denials_are_not_stored() {
    let mut world = World::new();
    let nameless = CreateAgent { name: String::new(), ..new_agent(10) };
    let first = once(ALICE, Action::CreateAgent(nameless), claim(1, 2));
    assert!(world.run(&first).is_err());
    let denied = deny_token(1, 1, evaluation(1, S0, PolicyDecision::Deny(None)));
    let second = once(ALICE, Action::DenyToken(denied), claim(2, 2));
    assert_eq!(world.run(&second).expect("decided").0, Outcome::TokenDenied(None));
    assert_eq!(world.state.replies, IdempotencyRecords::default());
    let repeated = once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2));
    assert_eq!(world.run(&repeated).expect("accepted").1, ["agent.created", "-"]);
}

/// Returns a signed token request, which an observer could replay.
fn signed_issue(nonce: u8, claim: IdempotencyClaim) -> Command {
    let new = new_token(u128::from(nonce) + 10, 1, S0, 300);
    let new = new.with(|it| it.signed = Some(signed(nonce, S0)));
    once(ALICE, Action::IssueToken(new), claim)
}

#[test]
fn rejected_signed_request_consumes_its_nonce() {
    let mut world = World::new();
    world.run(&signed_issue(1, claim(1, 2))).expect("accepted");
    let mut full = world.clone();
    full.events(OPERATOR, memory_capacity(1).into());
    full.state.tokens.memory.of_org.add(org(2), 1 << 20);
    let no_room = full.rejection(&command(ALICE, new_token(9, 1, S0, 300).into())).expect("full");
    for (case, mut world, claim, rejection) in [
        ("another body", world.clone(), claim(1, 3), Rejection::IdempotencyKeyReused),
        ("no room", full, claim(4, 2), no_room),
    ] {
        let new = signed_issue(2, claim);
        assert_eq!(world.run(&new), Ok((Outcome::Rejected(rejection), vec!["-"])), "{case}");
        let captured = Command { idempotency: None, ..new };
        assert_eq!(world.run(&captured), Err(Rejection::NonceUsed), "{case}");
    }
    // The same request gets the stored reply, whether re-signed or retried verbatim.
    let (outcome, events) = world.run(&signed_issue(3, claim(1, 2))).expect("replayed");
    assert!(matches!(outcome, Outcome::Replayed(_)) && events == ["-"], "{outcome:?} {events:?}");
    let captured = Command { idempotency: None, ..signed_issue(3, claim(1, 2)) };
    assert_eq!(world.run(&captured), Err(Rejection::NonceUsed));
    replayed(world.run(&signed_issue(3, claim(1, 2))));
}

#[test]
fn a_reply_is_kept_for_a_day() {
    let mut world = World::new();
    let first = once(ALICE, Action::CreateAgent(new_agent(10)), claim(1, 2));
    world.run(&first).expect("accepted");
    let end = T0 + limits::IDEMPOTENCY_MEMORY_S * 1000;
    let mut world = world.at(end - 1);
    world.run_as(NODE, Tick.into()).expect("accepted");
    replayed(world.run(&first));
    // An expired record has no effect, even before a tick removes it.
    let mut expired = world.clone().at(end);
    let new = once(ALICE, Action::CreateAgent(new_agent(11)), claim(1, 3));
    assert_eq!(expired.run(&new).expect("accepted").1, ["agent.created", "-"]);
    assert_eq!(expired.state.replies.iter().count(), 1);

    let mut world = world.at(end);
    assert!(world.state.is_tick_due(end));
    world.run_as(NODE, Tick.into()).expect("accepted");
    assert_eq!(world.state.replies, IdempotencyRecords::default());
}

#[test]
fn a_tokens_reply_is_kept_as_long_as_the_tokens_record() {
    let mut world = World::new();
    let issue = once(ALICE, new_token(9, 1, S0, 10).into(), claim(1, 2));
    world.accepts(&issue);

    let end = T0 + (10 + limits::EXPIRY_MARGIN_S) * 1000;
    world.tick_until(end - 1);
    assert!(world.state.tokens.get(&tok(9)).is_some());
    replayed(world.run(&issue));

    world.tick_until(end);
    assert!(world.state.tokens.get(&tok(9)).is_none());
    assert_eq!(world.state.replies, IdempotencyRecords::default());
}

/// Returns a world without room for objects, for each reason that there can be.
fn full_worlds() -> [World; 2] {
    let mut cluster = World::new();
    cluster.events(OPERATOR, memory_capacity(1).into());
    cluster.state.tokens.memory.of_org.add(org(2), 1 << 20);

    let mut plan = World::new();
    plan.events(OPERATOR, billing::ChangePlan { org: org(1), plan: "tiny".into() }.into());
    plan.state.replies.bytes.add(org(1), 1 << 30);
    [cluster, plan]
}

/// Returns the `n`th rotation of an agent's key, whose reply takes a tenth of the reserve.
fn rotation(actor: Actor, n: u8) -> Command {
    let rotate = RotateAgentKey { id: agent(1), public_key: [n; 32], secret_hash: [n; 32] };
    let sealed = vec![n; limits::IDEMPOTENCY_RESERVE_BYTES as usize / 14];
    once(actor, rotate.into(), IdempotencyClaim { sealed, ..claim(n, 2) })
}

#[test]
fn an_urgent_command_is_stored_and_replayed_without_room() {
    for mut world in full_worlds() {
        let ordinary = once(ALICE, new_key(9, 1, Environment::Live).into(), claim(1, 2));
        assert!(world.rejection(&ordinary).is_some());
        let before = world.state.replies.bytes.clone();

        for n in 10..40 {
            assert_eq!(world.accepts(&rotation(ALICE, n))[0], "agent.key_rotated");
            replayed(world.run(&rotation(ALICE, n)));
        }
        assert_eq!(world.state.replies.iter().count(), 10);
        assert_eq!(world.state.replies.bytes, before);
    }
}

#[test]
fn the_reserve_evicts_the_callers_oldest_reply_first() {
    for mut world in full_worlds() {
        let colleague = Actor::ApiKey(key(5));
        world.events(OPERATOR, new_key(5, 1, Environment::Live).into());
        world.accepts(&rotation(colleague, 10));
        for n in 11..40 {
            world.state.clock += 1;
            world.accepts(&rotation(ALICE, n));
        }

        let kept: Vec<_> = world.state.replies.iter().map(|record| record.id[0]).collect();
        assert_eq!(kept, [10, 31, 32, 33, 34, 35, 36, 37, 38, 39]);
    }
}

#[test]
fn a_tick_removes_a_limited_number_of_idempotency_records() {
    let mut world = World::new();
    for n in 0..limits::PRUNE_BATCH_MAX as u64 + 1 {
        let mut id = hash(0);
        id[..8].copy_from_slice(&n.to_be_bytes());
        world.state.replies.insert(Arc::new(IdempotencyRecord { id, ..an_idempotency_record() }));
    }
    world.run_as(NODE, Tick.into()).expect("accepted");
    assert_eq!(world.state.replies.iter().count(), 1);
    assert!(world.state.is_tick_due(T0), "the next tick is due at once");
}

#[test]
fn replies_to_operators_count_for_the_cluster() {
    let mut world = World::new();
    let first = once(OPERATOR, Action::CreateOrganization(new_org(7)), claim(1, 2));
    let (outcome, events) = world.run(&first).expect("accepted");
    assert_eq!(events, ["organization.created", "-"]);
    let second = once(OPERATOR, Action::CreateOrganization(new_org(8)), claim(1, 2));
    assert_eq!(replayed(world.run(&second)).0, outcome);
    assert_eq!(world.state.replies.get(&hash(1)).map(|record| record.org), Some(OrgId::SYSTEM));
}
