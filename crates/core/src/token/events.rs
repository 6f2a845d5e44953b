//! Events of tokens and of token requests.

use std::sync::Arc;

use authrai_token::Actor;
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    Asked, Denial, DenialSeries, LiveToken, Origin, OriginStatus, Provenance, RequestId,
    TokenDetails, TokenRecord,
};
use crate::{
    Data, Hash, Millis, Seconds, State, Subject,
    audited::{SortedFields, Text, events, object, time, without_secrets},
    billing::TokenCount,
    capacity::stored::Size,
    id::{AgentId, GrantId, ProviderId, SigningKeyId, Tenant, TokenId, TrustedIssuerId},
    limits, rfc3339,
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
        ) = "token.issued" about token(details.id, details.agent), IssuedData::new(details, origin.as_deref(), provenance);
        /// The token of this agent was revoked at this time.
        Revoked(id: TokenId, agent: AgentId, at: Millis) =
            "token.revoked" about token(*id, *agent), object(json!({ "revoked_at": time(*at) }));
        /// This attempt has used up the token for single use of this agent.
        Consumed(id: TokenId, agent: AgentId, attempt: Hash) =
            "token.consumed" about token(*id, *agent), Data::new();
        /// A request was denied. Its repeats are counted in this new series.
        Denied(denial: Arc<Denial>, series: Arc<DenialSeries>) =
            "token.denied" about series.subject(), denial.first_data();
        /// The denials that a series has counted since its last event.
        DenialsCoalesced(series: Arc<DenialSeries>) =
            "token.denied" about series.subject(), series.event_data();
    }
    bookkeeping {
        /// A signed request used up the agent's nonce, which the state remembers until the time
        /// given.
        NonceUsed(AgentId, Hash, Millis);
        /// The state no longer needs the nonce.
        NonceForgotten(AgentId, Hash);
        /// A request was denied, and is included in the count of this series.
        DenialCounted(Arc<Denial>, Arc<DenialSeries>);
        /// The series has been idle.
        SeriesForgotten(Tenant, Hash);
        /// The state no longer needs the denial.
        DenialForgotten(RequestId);
        /// The token has expired and leaves its list.
        Expired(TokenId);
        /// The state no longer needs the record of the token.
        Forgotten(TokenId);
    }
}

fn token(id: TokenId, agent: AgentId) -> Subject {
    Subject { agent: Some(agent), token: Some(id), policy: None }
}

/// The data of `token.issued`, which is almost every event. It has the same fields for every token. Those
/// that do not apply are null, or absent if only people and single actions have them, or only a replay needs them.
#[derive(Serialize)]
struct IssuedData<'a> {
    /// A `Value` sorts the nested fields. For most tokens it is null, and allocates nothing.
    act: Value,
    client_auth: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    details_hash: Option<String>,
    expires_at: String,
    external_subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    grant_id: Option<Text<GrantId>>,
    grant_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    identity_provider_id: Option<Text<ProviderId>>,
    intent: Option<&'a str>,
    issuer: &'a str,
    kid: Text<SigningKeyId>,
    may_act: Option<Text<AgentId>>,
    parent_token_id: Option<Text<TokenId>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<Asked>,
    root_token_id: Option<Text<TokenId>>,
    scope: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    single_use: Option<bool>,
    subject: String,
    target_service: String,
    trusted_issuer_id: Option<Text<TrustedIssuerId>>,
    ttl: Seconds,
}

impl SortedFields for IssuedData<'_> {}

impl<'a> IssuedData<'a> {
    fn new(details: &'a TokenDetails, origin: Option<&Origin>, from: &'a Provenance) -> Self {
        let Provenance { client_auth, issuer, workload, provider, lineage, may_act, .. } = from;
        let (foreign, ttl) =
            (workload.as_ref(), details.expires_at.saturating_sub(details.issued_at));
        Self {
            details_hash: origin.and_then(|it| Some(it.details.as_ref()?.hash())),
            grant_id: lineage.grant().map(Text),
            identity_provider_id: provider.map(Text),
            single_use: origin.and_then(|it| it.single_use.then_some(true)),
            act: json!(Actor::chain(lineage.actors())),
            client_auth: client_auth.as_str(),
            expires_at: rfc3339::seconds(details.expires_at),
            external_subject: foreign.map(|(_, subject)| subject.as_str()),
            grant_type: from.grant_type(),
            intent: details.intent.as_deref(),
            issuer,
            kid: Text(details.signing_key),
            may_act: may_act.map(Text),
            parent_token_id: lineage.ancestors.last().copied().map(Text),
            request: from.asked.beside(ttl),
            root_token_id: lineage.ancestors.first().copied().map(Text),
            scope: &details.scope,
            subject: lineage.subject(),
            target_service: without_secrets(&details.target_service),
            trusted_issuer_id: foreign.map(|(issuer, _)| Text(*issuer)),
            ttl,
        }
    }
}

impl TokenEvent {
    /// Returns how a token was requested, if the event answers a request.
    pub(crate) fn provenance(&self) -> Option<&Provenance> {
        match self {
            Self::Issued(.., provenance) => Some(provenance),
            Self::Denied(denial, _) => Some(&denial.provenance),
            Self::Revoked(..)
            | Self::Consumed(..)
            | Self::NonceUsed(..)
            | Self::NonceForgotten(..)
            | Self::DenialsCoalesced(_)
            | Self::DenialCounted(..)
            | Self::SeriesForgotten(..)
            | Self::DenialForgotten(_)
            | Self::Expired(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Issued(details, _, _, origin, _) => Size::new("scope", &(details, origin)),
            Self::Denied(_, series) => Size::uncounted("scope", series),
            Self::Revoked(..)
            | Self::Consumed(..)
            | Self::NonceUsed(..)
            | Self::NonceForgotten(..)
            | Self::DenialsCoalesced(_)
            | Self::DenialCounted(..)
            | Self::SeriesForgotten(..)
            | Self::DenialForgotten(_)
            | Self::Expired(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Issued(details, live, count, origin, _) => {
                state.issue_token(details, *live, *count, origin.as_ref());
            }
            Self::Revoked(id, agent, at) => {
                if let Some(tenant) = state.agents.tenant_of(*agent) {
                    state.tokens.revoke(tenant, *id, *at);
                }
            }
            Self::Consumed(id, _, attempt) => {
                if state.tokens.get(id).is_some() {
                    state.tokens.consumed.insert(*id, *attempt);
                }
            }
            Self::Denied(denial, series) | Self::DenialCounted(denial, series) => {
                let until = denial.at.saturating_add(limits::DENIAL_MEMORY_S * 1000);
                state.denials.insert(denial.request, denial.reason, denial.tenant, until);
                state.denials.insert_series(Arc::clone(series));
            }
            Self::DenialsCoalesced(series) => {
                state.denials.insert_series(Arc::new(series.written(state.clock)));
            }
            Self::SeriesForgotten(tenant, key) => {
                state.denials.series.remove(&(*tenant, *key));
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
            Self::Expired(id) => {
                if let Some(tenant) = state.tenant_of_token(id) {
                    state.tokens.expire(tenant, *id);
                }
            }
            Self::Forgotten(id) => {
                if let Some(tenant) = state.tenant_of_token(id) {
                    state.tokens.remove(tenant, *id);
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
        self.agents.note_token(details.agent, details.issued_at);
        self.tokens.insert(tenant, details.hash, live);
        if let Some(origin) = origin {
            self.tokens.set_origin(tenant, details.id, Arc::clone(origin));
        }
        self.tokens.list(tenant, details);
        self.signing_keys.note_expiry(live.signing_key, details.expires_at);
    }

    fn tenant_of_token(&self, id: &TokenId) -> Option<Tenant> {
        self.agents.tenant_of(self.tokens.get(id)?.live.agent)
    }

    /// Returns the origins of all listed tokens, in the order of the ids.
    pub fn listed_origins(&self) -> impl Iterator<Item = (TokenId, Arc<Origin>)> {
        self.tokens.iter().filter_map(|record| {
            let origin = record.origin.as_ref()?;
            self.tokens.lists.contains(&record.live).then(|| (record.live.id, Arc::clone(origin)))
        })
    }

    /// Sets the origin of a listed token.
    pub fn restore_origin(&mut self, id: TokenId, origin: Arc<Origin>) {
        let Some(tenant) = self.tenant_of_token(&id) else { return };
        let Some(details) = self.tokens.get(&id).and_then(|it| self.details(it)) else { return };
        // The bytes that the token counts towards the quota change.
        self.tokens.unlist(tenant, id);
        self.tokens.set_origin(tenant, id, origin);
        self.tokens.list(tenant, &details);
    }

    fn details(&self, record: &TokenRecord) -> Option<TokenDetails> {
        record.details(self.signing_keys.get(&record.live.signing_key)?.id)
    }

    /// Returns the live token with this id if `tenant` has it.
    pub fn token(&self, tenant: Tenant, id: TokenId) -> Option<TokenDetails> {
        let record = self.tokens.get(&id)?;
        let is_live = self.agents.tenant_of(record.live.agent)? == tenant
            && self.tokens.lists.contains(&record.live)
            && self.origin_status(record) != OriginStatus::Ended;
        self.details(record).filter(|_| is_live)
    }
}
