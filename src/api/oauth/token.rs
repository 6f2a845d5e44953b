//! The token endpoint (RFC 6749, section 3.2).
//!
//! An agent requests a token for itself, exchanges one it received, or uses a person's consent. The
//! same policies apply as for `POST /v1/tokens`. While approval is pending, the agent polls as in
//! the device flow (RFC 8628, section 3.5).

use authrai_core::{
    Credential, GrantRejection, Rejection,
    approval::{Approval, ApprovalStatus},
    policy::RuleRef,
    protected_resource::Exclusion,
    token::{Basis, GrantType, RequestRef, TokenRequest},
};
use authrai_http::{
    app::App,
    extract::{Json, LOG_INDEX, body::receive},
    freshness::catch_up::catch_up_for_min_index,
    problem::{ApiResult, Code, Extension, OAuthError, Problem, denial, error},
    schema,
};
use authrai_node::actors::{CommandError, SignedToken, TokenOutcome};
use authrai_policy::Baseline;
use authrai_protocol::oauth::resource_key;
use authrai_wire::token::details::shown;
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
    let (app, server) = (&app, &server);
    let (parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    let (headers, extensions) = (&parts.headers, &parts.extensions);
    let request = Request { app, server, headers, extensions, form: &form };
    catch_up_for_min_index(app, request.client(), headers).await?;
    let grant = match PresentedGrant::read(&request).await {
        Err(problem) if !request.has_credentials() || claims_consent(&form) => return Err(problem),
        // Defer the error, so that the client's assertion is consumed even if its grant is invalid.
        grant => grant,
    };
    let client = match &grant {
        Ok(grant) => grant.authenticate(&request).await?,
        Err(_) => request.authenticate().await?,
    };
    let read = async {
        let grant = grant?;
        grant.token_request(&request, &client).await.map(|token| (grant, token))
    };
    let (grant, token) = match read.await {
        Ok(read) => read,
        Err(problem) => {
            request.consume_assertion(client.agent.id, client.signed).await?;
            return Err(problem);
        }
    };
    answer(&request, &client, &grant, token).await
}

/// Requests the token and builds the response.
async fn answer(
    request @ &Request { app, server, .. }: &Request<'_>,
    client: &AgentClient,
    grant: &PresentedGrant<'_>,
    token: TokenRequest,
) -> ApiResult<Response> {
    // Omit a workload credential: the token source already carries it, and consumes it if needed.
    let credential = client.credential.clone().filter(|it| !matches!(it, Credential::Workload(_)));
    let context = request.context(token.agent, credential);
    let (agent, asked, kind) = (token.agent, token.approval, token.source.grant);
    let has_call = token.call.is_some();
    let is_delegated = token.source.basis != Basis::Own(());
    let delegated = is_delegated.then(|| Box::new(token.clone()));
    let consent = match &token.source.basis {
        Basis::Grant(used) => Some((context.clone(), *used)),
        Basis::Own(()) | Basis::Exchange(_) | Basis::Assertion(_) => None,
    };
    let answer = app.requests.agents().request_token(context, token.into()).await;
    if let (Some((context, used)), Some(why)) = (&consent, grant_refusal(&answer)) {
        return Err(Box::pin(consented::reject_grant(request, context.clone(), *used, why)).await);
    }
    let completed = match answer {
        Err(error @ CommandError::Refused(Rejection::ProofRejected(())))
            if kind == GrantType::JwtBearer =>
        {
            return Err(as_grant(error.into()));
        }
        Err(CommandError::Refused(Rejection::ApprovalWrongStatus(ApprovalStatus::Pending))) => {
            let view = client.view(app);
            let pending = asked.and_then(|id| view.state.approvals.find(server.tenant, id));
            return Err(
                pending.map_or_else(|| Code::APPROVAL_PENDING.problem(WAITS), |it| waits(it))
            );
        }
        // A guard passes this error to the model, which must not be told how to ask again.
        Err(error) if has_call => return Err(error.into()),
        answer => {
            answer.map_err(|error| error::with_approval_advice(error.into(), asked.is_some()))?
        }
    };
    match completed.value {
        TokenOutcome::Granted(issued) => {
            let refresh_token = match grant {
                PresentedGrant::Consented(it) => {
                    Some(it.refresh_token(request, client, completed.index).await?)
                }
                _ => None,
            };
            Ok(success(&issued, refresh_token, kind, completed.index))
        }
        TokenOutcome::Pending(approval) => Err(waits(&approval)),
        TokenOutcome::Denied(rule) => Err(match (delegated, rule) {
            (Some(token), _) => delegation_denied(&client.view(app).state, &token, rule),
            (None, None) => denial::not_granted(agent),
            (None, Some(_)) => denial::by_rule(&client.view(app).state, rule),
        }),
        TokenOutcome::Unevaluated(error) => Err(denial::by_evaluation_error(&error)),
        TokenOutcome::Throttled(by, error) => {
            Err(denial::by_throttle(&client.view(app).state, &by, error.as_deref()))
        }
        TokenOutcome::Unlisted(name) => {
            Err(Code::INVALID_AUTHORIZATION_DETAILS.problem(name.to_string()))
        }
        TokenOutcome::NotAllowed(part) => {
            Err(Code::POLICY_DENIED.problem(denial::not_allowed(part)))
        }
    }
}

/// Returns why the core rejected the grant, if it did.
fn grant_refusal<T>(response: &Result<T, CommandError>) -> Option<GrantRejection> {
    match response {
        Err(CommandError::Refused(Rejection::GrantRejected(why))) => Some(*why),
        Err(CommandError::Refused(Rejection::PersonRejected(_))) => Some(GrantRejection::Ended),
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
        // The host then sends the person to the consent page, which explains how to get access.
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

const WAITS: &str = "A person has to approve this request. Retry the same request.";

fn waits(approval: &Approval) -> Problem {
    let problem = as_error(Code::APPROVAL_PENDING.problem(WAITS), 400, "authorization_pending");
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
    /// RFC 9396, section 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    authorization_details: Option<schema::AuthorizationDetails>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    single_use: bool,
}

fn success(
    issued: &SignedToken,
    refresh_token: Option<String>,
    kind: GrantType,
    index: u64,
) -> Response {
    let SignedToken { token, details, call, single_use } = issued;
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
        authorization_details: call.as_deref().and_then(shown),
        single_use: *single_use,
    };
    ([(LOG_INDEX.clone(), HeaderValue::from(index))], Json(body)).into_response()
}
