//! The token endpoint (RFC 6749, section 3.2).
//!
//! An agent requests a token for itself, exchanges one it received, or uses a person's consent. The
//! same policies apply as for `POST /v1/tokens`. While approval is pending, the agent polls as in
//! the device flow (RFC 8628, section 3.5).

use authrai_api_base::{
    app::App,
    extract::{Json, LOG_INDEX, body::receive},
    freshness::catch_up::catch_up_for_min_index,
    problem::{ApiResult, Code, Extension, OAuthError, Problem, denial, error},
};
use authrai_core::{
    Credential, GrantRejection, Rejection,
    approval::{Approval, ApprovalStatus},
    id::ApprovalId,
    policy::RuleRef,
    protected_resource::Exclusion,
    token::{Basis, GrantType, RequestRef, TokenRequest},
};
use authrai_node::actors::{CommandError, SignedToken, TokenOutcome};
use authrai_policy::Baseline;
use authrai_protocol::oauth::resource_key;
use axum::{
    extract::{Request as HttpRequest, State},
    http::HeaderValue,
    response::{IntoResponse, Response},
};
use serde::Serialize;

use super::{
    client_auth::AgentClient,
    error::{as_error, as_grant},
    grants::{PresentedGrant, claims_consent, consented},
    request::{Request, read_form},
    server::Server,
};
use crate::limits::APPROVAL_INTERVAL_S;

/// The type of every token that this endpoint issues (RFC 8693, section 3).
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

/// `POST …/oauth/token`
pub async fn issue(
    State(app): State<App>,
    server: Server,
    request: HttpRequest,
) -> ApiResult<Response> {
    let (parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    let request = Request::new(&app, &server, &parts, &form);
    catch_up_for_min_index(&app, request.client(), request.headers).await?;

    let grant = match PresentedGrant::read(&request).await {
        Err(problem) if !request.has_credentials() || claims_consent(&form) => return Err(problem),
        // Defer the error, so that the client's assertion is consumed even if its grant is invalid.
        grant => grant,
    };
    let client = match &grant {
        Ok(grant) => grant.authenticate(&request).await?,
        Err(_) => request.authenticate().await?,
    };

    let problem = match grant {
        Ok(grant) => match grant.token_request(&request, &client).await {
            Ok(token) => return respond(&request, &client, &grant, token).await,
            Err(problem) => problem,
        },
        Err(problem) => problem,
    };
    request.consume_assertion(client.agent.id, client.signed).await?;
    Err(problem)
}

/// Requests the token and builds the response.
async fn respond(
    request: &Request<'_>,
    client: &AgentClient,
    grant: &PresentedGrant<'_>,
    token: TokenRequest,
) -> ApiResult<Response> {
    let app = request.app;

    // Omit a workload credential: the token source already carries it, and consumes it if needed.
    let credential = client
        .credential
        .clone()
        .filter(|credential| !matches!(credential, Credential::Workload(_)));
    let context = request.context(token.agent, credential);

    let TokenRequest { agent, approval, .. } = token;
    let kind = token.source.grant;
    let is_delegated = token.source.basis != Basis::Own;
    let delegated = is_delegated.then(|| Box::new(token.clone()));
    let consent = match &token.source.basis {
        Basis::Grant(used) => Some((context.clone(), *used)),
        Basis::Own | Basis::Exchange(_) | Basis::Assertion(_) => None,
    };

    let result = app.requests.agents().request_token(context, token.into()).await;
    if let Some((context, used)) = consent
        && let Some(rejection) = grant_rejection(&result)
    {
        return Err(Box::pin(consented::reject_grant(request, context, used, rejection)).await);
    }
    let completed = result.map_err(|error| match error {
        CommandError::Rejected(Rejection::ProofRejected) if kind == GrantType::JwtBearer => {
            as_grant(error.into())
        }
        CommandError::Rejected(Rejection::ApprovalWrongStatus(ApprovalStatus::Pending)) => {
            still_pending(request, client, approval)
        }
        _ => error::with_approval_advice(error.into(), approval.is_some()),
    })?;

    match completed.value {
        TokenOutcome::Granted(issued) => {
            let refresh_token = match grant {
                PresentedGrant::Consented(consent) => {
                    Some(consent.refresh_token(request, client, completed.index).await?)
                }
                _ => None,
            };
            Ok(success(&issued, refresh_token, kind, completed.index))
        }
        TokenOutcome::Pending(approval) => Err(pending(&approval)),
        TokenOutcome::Denied(rule) => Err(match (delegated, rule) {
            (Some(token), _) => delegation_denied(&client.view(app).state, &token, rule),
            (None, None) => denial::not_granted(agent),
            (None, Some(_)) => denial::by_rule(&client.view(app).state, rule),
        }),
        TokenOutcome::Unevaluated(error) => Err(denial::by_evaluation_error(&error)),
        TokenOutcome::Throttled(by, error) => {
            Err(denial::by_throttle(&client.view(app).state, &by, error.as_deref()))
        }
        TokenOutcome::Unlisted(name) => Err(Code::POLICY_DENIED.problem(name.to_string())),
        TokenOutcome::NotAllowed(part) => {
            Err(Code::POLICY_DENIED.problem(denial::not_allowed(part)))
        }
    }
}

/// Returns why the core rejected the grant, if it did.
fn grant_rejection<T>(result: &Result<T, CommandError>) -> Option<GrantRejection> {
    match result {
        Err(CommandError::Rejected(Rejection::GrantRejected(why))) => Some(*why),
        Err(CommandError::Rejected(Rejection::PersonRejected(_))) => Some(GrantRejection::Ended),
        _ => None,
    }
}

/// Explains why an exchange or on-behalf-of request was denied.
fn delegation_denied(
    state: &authrai_core::State,
    token: &TokenRequest,
    rule: Option<RuleRef>,
) -> Problem {
    let Ok(parties) = token.parties(state) else { return error::policy_denied(rule) };
    let problem = denial::denied(state, token, &parties, rule);

    match Baseline::of(state, RequestRef::Token(token), &parties) {
        Baseline::Excluded(Exclusion::Unregistered) => as_error(problem, 400, "invalid_target"),
        // On `invalid_grant`, the host sends the person to the consent page, which explains how to
        // get access.
        Baseline::Excluded(_) if token.source.has_consent() => {
            as_error(problem, 400, "invalid_grant")
        }
        Baseline::Excluded(_)
        | Baseline::Environment(_)
        | Baseline::Covered
        | Baseline::NeedsRule
        | Baseline::NeedsRuleForTarget => problem,
    }
}

const PENDING_DETAIL: &str = "A person has to approve this request. Retry the same request.";

/// Returns the error for a retry whose approval is still undecided.
fn still_pending(request: &Request<'_>, client: &AgentClient, id: Option<ApprovalId>) -> Problem {
    let view = client.view(request.app);
    match id.and_then(|id| view.state.approvals.find(request.server.tenant, id)) {
        Some(approval) => pending(approval),
        None => Code::APPROVAL_PENDING.problem(PENDING_DETAIL),
    }
}

fn pending(approval: &Approval) -> Problem {
    let problem =
        as_error(Code::APPROVAL_PENDING.problem(PENDING_DETAIL), 400, "authorization_pending");
    let expires_in_s = approval.expires_at.saturating_sub(authrai_sys::clock::now_ms()) / 1000;

    problem.with(Extension::OAuth(OAuthError {
        error: "authorization_pending",
        approval: Some((
            approval.id.to_string(),
            approval.url.clone(),
            APPROVAL_INTERVAL_S,
            expires_in_s,
        )),
    }))
}

/// A successful response (RFC 6749, section 5.1; RFC 8693, section 2.2.1).
#[derive(Serialize)]
struct Success<'a> {
    #[serde(serialize_with = "authrai_api_types::token::serialize_token")]
    access_token: &'a str,
    token_type: &'static str,
    expires_in: u64,
    scope: String,
    token_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    refresh_token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    issued_token_type: Option<&'static str>,
    /// The resource, which the assertion may have selected
    /// (draft-ietf-oauth-identity-assertion-authz-grant).
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<&'a str>,
}

fn success(
    issued: &SignedToken,
    refresh_token: Option<String>,
    kind: GrantType,
    index: u64,
) -> Response {
    let SignedToken { token, details } = issued;
    let target = &*details.target_service;
    let body = Success {
        access_token: token,
        token_type: "Bearer",
        expires_in: details.expires_at.saturating_sub(details.issued_at),
        scope: details.scope.join(" "),
        token_id: details.id.to_string(),
        refresh_token,
        issued_token_type: (kind == GrantType::TokenExchange).then_some(ACCESS_TOKEN),
        resource: (kind == GrantType::JwtBearer && resource_key(target).is_some())
            .then_some(target),
    };

    ([(LOG_INDEX.clone(), HeaderValue::from(index))], Json(body)).into_response()
}
