//! The route that reports budget usage.

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{PathId, Query},
    freshness::{catch_up::catch_up, serving::now_ms},
    objects::Reader,
    problem::{ApiResult, error::not_found},
};
use authrai_api_types::budget::{BudgetFilter, BudgetList};
use authrai_core::{
    Millis, State,
    id::{AgentId, PersonId, PolicyId, ResourceId},
};
use authrai_policy::Calls;
use axum::response::Response;

use crate::endpoint::{Endpoint, Routes, routes};

pub(crate) fn router() -> Routes {
    Routes::new().route(routes!(list), Endpoint::READ)
}

/// List budgets
///
/// Returns what each agent, person, owner or organization has spent of the budgets in active
/// policies, closest to the limit first. The filters ignore conditions, which depend on the call.
/// Fails with 404 `not_found` if a filter names an object that does not exist.
#[utoipa::path(
    get, path = "/v1/budgets", tag = "Policies", operation_id = "listBudgets",
    params(BudgetFilter),
    responses((status = 200, description = "The budgets.", body = BudgetList)),
    security(("api_key" = ["policies:read"])),
)]
async fn list(
    caller: Caller<perm::PoliciesRead>,
    Query(filter): Query<BudgetFilter>,
) -> ApiResult<Response> {
    // Catch up first, because a lease does not guarantee that this node has seen spending through
    // other nodes.
    catch_up(&caller.app, caller.client()).await?;

    let permit = caller.app.pages.permit(caller.org()).await?;
    let view = caller.view();
    let reader = caller.reader();
    let at = now_ms(&caller.app, &view.state);
    permit.render(move || budgets(&view.state, &reader, &filter, at)).await
}

fn budgets(
    state: &State,
    reader: &Reader,
    filter: &BudgetFilter,
    at: Millis,
) -> ApiResult<BudgetList> {
    let tenant = reader.tenant;
    let mut calls = Calls { tool: filter.tool.as_deref(), ..Calls::default() };
    if let Some(id) = filter.agent_id {
        let agent = state.agents.get(&id).filter(|agent| agent.tenant == tenant);
        calls.agent = Some(agent.ok_or_else(|| not_found(AgentId::KIND))?);
    }
    if let Some(id) = filter.person_id {
        calls.person =
            Some(state.people.of(tenant.org, id).ok_or_else(|| not_found(PersonId::KIND))?);
    }
    if let Some(key) = &filter.resource {
        let resource = match key.parse() {
            Ok(id) => state.resources.find(tenant, id),
            Err(_) => state.resources.at(tenant, key),
        };
        calls.resource = Some(resource.ok_or_else(|| not_found(ResourceId::KIND))?);
    }

    let policies: Vec<_> = match filter.policy_id {
        Some(id) => vec![state.policies.find(tenant, id).ok_or_else(|| not_found(PolicyId::KIND))?],
        None => state.policies.list(&tenant).filter(|policy| policy.is_active).collect(),
    };
    let policies = policies.into_iter().map(AsRef::as_ref);
    Ok(BudgetList::new(state, reader, policies, calls, filter.limit as usize, at))
}
