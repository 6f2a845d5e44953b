//! DTOs for plans and usage.

use authrai_api_base::extract::{Checked, request_body, rules};
use authrai_core::{
    Millis, State,
    billing::{Period, Usage},
    id::OrgId,
    limits,
};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::{schema, time};

/// Validates a plan name. The state machine checks that the plan exists.
pub fn plan_name(value: Value) -> Checked<String> {
    rules::text(1..=limits::PLAN_NAME_MAX_BYTES)(value)
}

request_body! {
    /// Parameters for changing the plan.
    pub struct ChangePlan {
        /// The name of an available plan.
        required plan: String as schema::PlanName = plan_name,
    }
}

/// A plan's limits, shared by both environments. Null means unlimited.
#[derive(Debug, Serialize, ToSchema)]
pub struct PlanLimits {
    /// The maximum number of agents, excluding revoked ones.
    #[schema(required)]
    pub agents: Option<u64>,
    /// The maximum number of tokens issued per calendar month (UTC).
    #[schema(required)]
    pub tokens_per_month: Option<u64>,
    /// The maximum number of webhooks.
    #[schema(required)]
    pub webhooks: Option<u64>,
    /// The maximum requests per second per node. Applies to each API key, and to all of an
    /// environment's keys combined.
    pub requests_per_second: u32,
    /// The maximum size of all stored data, in bytes. Derived from the other limits.
    #[schema(required)]
    pub state_bytes: Option<u64>,
    /// The maximum size of audit events per day (UTC), in bytes. Derived from the other limits.
    #[schema(required)]
    pub event_bytes_per_day: Option<u64>,
}

impl From<&authrai_core::billing::PlanLimits> for PlanLimits {
    fn from(limits: &authrai_core::billing::PlanLimits) -> Self {
        Self {
            agents: limits.agents,
            tokens_per_month: limits.tokens_per_month,
            webhooks: limits.webhooks,
            requests_per_second: limits.requests_per_second,
            state_bytes: limits.state_bytes(),
            event_bytes_per_day: limits.event_bytes_per_day(),
        }
    }
}

/// A named set of limits for an organization.
#[derive(Debug, Serialize, ToSchema)]
pub struct Plan {
    /// The plan's unique name.
    pub name: schema::PlanName,
    /// The price, as display text.
    #[schema(examples("49 USD a month"))]
    pub price: String,
    /// The plan's limits.
    pub limits: PlanLimits,
    /// Whether an organization can choose this plan itself. If false, only an operator can assign
    /// it.
    pub self_service: bool,
}

impl Plan {
    /// Returns the plan as tenants see it.
    pub fn new(plan: &authrai_core::billing::Plan) -> Self {
        Self {
            name: schema::PlanName(plan.name.clone()),
            price: plan.price.clone(),
            limits: (&plan.limits).into(),
            self_service: plan.self_service,
        }
    }
}

/// The combined usage of both environments.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Usage)]
pub struct UsageBody {
    /// The number of agents, excluding revoked ones.
    pub agents: u64,
    /// The number of tokens issued this calendar month (UTC), including revoked and expired ones.
    pub tokens_this_month: u64,
    /// The number of webhooks.
    pub webhooks: u64,
    /// The size of all stored data, in bytes, including index entries.
    pub state_bytes: u64,
    /// The size of today's audit events (UTC), in bytes.
    pub event_bytes_today: u64,
}

impl From<Usage> for UsageBody {
    fn from(usage: Usage) -> Self {
        let Usage { agents, tokens_this_month, webhooks, state_bytes, event_bytes_today } = usage;
        Self { agents, tokens_this_month, webhooks, state_bytes, event_bytes_today }
    }
}

/// A calendar month (UTC).
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BillingPeriod)]
pub struct PeriodBody {
    /// The start of the month.
    pub starts_at: schema::Timestamp,
    /// The start of the next month.
    pub ends_at: schema::Timestamp,
}

/// An organization's plan, limits and current usage.
#[derive(Debug, Serialize, ToSchema)]
pub struct Billing {
    /// The organization's ID.
    pub organization_id: schema::OrganizationId,
    /// Whether the operator has configured plans. If not, every organization is on `unlimited`.
    pub has_plans: bool,
    /// The plan's name.
    pub plan: schema::PlanName,
    /// The plan's price, as display text.
    #[schema(examples("49 USD a month"))]
    pub price: String,
    /// The plan's limits.
    pub limits: PlanLimits,
    /// The current usage.
    pub usage: UsageBody,
    /// The month that `tokens_this_month` covers.
    pub period: PeriodBody,
}

/// The limits of the one plan that a cluster has by default.
const NO_LIMITS: authrai_core::billing::PlanLimits = authrai_core::billing::PlanLimits {
    agents: None,
    tokens_per_month: None,
    webhooks: None,
    requests_per_second: authrai_core::limits::REQUESTS_PER_SECOND_MAX,
};

impl Billing {
    /// Returns an organization's billing data as of `at`, if it exists.
    pub fn of(state: &State, org: OrgId, at: Millis) -> Option<Self> {
        let plan = state.plan_of(org)?;
        let period = Period::of(at);

        Some(Self {
            organization_id: schema::OrganizationId(org.to_string()),
            has_plans: state.plans.all_offered() != [plan] || plan.limits != NO_LIMITS,
            plan: schema::PlanName(plan.name.clone()),
            price: plan.price.clone(),
            limits: (&plan.limits).into(),
            usage: state.usage_of(org, at).into(),
            period: PeriodBody {
                starts_at: time(period.starts_at()),
                ends_at: time(period.ends_at()),
            },
        })
    }
}
