//! Tracks an organization's usage and checks it against its plan.
//!
//! Counters are maintained incrementally, so reading them takes constant time. Byte counts measure
//! encoded records plus an allowance for indexes, not node memory.

use std::sync::Arc;

use super::{Period, Plan, PlanLimitReached, Quota};
use crate::{
    Millis, Rejection, State,
    agent::AgentStatus,
    id::{OrgId, Tenant},
    limits,
};

/// An organization's usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// Agents, excluding revoked ones.
    pub agents: u64,
    /// Tokens issued this calendar month, including revoked and expired ones.
    pub tokens_this_month: u64,
    /// Webhook endpoints.
    pub webhooks: u64,
    /// Total size of all records, in bytes.
    pub state_bytes: u64,
    /// Audit event bytes written today (UTC).
    pub event_bytes_today: u64,
}

impl Usage {
    /// Returns the usage of `quota`.
    pub fn of(&self, quota: Quota) -> u64 {
        match quota {
            Quota::Agents => self.agents,
            Quota::TokensPerMonth => self.tokens_this_month,
            Quota::Webhooks => self.webhooks,
            Quota::StateBytes => self.state_bytes,
        }
    }
}

impl State {
    /// Returns an organization's plan. A plan in use is never deleted.
    pub fn plan_of(&self, org: OrgId) -> Option<&Arc<Plan>> {
        self.plans.get(&self.organizations.get(&org)?.plan)
    }

    /// Returns the usage of `org` at `at`, in both environments.
    pub fn usage_of(&self, org: OrgId, at: Millis) -> Usage {
        let unrevoked = |tenant: Tenant| {
            [AgentStatus::Active, AgentStatus::Paused].map(|status| (tenant, status))
        };
        let lists = org.tenants().into_iter().flat_map(unrevoked);
        Usage {
            agents: lists.map(|list| self.agents.count(&list) as u64).sum(),
            tokens_this_month: self.usage.tokens_in(org, Period::of(at)),
            webhooks: self.webhooks.count_of(org) as u64,
            state_bytes: self.state_bytes(org),
            event_bytes_today: self.usage.events_of_org(org, at).bytes,
        }
    }

    /// Returns the size of `org`'s records across both environments. Revoked agents have a separate
    /// allowance equal to the quota, and only the excess counts.
    pub fn state_bytes(&self, org: OrgId) -> u64 {
        let of_tenant = |tenant| {
            let windows = self.policies.windows.of_tenant.get(&tenant);
            [
                self.tokens.lists.bytes_of_tenant(tenant),
                self.tokens.counts.get(&tenant).saturating_mul(limits::TOKEN_RECORD_BYTES),
                self.nonces.of_tenant.get(&tenant).saturating_mul(limits::NONCE_BYTES),
                windows.saturating_mul(limits::THROTTLE_WINDOW_BYTES),
            ]
        };
        let of_org = [
            self.api_keys.bytes_of(org),
            self.agents.bytes_of(org),
            self.policies.bytes_of(org),
            self.approvals.bytes_of(org),
            self.webhooks.bytes_of(org),
            self.domains.bytes_of(org),
            self.resources.bytes_of(org),
            self.trusted_issuers.bytes_of(org),
            self.identities.bytes_of(org),
            self.identity_providers.bytes_of(org),
            self.people.bytes_of(org),
            self.sessions.bytes_of(org),
            self.grants.bytes_of(org),
            self.scim_users.bytes_of(org),
            self.replies.bytes_of(org),
        ];
        let all = org.tenants().into_iter().flat_map(of_tenant).chain(of_org);
        let all = all.fold(0, u64::saturating_add);
        let allowance = self.plan_of(org).map_or(0, |plan| plan.limits.state_bytes());
        all.saturating_sub(self.agents.revoked.of_org.get(&org).min(allowance))
    }
}

/// The fraction of a plan's limit available to a caller.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Allowance {
    /// Divides the limit.
    pub(crate) divisor: u64,
    /// Multiplies the divided limit.
    pub(crate) factor: u64,
}

impl Allowance {
    pub(crate) const WHOLE: Self = Self { divisor: 1, factor: 1 };

    pub(crate) fn limit(self, of_plan: u64) -> u64 {
        of_plan / self.divisor.max(1)
    }

    /// Returns the usage at which the caller is rejected.
    pub(crate) fn max(self, of_plan: u64) -> u64 {
        self.limit(of_plan).saturating_mul(self.factor)
    }
}

/// Checks that `org`'s plan has room for one more unit of `quota` within the caller's `allowance`.
///
/// # Errors
///
/// [`Rejection::PlanLimitReached`] if it does not.
pub(crate) fn check(
    state: &State,
    at: Millis,
    org: OrgId,
    quota: Quota,
    allowance: Allowance,
) -> Result<(), Rejection> {
    let Some(plan) = state.plan_of(org) else { return Ok(()) };
    let Some(of_plan) = plan.limits.of(quota) else { return Ok(()) };
    let usage = state.usage_of(org, at).of(quota);
    if usage < allowance.max(of_plan) {
        return Ok(());
    }
    let is_enough = |other: &&&Arc<Plan>| {
        let most = other.limits.of(quota).map(|of_plan| allowance.max(of_plan));
        other.rank > plan.rank && most.is_none_or(|most| usage < most)
    };
    let offered = state.plans.all_offered();
    Err(Rejection::PlanLimitReached(PlanLimitReached {
        quota,
        limit: allowance.limit(of_plan),
        usage,
        plan: plan.name.clone(),
        upgrade_to: offered.iter().find(is_enough).map(|other| other.name.clone()),
    }))
}
