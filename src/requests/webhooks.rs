//! Requests that create and test webhook endpoints, or replace their signing secrets. This module
//! must not know how events are delivered.

use std::{collections::BTreeSet, sync::Arc};

use authrai_core::{
    Action, Decide, Refusal, ResourceKind,
    id::{EventId, OrgId, Tenant, WebhookId},
    rfc3339,
    webhook::{CreateWebhook, RotateWebhookSecret, Webhook},
};
use serde_json::json;

use super::{Requests, WebhookWithSecret, WithSecret};
use crate::{
    actors::{CommandError, ProposalResult, RequestContext},
    fair::{Capacity, Limiter},
    limits, outbound,
    sys::{clock, mint},
    webhooks::{Answer, Message, OutgoingMessage, SigningSecret},
};

/// The type of test messages. No event has this name.
const TEST_NAME: &str = "webhook.test";

/// A new endpoint.
#[derive(Debug, Clone)]
pub struct NewWebhook {
    /// The tenant of the caller.
    pub tenant: Tenant,
    /// The URL, which [`Requests::check_webhook_url`] must have accepted.
    pub url: String,
    /// The names of the events to deliver, or only `*` for all events.
    pub events: BTreeSet<String>,
    /// The purpose.
    pub description: Option<String>,
}

/// Returns the limit of concurrent test messages on a node.
pub(super) fn test_limiter() -> Limiter<OrgId> {
    let of_one = limits::webhooks::WEBHOOK_TESTS_PER_ORGANIZATION_MAX;
    Limiter::new(Capacity::new(limits::webhooks::WEBHOOK_TESTS_MAX, of_one))
}

impl Requests {
    /// Checks the URL of an endpoint.
    ///
    /// # Errors
    ///
    /// The end of a sentence that begins with the name of the invalid field.
    pub fn check_webhook_url(&self, url: &str) -> Result<(), String> {
        outbound::check_url(url, self.actors.node.deliverer.allows_private()).map(|_| ())
    }

    /// Creates an endpoint with a new signing secret.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_webhook(
        &self,
        context: RequestContext,
        new: NewWebhook,
    ) -> ProposalResult<WebhookWithSecret> {
        let id = WebhookId::from_ulid(mint::ulid());
        let secret = SigningSecret::mint();
        let sealed_secret = secret.seal(&self.actors.node.key_file, new.tenant, id, 1).sealed;
        let NewWebhook { url, events, description, .. } = new;
        let create = CreateWebhook { id, url, events, description, sealed_secret };
        self.propose_with_signing_secret(context, create, &secret).await
    }

    /// Replaces the signing secret of an endpoint. For `grace_s` seconds, messages have signatures
    /// with both secrets.
    ///
    /// # Errors
    ///
    /// As [`Requests::create_webhook`].
    pub async fn rotate_webhook_secret(
        &self,
        context: RequestContext,
        tenant: Tenant,
        id: WebhookId,
        grace_s: u64,
    ) -> ProposalResult<WebhookWithSecret> {
        let version = self.find_webhook(tenant, id)?.secret.version.saturating_add(1);
        let new = SigningSecret::mint();
        let secret = new.seal(&self.actors.node.key_file, tenant, id, version);
        let rotate = RotateWebhookSecret { id, secret, grace_s };
        self.propose_with_signing_secret(context, rotate, &new).await
    }

    fn find_webhook(&self, tenant: Tenant, id: WebhookId) -> Result<Arc<Webhook>, CommandError> {
        let not_found = CommandError::Refused(Refusal::NotFound(ResourceKind::Webhook(())));
        let view = self.actors.node.views.load();
        view.state.webhooks.find(tenant, id).cloned().ok_or(not_found)
    }

    async fn propose_with_signing_secret<C>(
        &self,
        context: RequestContext,
        command: C,
        secret: &SigningSecret,
    ) -> ProposalResult<WebhookWithSecret>
    where
        C: Decide<Reply = Arc<Webhook>> + Into<Action>,
    {
        let proposals = &self.actors.node.proposals;
        let completed = proposals.propose_with_secret(context, command, &secret.text()).await?;
        completed.try_map(|(value, secret)| {
            let secret = SigningSecret::read(&secret).ok_or(CommandError::Unrecoverable)?;
            Ok(WithSecret { value, secret })
        })
    }

    /// Sends a signed test message to an endpoint, even if the endpoint is disabled. The message
    /// contains no event, and is sent only once.
    ///
    /// # Errors
    ///
    /// If the endpoint does not exist, or this node has reached its limit of concurrent tests.
    pub async fn test_webhook(
        &self,
        tenant: Tenant,
        id: WebhookId,
    ) -> Result<Answer, CommandError> {
        let webhook = self.find_webhook(tenant, id)?;
        let _permit = self.webhook_tests.enter(tenant.org)?;
        let at = clock::now_ms();
        let key_file = &self.actors.node.key_file;
        let open = |sealed| SigningSecret::open(key_file, tenant, id, sealed);
        let secrets = webhook.secrets_at(at).map(open).collect::<Result<Vec<_>, _>>();
        let secrets = secrets.map_err(|error| CommandError::Failed(error.to_string()))?;
        let event = EventId::from_ulid(mint::ulid());
        let data = [
            ("webhook_id".to_owned(), json!(id.to_string())),
            ("message".to_owned(), json!("This is a test. Nothing has happened.")),
        ];
        let data = data.into_iter().collect();
        let message = Message::new(tenant, event, TEST_NAME.to_owned(), &rfc3339::millis(at), data);
        let parcel = OutgoingMessage {
            url: &webhook.url,
            id: &event.to_string(),
            timestamp_s: at / 1000,
            secrets: &secrets,
            body: message.body,
        };
        Ok(self.actors.node.deliverer.post(parcel).await)
    }
}
