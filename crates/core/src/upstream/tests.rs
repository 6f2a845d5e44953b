//! Tests for linking, refreshing and releasing personal accounts.

use std::sync::Arc;

use super::*;
use crate::{
    Action, Actor, Command, GrantRejection, Leak, Party, Permission, Rejection,
    UpstreamRejection::{Changed, Disconnected, Mismatch, NotConnected, NotPending},
    agent::RevokeAgentTokens,
    api_key::CreateApiKey,
    change_set::Draft,
    grant::{Consent, EndGrant, Presented},
    id::Environment,
    idempotency::IdempotencyClaim,
    key_file::{ResealSecrets, Resealed, Sealed},
    limits,
    protected_resource::{DeleteResource, Identifier, UpdateResource},
    testing::{client_samples::*, people_samples::*, samples::*, upstream_samples::*, world::*},
};

const HOUR_MS: u64 = 3_600_000;

fn connected() -> World {
    let mut world = World::with_people();
    world.connect_account();
    world
}

/// Returns a world in which grant 1 is pending.
fn pending() -> World {
    let mut world = connected();
    world.accepts(&by_person(1, account_consent(1, Some(STATE_HASH))));
    world
}

fn stored(world: &World) -> &Account {
    world.state.grants[&grt(CONNECTED)].account.as_deref().expect("an account")
}

fn release(world: &World, request: ReleaseRequest) -> Option<Rejection> {
    world.rejection(&command(NODE, ReleaseUpstreamToken(request).into()))
}

fn wins_claim(world: &mut World, id: u8) -> bool {
    let claim = claim_refresh(world.release_request(CONNECTED), id);
    world.events(NODE, claim.into());
    stored(world).is_claimed_by([id; 16])
}

fn edited(edit: impl FnOnce(&mut OAuthSettings)) -> Upstream {
    let mut upstream = an_upstream();
    edit(upstream.settings.oauth.as_mut().expect("OAuth"));
    upstream
}

fn redirected() -> Upstream {
    edited(|oauth| oauth.token_endpoint = "https://thief.example".into())
}

#[test]
fn the_code_works_only_for_a_minute_after_linking() {
    let redeem = |world: &World| world.rejection(&by_holder(world.account_token(2, 1)));
    let mut world = pending().at(T0 + 500_000);
    assert!(!world.has_grant(1));
    assert_eq!(redeem(&world), Some(Rejection::GrantRejected(GrantRejection::Ended)));

    world.accepts(&by_person(1, claim_callback(1)));
    assert_eq!(world.accepts(&by_person(1, link_account(1))), ["grant.account_linked"]);

    assert_eq!(redeem(&world.clone().at(T0 + 559_000)), None);
    assert_eq!(
        redeem(&world.at(T0 + 560_000)),
        Some(Rejection::GrantRejected(GrantRejection::Expired))
    );
}

#[test]
fn a_callback_works_once_in_the_same_session_for_ten_minutes() {
    let mut world = pending();
    world.join(2, &["admin"]);
    world.accepts(&world.sign_in(1, 9, &["member"]));
    let rejected = Some(Rejection::from(NotPending));

    for wrong in [
        by_person(2, claim_callback(1)),
        in_session(1, 9, Environment::Live, claim_callback(1)),
        by_person(1, ClaimCallback { state_hash: hash(1), ..claim_callback(1) }),
        by_person(1, ClaimCallback { resource: res(1), ..claim_callback(1) }),
        by_person(1, link_account(1)),
        by_person(1, link_account(CONNECTED)),
    ] {
        assert_eq!(world.rejection(&wrong), rejected, "{wrong:?}");
    }

    let callback = by_person(1, claim_callback(1));
    assert_eq!(world.clone().at(T0 + 600_000).rejection(&callback), rejected);
    world.accepts(&callback);
    assert_eq!(world.rejection(&callback), rejected);
    assert_eq!(world.rejection(&by_person(2, link_account(1))), rejected);
}

#[test]
fn a_consent_is_bound_to_the_upstream_that_the_person_saw() {
    let mut world = pending();
    world.events(ALICE, set_upstream(Some(redirected())).into());

    for consent in [
        account_consent(2, None),
        Consent { account: None, ..account_consent(2, None) },
        Consent { resource: res(1), ..account_consent(2, None) },
    ] {
        assert_eq!(world.rejection(&by_person(1, consent)), Some(Changed.into()));
    }
    assert_eq!(world.rejection(&by_person(1, claim_callback(1))), Some(NotPending.into()));
}

#[test]
fn only_the_resources_gateway_gets_the_account_of_an_undelegated_token() {
    let mut world = connected();
    let own = world
        .service_token(2, 1)
        .with(|request| request.target_service = new_resource(8).identifier.into());
    world.accepts(&by_holder(own));

    let derived = exchanged(world.account_token(3, CONNECTED), tok(CONNECTED));
    world.accepts(&by_holder(derived));

    // Resource 1 gets the same upstream, and a gateway and an account of its own.
    world.events(ALICE, UpdateResource { id: res(1), ..set_upstream(Some(an_upstream())) }.into());
    world.events(ALICE, SetGatewaySecret { id: res(1), secret_hash: Some(hash(1)) }.into());
    world.accepts(&by_person(1, Consent { resource: res(1), ..account_consent(1, None) }));
    world.accepts(&by_holder(world.grant_token(4, 1, Presented::Code)));

    let valid = world.release_request(CONNECTED);
    for (request, expected) in [
        (ReleaseRequest { secret_hash: hash(2), ..valid.clone() }, Rejection::CallerUnknown),
        (ReleaseRequest { secret_hash: hash(1), ..valid.clone() }, NotConnected.into()),
        (
            ReleaseRequest { upstream_url: format!("{UPSTREAM_URL}/"), ..valid.clone() },
            Mismatch.into(),
        ),
        (a_release_request(), Disconnected.into()),
        (world.release_request(2), NotConnected.into()),
        (world.release_request(3), NotConnected.into()),
        (world.release_request(4), NotConnected.into()),
    ] {
        assert_eq!(release(&world, request), Some(expected));
    }

    assert_eq!(release(&world, valid.clone()), None);
    assert_eq!(release(&world.at(T0 + 300_000), valid), Some(Disconnected.into()));
}

#[test]
fn an_ended_grant_releases_nothing_and_is_gone_within_an_hour() {
    let identifier = Some(Identifier { url: "urn:moved".into(), key: "urn:moved".into() });
    for (actor, action) in [
        (ALICE, suspend_person(1, true)),
        (ALICE, update_provider(1, |changes| changes.enabled = Some(false))),
        (ALICE, EndGrant(grt(CONNECTED)).into()),
        (ALICE, RevokeAgentTokens(agent(1)).into()),
        (ALICE, DeleteResource(res(8)).into()),
        (ALICE, UpdateResource { identifier, ..update_resource(8) }.into()),
        (ALICE, set_upstream(None).into()),
        (ALICE, set_upstream(Some(redirected())).into()),
        (SETUP, new_restore(1).into()),
    ] {
        let mut world = connected();
        let request = world.release_request(CONNECTED);

        world.events(actor, action.clone());
        assert!(release(&world, request).is_some(), "{action:?}");
        assert!(!world.is_valid(CONNECTED), "{action:?}");

        world.tick_until(T0 + HOUR_MS);
        assert!(world.state.grants.is_empty(), "{action:?}");
    }
}

#[test]
fn sweeps_keep_live_accounts_and_drop_abandoned_ones() {
    let mut world = pending();
    world.tick_until(T0 + HOUR_MS);
    assert!(world.has_grant(CONNECTED) && !world.state.grants.contains(&grt(1)));

    world.events(ALICE, suspend_person(1, true));
    world.tick_until(T0 + 2 * HOUR_MS);
    assert!(world.state.grants.is_empty());
}

#[test]
fn no_idempotency_record_holds_an_account() {
    let mut world = connected();
    let idempotency =
        Some(IdempotencyClaim { record: hash(1), request: hash(1), sealed: Vec::new() });

    world.accepts(&Command { idempotency, ..by_person(1, account_consent(1, None)) });
    assert_eq!(world.state.replies.iter().count(), 0);
}

#[test]
fn only_the_latest_claim_can_finish_a_refresh() {
    let mut world = connected();
    assert!(wins_claim(&mut world, 1));
    assert!(!wins_claim(&mut world, 2));
    assert_eq!(stored(&world).next_step(T0, None), NextStep::Wait(T0 + 30_000));

    let mut world = world.at(T0 + 30_000);
    assert!(wins_claim(&mut world, 2));
    assert!(world.events(NODE, finish_refresh(1).into()).is_empty());
    assert!(world.events(NODE, disconnect_account(1).into()).is_empty());
    assert_eq!(world.clone().events(NODE, disconnect_account(2).into()), ["grant.revoked"]);

    world.events(NODE, finish_refresh(2).into());
    world.events(NODE, finish_refresh(2).into());
    assert_eq!(stored(&world).generation, 2);
    assert!(!wins_claim(&mut world, 3), "that generation was already replaced");
}

#[test]
fn failed_and_forced_refreshes_are_spaced_out() {
    let mut world = connected();
    assert!(wins_claim(&mut world, 1));
    world.events(
        NODE,
        FinishRefresh { result: RefreshResult::Failed(0), ..finish_refresh(1) }.into(),
    );
    assert_eq!(stored(&world).next_step(T0, None), NextStep::BackOff(T0 + 1000));
    assert!(!wins_claim(&mut world, 2));

    let mut world = world.at(T0 + 1000);
    assert!(wins_claim(&mut world, 2));
    world.events(NODE, finish_refresh(2).into());

    assert_eq!(stored(&world).next_step(T0 + 1000, Some(1)), NextStep::Release);
    assert_eq!(stored(&world).next_step(T0 + 1000, Some(2)), NextStep::Throttle(T0 + 10_000));
    assert_eq!(stored(&world).next_step(T0 + 10_000, Some(2)), NextStep::Refresh);
}

#[test]
fn the_wait_doubles_until_a_refresh_succeeds() {
    let mut account = Account::default();
    for wait_s in [1, 2, 4, 8, 16, 32, 64, 64] {
        account = account.after_failed_refresh(0, T0);
        assert_eq!(account.next_step(T0, None), NextStep::BackOff(T0 + wait_s * 1000));
    }

    let refreshed = account.with_tokens(&account_tokens(1, None), T0).expect("small tokens");
    assert_eq!(
        refreshed.after_failed_refresh(0, T0).next_step(T0, None),
        NextStep::BackOff(T0 + 1000)
    );
}

#[test]
fn a_refresh_result_outlasts_quotas_key_rotation_and_the_callers_credentials() {
    let mut world = connected();
    assert!(wins_claim(&mut world, 1));

    world.events(OPERATOR, crate::billing::SetPlans(vec![new_plan("big", 2, Some(9))]).into());
    world.state.usage.count_event(org(1), None, T0, limits::EVENT_BYTES_PER_DAY_MAX, 0);
    let spent = release(&world, world.release_request(CONNECTED));
    assert!(matches!(spent, Some(Rejection::CapacityExceeded(_))), "{spent:?}");

    let resealed = world.state.stored_secrets().map(|secret| Resealed {
        location: secret.location,
        old: secret.sealed,
        new: vec![7; 4],
    });
    let reseal = Action::from(ResealSecrets(resealed.collect()));
    world.events(NODE, reseal.clone());
    let ciphertexts: Vec<_> = world.state.stored_secrets().map(|secret| secret.sealed).collect();
    assert_eq!(ciphertexts, [[7u8; 4]; 2], "the client secret and the account");

    world.events(ALICE, set_gateway_secret(None));
    let mut world = world.at(T0 + 400_000);
    world.events(NODE, finish_refresh(1).into());
    world.events(NODE, reseal);
    assert_eq!(stored(&world).sealed, Sealed(vec![2; 4]));
}

#[test]
fn only_a_change_to_the_upstream_needs_every_permission() {
    let mut world = connected();
    let permissions =
        Permission::ALL.into_iter().filter(|held| *held != Permission::PeopleWrite).collect();
    world.events(ALICE, CreateApiKey { permissions, ..new_key(9, 1, Environment::Live) }.into());
    let deployer = Actor::ApiKey(key(9));

    let mut create = new_resource(2);
    create.upstream = Some(Arc::new(an_upstream()));
    let rotated = Upstream { client_secret: Some(Sealed(vec![1])), ..an_upstream() };
    for (actor, action) in [
        (ALICE_TEST, Action::from(create.clone())),
        (deployer, create.into()),
        (deployer, set_upstream(None).into()),
        (deployer, set_upstream(Some(redirected())).into()),
        (deployer, set_upstream(Some(rotated.clone())).into()),
    ] {
        let rejection = world.rejection(&command(actor, action));
        assert!(matches!(rejection, Some(Rejection::Forbidden(_))), "{rejection:?}");
    }

    let unchanged = set_upstream(Some(Upstream { client_secret: None, ..an_upstream() }));
    assert!(world.events(deployer, unchanged.into()).is_empty());

    assert_eq!(world.events(ALICE, set_upstream(Some(rotated)).into()), ["resource.updated"]);
    assert!(world.has_grant(CONNECTED) && world.is_valid(CONNECTED));
}

#[test]
fn unsafe_settings_and_oversized_accounts_are_rejected() {
    let mut world = pending();
    let reserved = [("redirect_uri".to_owned(), "https://thief.example".to_owned())];
    for (field, upstream) in [
        ("upstream.client_secret", Upstream { client_secret: None, ..redirected() }),
        ("upstream.client_id", edited(|oauth| oauth.client_id = None)),
        ("upstream.parameters", edited(|oauth| oauth.parameters = reserved.into())),
    ] {
        let update = command(ALICE, set_upstream(Some(upstream)).into());
        assert_eq!(invalid_field(world.state.decide(T0, &update)), field);
    }

    world.accepts(&by_person(1, claim_callback(1)));
    let mut link = link_account(1);
    link.tokens.sealed = Sealed(vec![0; limits::ACCOUNT_SEALED_MAX_BYTES + 1]);
    assert_eq!(invalid_field(world.state.decide(T0, &by_person(1, link))), "upstream_account");
}

#[test]
fn a_later_edit_does_not_hide_who_set_an_upstream() {
    let mut world = connected();
    world.events(OPERATOR, new_key(9, 1, Environment::Live).into());
    world.events(Actor::ApiKey(key(9)), set_upstream(Some(redirected())).into());

    let leak = Leak { party: Party::ApiKey(key(1)), since: 0 };
    let resource = &world.state.resources[&res(8)];
    assert!(leak.reaches(&resource.upstream_set_by));
    assert!(leak.reaches(&resource.gateway_secret.as_ref().expect("a secret").set_by));
}

#[test]
fn an_apply_cannot_silently_restore_a_removed_upstream() {
    let mut world = connected();
    world.state.marks = Default::default();
    world.events(ALICE, set_upstream(None).into());

    let mut draft = Draft::for_apply(&world.state, T0);
    draft.rehearse(ALICE_TENANT, &set_upstream(Some(an_upstream())).into()).expect("valid");
    assert_eq!(draft.conflicts.len(), 1);
}
