//! Identity provider and role mapping tests.

use crate::{
    grant::*,
    identity_provider::*,
    testing::{client_samples::*, people_samples::*, world::*},
    *,
};

const KIND: ResourceKind = ResourceKind::IdentityProvider;

/// Returns a world in which person 1 has a session, a grant with token 2, and token 3 from an
/// ID-JAG.
fn world() -> World {
    let mut world = World::with_people();
    world.accepts(&by_person(1, new_consent(1)));
    world.accepts(&by_holder(world.grant_token(2, 1, Presented::Code)));
    world.accepts(&by_holder(world.asserted_token(3, 1)));
    world
}

fn rights(world: &World) -> [bool; 4] {
    [world.has_session(1), world.has_grant(1), world.is_valid(2), world.is_valid(3)]
}

#[test]
fn removing_the_last_role_revokes_all_access_even_if_undone() {
    let map = |roles: &[Role]| update_provider(1, |it| it.role_mappings = Some(mappings(roles)));
    let enable = |enabled| update_provider(1, |it| it.enabled = Some(enabled));
    let default = update_provider(1, |it| it.default_role = Some(Some(Role::Member)));
    for (change, undo) in
        [(enable(false), enable(true)), (map(&[]), map(&Role::ALL)), (map(&[]), default)]
    {
        let mut world = world();
        assert_eq!(rights(&world), [true; 4]);
        assert_eq!(world.events(ALICE, change), ["identity_provider.updated"]);
        assert_eq!(rights(&world), [false; 4]);
        world.events(ALICE, undo);
        assert_eq!(rights(&world), [false; 4]);
        world.accepts(&world.sign_in(1, 2, &["member"]));
        assert_eq!((rights(&world), world.has_session(2)), ([false; 4], true));
    }
}

#[test]
fn deleting_a_provider_revokes_all_access_even_if_recreated() {
    let mut world = world();
    world.events(ALICE, assign_roles(1, &[Role::Admin]));
    assert_eq!(
        world.events(ALICE, DeleteIdentityProvider(idp(1)).into()),
        ["identity_provider.deleted"]
    );
    world.events(ALICE, CreateIdentityProvider { id: idp(2), ..new_provider(1) }.into());
    assert_eq!((rights(&world), world.is_valid(1)), ([false; 4], true));
    assert_eq!(command(ALICE, new_provider(1).into()).repeat(), RetryEffect::RestoresAccess);
}

#[test]
fn change_that_leaves_a_role_revokes_nothing_and_applies_immediately() {
    let mut world = world();
    let create = by_person(1, new_agent(9));
    let give = |role| {
        update_provider(1, |it| it.role_mappings = Some([("member".into(), [role].into())].into()))
    };
    world.events(ALICE, update_provider(1, |it| it.name = Some("x".into())));
    world.events(ALICE, give(Role::Admin));
    assert_eq!(world.rejection(&create), None);
    world.events(ALICE, give(Role::Auditor));
    assert!(matches!(world.rejection(&create), Some(Rejection::Forbidden(_))));
    world.events(ALICE, assign_roles(1, &[Role::Member]));
    world.events(ALICE, update_provider(1, |it| it.role_mappings = Some(mappings(&[]))));
    assert_eq!(rights(&world), [true; 4]);
}

#[test]
fn token_checked_against_an_older_revision_is_rejected() {
    let mut world = world();
    let (sign_in, admit) = (world.sign_in(1, 2, &["member"]), world.admit(1));
    let token = by_holder(world.asserted_token(4, 1));
    world.events(ALICE, update_provider(1, |it| it.keys = Some(vec![named_key(1)])));
    let changed = Some(Rejection::PersonRejected(PersonRejection::ProviderChanged));
    assert_eq!([world.rejection(&sign_in), world.rejection(&admit)], [changed.clone(), changed]);
    assert_eq!(world.rejection(&token), Some(Rejection::ProofRejected));
}

#[test]
fn providers_are_limited_unique_by_issuer_and_private_to_the_organization() {
    let mut world = World::with_people();
    let same_issuer = || CreateIdentityProvider { id: idp(50), ..new_provider(1) }.into();
    world.assert_rejected(vec![
        ("same issuer", ALICE, same_issuer(), Rejection::Exists(KIND)),
        ("same id", BOB, new_provider(1).into(), Rejection::IdTaken(KIND)),
        ("change", BOB, update_provider(1, |_| ()), Rejection::NotFound(KIND)),
        ("delete", BOB, DeleteIdentityProvider(idp(1)).into(), Rejection::NotFound(KIND)),
        (
            "SCIM",
            BOB,
            SetScimSecret { id: idp(1), secret_hash: None }.into(),
            Rejection::NotFound(KIND),
        ),
    ]);
    for n in 2..=10 {
        world.events(ALICE, new_provider(n).into());
    }
    assert!(matches!(world.run_as(ALICE, new_provider(11).into()), Err(Rejection::TooMany(_))));
    world.events(BOB, same_issuer());
}

#[test]
fn invalid_settings_are_rejected() {
    let world = World::with_people();
    let many = || (0..=limits::GROUPS_MAX).map(|n| n.to_string());
    for (field, change) in [
        ("name", update_provider(1, |it| it.name = Some(String::new()))),
        ("client_id", update_provider(1, |it| it.client_id = Some(Some(String::new())))),
        (
            "client_secret",
            update_provider(1, |it| it.sealed_client_secret = Some(Some(vec![0; 2_049]))),
        ),
        ("groups_claim", update_provider(1, |it| it.groups_claim = Some(String::new()))),
        ("groups", update_provider(1, |it| it.groups = Some(many().collect()))),
        (
            "role_mappings",
            update_provider(1, |it| it.role_mappings = Some([("a".into(), Roles::new())].into())),
        ),
        ("jwks", update_provider(1, |it| it.keys = Some(vec![named_key(1); 21]))),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, change))), field);
    }
}
