//! Storage accounting and removal for revoked agents.
//!
//! A revoked agent and its identities are retained for [`limits::REVOKED_AGENT_RETENTION_S`]. Their
//! bytes are counted separately in the meantime, so that revoking an agent immediately frees room
//! for another. The counts are derived from the records.

use std::ops::Bound;

use crate::{
    Millis, State, agent::AgentStatus, cluster::TrustAnchor, collections::Record, id::AgentId,
    limits,
};

// A revoked agent must be retained for longer than its tokens and approvals, because a snapshot
// fails to load if one of them refers to a removed agent.
const _: () = assert!(
    limits::REVOKED_AGENT_RETENTION_S > limits::APPROVAL_TTL_MAX_S + limits::APPROVAL_RETENTION_S
        && limits::REVOKED_AGENT_RETENTION_S > 2 * limits::TTL_MAX_S + limits::EXPIRY_MARGIN_S
);

impl State {
    /// Rebuilds the byte counts of revoked agents after loading a snapshot.
    pub(crate) fn count_revoked_agents(&mut self) {
        let revoked = self.agents.values().filter(|agent| agent.status == AgentStatus::Revoked);
        for id in revoked.map(|agent| agent.id).collect::<Vec<_>>() {
            self.recount_revoked(id);
        }
    }

    /// Updates an agent's byte count after its records change, if it is or was revoked.
    pub(crate) fn recount_revoked(&mut self, id: AgentId) {
        let revoked = &mut self.agents.revoked;
        if let Some((org, bytes)) = revoked.of_agent.remove(&id) {
            revoked.of_org.subtract(&org, bytes);
        }

        if let Some(agent) = self.agents.get(&id)
            && agent.status == AgentStatus::Revoked
        {
            let (org, mut bytes) = agent.quota();
            for identity in self.identities.list(&id) {
                let (_, identity_bytes) = identity.quota();
                bytes += identity_bytes;
            }

            let revoked = &mut self.agents.revoked;
            revoked.of_agent.insert(id, (org, bytes));
            revoked.of_org.add(org, bytes);
        }
    }

    /// Returns the revoked agents that can be removed at `at`, assuming expired tokens are removed
    /// first. An agent is kept while an approval or the nonce of a rejected request still refers to
    /// it.
    pub(crate) fn removable_agents(&self, at: Millis) -> impl Iterator<Item = AgentId> {
        self.agents
            .schedule(Bound::Unbounded)
            .take_while(move |(due_at, _)| {
                *due_at <= at && self.approvals.due(*due_at).next().is_none()
            })
            .map(|(_, id)| id)
            .filter(|id| !self.has_used_nonces(*id))
    }

    fn has_used_nonces(&self, agent: AgentId) -> bool {
        self.nonces.used.range((agent, [0; 32]), (agent, [u8::MAX; 32])).next().is_some()
    }

    /// Removes an agent and its identities.
    pub(super) fn purge_agent(&mut self, id: AgentId) {
        let identities: Vec<_> = self.identities.list(&id).map(|identity| identity.id).collect();
        for identity in identities {
            self.identities.remove(identity);
            self.suspended_anchors.remove(&TrustAnchor::Identity(identity));
        }

        self.agents.remove(id);
        self.recount_revoked(id);
    }
}
