//! API key tests.

mod creator;
mod orphans;

use crate::{api_key::*, id::*, limits, reply::*, rfc3339, testing::world::*, *};

const KIND: ResourceKind = ResourceKind::ApiKey;

#[test]
fn an_api_key_authenticates_while_it_exists_is_enabled_and_has_not_expired() {
    let mut world = World::new();
    let new = CreateApiKey { expires_at: Some(T0 + 10), ..new_key(9, 1, Environment::Live) };
    assert_eq!(world.events(ALICE, Action::CreateApiKey(new.clone())), ["api_key.created"]);
    assert!(world.events(ALICE, Action::CreateApiKey(new)).is_empty());
    let authenticates = |world: &World, at| {
        world.state.authenticate_key(&hash(9), at).is_some_and(|found| found.id == key(9))
    };
    assert!(authenticates(&world, T0 + 9) && !authenticates(&world, T0 + 10));
    assert_eq!(world.events(ALICE, update_key(9, Some("Key 9"), Some(true))), [""; 0]);
    assert_eq!(world.events(ALICE, update_key(9, Some("N"), Some(false))), ["api_key.updated"]);
    assert!(!authenticates(&world, T0));
    assert_eq!(world.events(ALICE, update_key(9, None, Some(true))), ["api_key.updated"]);
    assert!(authenticates(&world, T0));
    assert_eq!(
        world.run_as(ALICE, DeleteApiKey(key(9)).into()),
        Ok((Outcome::Deleted(Deleted), vec!["api_key.deleted"]))
    );
    assert!(!authenticates(&world, T0));
}

#[test]
fn the_old_secret_of_a_rotated_key_authenticates_only_in_the_grace_period() {
    let mut world = World::new();
    assert_eq!(world.events(BOB, rotate_key(3, 50, 10)), ["api_key.rotated"]);
    assert!(world.events(BOB, rotate_key(3, 50, 10)).is_empty(), "the same rotation again");
    let authenticates =
        |world: &World, secret, at| world.state.authenticate_key(&hash(secret), at).is_some();
    assert!(authenticates(&world, 3, T0 + 9_999) && !authenticates(&world, 3, T0 + 10_000));
    assert!(authenticates(&world, 50, T0 + 10_000));
    assert_eq!(world.events(BOB, rotate_key(3, 51, 0)), ["api_key.rotated"]);
    assert!(!authenticates(&world, 3, T0) && !authenticates(&world, 50, T0));
    assert!(authenticates(&world, 51, T0));
    let old = [3, 50].map(hash);
    assert!(old.iter().all(|old| world.state.api_keys.by_secret(old).is_none()), "forgotten");
}

#[test]
fn a_late_command_cannot_restore_a_secret() {
    let taken = Rejection::IdTaken(KIND);
    let mut world = World::new();
    world.events(OPERATOR, rotate_key(3, 50, 0));
    world.events(OPERATOR, rotate_key(3, 51, 0));
    world.events(OPERATOR, DeleteApiKey(key(2)).into());
    world.assert_rejected(vec![
        ("an older rotation", OPERATOR, rotate_key(3, 50, 0), taken.clone()),
        (
            "the creation of a deleted key",
            OPERATOR,
            Action::CreateApiKey(new_key(2, 1, Environment::Test)),
            taken,
        ),
    ]);
}

#[test]
fn invalid_api_key_commands_are_rejected() {
    let world = World::new();
    let live = |n| new_key(n, 1, Environment::Live);
    let create = Action::CreateApiKey;
    let taken = Rejection::IdTaken(KIND);
    let unknown = Rejection::NotFound(KIND);
    let no_org = Rejection::NotFound(ResourceKind::Organization);
    let cannot_grant =
        Rejection::forbidden("an API key cannot grant permissions that it does not hold");
    world.assert_rejected(vec![
        (
            "unknown organization",
            OPERATOR,
            create(new_key(9, 9, Environment::Live)),
            no_org.clone(),
        ),
        ("another organization", BOB, create(live(9)), no_org),
        (
            "same id, another secret",
            ALICE,
            create(CreateApiKey { secret_hash: hash(77), ..live(1) }),
            taken.clone(),
        ),
        (
            "same id, other permissions",
            ALICE,
            create(CreateApiKey { permissions: Permissions::default(), ..live(1) }),
            taken.clone(),
        ),
        (
            "same id, another environment",
            ALICE,
            create(new_key(1, 1, Environment::Test)),
            taken.clone(),
        ),
        (
            "the secret of another key",
            ALICE,
            create(CreateApiKey { secret_hash: hash(3), ..live(9) }),
            taken.clone(),
        ),
        ("permissions that the creator does not hold", CLERK, create(live(9)), cannot_grant),
        ("rotating to the secret of another key", ALICE, rotate_key(1, 3, 0), taken),
        (
            "updating another organization's key",
            BOB,
            update_key(1, Some("N"), None),
            unknown.clone(),
        ),
        ("rotating another organization's key", BOB, rotate_key(1, 50, 0), unknown.clone()),
        ("deleting another organization's key", BOB, DeleteApiKey(key(1)).into(), unknown.clone()),
        ("deleting an unknown key", OPERATOR, DeleteApiKey(key(99)).into(), unknown),
    ]);
    let long = "x".repeat(limits::NAME_MAX_CHARS + 1);
    for (field, action) in [
        ("name", create(CreateApiKey { name: String::new(), ..live(9) })),
        ("name", update_key(1, Some(&long), None)),
        ("last_four", create(CreateApiKey { last_four: "a\u{7f}cd".into(), ..live(9) })),
        ("expires_at", create(CreateApiKey { expires_at: Some(T0), ..live(9) })),
        ("expires_at", create(CreateApiKey { expires_at: Some(rfc3339::LAST_MS + 1), ..live(9) })),
        ("grace_seconds", rotate_key(1, 50, limits::ROTATION_GRACE_MAX_S + 1)),
        ("grace_seconds", rotate_key(1, 50, u64::MAX)),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, action))), field);
    }
}

#[test]
fn an_api_key_cannot_enable_a_key_with_more_permissions() {
    let mut world = World::new();
    world.events(ALICE, update_key(2, None, Some(false)));
    let result = world.run_as(CLERK, update_key(2, None, Some(true)));
    assert!(matches!(result, Err(Rejection::Forbidden(_))), "{result:?}");
}

#[test]
fn api_keys_per_organization_are_limited() {
    let mut world = World::new();
    let free = limits::API_KEYS_PER_ORGANIZATION_MAX - 3;
    for n in 0..free + limits::API_KEYS_OPERATOR_RESERVE {
        let mut new = new_key(0, 1, Environment::Live);
        new.id = key(1000 + n as u128);
        new.secret_hash[..8].copy_from_slice(&(1000 + n as u64).to_be_bytes());
        if n >= free {
            let result = world.run_as(ALICE, new.clone().into());
            assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
        }
        world.events(OPERATOR, Action::CreateApiKey(new));
    }
    let one_more = Action::CreateApiKey(new_key(9, 1, Environment::Live));
    let result = world.run_as(OPERATOR, one_more);
    assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
    assert_eq!(
        world.state.api_keys.page_seen_from(ALICE_TENANT, collections::Span::new(0, 1)).ids().1,
        1016
    );
}

#[test]
fn last_used_time_is_monotonic_and_not_audited() {
    let mut world = World::new();
    let touch = |uses: &[(u128, Millis)]| {
        TouchApiKeys(uses.iter().map(|(n, at)| (key(*n), *at)).collect()).into()
    };
    assert_eq!(world.events(NODE, touch(&[(1, T0 - 5), (99, T0), (3, u64::MAX)])), ["-", "-"]);
    assert!(world.events(NODE, touch(&[(1, T0 - 6)])).is_empty());
    assert_eq!(world.state.api_keys[&key(1)].last_used_at, Some(T0 - 5));
    assert_eq!(world.state.api_keys[&key(3)].last_used_at, Some(T0), "never in the future");
}

#[test]
fn api_keys_of_an_organization_are_listed_newest_first() {
    let world = World::new();
    let ids = |offset, limit| -> Vec<ApiKeyId> {
        world
            .state
            .api_keys
            .page_seen_from(ALICE_TENANT, collections::Span::new(offset, limit))
            .ids()
            .0
    };
    assert_eq!(ids(0, 10), [key(4), key(2), key(1)]);
    assert_eq!(ids(1, 1), [key(2)]);
    assert_eq!(
        world.state.api_keys.page_seen_from(ALICE_TENANT, collections::Span::new(0, 1)).ids().1,
        3
    );
}

#[test]
fn rotating_an_adopted_key_gives_no_permission_that_the_caller_lacks() {
    let listed = Permissions::from_iter(Permission::ALL);
    let no_billing = Permissions::all().without(Permission::BillingWrite);
    for (version, held, adopted, is_allowed) in [
        (Version(2), listed, Permissions::all(), false),
        (Version(2), no_billing, listed, false),
        (Version(2), listed, listed, true),
        (Version(2), Permissions::all(), Permissions::all(), true),
        (Version::FIRST, listed, Permissions::all(), true),
    ] {
        let mut world = World::with_people();
        world.state.version = version;
        world.join(2, &["admin"]);
        let live =
            |n, permissions| CreateApiKey { permissions, ..new_key(n, 1, Environment::Live) };
        world.accepts(&testing::people_samples::by_person(2, live(7, adopted)));
        world.events(ALICE, AdoptApiKey(key(7)).into());
        world.events(ALICE, live(8, held).into());

        let rotation = world.run_as(Actor::ApiKey(key(8)), rotate_key(7, 50, 0));
        assert_eq!(rotation.is_ok(), is_allowed, "{version:?} {held:?} {adopted:?}");
    }
}
