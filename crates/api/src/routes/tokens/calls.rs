//! Routes that decide tool calls. The caller's access token is their only credential.

use std::sync::Arc;

use authrai_api_base::{
    admission::purpose::Purpose,
    app::App,
    auth::access_token::{AccessToken, insufficient_scope, invalid_token},
    extract::{Id, Json, LOG_INDEX, PathId, body_limits::BodyLimit},
    freshness::{catch_up::catch_up, serving::now_ms},
    problem::{
        ApiResult, Code, Problem,
        denial::{call_message, hidden_tool, not_allowed},
        error::{STALE_APPROVAL, reviewer_message},
        unknown_resource,
    },
    request::client::Client,
    schema,
};
use authrai_api_types::{
    call::{CallBody, CallDecision, DecideCall, HeldCall, needed_scope},
    token::verdict::ValidToken,
};
use authrai_core::{
    Gate, Rejection, Since, State,
    approval::{Approval, ApprovalStatus},
    call::{Call, CallRequest},
    id::ApprovalId,
    token::{ANY_TARGET, DenialReason, Rejected, RequestRef},
    verify::{Valid, VerifyRequest, View},
};
use authrai_node::{
    actors::{CallOutcome, CommandError, ProposalResult},
    result_handle::ResultHandle,
};
use authrai_sys::mint;
use authrai_token::scope;
use axum::{
    extract::{self, FromRequestParts},
    http::{HeaderValue, request::Parts},
    response::{IntoResponse, Response},
};

use crate::endpoint::{Endpoint, Forwarding, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(
            routes!(decide),
            Endpoint::write(Urgency::Ordinary, Retry::Safe)
                .with_purpose(Purpose::Call)
                .with_forwarding(Forwarding::AsCall)
                .with_body_limit(BodyLimit::bytes(authrai_node::limits::CALL_BODY_MAX_BYTES)),
        )
        .route(routes!(get), Endpoint::READ.with_purpose(Purpose::Call))
}

/// An authenticated caller that has passed this node's capacity check. Because this is an
/// extractor, an overloaded node rejects calls before reading their bodies.
struct Admitted(AccessToken);

impl FromRequestParts<App> for Admitted {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let token = AccessToken::from_request_parts(parts, app).await?;
        app.requests.agents().check_room(token.tenant.org).await?;
        Ok(Self(token))
    }
}

/// Decide a call
///
/// Decides whether a tool may run. Send this just before you run it, with the caller's access token
/// in `Authorization: Bearer`, and run the tool only if the `decision` is `allowed`. The call rules
/// of the token's environment apply, and the call is charged to their budgets. Once a revocation
/// has been acknowledged, no further call is admitted.
///
/// A `pending` call has not run. Send it again once it is approved: one approval admits one call.
///
/// After a 503 or a lost response, the call may or may not have been admitted. Retry with the same
/// `attempt_id` within a minute, which charges nothing.
///
/// Fails with 401 `invalid_token` if the token is not valid for the resource, or is for `any`; with
/// 403 `insufficient_scope` if it lacks a scope; and with 409 `attempt_id_reused` if the
/// `attempt_id` belongs to another call. The resource must be registered, or the request fails with
/// 422 `unknown_resource`. A call that fails for its scope, its tool's name or its arguments is
/// recorded as denied.
#[utoipa::path(
    post, path = "/v1/calls", tag = "Calls", operation_id = "decideCall",
    request_body = DecideCall,
    responses((status = 200, description = "The decision.", body = CallDecision)),
    security(("access_token" = [])),
)]
async fn decide(
    extract::State(app): extract::State<App>,
    Admitted(token): Admitted,
    Json(body): Json<CallBody>,
) -> ApiResult<Response> {
    let view = token.view(&app);
    let context = token.context();
    let caller = token.caller;
    let call = CheckedCall::new(&view, token, body)?;

    let outcome = app.requests.agents().decide_call(context, caller, call.request()).await;
    let index = outcome.as_ref().ok().map(|completed| completed.index);
    let decision = call.decision(&app, outcome).await?;

    let mut response = Json(decision).into_response();
    if let Some(index) = index {
        response.headers_mut().insert(LOG_INDEX.clone(), HeaderValue::from(index));
    }
    Ok(response)
}

/// A call whose token meets its conditions.
pub(super) struct CheckedCall<'a> {
    token: AccessToken,
    state: &'a State,
    valid: Valid<'a>,
    request: Arc<CallRequest>,
    /// The response to a call that this node rejects, once it has been recorded.
    problem: Option<Problem>,
}

impl<'a> CheckedCall<'a> {
    /// Checks a call in a `view` that was loaded after `token` was verified.
    pub(super) fn new(view: &'a View, token: AccessToken, body: CallBody) -> ApiResult<Self> {
        let valid = token.recheck(view, &body.conditions())?;
        let (request, problem) = attempt_of(&view.state, &valid, body)?;
        if !Gate::RejectedCalls.is_open(view.state.version)
            && let Some(problem) = problem
        {
            return Err(problem);
        }
        Ok(Self { token, state: &view.state, valid, request: Arc::new(request), problem })
    }

    pub(super) fn request(&self) -> Arc<CallRequest> {
        Arc::clone(&self.request)
    }

    /// Converts the call's outcome in the log to a decision.
    pub(super) async fn decision(
        &self,
        app: &App,
        outcome: ProposalResult<CallOutcome>,
    ) -> ApiResult<CallDecision<'_>> {
        let Self { token, state, valid, request, problem } = self;
        let completed = match outcome {
            Ok(completed) => completed,
            Err(CommandError::Rejected(why)) => {
                return Box::pin(handle_rejection(app, token, request, why)).await;
            }
            Err(error) => return Err(error.into()),
        };

        if let Some(problem) = problem {
            return Err(problem.clone());
        }

        Ok(match completed.value {
            CallOutcome::Granted(admission) => {
                let handle = result_handle(app, token, admission.seq);
                CallDecision::allowed(admission.seq, handle, ValidToken::new(valid, state, None))
            }
            CallOutcome::Pending(approval) => CallDecision::pending(&approval),
            CallOutcome::Denied(rule) => {
                CallDecision::denied(call_message(&token.view(app).state, rule), rule)
            }
            CallOutcome::Unevaluated(error) => CallDecision::unevaluated(&error),
            CallOutcome::Throttled(by, error) => {
                CallDecision::throttled(&token.view(app).state, &by, error.as_deref())
            }
            CallOutcome::Unlisted(name) => CallDecision::denied(name.to_string(), None),
            CallOutcome::NotAllowed(part) => {
                let hidden =
                    hidden_tool(&token.view(app).state, token.tenant, RequestRef::Call(request));
                CallDecision::denied(hidden.unwrap_or_else(|| not_allowed(part)), None)
            }
        })
    }
}

fn result_handle(app: &App, token: &AccessToken, seq: u64) -> Option<String> {
    let state = &token.view(app).state;
    if !Gate::CallResults.is_open(state.version) {
        return None;
    }
    ResultHandle::issue(&app.key_file, state, token.tenant, seq, now_ms(app, state))
}

/// Builds the request for a call that the holder of `token` makes. If this node rejects the call,
/// the request only records it, and the response for the caller is returned too.
pub(crate) fn attempt_of(
    state: &State,
    token: &Valid<'_>,
    body: CallBody,
) -> ApiResult<(CallRequest, Option<Problem>)> {
    let target = &token.access.target_service;
    if target.as_str() == ANY_TARGET {
        return Err(invalid_token("it is for any resource, but a call needs a token for this one"));
    }
    unknown_resource::check(state, token.agent.tenant, target)?;

    let resource =
        state.resources.of(token.agent.tenant, target).filter(|resource| resource.tools.is_some());
    let tool = resource.and_then(|resource| resource.callable_tool(&body.call.tool));
    let is_unlisted = resource.is_some() && tool.is_none();
    let is_denied = is_unlisted || body.rejected.is_some();
    let scope = if is_denied && tool.is_none() && body.required_scope.is_empty() {
        Vec::new()
    } else {
        needed_scope(body.required_scope, tool.map(|tool| &tool.scope))
            .map_err(|rule| Problem::invalid_field("required_scope", rule))?
    };

    let is_covered = scope.iter().all(|needed| {
        token.access.scope.iter().any(|granted| scope::covers(granted, needed))
            || token.on_approval.contains(needed)
    });
    let mut rejected = body.rejected;
    let mut problem = body.invalid.map(|error| Problem::invalid_field(&error.field, error.message));
    if rejected.is_none() && !is_covered {
        rejected = Some(Rejected::TokenScope);
        problem = Some(insufficient_scope(&scope));
    }
    // The core denies such a tool by itself, also before version 2.
    if is_unlisted && is_covered && rejected == Some(Rejected::Tool) {
        rejected = None;
    }

    let request = CallRequest {
        bearer: token.token_id,
        agent: token.agent.id,
        target_service: target.clone(),
        scope,
        call: Arc::new(Call::new(body.call, mint::salt())),
        approval: body.approval,
        attempt: body.attempt,
        rejected: Since::new(rejected),
    };
    Ok((request, problem))
}

/// Turns the core's rejection into a decision if it concerns the call's approval, and records the
/// denial.
async fn handle_rejection<'a>(
    app: &App,
    token: &AccessToken,
    request: &CallRequest,
    why: Rejection,
) -> ApiResult<CallDecision<'a>> {
    let is_reviewers_denial = matches!(why, Rejection::ApprovalDenied(_));
    let is_closed_unused = is_reviewers_denial
        || matches!(why, Rejection::ApprovalWrongStatus(status) if status != ApprovalStatus::Consumed);
    let message = match why {
        Rejection::ApprovalWrongStatus(ApprovalStatus::Pending)
            if let Some(id) = request.approval =>
        {
            return Ok(CallDecision::pending(&*find(app, token, id).await?));
        }
        Rejection::CallerUnknown
        | Rejection::OrganizationSuspended
        | Rejection::AgentNotActive(_)
        | Rejection::AgentSuspended => {
            return Err(invalid_token("it was revoked or has expired"));
        }
        other => approval_denial(&other).ok_or(other)?,
    };

    let view = token.view(app);
    let mut request = request.clone();
    if is_reviewers_denial && request.approval.is_none() {
        request.approval = view.state.denied_approval_of(token.tenant, &request);
    }

    let is_retry = is_reviewers_denial
        || request.approval.is_some_and(|id| view.state.is_approval_of(&request, id));
    let is_counted_as_held =
        is_closed_unused && is_retry && Gate::ClosedApprovalRetries.is_open(view.state.version);
    let part = if is_counted_as_held { Rejected::ClosedApproval } else { Rejected::Approval };
    drop(view);

    let reason = DenialReason::NotAllowed(part);
    let agents = app.requests.agents();
    agents.record_rejection(token.context(), RequestRef::Call(&request), reason).await;
    Ok(CallDecision::denied(message, None))
}

/// Returns the message for the caller if the rejection concerns the call's approval.
pub(super) fn approval_denial(why: &Rejection) -> Option<String> {
    Some(match why {
        Rejection::ApprovalDenied(reason) => reviewer_message(reason.as_deref()),
        Rejection::ApprovalWrongStatus(ApprovalStatus::Consumed) => {
            "The approval for this call was already used.".to_owned()
        }
        Rejection::ApprovalWrongStatus(ApprovalStatus::Expired) => {
            "The approval for this call has expired.".to_owned()
        }
        Rejection::ApprovalWrongStatus(_) => STALE_APPROVAL.to_owned(),
        Rejection::ApprovalMismatch | Rejection::NotFound(ApprovalId::KIND) => {
            "There is no approval with this ID for this call and caller.".to_owned()
        }
        Rejection::Forbidden(_) => {
            "The caller cannot use this approval, because it is linked to a reviewer.".to_owned()
        }
        _ => return None,
    })
}

/// Get a held call
///
/// Returns a call that was held for approval, with the approval's status. Requires an access token
/// that could use the approval: one of the same caller, for the same resource. Fails with 404
/// `not_found` otherwise.
#[utoipa::path(
    get, path = "/v1/calls/{approval_id}", tag = "Calls", operation_id = "getHeldCall",
    params(("approval_id" = schema::ApprovalId, Path, description = "The approval's ID.")),
    responses((status = 200, description = "The call.", body = HeldCall)),
    security(("access_token" = [])),
)]
async fn get(
    extract::State(app): extract::State<App>,
    token: AccessToken,
    Id(id): Id<ApprovalId>,
) -> ApiResult<Json<HeldCall>> {
    let approval = find(&app, &token, id).await?;
    let at = now_ms(&app, &token.view(&app).state);
    let forecast = app.policies.forecast(&approval, at).await;

    let status = forecast.status(&token.view(&app).state, &approval, at);
    HeldCall::new(&approval, status).map(Json).ok_or_else(no_held_call)
}

/// Returns an approval that `token` could use. If the approval is not found, catches up and looks
/// again, because it may be newer than this node's view.
async fn find(app: &App, token: &AccessToken, id: ApprovalId) -> ApiResult<Arc<Approval>> {
    let look_up = || {
        let view = token.view(app);
        let conditions = VerifyRequest { skips_omitted: true, ..VerifyRequest::default() };
        let valid = token.recheck(&view, &conditions)?;
        ApiResult::Ok(view.state.approval_for(valid.token_id, id).cloned())
    };

    if let Some(approval) = look_up()? {
        return Ok(approval);
    }

    catch_up(app, Client::Calls(token.tenant.org)).await?;
    look_up()?.ok_or_else(no_held_call)
}

fn no_held_call() -> Problem {
    Code::NOT_FOUND.problem("This token's caller has no held call with this ID.")
}
