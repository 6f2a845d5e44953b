//! Authenticates callers of introspection and revocation: API keys and agents.

use authrai_api_base::{
    app::App,
    auth::{Caller, permissions::Requires},
    freshness::catch_up::catch_up_for_min_index,
    problem::{ApiResult, Code},
};
use authrai_core::id::AgentId;
use authrai_node::actors::RequestContext;
use authrai_protocol::oauth::Form;
use axum::{
    extract::FromRequestParts,
    http::{header, request::Parts},
};

use super::{
    client_auth::{AgentClient, bearer_of_basic},
    error::{invalid_client, invalid_request},
    request::Request,
    server::Server,
};

/// The errors returned when the cluster has no room to record an assertion.
const QUOTAS: [Code; 2] = [Code::LIMIT_REACHED, Code::CLUSTER_FULL];

/// The caller of an introspection or revocation endpoint.
pub struct OAuthCaller {
    pub context: RequestContext,
    /// `None` for an API key.
    pub agent: Option<AgentId>,
}

/// Authenticates an API key with permission `P`, or an agent.
pub async fn authenticate<P: Requires>(
    app: &App,
    server: &Server,
    parts: &mut Parts,
    form: &Form,
) -> ApiResult<OAuthCaller> {
    if let Some(bearer) = bearer_of_basic(&parts.headers) {
        parts.headers.insert(header::AUTHORIZATION, bearer);
    }

    let request = Request::new(app, server, parts, form);
    if !request.has_bearer() {
        return authenticate_agent(&request).await;
    }

    request.check_single_auth_method()?;
    let caller = Caller::<P>::from_request_parts(parts, app).await?;
    if caller.tenant() != server.tenant {
        return Err(invalid_client("The API key belongs to another organization or environment."));
    }
    Ok(OAuthCaller { context: caller.context(), agent: None })
}

async fn authenticate_agent(request: &Request<'_>) -> ApiResult<OAuthCaller> {
    catch_up_for_min_index(request.app, request.client(), request.headers).await?;
    let client = request.authenticate().await?;
    if client.workload.as_ref().is_some_and(|workload| workload.has_single_use) {
        return Err(invalid_client(
            "This platform token is single-use and valid only for a token request. Use another \
             authentication method.",
        ));
    }

    consume_assertion(request, &client).await?;
    let id = client.agent.id;
    Ok(OAuthCaller { context: request.context(id, client.credential), agent: Some(id) })
}

/// Consumes the client's assertion.
pub async fn consume_assertion(request: &Request<'_>, client: &AgentClient) -> ApiResult<()> {
    match request.consume_assertion(client.agent.id, client.signed).await {
        // A quota must never block a revocation. The assertion then stays usable until it expires,
        // like that of any request that is rejected for lack of room.
        Err(problem) if request.limit_key().is_urgent && QUOTAS.contains(&problem.code) => Ok(()),
        result => result,
    }
}

/// Returns the form's `token` parameter.
pub fn token_in(form: &Form) -> ApiResult<&str> {
    form.get("token").ok_or_else(|| invalid_request("token is missing."))
}
