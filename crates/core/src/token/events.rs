//! Events of tokens, token requests and denied calls.

use std::sync::Arc;

use serde_json::json;

use super::{
    Denial, DenialSeries, EffectiveStatus, LiveToken, Provenance, RequestId, TokenAccess,
    TokenContext, TokenDetails, TokenRecord, denial_budget,
};
use crate::{
    Hash, Millis, State, Subject,
    audited::{events, object, time, without_secrets},
    billing::TokenCount,
    capacity::{Writer, stored::Size},
    fields::Fields,
    id::{AgentId, GrantId, ProviderId, ResourceId, Tenant, TokenId},
    limits, rfc3339,
};

events! {
    /// A token or token request event.
    pub enum TokenEvent {
        /// The token was issued. Carries the organization's monthly token count, including this
        /// token, and the token's context, if any.
        Issued(
            details: Arc<TokenDetails>,
            live: LiveToken,
            count: TokenCount,
            context: Option<Arc<TokenContext>>,
            provenance: Arc<Provenance>
        ) = "token.issued" about token(details.id, details.agent), issued_data(details, provenance);
        /// The agent's token was revoked at this time.
        Revoked(id: TokenId, agent: AgentId, at: Millis) =
            "token.revoked" about token(*id, *agent), object(json!({ "revoked_at": time(*at) }));
        /// A request was denied. Identical denials are counted in this new series.
        Denied(denial: Arc<Denial>, series: Arc<DenialSeries>) =
            "token.denied" about series.subject(), denial.first_data();
        /// Flushes the denials a series has counted since its last event.
        DenialsCoalesced(series: Arc<DenialSeries>) =
            "token.denied" about series.subject(), series.event_data();
        /// Like `Denied`, for a call made with an access token.
        CallDenied(denial: Arc<Denial>, series: Arc<DenialSeries>) =
            "call.denied" about Subject { token: denial.provenance.bearer(), ..series.subject() }, denial.first_data();
        /// Like `DenialsCoalesced`, for calls made with an access token.
        CallDenialsCoalesced(series: Arc<DenialSeries>) =
            "call.denied" about series.subject(), series.event_data();
    }
    bookkeeping {
        /// A signed request consumed the agent's nonce, which is remembered until the given time.
        NonceUsed(AgentId, Hash, Millis);
        /// The nonce was removed from the state.
        NonceForgotten(AgentId, Hash);
        /// A request was denied and counted in this series.
        DenialCounted(Arc<Denial>, Arc<DenialSeries>);
        /// The idle series was removed.
        SeriesForgotten(Tenant, Hash);
        /// The denial was removed from the state.
        DenialForgotten(RequestId);
        /// The writer's budget for detailed denials has fully refilled.
        DenialBudgetRefilled(Writer);
        /// The token expired and was unlisted.
        Expired(TokenId);
        /// The token's record was removed.
        Forgotten(TokenId);
    }
}

fn token(id: TokenId, agent: AgentId) -> Subject {
    Subject { agent: Some(agent), token: Some(id), policy: None }
}

/// The data of `token.issued`, by far the most common event. Most fields are null when they do not
/// apply. The fields for people, resources and replay are omitted instead.
fn issued_data(details: &TokenDetails, provenance: &Provenance) -> Fields {
    let chain = &provenance.delegation_chain;
    let workload = provenance.workload.as_ref();
    let ttl = details.expires_at.saturating_sub(details.issued_at);

    let mut data = Fields::new();
    // Converting to a `Value` sorts the nested fields.
    data.set("act", json!(chain.act()));
    data.set("client_auth", provenance.client_auth.as_str());
    data.set_text("expires_at", rfc3339::short_seconds(details.expires_at));
    data.set("external_subject", workload.map(|(_, subject)| subject));
    data.set_text("grant_id", chain.grant().map(GrantId::text));
    data.set("grant_type", provenance.grant_type());
    data.set_text("identity_provider_id", provenance.provider.map(ProviderId::text));
    data.set("intent", details.intent.as_deref());
    data.set("issuer", &provenance.issuer);
    data.set_text("kid", details.signing_key.text());
    data.set("may_act", provenance.may_act.map(AgentId::text));
    data.set("parent_token_id", chain.ancestors.last().copied().map(TokenId::text));
    data.set_some("request", provenance.attributes.for_event(Some(ttl)));
    data.set_text("resource_id", provenance.resource.map(ResourceId::text));
    data.set("root_token_id", chain.ancestors.first().copied().map(TokenId::text));
    data.set("scope", &details.scope);
    data.set_text("subject", chain.subject_text().unwrap_or_default());
    data.set("target_service", without_secrets(&details.target_service));
    data.set("trusted_issuer_id", workload.map(|(issuer, _)| issuer.text()));
    data.set("ttl", ttl);
    data
}

impl TokenEvent {
    /// Returns how the token was requested, if the event results from a request.
    pub(crate) fn provenance(&self) -> Option<&Provenance> {
        match self {
            Self::Issued(.., provenance) => Some(provenance),
            Self::Denied(denial, _) | Self::CallDenied(denial, _) => Some(&denial.provenance),
            Self::Revoked(..)
            | Self::NonceUsed(..)
            | Self::NonceForgotten(..)
            | Self::DenialsCoalesced(_)
            | Self::CallDenialsCoalesced(_)
            | Self::DenialCounted(..)
            | Self::SeriesForgotten(..)
            | Self::DenialForgotten(_)
            | Self::DenialBudgetRefilled(_)
            | Self::Expired(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Issued(details, _, _, context, _) => Size::new("scope", &(details, context)),
            Self::Denied(_, series) | Self::CallDenied(_, series) => {
                Size::uncounted("scope", series)
            }
            Self::Revoked(..)
            | Self::NonceUsed(..)
            | Self::NonceForgotten(..)
            | Self::DenialsCoalesced(_)
            | Self::CallDenialsCoalesced(_)
            | Self::DenialCounted(..)
            | Self::SeriesForgotten(..)
            | Self::DenialForgotten(_)
            | Self::DenialBudgetRefilled(_)
            | Self::Expired(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Issued(details, live, count, context, provenance) => {
                state.issue_token(details, *live, *count, context.as_ref(), provenance);
            }
            Self::Revoked(id, agent, at) => {
                if let Some(tenant) = state.agents.tenant_of(*agent) {
                    state.tokens.revoke(tenant, *id, *at);
                }
            }
            Self::Denied(denial, series)
            | Self::CallDenied(denial, series)
            | Self::DenialCounted(denial, series) => {
                denial_budget::charge(state, denial, series);
                let until = denial.at.saturating_add(limits::DENIAL_MEMORY_S * 1000);
                state.denials.insert(
                    denial.request,
                    denial.reason,
                    denial.tenant,
                    denial.writer(),
                    until,
                );
                state.denials.insert_series(Arc::clone(series));
            }
            Self::DenialsCoalesced(series) | Self::CallDenialsCoalesced(series) => {
                state.denials.insert_series(Arc::new(series.after_flush(state.clock)));
            }
            Self::SeriesForgotten(tenant, key) => {
                state.denials.remove_series(*tenant, *key);
            }
            Self::DenialBudgetRefilled(writer) => {
                state.denials.budgets.remove(writer);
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
        context: Option<&Arc<TokenContext>>,
        provenance: &Provenance,
    ) {
        // An agent's creation always precedes its tokens' events.
        let Some(tenant) = self.agents.tenant_of(details.agent) else { return };

        self.usage.tokens.insert(tenant.org, count);
        self.agents.note_token(details.agent, details.issued_at);

        let access = TokenAccess {
            target_service: details.target_service.clone(),
            scope: Arc::clone(&details.scope),
            requesters: provenance.requesters.clone(),
            is_replayable: provenance.is_replayable,
            policy_epoch: self.policies.epoch(tenant),
        };
        self.tokens.issue(tenant, live, details, access, context);
        self.signing_keys.note_expiry(live.signing_key, details.expires_at);
    }

    fn tenant_of_token(&self, id: &TokenId) -> Option<Tenant> {
        self.agents.tenant_of(self.tokens.get(id)?.live.agent)
    }

    /// Returns the contexts of all listed tokens, in id order.
    pub fn listed_contexts(&self) -> impl Iterator<Item = (TokenId, Arc<TokenContext>)> {
        self.tokens.iter().filter_map(|record| {
            let context = record.context.as_ref()?;
            self.tokens.lists.contains(&record.live).then(|| (record.live.id, Arc::clone(context)))
        })
    }

    /// Sets a listed token's context.
    pub fn restore_context(&mut self, id: TokenId, context: Arc<TokenContext>) {
        let Some(tenant) = self.tenant_of_token(&id) else { return };
        self.tokens.set_context(tenant, id, context);
    }

    fn details(&self, record: &TokenRecord) -> Option<TokenDetails> {
        record.details(self.signing_keys.get(&record.live.signing_key)?.id)
    }

    /// Looks up a live token in `tenant`.
    pub fn token(&self, tenant: Tenant, id: TokenId) -> Option<TokenDetails> {
        let record = self.tokens.get(&id)?;
        let is_live = self.agents.tenant_of(record.live.agent)? == tenant
            && self.tokens.lists.contains(&record.live)
            && self.context_status(record) != EffectiveStatus::Ended;
        if is_live { self.details(record) } else { None }
    }
}
