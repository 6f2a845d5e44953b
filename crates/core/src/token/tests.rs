//! Token tests.

use crate::{agent::*, id::*, limits, reply::*, signing_key::*, testing::world::*, token::*, *};

const KIND: ResourceKind = ResourceKind::Token;

fn issue(change: impl FnOnce(&mut IssueToken)) -> Action {
    let mut new = new_token(2, 1, S0, 300);
    change(&mut new);
    Action::IssueToken(hashed(new))
}

#[test]
fn a_token_is_issued_once_and_found_by_its_hash_and_its_id() {
    let mut world = World::new();
    let new = new_token(2, 1, S0, 300);
    let (first, events) = world.run_as(ALICE, Action::IssueToken(new.clone())).expect("accepted");
    assert_eq!(events, ["token.issued"]);
    let record = world.state.tokens.find(&new.fingerprint()).expect("issued").live;
    assert_eq!(world.state.tokens.find(&TokenFingerprint { id: tok(2), hash: hash(9) }), None);
    assert_eq!((record.id, record.agent, record.revoked), (tok(2), agent(1), false));
    assert_eq!(u64::from(record.expires_at), S0 + 300);
    assert_eq!(world.state.token(ALICE_TENANT, tok(2)).map(|token| token.hash), Some(new.hash));
    assert_eq!(world.state.token(Tenant::live(org(2)), tok(2)), None);
    assert_eq!(world.state.signing_keys.by_id(sig(1)).map(|key| key.last_expiry), Some(S0 + 300));
    assert_eq!(world.run_as(ALICE, Action::IssueToken(new.clone())), Ok((first.clone(), vec![])));
    // A retry gets the same reply even after the token is revoked.
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(2))).into());
    assert_eq!(world.run_as(ALICE, Action::IssueToken(new)), Ok((first, vec![])));
}

#[test]
fn invalid_tokens_are_rejected() {
    let world = World::new();
    let known = new_token(1, 1, S0, 300);
    let other_hash = new_token(1, 1, S0, 299);
    let other_intent = known.with(|it| it.intent = Some("else".into()));
    let taken = Rejection::IdTaken(KIND);
    let wrong_time = Rejection::IssuedAtSkewed(S0);
    let at = |iat: Seconds, ttl: Seconds| Action::IssueToken(new_token(2, 1, iat, ttl));
    world.assert_rejected(vec![
        ("same id, another hash", ALICE, Action::IssueToken(other_hash), taken.clone()),
        ("same hash, another intent", ALICE, Action::IssueToken(other_intent), taken),
        (
            "unknown signing key",
            ALICE,
            issue(|new| new.signing_key = sig(9)),
            Rejection::SigningKeyInactive,
        ),
        ("too late", ALICE, at(S0 - 6, 300), wrong_time.clone()),
        ("too early", ALICE, at(S0 + 6, 300), wrong_time.clone()),
        ("expired already", ALICE, at(S0 - 5, 5), Rejection::ExpiredInFlight),
        ("issued in 1970", ALICE, at(0, 300), wrong_time),
        (
            "too long a lifetime",
            ALICE,
            at(S0, limits::TTL_MAX_S + 1),
            Rejection::TtlTooLong(86_400),
        ),
        ("no end", ALICE, at(S0, u64::MAX), Rejection::TtlTooLong(86_400)),
        (
            "signed with a replaced key",
            ALICE,
            issue(|new| new.request.signed = Some(SignedRequest { key_epoch: 1, ..signed(1, S0) })),
            Rejection::AgentKeyReplaced,
        ),
    ]);
    for valid in [at(S0 - 5, 6), at(S0 + 5, 1), at(S0, limits::TTL_MAX_S)] {
        assert!(world.state.decide(T0, &command(ALICE, valid)).is_ok());
    }
    let too_long = "x".repeat(limits::SCOPE_MAX_BYTES + 1);
    let too_many = (0..=limits::SCOPES_MAX).map(|n| format!("s{n}"));
    for (field, action) in [
        ("ttl", at(S0, 0)),
        ("ttl", issue(|new| new.expires_at = S0 - 1)),
        ("scope", issue(|new| new.request.scope.clear())),
        ("scope", issue(|new| new.request.scope = too_many.collect())),
        ("scope", issue(|new| new.request.scope = vec![too_long])),
        ("scope", issue(|new| new.request.scope = vec!["a b".into()])),
        ("scope", issue(|new| new.request.scope = vec!["*.a".into()])),
        ("scope", issue(|new| new.request.scope = vec!["a".into(), "b".into(), "a".into()])),
        ("target_service", issue(|new| new.request.target_service = "".into())),
        ("target_service", issue(|new| new.request.target_service = "x".repeat(201).into())),
        ("intent", issue(|new| new.request.intent = Some("x".repeat(501)))),
        ("intent", issue(|new| new.request.intent = Some("\u{7}".into()))),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, action))), field);
    }
}

#[test]
fn a_token_expires_within_the_range_of_its_record() {
    let last_s = u64::from(u32::MAX);
    let world = World::new().at(last_s * 1000);
    let issue = |ttl| {
        let new = Action::IssueToken(new_token(2, 1, last_s - 1, ttl));
        world.state.decide(last_s * 1000, &command(ALICE, new))
    };
    assert_eq!(invalid_field(issue(2)), "ttl");
}

#[test]
fn a_paused_agent_gets_no_token() {
    let mut world = World::new();
    let pause = UpdateAgent { paused: Some(true), ..update_agent(1) };
    world.events(ALICE, Action::UpdateAgent(pause));
    world.rejects("paused", ALICE, issue(|_| {}), Rejection::AgentNotActive(AgentStatus::Paused));
}

#[test]
fn an_agent_that_must_sign_gets_no_token_for_an_unsigned_request() {
    let mut world = World::new();
    let must_sign = UpdateAgent { require_signature: Some(true), ..update_agent(1) };
    world.events(ALICE, Action::UpdateAgent(must_sign));
    world.rejects("unsigned", ALICE, issue(|_| {}), Rejection::SignatureRequired);
    assert_eq!(
        world.events(ALICE, issue(|new| new.request.signed = Some(signed(1, S0)))),
        ["-", "token.issued"]
    );
    let rotate = RotateAgentKey { id: agent(1), public_key: [50; 32], secret_hash: [50; 32] };
    world.events(ALICE, Action::RotateAgentKey(rotate));
    let old_signature = issue(|new| {
        new.id = tok(3);
        new.request.signed = Some(signed(2, S0));
    });
    world.rejects("replaced key", ALICE, old_signature, Rejection::AgentKeyReplaced);
}

#[test]
fn a_retired_or_revoked_signing_key_issues_no_token() {
    for action in [RetireSigningKey(sig(1)).into(), RevokeSigningKey(sig(1)).into()] {
        let mut world = World::new();
        world.events(OPERATOR, action);
        world.rejects("the key cannot sign", ALICE, issue(|_| {}), Rejection::SigningKeyInactive);
    }
}

#[test]
fn token_revocation_is_permanent_and_idempotent() {
    let known = new_token(1, 1, S0, 300);
    for token in [TokenRef::Id(tok(1)), TokenRef::Text(known.fingerprint())] {
        let mut world = World::new();
        let outcome = Outcome::TokenRevoked(TokenRevoked { id: tok(1), at: T0 });
        let first = world.run_as(ALICE, RevokeToken(token).into());
        assert_eq!(first, Ok((outcome.clone(), vec!["token.revoked"])));
        let mut world = world.at(T0 + 1000);
        assert_eq!(world.run_as(ALICE, RevokeToken(token).into()), Ok((outcome, vec![])));
        assert!(world.state.tokens.get(&tok(1)).is_some_and(|record| record.live.revoked));
        assert_eq!(world.state.token(ALICE_TENANT, tok(1)), None);
        for actor in [BOB, ALICE_TEST] {
            world.rejects(
                "the token of another tenant",
                actor,
                RevokeToken(token).into(),
                Rejection::NotFound(KIND),
            );
        }
    }
    World::new().assert_rejected(vec![
        ("unknown id", ALICE, RevokeToken(TokenRef::Id(tok(9))).into(), Rejection::NotFound(KIND)),
        (
            "another text with the id of a token",
            ALICE,
            RevokeToken(TokenRef::Text(TokenFingerprint { id: tok(1), hash: hash(9) })).into(),
            Rejection::NotFound(KIND),
        ),
    ]);
}

#[test]
fn live_tokens_are_listed_newest_first_across_agents_and_keys() {
    let mut world = World::new();
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    world.events(ALICE, Action::CreateAgent(new_agent(4)));
    for n in 2..12u128 {
        let mut new = new_token(n, if n % 3 == 0 { 4 } else { 1 }, S0, 300);
        new.signing_key = sig(1 + n % 2);
        world.events(ALICE, Action::IssueToken(hashed(new)));
    }
    world.events(BOB, Action::IssueToken(new_token(20, 3, S0, 300)));
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(11))).into());
    let ids = |ids: &[u128]| ids.iter().map(|n| tok(*n)).collect::<Vec<_>>();
    assert_eq!(world.tokens(None, 0, 4), (ids(&[10, 9, 8, 7]), 10));
    assert_eq!(world.tokens(None, 7, 9), (ids(&[3, 2, 1]), 10));
    assert_eq!(world.tokens(Some(agent(4)), 0, 9), (ids(&[9, 6, 3]), 3));
    assert_eq!(world.tokens(Some(agent(3)), 0, 9), (vec![], 0), "an agent of another tenant");
    world.events(OPERATOR, RevokeSigningKey(sig(2)).into());
    assert_eq!(world.tokens(None, 0, 9), (ids(&[10, 8, 6, 4, 2, 1]), 6));
    assert_eq!(world.tokens(Some(agent(1)), 1, 2), (ids(&[8, 4]), 5));
    assert_eq!(world.state.tokens.lists.total(), 7);
}

#[test]
fn oauth_scopes_and_several_lines_of_intent_are_valid() {
    let world = World::new();
    for action in [
        issue(|new| new.request.scope = vec!["repo/read".into(), "user@host.*".into()]),
        issue(|new| new.request.intent = Some("one\ntwo".into())),
    ] {
        assert!(world.state.decide(T0, &command(ALICE, action.clone())).is_ok(), "{action:?}");
    }
}

const AGENT: Actor = Actor::Agent(AgentId::from_ulid(1));

#[test]
fn an_agent_gets_and_revokes_tokens_only_for_itself() {
    let mut world = World::new();
    let own = Action::IssueToken(new_token(9, 1, S0, 300));
    world.events(ALICE, new_agent(9).into());
    let others = Action::IssueToken(new_token(10, 9, S0, 300));
    let decide = |world: &World, action| world.state.decide(T0, &command(AGENT, action));
    assert!(matches!(decide(&world, others.clone()), Err(Rejection::Forbidden(_))));
    world.events(AGENT, own);
    world.events(ALICE, others);
    let revoke = |n| Action::RevokeToken(RevokeToken(TokenRef::Id(tok(n))));
    assert!(matches!(decide(&world, revoke(10)), Err(Rejection::Forbidden(_))));
    assert!(decide(&world, revoke(9)).is_ok());
    world.events(ALICE, RevokeAgent(agent(1)).into());
    assert_eq!(decide(&world, revoke(9)), Err(Rejection::CallerUnknown));
}

#[test]
fn assertion_is_remembered_until_it_expires() {
    let mut world = World::new();
    let assertion = |end| SignedRequest { expires_s: Some(end), ..signed(1, S0) };
    let issue = |n, end| {
        let signed = Some(assertion(end));
        Action::IssueToken(new_token(n, 1, S0, 300).with(|it| it.signed = signed))
    };
    world.events(AGENT, issue(9, S0 + limits::ASSERTION_TTL_MAX_S));
    let again = world.state.decide(T0, &command(AGENT, issue(10, S0 + 600)));
    assert_eq!(again, Err(Rejection::NonceUsed));
    let remembered = world.state.nonces.used.iter().map(|(_, until)| *until).max();
    let ends = (S0 + limits::ASSERTION_TTL_MAX_S + limits::NONCE_MARGIN_S) * 1000;
    assert_eq!(remembered, Some(ends));
}
