//! Checks all that a token request relies on, and that can change between the request and its log entry: the
//! token to exchange, the person and their grant, the agent that can act, and the issuers of foreign tokens.

use std::sync::Arc;

use super::{
    Asked, AssertedPerson, AuthorizationDetails, ClientAuth, Exchange, Lineage, Origin,
    PersonProof, Provenance, TokenRequest,
};
use crate::{
    Backers, GrantRefusal, Hash, Millis, Party, Refusal, Seconds, State,
    agent::{Agent, AgentStatus},
    approval::ApprovalSource,
    audited::without_secrets,
    authority::caller::Caller,
    grant::{ClientProof, Grant, GrantUse},
    id::{AgentId, PersonId},
    limits,
    person::Mandate,
    policy::Evaluation,
    text::{self, invalid},
    trust::{is_unused, remembered_until},
};

/// The result of the check.
pub(super) struct Checked<'a> {
    pub(super) exchange: Option<Exchange<'a>>,
    /// The grant that the client has presented, as it is once the token is issued.
    pub(super) grant: Option<Grant>,
    /// The nonces of foreign tokens that work once, with the end of the state's memory.
    pub(super) nonces: Vec<(Hash, Millis)>,
    /// The details of the request, or of the token to exchange.
    pub(super) details: Option<Arc<AuthorizationDetails>>,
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
        evaluation: &Evaluation,
    ) -> Result<Checked<'a>, Refusal> {
        let source = &self.source;
        text::filled("issuer", &source.issuer, limits::ISSUER_MAX_CHARS)?;
        check_may_act(state, agent, source.may_act)?;
        let mut nonces = Vec::new();
        if let Some(proof) = &source.workload {
            let issuer = proof.check(state, at, agent)?;
            nonces.extend(proof.used_until(issuer).map(|until| (proof.nonce, until)));
        }
        let (mut grant, mut provider, mut lineage) = (None, None, Lineage::of_agent(agent.id));
        match source.person.as_deref() {
            Some(_) if source.parent.is_some() => return Err(Exchange::not_valid()),
            Some(PersonProof::Assertion(asserted)) => {
                lineage.mandate = Some(asserted.check(state, at, agent)?);
                nonces.push((asserted.nonce, remembered_until(asserted.expires_s)));
                provider = Some(asserted.provider);
            }
            Some(PersonProof::Grant(used)) => {
                let used = self.check_grant(state, at, agent, *used)?;
                (lineage.mandate, grant) = (Some(used.mandate()), Some(used));
            }
            None => {}
        }
        if agent.is_host && grant.is_none() {
            return Err(Refusal::forbidden(
                "the agent of a host gets tokens only when a person consents",
            ));
        }
        let exchange = source.parent.map(|parent| state.exchange(at / 1000, agent, &parent));
        let exchange = exchange.transpose()?;
        if let Some(exchange) = &exchange {
            exchange.check(&self.scope, &self.target_service)?;
            lineage = exchange.lineage.clone().extended(exchange.token.live.id, agent.id);
        }
        let asked = self.asked(state, exchange.as_ref());
        Ok(Checked {
            details: self.check_details(exchange.as_ref())?,
            single_use: self.is_single_use(state, agent.tenant, evaluation),
            exchange,
            grant,
            nonces,
            provenance: Arc::new(Provenance {
                grant: source.grant,
                client_auth: source.client_auth,
                issuer: source.issuer.clone(),
                workload: source.workload.as_ref().map(|it| (it.issuer, it.subject.clone())),
                provider,
                lineage,
                may_act: source.may_act,
                asked,
            }),
        })
    }

    /// Returns what the event of the request records for a replay.
    pub(super) fn asked(&self, state: &State, exchange: Option<&Exchange<'_>>) -> Asked {
        let (source, target) = (&self.source, &self.target_service);
        let provider = match source.person.as_deref() {
            Some(PersonProof::Assertion(it)) => state.identity_providers.get(&it.provider),
            Some(PersonProof::Grant(_)) | None => None,
        };
        let platform =
            source.workload.as_ref().and_then(|it| state.trusted_issuers.get(&it.issuer));
        let issuer = provider.map(|it| &it.issuer).or(platform.map(|it| &it.issuer));
        let is_beyond = |one: &&String| exchange.is_some_and(|it| !it.covers(one));
        let depth = exchange.map_or(0, |it| it.lineage.ancestors.len() + 1);
        Asked {
            approval_id: self.approval.map(|id| id.to_string()),
            changes_target: exchange.is_some_and(|it| !it.access.includes_target(target)),
            depth: u8::try_from(depth).unwrap_or(u8::MAX),
            has_asserted_scope: source.has_asserted_scope,
            has_details: self.details.is_some()
                || exchange.is_some_and(|it| it.token.details_bound().is_some()),
            is_target_shortened: target.contains(['@', '?', '#'])
                && without_secrets(target) != *target,
            on_approval: self.scope.iter().filter(is_beyond).cloned().collect(),
            parent_agent_id: exchange.map(|it| it.token.live.agent.to_string()),
            scope: source.asked_scope.clone(),
            signed: self.signed.is_some(),
            single_use: self.single_use,
            trusted_issuer: issuer.map(|url| without_secrets(url)),
            ttl: Some(self.ttl_s),
        }
    }

    /// Returns the grant after this use, if the request is within it.
    fn check_grant(
        &self,
        state: &State,
        at: Millis,
        agent: &Agent,
        used: GrantUse,
    ) -> Result<Grant, Refusal> {
        let ended = || Refusal::GrantRefused(GrantRefusal::Ended);
        let grant = state
            .grants
            .get(&used.grant)
            .filter(|it| it.agent_epoch == agent.token_epoch)
            .filter(|it| it.agent == agent.id && state.holds(&it.mandate()));
        let grant = grant.ok_or_else(ended)?;
        let resource = state.resources.get(&grant.resource).ok_or_else(ended)?;
        // The metadata of a host says whether it is public, unless its agent pins it.
        let is_pinned =
            agent.client.metadata_url.is_some() && !agent.client.redirect_uris.is_empty();
        let can_be_public = agent.client.public_client || agent.host_key().is_some() && !is_pinned;
        let is_public = grant.client.proof == ClientProof::None(()) && can_be_public;
        if self.source.client_auth == ClientAuth::None && !is_public {
            return Err(Refusal::CallerUnknown(()));
        }
        let used =
            grant.used(&used, at, state.key_versions.active).map_err(Refusal::GrantRefused)?;
        if self.target_service != *resource.identifier {
            return Err(invalid("target_service", "must be the resource of the grant"));
        }
        if !self.scope.iter().all(|one| grant.scope.contains(one)) {
            return Err(invalid("scope", "exceeds that of the grant"));
        }
        Ok(used)
    }

    fn check_details(
        &self,
        exchange: Option<&Exchange<'_>>,
    ) -> Result<Option<Arc<AuthorizationDetails>>, Refusal> {
        let most = limits::DETAILS_MAX_BYTES;
        if self.details.as_ref().is_some_and(|own| own.json.len() > most) {
            return Err(invalid(
                "authorization_details",
                format!("must have at most {most} bytes"),
            ));
        }
        match (exchange.and_then(|it| it.token.details_bound()), &self.details) {
            (Some(inherited), Some(own)) if inherited.json != own.json => {
                Err(invalid("authorization_details", "must be those of the subject token"))
            }
            (inherited, own) => Ok(inherited.or(own.as_ref()).cloned()),
        }
    }
}

impl AssertedPerson {
    /// Returns the right to act for the person, if provider and person are as the node saw them.
    ///
    /// # Errors
    ///
    /// [`Refusal::ProofRefused`] if they have changed, or the assertion has expired or was used up.
    pub fn check(&self, state: &State, at: Millis, agent: &Agent) -> Result<Mandate, Refusal> {
        let provider =
            state.working_provider(self.provider).filter(|it| it.revision == self.revision);
        let link = state.person_at(self.person, self.epoch).and_then(|person| person.link.as_ref());
        let is_valid = provider
            .is_some_and(|it| it.org == agent.tenant.org && it.settings.accept_id_jag)
            && link.is_some_and(|link| link.provider == self.provider)
            && self.expires_s.saturating_add(limits::FOREIGN_SKEW_S) > at / 1000
            && is_unused(state, at, &self.nonce, Some(self.issued_s), self.expires_s);
        let mandate = Mandate { person: self.person, epoch: self.epoch, grant: None };
        is_valid.then_some(mandate).ok_or(Refusal::ProofRefused(()))
    }
}

fn check_may_act(state: &State, agent: &Agent, may_act: Option<AgentId>) -> Result<(), Refusal> {
    let Some(id) = may_act else { return Ok(()) };
    let other = state.agents.get(&id).filter(|other| other.tenant == agent.tenant);
    match other.is_some_and(|other| other.status != AgentStatus::Revoked) {
        true => Ok(()),
        false => Err(invalid("may_act", "must be an agent of this environment, not revoked")),
    }
}

impl Checked<'_> {
    /// Returns the person on whose behalf the token would act.
    pub(super) fn person(&self) -> Option<PersonId> {
        self.provenance.lineage.mandate.map(|mandate| mandate.person)
    }

    /// Returns the latest expiry of the new token.
    pub(super) fn expires_by(&self) -> Seconds {
        let parent = self.exchange.as_ref().map(|it| it.token.live.expires_at.into());
        parent.or(self.grant.as_ref().map(|it| it.expires_at / 1000)).unwrap_or(Seconds::MAX)
    }

    /// Returns the origin of the new token, if it is more than a token of its agent.
    pub(super) fn origin(&self) -> Option<Origin> {
        let Provenance { lineage, may_act, .. } = &*self.provenance;
        let origin = Origin {
            ancestors: self.exchange.iter().flat_map(|it| it.token.chain()).collect(),
            may_act: *may_act,
            mandate: lineage.mandate,
            details: self.details.clone(),
            single_use: self.single_use,
        };
        (origin != Origin::default()).then_some(origin)
    }

    /// Returns the part of the source that an approver sees, and to which the approval is bound.
    pub(super) fn approval_source(&self) -> Option<ApprovalSource> {
        let Provenance { lineage, may_act, .. } = &*self.provenance;
        // The token of a grant changes with every refresh, and the grant stays.
        let is_of_grant = lineage.ancestors.len() == 1 && lineage.grant().is_some();
        let parent = lineage.ancestors.last().copied().filter(|_| !is_of_grant);
        let (mandate, may_act) = (lineage.mandate, *may_act);
        (parent.is_some() || mandate.is_some() || may_act.is_some()).then(|| ApprovalSource {
            parent,
            mandate,
            subject: lineage.subject(),
            may_act,
        })
    }

    /// Returns the parties that stand behind the request: behind its caller, behind its subject, and behind
    /// the credentials of the agents that have taken part.
    pub(super) fn requesters(
        &self,
        state: &State,
        caller: Caller<'_>,
        request: &TokenRequest,
    ) -> Backers {
        let lineage = &self.provenance.lineage;
        let mut all = caller.backers();
        if let Some(mandate) = lineage.mandate {
            let grant = mandate.grant.and_then(|id| state.grants.get(&id));
            all = grant.iter().fold(all, |all, it| all.and(&it.link_issuers));
            all = all.with(Party::Person(mandate.person));
        }
        let earlier = lineage.holders.iter().filter(|holder| **holder != request.agent);
        for holder in earlier.filter_map(|id| state.agents.get(id)) {
            all = all.and(&holder.secret_set_by).and(&holder.keys_set_by);
            all = state
                .identities
                .list(&holder.id)
                .fold(all, |all, it| all.and(&state.backers_of(it)));
        }
        let Caller::Agent(agent) = caller else { return all };
        let identity =
            request.source.workload.as_ref().and_then(|it| state.identities.get(&it.identity));
        all = identity.iter().fold(all, |all, it| all.and(&state.backers_of(it)));
        match (request.signed.is_some(), request.source.client_auth) {
            (true, _) | (false, ClientAuth::Key) => {
                all.and(&agent.secret_set_by).and(&agent.keys_set_by)
            }
            (false, ClientAuth::Secret) => all.and(&agent.secret_set_by),
            (false, ClientAuth::ApiKey | ClientAuth::Workload | ClientAuth::None) => all,
        }
    }
}
