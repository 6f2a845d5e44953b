//! Tests for single-use tokens and tokens that are bound to a call.

use authrai_token::{Prefix, Signer, fixtures::SEED};
use proptest::{collection::vec, prelude::*};
use serde_json::json;

use super::*;
use crate::{
    reply::*,
    verify::{Reason, Verdict, VerifyRequest, View, decide_hit},
};

const FIVE: u64 = 5;
const MILLION: u64 = 1_000_000;

/// Returns token `n` as a string.
fn text(n: u128) -> String {
    let world = World::new();
    let request = new_request(1, 300);
    let claims =
        request.claims(&request.parties(&world.state).expect("an agent"), tok(n), S0, &[7; 16]);
    Signer::new(&sig(1).to_string(), &SEED).sign(Prefix::Live, &claims)
}

/// Returns token `n`, with its call salted by `n`.
fn payment(world: &World, n: u8, cents: Option<u64>, single_use: bool) -> IssueToken {
    let token = IssueToken {
        hash: authrai_token::hash(&text(n.into())),
        ..world.service_token(n.into(), 1)
    };
    let call = cents.and_then(|cents| logged_refund(json!({ "cents": cents }), n));
    token.with(|it| (it.call, it.single_use) = (call, single_use))
}

/// Returns whether a valid token still has to be consumed, or why the token is not valid.
fn verify(world: &World, n: u128, cents: Option<u64>, attempt: Option<u8>) -> Result<bool, Reason> {
    let (view, token) = (View { index: 0, state: world.state.clone() }, text(n));
    let call = cents.map(|cents| refund(json!({ "cents": cents }), 0).digest);
    let request = VerifyRequest { call, attempt: attempt.map(hash), ..VerifyRequest::of(&token) };
    match decide_hit(&view, T0, &request) {
        Some(Verdict::Valid(valid)) => Ok(valid.is_unconsumed),
        Some(Verdict::Invalid(reason)) => Err(reason),
        Some(Verdict::Unseen) | None => panic!("token {n} was not issued"),
    }
}

/// Returns whether the attempt wins, and the events.
fn consume(world: &mut World, n: u128, attempt: u8) -> (bool, Vec<&'static str>) {
    let hash_of_token = world.state.tokens.get(&tok(n)).map_or([0; 32], |token| token.hash);
    let token = TokenFingerprint { id: tok(n), hash: hash_of_token };
    let (outcome, events) = world
        .run_as(NODE, ConsumeToken { token, attempt: hash(attempt) }.into())
        .expect("accepted");
    (outcome == Outcome::Consumption(Consumption { is_won: true }), events)
}

/// Builds a world with an approved single-use payment of 5.
fn approved() -> World {
    let mut world = world(reviewers(1, false), true);
    world.events(ALICE, ask(&world, 1, payment(&world, 1, Some(FIVE), false)).into());
    world.accepts(&approve(2));
    world
}

#[test]
fn token_with_a_call_is_single_use_and_valid_only_for_that_call() {
    let mut world = World::with_people();
    world.accepts(&by_holder(payment(&world, 2, Some(FIVE), false)));
    world.accepts(&by_holder(payment(&world, 3, None, true)));
    world.accepts(&by_holder(exchanged(payment(&world, 4, Some(FIVE), false), tok(1))));
    for (n, own) in [(2, Some(FIVE)), (3, None), (4, Some(FIVE))] {
        assert_eq!(verify(&world, n, own, None), Err(Reason::SingleUse));
        for presented in [None, Some(FIVE), Some(MILLION)] {
            let expected = if presented == own { Ok(true) } else { Err(Reason::WrongDetails) };
            assert_eq!(verify(&world, n, presented, Some(1)), expected, "{n}: {presented:?}");
        }
    }
}

#[test]
fn token_with_a_call_lasts_at_most_five_minutes() {
    let world = World::with_people();
    let token = payment(&world, 2, Some(FIVE), false).with(|it| it.ttl_s = 900);
    let parties = token.request.parties(&world.state).expect("an agent");
    assert_eq!(token.request.claims(&parties, tok(2), S0, &[7; 16]).exp, S0 + 300);
    assert_eq!(world.rejection(&by_holder(token.clone())), None);
    let longer = by_holder(IssueToken { expires_at: S0 + 301, ..token });
    assert_eq!(invalid_field(world.state.decide(T0, &longer)), "ttl");
}

#[test]
fn single_use_token_is_valid_only_for_the_consuming_attempt() {
    let mut world = World::with_people();
    world.accepts(&by_holder(payment(&world, 2, Some(FIVE), true)));
    world.accepts(&by_holder(payment(&world, 3, None, false)));
    let child = by_holder(exchanged(world.service_token(4, 1), tok(2)));
    assert_eq!(invalid_field(world.state.decide(T0, &child)), "subject_token");
    assert_eq!(verify(&world, 3, None, Some(1)), Err(Reason::NotSingleUse));
    assert_eq!(consume(&mut world, 3, 1), (false, vec![]));
    assert_eq!(verify(&world, 2, Some(FIVE), None), Err(Reason::SingleUse));
    assert_eq!(verify(&world, 2, Some(MILLION), Some(1)), Err(Reason::WrongDetails));
    assert_eq!(verify(&world, 2, Some(FIVE), Some(1)), Ok(true));
    assert_eq!(consume(&mut world, 2, 1), (true, vec!["token.consumed"]));
    assert_eq!(
        [1, 2].map(|attempt| consume(&mut world, 2, attempt)),
        [(true, vec![]), (false, vec![])]
    );
    assert_eq!(
        [1, 2].map(|attempt| verify(&world, 2, Some(FIVE), Some(attempt))),
        [Ok(false), Err(Reason::Consumed)]
    );
}

#[test]
fn invalidated_token_rejects_every_attempt_including_the_winner() {
    for was_consumed in [false, true] {
        let mut world = World::with_people();
        world.accepts(&by_holder(world.asserted_token(2, 1).with(|it| it.single_use = true)));
        assert!(!was_consumed || consume(&mut world, 2, 1).0);
        assert_eq!(consume(&mut world.clone().at(T0 + 300_000), 2, 1), (false, vec![]));
        for (actor, end) in [
            (ALICE, RevokeToken(TokenRef::Id(tok(2))).into()),
            (ALICE, UpdateAgent { paused: Some(true), ..update_agent(1) }.into()),
            (ALICE, suspend_person(1, true)),
            (OPERATOR, restrict_org(1, Some(true))),
        ] {
            let mut world = world.clone();
            world.events(actor, end.clone());
            assert_eq!(consume(&mut world, 2, 1), (false, vec![]), "{end:?}");
        }
    }
}

#[test]
fn approval_is_bound_to_its_call() {
    let mut world = approved();
    for cents in [Some(MILLION), None] {
        let other = by_holder(collect(&world, payment(&world, 2, cents, false)));
        assert_eq!(world.rejection(&other), Some(Rejection::ApprovalMismatch(())));
    }
    world.accepts(&by_holder(collect(&world, payment(&world, 2, Some(FIVE), false))));
    assert_eq!(verify(&world, 2, Some(FIVE), None), Err(Reason::SingleUse));
    let bound = world.state.tokens.get(&tok(2)).and_then(|token| token.bound_call());
    let [bound, approved] =
        [bound, world.state.approvals[&apr(1)].call.as_ref()].map(Option::unwrap);
    assert_eq!(bound.digest, approved.digest);
    assert_eq!(bound.arguments, None);
}

#[test]
fn collecting_again_replaces_the_token_until_it_is_consumed_or_revoked() {
    let mut world = approved();
    let again = |world: &World, n| by_holder(collect(world, payment(world, n, Some(FIVE), false)));
    let answered = |world: &World| {
        let again = ask(world, 2, payment(world, 9, Some(FIVE), false));
        RequestRef::Token(&again.request).settled_approval(&world.state, T0, &again.evaluation)
    };
    world.accepts(&again(&world, 2));
    assert_eq!(answered(&world), Some(apr(1)));
    assert_eq!(
        world.accepts(&again(&world, 3)),
        ["token.revoked", "approval.consumed", "token.issued"]
    );
    let mut revoked = world.clone();
    revoked.events(ALICE, RevokeToken(TokenRef::Id(tok(3))).into());
    assert_eq!([2, 3].map(|n| consume(&mut world, n, 1).0), [false, true]);
    for (world, status) in [(world, ApprovalStatus::Consumed), (revoked, ApprovalStatus::Canceled)]
    {
        assert_eq!(
            world.rejection(&again(&world, 4)),
            Some(Rejection::ApprovalWrongStatus(status))
        );
        assert_eq!(answered(&world), None);
    }
}

fn collect_again(world: &World, n: u8) -> Command {
    by_holder(collect(world, payment(world, n, Some(FIVE), false)))
}

#[test]
fn revoking_a_replaced_token_cancels_its_approval_even_after_removal() {
    let mut world = approved();
    let first = payment(&world, 2, Some(FIVE), false).fingerprint();
    world.accepts(&collect_again(&world, 2));
    let mut world = world.at(T0 + 290_000);
    world.accepts(&collect_again(&world, 3));
    let mut world = world.at(T0 + 400_000);
    world.events(NODE, Tick.into());
    assert_eq!(world.state.tokens.get(&tok(2)), None);
    let forged = TokenRef::Text(TokenFingerprint { hash: hash(1), ..first });
    for (actor, token) in [(ALICE, forged), (BOB, TokenRef::Text(first))] {
        let unknown = Rejection::NotFound(ResourceKind::Token(()));
        world.rejects("not theirs", actor, RevokeToken(token).into(), unknown);
    }
    for token in [TokenRef::Id(tok(2)), TokenRef::Text(first)] {
        let mut world = world.clone();
        let events = world.events(ALICE, RevokeToken(token).into());
        assert_eq!(events, ["token.revoked", "approval.canceled"]);
        assert!(!consume(&mut world, 3, 1).0);
    }
    assert!(consume(&mut world, 3, 1).0);
}

#[test]
fn one_approval_yields_a_limited_number_of_tokens() {
    let mut world = approved();
    let collected = (2..99).take_while(|n| world.run(&collect_again(&world, *n)).is_ok());
    assert_eq!(collected.count(), 1 + limits::APPROVAL_REPLACEMENTS_MAX);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn one_approval_pays_at_most_once(steps in vec((0u8..7, 2u8..7, 0u8..3), 1..40)) {
        let (mut world, mut winners) = (approved(), std::collections::BTreeSet::new());
        for (kind, n, attempt) in steps {
            match kind {
                0..3 => {
                    let call = logged_refund(json!({ "cents": FIVE }), n);
                    let token = world.service_token(n.into(), 1).with(|it| it.call = call);
                    let _ = world.run(&by_holder(collect(&world, token)));
                }
                3..6 => winners.extend(consume(&mut world, n.into(), attempt).0.then_some((n, attempt))),
                _ => {
                    world.state.clock += 200_000 * u64::from(attempt);
                    world.events(NODE, Tick.into());
                }
            }
        }
        prop_assert!(winners.len() <= 1, "{winners:?}");
    }
}
