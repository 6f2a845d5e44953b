//! Token records.

use std::sync::Arc;

use authrai_token::scope;
use serde::{Deserialize, Serialize};

use crate::{
    Hash, Seconds, SecretHolders, Target,
    collections::Keyed,
    id::{AgentId, PersonId, SigningKeyId, TokenId},
    person::OnBehalfOf,
};

/// The `target_service` of a token that is valid at any target.
pub const ANY_TARGET: &str = "any";

/// Identifies a token string without containing it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenFingerprint {
    /// The id claimed by the token, used to find its record.
    pub id: TokenId,
    /// SHA-256 of the token, which proves it is the one that was issued.
    pub hash: Hash,
}

impl TokenFingerprint {
    /// Fingerprints any string. If it is not an issued token, no record will match.
    pub fn of(text: &str) -> Self {
        let id = authrai_token::peek_id(text).and_then(|id| str::from_utf8(&id).ok()?.parse().ok());
        Self { id: id.unwrap_or_default(), hash: authrai_token::hash(text) }
    }
}

/// The fields that determine whether an issued token is still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveToken {
    pub id: TokenId,
    /// The agent the token was issued to.
    pub agent: AgentId,
    /// The signing key's number.
    pub signing_key: u32,
    /// The agent's token epoch at issuance.
    pub token_epoch: u32,
    /// The `exp` claim.
    pub expires_at: u32,
    /// Whether the token itself was revoked.
    pub revoked: bool,
}

/// The access a token grants. Interned, so tokens with equal access share one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TokenAccess {
    /// Where the token is valid. `any` means everywhere.
    pub target_service: Target,
    /// The granted scopes.
    pub scope: Arc<[String]>,
    /// The secret holders who requested the token or any of its ancestors. They cannot approve
    /// calls made with the token. Anyone who approved those token requests is recorded in this
    /// value's provenance.
    pub requesters: SecretHolders,
    /// Whether the requester can read the token again, by replaying its `Idempotency-Key`.
    pub is_replayable: bool,
    /// The tenant's policy epoch at issuance. See [`crate::protected_resource::RevokedTargets`].
    pub policy_epoch: u64,
}

/// An issued token's record. Has everything verification needs, so that claims are never parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenRecord {
    /// The token's state.
    pub live: LiveToken,
    /// SHA-256 of the token's bytes.
    pub hash: Hash,
    /// The `iat` claim.
    pub issued_at: u32,
    /// `None` for a token that became invalid before this state was restored from a snapshot.
    pub access: Option<Arc<TokenAccess>>,
    /// The intent stated in the request.
    pub intent: Option<Arc<str>>,
    /// `None` for a plain agent token, or one without `access`.
    pub context: Option<Arc<TokenContext>>,
    /// See [`TokenCharge`].
    pub charged_bytes: u32,
}

impl Keyed<TokenId> for TokenRecord {
    fn key(&self) -> &TokenId {
        &self.live.id
    }
}

/// The memory charged for a token. The charge is stored rather than recomputed, because snapshots
/// omit a revoked token's details.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenCharge {
    pub bytes: u32,
    /// The person who is charged along with the token's agent.
    pub person: Option<PersonId>,
}

/// Extra data for delegated and on-behalf-of tokens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenContext {
    /// The token's ancestors, root first.
    pub ancestors: Box<[Ancestor]>,
    /// An agent other than the holder that may exchange the token.
    pub may_act: Option<AgentId>,
    /// The authority to act on behalf of a person.
    pub on_behalf_of: Option<OnBehalfOf>,
}

impl TokenContext {
    /// Returns the token's direct parent.
    pub fn parent(&self) -> Option<TokenId> {
        self.ancestors.last().map(|parent| parent.id)
    }

    /// Returns the chain's root token, or `None` if this is the root.
    pub fn root(&self) -> Option<TokenId> {
        self.ancestors.first().map(|root| root.id)
    }
}

/// An ancestor token: the immutable [`LiveToken`] fields that verification needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ancestor {
    pub id: TokenId,
    /// The agent the token was issued to.
    pub agent: AgentId,
    /// The signing key's number.
    pub signing_key: u32,
    /// The agent's token epoch at issuance.
    pub token_epoch: u32,
}

impl From<&LiveToken> for Ancestor {
    fn from(&LiveToken { id, agent, signing_key, token_epoch, .. }: &LiveToken) -> Self {
        Self { id, agent, signing_key, token_epoch }
    }
}

/// A live token as shown by the API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenDetails {
    pub id: TokenId,
    /// The agent the token was issued to.
    pub agent: AgentId,
    /// SHA-256 of the token's bytes.
    pub hash: Hash,
    /// The signing key, the `kid`.
    pub signing_key: SigningKeyId,
    /// The granted scopes.
    pub scope: Arc<[String]>,
    /// Where the token is valid. `any` means everywhere.
    pub target_service: Target,
    /// The intent stated in the request.
    pub intent: Option<Arc<str>>,
    /// The `iat` claim.
    pub issued_at: Seconds,
    /// The `exp` claim.
    pub expires_at: Seconds,
}

impl TokenRecord {
    /// Returns the token's ancestors, root first.
    pub fn ancestors(&self) -> &[Ancestor] {
        self.context.as_ref().map_or(&[], |context| &context.ancestors)
    }

    /// Returns the ancestors followed by this token, which is what a child's ancestors would be.
    pub fn chain(&self) -> impl DoubleEndedIterator<Item = Ancestor> {
        self.ancestors().iter().copied().chain([Ancestor::from(&self.live)])
    }

    /// Returns the `requested` scopes that the token does not cover.
    pub(super) fn missing_scopes(&self, requested: &[String]) -> Vec<String> {
        let held = self.access.as_ref().map_or(&[][..], |access| &access.scope);
        requested
            .iter()
            .filter(|name| !held.iter().any(|held| scope::covers(held, name)))
            .cloned()
            .collect()
    }

    /// Returns the token as shown by the API, or `None` if the record has no `access`.
    pub(crate) fn details(&self, signing_key: SigningKeyId) -> Option<TokenDetails> {
        let access = self.access.as_ref()?;
        Some(TokenDetails {
            id: self.live.id,
            agent: self.live.agent,
            hash: self.hash,
            signing_key,
            scope: Arc::clone(&access.scope),
            target_service: access.target_service.clone(),
            intent: self.intent.clone(),
            issued_at: self.issued_at.into(),
            expires_at: self.live.expires_at.into(),
        })
    }
}
