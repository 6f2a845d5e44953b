//! Webhook endpoint tests.

mod chat;
mod delivery;
mod retention;
mod selector;

use std::collections::BTreeSet;

use crate::{
    api_key::*,
    id::*,
    limits,
    testing::{samples::*, world::*},
    webhook::*,
    *,
};

/// Returns the state with one endpoint, which belongs to Alice's tenant.
pub(crate) fn with_webhook() -> World {
    let mut world = World::new();
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    world
}

fn rotate(version: u32, grace_s: u64) -> Action {
    let secret = SealedSecret { version, sealed: vec![version as u8 + 100; 72] };
    Action::RotateWebhookSecret(RotateWebhookSecret { id: wh(1), secret, grace_s })
}

#[test]
fn an_endpoint_receives_only_events_after_its_creation() {
    let mut world = World::new();
    let before = world.state.chain_end(ALICE_TENANT);
    assert!(before > 0, "the chain has events");
    let names = world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    assert_eq!(names, ["webhook.created"]);
    assert_eq!(world.state.webhooks.outboxes[&wh(1)].progress.position, before + 1);
    let repeated = world.run_as(ALICE, Action::CreateWebhook(new_webhook(1))).expect("accepted");
    assert_eq!(repeated.1, [""; 0], "the same command again");
}

#[test]
fn validation_error_names_the_invalid_endpoint_field() {
    let world = World::new();
    let faulty = |change: &dyn Fn(&mut CreateWebhook)| {
        let mut new = new_webhook(1);
        change(&mut new);
        invalid_field(world.state.decide(T0, &command(ALICE, Action::CreateWebhook(new))))
    };
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    assert_eq!(faulty(&|new| new.url.clear()), "url");
    assert_eq!(faulty(&|new| new.url = "x".repeat(limits::WEBHOOK_URL_MAX_BYTES + 1)), "url");
    assert_eq!(faulty(&|new| new.url.push('\n')), "url");
    assert_eq!(faulty(&|new| new.events.clear()), "events");
    assert_eq!(faulty(&|new| new.events = names(&["*", "token.issued"])), "events");
    assert_eq!(faulty(&|new| new.events = names(&["token.*"])), "events");
    assert_eq!(faulty(&|new| new.description = Some("x".repeat(1_001))), "description");
    assert_eq!(faulty(&|new| new.sealed_secret.clear()), "secret");
    let too_long = limits::WEBHOOK_SEALED_SECRET_MAX_BYTES + 1;
    assert_eq!(faulty(&|new| new.sealed_secret = vec![0; too_long]), "secret");
}

#[test]
fn endpoint_limit_spans_both_environments() {
    let mut world = World::new();
    let most = limits::WEBHOOKS_PER_ORGANIZATION_MAX as u8;
    for n in 0..most {
        let actor = if n % 2 == 0 { ALICE } else { ALICE_TEST };
        world.events(actor, Action::CreateWebhook(new_webhook(n)));
    }
    let rejection = Rejection::too_many(
        "webhooks in this organization",
        most.into(),
        "Delete or revoke one that you no longer need.",
    );
    let one_more = || Action::CreateWebhook(new_webhook(most));
    for actor in [ALICE, ALICE_TEST] {
        world.rejects("one more", actor, one_more(), rejection.clone());
    }
    world.events(BOB, one_more());
}

#[test]
fn an_endpoint_belongs_to_one_tenant() {
    let world = with_webhook();
    let not_found = || Rejection::NotFound(ResourceKind::Webhook);
    let taken = || Rejection::IdTaken(ResourceKind::Webhook);
    for (case, actor) in [("another organization", BOB), ("another environment", ALICE_TEST)] {
        world.assert_rejected(vec![
            (case, actor, Action::UpdateWebhook(update_webhook(1)), not_found()),
            (case, actor, DeleteWebhook(wh(1)).into(), not_found()),
            (case, actor, rotate(2, 0), not_found()),
            (case, actor, Action::CreateWebhook(new_webhook(1)), taken()),
        ]);
    }
}

#[test]
fn a_late_command_cannot_restore_a_deleted_endpoint() {
    let mut world = with_webhook();
    assert_eq!(world.events(ALICE, DeleteWebhook(wh(1)).into()), ["webhook.deleted"]);
    assert!(world.state.webhooks.outboxes.is_empty());
    let late = Action::CreateWebhook(new_webhook(1));
    world.rejects("deleted", ALICE, late, Rejection::IdTaken(ResourceKind::Webhook));
}

#[test]
fn a_rotation_needs_the_next_version_and_the_old_secret_signs_in_the_grace_period() {
    let mut world = with_webhook();
    let other_version = Rejection::WebhookSecretChanged;
    world.assert_rejected(vec![
        ("the present version", ALICE, rotate(1, 0), other_version.clone()),
        ("a skipped version", ALICE, rotate(3, 0), other_version),
    ]);
    assert_eq!(world.events(ALICE, rotate(2, 60)), ["webhook.secret_rotated"]);
    assert_eq!(world.events(ALICE, rotate(2, 60)), [""; 0], "the same command again");
    let versions = |world: &World, at| -> Vec<u32> {
        world.state.webhooks[&wh(1)].secrets_at(at).map(|secret| secret.version).collect()
    };
    assert_eq!(versions(&world, T0 + 59_999), [2, 1]);
    assert_eq!(versions(&world, T0 + 60_000), [2]);
    let mut world = world.at(T0 + 60_000);
    assert!(world.state.is_tick_due(T0 + 60_000));
    world.events(NODE, Tick.into());
    assert_eq!(world.state.webhooks[&wh(1)].previous, None, "the old secret is forgotten");
    world.events(ALICE, rotate(3, 0));
    assert_eq!(versions(&world, T0), [3]);
}

#[test]
fn a_disabled_endpoint_misses_later_events_and_receives_earlier_ones_once_it_is_enabled() {
    let mut world = with_webhook();
    let disable = UpdateWebhook { enabled: Some(false), ..update_webhook(1) };
    let disable = Action::UpdateWebhook(disable);
    let description = Some(Some("d".into()));
    let enable = UpdateWebhook { enabled: Some(true), description, ..update_webhook(1) };
    world.events(ALICE, Action::CreateAgent(new_agent(8)));
    let before = world.state.chain_end(ALICE_TENANT);
    assert_eq!(world.events(ALICE, disable.clone()), ["webhook.disabled"]);
    assert_eq!(world.events(ALICE, disable), [""; 0]);
    let disabled = world.state.webhooks[&wh(1)].disabled;
    assert_eq!(disabled, Some((DisabledReason::Requested, T0)));
    world.events(ALICE, Action::CreateAgent(new_agent(9)));
    let names = world.events(ALICE, Action::UpdateWebhook(enable));
    assert_eq!(names, ["webhook.updated", "webhook.enabled"]);
    let end = world.state.chain_end(ALICE_TENANT);
    let webhook = &world.state.webhooks[&wh(1)];
    let wanted: Vec<u64> =
        (before..=end + 1).filter(|seq| webhook.chose(*seq, "agent.created")).collect();
    assert_eq!(wanted, [before, end + 1]);
    let sent = world.state.webhooks.outboxes[&wh(1)].progress.position;
    assert!(sent < before, "no event was sent yet");
}

#[test]
fn too_many_past_filters_err_toward_extra_deliveries() {
    let mut world = with_webhook();
    world.events(ALICE, Action::CreateAgent(new_agent(8)));
    let before = world.state.chain_end(ALICE_TENANT);
    for n in 0..3 * limits::WEBHOOK_PAST_FILTERS_MAX {
        let enabled = Some(n % 2 == 1);
        world.events(ALICE, Action::UpdateWebhook(UpdateWebhook { enabled, ..update_webhook(1) }));
    }
    let webhook = &world.state.webhooks[&wh(1)];
    assert_eq!(webhook.past.len(), limits::WEBHOOK_PAST_FILTERS_MAX);
    assert!(webhook.chose(before, "agent.created"));
}

#[test]
fn events_of_an_endpoint_show_neither_its_secret_nor_the_path_or_query_of_its_url() {
    let world = with_webhook();
    let webhook = world.state.webhooks[&wh(1)].clone();
    let outbox = world.state.webhooks.outboxes[&wh(1)].clone();
    for fact in [
        WebhookEvent::Created(webhook.clone(), outbox.clone()),
        WebhookEvent::Updated(webhook.clone(), webhook.clone(), vec!["url"]),
        WebhookEvent::Enabled(webhook.clone(), outbox),
        WebhookEvent::Disabled(webhook.clone()),
        WebhookEvent::SecretRotated(webhook.clone()),
        WebhookEvent::Deleted(webhook, T0),
    ] {
        let text = String::from_utf8(fact.data()).expect("UTF-8");
        assert!(text.contains(&wh(1).to_string()), "{text}");
        assert!(!text.contains("secret\"") && !text.contains("token="), "{text}");
        assert!(!text.contains("/hook"), "{text}");
    }
}

#[test]
fn filter_at_event_time_determines_delivery() {
    let mut world = with_webhook();
    let choose = |names: &[&str]| {
        let events = Some(names.iter().map(|name| (*name).to_owned()).collect());
        Action::UpdateWebhook(UpdateWebhook { events, ..update_webhook(1) })
    };
    world.events(ALICE, Action::CreateAgent(new_agent(9)));
    let before = world.state.chain_end(ALICE_TENANT);
    world.events(ALICE, choose(&["agent.created"]));
    let webhook = world.state.webhooks[&wh(1)].clone();
    assert!(webhook.chose(before, "token.issued") && !webhook.chose(before + 1, "token.issued"));
    assert!(webhook.chose(before + 1, "agent.created"));
    // The filter changes again before any event is sent. Each event keeps its own filter.
    world.events(ALICE, choose(&["agent.paused"]));
    let webhook = world.state.webhooks[&wh(1)].clone();
    assert!(webhook.chose(before, "token.issued"));
    // Filters that apply only to sent events are dropped.
    let sent = EndpointProgress {
        webhook: wh(1),
        position: before + 2,
        attempts: Vec::new(),
        wants_checkpoint: false,
    };
    let sent = Action::RecordDeliveries(RecordDeliveries { endpoints: vec![sent] });
    world.events(NODE, sent);
    world.events(ALICE, choose(&["agent.revoked"]));
    let webhook = world.state.webhooks[&wh(1)].clone();
    let last = world.state.chain_end(ALICE_TENANT);
    assert!(webhook.chose(last - 1, "agent.paused") && !webhook.chose(last - 1, "token.issued"));
    assert!(webhook.chose(last, "agent.revoked") && !webhook.chose(last, "agent.paused"));
}

#[test]
fn subscribing_to_events_needs_the_permission_to_read_the_audit_log() {
    let mut world = with_webhook();
    let weak = CreateApiKey {
        permissions: [Permission::WebhooksWrite].into_iter().collect(),
        ..new_key(9, 1, Environment::Live)
    };
    world.events(ALICE, Action::CreateApiKey(weak));
    let weak = Actor::ApiKey(key(9));
    let other_url = UpdateWebhook { url: Some("https://b.example".into()), ..update_webhook(1) };
    let events = Some(BTreeSet::from(["*".into()]));
    let more_events = UpdateWebhook { events, ..update_webhook(1) };
    let missing = Rejection::forbidden("this requires the audit:read permission");
    world.assert_rejected(vec![
        ("a new endpoint", weak, Action::CreateWebhook(new_webhook(2)), missing.clone()),
        ("another URL", weak, Action::UpdateWebhook(other_url), missing.clone()),
        ("more events", weak, Action::UpdateWebhook(more_events), missing),
    ]);
    world.events(weak, rotate(2, 0));
    world.events(weak, DeleteWebhook(wh(1)).into());
}
