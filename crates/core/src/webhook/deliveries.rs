//! Delivery commands. Nodes send the events and report each attempt here. Attempts are numbered, so
//! reporting is idempotent.

use std::{collections::BTreeSet, sync::Arc};

use authrai_codec::Sha256;
use serde::{Deserialize, Serialize};

use super::{
    CHECKPOINT_NAME, CHECKPOINT_SEQ, Delivery, DeliveryError, DeliveryStatus, DisabledReason,
    OpenRetry, Outbox, QueuedCheckpoint, Webhook, WebhookEvent, commands::find,
};
use crate::{
    Decide, Decided, Decision, Event, Gate, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    codec::stored_enum,
    id::{DeliveryId, EventId, WebhookId},
    limits,
    text::invalid,
};

/// The HTTP status by which an endpoint asks for no more messages (Standard Webhooks 1.0).
const GONE: u16 = 410;

/// Reports the calling node's delivery attempts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordDeliveries {
    /// Progress per endpoint, without duplicates.
    pub endpoints: Vec<EndpointProgress>,
}

/// One endpoint's attempts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointProgress {
    pub webhook: WebhookId,
    /// Every event up to this sequence number has been handled.
    pub position: u64,
    /// The attempts, in completion order.
    pub attempts: Vec<DeliveryAttempt>,
    /// Whether it is time for the next checkpoint.
    pub wants_checkpoint: bool,
}

/// An attempt to deliver an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryAttempt {
    /// The event's sequence number in its chain, or [`CHECKPOINT_SEQ`].
    pub seq: u64,
    pub event: EventId,
    pub event_name: String,
    /// The attempt number for this event, starting at 1.
    pub number: u32,
    /// When the attempt started, by the node's clock.
    pub at: Millis,
    pub latency_ms: u32,
    pub result: AttemptResult,
    /// When to retry, if this attempt failed.
    pub retry_at: Option<Millis>,
}

stored_enum! {
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum AttemptResult {
        /// The endpoint accepted the event with this HTTP status.
        1 => Delivered(u16),
        2 => Failed(FailedAttempt),
    }
}

/// Why an attempt to deliver an event failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedAttempt {
    pub fault: DeliveryError,
    /// The HTTP status, if there was a response.
    pub status: Option<u16>,
    /// The start of the response body.
    pub body: Option<String>,
}

impl Decide for RecordDeliveries {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let mut seen = BTreeSet::new();
        let mut events = Vec::new();
        for progress in &self.endpoints {
            progress.check()?;
            if !seen.insert(progress.webhook) {
                return Err(invalid("endpoints", "contains a duplicate endpoint"));
            }

            // The endpoint may have been deleted.
            let Some(webhook) = state.webhooks.get(&progress.webhook) else { continue };
            let Some(old) = state.webhooks.outbox(&progress.webhook) else { continue };

            let chain = webhook.tenant;
            let chain_end = state.chain_end(chain);
            let mut outbox = progress.add_to(old, at, chain_end);
            if progress.wants_checkpoint && outbox.takes_checkpoint(webhook, chain_end) {
                outbox.queue_checkpoint(state.chain(chain).head.clone(), at);
            }

            let disabled = disable(state, webhook, &outbox, &progress.attempts, at);
            if outbox != **old {
                let recorded = WebhookEvent::DeliveriesRecorded(webhook.id, Arc::new(outbox));
                events.push(Event::new(chain, recorded));
            }
            if let Some(disabled) = disabled {
                events.push(Event::new(chain, disabled));
            }
        }
        Ok(Decision::of(events, ()))
    }
}

impl EndpointProgress {
    fn check(&self) -> Result<(), Rejection> {
        if self.attempts.len() > limits::WEBHOOK_RECORD_ATTEMPTS_MAX {
            return Err(invalid("attempts", "has more attempts than one command can report"));
        }
        if !self.attempts.iter().all(DeliveryAttempt::is_bounded) {
            return Err(invalid("attempts", "has a string that is too long to store"));
        }
        Ok(())
    }

    fn add_to(&self, old: &Outbox, at: Millis, chain_end: u64) -> Outbox {
        let mut outbox = old.clone();
        for attempt in self.attempts.iter().filter(|attempt| attempt.seq <= chain_end) {
            attempt.add_to(&mut outbox, self.webhook, at);
        }
        outbox.advance_to(self.position.min(chain_end));
        outbox
    }
}

impl DeliveryAttempt {
    /// Whether the attempt's strings are short enough to store.
    fn is_bounded(&self) -> bool {
        let body_bytes = match &self.result {
            AttemptResult::Failed(failure) => failure.body.as_ref().map_or(0, String::len),
            AttemptResult::Delivered(_) => 0,
        };
        body_bytes <= limits::WEBHOOK_BODY_KEPT_BYTES
            && self.event_name.len() <= limits::EVENT_NAME_MAX_BYTES
    }

    /// Whether the endpoint responded with 410. An attempt from before the webhook's last update
    /// does not count, because its URL may have been replaced since.
    fn says_gone(&self, webhook: &Webhook) -> bool {
        let AttemptResult::Failed(failure) = &self.result else { return false };
        failure.status == Some(GONE) && self.at >= webhook.updated_at
    }

    fn add_to(&self, outbox: &mut Outbox, webhook: WebhookId, at: Millis) {
        let earlier_attempts = match outbox.open.get(&self.seq) {
            Some(open) => open.attempts,
            None if outbox.is_finished(self.seq) => return,
            None => 0,
        };
        let is_replaced = self.seq == CHECKPOINT_SEQ
            && outbox.progress.checkpoint.as_ref().map(QueuedCheckpoint::id) != Some(self.event);
        if is_replaced || earlier_attempts.checked_add(1) != Some(self.number) {
            return;
        }

        outbox.progress.ahead.insert(self.seq);
        let failed = matches!(self.result, AttemptResult::Failed(_));
        let was_open = outbox.open.remove(&self.seq).is_some();
        let has_room = was_open || outbox.open.len() < limits::WEBHOOK_OPEN_RETRIES_HARD_MAX;
        let retry_at = if failed && has_room { self.retry_at } else { None };
        if let Some(due_at) = retry_at {
            outbox.open.insert(self.seq, OpenRetry { attempts: self.number, due_at });
        }

        let delivery = self.delivery(webhook, retry_at);
        // A lost event says nothing about the endpoint's health.
        if delivery.fault != Some(DeliveryError::EventLost) {
            if failed {
                outbox.progress.failing_since.get_or_insert(at);
            } else {
                outbox.progress.failing_since = None;
            }
        }
        outbox.log_delivery(delivery);
    }

    fn delivery(&self, webhook: WebhookId, retry_at: Option<Millis>) -> Delivery {
        let (status, response_status, fault, response_body) = match &self.result {
            AttemptResult::Delivered(code) => (DeliveryStatus::Delivered, Some(*code), None, None),
            AttemptResult::Failed(failure) => {
                let is_last = retry_at.is_none();
                let status = if is_last { DeliveryStatus::Failed } else { DeliveryStatus::Pending };
                (status, failure.status, Some(failure.fault), failure.body.clone())
            }
        };

        Delivery {
            id: delivery_id(webhook, self.event, self.seq),
            seq: self.seq,
            event: self.event,
            event_name: self.event_name.clone(),
            status,
            attempts: self.number,
            last_attempt_at: self.at,
            next_attempt_at: retry_at,
            latency_ms: self.latency_ms,
            response_status,
            fault,
            response_body,
        }
    }
}

/// Builds the id from the event's time, the low bits of its sequence number and a digest. All
/// attempts therefore share an id, and an endpoint's delivery ids sort in event order.
fn delivery_id(webhook: WebhookId, event: EventId, seq: u64) -> DeliveryId {
    let digest = Sha256::new().chain_update(webhook.0).chain_update(event.0).finalize();
    let mut id = event.0;
    id[6..10].copy_from_slice(&seq.to_be_bytes()[4..]);
    id[10..].copy_from_slice(&digest[..6]);
    DeliveryId(id)
}

/// Disables an endpoint that is gone, or has been failing continuously for too long.
fn disable(
    state: &State,
    webhook: &Webhook,
    outbox: &Outbox,
    attempts: &[DeliveryAttempt],
    at: Millis,
) -> Option<WebhookEvent> {
    if webhook.disabled.is_some() {
        return None;
    }

    let is_gone = attempts.iter().any(|attempt| attempt.says_gone(webhook));
    let failing_max_ms = limits::WEBHOOK_FAILING_MAX_S * 1000;
    let reason = if is_gone && Gate::GoneWebhooks.is_open(state.version) {
        DisabledReason::Gone
    } else if at >= outbox.progress.failing_since?.saturating_add(failing_max_ms) {
        DisabledReason::Failing
    } else {
        return None;
    };

    let mut webhook = webhook.clone();
    webhook.disable(reason, at, state.chain_end(webhook.tenant), outbox.progress.position);
    webhook.edits = webhook.edits.next(state.version);
    Some(WebhookEvent::Disabled(Arc::new(webhook)))
}

/// Retries a delivery immediately, whatever its status. Its event must not have been pruned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetryDelivery {
    pub webhook: WebhookId,
    pub delivery: DeliveryId,
}

impl Decide for RetryDelivery {
    type Reply = Arc<Delivery>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let webhook = find(state, caller, self.webhook)?;
        let missing = Rejection::NotFound(ResourceKind::Delivery);
        let outbox = state.webhooks.outbox(&webhook.id).ok_or(missing.clone())?;
        let old = outbox.delivery(self.delivery).ok_or(missing)?;

        if webhook.disabled.is_some() {
            return Err(Rejection::WebhookDisabled);
        }
        let first_seq = state.chain(webhook.tenant).first_seq();
        if old.seq != CHECKPOINT_SEQ && old.seq < first_seq {
            return Err(Rejection::EventPruned(first_seq));
        }
        let max = limits::WEBHOOK_OPEN_RETRIES_MAX;
        if !outbox.open.contains_key(&old.seq) && outbox.open.len() >= max {
            let remedy = "Repair the endpoint, so that they succeed.";
            return Err(Rejection::too_many(
                "pending retries for this webhook",
                max as u64,
                remedy,
            ));
        }

        let delivery = Delivery {
            status: DeliveryStatus::Pending,
            next_attempt_at: Some(at),
            ..Delivery::clone(old)
        };
        let mut outbox = Outbox::clone(outbox);
        let open = OpenRetry { attempts: delivery.attempts, due_at: at };
        outbox.open.insert(delivery.seq, open);
        outbox.log_delivery(delivery.clone());

        let event = WebhookEvent::DeliveriesRecorded(webhook.id, Arc::new(outbox));
        Ok(Decision::one(webhook.tenant, event, Arc::new(delivery)))
    }
}

impl Outbox {
    /// Whether a new checkpoint can be queued. The endpoint must be enabled and subscribe to
    /// checkpoints. If there is a previous checkpoint, its delivery must have been attempted, and
    /// the chain must have grown since it was queued.
    pub fn takes_checkpoint(&self, webhook: &Webhook, chain_end: u64) -> bool {
        webhook.disabled.is_none()
            && webhook.events.contains(CHECKPOINT_NAME)
            && self.progress.checkpoint.as_ref().is_none_or(|last| last.head.seq < chain_end)
            && self.open.get(&CHECKPOINT_SEQ).is_none_or(|open| open.attempts > 0)
    }
}
