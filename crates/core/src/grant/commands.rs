//! Commands that create and revoke grants. Grants are redeemed by token requests.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{ClientProof, Grant, GrantClient, GrantEvent, GrantUse};
use crate::{
    Decide, Decided, Decision, Event, Fact, GrantRejection, Hash, Millis, Permission, Rejection,
    ResourceKind, Seconds, SecretHolders, State, UpstreamRejection,
    agent::{self, Agent, AgentEvent},
    authority::caller::Caller,
    id::{AgentId, GrantId, PersonId, ResourceId, SessionId},
    jwk, limits,
    protected_resource::ProtectedResource,
    reply::Deleted,
    text::{self, invalid},
    upstream::{Account, NewAccount},
};

const KIND: ResourceKind = ResourceKind::Grant;

/// A host agent, created on first consent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewHost {
    /// The client's metadata URL, or `None` for the agent shared by all registered clients.
    pub metadata_url: Option<String>,
    /// The name of the agent.
    pub name: String,
    /// A public key whose private key was discarded.
    pub public_key: [u8; 32],
}

/// Creates a grant for the caller in the request's environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consent {
    pub id: GrantId,
    /// The client's agent. If `host` is set, this is the id for the new agent, unless another
    /// request has created one in the meantime.
    pub agent: AgentId,
    /// Set if the client had no agent when the node checked.
    pub host: Option<NewHost>,
    pub client: GrantClient,
    pub resource: ResourceId,
    /// 1 to 64 of the resource's scopes.
    pub scope: Vec<String>,
    /// Additional scopes; see [`Grant::on_approval`].
    pub on_approval: Vec<String>,
    /// The lifetime of the grant.
    pub ttl_s: Seconds,
    /// SHA-256 of the code. A pending grant gets a new code when its account is linked.
    pub code_hash: Hash,
    /// The redirect URIs in the client's metadata document, if the node has fetched one.
    pub document_redirects: Vec<String>,
    /// Must be set if and only if the resource has an upstream.
    pub account: Option<NewAccount>,
}

impl State {
    /// Returns the parties who allowed this client's redirect URI.
    pub fn redirect_allowed_by<'a>(
        &'a self,
        client: &GrantClient,
        agent: &'a Agent,
    ) -> &'a SecretHolders {
        if client.is_registered() || agent.client.redirect_uris.is_empty() {
            return &self.organizations.settings(agent.tenant).clients_set_by;
        }
        &agent.redirects_set_by
    }
}

impl Decide for Consent {
    type Reply = Arc<Grant>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let session =
            caller.session().ok_or_else(|| Rejection::forbidden("only a person can do this"))?;
        let tenant = caller.tenant()?;
        if state.grants.contains(&self.id) {
            return Err(Rejection::IdTaken(KIND));
        }

        let resource = state
            .resources
            .find(tenant, self.resource)
            .ok_or(Rejection::NotFound(ResourceKind::ProtectedResource))?;
        self.check(state, caller, resource)?;
        let (agent, created) = self.find_or_create_agent(state, at, caller)?;
        agent::check_active(state, &agent)?;

        let holders = state
            .provenance_of_person(session.person)
            .and(&session.link_issuers)
            .and_provenance_of(state.redirect_allowed_by(&self.client, &agent))
            .and_provenance_of(&state.provenance_of_issuing_key(&session.sponsors));
        let grant = Arc::new(Grant {
            id: self.id,
            tenant,
            person: session.person,
            epoch: session.epoch,
            link_issuers: holders.exposed_until(at).bounded()?,
            sponsors: session.sponsors.clone(),
            agent: agent.id,
            agent_epoch: agent.token_epoch,
            client: self.client.clone(),
            resource: self.resource,
            resource_moves: resource.moves,
            scope: self.scope.clone(),
            on_approval: self.on_approval.clone(),
            code_hash: self.code_hash,
            refresh_hash: None,
            key_versions: [state.key_versions.active; 2],
            generation: 0,
            generation_since: at,
            created_at: at,
            last_used_at: at,
            expires_at: at.saturating_add(self.ttl_s * 1000),
            account: self.build_account(state, at, session.id, resource)?.map(Arc::new),
        });

        let mut facts = Vec::new();
        facts.extend(created);
        facts.extend(self.note_redirects(&agent));
        facts.push(GrantEvent::Created(Arc::clone(&grant)).into());
        if grant.account.is_some() && !grant.is_pending() {
            facts.push(GrantEvent::AccountLinked(Arc::clone(&grant)).into());
        }

        let mut decision = Decision::all(tenant, facts, grant);
        decision.events.extend(make_room(state, at, session.person));
        Ok(decision)
    }
}

impl Consent {
    fn check(
        &self,
        state: &State,
        caller: Caller<'_>,
        resource: &ProtectedResource,
    ) -> Result<(), Rejection> {
        let person = caller.session().and_then(|session| state.people.get(&session.person));
        let is_allowed = person.is_some_and(|person| {
            resource.allowed_people.excludes(&state.facts_of(person)).is_none()
        });
        if !is_allowed {
            return Err(Rejection::forbidden("the resource's allowed_people does not include you"));
        }

        let mut scopes = self.scope.iter().chain(&self.on_approval);
        let max = limits::SCOPES_MAX;
        if self.scope.is_empty()
            || self.scope.len() + self.on_approval.len() > max
            || !scopes.all(|name| resource.scopes.iter().any(|offered| offered.name == *name))
        {
            return Err(invalid("scope", format!("must have 1 to {max} of the resource's scopes")));
        }
        if !(limits::CODE_TTL_S..=limits::GRANT_TTL_MAX_S).contains(&self.ttl_s) {
            return Err(invalid("ttl", "must be between a minute and a year"));
        }

        text::filled("client_id", &self.client.id, limits::CLIENT_ID_MAX_BYTES)?;
        text::name("client_name", &self.client.name)?;
        let max_chars = limits::CLIENT_URL_MAX_CHARS;
        text::filled("redirect_uri", &self.client.redirect_uri, max_chars)?;
        text::list(
            "redirect_uris",
            &self.document_redirects,
            limits::REDIRECT_URIS_MAX,
            max_chars,
        )?;

        match &self.client.proof {
            ClientProof::None | ClientProof::Agent => Ok(()),
            ClientProof::Keys(keys) => jwk::check(keys, limits::TRUSTED_KEYS_MAX),
            ClientProof::KeysAt(url) => text::filled("jwks_uri", url, limits::ISSUER_MAX_CHARS),
        }
    }

    /// Builds the grant's upstream account, if it needs one. Fails if the resource's upstream has
    /// changed since it was shown to the person.
    fn build_account(
        &self,
        state: &State,
        at: Millis,
        session: SessionId,
        resource: &ProtectedResource,
    ) -> Result<Option<Account>, Rejection> {
        let current = resource.upstream.as_ref().map(|upstream| upstream.settings.digest());
        if current != self.account.as_ref().map(|account| account.upstream) {
            return Err(UpstreamRejection::Changed.into());
        }

        let Some(new) = &self.account else { return Ok(None) };
        state.check_upstream_reinstated(resource.id)?;
        Account::new(new, session, at).map(Some)
    }

    /// Returns an event that records any new redirect URIs from the host's metadata document. They
    /// are recorded so that revoking the host also blocks those URIs.
    fn note_redirects(&self, agent: &Agent) -> Option<Fact> {
        let new = &self.document_redirects;
        let old = &agent.document_redirects;
        if new.iter().all(|uri| old.contains(uri)) {
            return None;
        }

        let document_redirects = new
            .iter()
            .chain(old.iter().filter(|uri| !new.contains(uri)))
            .take(limits::REDIRECT_URIS_MAX)
            .cloned()
            .collect();
        let agent = Arc::new(Agent { document_redirects, ..agent.clone() });
        Some(AgentEvent::RedirectsNoted(agent).into())
    }

    /// Returns the client's agent, plus its creation event if it is new.
    fn find_or_create_agent(
        &self,
        state: &State,
        at: Millis,
        caller: Caller<'_>,
    ) -> Result<(Arc<Agent>, Option<Fact>), Rejection> {
        let Some(NewHost { metadata_url, name, public_key }) = self.host.clone() else {
            return Ok((Arc::clone(agent::find(state, caller, self.agent)?), None));
        };

        let tenant = caller.tenant()?;
        if let Some(existing) = state.agents.of_host(tenant, metadata_url.as_deref()) {
            return Ok((Arc::clone(existing), None));
        }

        let new = Arc::new(Agent::host(self.agent, tenant, metadata_url, name, public_key, at));
        agent::check_new(state, at, &new)?;
        Ok((Arc::clone(&new), Some(AgentEvent::Created(new).into())))
    }
}

/// Evicts the least recently used grant if the person is at the limit.
fn make_room(state: &State, at: Millis, person: PersonId) -> Option<Event> {
    if state.grants.of_person(person).count() < limits::GRANTS_PER_PERSON_MAX {
        return None;
    }

    // `false` sorts first, so a grant that is not live is evicted before any live one.
    let oldest = state
        .grants
        .of_person(person)
        .min_by_key(|grant| (state.is_live(grant, at), grant.last_used_at))?;
    let event = if state.is_live(oldest, at) {
        GrantEvent::Revoked(Arc::clone(oldest))
    } else {
        GrantEvent::Forgotten(oldest.id)
    };
    Some(Event::new(oldest.tenant, event))
}

fn end_grant(grant: Option<&Arc<Grant>>, event: fn(Arc<Grant>) -> GrantEvent) -> Decided<Deleted> {
    let grant = grant.ok_or(Rejection::NotFound(KIND))?;
    Ok(Decision::one(grant.tenant, event(Arc::clone(grant)), Deleted))
}

/// Revokes a grant. A caller with `grants:write` may revoke any grant in the environment. Other
/// callers may revoke only their own grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndGrant(pub GrantId);

impl Decide for EndGrant {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let tenant = caller.tenant()?;
        let grant = state.grants.get(&self.0).filter(|grant| {
            let is_own = caller.session().is_some_and(|session| session.person == grant.person);
            is_own || (grant.tenant == tenant && caller.has(Permission::GrantsWrite))
        });
        end_grant(grant, GrantEvent::Revoked)
    }
}

/// Revokes the grant whose refresh token or code the caller presented (RFC 7009, section 2.1). See
/// [`GrantUse::presented_hash`] for the hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeRefreshToken(pub GrantId, pub Hash);

impl Decide for RevokeRefreshToken {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let Self(id, hash) = *self;
        let grant = state.grants.find(caller.tenant()?, id).filter(|grant| grant.has_secret(hash));
        if let Some(grant) = grant {
            caller.check_acts_for(grant.agent)?;
        }
        end_grant(grant, GrantEvent::Revoked)
    }
}

/// Revokes a grant whose code or refresh token was reused (RFC 9700, section 4.14.2). A node
/// proposes this when a token request fails with [`GrantRejection::Reused`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportReuse(pub GrantUse);

impl Decide for ReportReuse {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let Self(attempt) = self;
        let reused = state.grants.get(&attempt.grant).filter(|grant| {
            caller.agent() == Some(grant.agent)
                && grant.used(attempt, at, state.key_versions.active) == Err(GrantRejection::Reused)
        });
        end_grant(reused, GrantEvent::ReuseDetected)
    }
}
