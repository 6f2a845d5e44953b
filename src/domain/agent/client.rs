//! The settings of an agent as an OAuth client, and the commands that change them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    commands::{CreateAgent, UpdateAgent, check_credentials, next_epoch},
    events::AgentEvent,
    records::{Agent, ClientSettings},
};
use crate::{
    domain::{
        Decide, Decided, Event, Millis, NamedKey, Refusal, State, audited::set, caller::Caller,
        jwk, text::invalid,
    },
    limits,
    token::scope,
};

/// Changes to the settings. `None` leaves a field as it is, `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientChanges {
    /// Further keys with which the agent can sign assertions.
    pub keys: Option<Vec<NamedKey>>,
    /// The scopes that the agent's tokens can have.
    pub allowed_scope: Option<Option<Vec<String>>>,
    /// The scopes of a request that names none.
    pub default_scope: Option<Option<Vec<String>>>,
    /// The changes of holder below a token of the agent.
    pub max_delegation_depth: Option<u8>,
}

impl ClientChanges {
    /// Returns whether there is no change.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Changes the settings, and returns the names of the fields that are different now.
    pub fn apply(&self, settings: &mut ClientSettings) -> Vec<&'static str> {
        let mut changed = Vec::new();
        set(&mut settings.keys, &self.keys, "jwks", &mut changed);
        set(&mut settings.allowed_scope, &self.allowed_scope, "allowed_scope", &mut changed);
        set(&mut settings.default_scope, &self.default_scope, "default_scope", &mut changed);
        let depth = &mut settings.max_delegation_depth;
        set(depth, &self.max_delegation_depth, "max_delegation_depth", &mut changed);
        changed
    }
}

fn check(settings: &ClientSettings) -> Result<(), Refusal> {
    let keys = jwk::check(&settings.keys, limits::AGENT_KEYS_MAX);
    keys.map_err(|message| invalid("jwks", message))?;
    for (field, scopes) in
        [("allowed_scope", &settings.allowed_scope), ("default_scope", &settings.default_scope)]
    {
        let Some(scopes) = scopes else { continue };
        let is_valid = (1..=limits::SCOPES_MAX).contains(&scopes.len())
            && scopes.iter().all(|one| scope::is_valid(one));
        if !is_valid {
            return Err(invalid(field, format!("must have 1 to {} scopes", limits::SCOPES_MAX)));
        }
    }
    match settings.max_delegation_depth <= limits::DELEGATION_DEPTH_MAX {
        true => Ok(()),
        false => {
            let most = limits::DELEGATION_DEPTH_MAX;
            Err(invalid("max_delegation_depth", format!("must be at most {most}")))
        }
    }
}

/// Creates an agent with settings for OAuth.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateClient {
    /// The agent.
    pub agent: CreateAgent,
    /// Its settings.
    pub client: ClientChanges,
}

impl Decide for CreateClient {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let mut decision = self.agent.decide(state, at, caller)?;
        if let (Ok(agent), false) = (&decision.reply, decision.events.is_empty()) {
            let mut settings = ClientSettings::of(agent);
            let changed = self.client.apply(&mut settings);
            check(&settings)?;
            decision.events.extend(event(agent, settings, &changed));
        }
        Ok(decision)
    }
}

/// Creates an agent that has supplied its public key. The private half must stay with the agent, so it is
/// no client secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateClientWithOwnKey(pub CreateClient);

impl Decide for CreateClientWithOwnKey {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let mut decision = self.0.decide(state, at, caller)?;
        if let (Ok(agent), false) = (&decision.reply, decision.events.is_empty()) {
            let fact = AgentEvent::KeySupplied(agent.id).into();
            decision.events.push(Event { chain: agent.tenant, fact });
        }
        Ok(decision)
    }
}

/// Changes an agent and its settings for OAuth.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateClient {
    /// The agent, and its other changes.
    pub agent: UpdateAgent,
    /// The changes of the settings.
    pub client: ClientChanges,
}

impl UpdateClient {
    /// Returns whether the command changes only the keys and the limits of the agent, or restricts it.
    pub(in crate::domain) fn only_sets_limits(&self) -> bool {
        self.agent.only_restricts()
    }
}

impl Decide for UpdateClient {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let mut decision = self.agent.decide(state, at, caller)?;
        let Ok(agent) = &decision.reply else { return Ok(decision) };
        let mut settings = state.agents.client(agent);
        let changed = self.client.apply(&mut settings);
        if changed.is_empty() {
            return Ok(decision);
        }
        check(&settings)?;
        let mut new = Agent { updated_at: at, ..Agent::clone(agent) };
        if changed.contains(&"jwks") {
            check_credentials(state, caller, agent)?;
            new.key_epoch = next_epoch(agent.key_epoch)?;
        }
        let new = Arc::new(new);
        decision.events.extend(event(&new, settings, &changed));
        decision.reply = Ok(new);
        Ok(decision)
    }
}

fn event(agent: &Arc<Agent>, new: ClientSettings, changed: &[&'static str]) -> Option<Event> {
    let event = AgentEvent::ClientChanged(Arc::clone(agent), Arc::new(new), changed.to_vec());
    (!changed.is_empty()).then(|| Event { chain: agent.tenant, fact: event.into() })
}
