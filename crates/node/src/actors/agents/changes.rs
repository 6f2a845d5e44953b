//! Agent mutations. Each gets its own log entry and never queues behind token requests.
//!
//! Once the actor receives a mutation, it completes it even if the client disconnects. A revocation
//! therefore survives a leader change, even after its request has ended.

use std::{collections::BTreeMap, sync::Arc};

use authrai_core::{
    Action, Decide,
    agent::{Agent, ClientSettings, CreateAgent, RotateAgentKey},
    id::{AgentId, Environment, Tenant},
};
use authrai_secrets::{KeyKind, Secret};
use authrai_sys::mint;
use ed25519_dalek::SigningKey;
use tracing::Span;
use zeroize::Zeroizing;

use super::{
    Agents,
    mailbox::{AgentsMessage, Change},
};
use crate::actors::{
    CommandError, ProposalResult, RequestContext,
    proposals::{ReplySecret, into_typed_reply},
    slot::call,
};

/// Parameters for creating an agent.
#[derive(Debug, Clone)]
pub struct NewAgent {
    /// The caller's tenant.
    pub tenant: Tenant,
    pub name: String,
    /// The person or team responsible for the agent.
    pub owner: String,
    /// A description of the agent's purpose.
    pub description: Option<String>,
    /// The model provider, such as `openai`.
    pub model_provider: Option<String>,
    /// The model, such as `gpt-4`.
    pub model_name: Option<String>,
    /// The framework, such as `langchain`.
    pub framework: Option<String>,
    /// Arbitrary key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// The agent's public key. If `None`, the node generates a key pair.
    pub public_key: Option<[u8; 32]>,
    /// Whether the agent must sign its token requests.
    pub require_signature: bool,
    /// OAuth client settings.
    pub client: ClientSettings,
}

impl NewAgent {
    /// Returns the command, and a new secret key unless the agent has its own public key.
    pub fn into_command(self) -> (CreateAgent, Option<Secret>) {
        let (public_key, secret) = match self.public_key {
            Some(public_key) => (public_key, None),
            None => {
                let (public_key, secret) = key_pair(self.tenant.environment);
                (public_key, Some(secret))
            }
        };

        let create = CreateAgent {
            id: AgentId::from_ulid(mint::ulid()),
            name: self.name,
            owner: self.owner,
            description: self.description,
            model_provider: self.model_provider,
            model_name: self.model_name,
            framework: self.framework,
            metadata: self.metadata,
            public_key,
            require_signature: self.require_signature,
            secret_hash: secret.as_ref().map(Secret::hash),
            client: self.client,
        };
        (create, secret)
    }
}

impl Agents {
    /// Creates an agent. The reply includes a secret key unless the request supplied a public key.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create(
        &self,
        context: RequestContext,
        new: NewAgent,
    ) -> ProposalResult<(Arc<Agent>, Option<Secret>)> {
        let (create, secret) = new.into_command();
        self.change_with_secret(context, create, secret.as_ref()).await
    }

    /// Rotates an agent's key pair and returns the new secret key.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn rotate_key(
        &self,
        context: RequestContext,
        id: AgentId,
        environment: Environment,
    ) -> ProposalResult<(Arc<Agent>, Option<Secret>)> {
        let (public_key, secret) = key_pair(environment);
        let rotate = RotateAgentKey { id, public_key, secret_hash: secret.hash() };
        self.change_with_secret(context, rotate, Some(&secret)).await
    }

    /// Updates, pauses or revokes an agent, or revokes its tokens.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose`].
    pub async fn change<C: Decide + Into<Action>>(
        &self,
        context: RequestContext,
        command: C,
    ) -> ProposalResult<C::Reply> {
        let completed = self.change_with_secret(context, command, None).await?;
        Ok(completed.map(|(reply, _)| reply))
    }

    async fn change_with_secret<C: Decide + Into<Action>>(
        &self,
        context: RequestContext,
        command: C,
        secret: Option<&Secret>,
    ) -> ProposalResult<(C::Reply, Option<Secret>)> {
        let secret: Option<ReplySecret> =
            secret.map(|secret| Zeroizing::new(secret.expose().to_owned()));
        let proposals = &self.node.proposals;
        let action = command.into();
        let admitted = proposals.admit(context.clone(), action.clone(), secret.clone())?;

        let response = call(&self.slot, |reply| {
            AgentsMessage::Change(Box::new(Change { admitted, span: Span::current(), reply }))
        })
        .await;
        let completed = match response {
            Ok(completed) => completed?,
            // The actor is restarting. Bypass it so that revocations still go through.
            Err(_) => Box::pin(proposals.commit(proposals.admit(context, action, secret)?)).await?,
        };

        into_typed_reply(completed)?.try_map(|(reply, secret)| {
            let secret = secret
                .map(|text| Secret::read(&text))
                .transpose()
                .map_err(|_| CommandError::Unrecoverable)?;
            Ok((reply, secret))
        })
    }
}

fn key_pair(environment: Environment) -> ([u8; 32], Secret) {
    let kind = match environment {
        Environment::Live => KeyKind::AgentLive,
        Environment::Test => KeyKind::AgentTest,
    };
    let seed = authrai_secrets::random();
    let public_key = SigningKey::from_bytes(&seed).verifying_key().to_bytes();
    (public_key, Secret::from_bytes(kind, &seed))
}
