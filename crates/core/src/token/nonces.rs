//! Replay protection for signed requests. Each nonce is accepted once, and remembered for longer
//! than its signature is valid.

use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis, Seconds,
    collections::{Counts, Expiring},
    id::{AgentId, Tenant},
};

/// An agent's signature on a token request, verified by a node against the key at `key_epoch`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRequest {
    /// The agent's key epoch.
    pub key_epoch: u32,
    /// The signing time claimed by the signer.
    pub created_s: Seconds,
    /// The expiry claimed by the signer.
    pub expires_s: Option<Seconds>,
    /// SHA-256 of the nonce.
    pub nonce: Hash,
}

impl SignedRequest {
    /// A placeholder for requests that are only evaluated. Policies only see whether a signature is
    /// present.
    pub const ANY: Self = Self { key_epoch: 0, created_s: 0, expires_s: None, nonce: [0; 32] };
}

/// Used nonces and how long to remember them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Nonces {
    pub(crate) used: Expiring<(AgentId, Hash), Millis>,
    /// The number of agents that used each nonce.
    pub(crate) users: Counts<Hash>,
    pub(crate) of_agent: Counts<AgentId>,
    pub(crate) of_tenant: Counts<Tenant>,
}

impl Nonces {
    /// Returns whether the agent has used the nonce.
    pub fn is_used(&self, agent: AgentId, nonce: Hash) -> bool {
        self.used.get(&(agent, nonce)).is_some()
    }

    pub(crate) fn insert(&mut self, tenant: Tenant, agent: AgentId, nonce: Hash, until: Millis) {
        if self.used.insert((agent, nonce), until).is_none() {
            self.users.add(nonce, 1);
            self.of_agent.add(agent, 1);
            self.of_tenant.add(tenant, 1);
        }
    }

    pub(crate) fn remove(&mut self, tenant: Tenant, agent: AgentId, nonce: Hash) {
        if self.used.remove(&(agent, nonce)).is_some() {
            self.users.subtract(&nonce, 1);
            self.of_agent.subtract(&agent, 1);
            self.of_tenant.subtract(&tenant, 1);
        }
    }
}
