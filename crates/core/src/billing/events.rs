//! Billing events.

use std::sync::Arc;

use imbl::OrdMap;
use serde_json::{Value, json};

use super::{Plan, PlanLimits};
use crate::{
    Data, State,
    audited::{change, events, object},
    capacity::stored::Size,
    organization::Organization,
};

events! {
    /// A billing event.
    pub enum BillingEvent {
        /// The plans were replaced.
        PlansSet(plans: OrdMap<String, Arc<Plan>>, old: OrdMap<String, Arc<Plan>>) =
            "plans.updated", change(catalog(old), catalog(plans), &["plans"], &[]);
        /// The organization upgraded from the named plan.
        PlanUpgraded(org: Arc<Organization>, from: String, to: Arc<Plan>) =
            "billing.plan_upgraded", change_data(from, to);
        /// The organization downgraded from the named plan.
        PlanDowngraded(org: Arc<Organization>, from: String, to: Arc<Plan>) =
            "billing.plan_downgraded", change_data(from, to);
    }
    bookkeeping {}
}

fn catalog(plans: &OrdMap<String, Arc<Plan>>) -> Data {
    let mut plans: Vec<_> = plans.values().collect();
    plans.sort_by_key(|plan| plan.rank);

    let plans = plans.into_iter().map(|plan| {
        json!({
            "name": plan.name,
            "price": plan.price,
            "is_offered": plan.is_offered,
            "self_service": plan.self_service,
            "is_default": plan.is_default,
            "limits": limits(&plan.limits),
        })
    });
    object(json!({ "plans": plans.collect::<Vec<_>>() }))
}

fn change_data(from: &str, to: &Plan) -> Data {
    let new = object(json!({ "plan": to.name, "limits": limits(&to.limits) }));
    change(object(json!({ "plan": from })), new, &["plan"], &["limits"])
}

fn limits(limits: &PlanLimits) -> Value {
    json!({
        "agents": limits.agents,
        "tokens_per_month": limits.tokens_per_month,
        "webhooks": limits.webhooks,
        "requests_per_second": limits.requests_per_second,
    })
}

impl BillingEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            // Each plan is stored separately, but the event contains all of them.
            Self::PlansSet(plans, _) => {
                Size::of_bytes("plans", plans.values().map(crate::codec::encoded_len).sum(), false)
            }
            Self::PlanUpgraded(..) | Self::PlanDowngraded(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::PlansSet(plans, _) => state.plans.by_name.clone_from(plans),
            Self::PlanUpgraded(org, ..) | Self::PlanDowngraded(org, ..) => {
                state.organizations.insert(Arc::clone(org));
            }
        }
    }
}
