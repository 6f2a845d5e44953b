//! The caller of a command, and whether it can give the command.
//!
//! The API checked an older state, so the core checks again: a caller whose key stopped working
//! before the command is applied is refused.

use serde::Serialize;

use crate::{
    Millis, Permission, Permissions, Refusal, State,
    agent::{Agent, AgentStatus},
    api_key::ApiKey,
    codec::stored_enum,
    id::{AgentId, ApiKeyId, Environment, OperatorKeyId, OrgId, Tenant},
    organization::OrganizationStatus,
};

stored_enum! {
    /// The author of a command.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Actor {
        /// A service of a tenant, with an API key.
        1 => ApiKey(ApiKeyId),
        2 => Operator(OperatorKeyId),
        /// A node by itself.
        3 => Node(u64),
        /// The setup of the cluster, before there are keys.
        4 => Setup(()),
        /// An agent that has authenticated itself.
        5 => Agent(AgentId),
    }
}

impl Actor {
    /// The types of actors in the audit log.
    pub const TYPES: [&'static str; 5] = ["api_key", "operator_key", "node", "setup", "agent"];

    /// Returns the form in the audit log: `{"id":…,"type":…}`.
    pub fn to_json(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct Json {
            id: String,
            r#type: &'static str,
        }
        let [api_key, operator_key, node, setup, agent] = Self::TYPES;
        let (kind, id) = match self {
            Self::ApiKey(id) => (api_key, id.to_string()),
            Self::Operator(id) => (operator_key, id.to_string()),
            Self::Node(id) => (node, id.to_string()),
            Self::Setup(()) => (setup, setup.to_owned()),
            Self::Agent(id) => (agent, id.to_string()),
        };
        Json { id, r#type: kind }
    }
}

/// An actor that can give the command.
#[derive(Debug, Clone, Copy)]
pub enum Caller<'a> {
    ApiKey(&'a ApiKey),
    Agent(&'a Agent),
    Operator,
    Node(u64),
    Setup,
}

impl<'a> Caller<'a> {
    /// Returns the tenant of the caller's API key, or of the agent.
    pub(crate) fn tenant(self) -> Result<Tenant, Refusal> {
        match self {
            Self::ApiKey(key) => Ok(key.tenant),
            Self::Agent(agent) => Ok(agent.tenant),
            Self::Operator | Self::Node(_) | Self::Setup => {
                Err(Refusal::forbidden("this takes an API key"))
            }
        }
    }

    /// Refuses an agent that acts for another one.
    pub(crate) fn check_acts_for(self, agent: AgentId) -> Result<(), Refusal> {
        if self.agent().is_some_and(|own| own != agent) {
            return Err(Refusal::forbidden("an agent can do this only for itself"));
        }
        Ok(())
    }

    /// Returns the caller's id if it is an agent.
    pub(crate) fn agent(self) -> Option<AgentId> {
        if let Self::Agent(agent) = self { Some(agent.id) } else { None }
    }

    /// Returns the caller's API key, if it has one.
    pub(crate) fn api_key(self) -> Option<&'a ApiKey> {
        if let Self::ApiKey(key) = self { Some(key) } else { None }
    }

    /// Returns whether the caller has these permissions. Only API keys and agents lack any.
    pub(crate) fn holds(self, permissions: Permissions) -> bool {
        match self {
            Self::ApiKey(key) => key.permissions.covers(permissions),
            Self::Agent(_) => false,
            Self::Operator | Self::Node(_) | Self::Setup => true,
        }
    }

    /// Requires the permission to write agents for a value of `field` with which another party can act as an
    /// agent, or with an agent's token. A trust anchor is a credential.
    pub(crate) fn check_can_vouch_for_agents(self, field: &str) -> Result<(), Refusal> {
        if self.holds([Permission::AgentsWrite].into_iter().collect()) {
            return Ok(());
        }
        Err(Refusal::forbidden(format!(
            "this value of {field} lets others act for agents, so it takes the permission \
             agents:write too"
        )))
    }

    /// Returns whether the caller can name resources of `org`.
    pub(crate) fn sees(self, org: OrgId) -> bool {
        self.tenant().map_or(true, |own| own.org == org)
    }
}

/// The callers that can give a command.
pub(crate) type Callers = &'static [Allowed];

/// A kind of caller that can give a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowed {
    /// An API key with this permission.
    Key(Permission),
    /// An API key with both permissions.
    KeyWithBoth(Permission, Permission),
    /// An agent, for itself.
    Agent,
    Operator,
    Node,
    Setup,
}

/// Returns the caller if it is among `callers` at `at`.
///
/// # Errors
///
/// [`Refusal::CallerUnknown`] if the key does not work, [`Refusal::OrganizationSuspended`] if its
/// organisation is suspended, [`Refusal::CallerSuspended`] if an operator has to lift its suspension
/// first, [`Refusal::Forbidden`] if the caller lacks the right.
pub(crate) fn admit(
    state: &State,
    at: Millis,
    actor: Actor,
    callers: Callers,
) -> Result<Caller<'_>, Refusal> {
    let (kind, caller, why) = match actor {
        Actor::ApiKey(id) => return admit_api_key(state, at, id, callers),
        Actor::Agent(id) => return admit_agent(state, id, callers),
        Actor::Operator(id) => {
            if !state.operator_keys.contains(&id) {
                return Err(Refusal::CallerUnknown(()));
            }
            (Allowed::Operator, Caller::Operator, "an operator key cannot do this")
        }
        Actor::Node(id) => (Allowed::Node, Caller::Node(id), "a node cannot do this"),
        Actor::Setup(()) => (Allowed::Setup, Caller::Setup, "setup cannot do this"),
    };
    if callers.contains(&kind) { Ok(caller) } else { Err(Refusal::forbidden(why)) }
}

fn check_organization(state: &State, org: OrgId) -> Result<(), Refusal> {
    match state.organizations.status(org) {
        OrganizationStatus::Active => Ok(()),
        OrganizationStatus::Suspended => Err(Refusal::OrganizationSuspended(())),
        OrganizationStatus::Deleted => Err(Refusal::CallerUnknown(())),
    }
}

fn admit_agent(state: &State, id: AgentId, callers: Callers) -> Result<Caller<'_>, Refusal> {
    let agent = state.agents.get(&id).filter(|agent| agent.status != AgentStatus::Revoked);
    let agent = agent.ok_or(Refusal::CallerUnknown(()))?;
    check_organization(state, agent.tenant.org)?;
    if callers.contains(&Allowed::Agent) {
        Ok(Caller::Agent(agent))
    } else {
        Err(Refusal::forbidden("an agent cannot do this"))
    }
}

fn admit_api_key(
    state: &State,
    at: Millis,
    id: ApiKeyId,
    callers: Callers,
) -> Result<Caller<'_>, Refusal> {
    let key = state.api_keys.get(&id).filter(|key| state.api_keys.is_alive(key, at));
    let key = key.ok_or(Refusal::CallerUnknown(()))?;
    check_organization(state, key.tenant.org)?;
    if state.api_keys.is_suspended(id) {
        return Err(Refusal::CallerSuspended(()));
    }
    let needed = callers.iter().find_map(|allowed| match *allowed {
        Allowed::Key(needed) => Some((needed, needed)),
        Allowed::KeyWithBoth(needed, second) => Some((needed, second)),
        Allowed::Agent | Allowed::Operator | Allowed::Node | Allowed::Setup => None,
    });
    let (needed, second) = needed.ok_or_else(|| Refusal::forbidden("an API key cannot do this"))?;
    if let Some(missing) = [needed, second].into_iter().find(|it| !key.permissions.contains(*it)) {
        let missing = missing.as_str();
        return Err(Refusal::forbidden(format!("this takes the permission {missing}")));
    }
    let is_test_key = key.tenant.environment == Environment::Test;
    if is_test_key && needed.takes_a_live_key() {
        return Err(Refusal::forbidden(
            "this belongs to the whole organization: it takes a live key",
        ));
    }
    Ok(Caller::ApiKey(key))
}
