//! Token revocation (RFC 7009): an access token with its descendants, or a refresh token with its
//! grant.
//!
//! An API key can revoke any token in its tenant, and an agent can revoke its own tokens. A host or
//! public client holds no credential for its agent, and may share that agent with other clients. It
//! can therefore revoke only tokens from its own grants, by presenting them. The response is not
//! sent until every node has stopped reporting the token as valid.

use std::sync::Arc;

use authrai_api_base::{
    app::App,
    auth::perm,
    extract::{LOG_INDEX, body::receive},
    freshness::{
        barrier::await_all_nodes,
        catch_up::{catch_up, catch_up_with_secret},
        serving::{now_s, serve},
    },
    problem::ApiResult,
};
use authrai_api_types::token::revocation::TokenName;
use authrai_core::{
    Rejection,
    grant::{Grant, RevokeRefreshToken},
    id::AgentId,
    token::{RevokeToken, TokenFingerprint, TokenRef},
};
use authrai_node::actors::{CommandError, ProposalResult, RequestContext};
use authrai_protocol::oauth::{
    clients::REGISTERED_PREFIX,
    grant_secrets::{Binding, GrantSecret},
};
use axum::{
    extract::{Request as HttpRequest, State},
    http::{HeaderValue, StatusCode},
    response::{IntoResponse, Response},
};

use super::{
    error::invalid_grant,
    request::{Request, read_form},
    server::Server,
};
use crate::oauth::caller::{authenticate, consume_assertion, token_in};

/// What the presented token refers to.
enum Revoked {
    Grant(RevokeRefreshToken),
    Token(TokenRef),
}

/// `POST …/oauth/revoke`
pub async fn revoke(
    State(app): State<App>,
    server: Server,
    request: HttpRequest,
) -> ApiResult<Response> {
    let (mut parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    let request = Request::new(&app, &server, &parts, &form);
    if knows_only_grants(&request) {
        return Box::pin(revoke_own(&request)).await;
    }

    let caller = authenticate::<perm::TokensRevoke>(&app, &server, &mut parts, &form).await?;
    let name = TokenName::Text(token_in(&form)?.to_owned());
    let revoked = match name.grant_secret() {
        Some(secret) => Revoked::Grant(RevokeRefreshToken(secret.grant, secret.hash())),
        None => Revoked::Token(name.resolve(&app.views.without_lease().state)),
    };
    propose(&app, caller.context, revoked).await
}

/// Returns whether the request's client can be authenticated only through a grant.
fn knows_only_grants(request: &Request<'_>) -> bool {
    if request.has_bearer() {
        return false;
    }

    let Some(id) = request.client_id() else { return false };
    let Ok(agent) = id.parse::<AgentId>() else {
        return [REGISTERED_PREFIX, "https://", "http://"]
            .iter()
            .any(|start| id.starts_with(start));
    };

    let agent = request.app.views.without_lease().state.agents.get(&agent).cloned();
    !request.has_proof()
        && agent.is_some_and(|agent| {
            agent.tenant == request.server.tenant && agent.client.public_client
        })
}

/// Revokes a token from one of the client's grants. An unrecognized token causes no write.
async fn revoke_own(request: &Request<'_>) -> ApiResult<Response> {
    let app = request.app;
    let tenant = request.server.tenant;
    let text = token_in(request.form)?;

    serve(app)?;
    if matches!(find_own(request, text), Ok(Found::Valid(..))) {
        catch_up_with_secret(app, request.client(), tenant.org).await?;
    } else {
        catch_up(app, request.client()).await?;
    }

    match find_own(request, text)? {
        Found::Nothing => {}
        Found::Ended => await_all_nodes(app, tenant.org).await?,
        Found::Valid(revoked, grant) => {
            let client = request.authenticate_for(&grant).await?;
            consume_assertion(request, &client).await?;
            return propose(app, request.context(client.agent.id, client.credential), revoked)
                .await;
        }
    }
    Ok(StatusCode::OK.into_response())
}

/// The result of looking up a grant's token.
enum Found {
    Nothing,
    /// The token is no longer valid, perhaps revoked by an earlier attempt whose response was lost.
    Ended,
    Valid(Revoked, Arc<Grant>),
}

impl Found {
    /// Returns `Valid` if the token's grant is still live, and otherwise `Ended`.
    fn if_live(state: &authrai_core::State, grant: Option<&Arc<Grant>>, revoked: Revoked) -> Self {
        match grant {
            Some(grant) if state.is_live(grant, state.clock) => {
                Self::Valid(revoked, Arc::clone(grant))
            }
            Some(_) | None => Self::Ended,
        }
    }
}

/// Looks up a refresh token, or an access token that was issued under a grant.
///
/// # Errors
///
/// If the token is valid but belongs to no grant.
fn find_own(request: &Request<'_>, text: &str) -> ApiResult<Found> {
    let app = request.app;
    let tenant = request.server.tenant;
    let state = &app.views.without_lease().state;

    if let Some(secret) = GrantSecret::parse(text) {
        let id = secret.grant;
        let hash = secret.hash();
        let binding = Binding::to_issuer(&request.server.issuer);
        return Ok(match state.grants.find(tenant, id) {
            // Without its verifier, a code proves nothing about the caller.
            _ if secret.is_code() => Found::Nothing,
            Some(grant) if grant.has_secret(hash) => {
                Found::if_live(state, Some(grant), Revoked::Grant(RevokeRefreshToken(id, hash)))
            }
            None if secret.has_valid_mac(&app.key_file, binding) => Found::Ended,
            Some(_) | None => Found::Nothing,
        });
    }

    let fingerprint = TokenFingerprint::of(text);
    let Some(token) = state.tokens.find(&fingerprint) else { return Ok(Found::Nothing) };
    if state.agents.tenant_of(token.live.agent) != Some(tenant) {
        return Ok(Found::Nothing);
    }
    if state.token(tenant, token.live.id).is_none_or(|token| token.expires_at <= now_s(app, state))
    {
        return Ok(Found::Ended);
    }

    let Some(grant) = token.delegation_chain().grant() else {
        return Err(invalid_grant("The token belongs to another client and was not revoked."));
    };
    let revoked = Revoked::Token(TokenRef::Text(fingerprint));
    Ok(Found::if_live(state, state.grants.find(tenant, grant), revoked))
}

async fn propose(app: &App, context: RequestContext, revoked: Revoked) -> ApiResult<Response> {
    match revoked {
        Revoked::Grant(revoke) => respond(app.requests.propose(context, revoke).await),
        Revoked::Token(token) => respond(app.requests.propose(context, RevokeToken(token)).await),
    }
}

fn respond<T>(result: ProposalResult<T>) -> ApiResult<Response> {
    match result {
        Ok(completed) => {
            Ok([(LOG_INDEX.clone(), HeaderValue::from(completed.index))].into_response())
        }
        // The token is already invalid or never existed (RFC 7009, section 2.2).
        Err(CommandError::Rejected(Rejection::NotFound(_))) => Ok(StatusCode::OK.into_response()),
        Err(error) => Err(error.into()),
    }
}
