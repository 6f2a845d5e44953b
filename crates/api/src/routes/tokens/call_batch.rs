//! The route that decides several calls in one request.
//!
//! A batch mixes callers who do not trust each other, and they all wait for the same response, so
//! no call may delay the others. If a call would have to wait for anything other than the log, it
//! fails with `send_alone`.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use authrai_api_base::{
    admission::purpose::Purpose,
    app::App,
    auth::{Anyone, access_token::AccessToken},
    extract::{LOG_INDEX, body, body_limits::BodyLimit},
    freshness::serving::serve,
    limits::{BATCHED_CALL_MAX_BYTES, BODY_JSON, SHORT_BODY_JSON},
    problem::{ApiResult, Code, Problem, internal_error},
};
use authrai_api_types::{
    call::CallBody,
    call_batch::{BatchDecision, BatchDecisions, BatchedCall, DecideCallBatch},
};
use authrai_core::verify::View;
use authrai_node::actors::{CallBatch, CommandError, QueuedCall};
use axum::{
    extract::{Request, State},
    http::{Extensions, HeaderValue, request::Parts},
    response::Response,
};
use serde_json::value::RawValue;

use super::calls::{CheckedCall, approval_denial};
use crate::endpoint::{Endpoint, Forwarding, Retry, Routes, Urgency, routes};

/// How long a batch runs before it lets other requests use the thread.
const TIME_SLICE: Duration = Duration::from_micros(500);
/// The size of a typical result.
const RESULT_BYTES: usize = 512;

pub(crate) fn router() -> Routes {
    Routes::new().route(
        routes!(decide_batch),
        Endpoint::write(Urgency::Ordinary, Retry::Safe)
            .with_purpose(Purpose::Call)
            .with_forwarding(Forwarding::AsCallBatch)
            .with_body_limit(BodyLimit::bytes(authrai_api_base::limits::CALL_BATCH_MAX_BYTES)),
    )
}

/// Decide several calls
///
/// Decides up to 100 calls in one request, which costs a node much less than separate requests. Each
/// call has its own token, limits and result, so the request needs no `Authorization` header.
/// Returns one result per call, in the same order: its decision, or an `error`.
///
/// A call that would delay the others gets the error `send_alone`, and is not charged to any budget.
/// Send it to `POST /v1/calls` right away. This happens if it exceeds 16 KiB, if its rules are slow
/// or have just changed, or if the node does not know its token.
///
/// After any other 503 or a lost response, a call may or may not have been admitted. Retry with the
/// same `attempt_id` within a minute, which charges nothing.
#[utoipa::path(
    post, path = "/v1/calls/batch", tag = "Calls", operation_id = "decideCallBatch",
    request_body = DecideCallBatch,
    responses((status = 200, description = "The results, in order.", body = BatchDecisions)),
    security(()),
)]
async fn decide_batch(
    Anyone(client): Anyone,
    State(app): State<App>,
    request: Request,
) -> ApiResult<Response> {
    let (parts, stream) = request.into_parts();
    body::check_content_type(&parts.headers)?;
    let bytes = body::receive(&parts, stream).await?;
    let Some(items) = DecideCallBatch::split(&bytes) else {
        return Err(Box::pin(invalid_envelope(&parts, &bytes)).await);
    };
    serve(&app)?;
    app.budgets.check_unread_responses(client)?;

    let mut slice = TimeSlice::start();
    let mut authenticated = Vec::with_capacity(items.len());
    for item in items {
        slice.yield_if_over().await;
        authenticated.push(authenticate(&app, item, &parts.extensions));
    }
    if let Some(rates) = &app.address_rates
        && authenticated.iter().all(Result::is_err)
    {
        rates.check(client)?;
    }

    // Load the view after verifying the tokens, so that it contains all of them.
    let view = Arc::clone(&app.views.without_lease());
    let mut batch = CallBatch::with_capacity(app.requests.agents(), authenticated.len());
    let mut calls = Vec::with_capacity(authenticated.len());
    for item in authenticated {
        slice.yield_if_over().await;
        calls.push(item.and_then(|item| enqueue(&app, &parts.extensions, &view, &mut batch, item)));
    }
    batch.submit();

    respond(&app, calls).await
}

/// Returns the error for a body that could not be split into calls. It uses the ordinary body
/// parser, so that the error looks like those of other routes.
async fn invalid_envelope(parts: &Parts, bytes: &[u8]) -> Problem {
    let is_signed = false;
    match body::read::<DecideCallBatch>(parts, bytes.to_vec(), is_signed).await {
        Ok(_) => Problem::invalid_field("calls", "must be the only field"),
        Err(problem) => problem,
    }
}

/// An unparsed call with a valid token.
struct Authenticated {
    token: AccessToken,
    call: Box<RawValue>,
}

fn authenticate(app: &App, item: &RawValue, extensions: &Extensions) -> ApiResult<Authenticated> {
    let BatchedCall { token, call } = BatchedCall::parse(item)?;
    let token = AccessToken::try_verify(app, &token, extensions)?
        .ok_or_else(|| send_alone("its token is unknown to this node, or is about to expire"))?;
    Ok(Authenticated { token, call })
}

/// A call that waits for the log.
struct Enqueued<'a> {
    checked: CheckedCall<'a>,
    queued: QueuedCall,
}

/// Charges a call to its caller, and only then parses and evaluates it.
fn enqueue<'a>(
    app: &App,
    extensions: &Extensions,
    view: &'a View,
    batch: &mut CallBatch<'_>,
    Authenticated { token, call }: Authenticated,
) -> ApiResult<Enqueued<'a>> {
    let text = call.get().as_bytes();
    if text.len() > BATCHED_CALL_MAX_BYTES
        || authrai_json::values_at_most(text) > SHORT_BODY_JSON.values
    {
        return Err(send_alone("it is too large for a batch"));
    }

    let permit = batch
        .admit(token.tenant.org, token.caller)
        .ok_or_else(|| send_alone("its caller or this node has too many concurrent calls"))?;
    token.count(app, extensions)?;

    let context = token.context();
    let checked = CheckedCall::new(view, token, body::from_slice::<CallBody>(text, BODY_JSON)?)?;
    let queued = batch
        .push(permit, context, checked.request())
        .ok_or_else(|| send_alone("its rules are slow to evaluate, or are not compiled yet"))?;
    Ok(Enqueued { checked, queued })
}

/// Waits for each call's outcome, and renders a [`BatchDecisions`].
async fn respond(app: &App, calls: Vec<ApiResult<Enqueued<'_>>>) -> ApiResult<Response> {
    let mut text = Vec::with_capacity(calls.len() * RESULT_BYTES);
    let mut last_index = None;
    text.extend_from_slice(br#"{"results":["#);

    for (position, call) in calls.into_iter().enumerate() {
        if position > 0 {
            text.push(b',');
        }
        let Enqueued { checked, queued } = match call {
            Ok(call) => call,
            Err(problem) => {
                append(&mut text, &problem.into())?;
                continue;
            }
        };

        let decision = match queued.outcome().await {
            Some(Err(CommandError::Rejected(why))) if approval_denial(&why).is_some() => {
                Err(send_alone("its approval cannot be used, and recording that takes longer"))
            }
            Some(outcome) => {
                last_index = last_index.max(outcome.as_ref().ok().map(|completed| completed.index));
                checked.decision(app, outcome).await
            }
            None => Err(send_alone("its rules or its caller have just changed")),
        };
        append(&mut text, &decision.map_or_else(BatchDecision::from, BatchDecision::Decided))?;
    }
    text.extend_from_slice(b"]}");

    let mut response = body::json_response(text);
    if let Some(index) = last_index {
        response.headers_mut().insert(LOG_INDEX.clone(), HeaderValue::from(index));
    }
    Ok(response)
}

fn append(text: &mut Vec<u8>, result: &BatchDecision<'_>) -> ApiResult<()> {
    serde_json::to_writer(text, result).map_err(|_| internal_error())
}

fn send_alone(reason: &str) -> Problem {
    let detail = format!("The call was not decided, because {reason}. Send it to POST /v1/calls.");
    Problem { retry_after_s: None, ..Code::SEND_ALONE.problem(detail) }
}

/// Yields to the runtime after each [`TIME_SLICE`]. It measures elapsed time, because a call's size
/// says little about the cost of its rules.
struct TimeSlice {
    started: Instant,
}

impl TimeSlice {
    fn start() -> Self {
        Self { started: Instant::now() }
    }

    async fn yield_if_over(&mut self) {
        if self.started.elapsed() >= TIME_SLICE {
            tokio::task::yield_now().await;
            *self = Self::start();
        }
    }
}
