//! Decides commands one after another, each on the state that the previous one left.

use super::{ApplyChanges, Change, Contain, Precondition, Suspension};
use crate::{
    Action, Decide, Decided, Decision, Event, Millis, Permission, Permissions, Rejection, State,
    agent::{AgentStatus, RevokeAgentTokens, UpdateAgent},
    api_key::{ApiKey, UpdateApiKey},
    approval,
    authority::caller::{Caller, permit},
    capacity::sizes,
    id::{ApiKeyId, Tenant},
    identity_provider::{ProviderChanges, SetScimSecret, UpdateIdentityProvider},
    limits,
    person::RevokePersonTokens,
    text::invalid,
    token::{RevokeToken, TokenRef},
    trust::{RemoveIdentity, UpdateTrustedIssuer},
    webhook::UpdateWebhook,
};

/// A private copy of the state, with the changes made so far.
pub struct Draft {
    pub state: State,
    at: Millis,
}

impl Draft {
    /// Starts from `state` at `at`, which must not be earlier than [`State::clock`].
    pub fn new(state: &State, at: Millis) -> Self {
        Self { state: state.clone(), at }
    }

    /// Makes a change as an administrator of `tenant` would. Returns the size of its audit data in
    /// bytes, which is 0 for a no-op.
    ///
    /// # Errors
    ///
    /// If the change is rejected, in which case the draft is unchanged.
    pub fn rehearse(&mut self, tenant: Tenant, action: &Action) -> Result<usize, Rejection> {
        let events = self.run(action, Caller::ApiKey(&administrator(tenant)))?;
        Ok(audit_bytes(&events))
    }

    /// Returns the permissions that `action` needs and `held` lacks. Some changes need more than
    /// their row in the command table says, so this tries them out.
    pub fn missing(&self, tenant: Tenant, action: &Action, held: Permissions) -> Vec<Permission> {
        let is_forbidden = |permissions| {
            let key = ApiKey { permissions, ..administrator(tenant) };
            let decided = permit(Caller::ApiKey(&key), action.rules().callers, "this caller")
                .and_then(|caller| action.decide(&self.state, self.at, caller));
            matches!(decided, Err(Rejection::Forbidden(_)))
        };
        let without = |one| Permission::ALL.into_iter().filter(|it| *it != one).collect();
        match is_forbidden(held) {
            true => Permission::ALL
                .into_iter()
                .filter(|it| !held.contains(*it) && is_forbidden(without(*it)))
                .collect(),
            false => Vec::new(),
        }
    }

    fn run(&mut self, action: &Action, caller: Caller<'_>) -> Result<Vec<Event>, Rejection> {
        let caller = permit(caller, action.rules().callers, "this caller")?;
        let Decision { mut events, reply, .. } = action.decide(&self.state, self.at, caller)?;
        reply?;
        sizes::check(&self.state, &events)?;
        events.extend(approval::canceled_by(&self.state, self.at, action.revoked_agent(), &[]));
        for event in &events {
            self.state.apply(event);
            // A webhook's position depends on the length of its chain.
            if event.fact.name().is_some() {
                self.state.chain_mut(event.chain).head.push([0; 32]);
            }
        }
        Ok(events)
    }
}

/// Returns a key with all permissions that exists only for the duration of a decision.
fn administrator(tenant: Tenant) -> ApiKey {
    ApiKey {
        id: ApiKeyId([0; 16]),
        tenant,
        name: String::new(),
        permissions: Permissions::all(),
        secret_hash: Default::default(),
        last_four: String::new(),
        previous: None,
        enabled: true,
        created_at: 0,
        expires_at: None,
        last_used_at: None,
        created_by: None,
        is_adopted: false,
        creators: Default::default(),
        secret_set_by: Default::default(),
        sponsors: Vec::new(),
    }
}

fn audit_bytes(events: &[Event]) -> usize {
    let audited = events.iter().filter(|event| event.fact.name().is_some());
    audited.map(|event| event.fact.data().get().len()).sum()
}

fn check_count(count: usize, most: usize) -> Result<(), Rejection> {
    if count <= most { Ok(()) } else { Err(invalid("changes", format!("must be at most {most}"))) }
}

impl Precondition {
    /// Returns the current precondition for `changes` to `tenant`.
    pub fn of(state: &State, tenant: Tenant, changes: &[Change]) -> Self {
        let lists = [AgentStatus::Active, AgentStatus::Paused].map(|status| (tenant, status));
        let newest =
            lists.iter().filter_map(|it| state.agents.list(it).next_back()).map(|it| it.id).max();
        let agents = (lists.iter().map(|it| state.agents.count(it) as u64).sum(), newest);
        let newest = state.webhooks.list(&tenant).next_back().map(|it| it.id);
        let issuers = state.trusted_issuers.list(&tenant);
        Self {
            agents: changes.iter().any(|it| matches!(it, Change::CreateAgent(_))).then_some(agents),
            webhooks: (state.webhooks.count(&tenant) as u64, newest),
            identities: issuers.map(|it| state.identities.at_issuer.get(&it.id)).sum(),
            policy_epoch: state.policies.epoch(tenant),
        }
    }
}

impl Decide for ApplyChanges {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<()> {
        check_count(self.changes.len(), limits::CHANGES_MAX)?;
        if self.precondition != Precondition::of(state, caller.tenant()?, &self.changes) {
            return Err(Rejection::ConfigurationChanged(()));
        }
        let (mut draft, mut all, mut bytes) = (Draft::new(state, at), Vec::new(), 0);
        for change in &self.changes {
            let events = draft.run(&change.to_action(), caller)?;
            // Someone else made the change first. Rejecting it also means that every change counts
            // toward the byte limit, which bounds the work.
            if events.is_empty() {
                return Err(Rejection::ConfigurationChanged(()));
            }
            bytes += audit_bytes(&events);
            if bytes > limits::CHANGES_MAX_BYTES {
                return Err(invalid("changes", "are too large for one log entry"));
            }
            all.extend(events);
        }
        Ok(Decision::of(all, ()))
    }
}

impl Decide for Contain {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<()> {
        check_count(self.0.len(), limits::SUSPENSIONS_MAX)?;
        let (org, mut draft, mut all) = (caller.tenant()?.org, Draft::new(state, at), Vec::new());
        for &(suspension, environment) in &self.0 {
            // The caller administers the organization, but acts only in the live environment.
            let key = administrator(Tenant { org, environment });
            match draft.run(&suspension.into(), Caller::ApiKey(&key)) {
                Ok(events) => all.extend(events),
                Err(Rejection::NotFound(_) | Rejection::AgentNotActive(_)) => {}
                Err(rejection) => return Err(rejection),
            }
        }
        Ok(Decision::of(all, ()))
    }
}

impl Change {
    /// Returns the command that makes this change on its own.
    pub fn to_action(&self) -> Action {
        match self.clone() {
            Self::UpdateSettings(it) => it.into(),
            Self::ApplyPolicies(it) => it.into(),
            Self::CreateAgent(it) => it.into(),
            Self::UpdateAgent(it) => it.into(),
            Self::RevokeAgent(it) => it.into(),
            Self::CreateResource(it) => it.into(),
            Self::UpdateResource(it) => it.into(),
            Self::DeleteResource(it) => it.into(),
            Self::CreateWebhook(it) => it.into(),
            Self::UpdateWebhook(it) => it.into(),
            Self::DeleteWebhook(it) => it.into(),
            Self::CreateTrustedIssuer(it) => it.into(),
            Self::UpdateTrustedIssuer(it) => it.into(),
            Self::DeleteTrustedIssuer(it) => it.into(),
            Self::AddIdentity(it) => it.into(),
            Self::RemoveIdentity(it) => it.into(),
        }
    }
}

impl From<Suspension> for Action {
    fn from(suspension: Suspension) -> Self {
        let enabled = Some(false);
        match suspension {
            Suspension::DisableApiKey(id) => UpdateApiKey { id, name: None, enabled }.into(),
            Suspension::SignOut(id) => RevokePersonTokens(id).into(),
            Suspension::RemoveScimSecret(id) => SetScimSecret { id, secret_hash: None }.into(),
            Suspension::DisableIssuer(id) => {
                UpdateTrustedIssuer { id, enabled, ..Default::default() }.into()
            }
            Suspension::RemoveIdentity((agent, id)) => RemoveIdentity { agent, id }.into(),
            Suspension::PauseAgent(id) => {
                UpdateAgent { paused: Some(true), ..UpdateAgent::nothing(id) }.into()
            }
            Suspension::DisableWebhook(id) => {
                UpdateWebhook { id, enabled, ..Default::default() }.into()
            }
            Suspension::RevokeAgentTokens(id) => RevokeAgentTokens(id).into(),
            Suspension::RevokeToken(id) => RevokeToken(TokenRef::Id(id)).into(),
            Suspension::DisableProvider(id) => {
                let changes = ProviderChanges { enabled, ..Default::default() };
                UpdateIdentityProvider { id, changes }.into()
            }
        }
    }
}
