//! The short way of a verification: the node answers at once, without the router and its layers.
//!
//! Almost all requests to a node verify a live token, without a key, in one small packet. Such a
//! request needs no queue, no timeout, no budget for memory and no other node, so this module only
//! applies the checks of the general way that can fail, and looks the token up. Every other request
//! continues on the general way, as if this module did not exist: one with a key or a cookie, with a
//! body that is incomplete or wrong, or with a token that the node does not know. Both ways give the
//! same answer, which a test compares. This module must not know the rules of a verdict.

use std::{
    ops::ControlFlow::{self, Break, Continue},
    sync::LazyLock,
    time::Instant,
};

use authrai_core::verify::{VerifyRequest, decide_hit};
use authrai_token::json;
use axum::{
    Router,
    body::{Body, Bytes, HttpBody},
    http::{HeaderValue, Method, Request, Response, StatusCode, header},
};
use futures_util::{FutureExt, StreamExt, stream};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use hyper::body::Frame;
use serde::Deserialize;
use tower::ServiceExt;

use super::{malformed, request_id::RequestId, trace};
use crate::{
    api::{
        admission::refusals,
        app::App,
        extract::{Client, body, fields},
        freshness::catch_up::MIN_INDEX,
        metrics::{self, Answers},
        routes::verify::{Evaluation, counted, judge},
        wire::token::verdict::VerifyToken,
    },
    limits,
};

/// The path of a verification.
const PATH: &str = "/v1/tokens/verify";

static ANSWERS: LazyLock<Answers> =
    LazyLock::new(|| Answers::of(&Method::POST, PATH, StatusCode::OK));

/// More than most answers need, so that the memory for an answer is allocated once.
const ANSWER_BYTES: usize = 640;

/// The API of a running node.
pub struct Api {
    router: Router,
    /// `None` if the API has no tokens.
    app: Option<App>,
}

impl Api {
    /// Returns the API whose general way is `router`.
    pub fn new(app: &App, router: Router) -> Self {
        Self { router, app: Some(app.clone()) }
    }

    /// Returns an API without verifications.
    pub fn without_tokens(router: Router) -> Self {
        Self { router, app: None }
    }

    /// Answers a request.
    pub async fn answer<B>(&self, request: Request<B>) -> Response<Body>
    where
        B: HttpBody<Data = Bytes, Error = axum::BoxError> + Send + Unpin + 'static,
    {
        let Some(app) = &self.app else { return self.route(request.map(Body::new)).await };
        let client = Client::anonymous(request.extensions());
        // A layer of the router limits the verifications of each address, if they are limited.
        let request = match app.address_rates.is_none() && is_verification(&request) {
            true => match verify(app, request) {
                Break(response) => return response,
                Continue(request) => request,
            },
            false => request.map(Body::new),
        };
        let response = self.route(request).await;
        if refusals::counts(response.status()) {
            app.refusals.delay(client).await;
        }
        response
    }

    async fn route(&self, request: Request<Body>) -> Response<Body> {
        let Ok(response) = self.router.clone().oneshot(request).await;
        response
    }
}

/// Returns whether the request verifies a token, without any option that needs the general way.
fn is_verification<B: HttpBody>(request: &Request<B>) -> bool {
    let headers = request.headers();
    request.method() == Method::POST
        && request.uri().path() == PATH
        && request.uri().query().is_none()
        && request.body().size_hint().upper().is_some_and(|most| most <= LONGEST)
        && !headers.contains_key(header::AUTHORIZATION)
        && !headers.contains_key(header::COOKIE)
        && !trace::continues_trace(headers)
        && !headers.contains_key(&MIN_INDEX)
        && malformed::check(request).is_ok()
        && body::check_content_type(headers).is_ok()
}

const LONGEST: u64 = limits::connections::UNCOUNTED_MAX_BYTES as u64;

/// Answers the request, or returns it with its whole body, so that it continues on the general way.
fn verify<B>(app: &App, request: Request<B>) -> ControlFlow<Response<Body>, Request<Body>>
where
    B: HttpBody<Data = Bytes, Error = axum::BoxError> + Send + Unpin + 'static,
{
    let started = Instant::now();
    let (parts, mut body) = request.into_parts();
    let Some(frame) = body.frame().now_or_never() else {
        return Continue(Request::from_parts(parts, Body::new(body)));
    };
    let bytes = match frame.map(|frame| frame.map(Frame::into_data)) {
        Some(Ok(Ok(bytes))) if body.is_end_stream() => bytes,
        Some(Ok(first)) => {
            let first = first.map_or_else(|other| other, Frame::data);
            let frames = stream::iter([Ok(first)]).chain(BodyStream::new(body));
            return Continue(Request::from_parts(parts, Body::new(StreamBody::new(frames))));
        }
        Some(Err(_)) | None => return Continue(Request::from_parts(parts, Body::new(body))),
    };
    let Some(answer) = verdict(app, &bytes) else {
        return Continue(Request::from_parts(parts, Body::from(bytes)));
    };
    let mut response = Response::new(Body::from(answer));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let id = RequestId::from_headers(&parts.headers);
    id.write_to(headers);
    let (status, took) = (StatusCode::OK, started.elapsed());
    ANSWERS.count(took);
    metrics::short_way();
    tracing::debug!(method = %Method::POST, route = PATH, %status, request_id = id.as_str(), ?took, "request");
    Break(response)
}

/// A request without conditions.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OnlyToken<'a> {
    token: &'a str,
}

/// Returns the body of the answer, if this node can answer at once.
fn verdict(app: &App, body: &[u8]) -> Option<Vec<u8>> {
    let with_conditions: VerifyToken;
    // serde would also read a struct from an array.
    let object = body.starts_with(b"{").then_some(body);
    let request = match object.and_then(|body| serde_json::from_slice(body).ok()) {
        Some(OnlyToken { token }) => VerifyRequest::of(token),
        None => {
            with_conditions =
                fields::read(json::parse(body, limits::admission::SHORT_BODY_JSON).ok()?).ok()?;
            with_conditions.as_request()
        }
    };
    let serving = app.views.serve(&app.handle)?;
    match judge(app, &serving, |view, ms| decide_hit(view, ms, &request)) {
        Evaluation::Final(verdict) => {
            let mut answer = Vec::with_capacity(ANSWER_BYTES);
            serde_json::to_writer(&mut answer, &counted(verdict)).ok()?;
            Some(answer)
        }
        Evaluation::Unknown | Evaluation::Unseen | Evaluation::Expiring(_) => None,
    }
}
