//! Tests for what creating, moving or deleting a resource revokes.

use crate::{
    agent::UpdateAgent,
    collections::Span,
    grant::Presented,
    policy::*,
    protected_resource::*,
    testing::{call_samples::*, client_samples::*, people_samples::*, samples::*, world::*},
    token::*,
    *,
};

const OTHER: &str = "https://r2.example";

fn move_to(url: &str) -> Action {
    let identifier = Some(Identifier { url: url.into(), key: url.into() });
    UpdateResource { identifier, ..update_resource(1) }.into()
}

/// Issues agent 1's token `n` for `target`.
fn issue(world: &mut World, n: u128, target: &str) {
    let token = world.service_token(n, 1).with(|request| request.target_service = target.into());
    world.accepts(&by_holder(token));
}

fn restored(world: &World) -> World {
    let mut bytes = Vec::new();
    snapshot::write(&world.state, &mut bytes).expect("written");

    let mut copy = world.clone();
    copy.state = snapshot::read(&mut bytes.as_slice()).expect("readable");
    assert!(copy.state == world.state);
    copy
}

#[test]
fn only_earlier_tokens_for_the_changed_urls_are_revoked() {
    let rename = UpdateResource { name: Some("Renamed".into()), ..update_resource(1) };
    for (change, expected) in [
        (new_resource(2).into(), [true, false, true]),
        (move_to(OTHER), [false, false, true]),
        (DeleteResource(res(1)).into(), [false, true, true]),
        (rename.into(), [true, true, true]),
    ] {
        let mut world = World::with_people();
        for (n, target) in [(10, SERVICE), (11, "HTTPS://R2.example:443/"), (12, ANY_TARGET)] {
            issue(&mut world, n, target);
        }
        world.events(ALICE, Action::clone(&change));
        issue(&mut world, 13, SERVICE);
        issue(&mut world, 14, OTHER);

        for world in [restored(&world), world] {
            assert_eq!([10, 11, 12].map(|n| world.is_valid(n)), expected, "{change:?}");
            assert!(world.is_valid(13) && world.is_valid(14), "{change:?}");

            let span = Span { after: None, offset: 0, limit: 100 };
            let page = world.state.tokens_page(ALICE_TENANT, &TokenSearch::default(), S0, span);
            assert_eq!(page.total, Some(page.page.len() as u64), "{change:?}");
        }
    }
}

#[test]
fn undoing_a_change_revives_nothing() {
    let mut world = World::with_people();
    issue(&mut world, 10, OTHER);
    world.accepts(&by_person(1, new_consent(1)));
    world.accepts(&by_holder(world.grant_token(11, 1, Presented::Code)));

    world.events(ALICE, move_to(OTHER));
    world.events(ALICE, move_to(&new_resource(1).key));

    assert!(!world.is_valid(10) && !world.is_valid(11) && !world.has_grant(1));
    let refresh = by_holder(world.grant_token(12, 1, Presented::RefreshToken(1)));
    assert_eq!(world.rejection(&refresh), Some(Rejection::GrantRejected(GrantRejection::Ended)));
}

#[test]
fn a_token_ends_with_the_target_of_its_ancestor() {
    let mut world = World::with_people();
    world.events(ALICE, new_client(4).into());
    world
        .events(ALICE, UpdateResource { agent: Some(Some(agent(4))), ..update_resource(1) }.into());
    issue(&mut world, 10, SERVICE);
    let onward = exchanged(world.service_token(11, 4), tok(10));
    world.accepts(&by_holder(onward.with(|request| request.target_service = OTHER.into())));

    world.events(ALICE, DeleteResource(res(1)).into());

    assert!(!world.is_valid(11) && !restored(&world).is_valid(11));
}

#[test]
fn a_call_needs_a_registered_resource() {
    let mut world = World::with_people();
    issue(&mut world, 10, OTHER);

    let call = world.call(1, 10).with(|request| request.target_service = OTHER.into());
    assert_eq!(world.rejection(&by_caller(call)), Some(Rejection::UnknownResource));
}

#[test]
fn a_checked_command_is_stale_after_any_write_to_a_policy_a_resource_or_an_agents_name() {
    let rename = UpdateResource { name: Some("Renamed".into()), ..update_resource(1) };
    let writes: [Action; 5] = [
        UpdateAgent { name: Some("renamed".into()), ..update_agent(1) }.into(),
        new_resource(2).into(),
        rename.into(),
        DeleteResource(res(1)).into(),
        new_policy(2, vec![rule(Effect::Deny)]).into(),
    ];
    for write in writes {
        let mut world = World::with_people();
        let checked = Command {
            checked_in: Some(world.state.policies.epoch(ALICE_TENANT)),
            ..command(ALICE, new_policy(1, vec![budget("b", 5, Per::Agent)]).into())
        };
        assert_eq!(world.rejection(&checked), None);

        world.events(ALICE, write);
        assert_eq!(world.rejection(&checked), Some(Rejection::Stale));
    }
}
