//! Plan records. A plan that is no longer offered is kept while organizations are still on it.

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{Millis, codec::stored_tags, limits};

stored_tags! {
    /// A quantity that a plan limits.
    pub enum Quota {
        /// Agents, excluding revoked ones.
        1 => Agents = "agents",
        /// Tokens issued in a calendar month, UTC.
        2 => TokensPerMonth = "tokens_per_month",
        /// Webhook endpoints.
        3 => Webhooks = "webhooks",
        /// Total size of the organization's records, in bytes.
        4 => StateBytes = "state_bytes",
    }
}

/// A plan's limits, shared by an organization's environments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanLimits {
    /// Agents, excluding revoked ones. `None` is unlimited.
    pub agents: Option<u64>,
    /// Tokens issued in a calendar month; `None` is unlimited.
    pub tokens_per_month: Option<u64>,
    /// Webhook endpoints; `None` is unlimited.
    pub webhooks: Option<u64>,
    /// Requests per second, per API key and node.
    pub requests_per_second: u32,
}

impl PlanLimits {
    /// Returns the limit of `quota`; `None` if it is unlimited.
    pub fn of(&self, quota: Quota) -> Option<u64> {
        match quota {
            Quota::Agents => self.agents,
            Quota::TokensPerMonth => self.tokens_per_month,
            Quota::Webhooks => self.webhooks,
            Quota::StateBytes => self.state_bytes(),
        }
    }

    /// Returns the storage quota in bytes, derived from the other limits. `None` if the plan limits
    /// neither agents nor tokens.
    pub fn state_bytes(&self) -> Option<u64> {
        let (agents, tokens) = match (self.agents, self.tokens_per_month) {
            (None, None) => return None,
            (agents, tokens) => (agents.unwrap_or(u64::MAX), tokens.unwrap_or(u64::MAX)),
        };
        let webhooks = self.webhooks.unwrap_or(limits::WEBHOOKS_PER_ORGANIZATION_MAX as u64);

        let bytes = limits::STATE_BYTES_BASE
            .saturating_add(agents.saturating_mul(limits::STATE_BYTES_PER_AGENT))
            .saturating_add(tokens.saturating_mul(limits::STATE_BYTES_PER_TOKEN))
            .saturating_add(webhooks.saturating_mul(limits::OUTBOX_BYTES));
        Some(bytes.min(limits::STATE_BYTES_PER_ORGANIZATION_MAX))
    }

    /// Returns the audit event quota in bytes per UTC day, derived from the other limits. `None` if
    /// the plan does not limit tokens.
    pub fn event_bytes_per_day(&self) -> Option<u64> {
        let bytes = self.tokens_per_month?.saturating_mul(limits::EVENT_BYTES_PER_DAY_PER_TOKEN);
        Some(
            bytes
                .saturating_add(limits::EVENT_BYTES_PER_DAY_BASE)
                .min(limits::EVENT_BYTES_PER_DAY_MAX),
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub name: String,
    /// The price, for display.
    pub price: String,
    /// Orders the plans: a higher rank is an upgrade.
    pub rank: u16,
    pub limits: PlanLimits,
    /// Whether organizations can switch to this plan.
    pub is_offered: bool,
    /// Whether an organization can choose this plan itself. Otherwise only an operator can assign
    /// it.
    pub self_service: bool,
    /// Whether new organizations get this plan by default.
    pub is_default: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plans {
    pub(crate) by_name: OrdMap<String, Arc<Plan>>,
}

impl Plans {
    /// Looks up a plan by name, offered or not.
    pub fn get(&self, name: &str) -> Option<&Arc<Plan>> {
        self.by_name.get(name)
    }

    /// Looks up an offered plan by name.
    pub fn offered(&self, name: &str) -> Option<&Arc<Plan>> {
        self.get(name).filter(|plan| plan.is_offered)
    }

    /// Returns the offered plans, lowest rank first.
    pub fn all_offered(&self) -> Vec<&Arc<Plan>> {
        let mut plans: Vec<_> = self.by_name.values().filter(|plan| plan.is_offered).collect();
        plans.sort_by_key(|plan| plan.rank);
        plans
    }

    /// Returns the default plan's name, or an empty string before cluster setup.
    pub fn default_name(&self) -> &str {
        self.by_name.values().find(|plan| plan.is_default).map_or("", |plan| &plan.name)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanLimitReached {
    pub quota: Quota,
    pub limit: u64,
    pub usage: u64,
    /// The plan's name.
    pub plan: String,
    /// The lowest offered plan with a sufficient limit.
    pub upgrade_to: Option<String>,
}

/// Current usage exceeds this plan's limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanTooSmall {
    /// The plan's name.
    pub plan: String,
    /// The quantities that exceed it.
    pub excess: Vec<Excess>,
    /// When the month ends and its token count resets.
    pub period_ends_at: Millis,
}

/// A quantity that exceeds a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excess {
    pub quota: Quota,
    pub limit: u64,
    pub usage: u64,
}
