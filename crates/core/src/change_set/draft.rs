//! Decides commands one after another, each on the state that the previous one left.

use super::{ApplyChanges, Change, Precondition};
use crate::{
    Action, Decide, Decided, Decision, Event, Millis, Permission, Permissions, Rejection, State,
    agent::AgentStatus,
    api_key::ApiKey,
    approval,
    authority::caller::{Caller, Response, permit},
    capacity::sizes,
    id::{ApiKeyId, Tenant},
    limits,
    text::invalid,
    withdrawal::Conflict,
};

/// A private copy of the state, with the changes made so far.
pub struct Draft {
    pub state: State,
    /// What the changes of an apply undo.
    pub conflicts: Vec<Conflict>,
    at: Millis,
    is_apply: bool,
}

impl Draft {
    /// Starts from `state` at `at`, which must not be earlier than [`State::clock`].
    pub fn new(state: &State, at: Millis) -> Self {
        Self { state: state.clone(), conflicts: Vec::new(), at, is_apply: false }
    }

    /// Like [`Draft::new`], for the changes of an apply.
    pub fn for_apply(state: &State, at: Millis) -> Self {
        Self { is_apply: true, ..Self::new(state, at) }
    }

    /// Makes a change as an administrator of `tenant` would. Returns the size of its audit data in
    /// bytes, which is 0 for a no-op.
    ///
    /// # Errors
    ///
    /// If the change is rejected, in which case the draft is unchanged.
    pub fn rehearse(&mut self, tenant: Tenant, action: &Action) -> Result<usize, Rejection> {
        let events =
            self.run(action, Caller::ApiKey(&administrator(tenant), Response::ShownOnce))?;
        Ok(audit_bytes(&events))
    }

    /// Returns the permissions that `action` needs and `held` lacks. Some changes need more than
    /// their row in the command table says, so this tries them out.
    pub fn missing(&self, tenant: Tenant, action: &Action, held: Permissions) -> Vec<Permission> {
        let is_forbidden = |permissions| {
            let key = ApiKey { permissions, ..administrator(tenant) };
            let decided = permit(
                Caller::ApiKey(&key, Response::ShownOnce),
                action.rules().callers,
                "this caller",
            )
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

    pub(super) fn run(
        &mut self,
        action: &Action,
        caller: Caller<'_>,
    ) -> Result<Vec<Event>, Rejection> {
        let caller = permit(caller, action.rules().callers, "this caller")?;
        let Decision { mut events, reply, .. } = action.decide(&self.state, self.at, caller)?;
        reply?;
        sizes::check(&self.state, &events)?;
        events.extend(approval::canceled_by(&self.state, self.at, action.revoked_agent(), &[]));
        for event in &mut events {
            if self.is_apply {
                event.is_from_apply = true;
                self.conflicts.extend(self.state.conflict_of(event));
            }

            self.record(event);
        }
        Ok(events)
    }

    pub(super) fn record(&mut self, event: &Event) {
        self.state.apply(event);
        // A webhook's position depends on the length of its chain.
        if event.fact.name().is_some() {
            self.state.chain_mut(event.chain).head.push([0; 32]);
        }
    }
}

/// Returns a key with all permissions that exists only for the duration of a decision.
pub(super) fn administrator(tenant: Tenant) -> ApiKey {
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

pub(super) fn check_count(count: usize, most: usize) -> Result<(), Rejection> {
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
        check_count(self.changes.len().max(self.overwrite.len()), limits::CHANGES_MAX)?;
        if self.precondition != Precondition::of(state, caller.tenant()?, &self.changes) {
            return Err(Rejection::ConfigurationChanged(()));
        }

        let mut draft = Draft::for_apply(state, at);
        let mut all = Vec::new();
        let mut bytes = 0;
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

        // A plan reports its conflicts, so this access was withdrawn since then.
        if draft.conflicts.iter().any(|conflict| !self.overwrite.contains(&conflict.object)) {
            return Err(Rejection::ConfigurationChanged(()));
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
