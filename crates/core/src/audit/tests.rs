//! Log key and retention tests.

use std::sync::Arc;

use super::*;
use crate::{
    id::Tenant,
    reply::Outcome,
    testing::{audit_samples::*, samples::*, world::*},
    tests::golden::check,
    webhook::OpenRetry,
    *,
};

const CHAIN: Tenant = ALICE_TENANT;
const STALE: Rejection = Rejection::Stale;

/// Returns a state with a retention of ten seconds, whose chain has at least five events.
fn world(has_archive: bool) -> World {
    let mut world = World::new();
    assert_eq!(
        world.events(OPERATOR, audit_settings(has_archive).into()),
        ["audit.settings_changed"]
    );
    assert!(world.state.chain_end(CHAIN) >= 5);
    world
}

fn begin(first: u64, last: u64) -> Action {
    BeginUpload { chain: CHAIN, first, last }.into()
}

fn finish(first: u64, last: u64) -> Action {
    FinishUpload { chain: CHAIN, first, last }.into()
}

#[test]
fn no_event_is_pruned_before_the_archive_was_read_back() {
    let mut world = world(true);
    world.rejects("before the upload", NODE, prune(CHAIN, 1).into(), STALE);
    world.events(NODE, begin(1, 3));
    world.rejects("during the upload", NODE, prune(CHAIN, 1).into(), STALE);
    world.events(NODE, finish(1, 3));
    world.rejects("beyond the archive", NODE, prune(CHAIN, 4).into(), STALE);
    assert_eq!(world.events(NODE, prune(CHAIN, 3).into()), ["audit.pruned"]);
    assert_eq!(world.state.chain(CHAIN).first_seq(), 4);
    assert!(world.events(NODE, prune(CHAIN, 2).into()).is_empty(), "it never goes back");
}

#[test]
fn every_change_that_can_delete_events_needs_confirmation() {
    let mut world = world(true);
    let cluster = |archive_url, seconds| {
        let retention = Some(Retention::Seconds(seconds));
        Action::from(SetAuditSettings { archive_url, retention, confirmed: false })
    };
    let own = |retention| Action::from(SetRetention { org: org(1), retention, confirmed: false });
    assert_eq!(world.events(OPERATOR, cluster(None, 11)), ["audit.settings_changed"]);
    world.events(OPERATOR, own(Some(Retention::Forever)));
    for (actor, action) in [
        (OPERATOR, cluster(None, 10)),
        (SETUP, cluster(None, 10)),
        (OPERATOR, cluster(Some(None), 11)),
        (OPERATOR, own(Some(Retention::Seconds(99)))),
        (OPERATOR, own(None)),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(actor, action))), "confirm");
    }
}

#[test]
fn changing_retention_leaves_archiving_on() {
    let mut world = world(true);
    let retention = Some(Retention::Seconds(5));
    let shorter = SetAuditSettings { archive_url: None, retention, confirmed: true };
    world.events(OPERATOR, shorter.into());
    world.rejects("the archive is on", NODE, prune(CHAIN, 1).into(), STALE);
    world.events(OPERATOR, audit_settings(false).into());
    assert_eq!(world.events(NODE, prune(CHAIN, 1).into()), ["audit.pruned"]);
}

#[test]
fn objects_are_disjoint_and_a_started_upload_keeps_its_range() {
    let mut world = world(true);
    let beyond = world.state.chain_end(CHAIN) + 1;
    for (first, last) in [(0, 2), (2, 3), (1, 0), (1, beyond)] {
        world.rejects("not the next range", NODE, begin(first, last), STALE);
    }
    world.rejects("not begun", NODE, finish(1, 3), STALE);
    world.events(NODE, begin(1, 3));
    assert!(world.events(NODE, begin(1, 3)).is_empty());
    world.rejects("another end", NODE, begin(1, 4), STALE);
    world.rejects("another end", NODE, finish(1, 4), STALE);
}

#[test]
fn reenabled_archive_receives_every_retained_event() {
    let mut world = world(true);
    world.events(NODE, begin(1, 3));
    world.events(OPERATOR, audit_settings(false).into());
    world.events(NODE, prune(CHAIN, 1).into());
    world.events(OPERATOR, audit_settings(true).into());
    world.rejects("a gap", NODE, begin(4, 4), STALE);
    assert_eq!(world.events(NODE, begin(2, 4)), ["-"]);
}

#[test]
fn only_events_older_than_the_current_retention_are_pruned() {
    let mut world = world(false);
    let aged = |ms: u64| Action::from(PruneAudit { newest_at: T0 - ms, ..prune(CHAIN, 2) });
    world.rejects("too young", NODE, aged(9_999), STALE);
    let own = |retention| Action::from(SetRetention { org: org(1), retention, confirmed: true });
    for longer in [Retention::Seconds(11), Retention::Forever] {
        assert_eq!(world.events(OPERATOR, own(Some(longer))), ["audit.retention_changed"]);
        world.rejects("the organization retains it", NODE, aged(10_000), STALE);
    }
    world.events(OPERATOR, own(None));
    assert_eq!(world.events(NODE, aged(10_000)), ["audit.pruned"]);
    let zero = command(OPERATOR, own(Some(Retention::Seconds(0))));
    assert_eq!(invalid_field(world.state.decide(T0, &zero)), "audit_retention");
}

#[test]
fn pruning_waits_for_an_active_webhook_and_its_retries() {
    let mut world = world(false);
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    world.events(ALICE, Action::CreateAgent(new_agent(7)));
    let end = world.state.chain_end(CHAIN);
    world.rejects("not sent", NODE, prune(CHAIN, end).into(), STALE);
    let outbox = Arc::make_mut(world.state.webhooks.outboxes.get_mut(&wh(1)).expect("an outbox"));
    outbox.open.insert(3, OpenRetry { attempts: 1, due_at: T0 });
    assert_eq!(world.state.prunable_seq(CHAIN), 2);
    world.events(ALICE, crate::webhook::DeleteWebhook(wh(1)).into());
    assert_eq!(world.events(NODE, prune(CHAIN, end).into()), ["audit.pruned"]);
}

#[test]
fn restore_records_the_tree_it_extends_and_restarts_archiving() {
    let mut world = world(true);
    for action in [new_log_key(1).into(), begin(1, 3), finish(1, 3), prune(CHAIN, 2).into()] {
        world.events(NODE, action);
    }
    let (before, restore) = (world.state.clone(), command(SETUP, new_restore(1).into()));
    let events = world.state.decide(T0, &restore).expect("accepted").events;
    let data = data_of(&events.iter().find(|it| it.chain == CHAIN).expect("an event").fact);
    assert_eq!(data["origin"], format!("{}/{}/live", "09".repeat(16), org(1)));
    assert_eq!(data["size"], before.chain_end(CHAIN));
    let root = data["root"].as_str().and_then(authrai_tlog::hash_from_base64);
    assert_eq!(root, Some(before.chain(CHAIN).head.root()));
    world.run(&restore).expect("accepted");
    assert_eq!((world.state.chain(CHAIN).archived, &world.state.log_keys), (2, &before.log_keys));
}

#[test]
fn concurrent_nodes_register_one_log_key_with_a_stable_name() {
    let mut world = World::new();
    assert_eq!(world.events(NODE, new_log_key(1).into()), ["log_key.registered"]);
    let rival = RegisterLogKey { public_key: hash(200), ..new_log_key(1) };
    assert!(world.events(NODE, rival.into()).is_empty());
    let most = limits::LOG_KEYS_MAX as u8;
    for n in 2..=most {
        world.events(OPERATOR, RegisterLogKey { cluster: [n; 16], ..new_log_key(n) }.into());
    }
    assert_eq!(world.state.log_keys.name, format!("authrai/{}", "09".repeat(16)));
    let remedy = "Rotate again once a replaced key has ended, 90 days after its rotation.";
    let full = Rejection::too_many("active log keys", most.into(), remedy);
    world.rejects("every key still signs", OPERATOR, new_log_key(most + 1).into(), full);
    let mut world = world.at(T0 + limits::LOG_KEY_OVERLAP_S * 1_000);
    world.events(OPERATOR, new_log_key(most + 1).into());
    assert_eq!(world.state.log_keys.keys.len(), limits::LOG_KEYS_MAX);
}

pub(crate) fn a_chain() -> ChainState {
    ChainState { head: head_of(4), pruned: head_of(1), archived: 2, uploading: Some(3) }
}

pub(crate) fn some_log_keys() -> LogKeys {
    let key = LogKey { public_key: hash(1), sealed: vec![2], created_at: 3, replaced_at: Some(4) };
    LogKeys { name: "n".into(), keys: vec![key] }
}

#[test]
fn stored_encodings_are_stable() {
    check::<Action>(&[
        (
            new_log_key(2).into(),
            "01e609090909090909090909090909090909020202020202020202020202020202020202020202020202020202020202020203020202010101010101010101010101010101010101010101010101010101010101010101",
        ),
        (audit_settings(true).into(), "01e701010a73333a2f2f617564697401020a01"),
        (
            SetRetention { org: org(1), retention: Some(Retention::Forever), confirmed: true }
                .into(),
            "01e800000000000000000000000000000001010101",
        ),
        (begin(1, 2), "01e900000000000000000000000000000001010102"),
        (finish(1, 2), "01ea00000000000000000000000000000001010102"),
        (
            prune(CHAIN, 1).into(),
            "01eb000000000000000000000000000000010101010101010101010101010101010101010101010101010101010101010101010101020202020202020202020202020202020202020202020202020202020202020200",
        ),
    ]);
    check(&[(
        Outcome::LogKeys(Arc::new(some_log_keys())),
        "0146016e0101010101010101010101010101010101010101010101010101010101010101010102030104",
    )]);
}
