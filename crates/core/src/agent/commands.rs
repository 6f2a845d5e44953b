//! Commands on agents.

use std::{collections::BTreeMap, sync::Arc};

use authrai_token::{NamedKey, scope};
use serde::{Deserialize, Serialize};

use super::{Agent, AgentEvent, AgentStatus, ClientSettings};
use crate::{
    Backers, Decide, Decided, Decision, Fact, Hash, Millis, Permission, Refusal, ResourceKind,
    State,
    api_key::check_retired_secrets,
    audited::set,
    authority::caller::Caller,
    billing::{self, Quota},
    id::AgentId,
    jwk, limits,
    reply::AgentTokensRevoked,
    text,
};

const KIND: ResourceKind = ResourceKind::Agent(());

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateAgent {
    pub id: AgentId,
    /// 1 to 100 characters.
    pub name: String,
    /// 1 to 100 characters.
    pub owner: String,
    /// Up to 1,000 characters.
    pub description: Option<String>,
    /// Up to 1,000 characters.
    pub model_provider: Option<String>,
    /// Up to 1,000 characters.
    pub model_name: Option<String>,
    /// Up to 1,000 characters.
    pub framework: Option<String>,
    /// Up to 20 entries, with keys of up to 40 characters and values of up to 500.
    pub metadata: BTreeMap<String, String>,
    /// The public half of the agent's Ed25519 key.
    pub public_key: [u8; 32],
    /// Whether the agent must sign its token requests.
    pub require_signature: bool,
    /// SHA-256 of the secret key; `None` if the agent has supplied `public_key`.
    pub secret_hash: Option<Hash>,
    /// The settings for OAuth.
    pub client: ClientSettings,
}

impl Decide for CreateAgent {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let known = state.agents.get(&self.id);
        let created_at = known.map_or(at, |known| known.created_at);
        let set_by = caller.backers_of_secret().bounded()?;
        let agent = Agent {
            name: self.name.clone(),
            owner: self.owner.clone(),
            description: self.description.clone(),
            model_provider: self.model_provider.clone(),
            model_name: self.model_name.clone(),
            framework: self.framework.clone(),
            metadata: self.metadata.clone(),
            require_signature: self.require_signature,
            secret_hash: self.secret_hash,
            client: self.client.clone(),
            keys_set_by: if self.client.keys.is_empty() {
                Backers::default()
            } else {
                set_by.clone()
            },
            secret_set_by: set_by,
            ..Agent::new(self.id, tenant, self.public_key, created_at)
        };
        if let Some(known) = known {
            let changed_since = known.updated_at != created_at;
            let is_same = known.tenant == tenant && (changed_since || **known == agent);
            return Decision::repeated(known, is_same, KIND);
        }
        check_new(state, at, &agent)?;
        Ok(Decision::storing(tenant, agent, AgentEvent::Created))
    }
}

/// Checks the fields of a new agent, and that there is room for it.
pub(crate) fn check_new(state: &State, at: Millis, agent: &Agent) -> Result<(), Refusal> {
    let (agents, tenant) = (&state.agents, agent.tenant);
    if agents.contains(&agent.id) {
        return Err(Refusal::IdTaken(KIND));
    }
    check_texts(agent)?;
    check_metadata(&agent.metadata)?;
    check_client(&agent.client)?;
    if agent.host_key().is_some() {
        let other = agents.of_host(tenant, agent.client.metadata_url.as_deref());
        if other.is_some_and(|other| other.status != AgentStatus::Revoked) {
            return Err(Refusal::Exists(KIND));
        }
        let most = limits::HOSTS_PER_TENANT_MAX;
        Refusal::check_room(
            agents.count_hosts(tenant),
            most,
            "agents of hosts in this environment",
        )?;
    }
    let most = limits::AGENTS_PER_TENANT_MAX;
    Refusal::check_room(agents.count_of(tenant), most, "agents in this environment")?;
    billing::check(state, at, tenant.org, Quota::Agents, billing::Allowance::WHOLE)
}

/// Checks that an agent can get tokens.
///
/// # Errors
///
/// If it is suspended, paused or revoked.
pub fn check_active(state: &State, agent: &Agent) -> Result<(), Refusal> {
    if state.agents.suspended.contains(&agent.id) {
        return Err(Refusal::AgentSuspended(()));
    }
    match agent.status {
        AgentStatus::Active => Ok(()),
        AgentStatus::Paused | AgentStatus::Revoked => Err(Refusal::AgentNotActive(agent.status)),
    }
}

fn check_texts(agent: &Agent) -> Result<(), Refusal> {
    text::name("name", &agent.name)?;
    text::name("owner", &agent.owner)?;
    text::description(agent.description.as_deref())?;
    text::model("model_provider", agent.model_provider.as_deref())?;
    text::model("model_name", agent.model_name.as_deref())?;
    text::model("framework", agent.framework.as_deref())
}

fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), Refusal> {
    let (number, most) = (metadata.len(), limits::METADATA_ENTRIES_MAX);
    if number > most {
        let message = format!("has {number} entries, at most {most} fit");
        return Err(text::invalid("metadata", message));
    }
    metadata.iter().try_for_each(|(key, value)| text::metadata_entry(key, value))
}

fn check_client(settings: &ClientSettings) -> Result<(), Refusal> {
    jwk::check(&settings.keys, limits::AGENT_KEYS_MAX)?;
    let most_chars = limits::CLIENT_URL_MAX_CHARS;
    text::list("redirect_uris", &settings.redirect_uris, limits::REDIRECT_URIS_MAX, most_chars)?;
    text::list("client_metadata_url", &settings.metadata_url, 1, most_chars)?;
    for (field, scopes) in
        [("allowed_scope", &settings.allowed_scope), ("default_scope", &settings.default_scope)]
    {
        let Some(scopes) = scopes else { continue };
        let most = limits::SCOPES_MAX;
        if !(1..=most).contains(&scopes.len()) || !scopes.iter().all(|one| scope::is_valid(one)) {
            return Err(text::invalid(field, format!("must have 1 to {most} scopes")));
        }
    }
    let most = limits::DELEGATION_DEPTH_MAX;
    if settings.max_delegation_depth > most {
        return Err(text::invalid("max_delegation_depth", format!("must be at most {most}")));
    }
    Ok(())
}

/// Returns the agent if the caller's tenant has it.
pub(crate) fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: AgentId,
) -> Result<&'a Arc<Agent>, Refusal> {
    let tenant = caller.tenant()?;
    state.agents.get(&id).filter(|agent| agent.tenant == tenant).ok_or(Refusal::NotFound(KIND))
}

pub(crate) fn find_unrevoked<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: AgentId,
) -> Result<&'a Arc<Agent>, Refusal> {
    let agent = find(state, caller, id)?;
    match agent.status {
        AgentStatus::Revoked => Err(Refusal::AgentNotActive(agent.status)),
        AgentStatus::Active | AgentStatus::Paused => Ok(agent),
    }
}

/// Changes, pauses or activates an agent. `None` leaves a field as it is, `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateAgent {
    pub id: AgentId,
    pub name: Option<String>,
    pub owner: Option<String>,
    pub description: Option<Option<String>>,
    pub model_provider: Option<Option<String>>,
    pub model_name: Option<Option<String>>,
    pub framework: Option<Option<String>>,
    /// Metadata entries to set, or to remove if `None` (RFC 7396); `Some(None)` clears all entries.
    pub metadata: Option<Option<BTreeMap<String, Option<String>>>>,
    /// Whether the agent must sign its token requests.
    pub require_signature: Option<bool>,
    /// `Some(true)` pauses the agent, `Some(false)` activates it.
    pub paused: Option<bool>,
    /// Changes to the settings for OAuth.
    pub client: ClientChanges,
}

impl UpdateAgent {
    /// Returns a command that changes nothing.
    pub fn nothing(id: AgentId) -> Self {
        Self { id, ..Self::default() }
    }

    /// Returns whether the command can give the agent a right: it activates the agent, lifts the
    /// signature requirement, or changes the settings for OAuth.
    pub(crate) fn gives_right(&self) -> bool {
        self.paused == Some(false)
            || self.require_signature == Some(false)
            || !self.client.is_empty()
    }

    /// Returns whether the command does nothing but pause the agent or require its signature.
    pub(crate) fn only_restricts(&self) -> bool {
        self.client.is_empty() && self.only_sets_limits()
    }

    /// Returns whether the command changes nothing but the keys and limits of the agent, or restricts it.
    pub(crate) fn only_sets_limits(&self) -> bool {
        let paused = self.paused.filter(|paused| *paused);
        let require_signature = self.require_signature.filter(|required| *required);
        let client = self.client.clone();
        *self == Self { paused, require_signature, client, ..Self::nothing(self.id) }
    }

    /// Changes all fields but the status, and returns the names of those that are different now.
    fn change_fields(&self, agent: &mut Agent) -> Vec<&'static str> {
        let mut names = Vec::new();
        set(&mut agent.name, &self.name, "name", &mut names);
        set(&mut agent.owner, &self.owner, "owner", &mut names);
        set(&mut agent.description, &self.description, "description", &mut names);
        set(&mut agent.model_provider, &self.model_provider, "model_provider", &mut names);
        set(&mut agent.model_name, &self.model_name, "model_name", &mut names);
        set(&mut agent.framework, &self.framework, "framework", &mut names);
        let merged = self.metadata.as_ref().map(|patch| merge_metadata(&agent.metadata, patch));
        set(&mut agent.metadata, &merged, "metadata", &mut names);
        set(&mut agent.require_signature, &self.require_signature, "require_signature", &mut names);
        names.extend(self.client.apply(&mut agent.client));
        names
    }
}

impl Decide for UpdateAgent {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find_unrevoked(state, caller, self.id)?;
        if self.require_signature == Some(false) {
            check_credentials(caller, old)?;
        }
        let mut agent = Agent::clone(old);
        let mut facts: Vec<Fact> = Vec::new();
        let changed = self.change_fields(&mut agent);
        check_texts(&agent)?;
        // The old metadata was checked when it was set, and can be far larger than the rest.
        if self.metadata.is_some() {
            check_metadata(&agent.metadata)?;
        }
        if !self.client.is_empty() {
            check_client(&agent.client)?;
        }
        if changed.contains(&"jwks") {
            check_credentials(caller, &agent)?;
            agent.key_epoch = next_epoch(agent.key_epoch)?;
            let is_kept = |new: &&NamedKey| old.client.keys.iter().any(|it| it.key == new.key);
            let kept = agent.client.keys.iter().find(is_kept).map(|_| &old.keys_set_by);
            agent.keys_set_by =
                kept.into_iter().fold(caller.backers_of_secret(), Backers::and).bounded()?;
        }
        if !changed.is_empty() {
            agent.updated_at = at;
            facts.push(
                AgentEvent::Updated(Arc::new(agent.clone()), Arc::clone(old), changed).into(),
            );
        }
        let is_paused = agent.status == AgentStatus::Paused;
        if let Some(paused) = self.paused.filter(|paused| *paused != is_paused) {
            agent.updated_at = at;
            agent.status = if paused { AgentStatus::Paused } else { AgentStatus::Active };
            let event = if paused { AgentEvent::Paused } else { AgentEvent::Activated };
            facts.push(event(Arc::new(agent.clone())).into());
        }
        Ok(Decision::all(agent.tenant, facts, Arc::new(agent)))
    }
}

/// Changes to the settings for OAuth. `None` leaves a field as it is, `Some(None)` clears it.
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
    pub redirect_uris: Option<Vec<String>>,
    pub public_client: Option<bool>,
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
        set(&mut settings.redirect_uris, &self.redirect_uris, "redirect_uris", &mut changed);
        set(&mut settings.public_client, &self.public_client, "public_client", &mut changed);
        changed
    }
}

/// Merges as RFC 7396 specifies: an entry is set, or removed if it is null. Null instead of entries
/// clears all.
fn merge_metadata(
    old: &BTreeMap<String, String>,
    patch: &Option<BTreeMap<String, Option<String>>>,
) -> BTreeMap<String, String> {
    let Some(patch) = patch else { return BTreeMap::new() };
    let mut merged = old.clone();
    for (key, value) in patch {
        match value {
            Some(value) => merged.insert(key.clone(), value.clone()),
            None => merged.remove(key),
        };
    }
    merged
}

/// Requires the permission to write API keys from a caller that lifts the signature requirement of
/// an agent, or replaces the key that signs. The requirement protects the agent from API keys that
/// can only change agents and issue tokens.
fn check_credentials(caller: Caller<'_>, agent: &Agent) -> Result<(), Refusal> {
    let has_right = caller.has(Permission::ApiKeysWrite);
    if has_right || !agent.require_signature {
        return Ok(());
    }
    Err(Refusal::forbidden(
        "this agent must sign its token requests; lifting that, or replacing its key, takes the \
         permission api_keys:write too",
    ))
}

/// Replaces an agent's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateAgentKey {
    pub id: AgentId,
    /// The public half of the new key.
    pub public_key: [u8; 32],
    /// SHA-256 of the secret key.
    pub secret_hash: Hash,
}

impl Decide for RotateAgentKey {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find_unrevoked(state, caller, self.id)?;
        if old.public_key == self.public_key {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        if old.is_host {
            return Err(Refusal::forbidden("the agent of a host has no secret"));
        }
        check_credentials(caller, old)?;
        if state.retired_secrets.contains(&self.public_key) {
            return Err(text::invalid("public_key", "was replaced a short while ago"));
        }
        check_retired_secrets(state, old.tenant.org)?;
        let agent = Agent {
            public_key: self.public_key,
            secret_hash: Some(self.secret_hash),
            secret_set_by: caller.backers_of_secret().bounded()?,
            key_epoch: next_epoch(old.key_epoch)?,
            updated_at: at,
            ..Agent::clone(old)
        };
        Ok(Decision::storing(agent.tenant, agent, |it| AgentEvent::KeyRotated(it, old.public_key)))
    }
}

fn next_epoch(epoch: u32) -> Result<u32, Refusal> {
    epoch
        .checked_add(1)
        .ok_or_else(|| Refusal::too_many("key or token changes of this agent", u32::MAX.into()))
}

/// Revokes all live tokens of an agent, and the grants that would renew them. Changes nothing if there are none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeAgentTokens(pub AgentId);

impl Decide for RevokeAgentTokens {
    type Reply = AgentTokensRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        let tokens_invalidated = state.count_revocable(old, at / 1000);
        let reply = AgentTokensRevoked { agent: self.0, at, tokens_invalidated };
        let has_grants = state.grants.any_of_agent(self.0, old.token_epoch);
        if state.tokens.lists.live_of_agent(self.0) == 0 && !has_grants {
            return Ok(Decision::unchanged(reply));
        }
        let agent = Arc::new(Agent {
            token_epoch: next_epoch(old.token_epoch)?,
            updated_at: at,
            ..Agent::clone(old)
        });
        let event = AgentEvent::TokensRevoked(agent, tokens_invalidated);
        Ok(Decision::one(old.tenant, event, reply))
    }
}

/// Revokes an agent and all its tokens, for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeAgent(pub AgentId);

impl Decide for RevokeAgent {
    type Reply = AgentTokensRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        if old.status == AgentStatus::Revoked {
            let at = old.revoked_at.unwrap_or(old.updated_at);
            let reply = AgentTokensRevoked { agent: self.0, at, tokens_invalidated: 0 };
            return Ok(Decision::unchanged(reply));
        }
        let tokens_invalidated = state.count_revocable(old, at / 1000);
        let agent = Arc::new(Agent {
            status: AgentStatus::Revoked,
            // Revoked is final, so an epoch that cannot advance does no harm.
            token_epoch: old.token_epoch.saturating_add(1),
            updated_at: at,
            revoked_at: Some(at),
            ..Agent::clone(old)
        });
        let event = AgentEvent::Revoked(agent, tokens_invalidated);
        let reply = AgentTokensRevoked { agent: self.0, at, tokens_invalidated };
        Ok(Decision::one(old.tenant, event, reply))
    }
}
