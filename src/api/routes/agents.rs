//! Agents, the identities to which tokens are issued.

use std::sync::Arc;

use authrai_core::{Permission, State, agent, collections::Span, id::AgentId};
use axum::response::Response;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::api::{
    App,
    extract::{Answer, Caller, Id, Json, List, Page, Query, Reply, Written, perm},
    openapi::schema,
    wire::agent::{
        Agent, AgentRevoked, AgentWithSecret, CreateAgent, PatchAgent, TokensRevoked,
        failures::AgentAuthFailures, filter::AgentFilter,
    },
    wire::policy::warning::{PolicyWarning, UpdatedAgent},
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(create, list))
        .routes(routes!(get, update, revoke))
        .routes(routes!(auth_failures))
        .routes(routes!(rotate_key))
        .routes(routes!(revoke_tokens))
}

/// Create an agent
///
/// Creates an agent in the environment of the API key. Returns the agent with its secret key, with
/// which the agent can sign token requests. The secret key appears only in this response. If you
/// send your own `public_key`, there is no secret key.
///
/// Fails with 402 `plan_limit_reached` if the organisation's plan allows no more agents.
#[utoipa::path(
    post, path = "/v1/agents", tag = "Agents", operation_id = "createAgent",
    responses(
        (status = 201, description = "The new agent and its secret key.", body = AgentWithSecret),
    ),
    security(("api_key" = ["agents:write"])),
)]
async fn create(
    caller: Caller<perm::AgentsWrite>,
    Json(body): Json<CreateAgent>,
) -> Written<AgentWithSecret> {
    caller.check_unread_answers()?;
    let new = body.into_new(caller.tenant());
    let completed = caller.app.requests.agents().create(caller.idempotent_context(), new).await?;
    Ok(Reply::created(completed.map(AgentWithSecret::of)))
}

/// List agents
///
/// Returns the agents of the environment that match all filters, newest first. Without `status`,
/// the list includes revoked agents. The other filters examine 100,000 agents for each page; if there
/// are more, `searched` says so, and a page can be short or empty although more follow.
#[utoipa::path(
    get, path = "/v1/agents", tag = "Agents", operation_id = "listAgents",
    params(Page, AgentFilter),
    responses((status = 200, description = "A page of agents.", body = List<Agent>)),
    security(("api_key" = ["agents:read"])),
)]
async fn list(
    caller: Caller<perm::AgentsRead>,
    Query((filter, span)): Query<(agent::AgentConditions, Span<AgentId>)>,
) -> Answer<Response> {
    let tenant = caller.tenant();
    let make = move |state: &State| {
        List::of(&span, state.agents.search(tenant, &filter, span), |agent| {
            Agent::of(&agent, state)
        })
    };
    caller.list(make).await
}

/// List failed authentications
///
/// Returns the agents for which a client sent a wrong secret or signature in the last 24 hours. Anyone
/// can cause such failures, so they are not audit events: each node counts them in memory, for up to
/// 100 agents per environment, and loses its counts when it restarts.
#[utoipa::path(
    get, path = "/v1/auth-failures", tag = "Agents", operation_id = "listAgentAuthFailures",
    responses((status = 200, description = "The counts from all voters.", body = AgentAuthFailures)),
    security(("api_key" = ["agents:read"])),
)]
async fn auth_failures(caller: Caller<perm::AgentsRead>) -> Answer<Response> {
    let app = &caller.app;
    let report = app.wrong_secrets.report(&app.handle, caller.tenant()).await;
    let (view, reader) = (app.views.without_lease(), caller.reader());
    app.pages
        .render(caller.org(), move || AgentAuthFailures::new(&view.state, &reader, &report))
        .await
}

/// Get an agent
///
/// Returns the agent with this id, even if it is revoked. Fails with 404 `not_found` if the
/// environment has no such agent.
#[utoipa::path(
    get, path = "/v1/agents/{id}", tag = "Agents", operation_id = "getAgent",
    params(("id" = schema::AgentId, Path, description = "The agent's id.")),
    responses((status = 200, description = "The agent.", body = Agent)),
    security(("api_key" = ["agents:read"])),
)]
async fn get(caller: Caller<perm::AgentsRead>, Id(id): Id<AgentId>) -> Answer<Json<Agent>> {
    let agent = caller.find_agent(id).await?;
    Ok(Json(Agent::of(&agent, &caller.app.views.without_lease().state)))
}

/// Update an agent
///
/// Changes the fields that the request contains, and returns the updated agent. To pause the agent,
/// set `status` to `paused`. A paused agent gets no tokens, and its existing tokens are not valid
/// until you set `status` to `active`. If a new name, owner or other field takes the agent out of a
/// rule, the response has `warnings`.
///
/// Fails with 409 `agent_revoked` if the agent is revoked. To set `require_signature` to false, or to
/// change the `jwks` of an agent that must sign, the API key also needs the permission
/// `api_keys:write`.
#[utoipa::path(
    patch, path = "/v1/agents/{id}", tag = "Agents", operation_id = "updateAgent",
    params(("id" = schema::AgentId, Path, description = "The agent's id.")),
    responses((status = 200, description = "The updated agent.", body = UpdatedAgent)),
    security(("api_key" = ["agents:write"])),
)]
async fn update(
    caller: Caller<perm::AgentsWrite>,
    Id(id): Id<AgentId>,
    Json(body): Json<PatchAgent>,
) -> Written<UpdatedAgent> {
    caller.check_unread_answers()?;
    let old = caller.app.views.without_lease().state.agents.get(&id).cloned();
    let completed =
        caller.app.requests.agents().change(caller.context(), body.into_update(id)).await?;
    let warnings = match old.filter(|old| old.policy_digest() != completed.value.policy_digest()) {
        Some(old) => rules_left(&caller, old, Arc::clone(&completed.value)).await,
        None => Vec::new(),
    };
    let state = &caller.app.views.without_lease().state;
    Ok(Reply::ok(completed.map(|agent| UpdatedAgent { agent: Agent::of(&agent, state), warnings })))
}

/// Returns the warnings about an update, which has succeeded even if the node is too busy to find them.
async fn rules_left(
    caller: &Caller<perm::AgentsWrite>,
    old: Arc<agent::Agent>,
    new: Arc<agent::Agent>,
) -> Vec<PolicyWarning> {
    let view = caller.app.views.without_lease();
    let can_read = caller.permissions().contains(Permission::PoliciesRead);
    let find = move || {
        let describe = |warning: authrai_policy::Warning| {
            let policy = view.state.policies.get(&warning.at.policy).filter(|_| can_read);
            PolicyWarning::new(warning, policy.map(|it| it.name.as_str()))
        };
        authrai_policy::rules_left_by(&view.state, &old, &new).into_iter().map(describe).collect()
    };
    caller.app.pages.run(caller.org(), find).await.unwrap_or_default()
}

/// Rotate an agent's secret key
///
/// Replaces the secret key, and returns the new one only in this response. The agent can no longer
/// sign requests with the old key. Tokens that were already issued remain valid.
///
/// Fails with 409 `agent_revoked` if the agent is revoked. If `require_signature` is true, the API
/// key also needs the permission `api_keys:write`.
#[utoipa::path(
    post, path = "/v1/agents/{id}/rotate-key", tag = "Agents", operation_id = "rotateAgentKey",
    params(("id" = schema::AgentId, Path, description = "The agent's id.")),
    responses(
        (status = 200, description = "The agent and its new secret key.", body = AgentWithSecret),
    ),
    security(("api_key" = ["agents:write"])),
)]
async fn rotate_key(
    caller: Caller<perm::AgentsWrite>,
    Id(id): Id<AgentId>,
) -> Written<AgentWithSecret> {
    let (context, environment) = (caller.idempotent_context(), caller.tenant().environment);
    let completed = caller.app.requests.agents().rotate_key(context, id, environment).await?;
    Ok(Reply::ok(completed.map(AgentWithSecret::of)))
}

/// Revoke an agent's tokens
///
/// Revokes all active tokens of the agent, and ends its grants with their refresh tokens and codes.
/// Once this request has succeeded, every node rejects them. The agent can get new tokens with its own
/// credentials, or after a new consent.
#[utoipa::path(
    post, path = "/v1/agents/{id}/revoke-tokens", tag = "Agents",
    operation_id = "revokeAgentTokens",
    params(("id" = schema::AgentId, Path, description = "The agent's id.")),
    responses((status = 200, description = "The number of revoked tokens.", body = TokensRevoked)),
    security(("api_key" = ["agents:write"])),
)]
async fn revoke_tokens(
    caller: Caller<perm::AgentsWrite>,
    Id(id): Id<AgentId>,
) -> Written<TokensRevoked> {
    let completed =
        caller.app.requests.agents().change(caller.context(), agent::RevokeAgentTokens(id)).await?;
    Ok(Reply::ok(completed.map(Into::into)))
}

/// Revoke an agent
///
/// Permanently revokes the agent and all its active tokens. Once this request has succeeded, every
/// node rejects these tokens. A revoked agent cannot be updated or reactivated, but remains in the
/// list of agents for 40 days. That of an MCP host remains for good, and blocks the host until you
/// create an agent with its `client_metadata_url`. Revoking an agent twice succeeds.
#[utoipa::path(
    delete, path = "/v1/agents/{id}", tag = "Agents", operation_id = "revokeAgent",
    params(("id" = schema::AgentId, Path, description = "The agent's id.")),
    responses((status = 200, description = "The agent is revoked.", body = AgentRevoked)),
    security(("api_key" = ["agents:write"])),
)]
async fn revoke(caller: Caller<perm::AgentsWrite>, Id(id): Id<AgentId>) -> Written<AgentRevoked> {
    let completed =
        caller.app.requests.agents().change(caller.context(), agent::RevokeAgent(id)).await?;
    Ok(Reply::ok(completed.map(Into::into)))
}
