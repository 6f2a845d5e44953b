//! Operator key tests.

use crate::{
    operator_key::*,
    reply::*,
    testing::{samples, world::*},
    *,
};

const KIND: ResourceKind = ResourceKind::OperatorKey;

#[test]
fn the_setup_can_create_only_the_first_operator_key() {
    let mut world = World { state: State::default() };
    let first = Action::CreateOperatorKey(new_operator(1));
    assert_eq!(world.events(SETUP, first.clone()), ["operator_key.created"]);
    assert!(world.events(SETUP, first).is_empty(), "the same command again");
    let second = world.run_as(SETUP, Action::CreateOperatorKey(new_operator(2)));
    assert!(matches!(second, Err(Rejection::Forbidden(_))));
}

#[test]
fn an_operator_key_authenticates_until_it_is_deleted() {
    let mut world = World::new();
    world.events(OPERATOR, Action::CreateOperatorKey(new_operator(2)));
    let found = world.state.operator_keys.by_secret(&hash(102)).map(|key| key.id);
    assert_eq!(found, Some(op(2)));
    assert_eq!(
        world.state.operator_keys.page(&[()], collections::Span::new(0, 1)).ids().0[0],
        op(2)
    );
    assert_eq!(
        world.state.operator_keys.page(&[()], collections::Span::new(1, 1)).ids(),
        (vec![op(1)], 2)
    );
    assert_eq!(
        world.run_as(OPERATOR, DeleteOperatorKey(op(2)).into()),
        Ok((Outcome::Deleted(Deleted), vec!["operator_key.deleted"]))
    );
    assert!(world.state.operator_keys.by_secret(&hash(102)).is_none());
    let late = Action::CreateOperatorKey(new_operator(2));
    world.rejects("the key cannot be restored", OPERATOR, late, Rejection::IdTaken(KIND));
}

#[test]
fn the_setup_can_replace_a_lost_operator_key_in_one_step() {
    let mut world = World::new();
    let replace = Action::from(replace_operator(1, 2));
    let rejected = world.run_as(OPERATOR, replace.clone());
    assert!(
        matches!(rejected, Err(Rejection::Forbidden(_))),
        "an operator has a key: {rejected:?}"
    );
    let events = world.events(SETUP, replace.clone());
    assert_eq!(events, ["operator_key.deleted", "operator_key.created"]);
    assert!(world.state.operator_keys.by_secret(&hash(101)).is_none());
    assert_eq!(world.state.operator_keys.by_secret(&hash(102)).map(|key| key.id), Some(op(2)));
    assert!(world.events(SETUP, replace).is_empty(), "the same command again");
    let unknown = replace_operator(1, 3).into();
    world.rejects("the key is gone", SETUP, unknown, Rejection::NotFound(KIND));
}

#[test]
fn invalid_operator_key_commands_are_rejected() {
    let mut world = World::new();
    let other = CreateOperatorKey { name: "Other".into(), ..new_operator(1) };
    let same_secret = CreateOperatorKey { secret_hash: hash(101), ..new_operator(2) };
    let (unknown, last) = (DeleteOperatorKey(op(9)).into(), DeleteOperatorKey(op(1)).into());
    for (case, action, rejection) in [
        ("same id, another name", Action::CreateOperatorKey(other), Rejection::IdTaken(KIND)),
        ("another's secret", Action::CreateOperatorKey(same_secret), Rejection::IdTaken(KIND)),
        ("deleting an unknown key", unknown, Rejection::NotFound(KIND)),
        ("deleting the last key", last, Rejection::CannotDeleteLast(KIND)),
    ] {
        world.rejects(case, OPERATOR, action, rejection);
    }
    let nameless = CreateOperatorKey { name: String::new(), ..new_operator(2) };
    let wrong_last_four = CreateOperatorKey { last_four: "abc".into(), ..new_operator(2) };
    for (new, field) in [(nameless, "name"), (wrong_last_four, "last_four")] {
        let result = world.state.decide(T0, &command(OPERATOR, Action::CreateOperatorKey(new)));
        assert_eq!(invalid_field(result), field);
    }
    for n in 2..=crate::limits::OPERATOR_KEYS_MAX as u8 {
        let mut new = new_operator(0);
        new.id = op(n.into());
        new.secret_hash = [n, 7].repeat(16).try_into().expect("32 bytes");
        world.events(OPERATOR, Action::CreateOperatorKey(new));
    }
    let result = world.run_as(OPERATOR, Action::CreateOperatorKey(new_operator(120)));
    assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
}

#[test]
fn a_backup_key_does_not_make_the_last_admin_key_deletable() {
    let mut world = World::new();
    world.events(OPERATOR, new_backup_key(2).into());

    let delete_admin = DeleteOperatorKey(op(1)).into();
    world.rejects("the last admin key", OPERATOR, delete_admin, Rejection::CannotDeleteLast(KIND));
    assert_eq!(world.events(OPERATOR, DeleteOperatorKey(op(2)).into()), ["operator_key.deleted"]);
}

#[test]
fn setup_never_leaves_a_cluster_with_only_a_backup_key() {
    let replace = ReplaceOperatorKey { lost: op(1), new: new_backup_key(2) };
    let restore = cluster::Restore { operator_key: new_backup_key(2), ..samples::new_restore(1) };

    for (mut world, action) in [
        (World { state: State::default() }, Action::from(new_backup_key(2))),
        (World::new(), replace.into()),
        (World::new(), restore.into()),
    ] {
        let result = world.run_as(SETUP, action);
        assert_eq!(
            result,
            Err(Rejection::forbidden("setup can only create an admin operator key"))
        );
    }
}
