//! Routes for the organization's plan, limits and usage. Live and test keys see the same values,
//! but only a live key can change the plan.

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{Json, List, Page, PathId, Query, Reply, WriteResult},
    problem::{ApiResult, Problem},
};
use authrai_api_types::organization::billing::{Billing, ChangePlan, Plan};
use authrai_core::{collections::Span, id::OrgId};
use authrai_sys::clock;
use axum::response::Response;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(get), Endpoint::READ)
        .route(routes!(list_plans), Endpoint::READ)
        .route(routes!(change_plan), Endpoint::write(Urgency::Urgent, Retry::Safe))
}

/// Returns billing data for the caller's organization.
async fn billing<P>(caller: &Caller<P>) -> ApiResult<Billing> {
    caller
        .find(OrgId::KIND, |state| {
            Billing::of(state, caller.org(), clock::now_ms().max(state.clock))
        })
        .await
}

/// Get plan and usage
///
/// Returns the organization's plan, its limits, and the combined usage of both environments.
#[utoipa::path(
    get, path = "/v1/billing", tag = "Billing", operation_id = "getBilling",
    responses((status = 200, description = "Plan, limits and usage.", body = Billing)),
    security(("api_key" = ["billing:read"])),
)]
async fn get(caller: Caller<perm::BillingRead>) -> ApiResult<Json<Billing>> {
    billing(&caller).await.map(Json)
}

/// List plans
///
/// Returns the available plans, smallest first. `starting_after` takes a plan name. If that plan is
/// no longer offered, the list restarts from the beginning so that none is missed.
#[utoipa::path(
    get, path = "/v1/billing/plans", tag = "Billing", operation_id = "listPlans",
    params(Page),
    responses((status = 200, description = "A page of plans.", body = List<Plan>)),
    security(("api_key" = ["billing:read"])),
)]
async fn list_plans(
    caller: Caller<perm::BillingRead>,
    Query(span): Query<Span<String>>,
) -> ApiResult<Response> {
    caller
        .list(move |state| {
            let plans = state.plans.all_offered();
            let cursor = plans.iter().position(|plan| span.after.as_ref() == Some(&plan.name));
            let rest = plans.iter().skip(cursor.map_or(0, |index| index + 1));
            let page =
                span.cut(rest.map(|plan| (plan.name.clone(), plan)), Some(plans.len() as u64));
            List::of(&span, page, |plan| Plan::new(plan))
        })
        .await
}

/// Change the plan
///
/// Changes the organization's plan, effective immediately, and returns the new limits. Requires a
/// live API key.
///
/// Fails with 409 `plan_too_small` if current usage exceeds the new plan's limits, which `errors`
/// lists. Fails with 403 `plan_not_self_service` if only an operator can assign the plan.
#[utoipa::path(
    put, path = "/v1/billing/plan", tag = "Billing", operation_id = "changePlan",
    responses((status = 200, description = "Plan, limits and usage.", body = Billing)),
    security(("api_key" = ["billing:write"])),
)]
async fn change_plan(
    caller: Caller<perm::BillingWrite>,
    Json(ChangePlan { plan }): Json<ChangePlan>,
) -> WriteResult<Billing> {
    let completed =
        caller.propose(authrai_core::billing::ChangePlan { org: caller.org(), plan }).await?;
    let billing = billing(&caller).await.map_err(Problem::after_write)?;
    Ok(Reply::ok(completed.map(|_| billing)))
}
