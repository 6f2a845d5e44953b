//! Tests of Slack and Teams endpoints.

use crate::{
    api_key::*,
    id::*,
    testing::{people_samples::texts, samples::*, world::*},
    webhook::*,
    *,
};

const ORIGIN: &str = "https://hooks.slack.com";

fn new_chat(n: u8) -> CreateWebhook {
    let events = texts(&[APPROVAL_REQUESTED]);
    CreateWebhook { url: ORIGIN.into(), format: WebhookFormat::Slack, events, ..new_webhook(n) }
}

/// Returns a state with chat 1 and standard endpoint 2, which have the same filter.
fn with_both() -> World {
    let mut world = World::new();
    world.events(ALICE, new_chat(1).into());
    world.events(ALICE, CreateWebhook { format: WebhookFormat::Standard, ..new_chat(2) }.into());
    world
}

/// Replaces the URL of chat 1 with another at the same origin.
fn new_url(version: u32, sealed: u8) -> UpdateWebhook {
    let sealed_url = Some(SealedSecret { version, sealed: vec![sealed; 72] });
    UpdateWebhook { url: Some(ORIGIN.into()), sealed_url, ..update_webhook(1) }
}

fn show_arguments(n: u128, is_shown: bool) -> Action {
    UpdateWebhook { include_arguments: Some(is_shown), ..update_webhook(n) }.into()
}

#[test]
fn a_field_that_does_not_fit_the_format_is_rejected() {
    let world = with_both();
    let full = || format!("{ORIGIN}/services/secret");
    let checkpoints = || texts(&[CHECKPOINT_NAME]);
    let table: [(Action, &str); 10] = [
        (CreateWebhook { url: full(), ..new_chat(9) }.into(), "url"),
        (UpdateWebhook { url: Some(full()), ..new_url(2, 9) }.into(), "url"),
        (UpdateWebhook { sealed_url: None, ..new_url(2, 9) }.into(), "url"),
        (UpdateWebhook { url: None, ..new_url(2, 9) }.into(), "url"),
        (UpdateWebhook { id: wh(2), ..new_url(2, 9) }.into(), "url"),
        (CreateWebhook { events: checkpoints(), ..new_chat(9) }.into(), "events"),
        (UpdateWebhook { events: Some(checkpoints()), ..update_webhook(1) }.into(), "events"),
        (CreateWebhook { include_arguments: true, ..new_webhook(9) }.into(), "include_arguments"),
        (show_arguments(2, true), "include_arguments"),
        (CreateWebhook { name: Some(String::new()), ..new_chat(9) }.into(), "name"),
    ];
    for (action, field) in table {
        let command = command(ALICE, action);
        assert_eq!(invalid_field(world.state.decide(T0, &command)), field, "{command:?}");
    }
}

#[test]
fn only_a_chat_gets_the_outcomes_of_approvals_without_subscribing_to_them() {
    let mut world = with_both();
    world.events(ALICE, CreateWebhook { events: texts(&["agent.paused"]), ..new_chat(3) }.into());
    let seq = world.state.chain_end(ALICE_TENANT) + 1;
    let chosen = |n| -> Vec<&str> {
        let names = event_names().iter().copied();
        let mut names: Vec<_> =
            names.filter(|it| world.state.webhooks[&wh(n)].chose(seq, it)).collect();
        names.sort_unstable();
        names
    };
    let all = [
        "approval.approved",
        "approval.canceled",
        "approval.denied",
        "approval.requested",
        "approval.reviewed",
    ];
    assert_eq!(chosen(1), all);
    assert_eq!(chosen(2), ["approval.requested"]);
    assert_eq!(chosen(3), ["agent.paused"]);
}

#[test]
fn a_chat_replaces_its_url_with_the_next_version_and_has_no_secret_to_rotate() {
    let mut world = with_both();
    let secret = SealedSecret { version: 2, sealed: vec![9; 72] };
    let rotate = RotateWebhookSecret { id: wh(1), secret: secret.clone(), grace_s: 0 };
    let rejection = world.rejection(&command(ALICE, rotate.into()));
    assert!(matches!(rejection, Some(Rejection::Forbidden(_))), "{rejection:?}");

    assert_eq!(world.events(ALICE, new_url(2, 9).into()), ["webhook.updated"]);
    assert_eq!(world.events(ALICE, new_url(2, 9).into()), [""; 0], "the same command again");
    assert!(world.state.webhooks[&wh(1)].secrets_at(T0).eq([&secret]));
    for version in [1, 2, 4] {
        let late = new_url(version, 8).into();
        world.rejects("not the next version", ALICE, late, Rejection::WebhookSecretChanged);
    }
}

#[test]
fn sending_arguments_anywhere_needs_the_permission_to_read_approvals() {
    let mut world = with_both();
    let all = Permission::ALL.into_iter();
    let permissions = all.filter(|it| *it != Permission::ApprovalsRead).collect();
    world.events(ALICE, CreateApiKey { permissions, ..new_key(9, 1, Environment::Live) }.into());
    let weak = Actor::ApiKey(key(9));
    let missing =
        || Rejection::forbidden("include_arguments also requires the approvals:read permission");
    let revealing = CreateWebhook { include_arguments: true, ..new_chat(9) };
    world.rejects("a new chat", weak, revealing.into(), missing());
    world.rejects("an existing chat", weak, show_arguments(1, true), missing());
    world.events(ALICE, show_arguments(1, true));
    world.rejects("another URL", weak, new_url(2, 9).into(), missing());
    world.events(weak, show_arguments(1, false));
    world.events(weak, new_url(2, 9).into());
    let leak = crate::Leak { party: Party::ApiKey(key(9)), since: 0 };
    assert!(leak.reaches(&world.state.webhooks[&wh(1)].url_set_by));
}
