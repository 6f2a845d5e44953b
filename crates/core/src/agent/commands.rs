//! Agent commands.

use std::{collections::BTreeMap, sync::Arc};

use authrai_token::{NamedKey, scope};
use serde::{Deserialize, Serialize};

use super::{Agent, AgentEvent, AgentStatus, ClientSettings};
use crate::{
    Decide, Decided, Decision, Fact, Gate, Hash, Millis, Permission, Rejection, ResourceKind,
    SecretHolders, Since, State,
    audited::set,
    authority::caller::Caller,
    billing::{self, Quota},
    id::AgentId,
    jwk, limits,
    reply::AgentTokensRevoked,
    text,
};

const KIND: ResourceKind = ResourceKind::Agent;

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
    /// The agent's Ed25519 public key.
    pub public_key: [u8; 32],
    /// Whether the agent must sign its token requests.
    pub require_signature: bool,
    /// SHA-256 of the secret key, or `None` if the agent supplied its own `public_key`.
    pub secret_hash: Option<Hash>,
    /// OAuth client settings.
    pub client: ClientSettings,
}

impl Decide for CreateAgent {
    type Reply = Arc<Agent>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let existing = state.agents.get(&self.id);
        let created_at = existing.map_or(at, |existing| existing.created_at);
        let secret_set_by = caller.holders_of_new_secret(state, created_at).bounded()?;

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
                SecretHolders::default()
            } else {
                caller.holders_of_change(state, created_at)
            },
            redirects_set_by: if self.client.redirect_uris.is_empty() {
                SecretHolders::default()
            } else {
                caller.holders_of_change(state, created_at).bounded_for_sharing()?
            },
            secret_set_by,
            ..Agent::new(self.id, tenant, self.public_key, created_at)
        };

        if let Some(existing) = existing {
            // The id exists, so this may be a retry. If the agent has been updated since, its
            // fields can no longer be compared with the command's.
            let changed_since = existing.updated_at != created_at;
            let is_same = existing.tenant == tenant && (changed_since || **existing == agent);
            return Decision::repeated(existing, is_same, KIND);
        }

        check_new(state, at, &agent)?;
        Ok(Decision::storing(tenant, agent, AgentEvent::Created))
    }
}

/// Validates a new agent's fields and checks capacity limits.
pub(crate) fn check_new(state: &State, at: Millis, agent: &Agent) -> Result<(), Rejection> {
    let agents = &state.agents;
    let tenant = agent.tenant;
    if agents.contains(&agent.id) {
        return Err(Rejection::IdTaken(KIND));
    }

    check_texts(agent)?;
    check_metadata(&agent.metadata)?;
    check_client(&agent.client)?;

    if agent.host_key().is_some() {
        let other = agents.of_host(tenant, agent.client.metadata_url.as_deref());
        if other.is_some_and(|other| other.status != AgentStatus::Revoked) {
            return Err(Rejection::Exists(KIND));
        }
        let max = limits::HOSTS_PER_TENANT_MAX;
        Rejection::check_room(agents.count_hosts(tenant), max, "host agents in this environment")?;
    }

    billing::check(state, at, tenant.org, Quota::Agents, billing::Allowance::WHOLE)
}

/// Checks that the agent may be issued tokens.
///
/// # Errors
///
/// If it is suspended, paused or revoked.
pub fn check_active(state: &State, agent: &Agent) -> Result<(), Rejection> {
    if state.agents.suspended.contains(&agent.id) {
        return Err(Rejection::AgentSuspended);
    }
    match agent.status {
        AgentStatus::Active => Ok(()),
        AgentStatus::Paused | AgentStatus::Revoked => Err(Rejection::AgentNotActive(agent.status)),
    }
}

fn check_texts(agent: &Agent) -> Result<(), Rejection> {
    text::name("name", &agent.name)?;
    text::name("owner", &agent.owner)?;
    text::description(agent.description.as_deref())?;
    text::model("model_provider", agent.model_provider.as_deref())?;
    text::model("model_name", agent.model_name.as_deref())?;
    text::model("framework", agent.framework.as_deref())
}

fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), Rejection> {
    let count = metadata.len();
    let max = limits::METADATA_ENTRIES_MAX;
    if count > max {
        let message = format!("has {count} entries, but the limit is {max}");
        return Err(text::invalid("metadata", message));
    }
    metadata.iter().try_for_each(|(key, value)| text::metadata_entry(key, value))
}

fn check_client(settings: &ClientSettings) -> Result<(), Rejection> {
    jwk::check(&settings.keys, limits::AGENT_KEYS_MAX)?;
    let max_chars = limits::CLIENT_URL_MAX_CHARS;
    text::list("redirect_uris", &settings.redirect_uris, limits::REDIRECT_URIS_MAX, max_chars)?;
    text::list("client_metadata_url", &settings.metadata_url, 1, max_chars)?;

    for (field, scopes) in
        [("allowed_scope", &settings.allowed_scope), ("default_scope", &settings.default_scope)]
    {
        let Some(scopes) = scopes else { continue };
        let max = limits::SCOPES_MAX;
        if !(1..=max).contains(&scopes.len()) || !scopes.iter().all(|scope| scope::is_valid(scope))
        {
            return Err(text::invalid(field, format!("must have 1 to {max} scopes")));
        }
    }

    let max = limits::DELEGATION_DEPTH_MAX;
    if settings.max_delegation_depth > max {
        return Err(text::invalid("max_delegation_depth", format!("must be at most {max}")));
    }
    Ok(())
}

/// Looks up the agent in the caller's tenant.
pub(crate) fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: AgentId,
) -> Result<&'a Arc<Agent>, Rejection> {
    let tenant = caller.tenant()?;
    state.agents.get(&id).filter(|agent| agent.tenant == tenant).ok_or(Rejection::NotFound(KIND))
}

pub(crate) fn find_unrevoked<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: AgentId,
) -> Result<&'a Arc<Agent>, Rejection> {
    let agent = find(state, caller, id)?;
    match agent.status {
        AgentStatus::Revoked => Err(Rejection::AgentNotActive(agent.status)),
        AgentStatus::Active | AgentStatus::Paused => Ok(agent),
    }
}

/// Updates, pauses or activates an agent. `None` leaves a field unchanged; `Some(None)` clears it.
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
    /// Changes to the OAuth client settings.
    pub client: ClientChanges,
}

impl UpdateAgent {
    /// Returns a no-op update.
    pub fn nothing(id: AgentId) -> Self {
        Self { id, ..Self::default() }
    }

    /// Whether the command may expand the agent's access by activating it, removing the signature
    /// requirement or changing its OAuth settings.
    pub(crate) fn expands_access(&self) -> bool {
        self.paused == Some(false)
            || self.require_signature == Some(false)
            || !self.client.is_empty()
    }

    pub(crate) fn only_pauses(&self) -> bool {
        *self == Self { paused: Some(true), ..Self::nothing(self.id) }
    }

    /// Whether the command only pauses the agent or requires signatures.
    pub(crate) fn only_restricts(&self) -> bool {
        self.client.is_empty() && self.only_sets_limits()
    }

    /// Whether the command does nothing but change the OAuth client settings, pause the agent or
    /// require signatures.
    pub(crate) fn only_sets_limits(&self) -> bool {
        let paused = self.paused.filter(|paused| *paused);
        let require_signature = self.require_signature.filter(|required| *required);
        let client = self.client.clone();
        *self == Self { paused, require_signature, client, ..Self::nothing(self.id) }
    }

    /// Updates every field except the status and returns the names of those that changed.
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
        // Skip unchanged metadata: it was validated when it was set, and may be far larger than the
        // other fields.
        if self.metadata.is_some() {
            check_metadata(&agent.metadata)?;
        }
        if !self.client.is_empty() {
            check_client(&agent.client)?;
        }

        if changed.contains(&"jwks") {
            check_credentials(caller, &agent)?;
            agent.key_epoch = next_epoch(agent.key_epoch)?;
            let author = caller.holders_of_change(state, at);
            agent.keys_set_by = keys_set_by(old, &agent.client, author)?;
        }
        if changed.contains(&"redirect_uris") || changed.contains(&"public_client") {
            let author = caller.holders_of_change(state, at);
            agent.redirects_set_by = redirects_set_by(old, &agent.client, &author)?;
        }

        if !changed.is_empty() {
            agent.updated_at = at;
            agent.edits = old.edits.next(state.version);
            facts.push(
                AgentEvent::Updated(Arc::new(agent.clone()), Arc::clone(old), changed).into(),
            );
        }

        let is_paused = agent.status == AgentStatus::Paused;
        if let Some(paused) = self.paused.filter(|paused| *paused != is_paused) {
            if !paused {
                agent.secret_set_by = caller.holders_of_revived(state, at, agent.secret_set_by)?;
            }
            agent.updated_at = at;
            agent.edits = old.edits.next_with_status(state.version, !paused);
            agent.status = if paused { AgentStatus::Paused } else { AgentStatus::Active };
            let event = if paused { AgentEvent::Paused } else { AgentEvent::Activated };
            facts.push(event(Arc::new(agent.clone())).into());
        }

        Ok(Decision::all(agent.tenant, facts, Arc::new(agent)))
    }
}

/// Returns [`Agent::keys_set_by`] after `author` replaces the keys of `old`.
fn keys_set_by(
    old: &Agent,
    new: &ClientSettings,
    author: SecretHolders,
) -> Result<SecretHolders, Rejection> {
    let old_keys = &old.client.keys;
    // If an old key is kept, whoever set the old keys may still be able to sign with it.
    let keeps_a_key = new.keys.iter().any(|new| old_keys.iter().any(|old| old.key == new.key));
    let holders = if keeps_a_key { author.and(&old.keys_set_by) } else { author };
    holders.bounded()
}

/// Returns [`Agent::redirects_set_by`] after `author` replaces the settings of `old`.
fn redirects_set_by(
    old: &Agent,
    new: &ClientSettings,
    author: &SecretHolders,
) -> Result<SecretHolders, Rejection> {
    let kept =
        new.redirect_uris.iter().filter(|uri| old.client.redirect_uris.contains(uri)).count();
    let holders = if kept > 0 { old.redirects_set_by.clone() } else { SecretHolders::default() };

    let becomes_public = new.public_client && !old.client.public_client;
    if kept < new.redirect_uris.len() || (kept > 0 && becomes_public) {
        return holders.and(author).bounded_for_sharing();
    }
    Ok(holders)
}

/// Changes to the OAuth client settings. `None` leaves a field unchanged; `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientChanges {
    /// Additional keys for signing client assertions.
    pub keys: Option<Vec<NamedKey>>,
    /// The scopes the agent's tokens may have.
    pub allowed_scope: Option<Option<Vec<String>>>,
    /// The scopes used when a request specifies none.
    pub default_scope: Option<Option<Vec<String>>>,
    /// How many times the agent's tokens may be delegated onward.
    pub max_delegation_depth: Option<u8>,
    pub redirect_uris: Option<Vec<String>>,
    pub public_client: Option<bool>,
}

impl ClientChanges {
    /// Whether nothing would change.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Applies the changes and returns the names of the fields that changed.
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

/// Applies an RFC 7396 merge patch: a null value removes its entry, and a null patch clears all
/// entries.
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

/// Checks that the caller has `api_keys:write` if the agent must sign its token requests.
///
/// Call this before removing the signature requirement or replacing a signing key. Otherwise an API
/// key that can only update agents and issue tokens could bypass the requirement.
fn check_credentials(caller: Caller<'_>, agent: &Agent) -> Result<(), Rejection> {
    if caller.has(Permission::ApiKeysWrite) || !agent.require_signature {
        return Ok(());
    }
    Err(Rejection::forbidden(
        "this agent must sign its token requests; removing that requirement or replacing its key \
         also requires the api_keys:write permission",
    ))
}

/// Replaces an agent's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateAgentKey {
    pub id: AgentId,
    /// The new public key.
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
            return Err(Rejection::forbidden("a host agent has no secret"));
        }
        check_credentials(caller, old)?;
        if state.retired_secrets.contains(&self.public_key) {
            return Err(text::invalid("public_key", "was recently replaced"));
        }

        let agent = Agent {
            public_key: self.public_key,
            secret_hash: Some(self.secret_hash),
            secret_set_by: caller.holders_of_new_secret(state, at).bounded()?,
            key_epoch: next_epoch(old.key_epoch)?,
            updated_at: at,
            ..Agent::clone(old)
        };
        Ok(Decision::storing(agent.tenant, agent, |agent| {
            AgentEvent::KeyRotated(agent, old.public_key)
        }))
    }
}

fn next_epoch(epoch: u32) -> Result<u32, Rejection> {
    epoch.checked_add(1).ok_or_else(|| {
        let what = "key rotations or token revocations for this agent";
        Rejection::too_many(what, u32::MAX.into(), "Revoke the agent, and create a new one.")
    })
}

/// Revokes all of an agent's live tokens and the grants that could refresh them. A no-op if there
/// are none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeAgentTokens(pub AgentId);

impl Decide for RevokeAgentTokens {
    type Reply = AgentTokensRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let Self(id) = *self;
        let old = find(state, caller, id)?;
        let tokens = state.count_revocable(old, at / 1000);
        let reply = AgentTokensRevoked { agent: id, at, tokens_invalidated: tokens.exact() };

        let has_grants = state.grants.any_of_agent(id, old.token_epoch);
        let has_live_tokens = state.tokens.lists.live_of_agent(id) > 0;
        if !has_live_tokens && !has_grants && !may_have_running_calls(state, old, at) {
            return Ok(Decision::unchanged(reply));
        }

        let agent = Arc::new(Agent {
            token_epoch: next_epoch(old.token_epoch)?,
            tokens_revoked_at: Since::if_active(state.version, at / 1000),
            updated_at: at,
            ..Agent::clone(old)
        });
        let event = AgentEvent::TokensRevoked(agent, tokens);
        Ok(Decision::one(old.tenant, event, reply))
    }
}

/// Whether the agent may have got a token since its tokens were last revoked. A call can outlast
/// its token, and only a new epoch interrupts it then.
fn may_have_running_calls(state: &State, agent: &Agent, at: Millis) -> bool {
    let revoked_at = *agent.tokens_revoked_at;
    let last_token_at = state.agents.last_token_at(agent.id);
    Gate::RevocationOfRunningCalls.is_open(state.version)
        && revoked_at < at / 1000
        && last_token_at.is_some_and(|issued| issued + limits::ISSUED_AT_SKEW_MAX_S >= revoked_at)
}

/// Permanently revokes an agent and all its tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeAgent(pub AgentId);

impl Decide for RevokeAgent {
    type Reply = AgentTokensRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let Self(id) = *self;
        let old = find(state, caller, id)?;
        if old.status == AgentStatus::Revoked {
            let at = old.revoked_at.unwrap_or(old.updated_at);
            let reply = AgentTokensRevoked { agent: id, at, tokens_invalidated: Some(0) };
            return Ok(Decision::unchanged(reply));
        }

        let tokens = state.count_revocable(old, at / 1000);
        let agent = Arc::new(Agent {
            status: AgentStatus::Revoked,
            // Revocation is permanent, so a saturated epoch is harmless.
            token_epoch: old.token_epoch.saturating_add(1),
            updated_at: at,
            revoked_at: Some(at),
            ..Agent::clone(old)
        });

        let event = AgentEvent::Revoked(agent, tokens);
        let reply = AgentTokensRevoked { agent: id, at, tokens_invalidated: tokens.exact() };
        Ok(Decision::one(old.tenant, event, reply))
    }
}
