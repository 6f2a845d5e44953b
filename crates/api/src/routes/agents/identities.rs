//! Routes for identities, which map a platform's workloads to an agent.

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{Id, Ids, Json, List, Page, PathId, Query, Reply, WriteResult},
    problem::{ApiResult, Code},
    schema,
};
use authrai_api_types::{
    Deleted,
    trust::identity::{AddIdentity, AgentIdentity},
};
use authrai_core::{
    collections::Span,
    id::{AgentId, IdentityId, TrustedIssuerId},
    trust::{self, RemoveIdentity},
};
use authrai_protocol::oauth::IssuerTenancy;
use authrai_sys::mint;
use axum::response::Response;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(add), Endpoint::write(Urgency::Ordinary, Retry::WithKey))
        .route(routes!(list), Endpoint::READ)
        .route(routes!(remove), Endpoint::write(Urgency::Urgent, Retry::Safe))
}

/// Add an identity to an agent
///
/// Lets a workload get tokens as the agent, without a secret, by presenting a token from the
/// trusted issuer that has these claims.
///
/// Fails with 422 `identity_too_wide` if other owners' workloads could match, or with 409
/// `agent_revoked` if the agent is revoked.
#[utoipa::path(
    post, path = "/v1/agents/{id}/identities", tag = "Agents", operation_id = "addAgentIdentity",
    responses((status = 201, description = "The new identity.", body = AgentIdentity)),
    security(("api_key" = ["agents:write"])),
)]
async fn add(
    caller: Caller<perm::AgentsWrite>,
    Id(agent): Id<AgentId>,
    Json(body): Json<AddIdentity>,
) -> WriteResult<AgentIdentity> {
    caller.check_unread_responses()?;

    let AddIdentity { trusted_issuer_id: issuer, claims } = body;
    let tenant = caller.tenant();
    let trusted = caller
        .find(TrustedIssuerId::KIND, |state| state.trusted_issuers.find(tenant, issuer).cloned())
        .await?;
    IssuerTenancy::of(&trusted.issuer, trusted.dedicated)
        .check_specificity(&claims)
        .map_err(|why| Code::IDENTITY_TOO_WIDE.problem(format!("{why}.")))?;

    let id = IdentityId::from_ulid(mint::ulid());
    let completed = caller.propose_once(trust::AddIdentity { id, agent, issuer, claims }).await?;
    Ok(Reply::created(completed.map(|identity| identity.as_ref().into())))
}

/// List an agent's identities
///
/// Returns the agent's identities, newest first.
#[utoipa::path(
    get, path = "/v1/agents/{id}/identities", tag = "Agents", operation_id = "listAgentIdentities",
    params(Page),
    responses((status = 200, description = "A page of identities.", body = List<AgentIdentity>)),
    security(("api_key" = ["agents:read"])),
)]
async fn list(
    caller: Caller<perm::AgentsRead>,
    Query(span): Query<Span<IdentityId>>,
    Id(agent): Id<AgentId>,
) -> ApiResult<Response> {
    caller.find_agent(agent).await?;
    caller
        .page::<AgentIdentity, _, _>(span, move |state| state.identities.page(&[agent], span))
        .await
}

/// Remove an identity from an agent
///
/// Matching workloads can no longer get tokens as the agent. Tokens they already have remain valid.
#[utoipa::path(
    delete, path = "/v1/agents/{id}/identities/{identity_id}", tag = "Agents",
    operation_id = "removeAgentIdentity",
    params(("identity_id" = schema::IdentityId, Path, description = "The identity's ID.")),
    responses((status = 200, description = "The identity was removed.", body = Deleted)),
    security(("api_key" = ["agents:write"])),
)]
async fn remove(
    caller: Caller<perm::AgentsWrite>,
    Ids(agent, id): Ids<AgentId, IdentityId>,
) -> WriteResult<Deleted> {
    Ok(Deleted::reply(caller.propose(RemoveIdentity { agent, id }).await?, id))
}
