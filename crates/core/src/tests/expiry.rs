//! Tests for ticks, which remove expired records.

use std::sync::Arc;

use super::golden_policy::an_approval;
use crate::{
    api_key::*,
    approval::*,
    grant::*,
    id::*,
    identity_provider::*,
    limits,
    signing_key::*,
    testing::{people_samples::*, world::*},
    token::*,
    *,
};

const MARGIN_MS: Millis = limits::EXPIRY_MARGIN_S * 1000;

/// Runs a tick at `at`, and returns the number of its events.
fn tick(world: &mut World, at: Millis) -> usize {
    let is_due = world.state.is_tick_due(at);
    world.state.clock = at;
    let events = world.events(NODE, Tick.into());
    assert!(events.iter().all(|name| *name == "-"), "a tick has no audited events");
    assert_eq!(is_due, !events.is_empty(), "a tick is due exactly if it has events");
    events.len()
}

#[test]
fn an_expired_token_is_removed_from_its_list_and_its_record_after_a_margin() {
    let mut world = World::new();
    let end = (S0 + 300) * 1000;
    let listed = |world: &World| world.tokens(None, 0, 9).1;
    assert_eq!(tick(&mut world, end - 1), 0);
    assert_eq!((tick(&mut world, end), listed(&world), world.state.tokens.len()), (1, 0, 1));
    // The record keeps a revocation for the whole margin.
    assert_eq!(tick(&mut world, end + MARGIN_MS - 1), 0);
    assert_eq!(tick(&mut world, end + MARGIN_MS), 1);
    assert!(world.state.tokens.is_empty());
    assert_eq!(world.state.tokens.counts.get(&ALICE_TENANT), 0);
    assert_eq!(tick(&mut world, end + MARGIN_MS), 0);
}

#[test]
fn a_revoked_token_is_remembered_until_after_its_expiry() {
    let mut world = World::new();
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(1))).into());
    let end = (S0 + 300) * 1000;
    tick(&mut world, end + MARGIN_MS - 1);
    assert_eq!(world.state.tokens.revoked_at.len(), 1);
    tick(&mut world, end + MARGIN_MS);
    assert!(world.state.tokens.revoked_at.is_empty() && world.state.tokens.is_empty());
}

#[test]
fn a_tick_removes_a_limited_number_of_records() {
    const MOST: usize = limits::PRUNE_BATCH_MAX;
    let mut world = World::new();
    for n in 2..=MOST as u128 + 5 {
        world.events(ALICE, Action::IssueToken(new_token(n, 1, S0, 10)));
    }
    world.events(NODE, RetireSigningKey(sig(1)).into());
    let at = (S0 + 1_000) * 1000;
    let all = MOST + 5;
    assert_eq!(tick(&mut world, at), MOST);
    assert_eq!(tick(&mut world, at), MOST);
    // A key's tokens are removed before the key.
    assert!(world.state.signing_keys.by_id(sig(1)).is_some());
    assert_eq!(tick(&mut world, at), 2 * (all - MOST) + 1);
    assert!(world.state.signing_keys.by_id(sig(1)).is_none() && world.state.tokens.is_empty());
    assert_eq!(tick(&mut world, at), 0);
}

/// An approval has up to 64 scopes, so removing one takes as long as removing many tokens.
#[test]
fn a_tick_removes_fewer_large_records() {
    let mut world = World::new();
    let most = limits::PRUNE_BATCH_LARGE_MAX;
    for n in 0..=most as u128 {
        let (id, status) = (ApprovalId::from_ulid(n), ApprovalStatus::Pending);
        let due = Approval { id, status, expires_at: T0, ..an_approval() };
        world.state.approvals.insert(Arc::new(due));
    }
    assert_eq!((tick(&mut world, T0), tick(&mut world, T0), tick(&mut world, T0)), (most, 1, 0));
    let open = world
        .state
        .approvals
        .page(&[(ALICE_TENANT, ApprovalStatus::Pending)], collections::Span::new(0, 1))
        .ids();
    assert_eq!(open.1, 0);
}

#[test]
fn retired_signing_key_is_removed_and_a_revoked_one_is_not() {
    let mut world = World::new();
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    world.events(NODE, RetireSigningKey(sig(1)).into());
    world.events(OPERATOR, RevokeSigningKey(sig(2)).into());
    tick(&mut world, (S0 + 300) * 1000 + MARGIN_MS);
    assert!(world.state.signing_keys.by_id(sig(1)).is_some());
    tick(&mut world, (S0 + 301) * 1000 + MARGIN_MS);
    assert!(world.state.signing_keys.by_id(sig(1)).is_none());
    tick(&mut world, u64::MAX);
    assert!(world.state.signing_keys.by_id(sig(2)).is_some());
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(3)));
    let number = world.state.signing_keys.by_id(sig(3)).map(|key| key.number);
    assert_eq!(number, Some(2), "numbers are never reused");
}

#[test]
fn old_secrets_are_removed_after_their_grace_period() {
    let mut world = World::new();
    world.events(BOB, rotate_key(3, 50, 100));
    let memory_ms = limits::RETIRED_SECRET_MEMORY_S * 1000;
    assert_eq!(tick(&mut world, T0 + memory_ms - 1), 0);
    assert_eq!(tick(&mut world, T0 + memory_ms), 1);
    assert_eq!(world.state.retired_secrets, RetiredSecrets::default());
    assert_eq!(tick(&mut world, T0 + 99_999), 0);
    assert_eq!(tick(&mut world, T0 + 100_000), 1);
    assert_eq!(world.state.api_keys[&key(3)].previous, None);
    assert!(world.state.api_keys.by_secret(&hash(3)).is_none());
    assert!(world.state.api_keys.by_secret(&hash(50)).is_some());
}

#[test]
fn session_is_removed_on_expiry_and_a_grant_after_its_last_token() {
    let mut world = World::with_people();
    world.accepts(&by_person(1, new_consent(1)));
    world.accepts(&by_person(1, new_consent(2)));
    world.accepts(&by_holder(world.grant_token(2, 2, Presented::Code)));
    let (code_end, session_end, grant_end) = (T0 + 60_000, T0 + 43_200_000, T0 + 86_400_000);
    for (at, sessions, grants) in [
        (code_end + 2 * MARGIN_MS - 1, 1, 2),
        (code_end + 2 * MARGIN_MS, 1, 1),
        (session_end - 1, 1, 1),
        (session_end, 0, 1),
        (grant_end + 2 * MARGIN_MS - 1, 0, 1),
        (grant_end + 2 * MARGIN_MS, 0, 0),
    ] {
        tick(&mut world, at);
        assert_eq!(
            (world.state.sessions.len(), world.state.grants.len()),
            (sessions, grants),
            "{at}"
        );
    }
    assert_eq!(world.state.grants, Grants::default());
}

#[test]
fn ticks_remove_the_scim_users_of_a_deleted_provider() {
    let (mut world, most) = (World::with_people(), limits::PRUNE_BATCH_LARGE_MAX);
    for n in 0..=most as u128 {
        world.accepts(&by_provider(new_scim_user(n)));
    }
    assert_eq!(tick(&mut world, T0), 0);
    world.events(ALICE, DeleteIdentityProvider(idp(1)).into());
    let taken = Rejection::IdTaken(ResourceKind::IdentityProvider);
    world.rejects("the users would return", ALICE, new_provider(1).into(), taken);
    assert_eq!([(); 3].map(|()| tick(&mut world, T0)), [most, 1, 0]);
    assert_eq!(world.state.scim_users, scim_user::ScimUsers::default());
}
