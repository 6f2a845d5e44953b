//! Tests for consent, codes, refresh tokens and host agents.

use crate::{
    agent::*,
    grant::*,
    id::*,
    policy::*,
    protected_resource::*,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    token::*,
    *,
};

const AGENT: Actor = Actor::Agent(AgentId::from_ulid(1));
const CODE: Presented = Presented::Code;
const HALF_HOUR: Millis = 30 * 60_000;
const HOST: Option<&str> = Some("https://host.example/client");
const UNKNOWN: Option<Rejection> = Some(Rejection::NotFound(ResourceKind::Grant));

/// Returns a world in which person 1 has given grant 1, whose code is unused.
fn consented() -> World {
    let mut world = World::with_people();
    assert_eq!(world.accepts(&by_person(1, new_consent(1))), ["grant.created"]);
    world
}

/// Requests token `n` of grant 1, and returns the generation of the refresh token that comes with
/// it.
fn present(world: &mut World, n: u128, presented: Presented) -> Result<u64, GrantRejection> {
    match world.run(&by_holder(world.grant_token(n, 1, presented))) {
        Ok(_) => Ok(world.state.grants[&grt(1)].generation),
        Err(Rejection::GrantRejected(why)) => Err(why),
        Err(other) => panic!("{other:?}"),
    }
}

fn report(presented: Presented) -> Command {
    command(AGENT, ReportReuse(use_of(1, presented)).into())
}

#[test]
fn code_works_once_within_a_minute_and_reuse_revokes_the_grant() {
    assert_eq!(present(&mut consented().at(T0 + 60_000), 2, CODE), Err(GrantRejection::Expired));
    let mut world = consented().at(T0 + 59_999);
    assert_eq!(world.rejection(&report(CODE)), UNKNOWN);
    assert_eq!(present(&mut world, 2, Presented::RefreshToken(0)), Err(GrantRejection::Ended));
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
    assert_eq!(present(&mut world, 3, CODE), Err(GrantRejection::Reused));
    assert_eq!(
        world.rejection(&Command { actor: Actor::Agent(agent(2)), ..report(CODE) }),
        UNKNOWN
    );
    assert_eq!(world.accepts(&report(CODE)), ["grant.reuse_detected"]);
    assert!(!world.is_valid(2));
    assert_eq!(present(&mut world, 3, Presented::RefreshToken(1)), Err(GrantRejection::Ended));
}

#[test]
fn generation_advances_every_half_hour_with_equal_overlap() {
    use GrantRejection::{Ended, Expired, Reused};
    let mut world = consented();
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
    for (n, (after, generation, expected)) in (10..).zip([
        (0, 1, Ok(1)),
        (HALF_HOUR - 1, 1, Ok(1)),
        (HALF_HOUR - 1, 2, Err(Ended)),
        (HALF_HOUR, 1, Ok(2)),
        (HALF_HOUR, 1, Ok(2)),
        (2 * HALF_HOUR - 1, 1, Ok(2)),
        (2 * HALF_HOUR - 1, 2, Ok(2)),
        (2 * HALF_HOUR, 1, Err(Reused)),
        (2 * HALF_HOUR, 2, Ok(3)),
        (2 * HALF_HOUR, 1, Err(Reused)),
        (40 * HALF_HOUR, 3, Ok(4)),
        (40 * HALF_HOUR, 3, Ok(4)),
        (48 * HALF_HOUR, 4, Err(Expired)),
    ]) {
        world.state.clock = T0 + after;
        let presented = Presented::RefreshToken(generation);
        assert_eq!(world.rejection(&report(presented)).is_none(), expected == Err(Reused), "{n}");
        assert_eq!(present(&mut world, n, presented), expected, "{generation} after {after} ms");
    }
    assert!(world.is_valid(2), "a refresh revokes no token");
}

#[test]
fn valid_mac_without_the_grant_secret_neither_redeems_nor_revokes() {
    let mut world = consented();
    for (n, presented) in [(2, CODE), (3, Presented::RefreshToken(1))] {
        let forged = GrantUse { presented_hash: hash(9), ..use_of(1, presented) };
        let token = world.grant_token(n, 1, presented);
        let token = token.with(|it| it.source.basis = Basis::Grant(forged));
        assert_eq!(
            world.rejection(&by_holder(token)),
            Some(Rejection::GrantRejected(GrantRejection::Ended))
        );
        assert_eq!(present(&mut world, n, presented), Ok(1));
        assert_eq!(world.rejection(&command(AGENT, ReportReuse(forged).into())), UNKNOWN);
    }
    assert_eq!(
        world.rejection(&command(AGENT, RevokeRefreshToken(grt(1), hash(9)).into())),
        UNKNOWN
    );
}

#[test]
fn a_retired_key_authenticates_no_generation_that_began_after_the_rotation() {
    let mut world = consented();
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
    world.events(OPERATOR, testing::audit_samples::activation(2, 1).into());
    world.state.clock += HALF_HOUR;
    for n in [3, 4] {
        assert_eq!(present(&mut world, n, Presented::RefreshToken(1)), Ok(2));
    }
    assert_eq!(present(&mut world, 5, Presented::RefreshToken(2)), Err(GrantRejection::Ended));
    let genuine = GrantUse { key_version: 2, ..use_of(1, Presented::RefreshToken(2)) };
    assert!(world.state.grants[&grt(1)].has_issued(&genuine));
}

#[test]
fn revoking_an_agents_tokens_stops_a_redemption_in_flight() {
    let mut world = consented();
    world.events(ALICE, RevokeAgentTokens(agent(1)).into());
    assert_eq!(present(&mut world, 2, CODE), Err(GrantRejection::Ended));
}

#[test]
fn token_stays_within_its_grant_and_rejection_preserves_the_code() {
    let mut world = World::with_people();
    world.accepts(&by_person(1, Consent { ttl_s: 299, ..new_consent(1) }));
    world.accepts(&by_person(1, new_consent(2)));
    world.events(ALICE, new_agent(4).into());
    let token = || world.grant_token(2, 2, CODE);
    for (field, token) in [
        ("ttl", world.grant_token(2, 1, CODE)),
        ("scope", token().with(|it| it.scope = texts(&["db.write"]))),
        ("scope", token().with(|it| it.scope = texts(&["db.*"]))),
        ("target_service", token().with(|it| it.target_service = ANY_TARGET.into())),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &by_holder(token))), field);
    }
    let ended = Some(Rejection::GrantRejected(GrantRejection::Ended));
    assert_eq!(world.rejection(&by_holder(token().with(|it| it.agent = agent(4)))), ended);
    let anonymous = token().with(|it| it.source.client_auth = ClientAuth::None);
    assert_eq!(world.rejection(&by_holder(anonymous)), Some(Rejection::CallerUnknown));
    let good = token();
    assert_eq!(world.rejection(&by_holder(good.clone())), None);
    world.events(ALICE, DeleteResource(res(1)).into());
    assert_eq!(world.rejection(&by_holder(world.current(good))), ended);
}

#[test]
fn policies_must_have_seen_the_current_groups_of_the_person() {
    let mut world = consented();
    world.events(ALICE, new_policy(1, vec![rule(Effect::Allow(Allow { max_ttl_s: None }))]).into());
    let token = by_holder(world.grant_token(2, 1, CODE));
    world.accepts(&world.sign_in(1, 2, &["member", "finance"]));
    assert_eq!(world.rejection(&token), Some(Rejection::Stale));
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
}

#[test]
fn a_consent_names_an_agent_and_scopes_of_a_resource_in_its_environment() {
    let world = World::with_people();
    for (field, consent) in [
        ("scope", Consent { scope: Vec::new(), ..new_consent(1) }),
        ("scope", Consent { scope: texts(&["*"]), ..new_consent(1) }),
        ("scope", Consent { on_approval: texts(&["mail.send"]), ..new_consent(1) }),
        ("ttl", Consent { ttl_s: u64::MAX, ..new_consent(1) }),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &by_person(1, consent))), field);
    }
    for elsewhere in [
        in_session(1, 1, Environment::Test, Consent { agent: agent(2), ..new_consent(1) }),
        by_person(1, Consent { agent: agent(2), ..new_consent(1) }),
        by_person(1, Consent { agent: agent(3), ..new_consent(1) }),
    ] {
        assert!(
            matches!(world.rejection(&elsewhere), Some(Rejection::NotFound(_))),
            "{elsewhere:?}"
        );
    }
}

#[test]
fn person_client_or_permitted_caller_can_revoke_a_grant_and_its_tokens() {
    let mut world = consented();
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
    world.accepts(&by_holder(exchanged(world.service_token(3, 1), tok(2))));
    world.join(2, &["developer"]);
    world.events(ALICE, new_agent(4).into());
    let (end, revoke) = (EndGrant(grt(1)), RevokeRefreshToken(grt(1), CODE_HASH));
    for (command, can_end) in [
        (by_person(1, end), true),
        (command(ALICE, end.into()), true),
        (command(AGENT, revoke.into()), true),
        (by_person(2, end), false),
        (in_session(2, 2, Environment::Test, end), false),
        (command(ALICE_TEST, end.into()), false),
        (command(BOB, end.into()), false),
        (command(BOB, revoke.into()), false),
        (command(Actor::Agent(agent(4)), revoke.into()), false),
    ] {
        let mut world = world.clone();
        let events = world.run(&command).ok().map(|(_, events)| events);
        assert_eq!(events, can_end.then(|| vec!["grant.revoked"]), "{command:?}");
        assert_eq!([world.has_grant(1), world.is_valid(2), world.is_valid(3)], [!can_end; 3]);
    }
}

#[test]
fn least_recently_used_of_a_hundred_grants_is_evicted() {
    let mut world = consented();
    for n in 2..=100 {
        world.state.clock += 1;
        assert_eq!(world.accepts(&by_person(1, new_consent(n))), ["grant.created"]);
    }
    assert_eq!(present(&mut world, 2, CODE), Ok(1));
    assert_eq!(world.accepts(&by_person(1, new_consent(101))), ["grant.created", "grant.revoked"]);
    assert_eq!((1..=101).filter(|n| !world.has_grant(*n)).collect::<Vec<_>>(), [2]);
    // A grant with an expired code is evicted before a working one.
    world.state.clock += 60_000;
    assert_eq!(world.accepts(&by_person(1, new_consent(102))), ["grant.created", "-"]);
    assert_eq!((world.has_grant(1), world.state.grants.len()), (true, 100));
}

#[test]
fn a_host_has_one_agent_that_gets_tokens_only_from_grants_and_whose_revocation_blocks_it() {
    for url in [HOST, None] {
        let mut world = World::with_people();
        assert_eq!(
            world.accepts(&by_person(1, new_host_consent(8, url))),
            ["agent.created", "grant.created"]
        );
        assert_eq!(world.accepts(&by_person(1, new_host_consent(9, url))), ["grant.created"]);
        assert_eq!(world.state.grants[&grt(9)].agent, agent(8));
        let public =
            world.grant_token(2, 9, CODE).with(|it| it.source.client_auth = ClientAuth::None);
        world.accepts(&by_holder(public));
        let rotate = RotateAgentKey { id: agent(8), public_key: [50; 32], secret_hash: [50; 32] };
        for action in [world.service_token(3, 8).into(), rotate.into()] {
            assert!(matches!(world.run_as(ALICE, action), Err(Rejection::Forbidden(_))));
        }
        world.events(ALICE, RevokeAgent(agent(8)).into());
        assert!(!world.has_grant(9) && !world.is_valid(2));
        world.state.clock += 2_000 * limits::REVOKED_AGENT_RETENTION_S;
        world.events(NODE, Tick.into());
        world.accepts(&world.sign_in(1, 1, &["member"]));
        let blocked = Some(Rejection::AgentNotActive(AgentStatus::Revoked));
        assert_eq!(world.rejection(&by_person(1, new_host_consent(10, url))), blocked);
    }
}

#[test]
fn consents_create_a_hundred_agents_at_most() {
    let mut world = World::with_people();
    let consent = |n| by_person(1, new_host_consent(n, Some(&format!("https://{n}.example/c"))));
    for n in 100..200 {
        world.accepts(&consent(n));
    }
    assert!(matches!(world.rejection(&consent(200)), Some(Rejection::TooMany(_))));
}
