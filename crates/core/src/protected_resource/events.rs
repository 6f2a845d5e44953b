//! Protected resource events.

use std::sync::Arc;

use serde_json::json;

use super::{ProtectedResource, TargetRevocation, Tool};
use crate::{
    Data, State,
    audited::{change, events, object, without_secrets},
    capacity::stored::Size,
    cluster::TrustAnchor,
    id::{ResourceId, Tenant},
    upstream::Upstream,
};

events! {
    /// A protected resource event. Carries the resource's state after the change, or its final
    /// state if it was deleted.
    pub enum ProtectedResourceEvent {
        /// The resource was registered.
        Created(resource: Arc<ProtectedResource>) = "resource.created", data(resource);
        /// The listed fields were updated.
        Updated(resource: Arc<ProtectedResource>, old: Arc<ProtectedResource>, changed: Vec<&'static str>) =
            "resource.updated", change(data(old), data(resource), changed, &["resource_id", "name", "has_gateway_secret"]);
        /// The resource was deleted.
        Deleted(resource: Arc<ProtectedResource>) = "resource.deleted", data(resource);
    }
    bookkeeping {
        /// The resource's organization was deleted.
        Forgotten(ResourceId);
        /// Everything that was revoked at this normalized URL has expired.
        RevocationForgotten(Tenant, Arc<str>);
    }
}

fn data(resource: &ProtectedResource) -> Data {
    let scopes = resource
        .scopes
        .iter()
        .map(|scope| json!({ "name": scope.name, "description": scope.description }));
    let person_claims: Vec<_> = resource.person_claims.iter().map(|claim| claim.as_str()).collect();
    let tools: Option<Vec<_>> =
        resource.tools.as_ref().map(|tools| tools.iter().map(Tool::to_json).collect());

    object(json!({
        "resource_id": resource.id.to_string(),
        "identifier": without_secrets(&resource.identifier),
        "name": resource.name,
        "scopes": scopes.collect::<Vec<_>>(),
        "default_scope": resource.default_scope,
        "token_format": resource.token_format.as_str(),
        "token_ttl": resource.token_ttl_s,
        "person_claims": person_claims,
        "tools": tools,
        "allowed_people": resource.allowed_people.to_json(),
        "agent_id": resource.agent.map(|agent| agent.to_string()),
        "documentation": resource.documentation.as_deref().map(without_secrets),
        "upstream": resource.upstream.as_deref().map(Upstream::to_json),
        "has_gateway_secret": resource.gateway_secret.is_some(),
    }))
}

impl ProtectedResourceEvent {
    pub(crate) fn stored(&self, state: &State) -> Option<Size> {
        match self {
            Self::Created(resource) => Size::new(largest_field(resource), resource),
            Self::Updated(resource, ..) => {
                Size::changed(largest_field(resource), resource, state.resources.get(&resource.id))
            }
            Self::Deleted(_) | Self::Forgotten(_) | Self::RevocationForgotten(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(resource) | Self::Updated(resource, ..) => {
                state.resources.insert(Arc::clone(resource));
                self.invalidate_decisions(state, resource.tenant);
            }
            Self::Deleted(resource) => {
                forget(state, resource.id);
                self.invalidate_decisions(state, resource.tenant);
            }
            Self::Forgotten(id) => forget(state, *id),
            Self::RevocationForgotten(tenant, key) => state.revoked_targets.remove(*tenant, key),
        }
    }

    /// Returns the normalized URLs whose earlier tokens, grants and approvals the event revokes.
    pub fn revoked_targets(&self) -> Vec<&Arc<str>> {
        match self {
            Self::Created(resource) | Self::Deleted(resource) => vec![&resource.key],
            Self::Updated(new, old, _) if new.key != old.key => vec![&old.key, &new.key],
            Self::Updated(new, old, _) if new.moves != old.moves => vec![&new.key],
            Self::Updated(..) | Self::Forgotten(_) | Self::RevocationForgotten(..) => Vec::new(),
        }
    }

    /// Invalidates pending evaluations and checks, and revokes earlier tokens and approvals for any
    /// URL that gained or lost its resource.
    fn invalidate_decisions(&self, state: &mut State, tenant: Tenant) {
        state.policies.advance_epoch(tenant);

        let policy_epoch = state.policies.epoch(tenant);
        for key in self.revoked_targets() {
            let revocation = TargetRevocation { policy_epoch, at: state.clock };
            state.revoked_targets.insert(tenant, Arc::clone(key), revocation);
        }
    }
}

const fn largest_field(resource: &ProtectedResource) -> &'static str {
    if resource.tools.is_some() { "tools" } else { "scopes" }
}

fn forget(state: &mut State, id: ResourceId) {
    state.resources.remove(id);
    state.suspended_anchors.remove(&TrustAnchor::Resource(id));
}
