//! Delegation chain tests.

use crate::{
    agent::*,
    collections::{Estimate, Span},
    id::*,
    limits,
    protected_resource::*,
    reply::*,
    signing_key::*,
    testing::{client_samples::*, world::*},
    token::*,
    *,
};

/// Builds a world in which Alice's agents 4 to 12 have no delegation limit of their own.
fn world() -> World {
    let mut world = World::new();
    for n in 4..13 {
        world.events(ALICE, new_client(n).into());
    }
    world
}

fn effective_status(world: &World, n: u128) -> EffectiveStatus {
    world.state.effective_status(world.state.tokens.get(&tok(n)).expect("a record"))
}

/// Issues token `n` to agent `of`, optionally derived from `parent` and exchangeable by agent
/// `next`.
fn issue(world: &mut World, n: u128, of: u128, next: u128, parent: Option<u128>) {
    let parent = parent.map(tok);
    let source = TokenSource {
        basis: parent.map_or(Basis::Own, Basis::Exchange),
        may_act: Some(agent(next)),
        ..source()
    };
    world.events(ALICE, new_token(n, of, S0, 300).with(|it| it.source = source).into());
}

/// Returns a world in which agents 4 to 11 hold the tokens 4 to 11, each derived from the one
/// before.
fn world_with_chain() -> World {
    let mut world = world();
    issue(&mut world, 4, 4, 5, None);
    for n in 5..12 {
        issue(&mut world, n, n, n + 1, Some(n - 1));
    }
    world
}

#[test]
fn a_chain_has_eight_tokens_at_most() {
    let world = world_with_chain();
    let last = world.state.tokens.get(&tok(11)).expect("a record");
    let delegation_chain = last.delegation_chain();
    assert_eq!(delegation_chain.ancestors, (4..11).map(tok).collect::<Vec<_>>());
    assert_eq!(delegation_chain.holders, (4..12).map(agent).collect::<Vec<_>>());
    assert_eq!(delegation_chain.ancestors.len() + 1, limits::CHAIN_TOKENS_MAX);
    let next = exchanged(new_token(12, 12, S0, 300), tok(11));
    let result = world.state.decide(T0, &command(ALICE, next.into()));
    assert_eq!(invalid_field(result), "subject_token");
}

#[test]
fn revoking_anything_in_a_chain_revokes_its_descendants() {
    for place in 4..12 {
        for revoke in [
            RevokeToken(TokenRef::Id(tok(place))).into(),
            RevokeAgent(agent(place)).into(),
            RevokeAgentTokens(agent(place)).into(),
        ] {
            let mut world = world_with_chain();
            world.events(ALICE, revoke);
            for n in 4..12 {
                let expected =
                    if n < place { EffectiveStatus::Valid } else { EffectiveStatus::Ended };
                assert_eq!(effective_status(&world, n), expected, "token {n} after {place}");
                let is_listed = world.state.token(ALICE_TENANT, tok(n)).is_some();
                assert_eq!(is_listed, n < place);
            }
        }
    }
    let mut world = world_with_chain();
    world.events(OPERATOR, RevokeSigningKey(sig(1)).into());
    assert!((4..12).all(|n| effective_status(&world, n) == EffectiveStatus::Ended));
}

#[test]
fn deleting_the_target_of_any_token_in_a_chain_revokes_its_descendants() {
    for place in 4..7 {
        // Each token is older than the next one's resource, and newer than its own.
        let mut world = world();
        for n in 4..7 {
            let service = Some(agent(n + 1));
            world.events(ALICE, CreateResource { agent: service, ..new_resource(n as u8) }.into());

            let target = format!("https://R{n}.example/");
            let token =
                new_token(n, n, S0, 300).with(|request| request.target_service = target.into());
            let token = world.current(hashed(token));
            let token = if n > 4 { exchanged(token, tok(n - 1)) } else { token };
            world.events(ALICE, token.into());
        }
        assert!((4..7).all(|n| effective_status(&world, n) == EffectiveStatus::Valid));

        world.events(ALICE, DeleteResource(res(place)).into());
        for n in 4..7 {
            let is_valid = effective_status(&world, n) == EffectiveStatus::Valid;
            assert_eq!(is_valid, n < place, "token {n} after {place}");
        }
    }
}

#[test]
fn no_snapshot_revives_the_descendants_of_a_revoked_token() {
    let mut world = world_with_chain();
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(6))).into());
    let read_back = |state: &State| {
        let mut bytes = Vec::new();
        snapshot::write(state, &mut bytes).expect("writes");
        let read = snapshot::read(&mut bytes.as_slice());
        assert_eq!(snapshot::check(state, &mut bytes.as_slice()).is_ok(), read.is_ok());
        read
    };
    world.state = read_back(&world.state).expect("reads");
    assert!((4..12).all(|n| (effective_status(&world, n) == EffectiveStatus::Valid) == (n < 6)));
    world.state.tokens.revoked_at.clear();
    let rejection = read_back(&world.state).map(drop).expect_err("a revocation is missing");
    assert!(rejection.to_string().contains("a revoked token without its time"), "{rejection}");
}

#[test]
fn pausing_an_agent_pauses_what_derives_from_its_tokens() {
    let mut world = world_with_chain();
    let pause = |paused| UpdateAgent { paused: Some(paused), ..update_agent(6) };
    world.events(ALICE, pause(true).into());
    for n in 4..12 {
        let expected = if n < 6 { EffectiveStatus::Valid } else { EffectiveStatus::Paused };
        assert_eq!(effective_status(&world, n), expected);
    }
    world.events(ALICE, pause(false).into());
    assert!((4..12).all(|n| effective_status(&world, n) == EffectiveStatus::Valid));
}

#[test]
fn token_with_an_invalid_parent_is_rejected() {
    let world = world_with_chain();
    let child = |of: u128| {
        let child = exchanged(new_token(20, of, S0, 300), tok(6));
        command(ALICE, child.into())
    };
    assert!(world.state.decide(T0, &child(6)).is_ok());
    for revoke in [
        RevokeToken(TokenRef::Id(tok(6))).into(),
        RevokeToken(TokenRef::Id(tok(4))).into(),
        RevokeAgent(agent(5)).into(),
        UpdateAgent { paused: Some(true), ..update_agent(4) }.into(),
    ] {
        let mut world = world.clone();
        world.events(ALICE, revoke);
        assert_eq!(invalid_field(world.state.decide(T0, &child(6))), "subject_token");
    }
    let later = T0 + 300_000;
    let late = exchanged(new_token(20, 6, S0 + 300, 1), tok(6));
    let result = world.state.decide(later, &command(ALICE, late.into()));
    assert_eq!(invalid_field(result), "subject_token");
}

/// Races an exchange against a revocation, in either log order, 128 times per `PROPTEST_CASES`.
#[tier::randomized]
#[test]
fn no_race_leaves_a_valid_child_of_a_revoked_token() {
    let races = 128 * u128::from(proptest::test_runner::Config::default().cases);
    let mut world = world();
    for round in 0..races {
        let (parent, child) = (100 + 2 * round, 101 + 2 * round);
        let now = world.state.clock / 1000;
        world.events(ALICE, new_token(parent, 4, now, 5).into());
        // Another node saw the parent while it was still valid.
        let exchange = exchanged(new_token(child, 4, now, 5), tok(parent)).into();
        let revoke = match round % 4 {
            0 | 1 => RevokeToken(TokenRef::Id(tok(parent))).into(),
            _ => RevokeAgentTokens(agent(4)).into(),
        };
        if round % 2 == 0 {
            assert!(world.run_as(ALICE, exchange).is_ok());
            world.events(ALICE, revoke);
            assert_eq!(effective_status(&world, child), EffectiveStatus::Ended);
        } else {
            world.events(ALICE, revoke);
            assert!(world.run_as(ALICE, exchange).is_err());
            assert!(world.state.tokens.get(&tok(child)).is_none());
        }
        if round % 1_000 == 999 {
            world.state.clock += 120_000;
            world.events(NODE, Tick.into());
        }
    }
}

#[test]
fn only_the_holder_the_named_agent_and_the_service_can_exchange_a_token() {
    let mut world = world();
    world.events(ALICE, CreateResource { agent: Some(agent(7)), ..new_resource(1) }.into());
    let target = "https://R1.example/";
    let token = new_token(20, 4, S0, 300).with(|it| it.target_service = target.into());
    world.events(ALICE, delegable(world.current(hashed(token)), 5).into());
    let parent = tok(20);
    let exchange = |of: u128, target: &str| {
        let new = new_token(21, of, S0, 300).with(|it| it.target_service = target.into());
        let new = exchanged(world.current(hashed(new)), parent);
        world.state.decide(T0, &command(ALICE, new.into()))
    };
    for (of, target, refused) in [
        (4, target, None),
        (4, "any", Some("target_service")),
        (5, target, None),
        (5, "billing", Some("target_service")),
        (6, target, Some("subject_token")),
        (7, "billing", None),
        (7, target, Some("target_service")),
        (7, "any", Some("target_service")),
    ] {
        match refused {
            None => assert!(exchange(of, target).is_ok(), "agent {of} for {target}"),
            Some(field) => assert_eq!(invalid_field(exchange(of, target)), field, "agent {of}"),
        }
    }
}

#[test]
fn a_derived_token_never_gives_more_than_its_parent() {
    let mut world = world();
    let token =
        new_token(20, 4, S0, 60).with(|it| it.scope = vec!["db.read".into(), "mail.*".into()]);
    world.events(ALICE, delegable(hashed(token), 5).into());
    let parent = tok(20);
    let exchange = |scope: &str, ttl| {
        let new = new_token(21, 5, S0, ttl).with(|it| it.scope = vec![scope.into()]);
        world.state.decide(T0, &command(ALICE, exchanged(hashed(new), parent).into()))
    };
    for scope in ["db.read", "mail.*", "mail.send"] {
        assert!(exchange(scope, 60).is_ok(), "{scope}");
    }
    for scope in ["db.write", "db.*", "*", "mail"] {
        assert_eq!(invalid_field(exchange(scope, 60)), "scope", "{scope}");
    }
    assert_eq!(invalid_field(exchange("db.read", 61)), "ttl");
}

#[test]
fn delegation_depth_is_limited_per_agent() {
    let mut world = world();
    let limit = |most| {
        let client = ClientChanges { max_delegation_depth: Some(most), ..ClientChanges::default() };
        update_client(4, client).into()
    };
    world.events(ALICE, limit(1));
    issue(&mut world, 20, 4, 5, None);
    // Agent 4 exchanges its own token, which does not add to the depth.
    issue(&mut world, 21, 4, 5, Some(20));
    issue(&mut world, 22, 5, 6, Some(21));
    issue(&mut world, 23, 5, 6, Some(22));
    let third = || exchanged(new_token(24, 6, S0, 300), tok(23));
    let result = world.state.decide(T0, &command(ALICE, third().into()));
    assert_eq!(invalid_field(result), "subject_token");
    world.events(ALICE, limit(0));
    let second = exchanged(new_token(24, 5, S0, 300), tok(20));
    let result = world.state.decide(T0, &command(ALICE, second.into()));
    assert_eq!(invalid_field(result), "subject_token");
}

#[test]
fn an_agent_can_revoke_what_derives_from_its_tokens_but_not_their_ancestors() {
    let world = world_with_chain();
    let forbidden = |by: u128, n: u128| {
        let revoke = RevokeToken(TokenRef::Id(tok(n))).into();
        let result = world.state.decide(T0, &command(Actor::Agent(agent(by)), revoke));
        matches!(result, Err(Rejection::Forbidden(_)))
    };
    assert!((6..12).all(|n| !forbidden(6, n)));
    assert!((4..6).all(|n| forbidden(6, n)));
}

#[test]
fn revoking_another_agents_invalid_token_is_a_no_op() {
    let mut world = world_with_chain();
    world.events(ALICE, RevokeAgentTokens(agent(8)).into());
    let revoke = || RevokeToken(TokenRef::Id(tok(9))).into();
    for by in [4, 12] {
        assert_eq!(world.events(Actor::Agent(agent(by)), revoke()), [""; 0]);
    }
}

#[test]
fn revocation_does_not_count_tokens_already_revoked_by_an_ancestor() {
    let mut world = world_with_chain();
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(8))).into());
    let derived = |n| world.state.count_derived(tok(n), S0, 1_000);
    assert_eq!([4, 8, 9].map(derived), [3, 3, 0].map(Some));
}

#[test]
fn token_revoked_through_its_context_is_neither_listed_nor_counted() {
    let mut with_chain = world_with_chain();
    issue(&mut with_chain, 20, 11, 4, None);
    for revoke in [
        RevokeToken(TokenRef::Id(tok(6))).into(),
        RevokeAgent(agent(6)).into(),
        RevokeAgentTokens(agent(6)).into(),
    ] {
        let mut world = with_chain.clone();
        world.events(ALICE, revoke);
        assert_eq!(world.tokens(None, 0, 2), (vec![tok(20), tok(5)], 4));
        assert_eq!(world.tokens(None, 2, 2), (vec![tok(4), tok(1)], 4));
        assert_eq!(world.tokens(Some(agent(11)), 0, 9), (vec![tok(20)], 1));
        for revoke in [RevokeAgent(agent(11)).into(), RevokeAgentTokens(agent(11)).into()] {
            let reply = world.state.decide(T0, &command(ALICE, revoke)).expect("accepted").reply;
            let revoked =
                AgentTokensRevoked { agent: agent(11), at: T0, tokens_invalidated: Some(1) };
            assert_eq!(reply, Ok(Outcome::AgentTokensRevoked(revoked)));
        }
    }
}

#[test]
fn count_examines_a_limited_number_of_contexts_once_each() {
    let mut world = world();
    for parent in [20, 30, 40] {
        issue(&mut world, parent, 4, 5, None);
        (1..5).for_each(|n| issue(&mut world, parent + n, 5, 6, Some(parent)));
    }
    world.events(ALICE, RevokeAgent(agent(4)).into());
    let live = |most| world.state.count_live(ALICE_TENANT, Some(agent(5)), S0, most, most);
    assert_eq!([2, 3].map(live), [Estimate::AtMost(4), Estimate::Exact(0)]);
}

#[test]
fn tokens_are_found_by_their_relations() {
    let mut world = world_with_chain();
    issue(&mut world, 20, 4, 5, Some(4));
    let find = |search: TokenSearch| {
        let found = world.state.tokens_page(ALICE_TENANT, &search, S0, Span::new(0, 100));
        assert_eq!(found.total, Some(found.page.len() as u64));
        found.ids().0
    };
    let any = TokenSearch::default;
    let by_parent = TokenSearch { parent: Some(tok(4)), ..any() };
    assert_eq!(find(by_parent.clone()), [tok(20), tok(5)]);
    assert_eq!(find(TokenSearch { agent: Some(agent(5)), ..by_parent.clone() }), [tok(5)]);
    assert_eq!(find(TokenSearch { root: Some(tok(4)), ..any() }).len(), 8);
    let subject = Some(TokenSubject::Agent(agent(4)));
    assert_eq!(find(TokenSearch { subject, ..any() }).len(), 9);
    let subject = Some(TokenSubject::Agent(agent(5)));
    assert_eq!(find(TokenSearch { subject, ..any() }), []);
    let of_bob = world.state.tokens_page(Tenant::live(org(2)), &by_parent, S0, Span::new(0, 100));
    assert_eq!(of_bob.ids(), (vec![], 0));
    let (page, total) =
        world.state.tokens_page(ALICE_TENANT, &by_parent, S0, Span::new(5, 1)).ids();
    assert_eq!((page.len(), total), (0, 2));
    assert_eq!(world.state.count_derived(tok(4), S0, 8), Some(8));
    assert_eq!(world.state.count_derived(tok(4), S0, 7), None);
}
