//! The whole replicated state, in persistent ordered maps. A clone is cheap and shares everything,
//! so a snapshot and the view that verification reads are clones.
//!
//! Each kind of resource has its own part, with all indexes. This module must not know the meaning
//! of commands and events.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};

use super::{
    Millis, Version,
    audit::{AuditSettings, ChainState, LogKeys, Retention},
    cluster::{Restoration, TrustAnchor},
    id::{OrgId, Tenant},
};

/// The replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// The active version of the state machine.
    pub version: Version,
    /// The log's time: the newest timestamp of an applied entry. It never runs backwards.
    pub clock: Millis,
    /// The positions in every audit chain.
    pub chains: OrdMap<Tenant, Arc<ChainState>>,
    /// The archive and the retention of the audit log.
    pub audit: AuditSettings,
    pub log_keys: Arc<LogKeys>,
    pub key_versions: crate::key_file::KeyVersions,
    pub organizations: crate::organization::Organizations,
    pub plans: crate::billing::Plans,
    /// Usage that follows from no record.
    pub usage: crate::billing::UsageCounts,
    /// Requesters' shares of the daily event quota.
    pub budgets: crate::capacity::budgets::Budgets,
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
    /// Returns the positions in the chain of `tenant`; all are 0 if it has no event.
    pub fn chain(&self, tenant: Tenant) -> Arc<ChainState> {
        self.chains.get(&tenant).cloned().unwrap_or_default()
    }

    /// Returns the positions in the chain of `tenant` to change them, and starts the chain if it is new.
    pub fn chain_mut(&mut self, tenant: Tenant) -> &mut ChainState {
        Arc::make_mut(self.chains.entry(tenant).or_default())
    }

    /// Returns the sequence number of the last event in the chain of `tenant`.
    pub fn chain_end(&self, tenant: Tenant) -> u64 {
        self.chains.get(&tenant).map_or(0, |chain| chain.head.seq)
    }

    /// Returns how long the nodes keep the events of `org`.
    pub fn retention(&self, org: OrgId) -> Retention {
        self.audit.retention_of.get(&org).copied().unwrap_or(self.audit.retention)
    }

    /// Returns whether the cluster has its initial settings, and an operator who can change them.
    pub fn is_set_up(&self) -> bool {
        !self.operator_keys.is_empty() && !self.plans.by_name.is_empty()
    }
}
