//! Grant events and the grant liveness check.

use std::sync::Arc;

use serde_json::json;

use super::Grant;
use crate::{
    Data, Millis, State,
    agent::AgentStatus,
    audited::{events, object, only, time},
    capacity::stored::Size,
    id::GrantId,
    protected_resource::ProtectedResource,
};

events! {
    /// A grant event. Its data omits the client, because anyone can register any name.
    pub enum GrantEvent {
        /// The person consented.
        Created(grant: Arc<Grant>) = "grant.created" about grant.agent, data(grant);
        /// The grant was revoked, along with all tokens derived from it.
        Revoked(grant: Arc<Grant>) = "grant.revoked" about grant.agent, ids(grant);
        /// The grant was revoked because its code or an old refresh token was reused.
        ReuseDetected(grant: Arc<Grant>) = "grant.reuse_detected" about grant.agent, ids(grant);
    }
    bookkeeping {
        /// The client obtained a token.
        Used(Arc<Grant>);
        /// The grant was removed after expiring or being revoked with its person or agent.
        Forgotten(GrantId);
    }
}

fn data(grant: &Grant) -> Data {
    object(json!({
        "grant_id": grant.id.to_string(),
        "person_id": grant.person.to_string(),
        "resource_id": grant.resource.to_string(),
        "scope": grant.scope,
        "on_approval": grant.on_approval,
        "expires_at": time(grant.expires_at),
    }))
}

fn ids(grant: &Grant) -> Data {
    only(data(grant), &["grant_id", "person_id", "resource_id"])
}

impl GrantEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(grant) => Size::new("scope", grant),
            Self::Revoked(_) | Self::ReuseDetected(_) | Self::Used(_) | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(grant) | Self::Used(grant) => state.grants.insert(Arc::clone(grant)),
            Self::Revoked(grant) | Self::ReuseDetected(grant) => state.grants.remove(grant.id),
            Self::Forgotten(id) => state.grants.remove(*id),
        }
    }
}

impl State {
    /// Returns the grant's resource, unless it was moved or deleted since the consent.
    pub(crate) fn resource_of(&self, grant: &Grant) -> Option<&Arc<ProtectedResource>> {
        self.resources
            .get(&grant.resource)
            .filter(|resource| resource.moves == grant.resource_moves)
    }

    /// Whether the grant is unexpired at `at` and has not been revoked along with its person, its
    /// agent, the agent's tokens or its resource.
    pub fn is_live(&self, grant: &Grant, at: Millis) -> bool {
        at < grant.ends_at()
            && self.holds(&grant.on_behalf_of())
            && self.resource_of(grant).is_some()
            && self.agents.get(&grant.agent).is_some_and(|it| {
                it.status != AgentStatus::Revoked && it.token_epoch == grant.agent_epoch
            })
    }
}
