//! Webhook endpoints: the URLs to which the cluster sends a tenant's events.
//!
//! An endpoint subscribes to events by name and has a signing secret, which is stored sealed. The
//! tenant's audit chain serves as the queue: an [`Outbox`] holds the endpoint's position in it,
//! plus the few deliveries awaiting a retry.

mod checkpoint;
mod commands;
mod deliveries;
mod events;
mod filter;
mod outbox;
mod records;
mod selector;
#[cfg(test)]
mod tests;

pub use crate::webhook::filter::{choices, is_valid_filter};
pub use checkpoint::{CHECKPOINT_NAME, CHECKPOINT_SEQ, QueuedCheckpoint};
pub use commands::{CreateWebhook, DeleteWebhook, RotateWebhookSecret, UpdateWebhook};
pub use deliveries::{
    AttemptResult, DeliveryAttempt, EndpointProgress, FailedAttempt, RecordDeliveries,
    RetryDelivery,
};
pub use events::WebhookEvent;
pub use outbox::{Delivery, DeliveryError, DeliveryStatus, OpenRetry, Outbox, Progress};
pub use records::{
    APPROVAL_REQUESTED, APPROVAL_REVIEWED, DisabledReason, EVERY_EVENT, PastFilter,
    PreviousSigningSecret, SealedSecret, Webhook, WebhookFormat, Webhooks,
};
pub use selector::{Deciders, Selector, Topic};
