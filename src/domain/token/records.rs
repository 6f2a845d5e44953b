//! The records of an issued token.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{AgentId, Hash, Millis, Person, Seconds, SigningKeyId, TokenId};

/// The `target_service` of a token that every service accepts.
pub const ANY_TARGET: &str = "any";

/// The data that decides whether an issued token is still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveToken {
    pub id: TokenId,
    /// The agent to which the token was issued.
    pub agent: AgentId,
    /// The number of the signing key.
    pub signing_key: u32,
    /// The agent's token epoch at the time of issue.
    pub token_epoch: u32,
    /// The `exp` claim.
    pub expires_at: u32,
    /// Whether the token itself was revoked.
    pub revoked: bool,
}

/// The access that a token gives. Tokens with equal grants share one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    /// The service at which the token is valid; `any` stands for every service.
    pub target_service: Arc<str>,
    /// The granted scopes.
    pub scope: Arc<[String]>,
}

/// The record of an issued token: all that a verification needs, so that it never reads the claims
/// of the token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedToken {
    /// The state of the token.
    pub live: LiveToken,
    /// The `iat` claim.
    pub issued_at: u32,
    /// The access; `None` for a token that stopped being valid before this state was restored.
    pub grant: Option<Arc<Grant>>,
    /// The purpose that the request stated.
    pub intent: Option<Arc<str>>,
    /// The origin; `None` for a token that is simply its agent's, and for one without a grant.
    pub origin: Option<Arc<Origin>>,
}

/// The origin of a token that is more than a token of its agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// SHA-256 of the bytes of the token from which this one derives.
    pub parent: Option<Hash>,
    /// The first token of the chain; `None` if this is the first.
    pub root: Option<TokenId>,
    /// An agent that can exchange the token, although it does not hold it.
    pub may_act: Option<AgentId>,
    /// The person on whose behalf the token acts, and the time of that grant.
    pub person: Option<(Arc<Person>, Millis)>,
}

/// The data that the API shows of a live token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenDetails {
    pub id: TokenId,
    /// The agent to which the token was issued.
    pub agent: AgentId,
    /// SHA-256 of the token's bytes.
    pub hash: Hash,
    /// The signing key, the `kid`.
    pub signing_key: SigningKeyId,
    /// The granted scopes.
    pub scope: Arc<[String]>,
    /// The service at which the token is valid; `any` stands for every service.
    pub target_service: Arc<str>,
    /// The purpose that the request stated.
    pub intent: Option<Arc<str>>,
    /// The `iat` claim.
    pub issued_at: Seconds,
    /// The `exp` claim.
    pub expires_at: Seconds,
}

impl IssuedToken {
    /// Returns the data that the API shows. `None` if the record has no grant.
    pub(in crate::domain) fn details(
        &self,
        hash: Hash,
        signing_key: SigningKeyId,
    ) -> Option<TokenDetails> {
        let grant = self.grant.as_ref()?;
        Some(TokenDetails {
            id: self.live.id,
            agent: self.live.agent,
            hash,
            signing_key,
            scope: Arc::clone(&grant.scope),
            target_service: Arc::clone(&grant.target_service),
            intent: self.intent.clone(),
            issued_at: self.issued_at.into(),
            expires_at: self.live.expires_at.into(),
        })
    }
}
