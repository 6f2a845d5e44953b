//! Requests that create and test webhook endpoints, or rotate their signing secrets.

use std::{collections::BTreeSet, sync::Arc};

use authrai_core::{
    Action, Decide,
    id::{EventId, Tenant, WebhookId},
    origin_only, rfc3339,
    webhook::{
        CreateWebhook, RotateWebhookSecret, Selector, UpdateWebhook, Webhook, WebhookFormat,
    },
};
use authrai_net::outbound;
use authrai_protocol::webhook::{Message, SigningSecret, TEST_NAME, open_url, seal_url};
use authrai_sys::{clock, mint};
use serde_json::Map;
use sha2::{Digest, Sha256};

use super::{Requests, WebhookWithSecret, WithSecret};
use crate::{
    actors::{CommandError, ProposalResult, RequestContext},
    delivery::{DeliveryResult, Destination, chat},
};

/// Parameters for creating a webhook.
pub struct NewWebhook {
    pub name: Option<String>,
    /// The full URL.
    pub url: String,
    pub format: WebhookFormat,
    /// Whether chat messages show the arguments of calls.
    pub include_arguments: bool,
    /// An event filter.
    pub events: BTreeSet<String>,
    pub selector: Selector,
    pub description: Option<String>,
}

impl Requests {
    /// Validates an endpoint's URL.
    ///
    /// # Errors
    ///
    /// The error completes a sentence that starts with the invalid field's name.
    pub fn check_webhook_url(&self, url: &str) -> Result<(), String> {
        outbound::check_url(url, self.actors.node.deliverer.private_hosts()).map(|_| ())
    }

    /// Returns the command that creates an endpoint, and the endpoint's signing secret. A chat
    /// webhook has no signing secret. The URL must have passed [`Requests::check_webhook_url`].
    ///
    /// # Errors
    ///
    /// If this node lacks the key file's active key.
    pub fn webhook_creation(
        &self,
        tenant: Tenant,
        new: NewWebhook,
    ) -> Result<(CreateWebhook, Option<SigningSecret>), CommandError> {
        let NewWebhook { name, url, format, include_arguments, events, selector, description } =
            new;
        let id = WebhookId::from_ulid(mint::ulid());
        let key = self.actors.node.key_file.active()?;

        let secret = (!format.is_chat()).then(SigningSecret::mint);
        let (sealed, url) = match &secret {
            Some(secret) => (secret.seal(&key, tenant, id, 1), url),
            None => (seal_url(&url, &key, tenant, id, 1), origin_only(&url)),
        };

        let create = CreateWebhook {
            id,
            name,
            url,
            format,
            include_arguments,
            events,
            selector,
            description,
            sealed_secret: sealed.sealed,
        };
        Ok((create, secret))
    }

    /// Returns the command that changes an endpoint's URL. It is a no-op if the URL is the same.
    ///
    /// # Errors
    ///
    /// If this node lacks the key file's active key.
    pub fn webhook_move(
        &self,
        webhook: &Webhook,
        url: String,
    ) -> Result<UpdateWebhook, CommandError> {
        let Webhook { tenant, id, .. } = *webhook;
        let keys = &self.actors.node.key_file;
        let no_change = UpdateWebhook { id, ..UpdateWebhook::default() };
        if !webhook.format.is_chat() {
            return Ok(UpdateWebhook { url: Some(url), ..no_change });
        }

        // A chat's URL is a secret. Compare hashes, so that timing reveals nothing about it.
        if open_url(keys, webhook).is_ok_and(|old| Sha256::digest(&*old) == Sha256::digest(&url)) {
            return Ok(no_change);
        }

        let version = webhook.secret.version.saturating_add(1);
        let sealed = seal_url(&url, &keys.active()?, tenant, id, version);
        Ok(UpdateWebhook { url: Some(origin_only(&url)), sealed_url: Some(sealed), ..no_change })
    }

    /// Creates an endpoint and returns it with its signing secret. A chat webhook has no signing
    /// secret.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_webhook(
        &self,
        context: RequestContext,
        tenant: Tenant,
        new: NewWebhook,
    ) -> ProposalResult<WebhookWithSecret> {
        let (create, secret) = self.webhook_creation(tenant, new)?;
        if let Some(secret) = secret {
            return self.propose_with_signing_secret(context, create, &secret).await;
        }

        let completed = self.propose(context, create).await?;
        Ok(completed.map(|value| WithSecret { value, secret: None }))
    }

    /// Rotates an endpoint's signing secret. For `grace_s` seconds, messages are signed with both
    /// secrets.
    ///
    /// # Errors
    ///
    /// See [`Requests::create_webhook`].
    pub async fn rotate_webhook_secret(
        &self,
        context: RequestContext,
        webhook: &Webhook,
        grace_s: u64,
    ) -> ProposalResult<WebhookWithSecret> {
        let id = webhook.id;
        let version = webhook.secret.version.saturating_add(1);
        let new = SigningSecret::mint();
        let secret = new.seal(&self.actors.node.key_file.active()?, webhook.tenant, id, version);
        let rotate = RotateWebhookSecret { id, secret, grace_s };
        self.propose_with_signing_secret(context, rotate, &new).await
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
            Ok(WithSecret { value, secret: Some(secret) })
        })
    }

    /// Sends a test message to an endpoint, even if it is disabled. The message contains no
    /// event and is not retried.
    ///
    /// # Errors
    ///
    /// Fails if this node has reached its limit of concurrent tests.
    pub async fn test_webhook(&self, webhook: &Webhook) -> Result<DeliveryResult, CommandError> {
        let Webhook { tenant, id, .. } = *webhook;
        let _permit = self.webhook_tests.enter(tenant.org)?;

        let at = clock::now_ms();
        let key_file = &self.actors.node.key_file;
        // If this node missed a key rotation, report that rather than a decryption failure.
        key_file.active()?;
        let destination = Destination::open(key_file, webhook, at)
            .map_err(|error| CommandError::Failed(error.to_string()))?;

        let event = EventId::from_ulid(mint::ulid());
        let body = if webhook.format.is_chat() {
            chat::message(webhook, &self.actors.node.public_url, vec![chat::Entry::test()])
        } else {
            let mut data = Map::new();
            data.insert("webhook_id".into(), id.to_string().into());
            data.insert("message".into(), "This is a test. Nothing has happened.".into());
            Message::new(tenant, event, TEST_NAME.to_owned(), &rfc3339::millis(at), data).body
        };

        Ok(self.actors.node.deliverer.post(&destination, &event.to_string(), at, body).await)
    }
}
