//! Trusted issuer and identity events.

use std::sync::Arc;

use serde_json::json;

use super::{Identity, TrustedIssuer};
use crate::{
    Data, State,
    audited::{change, events, object, without_secrets},
    capacity::stored::Size,
    cluster::TrustAnchor,
    id::TrustedIssuerId,
    jwk,
};

events! {
    /// A trusted issuer or identity event. Carries the record's state after the change, or its
    /// final state if it was deleted.
    pub enum TrustEvent {
        /// The trusted issuer was created.
        Created(issuer: Arc<TrustedIssuer>) = "trusted_issuer.created", data(issuer);
        /// The listed fields were updated.
        Updated(issuer: Arc<TrustedIssuer>, old: Arc<TrustedIssuer>, changed: Vec<&'static str>) =
            "trusted_issuer.updated", change(data(old), data(issuer), changed, &["trusted_issuer_id", "name"]);
        /// The trusted issuer was deleted.
        Deleted(issuer: Arc<TrustedIssuer>) = "trusted_issuer.deleted", data(issuer);
        /// An identity was added to an agent.
        IdentityAdded(identity: Arc<Identity>) =
            "agent.identity_added" about identity.agent, identity_data(identity);
        /// An identity was removed from an agent.
        IdentityRemoved(identity: Arc<Identity>) =
            "agent.identity_removed" about identity.agent, identity_data(identity);
    }
    bookkeeping {
        /// The issuer's organization was deleted.
        Forgotten(TrustedIssuerId);
    }
}

fn data(issuer: &TrustedIssuer) -> Data {
    let algorithms = issuer.algorithms.iter().map(|algorithm| algorithm.as_str());
    let audiences = issuer.audiences.iter().map(|audience| without_secrets(audience));

    object(json!({
        "trusted_issuer_id": issuer.id.to_string(),
        "name": issuer.name,
        "kind": issuer.kind.as_str(),
        "issuer": without_secrets(&issuer.issuer),
        "audiences": audiences.collect::<Vec<_>>(),
        "jwks": jwk::audited(&issuer.keys),
        "jwks_uri": issuer.jwks_uri.as_deref().map(without_secrets),
        "algorithms": algorithms.collect::<Vec<_>>(),
        "max_age_seconds": issuer.max_age_s,
        "single_use": issuer.single_use,
        "enabled": issuer.enabled,
        "dedicated": issuer.dedicated,
    }))
}

fn identity_data(identity: &Identity) -> Data {
    let claims = identity.claims.iter().map(|(name, value)| (name.clone(), value.to_json()));
    object(json!({
        "identity_id": identity.id.to_string(),
        "trusted_issuer_id": identity.issuer.to_string(),
        "claims": claims.collect::<Data>(),
    }))
}

impl TrustEvent {
    pub(crate) fn stored(&self, state: &State) -> Option<Size> {
        match self {
            Self::Created(issuer) => Size::new("jwks", issuer),
            Self::Updated(issuer, ..) => {
                Size::changed("jwks", issuer, state.trusted_issuers.get(&issuer.id))
            }
            Self::IdentityAdded(identity) => Size::new("claims", identity),
            Self::Deleted(_) | Self::IdentityRemoved(_) | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(issuer) | Self::Updated(issuer, ..) => {
                state.trusted_issuers.insert(Arc::clone(issuer));
            }
            Self::Deleted(issuer) => forget(state, issuer.id),
            Self::Forgotten(id) => forget(state, *id),
            Self::IdentityAdded(identity) => {
                state.identities.insert(Arc::clone(identity));
                state.recount_revoked(identity.agent);
            }
            Self::IdentityRemoved(identity) => {
                state.identities.remove(identity.id);
                state.recount_revoked(identity.agent);
                state.suspended_anchors.remove(&TrustAnchor::Identity(identity.id));
            }
        }
    }
}

fn forget(state: &mut State, id: TrustedIssuerId) {
    state.trusted_issuers.remove(&id);
    state.suspended_anchors.remove(&TrustAnchor::Issuer(id));
}
