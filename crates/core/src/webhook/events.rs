//! Webhook endpoint events.

use std::sync::Arc;

use authrai_codec::Sha256;
use serde_json::json;

use super::{Outbox, SealedSecret, Webhook};
use crate::{
    Data, Hash, Millis, State,
    audited::{change, events, object, origin_only, time},
    capacity::stored::Size,
    cluster::TrustAnchor,
    id::WebhookId,
};

events! {
    /// A webhook endpoint event. Audited events carry the endpoint's state after the change, or its
    /// final state if it was deleted.
    pub enum WebhookEvent {
        /// The endpoint was created, with this outbox.
        Created(webhook: Arc<Webhook>, outbox: Arc<Outbox>) = "webhook.created", data(webhook);
        /// The listed fields were updated.
        Updated(webhook: Arc<Webhook>, old: Arc<Webhook>, changed: Vec<&'static str>) =
            "webhook.updated", change(data(old), data(webhook), changed, &["webhook_id", "url"]);
        /// The endpoint was enabled, with this outbox.
        Enabled(webhook: Arc<Webhook>, outbox: Arc<Outbox>) =
            "webhook.enabled", status_data(webhook);
        /// The endpoint was disabled.
        Disabled(webhook: Arc<Webhook>) = "webhook.disabled", status_data(webhook);
        /// The endpoint has a new secret.
        SecretRotated(webhook: Arc<Webhook>) = "webhook.secret_rotated", rotation_data(webhook);
        /// The endpoint was deleted at this time.
        Deleted(webhook: Arc<Webhook>, at: Millis) = "webhook.deleted", data(webhook);
    }
    bookkeeping {
        /// The endpoint's outbox has changed.
        DeliveriesRecorded(WebhookId, Arc<Outbox>);
        /// The old secret's grace period ended.
        PreviousSecretForgotten(WebhookId);
    }
}

fn data(webhook: &Webhook) -> Data {
    let selector = &webhook.selector;
    let resources: Option<Vec<String>> =
        selector.resources.as_ref().map(|ids| ids.iter().map(ToString::to_string).collect());

    object(json!({
        "webhook_id": webhook.id.to_string(),
        "url": origin_only(&webhook.url),
        "name": webhook.name,
        "format": webhook.format.as_str(),
        "include_arguments": webhook.include_arguments,
        "events": webhook.events,
        "resources": resources,
        "approver_groups": selector.approver_groups,
        "include_self_confirmations": selector.include_self_confirmations,
        "description": webhook.description,
    }))
}

fn status_data(webhook: &Webhook) -> Data {
    object(json!({
        "webhook_id": webhook.id.to_string(),
        "url": origin_only(&webhook.url),
        "enabled": webhook.disabled.is_none(),
        "reason": webhook.disabled.map(|(reason, _)| reason.as_str()),
    }))
}

fn rotation_data(webhook: &Webhook) -> Data {
    object(json!({
        "webhook_id": webhook.id.to_string(),
        "url": origin_only(&webhook.url),
        "old_secret_works_until": webhook.previous.as_ref().map(|old| time(old.works_until)),
    }))
}

/// Returns the tombstone key for a deleted endpoint's secret.
pub(super) fn digest(secret: &SealedSecret) -> Hash {
    Sha256::digest(&secret.sealed)
}

impl WebhookEvent {
    pub(crate) fn stored(&self, state: &State) -> Option<Size> {
        match self {
            Self::Created(webhook, _) => Size::new("events", webhook),
            Self::Updated(webhook, ..) => {
                Size::changed("events", webhook, state.webhooks.get(&webhook.id))
            }
            Self::Enabled(webhook, _) | Self::Disabled(webhook) | Self::SecretRotated(webhook) => {
                Size::uncounted("events", webhook)
            }
            // Each delivery is a separate record, whose size was checked when a node reported it.
            Self::DeliveriesRecorded(_, outbox) => Size::uncounted("attempts", &outbox.progress),
            Self::Deleted(..) | Self::PreviousSecretForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        if let Self::Enabled(webhook, _) | Self::Disabled(webhook) | Self::Deleted(webhook, _) =
            self
        {
            state.suspended_anchors.remove(&TrustAnchor::Webhook(webhook.id));
        }

        let webhooks = &mut state.webhooks;
        match self {
            Self::Created(webhook, outbox) | Self::Enabled(webhook, outbox) => {
                webhooks.insert(Arc::clone(webhook));
                webhooks.insert_outbox(webhook.id, Arc::clone(outbox));
            }
            Self::Updated(webhook, ..) | Self::Disabled(webhook) | Self::SecretRotated(webhook) => {
                webhooks.insert(Arc::clone(webhook));
            }
            Self::Deleted(webhook, at) => {
                webhooks.remove(webhook.id);
                state.retire_secret(digest(&webhook.secret), *at, webhook.tenant.org);
            }
            Self::DeliveriesRecorded(id, outbox) => webhooks.insert_outbox(*id, Arc::clone(outbox)),
            Self::PreviousSecretForgotten(id) => {
                if let Some(webhook) = webhooks.get(id) {
                    let webhook = Webhook { previous: None, ..Webhook::clone(webhook) };
                    webhooks.insert(Arc::new(webhook));
                }
            }
        }
    }
}
