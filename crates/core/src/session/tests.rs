//! Sign-in and sign-out tests.

use crate::{
    person::*,
    session::*,
    testing::{people_samples::*, world::*},
    *,
};

#[test]
fn the_first_sign_in_creates_a_person_only_with_a_role_and_keeps_all_groups() {
    let mut world = World::with_people();
    let stranger = world.sign_in(2, 2, &["finance", "other"]);
    assert_eq!(world.rejection(&stranger), Some(rejected(PersonRejection::NoRole)));
    assert_eq!(
        world.join(2, &["auditor", "finance", "other"]),
        ["person.created", "person.signed_in"]
    );
    let person = &world.state.people[&usr(2)];
    assert_eq!(
        (&person.groups, person.last_sign_in_at),
        (&texts(&["auditor", "finance", "other"]), Some(T0))
    );
    assert_eq!(world.state.roles_of(person), [Role::Auditor].into());
    world.events(ALICE, update_provider(1, |it| it.groups = Some(texts(&[]))));
    assert_eq!(
        world.state.facts_of(&world.state.people[&usr(2)]).groups,
        Ok(texts(&["auditor", "finance", "other"]))
    );
}

#[test]
fn provider_link_is_the_identity_and_email_never_merges_accounts() {
    let mut world = World::with_people();
    let sign_in = |person, account| {
        let sign_in = SignIn {
            account,
            groups: texts(&["member"]),
            unknown_groups: None,
            session: new_session(2),
        };
        command(Actor::Person(usr(person)), sign_in.into())
    };
    let namesake = || Account { email: account(1).email, ..account(2) };
    let taken = Rejection::IdTaken(ResourceKind::Person);
    assert_eq!(world.rejection(&sign_in(1, namesake())), Some(taken));
    assert_eq!(world.rejection(&sign_in(2, account(1))), Some(Rejection::Stale));
    assert_eq!(world.accepts(&sign_in(2, namesake())), ["person.created", "person.signed_in"]);
}

#[test]
fn sign_in_with_fewer_groups_removes_their_roles_from_every_session() {
    let mut world = World::with_people();
    world.join(2, &["admin"]);
    world.accepts(&by_person(2, new_consent(1)));
    assert_eq!(
        world.accepts(&world.sign_in(2, 3, &["member"])),
        ["person.updated", "person.signed_in"]
    );
    assert!(matches!(world.rejection(&by_person(2, new_agent(9))), Some(Rejection::Forbidden(_))));
    assert!(world.has_session(2) && world.has_grant(1));
    assert_eq!(world.accepts(&world.sign_in(2, 4, &[])), ["person.updated"]);
    world.accepts(&world.sign_in(2, 5, &["admin"]));
    assert_eq!([2, 3, 4, 5].map(|n| world.has_session(n)), [false, false, false, true]);
    assert!(!world.has_grant(1));
}

#[test]
fn a_session_lasts_twelve_hours_and_only_its_person_ends_it() {
    let mut world = World::with_people();
    let at = |at| World::with_people().at(T0 + at).rejection(&by_person(1, EndSession(ses(1))));
    assert_eq!([at(43_199_999), at(43_200_000)], [None, Some(Rejection::CallerUnknown)]);
    world.join(2, &["admin"]);
    let unknown = Rejection::NotFound(ResourceKind::Session);
    assert_eq!(world.rejection(&by_person(2, EndSession(ses(1)))), Some(unknown));
    world.accepts(&world.sign_in(1, 3, &["member"]));
    assert_eq!(world.accepts(&by_person(1, EndSession(ses(3)))), ["person.signed_out"]);
    assert_eq!([1, 3].map(|n| world.has_session(n)), [true, false]);
}

#[test]
fn oldest_of_twenty_sessions_is_evicted() {
    let mut world = World::with_people();
    for n in (2..=20).rev() {
        world.state.clock += 1;
        assert_eq!(world.accepts(&world.sign_in(1, n, &["member"])), ["-", "person.signed_in"]);
    }
    for n in [21, 22] {
        let events = world.accepts(&world.sign_in(1, n, &["member"]));
        assert_eq!(events, ["-", "person.signed_out", "person.signed_in"]);
    }
    assert_eq!((1..=22).filter(|n| !world.has_session(*n)).collect::<Vec<_>>(), [1, 20]);
    world.events(ALICE, RevokePersonTokens(usr(1)).into());
    assert_eq!(world.accepts(&world.sign_in(1, 23, &["member"])), ["-", "-", "person.signed_in"]);
    assert_eq!(world.state.sessions.len(), 20);
}

#[test]
fn link_works_once_for_an_hour_and_is_revoked_with_other_access() {
    let mut world = World::with_people();
    world.events(ALICE, new_person(2, &[Role::Admin]).into());
    let (sign_in, not_valid) =
        (sign_in_with_link(2, 2, 2), Some(rejected(PersonRejection::LinkNotValid)));
    assert_eq!(world.clone().at(T0 + 3_599_999).rejection(&sign_in), None);
    assert_eq!(world.clone().at(T0 + 3_600_000).rejection(&sign_in), not_valid);
    assert_eq!(world.rejection(&sign_in_with_link(1, 2, 2)), not_valid, "another person");
    for changes in [
        vec![new_link(2, 3).into()],
        vec![RevokePersonTokens(usr(2)).into()],
        vec![ErasePerson(usr(2)).into()],
        vec![suspend_person(2, true), suspend_person(2, false)],
        vec![assign_roles(2, &[]), assign_roles(2, &[Role::Admin])],
    ] {
        let mut world = world.clone();
        for change in changes {
            world.events(ALICE, change.clone());
            assert_eq!(world.rejection(&sign_in), not_valid, "{change:?}");
        }
    }
    assert_eq!(world.accepts(&sign_in), ["-", "person.signed_in"]);
    assert_eq!(world.rejection(&sign_in_with_link(2, 2, 3)), not_valid);
}

#[test]
fn only_an_active_local_person_of_the_organization_gets_a_link() {
    let mut world = World::with_people();
    assert!(matches!(world.run_as(ALICE, new_link(1, 9).into()), Err(Rejection::Forbidden(_))));
    world.events(ALICE, new_person(2, &[Role::Admin]).into());
    world.events(ALICE, suspend_person(2, true));
    let unknown_org = Rejection::NotFound(ResourceKind::Organization);
    world.assert_rejected(vec![
        ("suspended", ALICE, new_link(2, 9).into(), rejected(PersonRejection::Suspended)),
        ("link", BOB, new_link(2, 9).into(), Rejection::NotFound(ResourceKind::Person)),
        ("person", BOB, new_person(3, &[Role::Admin]).into(), unknown_org),
    ]);
}

#[test]
fn nobody_signs_in_to_a_suspended_organization() {
    let mut world = World::with_people();
    world.events(ALICE, new_person(2, &[Role::Admin]).into());
    world.events(OPERATOR, restrict_org(1, Some(true)));
    for sign_in in [world.sign_in(1, 2, &["member"]), sign_in_with_link(2, 2, 2)] {
        assert_eq!(world.rejection(&sign_in), Some(Rejection::OrganizationSuspended));
    }
}

#[test]
fn link_is_revoked_when_its_creator_is_no_longer_an_administrator() {
    let mut world = World::with_people();
    world.join(2, &["admin"]);
    world.accepts(&by_person(2, new_person(9, &[Role::Admin])));
    assert_eq!(world.rejection(&sign_in_with_link(9, 9, 9)), None);
    world.events(ALICE, suspend_person(2, true));
    assert_eq!(
        world.rejection(&sign_in_with_link(9, 9, 9)),
        Some(rejected(PersonRejection::LinkNotValid))
    );
}

#[test]
fn a_key_forgets_no_sign_out_however_many_there_are() {
    let mut world = World::new();
    world.state.version = Version(2);
    let secret_hash = world.state.api_keys[&key(1)].secret_hash;
    let session = |n: u64| KeySession { expires_at: T0 + n, id: [7; 16] };
    let write = |n| Command {
        credential: Some(Credential::KeySession((secret_hash, session(n)))),
        ..command(ALICE, new_agent(9).into())
    };

    let count = 2 * limits::ENDED_KEY_SESSIONS_MAX as u64;
    for n in 1..=count {
        assert_eq!(world.rejection(&write(n)), None);
        world.accepts(&command(NODE, EndKeySession { secret_hash, session: session(n) }.into()));
    }
    for n in 1..=count {
        assert_eq!(world.rejection(&write(n)), Some(Rejection::CallerUnknown), "{n}");
    }
}
