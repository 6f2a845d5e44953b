//! Rechecks the dependencies of a token request, which may have changed while the request was on
//! its way to the log. These are the subject token, the person and their grant, the `may_act`
//! agent, and external token issuers.

use std::sync::Arc;

use super::{
    AssertedPerson, Basis, ClientAuth, DelegationChain, Exchange, Provenance, RequestAttributes,
    RequestRef, TokenContext, TokenRequest,
};
use crate::{
    GrantRejection, Hash, Millis, Party, Rejection, Seconds, SecretHolders, State,
    agent::{Agent, AgentStatus},
    approval::ApprovalSource,
    audited::without_secrets,
    authority::caller::Caller,
    grant::{ClientProof, Grant, GrantUse},
    id::{AgentId, PersonId},
    limits,
    person::OnBehalfOf,
    text::{self, invalid},
    trust::{is_unused, remembered_until},
};

/// A request whose dependencies were rechecked against the current state.
pub(crate) struct Checked<'a> {
    pub(super) exchange: Option<Exchange<'a>>,
    /// The presented grant, as it will be once the token is issued.
    pub(super) grant: Option<Grant>,
    /// Nonces of single-use external tokens, and how long to remember them.
    pub(super) nonces: Vec<(Hash, Millis)>,
    pub(super) provenance: Arc<Provenance>,
}

impl TokenRequest {
    /// Checks the request that `agent` makes at `at`.
    pub(super) fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
        agent: &Agent,
        caller: Caller<'_>,
    ) -> Result<Checked<'a>, Rejection> {
        let source = &self.source;
        text::filled("issuer", &source.issuer, limits::ISSUER_MAX_CHARS)?;
        check_may_act(state, agent, source.may_act)?;

        let mut nonces = Vec::new();
        if let Some(proof) = &source.workload {
            let issuer = proof.check(state, at, agent)?;
            if let Some(until) = proof.used_until(issuer) {
                nonces.push((proof.nonce, until));
            }
        }

        let mut delegation_chain = DelegationChain::of_agent(agent.id);
        let mut grant = None;
        let mut provider = None;
        match &source.basis {
            Basis::Assertion(asserted) => {
                delegation_chain.on_behalf_of = Some(asserted.check(state, at, agent)?);
                nonces.push((asserted.nonce, remembered_until(asserted.expires_s)));
                provider = Some(asserted.provider);
            }
            Basis::Grant(used) => {
                let used = self.check_grant(state, at, agent, *used)?;
                delegation_chain.on_behalf_of = Some(used.on_behalf_of());
                grant = Some(used);
            }
            Basis::Own | Basis::Exchange(_) => {}
        }
        if agent.is_host && grant.is_none() {
            return Err(Rejection::forbidden(
                "a host agent only gets tokens through a person's consent",
            ));
        }

        let mut requesters = self.secret_holders(state, caller);
        let exchange = match source.basis.parent() {
            Some(parent) => Some(state.exchange(at / 1000, agent, &parent)?),
            None => None,
        };
        if let Some(exchange) = &exchange {
            exchange.check(&self.scope, &self.target_service)?;
            delegation_chain =
                exchange.delegation_chain.clone().extended(exchange.token.live.id, agent.id);
            requesters = requesters.and(&exchange.access.requesters);
        }

        let provenance = Provenance {
            provider,
            may_act: source.may_act,
            attributes: self.attributes(state, exchange.as_ref()),
            resource: state.resources.id_of(agent.tenant, &self.target_service),
            requesters: requesters.bounded()?,
            is_replayable: caller.can_replay(),
            ..Provenance::new(source, delegation_chain)
        };
        Ok(Checked { exchange, grant, nonces, provenance: Arc::new(provenance) })
    }

    /// Returns the request attributes recorded for policy replay.
    pub(super) fn attributes(
        &self,
        state: &State,
        exchange: Option<&Exchange<'_>>,
    ) -> RequestAttributes {
        let source = &self.source;
        let depth = exchange.map_or(0, |subject| subject.delegation_chain.ancestors.len() + 1);

        RequestAttributes {
            approval_id: self.approval.map(|id| id.to_string()),
            changes_target: exchange
                .is_some_and(|subject| !subject.access.includes_target(&self.target_service)),
            depth: u8::try_from(depth).unwrap_or(u8::MAX),
            has_asserted_scope: source.has_asserted_scope,
            is_target_shortened: RequestRef::Token(self).is_target_shortened(),
            on_approval: Vec::new(),
            parent_agent_id: exchange.map(|subject| subject.token.live.agent.to_string()),
            scope: source.requested_scope.clone(),
            signed: self.signed.is_some(),
            trusted_issuer: self.vouching_issuer(state).map(without_secrets),
            ttl: Some(self.ttl_s),
        }
    }

    /// See [`RequestAttributes::trusted_issuer`].
    fn vouching_issuer<'a>(&self, state: &'a State) -> Option<&'a str> {
        if let Basis::Assertion(asserted) = &self.source.basis
            && let Some(provider) = state.identity_providers.get(&asserted.provider)
        {
            return Some(&provider.issuer);
        }

        let proof = self.source.workload.as_ref()?;
        Some(&state.trusted_issuers.get(&proof.issuer)?.issuer)
    }

    /// Checks that the request is within the grant, and returns the updated grant.
    fn check_grant(
        &self,
        state: &State,
        at: Millis,
        agent: &Agent,
        used: GrantUse,
    ) -> Result<Grant, Rejection> {
        const ENDED: Rejection = Rejection::GrantRejected(GrantRejection::Ended);

        let grant = state.grants.get(&used.grant).ok_or(ENDED)?;
        let is_valid = grant.agent_epoch == agent.token_epoch
            && grant.agent == agent.id
            && state.holds(&grant.on_behalf_of());
        if !is_valid {
            return Err(ENDED);
        }
        let resource = state.resource_of(grant).ok_or(ENDED)?;

        // A host's client metadata normally determines whether it is a public client. That does not
        // apply if the host's agent overrides the metadata with its own redirect URIs.
        let is_pinned =
            agent.client.metadata_url.is_some() && !agent.client.redirect_uris.is_empty();
        let can_be_public = agent.client.public_client || agent.host_key().is_some() && !is_pinned;
        let is_public = grant.client.proof == ClientProof::None && can_be_public;
        if self.source.client_auth == ClientAuth::None && !is_public {
            return Err(Rejection::CallerUnknown);
        }

        let used =
            grant.used(&used, at, state.key_versions.active).map_err(Rejection::GrantRejected)?;
        if *self.target_service != *resource.identifier {
            return Err(invalid("target_service", "must be the grant's resource"));
        }
        if let Some(scope) = self.scope.iter().find(|scope| !grant.scope.contains(scope)) {
            return Err(text::invalid_scope("scope", scope, "exceeds the grant's scope"));
        }
        Ok(used)
    }

    /// Returns the parties who may know the credentials that authenticate this request.
    fn secret_holders(&self, state: &State, caller: Caller<'_>) -> SecretHolders {
        let mut holders = caller.secret_holders(state);
        if let Basis::Assertion(asserted) = &self.source.basis {
            holders = holders.and_provenance_of(&state.provenance_of_person(asserted.person));
        }

        let Caller::Agent(agent) = caller else { return holders };
        if let Some(proof) = &self.source.workload
            && let Some(identity) = state.identities.get(&proof.identity)
        {
            holders = holders.and(&state.secret_holders_of(identity));
        }

        match (self.signed.is_some(), self.source.client_auth) {
            (true, _) | (false, ClientAuth::Key) => {
                holders.and(&agent.secret_set_by).and(&agent.keys_set_by)
            }
            (false, ClientAuth::Secret) => holders.and(&agent.secret_set_by),
            (false, ClientAuth::ApiKey | ClientAuth::Workload | ClientAuth::None) => holders,
        }
    }
}

impl AssertedPerson {
    /// Returns the authority to act for the person, if neither they nor the provider changed since
    /// the node's check.
    ///
    /// # Errors
    ///
    /// [`Rejection::ProofRejected`] if either changed, or the assertion has expired or was already
    /// used.
    pub fn check(&self, state: &State, at: Millis, agent: &Agent) -> Result<OnBehalfOf, Rejection> {
        let is_provider_unchanged = state.working_provider(self.provider).is_some_and(|provider| {
            provider.revision == self.revision
                && provider.org == agent.tenant.org
                && provider.settings.accept_id_jag
        });
        let link = state.person_at(self.person, self.epoch).and_then(|person| person.link.as_ref());

        let is_valid = is_provider_unchanged
            && link.is_some_and(|link| link.provider == self.provider)
            && self.expires_s.saturating_add(limits::FOREIGN_SKEW_S) > at / 1000
            && is_unused(state, at, &self.nonce, Some(self.issued_s), self.expires_s);
        if !is_valid {
            return Err(Rejection::ProofRejected);
        }

        Ok(OnBehalfOf { person: self.person, epoch: self.epoch, grant: None })
    }
}

fn check_may_act(state: &State, agent: &Agent, may_act: Option<AgentId>) -> Result<(), Rejection> {
    let Some(id) = may_act else { return Ok(()) };

    match state.agents.get(&id) {
        Some(other) if other.tenant == agent.tenant && other.status != AgentStatus::Revoked => {
            Ok(())
        }
        Some(_) | None => Err(invalid("may_act", "must be an unrevoked agent in this environment")),
    }
}

impl Checked<'_> {
    /// Whether the person's consent requires an approval for any of a call's scopes.
    pub(crate) fn needs_approval(&self) -> bool {
        !self.provenance.attributes.on_approval.is_empty()
    }

    /// Returns the person on whose behalf the token would act.
    pub(super) fn person(&self) -> Option<PersonId> {
        self.provenance.person()
    }

    /// Returns the new token's latest possible expiry.
    pub(super) fn expires_by(&self) -> Seconds {
        if let Some(subject) = &self.exchange {
            return subject.token.live.expires_at.into();
        }
        self.grant.as_ref().map_or(Seconds::MAX, |grant| grant.expires_at / 1000)
    }

    /// Returns the new token's context, or `None` for a plain agent token.
    pub(super) fn context(&self) -> Option<TokenContext> {
        let Provenance { delegation_chain, may_act, .. } = &*self.provenance;
        let context = TokenContext {
            ancestors: self.exchange.iter().flat_map(|subject| subject.token.chain()).collect(),
            may_act: *may_act,
            on_behalf_of: delegation_chain.on_behalf_of,
        };
        (context != TokenContext::default()).then_some(context)
    }

    /// Returns the details of the request's origin that approvers see. The approval is only valid
    /// for requests with the same details.
    pub(crate) fn approval_source(&self) -> Option<ApprovalSource> {
        let Provenance { delegation_chain, may_act, .. } = &*self.provenance;
        if let Some(bearer) = self.provenance.bearer() {
            return ApprovalSource::of_bearer(bearer, delegation_chain);
        }

        // A grant's token changes on every refresh, so bind to the grant instead.
        let is_of_grant =
            delegation_chain.ancestors.len() == 1 && delegation_chain.grant().is_some();
        let parent = if is_of_grant { None } else { delegation_chain.ancestors.last().copied() };
        ApprovalSource::new(delegation_chain, parent, *may_act)
    }

    /// Returns everyone who must not review the request. This includes the person it is made for,
    /// and anyone who may know the secrets of the caller, the presented tokens or any agent
    /// involved.
    pub(super) fn requesters(&self, state: &State) -> SecretHolders {
        let delegation_chain = &self.provenance.delegation_chain;
        let mut requesters = self.provenance.requesters.clone();

        if let Some(on_behalf_of) = delegation_chain.on_behalf_of {
            if let Some(grant) = on_behalf_of.grant.and_then(|id| state.grants.get(&id)) {
                requesters = requesters.and(&grant.link_issuers);
            }
            requesters = requesters.with(Party::Person(on_behalf_of.person));
        }

        for holder in state.delegators(delegation_chain) {
            requesters = requesters.and(&holder.secret_set_by).and(&holder.keys_set_by);
            for identity in state.identities.list(&holder.id) {
                requesters = requesters.and(&state.secret_holders_of(identity));
            }
        }
        requesters
    }
}
