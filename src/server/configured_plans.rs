//! Converts the plans of the configuration to those of the state.

use authrai_core::billing::{Plan, PlanLimits};

use crate::config::{OfferedPlan, OfferedPlans};

/// Returns the configured plans, each ranked above the previous one.
pub fn plans(offered: &OfferedPlans) -> Vec<Plan> {
    let plan = |(rank, plan): (usize, &OfferedPlan)| Plan {
        name: plan.name.clone(),
        price: plan.price.clone(),
        rank: u16::try_from(rank).unwrap_or(u16::MAX),
        limits: PlanLimits {
            agents: plan.agents,
            tokens_per_month: plan.tokens_per_month,
            webhooks: plan.webhooks,
            requests_per_second: plan.requests_per_second,
        },
        is_offered: true,
        self_service: plan.self_service,
    };
    offered.0.iter().enumerate().map(plan).collect()
}
