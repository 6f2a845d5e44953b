//! Requests that create agents, or replace their keys.

use std::{collections::BTreeMap, sync::Arc};

use ed25519_dalek::SigningKey;

use super::{Requests, WithSecret};
use crate::{
    actors::{ProposalResult, RequestContext},
    domain::{Agent, AgentId, ClientSettings, CreateAgent, Environment, RotateAgentKey, Tenant},
    mint,
    secrets::{self, KeyKind, Secret},
};

#[derive(Debug, Clone)]
pub struct NewAgent {
    /// The tenant of the caller.
    pub tenant: Tenant,
    pub name: String,
    /// The person or team that is responsible for the agent.
    pub owner: String,
    /// The purpose.
    pub description: Option<String>,
    /// The provider of the model, such as `openai`.
    pub model_provider: Option<String>,
    /// The model, such as `gpt-4`.
    pub model_name: Option<String>,
    /// The framework, such as `langchain`.
    pub framework: Option<String>,
    /// Free key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// The agent's public key. Without one, the node generates a key pair.
    pub public_key: Option<[u8; 32]>,
    /// Whether the agent must sign its token requests.
    pub require_signature: bool,
    /// The settings for OAuth.
    pub client: ClientSettings,
}

impl Requests {
    /// Creates an agent. The reply contains a secret key, unless the request contained a public
    /// key.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_agent(
        &self,
        context: RequestContext,
        new: NewAgent,
    ) -> ProposalResult<(Arc<Agent>, Option<Secret>)> {
        let (public_key, secret) = match new.public_key {
            Some(own) => (own, None),
            None => {
                let (public_key, secret) = key_pair(new.tenant.environment);
                (public_key, Some(secret))
            }
        };
        let create = CreateAgent {
            id: AgentId::from_ulid(mint::ulid()),
            name: new.name,
            owner: new.owner,
            description: new.description,
            model_provider: new.model_provider,
            model_name: new.model_name,
            framework: new.framework,
            metadata: new.metadata,
            public_key,
            require_signature: new.require_signature,
            has_own_key: new.public_key.is_some(),
            client: new.client,
        };
        match secret {
            Some(secret) => {
                let completed = self.propose_with_secret(context, create, &secret).await?;
                Ok(completed.map(|WithSecret { value, secret }| (value, Some(secret))))
            }
            None => Ok(self.propose(context, create).await?.map(|agent| (agent, None))),
        }
    }

    /// Replaces the key pair of an agent, and returns the new secret key.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose_with_secret`].
    pub async fn rotate_agent_key(
        &self,
        context: RequestContext,
        id: AgentId,
        environment: Environment,
    ) -> ProposalResult<(Arc<Agent>, Option<Secret>)> {
        let (public_key, secret) = key_pair(environment);
        let rotate = RotateAgentKey { id, public_key };
        let completed = self.propose_with_secret(context, rotate, &secret).await?;
        Ok(completed.map(|WithSecret { value, secret }| (value, Some(secret))))
    }
}

fn key_pair(environment: Environment) -> ([u8; 32], Secret) {
    let kind = match environment {
        Environment::Live => KeyKind::AgentLive,
        Environment::Test => KeyKind::AgentTest,
    };
    let seed = secrets::random();
    let public_key = SigningKey::from_bytes(&seed).verifying_key().to_bytes();
    (public_key, Secret::from_bytes(kind, &seed))
}
