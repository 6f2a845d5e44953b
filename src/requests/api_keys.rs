//! Requests that create API keys, or replace their secrets.

use authrai_core::{
    Millis, Permissions,
    api_key::{ApiKey, CreateApiKey, RotateApiKey},
    id::{ApiKeyId, Environment, OrgId},
};

use super::{Requests, WithSecret};
use crate::{
    actors::{ProposalResult, RequestContext},
    secrets::{KeyKind, Secret},
    sys::mint,
};

#[derive(Debug, Clone)]
pub struct NewApiKey {
    pub org: OrgId,
    pub environment: Environment,
    pub name: String,
    pub permissions: Permissions,
    /// The time from which the key no longer authenticates.
    pub expires_at: Option<Millis>,
}

impl Requests {
    /// Creates an API key with a new secret.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_api_key(
        &self,
        context: RequestContext,
        new: NewApiKey,
    ) -> ProposalResult<WithSecret<ApiKey>> {
        let secret = Secret::mint(api_key_kind(new.environment));
        self.create_api_key_with(context, new, &secret).await
    }

    /// Creates an API key with this secret.
    ///
    /// # Errors
    ///
    /// As [`Requests::create_api_key`].
    pub async fn create_api_key_with(
        &self,
        context: RequestContext,
        new: NewApiKey,
        secret: &Secret,
    ) -> ProposalResult<WithSecret<ApiKey>> {
        let create = CreateApiKey {
            id: ApiKeyId::from_ulid(mint::ulid()),
            org: new.org,
            environment: new.environment,
            name: new.name,
            permissions: new.permissions,
            secret_hash: secret.hash(),
            last_four: secret.last_four().to_owned(),
            expires_at: new.expires_at,
        };
        self.propose_with_secret(context, create, secret).await
    }

    /// Replaces the secret of an API key. The old one stays valid for `grace_s` seconds.
    ///
    /// # Errors
    ///
    /// As [`Requests::create_api_key`].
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
}

/// Returns the kind of API keys for `environment`, which determines their prefix.
pub const fn api_key_kind(environment: Environment) -> KeyKind {
    match environment {
        Environment::Live => KeyKind::ApiLive,
        Environment::Test => KeyKind::ApiTest,
    }
}
