//! The records of an issued token.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::AuthorizationDetails;
use crate::{
    Hash, Seconds,
    id::{AgentId, SigningKeyId, TokenId},
    person::Mandate,
};

/// The `target_service` of a token that every service accepts.
pub const ANY_TARGET: &str = "any";

/// Identifies the text of a token, without containing it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenFingerprint {
    /// The id that the text claims, by which its record is found.
    pub id: TokenId,
    /// SHA-256 of the text, which proves that it is the issued token.
    pub hash: Hash,
}

impl TokenFingerprint {
    /// Returns the fingerprint of any text. If the text is no issued token, no record matches it.
    pub fn of(text: &str) -> Self {
        let id = authrai_token::peek_id(text).and_then(|id| str::from_utf8(&id).ok()?.parse().ok());
        Self { id: id.unwrap_or_default(), hash: authrai_token::hash(text) }
    }
}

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

/// The access that a token gives. Tokens with equal access share one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TokenAccess {
    /// The service at which the token is valid; `any` stands for every service.
    pub target_service: Arc<str>,
    /// The granted scopes.
    pub scope: Arc<[String]>,
}

/// The record of an issued token: all that a verification needs, so that it never reads the claims
/// of the token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenRecord {
    /// The state of the token.
    pub live: LiveToken,
    /// SHA-256 of the token's bytes.
    pub hash: Hash,
    /// The `iat` claim.
    pub issued_at: u32,
    /// The access; `None` for a token that stopped being valid before this state was restored.
    pub access: Option<Arc<TokenAccess>>,
    /// The purpose that the request stated.
    pub intent: Option<Arc<str>>,
    /// The origin; `None` for a token that is simply its agent's, and for one without `access`.
    pub origin: Option<Arc<Origin>>,
}

/// The origin of a token that is more than a token of its agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The tokens from which this one derives, the root first.
    pub ancestors: Box<[Ancestor]>,
    /// An agent that can exchange the token, although it does not hold it.
    pub may_act: Option<AgentId>,
    /// The right to act on behalf of a person.
    pub mandate: Option<Mandate>,
    /// The one action that the token allows.
    pub details: Option<Arc<AuthorizationDetails>>,
    /// Whether only one consumption accepts the token.
    pub single_use: bool,
}

impl Origin {
    /// Returns the token from which this one derives directly.
    pub fn parent(&self) -> Option<TokenId> {
        self.ancestors.last().map(|parent| parent.id)
    }

    /// Returns the first token of the chain; `None` if this is the first.
    pub fn root(&self) -> Option<TokenId> {
        self.ancestors.first().map(|root| root.id)
    }
}

/// A token from which another one derives: the fields of its [`LiveToken`] that a verification needs and that
/// never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ancestor {
    pub id: TokenId,
    /// The agent to which the token was issued.
    pub agent: AgentId,
    /// The number of the signing key.
    pub signing_key: u32,
    /// The agent's token epoch at the time of issue.
    pub token_epoch: u32,
}

impl From<&LiveToken> for Ancestor {
    fn from(&LiveToken { id, agent, signing_key, token_epoch, .. }: &LiveToken) -> Self {
        Self { id, agent, signing_key, token_epoch }
    }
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

impl TokenRecord {
    /// Returns the record of a token without its details.
    pub(super) fn new(hash: Hash, live: LiveToken) -> Self {
        Self { live, hash, issued_at: 0, access: None, intent: None, origin: None }
    }

    /// Returns the tokens from which this one derives, the root first.
    pub fn ancestors(&self) -> &[Ancestor] {
        self.origin.as_ref().map_or(&[], |origin| &origin.ancestors)
    }

    /// Returns the ancestors and then this token: the ancestors of a token that derives from it.
    pub fn chain(&self) -> impl DoubleEndedIterator<Item = Ancestor> {
        self.ancestors().iter().copied().chain([Ancestor::from(&self.live)])
    }

    /// Returns the authorization details to which the token is bound.
    pub fn details_bound(&self) -> Option<&Arc<AuthorizationDetails>> {
        self.origin.as_ref()?.details.as_ref()
    }

    /// Returns whether only one consumption accepts the token.
    pub fn is_single_use(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.single_use)
    }

    /// Returns the data that the API shows. `None` if the record has no `access`.
    pub(crate) fn details(&self, signing_key: SigningKeyId) -> Option<TokenDetails> {
        let access = self.access.as_ref()?;
        Some(TokenDetails {
            id: self.live.id,
            agent: self.live.agent,
            hash: self.hash,
            signing_key,
            scope: Arc::clone(&access.scope),
            target_service: Arc::clone(&access.target_service),
            intent: self.intent.clone(),
            issued_at: self.issued_at.into(),
            expires_at: self.live.expires_at.into(),
        })
    }
}
