//! Rechecks everything a token request depends on that may change before it reaches the log: the
//! subject token, the person and their grant, the `may_act` agent, and external token issuers.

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
    policy::Evaluation,
    text::{self, invalid},
    trust::{is_unused, remembered_until},
};

/// The result of the check.
pub(crate) struct Checked<'a> {
    pub(super) exchange: Option<Exchange<'a>>,
    /// The presented grant, as it will be once the token is issued.
    pub(super) grant: Option<Grant>,
    /// Nonces of single-use external tokens, and how long to remember them.
    pub(super) nonces: Vec<(Hash, Millis)>,
    /// Whether the person allows one of the scopes only with an approval.
    pub(crate) needs_approval: bool,
    pub(super) single_use: bool,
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
        evaluation: &Evaluation,
    ) -> Result<Checked<'a>, Rejection> {
        let source = &self.source;
        text::filled("issuer", &source.issuer, limits::ISSUER_MAX_CHARS)?;
        check_may_act(state, agent, source.may_act)?;
        let mut nonces = Vec::new();
        if let Some(proof) = &source.workload {
            let issuer = proof.check(state, at, agent)?;
            nonces.extend(proof.used_until(issuer).map(|until| (proof.nonce, until)));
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
            Basis::Own(()) | Basis::Exchange(_) => {}
        }
        if agent.is_host && grant.is_none() {
            return Err(Rejection::forbidden(
                "a host agent only gets tokens through a person's consent",
            ));
        }
        let exchange =
            source.basis.parent().map(|parent| state.exchange(at / 1000, agent, &parent));
        let exchange = exchange.transpose()?;
        if let Some(exchange) = &exchange {
            exchange.check(&self.scope, &self.target_service)?;
            delegation_chain =
                exchange.delegation_chain.clone().extended(exchange.token.live.id, agent.id);
        }
        let inherited = exchange.iter().map(|it| &it.access.requesters);
        let provenance = Provenance {
            provider,
            may_act: source.may_act,
            attributes: self.attributes(state, exchange.as_ref()),
            call: RequestRef::Token(self).call_facts(state, &delegation_chain, Some(evaluation))?,
            requesters: inherited
                .fold(self.secret_holders(state, caller), SecretHolders::and)
                .bounded()?,
            is_replayable: caller.can_replay(),
            ..Provenance::new(source, delegation_chain)
        };
        Ok(Checked {
            needs_approval: exchange.as_ref().is_some_and(|it| it.needs_approval(&self.scope)),
            single_use: self.is_single_use(state, agent.tenant, evaluation),
            exchange,
            grant,
            nonces,
            provenance: Arc::new(provenance),
        })
    }

    /// Returns the request attributes recorded for policy replay.
    pub(super) fn attributes(
        &self,
        state: &State,
        exchange: Option<&Exchange<'_>>,
    ) -> RequestAttributes {
        let (source, target) = (&self.source, &self.target_service);
        let provider = match &source.basis {
            Basis::Assertion(asserted) => state.identity_providers.get(&asserted.provider),
            Basis::Own(()) | Basis::Exchange(_) | Basis::Grant(_) => None,
        };
        let platform =
            source.workload.as_ref().and_then(|it| state.trusted_issuers.get(&it.issuer));
        let issuer = provider.map(|it| &it.issuer).or(platform.map(|it| &it.issuer));
        let is_beyond = |one: &&String| exchange.is_some_and(|it| !it.covers(one));
        let depth = exchange.map_or(0, |it| it.delegation_chain.ancestors.len() + 1);
        RequestAttributes {
            approval_id: self.approval.map(|id| id.to_string()),
            changes_target: exchange.is_some_and(|it| !it.access.includes_target(target)),
            depth: u8::try_from(depth).unwrap_or(u8::MAX),
            has_asserted_scope: source.has_asserted_scope,
            is_target_shortened: RequestRef::Token(self).is_target_shortened(),
            on_approval: self.scope.iter().filter(is_beyond).cloned().collect(),
            parent_agent_id: exchange.map(|it| it.token.live.agent.to_string()),
            scope: source.asked_scope.clone(),
            signed: self.signed.is_some(),
            single_use: self.single_use,
            trusted_issuer: issuer.map(|url| without_secrets(url)),
            ttl: Some(self.ttl_s),
        }
    }

    /// Checks that the request is within the grant, and returns the updated grant.
    fn check_grant(
        &self,
        state: &State,
        at: Millis,
        agent: &Agent,
        used: GrantUse,
    ) -> Result<Grant, Rejection> {
        let ended = || Rejection::GrantRejected(GrantRejection::Ended);
        let grant = state
            .grants
            .get(&used.grant)
            .filter(|it| it.agent_epoch == agent.token_epoch)
            .filter(|it| it.agent == agent.id && state.holds(&it.on_behalf_of()));
        let grant = grant.ok_or_else(ended)?;
        let resource = state.resource_of(grant).ok_or_else(ended)?;
        // A host's metadata determines whether it is a public client, unless its agent overrides
        // the metadata with its own redirect URIs.
        let is_pinned =
            agent.client.metadata_url.is_some() && !agent.client.redirect_uris.is_empty();
        let can_be_public = agent.client.public_client || agent.host_key().is_some() && !is_pinned;
        let is_public = grant.client.proof == ClientProof::None(()) && can_be_public;
        if self.source.client_auth == ClientAuth::None && !is_public {
            return Err(Rejection::CallerUnknown(()));
        }
        let used =
            grant.used(&used, at, state.key_versions.active).map_err(Rejection::GrantRejected)?;
        if self.target_service != *resource.identifier {
            return Err(invalid("target_service", "must be the grant's resource"));
        }
        if let Some(one) = self.scope.iter().find(|one| !grant.scope.contains(one)) {
            return Err(text::invalid_scope("scope", one, "exceeds the grant's scope"));
        }
        Ok(used)
    }

    /// Returns the parties who may know the credentials that authenticate this request.
    fn secret_holders(&self, state: &State, caller: Caller<'_>) -> SecretHolders {
        let mut all = caller.secret_holders(state);
        if let Basis::Assertion(asserted) = &self.source.basis {
            all = all.and_provenance_of(&state.provenance_of_person(asserted.person));
        }

        let Caller::Agent(agent) = caller else { return all };
        let identity =
            self.source.workload.as_ref().and_then(|it| state.identities.get(&it.identity));
        let all = identity.iter().fold(all, |all, it| all.and(&state.secret_holders_of(it)));
        match (self.signed.is_some(), self.source.client_auth) {
            (true, _) | (false, ClientAuth::Key) => {
                all.and(&agent.secret_set_by).and(&agent.keys_set_by)
            }
            (false, ClientAuth::Secret) => all.and(&agent.secret_set_by),
            (false, ClientAuth::ApiKey | ClientAuth::Workload | ClientAuth::None) => all,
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
        let provider =
            state.working_provider(self.provider).filter(|it| it.revision == self.revision);
        let link = state.person_at(self.person, self.epoch).and_then(|person| person.link.as_ref());
        let is_valid = provider
            .is_some_and(|it| it.org == agent.tenant.org && it.settings.accept_id_jag)
            && link.is_some_and(|link| link.provider == self.provider)
            && self.expires_s.saturating_add(limits::FOREIGN_SKEW_S) > at / 1000
            && is_unused(state, at, &self.nonce, Some(self.issued_s), self.expires_s);
        let on_behalf_of = OnBehalfOf { person: self.person, epoch: self.epoch, grant: None };
        is_valid.then_some(on_behalf_of).ok_or(Rejection::ProofRejected(()))
    }
}

fn check_may_act(state: &State, agent: &Agent, may_act: Option<AgentId>) -> Result<(), Rejection> {
    let Some(id) = may_act else { return Ok(()) };
    let other = state.agents.get(&id).filter(|other| other.tenant == agent.tenant);
    match other.is_some_and(|other| other.status != AgentStatus::Revoked) {
        true => Ok(()),
        false => Err(invalid("may_act", "must be an unrevoked agent in this environment")),
    }
}

impl Checked<'_> {
    /// Returns the person on whose behalf the token would act.
    pub(super) fn person(&self) -> Option<PersonId> {
        self.provenance.delegation_chain.on_behalf_of.map(|on_behalf_of| on_behalf_of.person)
    }

    /// Returns the new token's latest possible expiry.
    pub(super) fn expires_by(&self) -> Seconds {
        let parent = self.exchange.as_ref().map(|it| it.token.live.expires_at.into());
        parent.or(self.grant.as_ref().map(|it| it.expires_at / 1000)).unwrap_or(Seconds::MAX)
    }

    /// Returns the new token's context, or `None` for a plain agent token.
    pub(super) fn context(&self) -> Option<TokenContext> {
        let Provenance { delegation_chain, may_act, call, .. } = &*self.provenance;
        let context = TokenContext {
            ancestors: self.exchange.iter().flat_map(|it| it.token.chain()).collect(),
            may_act: *may_act,
            on_behalf_of: delegation_chain.on_behalf_of,
            call: call.as_ref().map(|it| Arc::new(it.call.without_arguments())),
            single_use: self.single_use,
        };
        (context != TokenContext::default()).then_some(context)
    }

    /// Returns the part of the source that approvers see and the approval is bound to.
    pub(crate) fn approval_source(&self) -> Option<ApprovalSource> {
        let Provenance { delegation_chain, may_act, .. } = &*self.provenance;
        if let Some(bearer) = self.provenance.bearer() {
            return ApprovalSource::of_bearer(bearer, delegation_chain);
        }
        // A grant's token changes on every refresh, so bind to the grant instead.
        let is_of_grant =
            delegation_chain.ancestors.len() == 1 && delegation_chain.grant().is_some();
        let parent = delegation_chain.ancestors.last().copied().filter(|_| !is_of_grant);
        let (on_behalf_of, may_act) = (delegation_chain.on_behalf_of, *may_act);
        (parent.is_some() || on_behalf_of.is_some() || may_act.is_some()).then(|| ApprovalSource {
            parent,
            on_behalf_of,
            subject: delegation_chain.subject(),
            may_act,
        })
    }

    /// Returns everyone who must not review the request: the secret holders of its caller, its
    /// subject, the tokens it presents and every agent involved.
    pub(super) fn requesters(&self, state: &State) -> SecretHolders {
        let delegation_chain = &self.provenance.delegation_chain;
        let mut all = self.provenance.requesters.clone();
        if let Some(on_behalf_of) = delegation_chain.on_behalf_of {
            let grant = on_behalf_of.grant.and_then(|id| state.grants.get(&id));
            all = grant.iter().fold(all, |all, it| all.and(&it.link_issuers));
            all = all.with(Party::Person(on_behalf_of.person));
        }
        for holder in state.delegators(delegation_chain) {
            all = all.and(&holder.secret_set_by).and(&holder.keys_set_by);
            all = state
                .identities
                .list(&holder.id)
                .fold(all, |all, it| all.and(&state.secret_holders_of(it)));
        }
        all
    }
}
