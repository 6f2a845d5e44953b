//! The route that reports budget usage.

use authrai_api_base::{
    auth::{Caller, perm},
    extract::Query,
    freshness::{catch_up::catch_up, serving::now_ms},
    objects::Reader,
    problem::ApiResult,
};
use authrai_api_types::{
    budget::{BudgetFilter, BudgetList},
    limits::BUDGETS_DEFAULT,
    resource::ResourceFilter,
};
use authrai_core::{Millis, State, id::ResourceId};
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
/// Filtering by `resource` excludes budgets that apply to all token requests.
#[utoipa::path(
    get, path = "/v1/budgets", tag = "Policies", operation_id = "listBudgets",
    params(BudgetFilter, ResourceFilter),
    responses((status = 200, description = "The budgets.", body = BudgetList)),
    security(("api_key" = ["policies:read"])),
)]
async fn list(
    caller: Caller<perm::PoliciesRead>,
    Query((filter, resource)): Query<(BudgetFilter, ResourceFilter)>,
) -> ApiResult<Response> {
    // Catch up first, because a lease does not guarantee that this node has seen spending through
    // other nodes.
    catch_up(&caller.app, caller.client()).await?;

    let view = caller.view();
    let reader = caller.reader();
    let at = now_ms(&caller.app, &view.state);
    let resource = resource.resolve(&view.state, &reader)?;
    let list = move || budgets(&view.state, &reader, &filter, resource, at).unwrap_or_default();
    caller.app.pages.render(caller.org(), list).await
}

/// Returns `None` if an ID in the filter matches no object.
fn budgets(
    state: &State,
    reader: &Reader,
    filter: &BudgetFilter,
    resource: Option<ResourceId>,
    at: Millis,
) -> Option<BudgetList> {
    let tenant = reader.tenant;
    let mut calls = Calls { tool: filter.tool.as_deref(), ..Calls::default() };
    if let Some(id) = filter.agent_id {
        calls.agent = Some(state.agents.get(&id).filter(|agent| agent.tenant == tenant)?);
    }
    if let Some(id) = filter.person_id {
        calls.person = Some(state.people.of(tenant.org, id)?);
    }
    if let Some(id) = resource {
        calls.resource = Some(state.resources.find(tenant, id)?);
    }

    let policies: Vec<_> = match filter.policy_id {
        Some(id) => vec![state.policies.find(tenant, id)?],
        None => state.policies.list(&tenant).filter(|policy| policy.is_active).collect(),
    };
    let policies = policies.into_iter().map(AsRef::as_ref);
    let limit = filter.limit.unwrap_or(BUDGETS_DEFAULT) as usize;
    Some(BudgetList::new(state, reader, policies, calls, limit, at))
}
