//! Grant events and the grant liveness check.

use std::sync::Arc;

use serde_json::json;

use super::Grant;
use crate::{
    Data, Millis, State, Subject,
    agent::AgentStatus,
    audited::{events, object, only, time},
    capacity::stored::Size,
    id::{GrantId, TokenId},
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
        /// The person connected their account at the resource's upstream.
        AccountLinked(grant: Arc<Grant>) = "grant.account_linked" about grant.agent, ids(grant);
        /// The resource's gateway exchanged this token for the account's access token.
        UpstreamTokenReleased(grant: Arc<Grant>, token: TokenId) = "grant.upstream_token_released"
            about Subject { token: Some(*token), ..Subject::from(grant.agent) }, ids(grant);
    }
    bookkeeping {
        /// The client obtained a token.
        Used(Arc<Grant>);
        /// A node claimed the right to refresh the account.
        RefreshClaimed(Arc<Grant>);
        /// A callback arrived, a refresh ended, or a sweep kept the account.
        AccountChanged(Arc<Grant>);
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
    /// Returns the grant, unless the event is bookkeeping.
    pub(crate) fn audited(&self) -> Option<&Arc<Grant>> {
        match self {
            Self::Created(grant)
            | Self::Revoked(grant)
            | Self::ReuseDetected(grant)
            | Self::AccountLinked(grant)
            | Self::UpstreamTokenReleased(grant, _) => Some(grant),
            Self::Used(_)
            | Self::RefreshClaimed(_)
            | Self::AccountChanged(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(grant) => Size::new("scope", grant),
            // A refresh can enlarge the account, but the refreshed tokens must never be rejected.
            // Quotas are therefore checked earlier, when a node claims the refresh.
            Self::AccountLinked(grant) | Self::RefreshClaimed(grant) => {
                Size::new("upstream_account", grant)
            }
            Self::Revoked(_)
            | Self::ReuseDetected(_)
            | Self::UpstreamTokenReleased(..)
            | Self::Used(_)
            | Self::AccountChanged(_)
            | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(grant)
            | Self::AccountLinked(grant)
            | Self::Used(grant)
            | Self::RefreshClaimed(grant)
            | Self::AccountChanged(grant) => state.grants.insert(Arc::clone(grant)),
            Self::Revoked(grant) | Self::ReuseDetected(grant) => state.grants.remove(grant.id),
            Self::Forgotten(id) => state.grants.remove(*id),
            Self::UpstreamTokenReleased(..) => {}
        }
    }
}

impl State {
    /// Returns the grant's resource, unless it was moved, deleted or given another upstream since
    /// the consent.
    pub fn resource_of(&self, grant: &Grant) -> Option<&Arc<ProtectedResource>> {
        self.resources
            .get(&grant.resource)
            .filter(|resource| resource.moves == grant.resource_moves)
    }

    /// Whether the grant is neither pending, expired at `at`, nor revoked.
    pub fn is_live(&self, grant: &Grant, at: Millis) -> bool {
        at < grant.ends_at() && !grant.is_pending() && self.grant_holds(grant)
    }

    /// Returns the event with which a tick keeps or removes a grant that is due.
    ///
    /// Revoking a person, agent or resource leaves the grant records in place. Grants that hold an
    /// upstream account are therefore checked periodically, and removed if they were revoked.
    pub(crate) fn sweep_grant(&self, grant: &Grant, at: Millis) -> GrantEvent {
        match &grant.account {
            Some(account) if at < grant.removed_at() && self.grant_holds(grant) => {
                GrantEvent::AccountChanged(Arc::new(grant.with_account(account.swept(at))))
            }
            Some(_) | None => GrantEvent::Forgotten(grant.id),
        }
    }

    /// Whether the grant is still in force. A grant is implicitly revoked when its person, its
    /// agent, the agent's tokens or its resource is revoked.
    pub(crate) fn grant_holds(&self, grant: &Grant) -> bool {
        self.holds(&grant.on_behalf_of())
            && self.resource_of(grant).is_some()
            && self.agents.get(&grant.agent).is_some_and(|agent| {
                agent.status != AgentStatus::Revoked && agent.token_epoch == grant.agent_epoch
            })
    }
}
