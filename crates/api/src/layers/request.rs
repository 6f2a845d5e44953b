//! The outermost middleware. It assigns a request ID, applies the timeout, catches panics, renders
//! error bodies, sets common headers and records metrics.
//!
//! The router is wrapped by [`wrap`], and the fast path calls [`around`].

use std::{
    convert::Infallible,
    panic::AssertUnwindSafe,
    pin::{Pin, pin},
    sync::Arc,
    task::Poll,
    time::{Duration, Instant},
};

use authrai_api_base::{
    admission::{
        auth_failures::FAILED,
        budget::{self, BodyCharge},
        notes::Notes,
        purpose,
    },
    app::App,
    auth::caller::client_of,
    extract::{body::LargeBody, unknown_parameters},
    limits, metrics,
    problem::{Code, Problem, error::shutting_down, internal_error},
    request::{
        client::{Client, Share},
        malformed,
        request_id::RequestId,
    },
};
use authrai_sys::log_limit::log_limited;
use axum::{
    Router,
    body::HttpBody,
    extract::{MatchedPath, Request},
    http::{HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
    routing::Route,
};
use futures_util::{FutureExt, pending, poll};
use tower::{Service, layer::layer_fn, service_fn};
use tracing::{Instrument, Level, Span};

use super::trace;
use crate::{
    endpoint::{Endpoint, Endpoints},
    layers::error_format::ErrorFormat,
    routes::people::session,
};

/// Adds the middleware to every route.
///
/// `axum::middleware::from_fn` would clone and box the route several more times per request, which
/// measurably slows down issuing.
pub fn wrap(routes: Router<App>, app: App, endpoints: Arc<Endpoints>) -> Router<App> {
    routes.layer(layer_fn(move |route: Route| {
        let shared = Arc::new((app.clone(), Arc::clone(&endpoints), route));
        service_fn(move |request| {
            let shared = Arc::clone(&shared);
            async move {
                let (app, endpoints, route) = &*shared;
                Ok::<_, Infallible>(handle(app, endpoints, route, request).await)
            }
        })
    }))
}

/// Runs [`around`] plus the steps that only some requests need.
async fn handle(app: &App, endpoints: &Endpoints, next: &Route, mut request: Request) -> Response {
    let session = session::authorize(app, &mut request);
    let id = RequestId::from_headers(request.headers());
    request.extensions_mut().insert(id.clone());

    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map_or("unmatched", MatchedPath::as_str);
    let endpoint = endpoints.get(request.method(), route).unwrap_or(&Endpoint::READ);
    endpoint.body_limit.attach(request.extensions_mut());

    let trace = trace::of_request(request.method(), route, request.headers(), id.as_str());
    let trace_span = trace.clone();
    let log_span = span(&id);
    let response = around(app, route, endpoint.share, id, request, |mut request| {
        let work = async {
            session?;
            unknown_parameters::check(&mut request, endpoint.takes_query, endpoint.takes_body)
                .await?;
            purpose::mark(&mut request, endpoint.urgency, endpoint.purpose).await?;
            let Ok(response) = next.clone().call(request).await;
            Ok::<_, Problem>(response)
        };
        work.map(IntoResponse::into_response).instrument(trace_span).instrument(log_span)
    })
    .await;

    trace::record_status(&trace, response.status());
    response
}

/// Wraps `handle` in the steps common to all requests. `route` is the path pattern.
pub async fn around<F: Future<Output = Response>>(
    app: &App,
    route: &str,
    share: Share,
    id: RequestId,
    mut request: Request,
    handle: impl FnOnce(Request) -> F,
) -> Response {
    let started = Instant::now();
    let method = request.method().clone();
    let format = ErrorFormat::of(&request);
    let is_secret = may_hold_secrets(request.uri().path());
    let notes = attach_notes(&mut request, format);
    let anonymous = Client::anonymous(request.extensions());

    // Held until the handler returns.
    let body_charge = charge_body(app, share, &mut request);
    let response = match malformed::check(&request) {
        Ok(()) => {
            let work = pin!(AssertUnwindSafe(handle(request)).catch_unwind());
            run_with_timeout(app, method.is_safe(), work)
                .await
                .and_then(|output| output.map_err(|_| report_panic(route, &id)))
        }
        Err(problem) => Err(problem),
    };

    let response = response.into_response();
    let mut cause = server_problem(&response);
    let response = format.finish(response, id.as_str());
    let client = notes.as_ref().and_then(|notes| notes.client.get().copied());
    let client = client.map_or(anonymous, |client| client.in_share(share));
    let response = budget::charged(&app.budgets, client, &method, response);
    let mut response = response.unwrap_or_else(|problem| {
        cause = Some(problem.clone());
        format.finish(problem, id.as_str())
    });
    drop(body_charge);

    record(&method, route, &id, response.status(), started.elapsed());
    // Skip readiness probes: load balancers poll constantly, and the node has already logged why it
    // is not ready.
    if response.status().is_server_error() && !route.starts_with("/readyz") {
        log_failure(app, route, &id, response.status(), cause);
    }

    let headers = response.headers_mut();
    id.write_to(headers);
    if is_secret {
        // Responses contain verdicts and secrets, so forbid caching unless the route opts in.
        headers
            .entry(header::CACHE_CONTROL)
            .or_insert(const { HeaderValue::from_static("no-store") });
    }
    if let Some(rate) = notes.as_ref().and_then(|notes| notes.rate.get()) {
        rate.write_to(headers);
    }
    if anonymous.is_node() && notes.is_some_and(|notes| notes.failure.get().is_some()) {
        headers.insert(FAILED.clone(), HeaderValue::from_static("1"));
    }
    response
}

/// Whether responses from `path` may contain secrets. OAuth metadata is public, and sets its own
/// cache lifetime.
fn may_hold_secrets(path: &str) -> bool {
    path.starts_with("/v1/") || path.starts_with("/scim/") || path.contains("/oauth/")
}

/// Adds `Notes` to the request's extensions if the request may carry credentials.
fn attach_notes(request: &mut Request, format: ErrorFormat) -> Option<Arc<Notes>> {
    let can_have_caller = request.headers().contains_key(header::AUTHORIZATION)
        || request.headers().contains_key(header::COOKIE)
        || matches!(format, ErrorFormat::OAuth { .. });
    if !can_have_caller {
        return None;
    }

    let notes = Arc::<Notes>::default();
    request.extensions_mut().insert(notes.clone());
    Some(notes)
}

fn report_panic(route: &str, id: &RequestId) -> Problem {
    span(id).in_scope(|| log_limited!(error, route, "a handler panicked", route));
    internal_error()
}

/// Counts a request and logs it at `debug` level.
fn record(method: &Method, route: &str, id: &RequestId, status: StatusCode, took: Duration) {
    metrics::request(method, route, status, took);
    if tracing::event_enabled!(Level::DEBUG) {
        span(id).in_scope(|| tracing::debug!(%method, route, %status, ?took, "request"));
    }
}

/// Returns the problem in a 5xx response whose body is not yet rendered.
fn server_problem(response: &Response) -> Option<Problem> {
    if !response.status().is_server_error() {
        return None;
    }
    response.extensions().get().cloned()
}

/// Logs a 5xx response with its cause. `problem` is `None` for HTML pages and for responses
/// forwarded from a voter.
fn log_failure(
    app: &App,
    route: &str,
    id: &RequestId,
    status: StatusCode,
    problem: Option<Problem>,
) {
    let (code, title, cause) = match problem {
        Some(Problem { code, detail, .. }) => (Some(code.name), code.title, detail),
        None => (None, "A request failed", format!("{status} from {route}").into()),
    };
    let _request = span(id).entered();
    log_limited!(
        warn, &cause, title, route, %status, code, cause = &*cause,
        not_ready = app.handle.not_ready().map(tracing::field::display)
    );
}

/// Returns the span that adds request fields to every log line. Its level is `ERROR` so that no log
/// filter disables it.
fn span(id: &RequestId) -> Span {
    tracing::error_span!("request", request_id = id.as_str())
}

/// Charges a potentially large body to its client. The charge lasts until both the request and the
/// return value are dropped.
pub fn charge_body(app: &App, share: Share, request: &mut Request) -> Option<BodyCharge> {
    let max_bytes = request.body().size_hint().upper().unwrap_or(u64::MAX);
    if max_bytes <= limits::UNCOUNTED_MAX_BYTES as u64 {
        return None;
    }

    let client = client_of(app, request.headers(), request.extensions()).in_share(share);
    let charge = BodyCharge::new(&app.budgets, client);
    let large = LargeBody { charge: charge.clone(), work: app.input_queue.clone(), client };
    request.extensions_mut().insert(large);
    Some(charge)
}

async fn run_with_timeout<F: Future>(
    app: &App,
    is_safe: bool,
    mut work: Pin<&mut F>,
) -> Result<F::Output, Problem> {
    // Most verifications finish on the first poll. Avoid starting a timeout for them, because all
    // threads share the runtime's timer.
    if let Poll::Ready(output) = poll!(work.as_mut()) {
        return Ok(output);
    }

    // Polling again before the task is woken would cut short the handler's deliberate yield.
    let rest = async {
        pending!();
        work.await
    };
    let with_timeout =
        tokio::time::timeout(Duration::from_secs(authrai_node::limits::REQUEST_TIMEOUT_S), rest);
    Box::pin(unless_aborted(app, is_safe, with_timeout)).await?.map_err(|_| {
        Code::TIMED_OUT.problem(format!(
            "The request timed out after {} seconds. A write may still take effect, so read the \
             resource before you retry.",
            authrai_node::limits::REQUEST_TIMEOUT_S
        ))
    })
}

/// Awaits `work`, unless shutdown aborts it first.
pub async fn unless_aborted<T>(
    app: &App,
    is_safe: bool,
    work: impl Future<Output = T>,
) -> Result<T, Problem> {
    tokio::select! {
        biased;
        output = work => Ok(output),
        () = app.aborting.cancelled() => Err(shutdown_error(is_safe)),
    }
}

/// Returns the error for a request that shutdown aborted.
fn shutdown_error(is_safe: bool) -> Problem {
    if is_safe {
        return shutting_down();
    }
    Code::OUTCOME_UNKNOWN.problem(
        "This node is shutting down and cannot reach the other nodes. A write may still take \
         effect, so read the resource from another node before you retry.",
    )
}
