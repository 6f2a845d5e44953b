//! Agents as the state keeps them.

use std::{collections::BTreeMap, sync::Arc};

use authrai_token::NamedKey;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{
    Hash, Millis,
    codec::{self, stored_tags},
    collections::{Counts, Found, Record, Span, Table, deref_to_table},
    id::{AgentId, OrgId, Tenant},
    limits,
};

stored_tags! {
    /// Whether an agent can act.
    pub enum AgentStatus {
        /// The agent gets tokens, and they are valid.
        1 => Active = "active",
        /// The agent gets no tokens, and its tokens are invalid for the time being.
        2 => Paused = "paused",
        /// The agent never gets a token again.
        3 => Revoked = "revoked",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    pub id: AgentId,
    /// The tenant to which the agent belongs.
    pub tenant: Tenant,
    /// A name for people.
    pub name: String,
    /// The team or service that owns the agent.
    pub owner: String,
    /// What the agent is for, in words.
    pub description: Option<String>,
    /// For example `openai`.
    pub model_provider: Option<String>,
    /// For example `gpt-4`.
    pub model_name: Option<String>,
    /// For example `langchain`.
    pub framework: Option<String>,
    /// Key-value pairs of the owner.
    pub metadata: BTreeMap<String, String>,
    /// The public half of the agent's Ed25519 key.
    pub public_key: [u8; 32],
    /// Whether the agent must sign its token requests.
    pub require_signature: bool,
    /// Whether the agent can act.
    pub status: AgentStatus,
    /// A token is revoked unless its record has this epoch.
    pub token_epoch: u32,
    /// Advances whenever the key is replaced.
    pub key_epoch: u32,
    /// The time of creation.
    pub created_at: Millis,
    /// The time of the last change.
    pub updated_at: Millis,
    /// The time of the revocation.
    pub revoked_at: Option<Millis>,
    /// SHA-256 of the secret key, which is the private half and the client secret. `None` if the agent has supplied
    /// `public_key`: the private half must then stay with the agent.
    pub secret_hash: Option<Hash>,
    /// The settings for OAuth.
    pub client: ClientSettings,
}

impl Agent {
    /// Returns a digest of all fields that policies can evaluate. An evaluation of policies stays
    /// valid while the digest stays the same.
    pub fn policy_digest(&self) -> Hash {
        Sha256::digest(codec::encode(&self.seen_by_policies())).into()
    }

    fn seen_by_policies(&self) -> impl Serialize + PartialEq {
        (
            (self.id, &self.name, &self.owner, &self.description),
            (&self.model_provider, &self.model_name, &self.framework, &self.metadata),
        )
    }
}

impl Record for Agent {
    type Id = AgentId;
    type List = (Tenant, AgentStatus);

    fn place(&self) -> (Self::List, Self::Id) {
        ((self.tenant, self.status), self.id)
    }

    fn due_at(&self) -> Option<Millis> {
        Some(self.revoked_at?.saturating_add(limits::REVOKED_AGENT_RETENTION_S * 1000))
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

/// The settings of an agent as an OAuth client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSettings {
    /// Further keys with which the agent can sign assertions.
    pub keys: Vec<NamedKey>,
    /// The scopes that the agent's tokens can have; `None` for all.
    pub allowed_scope: Option<Vec<String>>,
    /// The scopes of a request that names none.
    pub default_scope: Option<Vec<String>>,
    /// The changes of holder below a token of the agent; 0 if nobody else can exchange its tokens.
    pub max_delegation_depth: u8,
}

impl Default for ClientSettings {
    fn default() -> Self {
        Self {
            keys: Vec::new(),
            allowed_scope: None,
            default_scope: None,
            max_delegation_depth: limits::DELEGATION_DEPTH_DEFAULT,
        }
    }
}

/// Conditions on agents. All of them must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AgentConditions {
    pub status: Option<AgentStatus>,
    pub owner: Option<String>,
    /// The beginning of the name.
    pub name: Option<String>,
    /// Entries of the metadata.
    pub metadata: BTreeMap<String, String>,
}

impl AgentConditions {
    /// Returns whether only the status matters, for which there are lists.
    fn only_status(&self) -> bool {
        self.owner.is_none() && self.name.is_none() && self.metadata.is_empty()
    }

    fn are_met_by(&self, agent: &Agent) -> bool {
        self.owner.as_ref().is_none_or(|owner| agent.owner == *owner)
            && self.name.as_ref().is_none_or(|start| agent.name.starts_with(start))
            && self.metadata.iter().all(|(key, value)| agent.metadata.get(key) == Some(value))
    }
}

/// The bytes of revoked agents, with their identities.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RevokedBytes {
    pub(super) of_agent: OrdMap<AgentId, (OrgId, u64)>,
    /// The sum for each organisation.
    pub(crate) of_org: Counts<OrgId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Agents {
    table: Table<Agent>,
    /// [`Agent::policy_digest`] of large agents. Each token request needs the digest, and computes
    /// that of a small agent.
    digests: OrdMap<AgentId, Hash>,
    /// Agents that a restoration suspended, until an operator lifts that.
    pub suspended: OrdSet<AgentId>,
    /// The bytes of the revoked agents.
    pub(crate) revoked: RevokedBytes,
}

deref_to_table!(Agents, Agent);

impl Agents {
    pub fn tenant_of(&self, id: AgentId) -> Option<Tenant> {
        self.get(&id).map(|agent| agent.tenant)
    }

    /// Returns a page of a tenant's agents that meet the conditions, the newest first.
    pub fn search(
        &self,
        tenant: Tenant,
        conditions: &AgentConditions,
        span: Span<AgentId>,
    ) -> Found<AgentId, Arc<Agent>> {
        let statuses = AgentStatus::ALL.into_iter();
        let statuses = statuses.filter(|one| conditions.status.is_none_or(|status| status == *one));
        let lists: Vec<_> = statuses.map(|status| (tenant, status)).collect();
        if conditions.only_status() {
            return self.page(&lists, span);
        }
        let most = limits::SEARCHED_MAX_ITEMS;
        self.table.search(&lists, most, span, |agent| conditions.are_met_by(agent))
    }

    /// Returns the number of a tenant's agents.
    pub(crate) fn count_of(&self, tenant: Tenant) -> usize {
        AgentStatus::ALL.iter().map(|status| self.count(&(tenant, *status))).sum()
    }

    /// Returns [`Agent::policy_digest`] of an agent of this state.
    pub fn policy_digest_of(&self, agent: &Agent) -> Hash {
        self.digests.get(&agent.id).copied().unwrap_or_else(|| agent.policy_digest())
    }

    pub(crate) fn remove(&mut self, id: AgentId) {
        self.table.remove(&id);
        self.digests.remove(&id);
    }

    /// Inserts an agent, or replaces the one with its id.
    pub fn insert(&mut self, agent: Arc<Agent>) {
        let old = self.get(&agent.id);
        if codec::encoded_len(&agent) < limits::AGENT_DIGEST_KEPT_FROM_BYTES {
            self.digests.remove(&agent.id);
        } else if !self.digests.contains_key(&agent.id)
            || old.is_none_or(|old| old.seen_by_policies() != agent.seen_by_policies())
        {
            self.digests.insert(agent.id, agent.policy_digest());
        }
        self.table.insert(agent);
    }
}
