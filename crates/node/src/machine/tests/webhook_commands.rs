//! Random webhook commands: endpoints with few ids, and attempts that are due, not due, or for
//! deleted endpoints.

use std::collections::BTreeSet;

use authrai_core::{
    id::*,
    testing::{samples::new_webhook, world::*},
    webhook::*,
    *,
};
use proptest::{
    collection::{btree_set, vec},
    option,
    prelude::*,
    sample::select,
};

fn id() -> impl Strategy<Value = WebhookId> {
    (1u128..5).prop_map(WebhookId::from_ulid)
}

fn events() -> impl Strategy<Value = BTreeSet<String>> {
    let named = select(vec!["*", "token.issued", "token.denied", "agent.created", "no.such"]);
    vec(named, 0..3).prop_map(|names| names.into_iter().map(str::to_owned).collect())
}

fn selector() -> impl Strategy<Value = Selector> {
    let resources = btree_set((1u128..4).prop_map(ResourceId::from_ulid), 0..3);
    let groups = btree_set(select(vec!["admin", "member", " "]).prop_map(String::from), 0..3);
    (option::weighted(0.15, resources), option::weighted(0.15, groups), any::<bool>()).prop_map(
        |(resources, approver_groups, include_self_confirmations)| Selector {
            resources,
            approver_groups,
            include_self_confirmations,
        },
    )
}

fn url() -> impl Strategy<Value = String> {
    prop_oneof![
        6 => Just("https://a.example/hook?key=1".to_owned()),
        1 => Just(String::new()),
        1 => Just("x".repeat(3_000)),
    ]
}

fn secret() -> impl Strategy<Value = SealedSecret> {
    (1u32..5, 0u8..8).prop_map(|(version, bytes)| SealedSecret { version, sealed: vec![bytes; 72] })
}

/// All that a chat's URL shows.
const ORIGIN: &str = "https://a.example";

/// Generates tenant commands.
pub(super) fn webhooks() -> impl Strategy<Value = Action> {
    let grace = prop_oneof![Just(0), 1u64..100, Just(u64::MAX)];
    let update = (
        id(),
        option::weighted(0.2, url()),
        option::weighted(0.3, events()),
        option::weighted(0.8, any::<bool>()),
    );
    prop_oneof![
        4 => (id(), url(), events(), selector(), 0u8..8).prop_map(|(id, url, events, selector, sealed)| {
            Action::CreateWebhook(CreateWebhook { id, url, events, selector, ..new_webhook(sealed) })
        }),
        1 => (id(), events(), select(WebhookFormat::ALL.to_vec())).prop_map(|(id, events, format)| {
            let (url, sample) = (ORIGIN.into(), new_webhook(8));
            CreateWebhook { id, url, events, format, include_arguments: true, ..sample }.into()
        }),
        5 => update.prop_map(|(id, url, events, enabled)| {
            UpdateWebhook { id, url, events, enabled, ..UpdateWebhook::default() }.into()
        }),
        1 => (id(), secret()).prop_map(|(id, secret)| {
            let (url, sealed_url) = (Some(ORIGIN.into()), Some(secret));
            UpdateWebhook { id, url, sealed_url, ..UpdateWebhook::default() }.into()
        }),
        1 => (id(), selector()).prop_map(|(id, selector)| {
            Action::UpdateWebhook(UpdateWebhook {
                id,
                resources: Some(selector.resources),
                approver_groups: Some(selector.approver_groups),
                include_self_confirmations: Some(selector.include_self_confirmations),
                ..UpdateWebhook::default()
            })
        }),
        1 => id().prop_map(|id| DeleteWebhook(id).into()),
        2 => (id(), secret(), grace).prop_map(|(id, secret, grace_s)| {
            Action::RotateWebhookSecret(RotateWebhookSecret { id, secret, grace_s })
        }),
        2 => (id(), 0u8..8).prop_map(|(webhook, delivery)| {
            let delivery = DeliveryId([delivery; 16]);
            Action::RetryDelivery(RetryDelivery { webhook, delivery })
        }),
    ]
}

/// Generates node reports.
pub(super) fn reports() -> impl Strategy<Value = Action> {
    let result = prop_oneof![
        2 => Just(AttemptResult::Delivered(200)),
        3 => (select(DeliveryError::ALL.to_vec()), 0usize..1_060).prop_map(|(fault, bytes)| {
            let body = Some("b".repeat(bytes));
            AttemptResult::Failed(FailedAttempt { fault, status: Some(500), body })
        }),
    ];
    let attempt = (0u64..30, 1u32..4, result, option::of(T0..T0 + 60_000)).prop_map(
        |(seq, number, result, retry_at)| DeliveryAttempt {
            seq,
            event: EventId([seq as u8; 16]),
            event_name: "token.issued".into(),
            number,
            at: T0,
            latency_ms: 5,
            result,
            retry_at,
        },
    );
    let progress = (id(), prop_oneof![0u64..30, Just(u64::MAX)], vec(attempt, 0..6), any::<bool>())
        .prop_map(|(webhook, position, attempts, wants_checkpoint)| EndpointProgress {
            webhook,
            position,
            attempts,
            wants_checkpoint,
        });
    vec(progress, 0..3)
        .prop_map(|endpoints| Action::RecordDeliveries(RecordDeliveries { endpoints }))
}

/// Adapts a command to the state, using a logged delivery, a secret's next version, or the opposite
/// of an endpoint's status.
pub(super) fn fit_to_state(state: &State, action: &mut Action) {
    match action {
        Action::RetryDelivery(retry) => {
            let outboxes = state.webhooks.outboxes.iter();
            let candidates = outboxes.filter(|(_, outbox)| !outbox.log.is_empty());
            // Prefers a disabled endpoint, which is rare.
            let chosen = candidates.max_by_key(|(id, _)| state.webhooks[*id].disabled.is_some());
            if let Some((webhook, outbox)) = chosen {
                let place = usize::from(retry.delivery.0[0]) % outbox.log.len();
                *retry = RetryDelivery { webhook: *webhook, delivery: outbox.log[place].id };
            }
        }
        Action::UpdateWebhook(change) if change.enabled.is_some() => {
            // Prefers an endpoint with a delivery to retry, which is rare.
            let logged = state.webhooks.outboxes.iter().find(|(_, outbox)| !outbox.log.is_empty());
            change.id = logged.map_or(change.id, |(id, _)| *id);
            if let Some(webhook) = state.webhooks.get(&change.id) {
                change.enabled = Some(webhook.disabled.is_some());
            }
        }
        Action::RotateWebhookSecret(change) if change.secret.version > 1 => {
            if let Some(webhook) = state.webhooks.get(&change.id) {
                change.secret.version = webhook.secret.version + 1;
            }
        }
        Action::RecordDeliveries(report) => {
            for progress in &mut report.endpoints {
                let Some(outbox) = state.webhooks.outboxes.get(&progress.webhook) else { continue };
                let start = outbox.progress.position.saturating_sub(5);
                for (place, attempt) in progress.attempts.iter_mut().enumerate() {
                    // The first attempt is for the next event, because few others exist.
                    attempt.seq = match place {
                        0 => outbox.progress.position + 1,
                        _ => attempt.seq.saturating_add(start),
                    };
                    let open = outbox.open.get(&attempt.seq).map_or(0, |open| open.attempts);
                    if attempt.number < 3 {
                        attempt.number = open + 1;
                    }
                }
            }
        }
        _ => {}
    }
}

/// Asserts the outbox invariants that hold after any command.
pub(super) fn assert_outboxes_are_valid(state: &State) {
    use authrai_core::limits;
    assert!(state.webhooks.outboxes.keys().eq(state.webhooks.values().map(|webhook| &webhook.id)));
    for (id, outbox) in &state.webhooks.outboxes {
        let progress = &outbox.progress;
        let chain_end = state.chain_end(state.webhooks[id].tenant);
        assert!(progress.position <= chain_end);
        assert!(progress.ahead.iter().all(|seq| *seq > progress.position + 1));
        assert!(outbox.open.keys().all(|seq| outbox.is_finished(*seq)));
        assert!(outbox.open.len() <= limits::WEBHOOK_OPEN_RETRIES_HARD_MAX);
        assert!(outbox.log.len() <= limits::WEBHOOK_DELIVERIES_KEPT);
        for delivery in &outbox.log {
            let open = outbox.open.get(&delivery.seq).map(|open| open.attempts);
            let pending = delivery.status == DeliveryStatus::Pending;
            assert_eq!(open, pending.then_some(delivery.attempts), "{delivery:?}");
        }
    }
}
