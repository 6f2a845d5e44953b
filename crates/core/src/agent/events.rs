//! Agent events.

use std::sync::Arc;

use authrai_token::PublicKey;
use serde_json::json;

use crate::{
    Data, State,
    agent::{Agent, AgentStatus},
    audited::{change, events, object, only, without_secrets},
    capacity::stored::Size,
    collections::Estimate,
    id::AgentId,
    jwk,
};

events! {
    /// An agent event. Carries the agent's state after the change.
    pub enum AgentEvent {
        /// The agent was created.
        Created(agent: Arc<Agent>) = "agent.created" about agent.id, data(agent);
        /// The listed fields were updated.
        Updated(agent: Arc<Agent>, old: Arc<Agent>, changed: Vec<&'static str>) =
            "agent.updated" about agent.id, change(data(old), data(agent), changed, &["name"]);
        /// The agent was paused.
        Paused(agent: Arc<Agent>) = "agent.paused" about agent.id, status_data(agent);
        /// The agent was activated.
        Activated(agent: Arc<Agent>) = "agent.activated" about agent.id, status_data(agent);
        /// The agent's key was replaced; the event holds the old public key.
        KeyRotated(agent: Arc<Agent>, old_key: [u8; 32]) = "agent.key_rotated" about agent.id,
            rotation_data(agent);
        /// The agent's live tokens were revoked. Carries their count.
        TokensRevoked(agent: Arc<Agent>, tokens: Estimate) =
            "agent.tokens_revoked" about agent.id, revocation_data(agent, *tokens);
        /// The agent was revoked along with its live tokens. Carries their count.
        Revoked(agent: Arc<Agent>, tokens: Estimate) =
            "agent.revoked" about agent.id, revocation_data(agent, *tokens);
        /// An operator lifted the agent's suspension.
        SuspensionLifted(agent: Arc<Agent>) =
            "agent.suspension_lifted" about agent.id, status_data(agent);
    }
    bookkeeping {
        /// The agent was removed because its post-revocation retention ended or its organization
        /// was deleted.
        Forgotten(AgentId);
        /// The host's metadata document has new redirect URIs.
        RedirectsNoted(Arc<Agent>);
    }
}

fn data(agent: &Agent) -> Data {
    let redirect_uris: Vec<_> =
        agent.client.redirect_uris.iter().map(|uri| without_secrets(uri)).collect();

    object(json!({
        "name": agent.name,
        "owner": agent.owner,
        "description": agent.description,
        "model_provider": agent.model_provider,
        "model_name": agent.model_name,
        "framework": agent.framework,
        "metadata": agent.metadata,
        "key_thumbprint": PublicKey::Ed25519(agent.public_key).thumbprint(),
        "require_signature": agent.require_signature,
        "status": agent.status.as_str(),
        "jwks": jwk::audited(&agent.client.keys),
        "allowed_scope": agent.client.allowed_scope,
        "default_scope": agent.client.default_scope,
        "max_delegation_depth": agent.client.max_delegation_depth,
        "redirect_uris": redirect_uris,
        "public_client": agent.client.public_client,
        "client_metadata_url": agent.client.metadata_url.as_deref().map(without_secrets),
    }))
}

fn rotation_data(agent: &Agent) -> Data {
    let mut data = only(data(agent), &["name", "key_thumbprint"]);
    data.insert("key_epoch".into(), agent.key_epoch.into());
    data
}

fn status_data(agent: &Agent) -> Data {
    object(json!({ "name": agent.name, "status": agent.status.as_str() }))
}

fn revocation_data(agent: &Agent, tokens: Estimate) -> Data {
    let mut data = status_data(agent);
    data.insert("tokens_invalidated".into(), tokens.exact().into());
    if let Estimate::AtMost(max) = tokens {
        data.insert("tokens_invalidated_max".into(), max.into());
    }
    data
}

impl AgentEvent {
    pub(crate) fn stored(&self, state: &State) -> Option<Size> {
        match self {
            Self::Created(agent) => Size::new("metadata", agent),
            Self::Updated(agent, ..) | Self::RedirectsNoted(agent) => {
                Size::changed("metadata", agent, state.agents.get(&agent.id))
            }
            Self::Paused(_)
            | Self::Activated(_)
            | Self::Forgotten(_)
            | Self::KeyRotated(..)
            | Self::TokensRevoked(..)
            | Self::Revoked(..)
            | Self::SuspensionLifted(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(agent)
            | Self::Paused(agent)
            | Self::Activated(agent)
            | Self::RedirectsNoted(agent) => {
                state.agents.insert(Arc::clone(agent));
            }
            Self::Updated(agent, _, changed) => {
                // Advancing the policy epoch invalidates evaluations that are still in flight. One
                // of them may have allowed a token only because the agent had an `allowed_scope`.
                let is_unrestricted =
                    changed.contains(&"allowed_scope") && agent.client.allowed_scope.is_none();
                // Likewise, another rename that is still in flight was checked against the rules
                // that matched the old name.
                if is_unrestricted || changed.contains(&"name") {
                    state.policies.advance_epoch(agent.tenant);
                }
                state.agents.insert(Arc::clone(agent));
            }
            Self::KeyRotated(agent, old_key) => {
                state.agents.insert(Arc::clone(agent));
                state.retire_secret(*old_key, agent.updated_at, agent.tenant.org);
            }
            Self::TokensRevoked(agent, _) | Self::Revoked(agent, _) => {
                if agent.status == AgentStatus::Revoked {
                    state.agents.suspended.remove(&agent.id);
                }
                state.agents.insert(Arc::clone(agent));
                state.tokens.lists.remove_agent(agent.tenant, agent.id);
                state.recount_revoked(agent.id);
            }
            Self::Forgotten(id) => state.purge_agent(*id),
            Self::SuspensionLifted(agent) => {
                state.agents.suspended.remove(&agent.id);
            }
        }
    }
}
