//! Events of tokens and of token requests.

use std::sync::Arc;

use serde_json::json;

use super::{
    Denial, DenialReason, GrantType, LiveToken, Origin, OriginStatus, Provenance, RequestId,
    TokenDetails,
};
use crate::{
    domain::{
        AgentId, Data, Hash, Millis, State, Subject, Tenant, TokenCount, TokenId,
        audited::{events, object, time, without_secrets},
        stored::Size,
    },
    rfc3339,
    token::Actor,
};

events! {
    /// An event of a token or of a token request.
    pub enum TokenEvent {
        /// The token was issued. The event holds the organisation's count of tokens in the month,
        /// this one included, and the origin of the token if it has one.
        Issued(
            details: Arc<TokenDetails>,
            live: LiveToken,
            count: TokenCount,
            origin: Option<Arc<Origin>>,
            provenance: Arc<Provenance>
        ) = "token.issued" about token(details.id, details.agent), data(details, live, provenance);
        /// The token of this agent, whose bytes have this hash, was revoked at this time.
        Revoked(id: TokenId, agent: AgentId, hash: Hash, at: Millis) =
            "token.revoked" about token(*id, *agent), object(json!({ "revoked_at": time(*at) }));
        /// The policies denied a request.
        Denied(denial: Arc<Denial>) = "token.denied" about denied(denial), denial_data(denial);
    }
    bookkeeping {
        /// A signed request used up the agent's nonce, which the state remembers until the time
        /// given.
        NonceUsed(AgentId, Hash, Millis);
        /// The state no longer needs the nonce.
        NonceForgotten(AgentId, Hash);
        /// The state no longer needs the denial.
        DenialForgotten(RequestId);
        /// The token has expired and leaves its list.
        Expired(Hash);
        /// The state no longer needs the record of the token.
        Forgotten(Hash);
    }
}

fn token(id: TokenId, agent: AgentId) -> Subject {
    Subject { agent: Some(agent), token: Some(id), policy: None }
}

/// Returns the same fields for every token. Those that do not apply are null.
fn data(details: &TokenDetails, live: &LiveToken, from: &Provenance) -> Data {
    let Provenance { grant, client_auth, issuer, foreign, lineage, may_act } = from;
    // The token of a person comes last, and says more than that of a platform.
    let foreign = foreign.last();
    object(json!({
        "scope": details.scope.as_ref(),
        "target_service": without_secrets(&details.target_service),
        "intent": details.intent,
        "ttl": details.expires_at.saturating_sub(details.issued_at),
        "expires_at": rfc3339::seconds(live.expires_at.into()),
        "kid": details.signing_key.to_string(),
        "grant_type": (*grant != GrantType::None).then(|| grant.as_str()),
        "client_auth": client_auth.as_str(),
        "issuer": issuer,
        "trusted_issuer_id": foreign.map(|(issuer, _)| issuer.to_string()),
        "external_subject": foreign.map(|(_, subject)| subject),
        "root_token_id": lineage.ancestors.first().map(ToString::to_string),
        "parent_token_id": lineage.ancestors.last().map(ToString::to_string),
        "subject": lineage.subject(),
        "act": Actor::chain(lineage.actors()),
        "may_act": may_act.map(|agent| agent.to_string()),
    }))
}

fn denied(denial: &Denial) -> Subject {
    let policy = denial.reason.rule().map(|rule| rule.policy);
    Subject { agent: Some(denial.agent), token: None, policy }
}

fn denial_data(denial: &Denial) -> Data {
    let mut data = object(json!({
        "scope": denial.scope,
        "ttl": denial.ttl_s,
        "target_service": without_secrets(&denial.target_service),
        "intent": denial.intent,
        "rule": denial.reason.rule().map(|rule| rule.rule),
    }));
    data.extend(object(match denial.reason {
        DenialReason::Policy(_) => json!({ "reason": "policy_denied" }),
        DenialReason::Throttled(by) => {
            json!({ "reason": "policy_throttled", "retry_after": by.retry_after_s })
        }
    }));
    data
}

impl TokenEvent {
    pub(in crate::domain) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Issued(details, _, _, origin, _) => Size::new("scope", &(details, origin)),
            Self::Denied(denial) => {
                let kept = (&denial.scope, &denial.target_service, &denial.intent);
                Size::uncounted("scope", &kept)
            }
            Self::Revoked(..)
            | Self::NonceUsed(..)
            | Self::NonceForgotten(..)
            | Self::DenialForgotten(_)
            | Self::Expired(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(in crate::domain) fn apply(&self, state: &mut State) {
        match self {
            Self::Issued(details, live, count, origin, _) => {
                state.issue_token(details, *live, *count, origin.as_ref());
            }
            Self::Revoked(_, agent, hash, at) => {
                if let Some(tenant) = state.agents.tenant_of(*agent) {
                    state.tokens.revoke(tenant, hash, *at);
                }
            }
            Self::Denied(denial) => {
                if let Some(tenant) = state.agents.tenant_of(denial.agent) {
                    let Denial { request, reason, remembered_until, .. } = **denial;
                    state.denials.insert(request, reason, tenant, remembered_until);
                }
            }
            Self::NonceUsed(agent, nonce, until) => {
                if let Some(tenant) = state.agents.tenant_of(*agent) {
                    state.nonces.insert(tenant, *agent, *nonce, *until);
                }
            }
            Self::NonceForgotten(agent, nonce) => {
                if let Some(tenant) = state.agents.tenant_of(*agent) {
                    state.nonces.remove(tenant, *agent, *nonce);
                }
            }
            Self::DenialForgotten(request) => state.denials.remove(request),
            Self::Expired(hash) => {
                if let Some(tenant) = state.tenant_of_token(hash) {
                    state.tokens.expire(tenant, *hash);
                }
            }
            Self::Forgotten(hash) => {
                if let Some(tenant) = state.tenant_of_token(hash) {
                    state.tokens.remove(tenant, hash);
                }
            }
        }
    }
}

impl State {
    fn issue_token(
        &mut self,
        details: &TokenDetails,
        live: LiveToken,
        count: TokenCount,
        origin: Option<&Arc<Origin>>,
    ) {
        // The event of a token follows that of its agent.
        let Some(tenant) = self.agents.tenant_of(details.agent) else { return };
        self.usage.tokens.insert(tenant.org, count);
        if let Some((person, granted_at)) = origin.and_then(|origin| origin.person.as_ref()) {
            self.persons.note(tenant, person.id, *granted_at, details.expires_at);
        }
        self.insert_token(details.hash, live);
        if let Some(origin) = origin {
            self.tokens.set_origin(tenant, &details.hash, Arc::clone(origin));
        }
        self.list_token(details);
        self.signing_keys.note_expiry(live.signing_key, details.expires_at);
    }

    fn tenant_of_token(&self, hash: &Hash) -> Option<Tenant> {
        self.agents.tenant_of(self.tokens.get(hash)?.agent)
    }

    /// Inserts the record of a token, by the hash of its bytes, if its agent exists.
    pub fn insert_token(&mut self, hash: Hash, record: LiveToken) {
        if let Some(tenant) = self.agents.tenant_of(record.agent) {
            self.tokens.insert(tenant, hash, record);
        }
    }

    /// Lists an issued token, if its agent exists.
    pub fn list_token(&mut self, details: &TokenDetails) {
        if let Some(tenant) = self.agents.tenant_of(details.agent) {
            self.tokens.list(tenant, details);
        }
    }

    /// Returns the origins of all listed tokens, in the order of the hashes.
    pub fn listed_origins(&self) -> impl Iterator<Item = (Hash, Arc<Origin>)> {
        self.tokens.records.iter().filter_map(|(hash, record)| {
            let origin = record.origin.as_ref()?;
            self.tokens.lists.contains(&record.live).then(|| (*hash, Arc::clone(origin)))
        })
    }

    /// Sets the origin of a listed token.
    pub fn restore_origin(&mut self, hash: &Hash, origin: Arc<Origin>) {
        let Some(tenant) = self.tenant_of_token(hash) else { return };
        let details =
            self.tokens.get(hash).map(|record| record.id).and_then(|id| self.details(&id));
        let Some(details) = details else { return };
        // The bytes that the token counts towards the quota change.
        self.tokens.unlist(tenant, hash);
        self.tokens.set_origin(tenant, hash, origin);
        self.tokens.list(tenant, &details);
    }

    /// Returns the details of every live token, in the order of agent, signing key and id.
    pub fn listed_tokens(&self) -> impl Iterator<Item = TokenDetails> {
        self.tokens.lists.iter().filter_map(|id| self.details(&id))
    }

    fn details(&self, id: &TokenId) -> Option<TokenDetails> {
        let (hash, _) = self.tokens.by_id(id)?;
        let record = self.tokens.issued(hash)?;
        record.details(*hash, self.signing_keys.get(&record.live.signing_key)?.id)
    }

    /// Returns the live token with this id if `tenant` has it.
    pub fn token(&self, tenant: Tenant, id: TokenId) -> Option<TokenDetails> {
        let (hash, record) = self.tokens.by_id(&id)?;
        let has = self.agents.tenant_of(record.agent)? == tenant;
        let is_live = has && self.tokens.lists.contains(record) && self.has_valid_origin(hash);
        self.details(&id).filter(|_| is_live)
    }

    /// Returns whether no token from which this one derives was revoked.
    pub(super) fn has_valid_origin(&self, hash: &Hash) -> bool {
        let token = self.tokens.issued(hash);
        token.is_some_and(|token| self.origin_status(token) != OriginStatus::Ended)
    }
}
