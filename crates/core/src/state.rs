//! The whole replicated state, in persistent ordered maps. A clone is cheap and shares everything,
//! so a snapshot and the view that verification reads are clones.
//!
//! Each kind of resource has its own part, with all indexes. This module must not know the meaning
//! of commands and events.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use serde::{Deserialize, Serialize};

use super::{
    Hash, Millis, Version,
    cluster::{Restoration, TrustAnchor},
    id::Tenant,
};

/// The end of an audit chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Sequence number of the last event; 0 if there is none.
    pub seq: u64,
    /// Hash of the last event; zeros if there is none.
    pub hash: Hash,
}

impl Head {
    /// The head of an empty chain.
    pub const START: Self = Self { seq: 0, hash: [0; 32] };
}

/// The replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// The active version of the state machine.
    pub version: Version,
    /// The log's time: the newest timestamp of an applied entry. It never runs backwards.
    pub clock: Millis,
    /// The end of every audit chain.
    pub chains: OrdMap<Tenant, Head>,
    pub organizations: crate::organization::Organizations,
    pub plans: crate::billing::Plans,
    /// Usage that follows from no record.
    pub usage: crate::billing::UsageCounts,
    pub api_keys: crate::api_key::ApiKeys,
    pub operator_keys: crate::operator_key::OperatorKeys,
    /// Secrets that stopped working recently.
    pub retired_secrets: crate::api_key::RetiredSecrets,
    pub agents: crate::agent::Agents,
    /// Policies and the windows of their throttles.
    pub policies: crate::policy::Policies,
    pub approvals: crate::approval::Approvals,
    pub tokens: crate::token::Tokens,
    /// Token requests that were denied recently.
    pub denials: crate::token::Denials,
    /// Nonces of signed requests.
    pub nonces: crate::token::Nonces,
    pub signing_keys: crate::signing_key::SigningKeys,
    /// Webhook endpoints and their outboxes.
    pub webhooks: crate::webhook::Webhooks,
    pub domains: crate::dns_domain::Domains,
    /// Protected resources.
    pub resources: crate::protected_resource::ProtectedResources,
    pub trusted_issuers: crate::trust::TrustedIssuers,
    /// The identities of agents at trusted issuers.
    pub identities: crate::trust::Identities,
    pub identity_providers: crate::identity_provider::IdentityProviders,
    pub people: crate::person::People,
    pub sessions: crate::session::Sessions,
    pub grants: crate::grant::Grants,
    pub scim_users: crate::scim_user::ScimUsers,
    /// Idempotency records.
    pub replies: crate::idempotency::IdempotencyRecords,
    /// The ids of the latest recorded operations on the cluster, the oldest first.
    pub recent_operations: Vector<[u8; 16]>,
    /// The restoration in which the cluster was founded.
    pub restored: Option<Arc<Restoration>>,
    /// The trust anchors that the restoration suspended, until an operator lifts that.
    pub suspended_anchors: OrdSet<TrustAnchor>,
}

impl State {
    /// Returns the sequence number of the last event in a tenant's audit chain.
    pub fn chain_end(&self, tenant: Tenant) -> u64 {
        self.chains.get(&tenant).map_or(0, |head| head.seq)
    }
}
