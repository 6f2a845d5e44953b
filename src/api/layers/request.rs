//! The layer around all routes: it gives a request its id, limits its time, catches a panic, writes
//! the body of every error, sets the headers that every answer has, and counts the request.
//!
//! This module must not know any route.

use std::{
    panic::AssertUnwindSafe,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    body::HttpBody,
    extract::{MatchedPath, Request, State},
    http::{HeaderValue, header},
    middleware::Next,
    response::Response,
};
use futures_util::FutureExt;
use tracing::{Instrument, Span};

use super::{malformed, request_id::RequestId, trace};
use crate::{
    api::{
        admission::{
            auth_failures::FAILED,
            budget::{self, BodyCharge},
            purpose,
        },
        app::App,
        extract::{
            Client, auth::client_of, body::LargeBody, body_limits::BodyLimits, notes::Notes,
            unknown_parameters::Parameterless,
        },
        metrics,
        problem::{Code, Problem, error::shutting_down, error_format::ErrorFormat, internal_error},
        routes::session,
    },
    limits,
};

pub async fn layer(
    State((app, parameterless, body_limits)): State<(App, Parameterless, BodyLimits)>,
    mut request: Request,
    next: Next,
) -> Response {
    let started = Instant::now();
    let method = request.method().clone();
    let format = ErrorFormat::of(&request);
    let session = session::authorize(&app, &mut request);
    let id = RequestId::from_headers(request.headers());
    request.extensions_mut().insert(id.clone());
    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map_or("unmatched", MatchedPath::as_str);
    let trace = trace::of_request(&method, route, request.headers(), id.as_str());
    let path = request.uri().path();
    // The metadata of OAuth is public, and says itself how long caches keep it.
    let is_secret =
        path.starts_with("/v1/") || path.starts_with("/scim/") || path.contains("/oauth/");
    let can_have_caller = request.headers().contains_key(header::AUTHORIZATION)
        || request.headers().contains_key(header::COOKIE)
        || matches!(format, ErrorFormat::OAuth { .. });
    let notes = can_have_caller.then(Arc::<Notes>::default);
    if let Some(notes) = &notes {
        request.extensions_mut().insert(notes.clone());
    }

    let anonymous = Client::anonymous(request.extensions());
    // Held until the handler returns.
    let body_charge = charge_body(&app, &mut request);
    if let Some(limits) = body_limits.get(&method, route) {
        request.extensions_mut().insert(limits);
    }
    let work = async {
        session?;
        malformed::check(&request)?;
        parameterless.check(&request)?;
        let request = parameterless.check_body(request).await?;
        within_time(&app, request, next).await
    };
    let span = span(&id);
    let work = AssertUnwindSafe(work).catch_unwind().instrument(trace.clone());
    let response = work.instrument(span.clone()).await.unwrap_or_else(|_| {
        span.in_scope(|| tracing::error!("a handler panicked"));
        Err(internal_error())
    });
    let response = format.finish(response, id.as_str());
    let client = notes.as_ref().and_then(|notes| notes.client.get().copied());
    let client = client.unwrap_or(anonymous);
    let response = budget::charged(&app.budgets, client, &method, response);
    let mut response = response.unwrap_or_else(|problem| format.finish(problem, id.as_str()));
    drop(body_charge);

    id.write_to(response.headers_mut());
    if is_secret {
        // Answers contain verdicts and secrets, which no cache must keep, unless a route says otherwise.
        let no_store = HeaderValue::from_static("no-store");
        response.headers_mut().entry(header::CACHE_CONTROL).or_insert(no_store);
    }
    if let Some(rate) = notes.as_ref().and_then(|notes| notes.rate.get()) {
        rate.write_to(response.headers_mut());
    }
    if anonymous.is_node() && notes.is_some_and(|notes| notes.failure.get().is_some()) {
        response.headers_mut().insert(FAILED.clone(), HeaderValue::from_static("1"));
    }
    let (status, took) = (response.status(), started.elapsed());
    metrics::request(&method, route, status, took);
    trace::answered(&trace, status);
    // A node logs once why it is not ready, and a load balancer asks all the time.
    let is_news = status.is_server_error() && !route.starts_with("/readyz");
    span.in_scope(|| match is_news {
        true => tracing::warn!(%method, route, %status, ?took, "request"),
        false => tracing::debug!(%method, route, %status, ?took, "request"),
    });
    response
}

/// Returns the span whose fields every log line about a request has. Its level is `ERROR`, so that
/// it exists whatever the node logs.
fn span(id: &RequestId) -> Span {
    tracing::error_span!("request", request_id = id.as_str())
}

/// Charges the body to its client if it can be large. The memory counts until the request and the
/// result are both dropped.
pub fn charge_body(app: &App, request: &mut Request) -> Option<BodyCharge> {
    let most = request.body().size_hint().upper().unwrap_or(u64::MAX);
    if most <= limits::connections::UNCOUNTED_MAX_BYTES as u64 {
        return None;
    }
    let client = client_of(app, request.headers(), request.extensions());
    let charge = BodyCharge::new(&app.budgets, client);
    let large = LargeBody { charge: charge.clone(), work: app.long_work.clone(), client };
    request.extensions_mut().insert(large);
    Some(charge)
}

async fn within_time(app: &App, request: Request, next: Next) -> Result<Response, Problem> {
    let is_safe = request.method().is_safe();
    let limit = Duration::from_secs(limits::REQUEST_TIMEOUT_S);
    let answer = async { Ok(next.run(purpose::mark(request).await?).await) };
    let answered = tokio::time::timeout(limit, answer);
    unless_aborted(app, is_safe, answered).await?.map_err(|_| {
        Code::TIMED_OUT.problem(format!(
            "The request did not finish within {} seconds, and this node no longer waits for it. A \
             write can still take effect: read the resource before you try again.",
            limits::REQUEST_TIMEOUT_S
        ))
    })?
}

/// Returns the result of `work`, unless a stopping node no longer waits for it.
pub async fn unless_aborted<T>(
    app: &App,
    is_safe: bool,
    work: impl Future<Output = T>,
) -> Result<T, Problem> {
    tokio::select! {
        biased;
        done = work => Ok(done),
        () = app.aborting.cancelled() => Err(match is_safe {
            true => shutting_down(),
            false => Code::OUTCOME_UNKNOWN.problem(
                "This node is stopping and cannot reach the others. A write can still take effect: \
                 read the resource from another node before you try again.",
            ),
        }),
    }
}
