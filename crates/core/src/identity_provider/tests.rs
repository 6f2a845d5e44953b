//! Tests of identity providers, and of the roles that they give.

use crate::{
    grant::*,
    identity_provider::*,
    testing::{client_samples::*, people_samples::*, world::*},
    *,
};

const KIND: ResourceKind = ResourceKind::IdentityProvider(());

/// Returns a world in which person 1 has a session, a grant with token 2, and token 3 from an ID-JAG.
fn world() -> World {
    let mut world = World::with_people();
    world.accepts(&by_person(1, new_consent(1)));
    world.accepts(&by_holder(world.grant_token(2, 1, Presented::Code(()))));
    world.accepts(&by_holder(world.asserted_token(3, 1)));
    world
}

fn rights(world: &World) -> [bool; 4] {
    [world.has_session(1), world.has_grant(1), world.is_valid(2), world.is_valid(3)]
}

#[test]
fn a_change_that_takes_the_last_role_away_ends_all_rights_and_undoing_it_revives_none() {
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
fn deleting_a_provider_ends_all_rights_and_another_one_with_its_issuer_revives_none() {
    let mut world = world();
    world.events(ALICE, assign_roles(1, &[Role::Admin]));
    assert_eq!(
        world.events(ALICE, DeleteIdentityProvider(idp(1)).into()),
        ["identity_provider.deleted"]
    );
    world.events(ALICE, CreateIdentityProvider { id: idp(2), ..new_provider(1) }.into());
    assert_eq!((rights(&world), world.is_valid(1)), ([false; 4], true));
    assert_eq!(command(ALICE, new_provider(1).into()).repeat(), Repeat::RestoresRight);
}

#[test]
fn a_change_that_leaves_a_role_ends_nothing_and_changes_the_permissions_at_once() {
    let mut world = world();
    let create = by_person(1, new_agent(9));
    let give = |role| {
        update_provider(1, |it| it.role_mappings = Some([("member".into(), [role].into())].into()))
    };
    world.events(ALICE, update_provider(1, |it| it.name = Some("x".into())));
    world.events(ALICE, give(Role::Admin));
    assert_eq!(world.refusal(&create), None);
    world.events(ALICE, give(Role::Auditor));
    assert!(matches!(world.refusal(&create), Some(Refusal::Forbidden(_))));
    world.events(ALICE, assign_roles(1, &[Role::Member]));
    world.events(ALICE, update_provider(1, |it| it.role_mappings = Some(mappings(&[]))));
    assert_eq!(rights(&world), [true; 4]);
}

#[test]
fn a_token_that_was_checked_against_an_older_provider_is_refused() {
    let mut world = world();
    let (sign_in, admit) = (world.sign_in(1, 2, &["member"]), world.admit(1));
    let token = by_holder(world.asserted_token(4, 1));
    world.events(ALICE, update_provider(1, |it| it.keys = Some(vec![named_key(1)])));
    let changed = Some(Refusal::PersonRefused(PersonRefusal::ProviderChanged));
    assert_eq!([world.refusal(&sign_in), world.refusal(&admit)], [changed.clone(), changed]);
    assert_eq!(world.refusal(&token), Some(Refusal::ProofRefused(())));
}

#[test]
fn an_organization_has_ten_providers_with_different_issuers_and_no_other_one_sees_them() {
    let mut world = World::with_people();
    let same_issuer = || CreateIdentityProvider { id: idp(50), ..new_provider(1) }.into();
    world.assert_refused(vec![
        ("same issuer", ALICE, same_issuer(), Refusal::Exists(KIND)),
        ("same id", BOB, new_provider(1).into(), Refusal::IdTaken(KIND)),
        ("change", BOB, update_provider(1, |_| ()), Refusal::NotFound(KIND)),
        ("delete", BOB, DeleteIdentityProvider(idp(1)).into(), Refusal::NotFound(KIND)),
        (
            "SCIM",
            BOB,
            SetScimSecret { id: idp(1), secret_hash: None }.into(),
            Refusal::NotFound(KIND),
        ),
    ]);
    for n in 2..=10 {
        world.events(ALICE, new_provider(n).into());
    }
    assert!(matches!(world.run_as(ALICE, new_provider(11).into()), Err(Refusal::TooMany(_))));
    world.events(BOB, same_issuer());
}

#[test]
fn invalid_settings_are_refused() {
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
