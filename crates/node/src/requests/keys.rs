//! Requests that create API keys and operator keys, or rotate their secrets.

use std::sync::Arc;

use authrai_core::{
    Action, Decide, Millis, Permissions,
    api_key::{ApiKey, CreateApiKey, RotateApiKey},
    id::{ApiKeyId, Environment, OperatorKeyId, OrgId},
    operator_key::{CreateOperatorKey, OperatorKey, OperatorRole},
};
use authrai_secrets::{KeyHash, KeyKind, Secret};
use authrai_sys::mint;

use super::{Requests, WithSecret};
use crate::actors::{CommandError, ProposalResult, RequestContext};

#[derive(Debug, Clone)]
pub struct NewApiKey {
    pub org: OrgId,
    pub environment: Environment,
    pub name: String,
    pub permissions: Permissions,
    /// When the key expires.
    pub expires_at: Option<Millis>,
}

impl NewApiKey {
    /// Returns the command that creates the key with this secret.
    pub(super) fn with_secret(self, secret: &Secret) -> CreateApiKey {
        CreateApiKey {
            id: ApiKeyId::from_ulid(mint::ulid()),
            org: self.org,
            environment: self.environment,
            name: self.name,
            permissions: self.permissions,
            secret_hash: secret.hash(),
            last_four: secret.last_four().to_owned(),
            expires_at: self.expires_at,
        }
    }
}

/// Returns the command that creates an operator key.
pub fn new_operator_key(name: String, role: OperatorRole, key: KeyHash) -> CreateOperatorKey {
    let KeyHash { hash: secret_hash, last_four } = key;
    CreateOperatorKey {
        id: OperatorKeyId::from_ulid(mint::ulid()),
        name,
        secret_hash,
        last_four,
        role,
    }
}

impl Requests {
    /// Creates an API key with a new secret.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_api_key(
        &self,
        context: RequestContext,
        new: NewApiKey,
    ) -> ProposalResult<WithSecret<ApiKey>> {
        let secret = Secret::mint(api_key_kind(new.environment));
        self.propose_with_secret(context, new.with_secret(&secret), &secret).await
    }

    /// Rotates an API key's secret. The old one stays valid for `grace_s` seconds.
    ///
    /// # Errors
    ///
    /// See [`Requests::create_api_key`].
    pub async fn rotate_api_key(
        &self,
        context: RequestContext,
        key: &ApiKey,
        grace_s: u64,
    ) -> ProposalResult<WithSecret<ApiKey>> {
        let secret = Secret::mint(api_key_kind(key.tenant.environment));
        let rotate = RotateApiKey {
            id: key.id,
            secret_hash: secret.hash(),
            last_four: secret.last_four().to_owned(),
            grace_s,
        };
        self.propose_with_secret(context, rotate, &secret).await
    }

    /// Creates an operator key with a new secret.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_operator_key(
        &self,
        context: RequestContext,
        name: String,
        role: OperatorRole,
    ) -> ProposalResult<WithSecret<OperatorKey>> {
        let secret = Secret::mint(KeyKind::Operator);
        let create = new_operator_key(name, role, KeyHash::of(&secret));
        self.propose_with_secret(context, create, &secret).await
    }

    /// Proposes a command whose reply contains `secret`.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_with_secret`].
    pub async fn propose_with_secret<C, T>(
        &self,
        context: RequestContext,
        command: C,
        secret: &Secret,
    ) -> ProposalResult<WithSecret<T>>
    where
        C: Decide<Reply = Arc<T>> + Into<Action>,
    {
        let proposals = &self.actors.node.proposals;
        let completed = proposals.propose_with_secret(context, command, secret.expose()).await?;
        completed.try_map(|(value, secret)| {
            let secret = Secret::read(&secret).map_err(|_| CommandError::Unrecoverable)?;
            Ok(WithSecret { value, secret })
        })
    }
}

/// Returns the API key kind for `environment`, which determines the key's prefix.
pub const fn api_key_kind(environment: Environment) -> KeyKind {
    match environment {
        Environment::Live => KeyKind::ApiLive,
        Environment::Test => KeyKind::ApiTest,
    }
}
