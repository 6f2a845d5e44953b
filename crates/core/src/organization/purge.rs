//! Removes a deleted organization from the state, a bounded number of records per tick.
//!
//! 1. Most records are removed right away. None of them grants access, because every credential
//!    checks the organization's status.
//! 2. Tokens and nonces are left to expire, so that a token reports `revoked` for the rest of its
//!    lifetime. Agents are removed once their tokens and nonces are gone.
//! 3. The organization and its audit chains are removed last, in one event, once the retention
//!    period has passed and the archive is complete. Nothing can write to those chains afterward,
//!    because the organization has no records left and its id is never accepted again.

use std::sync::Arc;

use super::{OrganizationEvent, OrganizationStatus, Settings};
use crate::{
    Event, Fact, Millis, State,
    agent::{AgentEvent, AgentStatus},
    api_key::ApiKeyEvent,
    approval::{ApprovalEvent, ApprovalStatus},
    audit::AuditEvent,
    grant::GrantEvent,
    id::{OrgId, Tenant},
    limits,
    person::PersonEvent,
    policy::PolicyEvent,
    protected_resource::ProtectedResourceEvent,
    session::SessionEvent,
    trust::TrustEvent,
};

impl State {
    /// Returns the next steps of the deletions that are due at `at`. The caller may stop after any
    /// step and still have a consistent state. Every organization visited yields at least one step,
    /// so limiting the steps also limits the work.
    pub(crate) fn purge_steps(&self, at: Millis) -> impl Iterator<Item = Fact> {
        self.organizations.deletions.due(at, self.audit.retention).flat_map(move |org| {
            let mut removals = self.removals(org).peekable();
            let last = if removals.peek().is_none() { self.last_step(org, at) } else { None };
            removals.chain(last.map(Fact::from))
        })
    }

    /// Returns the events that remove records of `org`, dependents first.
    fn removals(&self, org: OrgId) -> impl Iterator<Item = Fact> {
        let people = self.people.ids_of(org).flat_map(|person| {
            self.sessions
                .list(&person)
                .map(|session| Fact::from(SessionEvent::Forgotten(session.id)))
                .chain([PersonEvent::Forgotten(person).into()])
        });
        people.chain(org.tenants().into_iter().flat_map(|tenant| self.tenant_removals(tenant)))
    }

    fn tenant_removals(&self, tenant: Tenant) -> impl Iterator<Item = Fact> {
        let keys = self.api_keys.list(&tenant).map(|key| ApiKeyEvent::Forgotten(key.id).into());
        let grants = self.grants.list(&tenant).map(|grant| GrantEvent::Forgotten(grant.id).into());
        let policies =
            self.policies.list(&tenant).map(|policy| PolicyEvent::Forgotten(policy.id).into());
        let resources = self
            .resources
            .list(&tenant)
            .map(|resource| ProtectedResourceEvent::Forgotten(resource.id).into());
        let issuers = self
            .trusted_issuers
            .list(&tenant)
            .map(|issuer| TrustEvent::Forgotten(issuer.id).into());
        let approvals = ApprovalStatus::ALL
            .into_iter()
            .flat_map(move |status| self.approvals.list(&(tenant, status)))
            .map(|approval| ApprovalEvent::Forgotten(approval.id).into());

        let removable: &[AgentStatus] =
            if self.needs_agents(tenant) { &[] } else { &AgentStatus::ALL };
        let agents = removable
            .iter()
            .flat_map(move |status| self.agents.list(&(tenant, *status)))
            .map(|agent| AgentEvent::Forgotten(agent.id).into());

        keys.chain(grants)
            .chain(policies)
            .chain(resources)
            .chain(issuers)
            .chain(approvals)
            .chain(agents)
    }

    /// Whether the tenant's agents must be kept because tokens or nonces still refer to them.
    fn needs_agents(&self, tenant: Tenant) -> bool {
        self.tokens.counts.get(&tenant) > 0 || self.nonces.of_tenant.get(&tenant) > 0
    }

    /// Whether `org` still has records that must expire before it can be removed. For example, a
    /// denial series can still write an audit event, and an erased person can leave sessions
    /// behind.
    fn has_expiring_records(&self, org: OrgId) -> bool {
        org.tenants()
            .into_iter()
            .any(|tenant| self.needs_agents(tenant) || self.denials.has_series(tenant))
            || self.sessions.bytes_of(org) > 0
            || self.scim_users.bytes_of(org) > 0
    }

    fn has_unarchived_events(&self, org: OrgId) -> bool {
        let mut chains = org.tenants().into_iter().map(|tenant| self.chain(tenant));
        self.audit.archive_url.is_some() && chains.any(|chain| chain.archived < chain.head.seq)
    }

    /// Returns the event that removes `org` itself, or schedules a retry.
    fn last_step(&self, org: OrgId, at: Millis) -> Option<OrganizationEvent> {
        let last_event_at = self.organizations.deletions.get(org)?.last_event_at;
        // Back off: retry after a quarter of the time that has passed since the last event.
        let (shortest, longest) = limits::PURGE_RETRY_S.into_inner();
        let wait_s = (at.saturating_sub(last_event_at) / 1000 / 4).clamp(shortest, longest);
        let retry = OrganizationEvent::PurgePostponed(org, at.saturating_add(wait_s * 1000));
        if self.has_expiring_records(org) {
            return Some(retry);
        }

        let period = self.retention(org).seconds();
        let end = period.map_or(Millis::MAX, |period| last_event_at.saturating_add(period * 1000));
        if at < end {
            let has_own_retention = self.audit.retention_of.contains_key(&org);
            return Some(OrganizationEvent::Purged(org, has_own_retention.then_some(end)));
        }
        if self.has_unarchived_events(org) {
            return Some(retry);
        }

        let heads = Arc::new(org.tenants().map(|tenant| self.chain(tenant).head.clone()));
        Some(OrganizationEvent::Removed(Arc::clone(self.organizations.get(&org)?), heads))
    }

    /// Restarts a deleted organization's retention period when `event` is added to its audit log.
    /// `audit.pruned` events are exempt, because pruning would otherwise extend the period forever.
    pub(crate) fn extend_retention(&mut self, event: &Event) {
        let org = event.chain.org;
        if self.organizations.status(org) == OrganizationStatus::Deleted
            && event.fact.name().is_some()
            && !matches!(event.fact, Fact::Audit(AuditEvent::Pruned(..)))
        {
            self.organizations.deletions.touch(org, self.clock);
        }
    }

    /// Postpones the purge, unless the same tick has just removed the records that were blocking
    /// it.
    pub(super) fn postpone_purge(&mut self, org: OrgId, until: Millis) {
        let has_to_wait = self.has_expiring_records(org) || self.has_unarchived_events(org);
        if has_to_wait && self.removals(org).next().is_none() {
            self.organizations.deletions.reschedule(org, Some(until));
        }
    }

    pub(super) fn remove_settings_and_usage(&mut self, org: OrgId) {
        for tenant in org.tenants() {
            self.organizations.configure(tenant, Settings::default());
            self.policies.epochs.remove(&tenant);
            self.marks.remove_tenant(tenant);
        }
        self.usage.tokens.remove(&org);
        self.usage.events.remove(&org);
    }

    pub(super) fn remove_organization(&mut self, org: OrgId) {
        self.remove_settings_and_usage(org);
        for tenant in org.tenants() {
            self.chains.remove(&tenant);
        }
        self.audit.retention_of.remove(&org);
        self.organizations.remove(org);
    }
}
