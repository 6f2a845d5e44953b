//! Delivery tests: recorded attempts, chain position and retries.

use super::with_webhook;
use crate::{
    id::*,
    limits,
    testing::{samples::*, world::*},
    webhook::*,
    *,
};

const ENOUGH_EVENTS: u8 = 120;

/// Builds a world with one endpoint and later events. Also returns the first event's sequence
/// number.
pub(super) fn with_events() -> (World, u64) {
    let mut world = with_webhook();
    for n in 10..10 + ENOUGH_EVENTS {
        world.events(ALICE, Action::CreateAgent(new_agent(n)));
    }
    let first = world.state.webhooks.outboxes[&wh(1)].progress.position + 1;
    (world, first)
}

fn attempt(
    seq: u64,
    number: u32,
    result: AttemptResult,
    retry_at: Option<Millis>,
) -> DeliveryAttempt {
    DeliveryAttempt {
        seq,
        event: EventId::from_ulid(seq.into()),
        event_name: "agent.created".into(),
        number,
        at: T0,
        latency_ms: 5,
        result,
        retry_at,
    }
}

pub(super) fn delivered(seq: u64, number: u32) -> DeliveryAttempt {
    attempt(seq, number, AttemptResult::Delivered(204), None)
}

pub(super) fn failed(seq: u64, number: u32, retry_at: Option<Millis>) -> DeliveryAttempt {
    let failure = FailedAttempt {
        fault: DeliveryError::Status,
        status: Some(500),
        body: Some("oops".into()),
    };
    attempt(seq, number, AttemptResult::Failed(failure), retry_at)
}

pub(super) fn record(
    world: &mut World,
    position: u64,
    attempts: Vec<DeliveryAttempt>,
) -> Vec<&'static str> {
    let progress = EndpointProgress { webhook: wh(1), position, attempts, wants_checkpoint: false };
    world.events(NODE, Action::RecordDeliveries(RecordDeliveries { endpoints: vec![progress] }))
}

pub(super) fn outbox(world: &World) -> &Outbox {
    &world.state.webhooks.outboxes[&wh(1)]
}

#[test]
fn an_attempt_counts_once_however_often_it_is_recorded() {
    let (mut world, first) = with_events();
    let attempts = vec![failed(first, 1, Some(T0 + 5)), delivered(first + 1, 1)];
    assert_eq!(record(&mut world, first + 1, attempts.clone()), ["-"], "attempts are not audited");
    let expected = outbox(&world).clone();
    assert_eq!(expected.open[&first], OpenRetry { attempts: 1, due_at: T0 + 5 });
    assert_eq!(record(&mut world, first + 1, attempts), [""; 0]);
    assert_eq!(*outbox(&world), expected);
    for stale in [failed(first, 1, None), failed(first, 3, None), delivered(first + 1, 2)] {
        record(&mut world, 0, vec![stale]);
        assert_eq!(*outbox(&world), expected, "an attempt that is not the next one");
    }
    record(&mut world, 0, vec![delivered(first, 2)]);
    assert!(outbox(&world).open.is_empty());
}

#[test]
fn position_skips_events_handled_out_of_order() {
    let (mut world, first) = with_events();
    record(&mut world, first - 1, vec![delivered(first + 2, 1), failed(first + 1, 1, Some(T0))]);
    assert_eq!(outbox(&world).progress.position, first - 1);
    assert!(outbox(&world).is_finished(first + 2) && !outbox(&world).is_finished(first));
    record(&mut world, first - 1, vec![delivered(first, 1)]);
    assert_eq!(outbox(&world).progress.position, first + 2);
    assert!(outbox(&world).progress.ahead.is_empty());
    let end = world.state.chain_end(ALICE_TENANT);
    record(&mut world, u64::MAX, vec![delivered(end + 1, 1)]);
    assert_eq!(outbox(&world).progress.position, end, "never beyond the end of the chain");
}

#[test]
fn a_delivery_without_a_next_attempt_has_failed_and_can_be_retried() {
    let (mut world, first) = with_events();
    record(&mut world, first, vec![failed(first, 1, None)]);
    let delivery = outbox(&world).log[0].clone();
    assert_eq!((delivery.status, delivery.attempts), (DeliveryStatus::Failed, 1));
    assert_eq!(delivery.response_body.as_deref(), Some("oops"));
    assert!(outbox(&world).open.is_empty());
    let retry = RetryDelivery { webhook: wh(1), delivery: delivery.id };
    world.events(ALICE, Action::RetryDelivery(retry));
    assert_eq!(outbox(&world).open[&first], OpenRetry { attempts: 1, due_at: T0 });
    assert_eq!(outbox(&world).log[0].status, DeliveryStatus::Pending);
    record(&mut world, first, vec![delivered(first, 2)]);
    let retried = &outbox(&world).log[0];
    assert_eq!((retried.status, retried.attempts), (DeliveryStatus::Delivered, 2));
    assert_eq!((retried.id, &retried.response_body), (delivery.id, &None));
    assert_eq!(outbox(&world).log.len(), 1, "a delivery is logged once");
    let unknown = RetryDelivery { webhook: wh(1), delivery: DeliveryId([9; 16]) };
    let no_delivery = Rejection::NotFound(ResourceKind::Delivery);
    let no_webhook = Rejection::NotFound(ResourceKind::Webhook);
    world.assert_rejected(vec![
        ("unknown delivery", ALICE, Action::RetryDelivery(unknown), no_delivery),
        ("another tenant", BOB, Action::RetryDelivery(retry), no_webhook),
    ]);
}

#[test]
fn the_last_hundred_deliveries_are_kept() {
    let (mut world, first) = with_events();
    let last = first + u64::from(ENOUGH_EVENTS) - 1;
    record(&mut world, last, (first..=last).map(|seq| delivered(seq, 1)).collect());
    let kept: Vec<u64> = outbox(&world).log.iter().map(|delivery| delivery.seq).collect();
    assert_eq!(kept, (last - 99..=last).collect::<Vec<_>>());
}

#[test]
fn an_endpoint_whose_every_attempt_fails_for_five_days_is_disabled() {
    let patience = limits::WEBHOOK_FAILING_MAX_S * 1000;
    let (mut world, first) = with_events();
    record(&mut world, first, vec![failed(first, 1, Some(T0))]);
    let mut later = world.clone().at(T0 + patience - 1);
    assert_eq!(record(&mut later, first, vec![failed(first, 2, Some(T0))]), ["-"]);
    let mut later = later.at(T0 + patience);
    let names = record(&mut later, first, vec![failed(first, 3, Some(T0))]);
    assert_eq!(names, ["-", "webhook.disabled"]);
    let disabled = later.state.webhooks[&wh(1)].disabled;
    assert_eq!(disabled, Some((DisabledReason::Failing, T0 + patience)));
    assert_eq!(
        record(&mut later, first, vec![failed(first, 4, Some(T0))]),
        ["-"],
        "the endpoint is disabled once"
    );
    let retry = RetryDelivery { webhook: wh(1), delivery: outbox(&later).log[0].id };
    let rejection = Rejection::WebhookDisabled;
    later.rejects("disabled", ALICE, Action::RetryDelivery(retry), rejection);
    // A success resets the five-day timer.
    record(&mut world, first + 1, vec![delivered(first + 1, 1), failed(first + 2, 1, Some(T0))]);
    let mut later = world.at(T0 + patience - 1);
    assert_eq!(record(&mut later, first, vec![delivered(first, 2)]), ["-"]);
    let mut later = later.at(T0 + patience);
    assert_eq!(record(&mut later, first, vec![failed(first + 2, 2, Some(T0))]), ["-"]);
}

#[test]
fn a_410_disables_an_endpoint_from_version_2_unless_it_predates_an_update() {
    for (version, status, sent_at, expected) in [
        (Version(2), 410, T0, Some((DisabledReason::Gone, T0))),
        (Version(2), 410, T0 - 1, None),
        (Version(2), 404, T0, None),
        (Version::FIRST, 410, T0, None),
    ] {
        let (mut world, first) = with_events();
        world.state.version = version;
        let failure =
            FailedAttempt { fault: DeliveryError::Status, status: Some(status), body: None };
        let failed = attempt(first, 1, AttemptResult::Failed(failure), Some(T0));
        record(&mut world, first, vec![DeliveryAttempt { at: sent_at, ..failed }]);
        assert_eq!(world.state.webhooks[&wh(1)].disabled, expected, "{version:?} {status}");
        assert!(outbox(&world).open.contains_key(&first), "the event stays pending");
    }
}

#[test]
fn oversized_records_are_rejected_and_deleted_endpoints_ignored() {
    let (mut world, first) = with_events();
    let record_attempts = |attempts| {
        let progress =
            EndpointProgress { webhook: wh(1), position: 0, attempts, wants_checkpoint: false };
        Action::RecordDeliveries(RecordDeliveries { endpoints: vec![progress] })
    };
    let mut long_body = failed(first, 1, None);
    if let AttemptResult::Failed(failure) = &mut long_body.result {
        failure.body = Some("x".repeat(limits::WEBHOOK_BODY_KEPT_BYTES + 1));
    }
    let too_many = vec![delivered(first, 1); limits::WEBHOOK_RECORD_ATTEMPTS_MAX + 1];
    for attempts in [vec![long_body], too_many] {
        let result = world.state.decide(T0, &command(NODE, record_attempts(attempts)));
        assert_eq!(invalid_field(result), "attempts");
    }
    let twice = (0..2).map(|_| EndpointProgress {
        webhook: wh(1),
        position: 0,
        attempts: Vec::new(),
        wants_checkpoint: false,
    });
    let twice = Action::RecordDeliveries(RecordDeliveries { endpoints: twice.collect() });
    assert_eq!(invalid_field(world.state.decide(T0, &command(NODE, twice))), "endpoints");
    world.events(ALICE, DeleteWebhook(wh(1)).into());
    assert_eq!(record(&mut world, first, vec![delivered(first, 1)]), [""; 0]);
    assert!(world.state.webhooks.outboxes.is_empty());
}

#[test]
fn the_number_of_open_retries_is_limited() {
    let (mut world, first) = with_events();
    let full = Outbox {
        open: (10_000..10_000 + limits::WEBHOOK_OPEN_RETRIES_HARD_MAX as u64)
            .map(|seq| (seq, OpenRetry { attempts: 1, due_at: T0 }))
            .collect(),
        ..outbox(&world).clone()
    };
    world.state.webhooks.insert_outbox(wh(1), std::sync::Arc::new(full));
    record(&mut world, first, vec![failed(first, 1, Some(T0))]);
    assert_eq!(outbox(&world).open.len(), limits::WEBHOOK_OPEN_RETRIES_HARD_MAX);
    let delivery = &outbox(&world).log[0];
    assert_eq!(delivery.status, DeliveryStatus::Failed);
    let retry = RetryDelivery { webhook: wh(1), delivery: delivery.id };
    let most = limits::WEBHOOK_OPEN_RETRIES_MAX as u64;
    let rejection = Rejection::too_many(
        "pending retries for this webhook",
        most,
        "Repair the endpoint, so that they succeed.",
    );
    world.rejects("full", ALICE, Action::RetryDelivery(retry), rejection);
}
