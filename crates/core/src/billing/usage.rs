//! Tracks an organization's usage and checks it against its plan.
//!
//! Counters are maintained incrementally, so reading them takes constant time. Byte counts measure
//! encoded records plus an allowance for indexes, not node memory.

use std::sync::Arc;

use super::{Period, Plan, PlanLimitReached, Quota};
use crate::{
    Millis, Rejection, State,
    agent::AgentStatus,
    id::{Environment, OrgId},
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

impl State {
    /// Returns an organization's plan. A plan in use is never deleted.
    pub fn plan_of(&self, org: OrgId) -> Option<&Arc<Plan>> {
        self.plans.get(&self.organizations.get(&org)?.plan)
    }

    /// Returns the usage of `org` at `at`, in both environments.
    pub fn usage_of(&self, org: OrgId, at: Millis) -> Usage {
        Usage {
            agents: self.quota_usage(org, Quota::Agents, at),
            tokens_this_month: self.quota_usage(org, Quota::TokensPerMonth, at),
            webhooks: self.quota_usage(org, Quota::Webhooks, at),
            state_bytes: self.quota_usage(org, Quota::StateBytes, at),
            event_bytes_today: self.usage.events_of_org(org, at).bytes,
        }
    }

    /// Returns how much of `quota` is used by `org` at `at`, in both environments.
    pub(super) fn quota_usage(&self, org: OrgId, quota: Quota, at: Millis) -> u64 {
        match quota {
            Quota::Agents => {
                let mut agents = 0;
                for tenant in org.tenants() {
                    agents += self.agents.count(&(tenant, AgentStatus::Active));
                    agents += self.agents.count(&(tenant, AgentStatus::Paused));
                }
                agents as u64
            }
            Quota::TokensPerMonth => self.usage.tokens_in(org, Period::of(at)),
            Quota::Webhooks => self.webhooks.count_of(org) as u64,
            Quota::StateBytes => self.state_bytes(org),
        }
    }

    /// Returns the size of `org`'s records across both environments.
    ///
    /// Revoked agents have a separate allowance, which is as large as the storage quota. Their
    /// records are counted only to the extent that they exceed that allowance.
    pub fn state_bytes(&self, org: OrgId) -> u64 {
        let of_tenants = org.tenants().into_iter().flat_map(|tenant| {
            let windows = self.policies.windows.of_tenant.get(&tenant);
            [
                self.tokens.lists.bytes_of_tenant(tenant),
                self.tokens.counts.get(&tenant).saturating_mul(limits::TOKEN_RECORD_BYTES),
                windows.saturating_mul(limits::THROTTLE_WINDOW_BYTES),
            ]
        });
        let objects = self.object_tables().map(|bytes| bytes.get(&org));
        let others = [
            self.approvals.bytes_of(org),
            self.webhooks.bytes_of(org),
            self.replies.bytes.get(&org),
        ];

        let total = of_tenants.chain(objects).chain(others).fold(0, u64::saturating_add);
        let allowance = self.plan_of(org).and_then(|plan| plan.limits.state_bytes());
        total
            .saturating_sub(self.agents.revoked.of_org.get(&org).min(allowance.unwrap_or(u64::MAX)))
    }
}

/// How much of a plan's limit a caller may use: `limit / divisor * factor`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Allowance {
    /// Greater than 1 for the test environment, which gets only part of the limit.
    pub(crate) divisor: u64,
    /// Greater than 1 for urgent commands, which may exceed the limit.
    pub(crate) factor: u64,
}

impl Allowance {
    pub(crate) const WHOLE: Self = Self { divisor: 1, factor: 1 };

    /// Returns the allowance of an ordinary command. Test keys leave headroom for live keys.
    pub(crate) const fn of(environment: Environment) -> Self {
        match environment {
            Environment::Live => Self::WHOLE,
            Environment::Test => Self { divisor: limits::TEST_BYTES_PART, factor: 1 },
        }
    }

    pub(crate) fn limit(self, plan_limit: u64) -> u64 {
        plan_limit / self.divisor.max(1)
    }

    /// Returns the usage at which the caller is rejected.
    pub(crate) fn max(self, plan_limit: u64) -> u64 {
        self.limit(plan_limit).saturating_mul(self.factor)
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
    let Some(plan_limit) = plan.limits.of(quota) else { return Ok(()) };
    let usage = state.quota_usage(org, quota, at);
    if usage < allowance.max(plan_limit) {
        return Ok(());
    }

    let upgrade = state.plans.all_offered().into_iter().find(|other| {
        let max = other.limits.of(quota).map(|plan_limit| allowance.max(plan_limit));
        other.rank > plan.rank && max.is_none_or(|max| usage < max)
    });
    Err(Rejection::PlanLimitReached(PlanLimitReached {
        quota,
        limit: allowance.limit(plan_limit),
        usage,
        plan: plan.name.clone(),
        upgrade_to: upgrade.map(|other| other.name.clone()),
    }))
}
