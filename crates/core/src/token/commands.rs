//! Token commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    LiveToken, RequestRef, SignedRequest, TokenDetails, TokenEvent, TokenFingerprint, TokenRecord,
    TokenRequest,
    checked::Checked,
    granting::{Granted, Granting, check_ttl},
    signatures,
};
use crate::{
    Decide, Decided, Decision, Event, Hash, Millis, Rejection, ResourceKind, Seconds, State,
    agent::{self, check_active},
    approval,
    authority::caller::Caller,
    billing::{self, Quota},
    codec::stored_enum,
    grant::GrantEvent,
    id::{ApprovalId, SigningKeyId, TokenId},
    limits,
    policy::{Evaluation, PolicyDecision},
    reply::{TokenReply, TokenRevoked},
    text::invalid,
};

const KIND: ResourceKind = ResourceKind::Token;

/// Issues a token that a node has signed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssueToken {
    pub request: TokenRequest,
    /// A policy evaluation that allows the token, or requires the approval referenced by the
    /// request.
    pub evaluation: Evaluation,
    /// A new id, the `jti`.
    pub id: TokenId,
    /// SHA-256 of the whole signed token, its prefix included.
    pub hash: Hash,
    /// The signing key, the `kid`.
    pub signing_key: SigningKeyId,
    /// The `iat` claim.
    pub issued_at: Seconds,
    /// The `exp` claim.
    pub expires_at: Seconds,
}

impl Decide for IssueToken {
    type Reply = TokenReply;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<TokenReply> {
        let granting =
            Granting::new(state, at, caller, &self.request, &self.evaluation, self.id.0)?;
        let agent = granting.agent;
        let signing_key =
            state.signing_keys.by_id(self.signing_key).ok_or(Rejection::SigningKeyInactive)?;

        if self.was_issued(state, signing_key.number)? {
            return Ok(Decision::unchanged(TokenReply::Issued(Arc::new(self.details()))));
        }
        if let Some(reply) = state.denials.reply_to(&self.id.0) {
            return Ok(Decision::unchanged(reply));
        }

        let nonce = granting.admit()?;
        if self.expires_at <= at / 1000
            && let Err(ended) = self.request.check(state, at, agent, caller)
        {
            // Report the real cause: the subject token or the grant has just expired.
            return Decision::with_nonce(nonce, Err(ended));
        }

        let expires_at = self.check_times(at / 1000)?;
        granting.check_evaluation()?;
        if !signing_key.can_sign() {
            return Err(Rejection::SigningKeyInactive);
        }

        let live = LiveToken {
            id: self.id,
            agent: self.request.agent,
            signing_key: signing_key.number,
            token_epoch: agent.token_epoch,
            expires_at,
            revoked: false,
        };
        let granted = match granting.check_source() {
            // Leave the nonce unused, because the node will retry with it.
            Err(stale @ Rejection::Stale) => return Err(stale),
            Err(rejection) => Err(rejection),
            Ok(checked) => self.grant(&granting, live, checked),
        };
        Decision::with_nonce(nonce, granted)
    }
}

impl IssueToken {
    fn details(&self) -> TokenDetails {
        TokenDetails {
            id: self.id,
            agent: self.request.agent,
            hash: self.hash,
            signing_key: self.signing_key,
            scope: self.request.scope.as_slice().into(),
            target_service: self.request.target_service.clone(),
            intent: self.request.intent.as_deref().map(Into::into),
            issued_at: self.issued_at,
            expires_at: self.expires_at,
        }
    }

    /// Whether this command has already issued its token. Tokens with the same hash have the same
    /// claims, so it is enough to compare the command with the stored record.
    ///
    /// # Errors
    ///
    /// If another token has the id.
    fn was_issued(&self, state: &State, signing_key: u32) -> Result<bool, Rejection> {
        let Some(record) = state.tokens.get(&self.id) else { return Ok(false) };

        let has_same_record = record.hash == self.hash
            && record.live.agent == self.request.agent
            && record.live.signing_key == signing_key
            && u64::from(record.live.expires_at) == self.expires_at;
        let issued = record.details(self.signing_key);
        let is_listed = state.tokens.lists.contains(&record.live);
        if !has_same_record || is_listed && issued.is_some_and(|issued| issued != self.details()) {
            return Err(Rejection::IdTaken(KIND));
        }
        Ok(true)
    }

    /// Validates the timestamps and returns the expiry in its stored form.
    fn check_times(&self, now: Seconds) -> Result<u32, Rejection> {
        check_ttl(self.expires_at.saturating_sub(self.issued_at))?;

        let skew = self.issued_at.abs_diff(now);
        if skew > limits::ISSUED_AT_SKEW_MAX_S {
            return Err(Rejection::IssuedAtSkewed(now));
        }
        if self.expires_at <= now {
            return Err(Rejection::ExpiredInFlight);
        }

        u32::try_from(self.expires_at).map_err(|_| invalid("ttl", "ends after the year 2106"))
    }

    fn grant(
        &self,
        granting: &Granting<'_>,
        live: LiveToken,
        checked: Checked<'_>,
    ) -> Decided<TokenReply> {
        let Granting { state, at, agent, .. } = *granting;
        let requested_expiry = self.issued_at.saturating_add(self.request.ttl_s);
        if self.expires_at > requested_expiry.min(checked.expires_by()) {
            return Err(invalid("ttl", "exceeds the requested lifetime or the subject token's"));
        }
        if !checked.nonces.is_empty() {
            signatures::check_room(state, at, agent)?;
        }
        granting.check()?;

        let tenant = agent.tenant;
        billing::check(state, at, tenant.org, Quota::TokensPerMonth, billing::Allowance::WHOLE)?;

        let approval = self.request.approval;
        let mut decision = granting.grant(approval, Some(self.id), &checked, |granted| {
            let Granted { provenance, .. } = granted;
            let details = Arc::new(self.details());
            let context = checked.context().map(Arc::new);
            let count = state.usage.with_one_more_token(tenant.org, at);
            let event = TokenEvent::Issued(Arc::clone(&details), live, count, context, provenance);
            Ok((event.into(), TokenReply::Issued(details)))
        })?;

        // Consume the authorization code or external token only if a token was issued. An agent
        // that is waiting for approval has to send the same one again.
        if matches!(decision.reply, Ok(TokenReply::Issued(_))) {
            if let Some(grant) = checked.grant {
                decision.events.push(Event::new(tenant, GrantEvent::Used(Arc::new(grant))));
            }
            for (nonce, until) in checked.nonces {
                let used = TokenEvent::NonceUsed(self.request.agent, nonce, until);
                decision.events.push(Event::new(tenant, used));
            }
        }
        Ok(decision)
    }
}

/// Denies a token that policies do not allow, or requests the approval they require.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DenyToken {
    pub request: TokenRequest,
    /// A policy evaluation that denies the token or requires approval.
    pub evaluation: Evaluation,
    /// A fresh id, used for the approval if one is requested.
    pub id: ApprovalId,
    /// The cluster's public URL, without a trailing slash, for linking to the review page.
    pub public_url: Arc<str>,
}

impl RequestRef<'_> {
    /// If `evaluation` requires approval, looks for an approved, denied or expired approval for
    /// an identical request. This lets a client poll by retrying its request.
    pub fn settled_approval(
        self,
        state: &State,
        at: Millis,
        evaluation: &Evaluation,
    ) -> Option<ApprovalId> {
        let PolicyDecision::RequireApproval(rules) = evaluation.result.decision else {
            return None;
        };

        let agent = state.agents.get(&self.agent())?;
        // The approval built here is only used for comparison, so its id is a placeholder.
        let id = ApprovalId([0; 16]);
        let caller = Caller::Agent(agent);
        let granting = Granting {
            state,
            at,
            request: self,
            agent,
            evaluation,
            id: id.0,
            denial_id: id.0,
            caller,
        };

        let checked = granting.check_source().ok()?;
        let new = granting.approval(id, rules, &checked).ok()?;
        approval::find_settled(state, at, &new)
    }
}

impl Decide for DenyToken {
    type Reply = TokenReply;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<TokenReply> {
        let granting =
            Granting::new(state, at, caller, &self.request, &self.evaluation, self.id.0)?;
        let agent = granting.agent;

        if let Some(approval) = state.approvals.find(agent.tenant, self.id) {
            return Ok(Decision::unchanged(TokenReply::Pending(Arc::clone(approval))));
        }
        if let Some(reply) = state.denials.reply_to(&self.id.0) {
            return Ok(Decision::unchanged(reply));
        }

        let nonce = granting.admit()?;
        granting.check_evaluation()?;

        let declined = match granting.check_source() {
            // Leave the nonce unused, because the node will retry with it.
            Err(stale @ Rejection::Stale) => return Err(stale),
            checked => checked.and_then(|checked| {
                check_ttl(self.request.ttl_s)?;
                granting.decline(&checked, &self.public_url)
            }),
        };
        Decision::with_nonce(nonce, declined)
    }
}

/// Consumes a client assertion used to authenticate a request that changes nothing else.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseAssertion(pub SignedRequest);

impl Decide for UseAssertion {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<()> {
        let id = caller.agent().ok_or_else(|| Rejection::forbidden("only an agent can do this"))?;
        let agent = agent::find(state, caller, id)?;

        let nonce = signatures::admit(state, at, agent, Some(&self.0))?;
        Ok(Decision::all(agent.tenant, nonce.map(Into::into), ()))
    }
}

stored_enum! {
    /// Identifies a token.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum TokenRef {
        /// By id.
        1 => Id(TokenId),
        /// By the token string's fingerprint.
        2 => Text(TokenFingerprint),
    }
}

impl TokenRef {
    fn resolve<'a>(&self, state: &'a State) -> Option<&'a TokenRecord> {
        match self {
            Self::Id(id) => state.tokens.get(id),
            Self::Text(fingerprint) => state.tokens.find(fingerprint),
        }
    }
}

/// Revokes a token. An already revoked token keeps its original revocation time.
///
/// Revoking a grant's access token also revokes the grant, unless the client itself is discarding
/// the token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeToken(pub TokenRef);

impl Decide for RevokeToken {
    type Reply = TokenRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<TokenRevoked> {
        let tenant = caller.tenant()?;
        if let Caller::Agent(agent) = caller {
            check_active(state, agent)?;
        }

        let Self(reference) = self;
        let token = reference
            .resolve(state)
            .filter(|token| state.agents.tenant_of(token.live.agent) == Some(tenant))
            .ok_or(Rejection::NotFound(KIND))?;
        let record = &token.live;
        let id = record.id;

        // Snapshots omit the ancestors of expired and revoked tokens, so return before the check
        // below reads them.
        let other_agent = caller.agent().filter(|agent| *agent != record.agent);
        if record.revoked || (other_agent.is_some() && state.has_ended(token, at / 1000)) {
            let at = state.tokens.revoked_at.get(&record.id).copied().unwrap_or(at);
            return Ok(Decision::unchanged(TokenRevoked { id, at }));
        }

        // An agent can revoke its own tokens and their descendants, but never their ancestors.
        if let Some(agent) = other_agent
            && !token.ancestors().iter().any(|ancestor| ancestor.agent == agent)
        {
            caller.check_acts_for(record.agent)?;
        }

        let event = TokenEvent::Revoked(record.id, record.agent, at);
        let mut decision = Decision::one(tenant, event, TokenRevoked { id, at });
        // Check `has_ended` first. `renewed_by` reads the token's context, which snapshots omit for
        // expired and revoked tokens.
        if caller.agent().is_none()
            && !state.has_ended(token, at / 1000)
            && let Some(grant) = token.renewed_by().and_then(|id| state.grants.get(&id))
        {
            decision.events.push(Event::new(tenant, GrantEvent::Revoked(Arc::clone(grant))));
        }
        Ok(decision)
    }
}
