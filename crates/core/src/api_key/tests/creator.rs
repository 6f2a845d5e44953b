//! Tests that a key created by another key stays within its creator's environment, permissions and
//! lifetime.

use crate::{agent::*, api_key::*, id::*, limits, testing::world::*, *};

const KIND: ResourceKind = ResourceKind::ApiKey;

/// Returns API key `n` as a caller.
fn api_key(n: u128) -> Actor {
    Actor::ApiKey(key(n))
}

fn live(n: u8) -> CreateApiKey {
    new_key(n, 1, Environment::Live)
}

fn enable(n: u128, enabled: bool) -> Action {
    update_key(n, None, Some(enabled))
}

fn rename(n: u128) -> Action {
    update_key(n, Some("New"), None)
}

fn rotate(n: u128, grace_s: u64) -> Action {
    rotate_key(n, 90 + n as u8, grace_s)
}

/// Whether key `n` authenticates with its original secret and can run commands.
fn works(world: &World, n: u8) -> bool {
    let at = world.state.clock;
    let authenticates = world.state.authenticate_key(&hash(n), at).is_some();
    let revoke = RevokeAgentTokens(agent(1)).into();
    let result = world.state.decide(at, &command(api_key(n.into()), revoke));
    assert_eq!(authenticates, result != Err(Rejection::CallerUnknown), "{result:?}");
    authenticates
}

/// Returns the state in which Alice's key created key 9, which created key 10, which created key
/// 11.
fn with_descendants() -> World {
    let mut world = World::new();
    world.events(ALICE, Action::CreateApiKey(live(9)));
    world.events(api_key(9), Action::CreateApiKey(live(10)));
    world.events(api_key(10), Action::CreateApiKey(live(11)));
    assert!([9, 10, 11].iter().all(|n| works(&world, *n)));
    world
}

#[test]
fn a_key_works_only_while_all_its_ancestors_work() {
    let mut disabled = with_descendants();
    disabled.events(ALICE, enable(9, false));
    assert!([9, 10, 11].iter().all(|n| !works(&disabled, *n)) && works(&disabled, 1));
    disabled.events(ALICE, enable(9, true));
    assert!(
        [9, 10, 11].iter().all(|n| works(&disabled, *n)),
        "an enabled key works again, with all its descendants"
    );

    let mut deleted = with_descendants();
    deleted.events(ALICE, DeleteApiKey(key(10)).into());
    assert!(works(&deleted, 9) && !works(&deleted, 10) && !works(&deleted, 11));
    assert_eq!(deleted.state.api_keys.get(&key(10)), None);
    assert_eq!(deleted.state.api_keys[&key(11)].created_by, Some(Party::ApiKey(key(10))));
    deleted.rejects("the creator is deleted", api_key(11), rename(11), Rejection::CallerUnknown);

    let mut rotated = with_descendants();
    rotated.events(ALICE, rotate(9, 0));
    assert!([10, 11].iter().all(|n| works(&rotated, *n)), "a rotation does not affect descendants");
}

#[test]
fn a_key_expires_no_later_than_its_creator() {
    let mut world = World::new();
    let expiring = |n: u8, expires_at| CreateApiKey { expires_at, ..live(n) };
    world.events(ALICE, Action::CreateApiKey(expiring(9, Some(T0 + 2_000))));
    for expires_at in [T0 + 2_001, crate::rfc3339::LAST_MS] {
        let create = Action::CreateApiKey(expiring(10, Some(expires_at)));
        let result = world.state.decide(T0, &command(api_key(9), create));
        assert_eq!(invalid_field(result), "expires_at", "{expires_at}");
    }
    world.events(api_key(9), Action::CreateApiKey(expiring(10, Some(T0 + 2_000))));
    world.events(api_key(9), Action::CreateApiKey(expiring(11, None)));
    assert_eq!(world.state.api_keys[&key(11)].expires_at, Some(T0 + 2_000), "inherited");
    let again = world.events(api_key(9), Action::CreateApiKey(expiring(11, None)));
    assert_eq!(again, [""; 0]);
    world.events(api_key(11), Action::CreateApiKey(expiring(12, None)));
    let world = world.at(T0 + 2_000);
    assert!([9, 10, 11, 12].iter().all(|n| !works(&world, *n)));
}

#[test]
fn a_test_key_can_create_see_and_change_only_test_keys() {
    let mut world = World::new();
    world.events(ALICE, Action::CreateApiKey(new_key(9, 1, Environment::Test)));
    let live_key = Rejection::forbidden(
        "a test key can only create test keys; use a live key to create this one",
    );
    let not_found = Rejection::NotFound(KIND);
    world.assert_rejected(vec![
        ("creating a live key", ALICE_TEST, Action::CreateApiKey(live(10)), live_key),
        ("renaming a live key", ALICE_TEST, rename(1), not_found.clone()),
        ("disabling a live key", ALICE_TEST, enable(1, false), not_found.clone()),
        ("rotating a live key", ALICE_TEST, rotate(1, 0), not_found.clone()),
        ("deleting a live key", ALICE_TEST, DeleteApiKey(key(1)).into(), not_found),
    ]);
    world.events(ALICE_TEST, Action::CreateApiKey(new_key(10, 1, Environment::Test)));
    world.events(ALICE_TEST, rename(9));
    world.events(ALICE_TEST, DeleteApiKey(key(9)).into());
    let ids = |tenant| -> Vec<ApiKeyId> {
        let (page, total) =
            world.state.api_keys.page_seen_from(tenant, collections::Span::new(0, 10)).ids();
        assert_eq!(page.len() as u64, total);
        page
    };
    assert_eq!(ids(Tenant { environment: Environment::Test, ..ALICE_TENANT }), [key(10), key(2)]);
    assert_eq!(ids(ALICE_TENANT), [key(10), key(4), key(2), key(1)]);
    world.events(ALICE, rename(10));
}

#[test]
fn a_key_cannot_take_over_a_more_powerful_key() {
    let mut world = with_descendants();
    let short = CreateApiKey { expires_at: Some(T0 + 2_000), ..live(12) };
    world.events(ALICE, Action::CreateApiKey(short));
    let cannot_change =
        Rejection::forbidden("an API key cannot modify a key that has permissions it lacks");
    let no_descendant = Rejection::forbidden(
        "an API key can rotate only itself and its descendants (keys it created, directly or \
         indirectly). Nothing was changed. Rotate the key using its own secret, or delete it and \
         create a new one",
    );
    world.assert_rejected(vec![
        ("renaming a key with more permissions", CLERK, rename(9), cannot_change.clone()),
        ("disabling a key with more permissions", CLERK, enable(9, false), cannot_change.clone()),
        ("deleting a key with more permissions", CLERK, DeleteApiKey(key(9)).into(), cannot_change),
        ("rotating a key with more permissions", CLERK, rotate(9, 0), no_descendant.clone()),
        ("rotating the creator", api_key(9), rotate(1, 0), no_descendant.clone()),
        ("rotating an older ancestor", api_key(11), rotate(9, 0), no_descendant.clone()),
        ("rotating a key that works longer", api_key(12), rotate(9, 0), no_descendant),
    ]);
    world.events(api_key(9), rotate(11, 0));
    world.events(api_key(12), rotate(12, 0));
    world.events(CLERK, rotate(4, 0));
    world.events(OPERATOR, rotate(1, 0));
}

#[test]
fn api_key_ancestry_depth_is_limited() {
    let mut world = World::new();
    let mut last = ALICE;
    for n in 20..20 + limits::API_KEY_GENERATIONS_MAX as u8 - 1 {
        world.events(last, Action::CreateApiKey(live(n)));
        assert!(works(&world, n));
        last = api_key(n.into());
    }
    let result = world.run_as(last, Action::CreateApiKey(live(40)));
    assert!(matches!(result, Err(Rejection::Forbidden(_))), "{result:?}");
    world.events(ALICE, enable(1, false));
    let at = world.state.clock;
    let youngest = world.state.authenticate_key(&hash(26), at);
    assert_eq!(youngest, None, "the youngest key stops with its oldest ancestor");
    // No command can create a cycle, but if one exists, its keys fail and the check still
    // terminates.
    let mut circle = with_descendants();
    let first = ApiKey::clone(&circle.state.api_keys[&key(9)]);
    circle
        .state
        .api_keys
        .insert(ApiKey { created_by: Some(Party::ApiKey(key(11))), ..first }.into());
    assert!([9, 10, 11].iter().all(|n| !works(&circle, *n)));
}
