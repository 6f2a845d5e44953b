//! Plan commands.

use std::{collections::BTreeMap, sync::Arc};

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{BillingEvent, Excess, Period, Plan, PlanTooSmall, Quota};
use crate::{
    Decide, Decided, Decision, Event, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    id::{OrgId, Tenant},
    limits,
    organization::Organization,
    text::{self, invalid},
};

/// Replaces all offered plans.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetPlans(pub Vec<Plan>);

impl SetPlans {
    /// Offers `plans`, and makes the one named `default` the plan for new organizations.
    pub fn with_default(plans: &[Plan], default: &str) -> Self {
        let plans =
            plans.iter().map(|plan| Plan { is_default: plan.name == default, ..plan.clone() });
        Self(plans.collect())
    }
}

impl Decide for SetPlans {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<()> {
        // The configuration file only provides the initial plans, so ignore it after setup.
        if matches!(caller, Caller::Setup) && state.is_set_up() {
            return Ok(Decision::unchanged(()));
        }

        if self.0.is_empty() {
            return Err(invalid("plans", "must contain at least one plan"));
        }

        let mut plans: BTreeMap<String, Arc<Plan>> = BTreeMap::new();
        for plan in &self.0 {
            check_plan(plan)?;
            let plan = Plan { is_offered: true, ..plan.clone() };
            if plans.insert(plan.name.clone(), Arc::new(plan)).is_some() {
                return Err(invalid("plans", "contains a duplicate plan name"));
            }
        }

        // Keep a removed plan while organizations are still on it, but stop offering it.
        for (name, old) in &state.plans.by_name {
            if !plans.contains_key(name) && state.organizations.on_plan.get(name) > 0 {
                let kept = Plan { is_offered: false, is_default: false, ..Plan::clone(old) };
                plans.insert(name.clone(), Arc::new(kept));
            }
        }
        if plans.len() > limits::PLANS_MAX {
            return Err(Rejection::too_many("plans", limits::PLANS_MAX as u64, "Offer fewer."));
        }

        let plans: OrdMap<String, Arc<Plan>> = plans.into_iter().collect();
        if plans == state.plans.by_name {
            return Ok(Decision::unchanged(()));
        }

        let event = BillingEvent::PlansSet(plans, state.plans.by_name.clone());
        Ok(Decision::one(Tenant::SYSTEM, event, ()))
    }
}

fn check_plan(plan: &Plan) -> Result<(), Rejection> {
    check_plan_name(&plan.name)?;
    text::name("plans", &plan.price)?;

    for quota in Quota::ALL {
        if plan.limits.of(quota).is_some_and(|limit| limit > limits::PLAN_LIMIT_MAX) {
            let message = format!("{} of {} is too large", quota.as_str(), plan.name);
            return Err(invalid("plans", message));
        }
    }

    if !(1..=limits::REQUESTS_PER_SECOND_MAX).contains(&plan.limits.requests_per_second) {
        let message = format!("requests_per_second of {} is out of bounds", plan.name);
        return Err(invalid("plans", message));
    }
    Ok(())
}

fn check_plan_name(text: &str) -> Result<(), Rejection> {
    let max = limits::PLAN_NAME_MAX_BYTES;
    let has_valid_chars = text.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '_'));
    if (1..=max).contains(&text.len()) && has_valid_chars {
        return Ok(());
    }

    Err(invalid(
        "plans",
        format!(
            "\"{}\" is not a valid plan name: use 1 to {max} lowercase letters, digits, - and _",
            text.escape_default()
        ),
    ))
}

/// Changes an organization's plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangePlan {
    /// The organization. An API key can only change its own organization's plan.
    pub org: OrgId,
    /// The name of an offered plan.
    pub plan: String,
}

impl Decide for ChangePlan {
    type Reply = Arc<Organization>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        if !caller.sees(self.org) {
            return Err(Rejection::NotFound(ResourceKind::Organization));
        }

        let mut org = Arc::clone(state.organizations.open(self.org)?);
        let event = change_plan(state, at, caller, &mut org, &self.plan)?;
        Ok(Decision::of(event.into_iter().collect(), org))
    }
}

/// Moves `org` to the named plan. Returns no event if it is already on that plan.
pub(crate) fn change_plan(
    state: &State,
    at: Millis,
    caller: Caller<'_>,
    org: &mut Arc<Organization>,
    plan: &str,
) -> Result<Option<Event>, Rejection> {
    if org.plan == plan {
        return Ok(None);
    }

    let to = state.plans.offered(plan).ok_or_else(|| unknown_plan(state))?;
    if caller.party().is_some() && !to.self_service {
        return Err(Rejection::PlanNotSelfService(to.name.clone()));
    }
    check_usage(state, at, org.id, to)?;

    let from = org.plan.clone();
    *org = Arc::new(Organization {
        plan: to.name.clone(),
        updated_at: at,
        edits: org.edits.next(state.version),
        ..Organization::clone(org)
    });

    let is_upgrade = state.plans.get(&from).is_none_or(|from| to.rank >= from.rank);
    let event = if is_upgrade { BillingEvent::PlanUpgraded } else { BillingEvent::PlanDowngraded };
    Ok(Some(Event::new(Tenant::live(org.id), event(Arc::clone(org), from, Arc::clone(to)))))
}

fn check_usage(state: &State, at: Millis, org: OrgId, to: &Plan) -> Result<(), Rejection> {
    let mut excess = Vec::new();
    for quota in Quota::ALL {
        if let Some(limit) = to.limits.of(quota)
            && let usage = state.quota_usage(org, quota, at)
            && usage > limit
        {
            excess.push(Excess { quota, limit, usage });
        }
    }
    if excess.is_empty() {
        return Ok(());
    }

    let period_ends_at = Period::of(at).ends_at();
    Err(Rejection::PlanTooSmall(PlanTooSmall { plan: to.name.clone(), excess, period_ends_at }))
}

/// Builds the unknown-plan error, listing the available plans.
pub(crate) fn unknown_plan(state: &State) -> Rejection {
    let offered = state.plans.all_offered();
    let names: Vec<&str> = offered.iter().map(|plan| plan.name.as_str()).collect();
    invalid("plan", format!("must be one of the available plans: {}", names.join(", ")))
}
