//! Forwards requests from a learner to a voter.
//!
//! A learner serves reads and verifications, and forwards writes unchanged. The voter authenticates
//! them like any other request, so a learner has no more authority than its clients.

use std::{sync::Arc, time::Duration};

use authrai_cluster::{Handle, PeerQueryError, QueryFuture, QueryHandler};
use authrai_core::codec;
use authrai_http::{
    admission::{
        auth_failures::{FAILED, Proof},
        budget,
        purpose::{self, Purpose},
    },
    app::App,
    auth::{access_token::CallShare, caller, credential::bearer},
    extract::{LOG_INDEX, body::receive},
    peers::handover::FORWARDED_REQUEST,
    problem::{Code, Problem, internal_error},
    request::{
        client::{self, Client, FORWARDED_FOR, ForwardedBy, ForwardedFor, RateLimitKey},
        malformed,
        request_id::RequestId,
    },
};
use authrai_node::machine::AuthMachine;
use authrai_sys::log_limit::log_limited;
use axum::{
    Router,
    body::{Body, Bytes, to_bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header},
    middleware::Next,
    response::Response,
};
use serde::{Deserialize, Serialize};
use tokio_util::{either::Either, sync::CancellationToken};
use tower::ServiceExt;

use super::{
    forwarding_limits::ForwardingLimits,
    request::{charge_body, unless_aborted},
};
use crate::{
    api::{
        layers::error_format::{ErrorFormat, is_page},
        oauth,
        routes::people::session,
    },
    limits,
};

/// The head of a request or response.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Head {
    /// Empty for a response.
    method: String,
    /// The request's path and query. Empty for a response.
    target: String,
    /// 0 for a request.
    status: u16,
    headers: Vec<(String, Vec<u8>)>,
}

/// Encodes a request for sending to a peer.
fn encode_request(head: &Head, body: &[u8]) -> Vec<u8> {
    [&[FORWARDED_REQUEST], encode(head, body).as_slice()].concat()
}

/// Encodes the head's length (u32, big-endian), the head, and the body.
fn encode(head: &Head, body: &[u8]) -> Vec<u8> {
    let head = codec::encode(head);
    // A head is far below 4 GiB, because the server limits header size.
    let length = u32::try_from(head.len()).unwrap_or(u32::MAX).to_be_bytes();
    [length.as_slice(), &head, body].concat()
}

fn decode(bytes: &[u8]) -> Option<(Head, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let (head, body) = rest.split_at_checked(length)?;
    Some((codec::decode(head).ok()?, body))
}

/// Hop-by-hop headers (RFC 9110, section 7.6.1), plus the content length, which the receiver
/// recomputes.
const HOP_BY_HOP: &[&str] = &[
    "connection",
    "content-length",
    "expect",
    "keep-alive",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

fn to_fields(headers: &HeaderMap) -> Vec<(String, Vec<u8>)> {
    let kept = headers.iter().filter(|(name, _)| !HOP_BY_HOP.contains(&name.as_str()));
    kept.map(|(name, value)| (name.to_string(), value.as_bytes().to_vec())).collect()
}

fn from_fields(headers: Vec<(String, Vec<u8>)>) -> Option<HeaderMap> {
    let header = |(name, value): (String, Vec<u8>)| {
        let name: HeaderName = name.parse().ok()?;
        Some((name, HeaderValue::from_bytes(&value).ok()?))
    };
    headers.into_iter().map(header).collect()
}

/// Routes that cannot be forwarded: the audit stream never ends, the clock is specific to this node,
/// and a learner must not see upstream tokens.
const NOT_FORWARDED: [&str; 3] = ["/v1/audit/stream", "/v1/cluster/clock", "/v1/upstream-tokens"];

/// Whether a learner handles a request locally: reads, verifications, and confirming its own clock.
/// Pages, SCIM and requests with a key cookie are forwarded, because only voters have the key file.
fn is_local(method: &Method, path: &str, has_key_cookie: bool) -> bool {
    if has_key_cookie {
        return NOT_FORWARDED.contains(&path);
    }
    if is_page(path) || path.starts_with("/scim/") {
        return false;
    }
    method.is_safe()
        || !["/v1/", "/o/", "/oauth/"].iter().any(|start| path.starts_with(start))
        || path.ends_with("/oauth/introspect")
        || path.starts_with("/v1/tokens/verify")
        || path.starts_with("/v1/forward-auth")
        || path == "/v1/cluster/clock"
        || path == "/v1/upstream-tokens"
}

/// Learner middleware that forwards requests to a voter.
pub async fn forward_writes(
    State((app, forwarding)): State<(App, ForwardingLimits)>,
    request: Request,
    next: Next,
) -> Response {
    let id = RequestId::from_headers(request.headers());
    let format = ErrorFormat::of(&request);
    let failed = |problem: Problem| format.finish(problem, id.as_str());
    if session::only_deletes_cookie(&app, &request) {
        return next.run(request).await;
    }
    let has_key_cookie = session::has_key_cookie(&app, &request);
    let (request, has_assertion) = match find_assertion(&app, request).await {
        Ok(found) => found,
        Err(problem) => return failed(problem),
    };
    if !has_assertion && is_local(request.method(), request.uri().path(), has_key_cookie) {
        return next.run(request).await;
    }
    let forwarded = async {
        malformed::check(&request)?;
        let request = purpose::mark(request).await?;
        let limit_key = RateLimitKey {
            client: Client::anonymous(request.extensions()),
            server: oauth::tenant_in(request.uri().path()),
            is_urgent: Purpose::of(request.extensions()) == Purpose::Urgent,
        };
        unless_aborted(&app, false, forward(&app, &forwarding, limit_key, request, &id)).await?
    };
    forwarded.await.unwrap_or_else(failed)
}

/// Returns the key or person ID if `headers` carry a valid credential. OAuth clients may send a key
/// as HTTP Basic credentials.
fn caller_of(app: &App, headers: &HeaderMap) -> Option<[u8; 16]> {
    match oauth::bearer_of_basic(headers) {
        Some(bearer) => {
            caller::caller_id(app, &HeaderMap::from_iter([(header::AUTHORIZATION, bearer)]))
        }
        None => caller::caller_id(app, headers),
    }
}

fn has_key(app: &App, headers: &HeaderMap) -> bool {
    headers.contains_key(header::AUTHORIZATION) && caller_of(app, headers).is_some()
}

/// The prefix of the form parameter that carries an agent's assertion.
const ASSERTION: &[u8] = b"client_assertion=";

/// Returns the request and whether it is an introspection authenticated by an assertion. Consuming
/// an assertion requires a log write.
async fn find_assertion(app: &App, mut request: Request) -> Result<(Request, bool), Problem> {
    if !request.uri().path().ends_with("/oauth/introspect") {
        return Ok((request, false));
    }
    charge_body(app, &mut request);
    let (parts, body) = request.into_parts();
    let body = receive(&parts, body).await?;
    let found = body.windows(ASSERTION.len()).any(|part| part == ASSERTION);
    Ok((Request::from_parts(parts, Body::from(body)), found))
}

/// Returns the caller's share if the request is a single call, and this node knows its token.
fn call_share(app: &App, request: &Request) -> Option<CallShare> {
    if request.uri().path() != "/v1/calls" {
        return None;
    }
    CallShare::of_token(app, bearer(request.headers()).ok()?)
}

async fn forward(
    app: &App,
    forwarding: &ForwardingLimits,
    limit_key: RateLimitKey,
    mut request: Request,
    id: &RequestId,
) -> Result<Response, Problem> {
    charge_body(app, &mut request);
    let share = call_share(app, &request);
    let (mut parts, body) = request.into_parts();
    let client = match share {
        Some(share) => share.charge(app, &mut parts.extensions),
        None => caller::client_of(app, &parts.headers, &parts.extensions).at_path(parts.uri.path()),
    };
    let mut body = receive(&parts, body).await?;

    let is_of_agent = oauth::is_endpoint(parts.uri.path()) && !has_key(app, &parts.headers);
    // The voter rejects an invalid form before it checks any signature.
    let form = if is_of_agent { oauth::read_form(&parts, &body).ok() } else { None };
    let proof = form.map_or(Proof::Secret, |form| Proof::of(&parts.headers, &form));
    app.auth_failures.admit(limit_key, proof)?;

    let is_small = body.len() <= limits::FORM_MAX_BYTES;
    let _permits = if limit_key.is_urgent && is_small {
        Either::Left(forwarding.urgent.take((limit_key, caller_of(app, &parts.headers)), 1).await)
    } else if parts.uri.path() == "/v1/calls/batch" {
        app.budgets.check_unread_responses(client)?;
        let permits =
            forwarding.enter_batch(client, &mut body, |token| CallShare::of_token(app, token))?;
        Either::Right(permits)
    } else if is_small && matches!(client, Client::Anonymous(_)) {
        Either::Right(vec![forwarding.enter_or_wait(limit_key).await?])
    } else {
        Either::Right(vec![forwarding.enter(client, share)?])
    };

    id.clone().write_to(&mut parts.headers);
    let address =
        client::address(&parts.extensions).map(|it| HeaderValue::try_from(it.to_string()));
    if let Some(Ok(address)) = address {
        parts.headers.insert(FORWARDED_FOR.clone(), address);
    }
    let head = Head {
        method: parts.method.to_string(),
        target: parts.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned(),
        status: 0,
        headers: to_fields(&parts.headers),
    };
    let within = Duration::from_secs(authrai_node::limits::REQUEST_TIMEOUT_S);
    let query = encode_request(&head, &body);
    drop(body);

    let answer = app.handle.query_voter(query, within).await;
    let answer = answer.map_err(|error| match error {
        PeerQueryError::NotAccepted => Code::NO_QUORUM.problem(
            "This node is a learner and cannot reach a voter to forward the request to. No \
             changes were made. Retry, or use another node.",
        ),
        PeerQueryError::Unknown => Code::OUTCOME_UNKNOWN.problem(
            "This node is a learner and forwarded the request, but received no response. The \
             request may or may not have taken effect. Read the resource before you retry.",
        ),
    })?;
    let mut response = answer_of(&answer).ok_or_else(|| {
        log_limited!(
            error,
            "another version",
            "cannot decode the voter's response: run the same version of AuthRAI on every node"
        );
        internal_error()
    })?;

    let has_failed = response.headers_mut().remove(&FAILED).is_some();
    if has_failed || is_of_agent && response.status() == StatusCode::UNAUTHORIZED {
        app.auth_failures.fail(limit_key, proof)?;
    }

    read_your_writes(app, response.headers()).await;
    budget::charged(&app.budgets, client, &parts.method, response)
}

fn answer_of(bytes: &[u8]) -> Option<Response> {
    let (head, body) = decode(bytes)?;
    let mut response = Response::new(Body::from(Bytes::copy_from_slice(body)));
    *response.status_mut() = StatusCode::from_u16(head.status).ok()?;
    *response.headers_mut() = from_fields(head.headers)?;
    Some(response)
}

/// Waits until this node has applied the write, so that the next request to this node sees it.
async fn read_your_writes(app: &App, headers: &HeaderMap) {
    let index = headers.get(&LOG_INDEX).and_then(|index| index.to_str().ok()?.parse().ok());
    if let Some(index) = index {
        let within = Duration::from_millis(authrai_http::limits::MIN_INDEX_WAIT_MS);
        // The write succeeded even if this wait fails. Clients can send AuthRAI-Min-Index.
        let _ = app.handle.wait_applied(index, within).await;
    }
}

/// Resolves once all other voters have stopped accepting requests for a while because they are
/// shutting down.
pub async fn other_voters_stop(handle: &Handle<AuthMachine>) {
    let (method, target) = ("GET".to_owned(), "/healthz".to_owned());
    let question = encode_request(&Head { method, target, status: 0, headers: Vec::new() }, &[]);
    let within = Duration::from_millis(limits::STOP_WITH_OTHERS_MS);
    while handle.query_voter(question.clone(), within).await != Err(PeerQueryError::NotAccepted) {
        tokio::time::sleep(Duration::from_millis(limits::STOP_LOOK_EVERY_MS)).await;
    }
}

/// Handles requests forwarded by learners.
#[derive(Clone)]
pub struct ForwardedRequests {
    router: Router,
    stopping: CancellationToken,
}

impl ForwardedRequests {
    /// Creates a handler that uses `router` until `stopping` is canceled.
    pub fn new(router: Router, stopping: CancellationToken) -> Arc<Self> {
        Arc::new(Self { router, stopping })
    }

    async fn respond(self, from: u64, question: Vec<u8>) -> Option<Vec<u8>> {
        if self.stopping.is_cancelled() {
            return None;
        }
        tracing::debug!(node = from, "handling a forwarded request");
        let (head, body) = decode(&question)?;
        let mut request = Request::new(Body::from(Bytes::copy_from_slice(body)));
        *request.method_mut() = head.method.parse().ok()?;
        *request.uri_mut() = head.target.parse::<Uri>().ok()?;
        *request.headers_mut() = from_fields(head.headers)?;
        request.extensions_mut().insert(ForwardedBy(from));
        let address = request.headers().get(&FORWARDED_FOR).and_then(|it| it.to_str().ok());
        if let Some(address) = address.and_then(|it| it.parse().ok()) {
            request.extensions_mut().insert(ForwardedFor(address));
        }
        let Ok(response) = self.router.oneshot(request).await;
        let (parts, body) = response.into_parts();
        let mut head = Head {
            method: String::new(),
            target: String::new(),
            status: parts.status.as_u16(),
            headers: to_fields(&parts.headers),
        };
        let body = to_bytes(body, authrai_node::limits::FORWARDED_ANSWER_MAX_BYTES)
            .await
            .unwrap_or_else(|_| {
                head.status = StatusCode::INTERNAL_SERVER_ERROR.as_u16();
                Bytes::new()
            });
        Some(encode(&head, &body))
    }
}

impl QueryHandler for ForwardedRequests {
    fn answer(&self, from: u64, question: Vec<u8>) -> QueryFuture {
        Box::pin(self.clone().respond(from, question))
    }
}

#[cfg(test)]
mod tests {
    use axum::routing::post;

    use super::*;
    use authrai_http::admission::rate::{AddressRates, limit_address};

    fn posted(target: &str, headers: &HeaderMap, body: &[u8]) -> Vec<u8> {
        let (method, target, headers) = ("POST".into(), target.into(), to_fields(headers));
        encode(&Head { method, target, status: 0, headers }, body)
    }

    #[test]
    fn learner_serves_reads_verifications_and_clock_confirmations_locally() {
        for (method, path, local) in [
            (Method::GET, "/v1/agents", true),
            (Method::HEAD, "/v1/agents", true),
            (Method::POST, "/v1/tokens/verify", true),
            (Method::POST, "/v1/tokens/verify/batch", true),
            (Method::POST, "/docs", true),
            (Method::POST, "/v1/tokens", false),
            (Method::POST, "/v1/tokens/revoke", false),
            (Method::POST, "/v1/tokens/consume", false),
            (Method::POST, "/oauth/register", false),
            (Method::GET, "/oauth/authorize", false),
            (Method::GET, "/sign-in", false),
            (Method::GET, "/approvals/x", false),
            (Method::GET, "/upstreams/x/callback", false),
            (Method::POST, "/v1/upstream-tokens", true),
            (Method::GET, "/scim/v2/x/Users", false),
            (Method::POST, "/v1/cluster/clock", true),
            (Method::POST, "/v1/cluster/keys/rotate", false),
            (Method::DELETE, "/v1/cluster/nodes/3", false),
            (Method::PATCH, "/v1/agents/x", false),
        ] {
            assert_eq!(is_local(&method, path, false), local, "{method} {path}");
        }
    }

    #[test]
    fn a_session_confirms_the_clock_of_the_learner_that_it_uses() {
        for (method, path, local) in [
            (Method::GET, "/v1/agents", false),
            (Method::POST, "/v1/tokens", false),
            (Method::GET, "/v1/audit/stream", true),
            (Method::POST, "/v1/cluster/clock", true),
        ] {
            assert_eq!(is_local(&method, path, true), local, "{method} {path}");
        }
    }

    #[tokio::test]
    async fn forwarded_requests_without_a_key_count_against_the_learner() {
        let rates = AddressRates::new(1).expect("a limit");
        let router = Router::new()
            .route("/v1/tokens/verify", post(|| async {}))
            .layer(axum::middleware::from_fn_with_state(rates, limit_address));
        let forwarded = ForwardedRequests::new(router, CancellationToken::new());
        let question = posted("/v1/tokens/verify", &HeaderMap::new(), b"");
        let mut answered = Vec::new();
        for node in [4, 4, 5] {
            let response = forwarded.answer(node, question.clone()).await.expect("taken");
            answered.push(answer_of(&response).expect("a response").status().as_u16());
        }
        assert_eq!(answered, [200, 429, 200]);
    }

    #[tokio::test]
    async fn forwarding_preserves_request_and_response() {
        let echo = |uri: Uri, headers: HeaderMap, body: Bytes| async move {
            let twice = headers.get_all("x-twice").iter().count();
            let seen = format!("{uri} {twice} {}", headers.contains_key("connection"));
            (StatusCode::CREATED, [("x-seen", seen)], body)
        };
        let router = Router::new().route("/v1/a", post(echo));
        let forwarded = ForwardedRequests::new(router, CancellationToken::new());
        let mut headers = HeaderMap::new();
        for (name, value) in [("x-twice", "1"), ("x-twice", "2"), ("connection", "close")] {
            headers.append(name, HeaderValue::from_static(value));
        }
        let question = posted("/v1/a?b=%20", &headers, b"body");
        let answer = forwarded.answer(4, question.clone()).await.expect("taken");
        let response = answer_of(&answer).expect("a response");
        assert_eq!(response.status(), StatusCode::CREATED);
        assert_eq!(response.headers()["x-seen"], "/v1/a?b=%20 2 false");
        assert_eq!(to_bytes(response.into_body(), 100).await.expect("a body"), "body");
        // Truncated requests are rejected, and so is everything during shutdown.
        for cut in [0, 3, 10] {
            assert_eq!(forwarded.answer(4, question[..cut].to_vec()).await, None);
        }
        forwarded.stopping.cancel();
        assert_eq!(forwarded.answer(4, question).await, None);
    }
}
