//! Property test over random changes to a person and their provider: a revoked session, grant or
//! token never works again, and none works while the person lacks access.

use std::collections::BTreeSet;

use proptest::{collection::vec, option, prelude::*, sample::subsequence};

use crate::{
    grant::*,
    person::*,
    scim_user::*,
    session::*,
    testing::{client_samples::*, people_samples::*, world::*},
    *,
};

#[derive(Debug, Clone)]
enum Step {
    Suspend(bool),
    Scim(bool),
    Assign(Vec<Role>),
    Map(Vec<Role>),
    Default(Option<Role>),
    Enable(bool),
    RevokeTokens,
    SignIn(Vec<Role>),
    SignOut,
    Consent,
    EndGrant,
    IdJag,
    Exchange,
}

fn step() -> impl Strategy<Value = Step> {
    let roles = || subsequence(vec![Role::Member, Role::Auditor], 0..=2);
    let mostly = || proptest::bool::weighted(0.7);
    prop_oneof![
        2 => mostly().prop_map(|active| Step::Suspend(!active)),
        1 => mostly().prop_map(Step::Scim),
        3 => subsequence(vec![Role::Member], 0..=1).prop_map(Step::Assign),
        4 => roles().prop_map(Step::Map),
        3 => option::weighted(0.4, Just(Role::Member)).prop_map(Step::Default),
        3 => mostly().prop_map(Step::Enable),
        1 => Just(Step::RevokeTokens),
        6 => roles().prop_map(Step::SignIn),
        1 => Just(Step::SignOut),
        4 => Just(Step::Consent),
        1 => Just(Step::EndGrant),
        4 => Just(Step::IdJag),
        2 => Just(Step::Exchange),
    ]
}

/// Runs a step, which may be rejected. Anything it creates gets the number `n`.
fn run(world: &mut World, n: u128, step: &Step) {
    let newest =
        |works: fn(&World, u128) -> bool| (1..n).rev().find(|it| works(world, *it)).unwrap_or(1);
    let (session, grant, token) =
        (newest(World::has_session), newest(World::has_grant), newest(World::is_valid));
    let own = |action: Action| in_session(1, session, id::Environment::Live, action);
    let first = match step {
        Step::Suspend(suspended) => command(ALICE, suspend_person(1, *suspended)),
        Step::Scim(active) => {
            let replaces = world.state.scim_users.get(&scim(1)).map(|user| user.version);
            by_provider(PutScimUser { replaces, active: *active, ..new_scim_user(1) })
        }
        Step::Assign(roles) => command(ALICE, assign_roles(1, roles)),
        Step::Map(roles) => {
            command(ALICE, update_provider(1, |it| it.role_mappings = Some(mappings(roles))))
        }
        Step::Default(role) => {
            command(ALICE, update_provider(1, |it| it.default_role = Some(*role)))
        }
        Step::Enable(enabled) => {
            command(ALICE, update_provider(1, |it| it.enabled = Some(*enabled)))
        }
        Step::RevokeTokens => command(ALICE, RevokePersonTokens(usr(1)).into()),
        Step::SignIn(groups) => {
            world.sign_in(1, n, &groups.iter().map(|it| it.as_str()).collect::<Vec<_>>())
        }
        Step::SignOut => own(EndSession(ses(session)).into()),
        Step::Consent => own(new_consent(n).into()),
        Step::EndGrant => command(ALICE, EndGrant(grt(grant)).into()),
        Step::IdJag => world.admit(1),
        Step::Exchange => by_holder(exchanged(world.service_token(n, 1), tok(token))),
    };
    let had_access = has_access(world);
    let is_accepted = world.run(&first).is_ok();
    match step {
        Step::Consent if is_accepted => {
            drop(world.accepts(&by_holder(world.grant_token(n, n, Presented::Code))));
        }
        Step::IdJag if is_accepted => drop(world.accepts(&by_holder(world.asserted_token(n, 1)))),
        Step::IdJag => assert!(!had_access, "an ID-JAG is rejected"),
        Step::SignIn(_) => assert_eq!(world.has_session(n), has_access(world), "the new session"),
        _ => {}
    }
}

/// Returns whether the person is active and has a role at an enabled provider, independently of
/// epochs.
fn has_access(world: &World) -> bool {
    let (person, settings) =
        (&world.state.people[&usr(1)], &world.state.identity_providers[&idp(1)].settings);
    let has_role = !person.roles.is_empty()
        || settings.default_role.is_some()
        || person.groups.iter().any(|group| settings.role_mappings.contains_key(group));
    person.status == PersonStatus::Active && settings.enabled && has_role
}

/// Returns the person's working sessions, grants and tokens.
fn rights(world: &World, last: u128) -> BTreeSet<(&'static str, u128)> {
    let is_of_person = |n| {
        world
            .state
            .tokens
            .get(&tok(n))
            .is_some_and(|it| it.delegation_chain().on_behalf_of.is_some())
    };
    let of = |n| {
        let all = [
            ("session", world.has_session(n)),
            ("grant", world.has_grant(n)),
            ("token", world.is_valid(n) && is_of_person(n)),
        ];
        all.into_iter().filter(|(_, works)| *works).map(move |(kind, _)| (kind, n))
    };
    (1..=last).flat_map(of).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, ..ProptestConfig::default() })]

    #[tier::extended]
    #[test]
    fn revoked_access_never_works_again(steps in vec(step(), 1..50)) {
        let mut world = World::with_people();
        for (n, step) in (2..).zip(&steps) {
            let before = rights(&world, n);
            run(&mut world, n, step);
            let after = rights(&world, n);
            prop_assert!(after.difference(&before).all(|right| right.1 == n), "revived by {step:?}");
            prop_assert!(has_access(&world) || after.is_empty(), "{after:?} after {step:?}");
            if matches!(step, Step::Consent | Step::IdJag | Step::Exchange) {
                prop_assert!(after.is_superset(&before), "ended by {step:?}");
            }
        }
    }
}
