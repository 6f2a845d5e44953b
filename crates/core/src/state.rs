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
    agent::Agents,
    api_key::{ApiKeys, RetiredSecrets},
    approval::Approvals,
    billing::{Plans, UsageCounts},
    cluster::{Restoration, TrustAnchor},
    dns_domain::Domains,
    id::Tenant,
    idempotency::IdempotencyRecords,
    operator_key::OperatorKeys,
    organization::Organizations,
    person::Persons,
    policy::Policies,
    protected_resource::ProtectedResources,
    signing_key::SigningKeys,
    token::{Denials, Nonces, Tokens},
    trust::{Identities, TrustedIssuers},
    webhook::Webhooks,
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
    pub organizations: Organizations,
    pub plans: Plans,
    /// Usage that follows from no record.
    pub usage: UsageCounts,
    pub api_keys: ApiKeys,
    pub operator_keys: OperatorKeys,
    /// Secrets that stopped working recently.
    pub retired_secrets: RetiredSecrets,
    pub agents: Agents,
    /// Policies and the windows of their throttles.
    pub policies: Policies,
    pub approvals: Approvals,
    pub tokens: Tokens,
    /// Token requests that were denied recently.
    pub denials: Denials,
    /// Nonces of signed requests.
    pub nonces: Nonces,
    pub signing_keys: SigningKeys,
    /// Webhook endpoints and their outboxes.
    pub webhooks: Webhooks,
    pub domains: Domains,
    /// Protected resources.
    pub resources: ProtectedResources,
    pub trusted_issuers: TrustedIssuers,
    /// The identities of agents at trusted issuers.
    pub identities: Identities,
    /// People on whose behalf agents hold tokens.
    pub persons: Persons,
    /// Idempotency records.
    pub replies: IdempotencyRecords,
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
