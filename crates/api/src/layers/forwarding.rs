//! Forwards requests from a learner to a voter.
//!
//! A learner serves reads and verifications, and forwards writes unchanged. The voter authenticates
//! them like any other request, so a learner has no more authority than its clients.

use std::{mem, sync::Arc, time::Duration};

use authrai_api_base::{
    admission::{
        auth_failures::{FAILED, Proof},
        budget,
        purpose::{self, Purpose, Urgency},
    },
    app::App,
    auth::{access_token::CallShare, caller, credential::bearer},
    extract::{LOG_INDEX, body::receive},
    peers::handover::FORWARDED_REQUEST,
    problem::{ApiResult, Code, Problem, internal_error},
    request::{
        client::{self, Client, FORWARDED_FOR, ForwardedBy, ForwardedFor, RateLimitKey},
        malformed,
        request_id::RequestId,
    },
};
use authrai_cluster::{Handle, PeerQueryError, QueryFuture, QueryHandler};
use authrai_core::codec;
use authrai_node::machine::AuthMachine;
use authrai_sys::log_limit::log_limited;
use axum::{
    Router,
    body::{Body, Bytes},
    extract::{MatchedPath, Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header, request::Parts},
    middleware::Next,
    response::Response,
};
use serde::{Deserialize, Serialize};
use tokio_util::{either::Either, sync::CancellationToken};
use tower::ServiceExt;

use super::{
    forwarding_compression::{pack, unpack},
    forwarding_limits::ForwardingLimits,
    request::{charge_body, unless_aborted},
};
use crate::{
    endpoint::{Endpoint, Endpoints, Forwarding, Retry},
    layers::error_format::{ErrorFormat, is_page},
    limits, oauth,
    routes::people::session,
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
    headers
        .iter()
        .filter(|(name, _)| !HOP_BY_HOP.contains(&name.as_str()))
        .map(|(name, value)| (name.to_string(), value.as_bytes().to_vec()))
        .collect()
}

fn from_fields(headers: Vec<(String, Vec<u8>)>) -> Option<HeaderMap> {
    headers
        .into_iter()
        .map(|(name, value)| {
            let name: HeaderName = name.parse().ok()?;
            Some((name, HeaderValue::from_bytes(&value).ok()?))
        })
        .collect()
}

/// Returns the declaration that decides whether and how to forward `request`.
fn endpoint_of(endpoints: &Endpoints, request: &Request) -> Endpoint {
    let method = request.method();
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    if let Some(endpoint) = endpoints.get(method, route) {
        return *endpoint;
    }

    // If a write uses the wrong HTTP method, the 405 should come from the node that would have
    // handled the correct method.
    if !method.is_safe()
        && let Some(sibling) = endpoints.first_non_get(route)
    {
        return sibling.with_urgency(Urgency::Ordinary);
    }

    if is_for_voter(method, request.uri().path()) {
        Endpoint::on_voter(Retry::Never)
    } else {
        Endpoint::READ
    }
}

/// Whether to forward a request that matches no declared route. During an upgrade, a voter may
/// have routes that this node lacks.
fn is_for_voter(method: &Method, path: &str) -> bool {
    let is_api = ["/v1/", "/o/", "/oauth/"].iter().any(|prefix| path.starts_with(prefix));
    is_page(path) || path.starts_with("/scim/") || (is_api && !method.is_safe())
}

/// Learner middleware that forwards requests to a voter.
pub async fn forward_writes(
    State((app, endpoints, forwarding)): State<(App, Arc<Endpoints>, ForwardingLimits)>,
    mut request: Request,
    next: Next,
) -> Response {
    let id = RequestId::from_headers(request.headers());
    let format = ErrorFormat::of(&request);
    let endpoint = endpoint_of(&endpoints, &request);
    let needs_voter = match endpoint.forwarding {
        Forwarding::Never => false,
        Forwarding::IfKeyCookie => session::has_key_cookie(&app, &request),
        Forwarding::IfAssertion => match find_assertion(&app, &endpoint, &mut request).await {
            Ok(is_found) => is_found,
            Err(problem) => return format.finish(problem, id.as_str()),
        },
        Forwarding::Always | Forwarding::AsCall | Forwarding::AsCallBatch => true,
    };
    if !needs_voter {
        return next.run(request).await;
    }

    let forwarded = async {
        malformed::check(&request)?;
        purpose::mark(&mut request, endpoint.urgency, endpoint.purpose).await?;
        let is_safe = false;
        unless_aborted(&app, is_safe, forward(&app, &forwarding, &endpoint, request, &id)).await?
    };
    forwarded.await.unwrap_or_else(|problem| format.finish(problem, id.as_str()))
}

/// Returns the ID of the API key or person if `headers` carry a valid credential. OAuth clients may
/// send a key as HTTP Basic credentials.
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

/// Returns whether a form has a `client_assertion`, however its name is encoded.
fn has_assertion(form: &[u8]) -> bool {
    url::form_urlencoded::parse(form).any(|(name, _)| name == "client_assertion")
}

/// Returns whether the form contains an assertion, and leaves the body intact.
async fn find_assertion(app: &App, endpoint: &Endpoint, request: &mut Request) -> ApiResult<bool> {
    endpoint.body_limit.attach(request.extensions_mut());
    charge_body(app, endpoint.share, request);

    let (parts, body) = mem::take(request).into_parts();
    let body = receive(&parts, body).await?;
    let is_found = has_assertion(&body);
    *request = Request::from_parts(parts, Body::from(body));
    Ok(is_found)
}

/// Returns the caller's share if the request is a single call, and this node knows its token.
fn call_share(app: &App, endpoint: &Endpoint, request: &Request) -> Option<CallShare> {
    if endpoint.forwarding != Forwarding::AsCall {
        return None;
    }
    CallShare::of_token(app, bearer(request.headers()).ok()?)
}

async fn forward(
    app: &App,
    forwarding: &ForwardingLimits,
    endpoint: &Endpoint,
    mut request: Request,
    id: &RequestId,
) -> Result<Response, Problem> {
    let limit_key = RateLimitKey {
        client: Client::anonymous(request.extensions()),
        server: oauth::tenant_in(request.uri().path()),
        is_urgent: Purpose::of(request.extensions()) == Purpose::Urgent,
    };

    endpoint.body_limit.attach(request.extensions_mut());
    charge_body(app, endpoint.share, &mut request);
    let share = call_share(app, endpoint, &request);
    let (mut parts, body) = request.into_parts();
    let client = match share {
        Some(share) => share.charge(app, &mut parts.extensions),
        None => caller::client_of(app, &parts.headers, &parts.extensions).in_share(endpoint.share),
    };
    let mut body = receive(&parts, body).await?;

    let is_agent = oauth::is_endpoint(parts.uri.path()) && !has_key(app, &parts.headers);
    // An invalid form does not count as a signature attempt, because the voter rejects it before
    // checking any signature.
    let form = if is_agent { oauth::read_form(&parts, &body).ok() } else { None };
    let proof = form.map_or(Proof::Secret, |form| Proof::of(&parts.headers, &form));
    app.auth_failures.admit(limit_key, proof)?;

    let is_small = body.len() <= limits::FORM_MAX_BYTES;
    let _permits = if limit_key.is_urgent && is_small {
        Either::Left(forwarding.urgent.take((limit_key, caller_of(app, &parts.headers)), 1).await)
    } else if endpoint.forwarding == Forwarding::AsCallBatch {
        app.budgets.check_unread_responses(client)?;
        let permits =
            forwarding.enter_batch(client, &mut body, |token| CallShare::of_token(app, token))?;
        Either::Right(permits)
    } else if is_small && matches!(client, Client::Anonymous(_)) {
        Either::Right(vec![forwarding.enter_or_wait(limit_key).await?])
    } else {
        Either::Right(vec![forwarding.enter(client, share)?])
    };

    let query = encode_request(&forwarded_head(&mut parts, id), &body);
    drop(body);
    let mut response = query_voter(app, query).await?;

    let has_failed = response.headers_mut().remove(&FAILED).is_some();
    if has_failed || is_agent && response.status() == StatusCode::UNAUTHORIZED {
        app.auth_failures.fail(limit_key, proof)?;
    }

    read_your_writes(app, response.headers()).await;
    budget::charged(&app.budgets, client, &parts.method, response)
}

/// Adds the request ID and the client's address to `parts`, and returns the head to send.
fn forwarded_head(parts: &mut Parts, id: &RequestId) -> Head {
    id.clone().write_to(&mut parts.headers);
    if let Some(address) = client::address(&parts.extensions)
        && let Ok(address) = HeaderValue::try_from(address.to_string())
    {
        parts.headers.insert(FORWARDED_FOR.clone(), address);
    }

    Head {
        method: parts.method.to_string(),
        target: parts.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned(),
        status: 0,
        headers: to_fields(&parts.headers),
    }
}

/// Sends an encoded request to a voter, and decodes its response.
async fn query_voter(app: &App, query: Vec<u8>) -> Result<Response, Problem> {
    let timeout = Duration::from_secs(authrai_node::limits::REQUEST_TIMEOUT_S);
    let bytes = app.handle.query_voter(query, timeout).await.map_err(|error| match error {
        PeerQueryError::NotAccepted => Code::NO_QUORUM.problem(
            "This node is a learner and cannot reach a voter to forward the request to. No \
             changes were made. Retry, or use another node.",
        ),
        PeerQueryError::Unknown => Code::OUTCOME_UNKNOWN.problem(
            "This node is a learner and forwarded the request, but received no response. The \
             request may or may not have taken effect. Read the resource before you retry.",
        ),
    })?;

    decode_response(&bytes).await.ok_or_else(|| {
        log_limited!(
            error,
            "another version",
            "cannot decode the voter's response: run the same version of AuthRAI on every node"
        );
        internal_error()
    })
}

/// Decodes a request that the node `from` forwarded.
fn decode_request(bytes: &[u8], from: u64) -> Option<Request> {
    let (head, body) = decode(bytes)?;
    let mut request = Request::new(Body::from(Bytes::copy_from_slice(body)));
    *request.method_mut() = head.method.parse().ok()?;
    *request.uri_mut() = head.target.parse::<Uri>().ok()?;
    *request.headers_mut() = from_fields(head.headers)?;

    request.extensions_mut().insert(ForwardedBy(from));
    let address =
        request.headers().get(&FORWARDED_FOR).and_then(|value| value.to_str().ok()?.parse().ok());
    if let Some(address) = address {
        request.extensions_mut().insert(ForwardedFor(address));
    }
    Some(request)
}

async fn decode_response(bytes: &[u8]) -> Option<Response> {
    let (head, body) = decode(bytes)?;
    let mut response = Response::new(Bytes::copy_from_slice(body));
    *response.status_mut() = StatusCode::from_u16(head.status).ok()?;
    *response.headers_mut() = from_fields(head.headers)?;
    unpack(response).await.ok()
}

/// Waits until this node has applied the write, so that the next request to this node sees it.
async fn read_your_writes(app: &App, headers: &HeaderMap) {
    let index = headers.get(&LOG_INDEX).and_then(|index| index.to_str().ok()?.parse().ok());
    if let Some(index) = index {
        let timeout = Duration::from_millis(authrai_api_base::limits::MIN_INDEX_WAIT_MS);
        // The write succeeded even if this wait fails. Clients can send AuthRAI-Min-Index.
        let _ = app.handle.wait_applied(index, timeout).await;
    }
}

/// Resolves once no other voter has accepted a request for `STOP_WITH_OTHERS_MS`, as happens when
/// they are all shutting down.
pub async fn other_voters_stop(handle: &Handle<AuthMachine>) {
    let head = Head {
        method: "GET".to_owned(),
        target: "/healthz".to_owned(),
        status: 0,
        headers: Vec::new(),
    };
    let query = encode_request(&head, &[]);

    let timeout = Duration::from_millis(limits::STOP_WITH_OTHERS_MS);
    while handle.query_voter(query.clone(), timeout).await != Err(PeerQueryError::NotAccepted) {
        tokio::time::sleep(Duration::from_millis(limits::STOP_POLL_MS)).await;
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

    async fn execute(self, from: u64, query: Vec<u8>) -> Option<Vec<u8>> {
        if self.stopping.is_cancelled() {
            return None;
        }

        tracing::debug!(node = from, "handling a forwarded request");
        let request = decode_request(&query, from)?;
        let id = RequestId::from_headers(request.headers());
        let format = ErrorFormat::of(&request);
        let Ok(response) = self.router.oneshot(request).await;

        let packed = match pack(response).await {
            Ok(packed) => packed,
            Err(_) => {
                let problem = Code::INTERNAL_ERROR.problem(
                    "This node is a learner, and the response is too large to forward. A write may \
                     have taken effect. Send the request to a voter.",
                );
                pack(format.finish(problem, id.as_str())).await.ok()?
            }
        };

        let (parts, body) = packed.into_parts();
        let head = Head {
            method: String::new(),
            target: String::new(),
            status: parts.status.as_u16(),
            headers: to_fields(&parts.headers),
        };
        Some(encode(&head, &body))
    }
}

impl QueryHandler for ForwardedRequests {
    fn respond(&self, from: u64, query: Vec<u8>) -> QueryFuture {
        Box::pin(self.clone().execute(from, query))
    }
}

#[cfg(test)]
mod tests {
    use authrai_node::limits::{FORWARDED_RESPONSE_MAX_BYTES, FORWARDED_UNCOMPRESSED_MAX_BYTES};
    use axum::{body::to_bytes, routing::post};

    use super::*;
    use authrai_api_base::admission::rate::{AddressRates, limit_address};

    fn posted(target: &str, headers: &HeaderMap, body: &[u8]) -> Vec<u8> {
        let (method, target, headers) = ("POST".into(), target.into(), to_fields(headers));
        encode(&Head { method, target, status: 0, headers }, body)
    }

    #[test]
    fn an_assertion_is_found_by_its_decoded_name() {
        for (form, expected) in [
            ("token=a&client_assertion=b", true),
            ("token=a&client%5Fassertion=b", true),
            ("%63lient%5fassertion=b&token=a", true),
            ("token=client_assertion=b", false),
            ("token=a&client_assertion_type=b", false),
        ] {
            assert_eq!(has_assertion(form.as_bytes()), expected, "{form}");
        }
    }

    #[test]
    fn unknown_writes_and_pages_are_forwarded() {
        for (method, path, expected) in [
            (Method::GET, "/v1/unknown", false),
            (Method::OPTIONS, "/oauth/token", false),
            (Method::POST, "/docs", false),
            (Method::POST, "/v1/unknown", true),
            (Method::GET, "/approvals/x/unknown", true),
            (Method::GET, "/scim/unknown", true),
        ] {
            assert_eq!(is_for_voter(&method, path), expected, "{method} {path}");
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
            let response = forwarded.respond(node, question.clone()).await.expect("taken");
            answered.push(decode_response(&response).await.expect("a response").status().as_u16());
        }
        assert_eq!(answered, [200, 429, 200]);
    }

    #[tokio::test]
    async fn a_response_larger_than_a_message_arrives_whole_or_says_why_not() {
        let spaces = |length: String| async move { vec![b' '; length.parse().expect("a length")] };
        let router = Router::new().route("/v1/a", post(spaces));
        let forwarded = ForwardedRequests::new(router, CancellationToken::new());
        let fetch = async |length: usize| {
            let query = posted("/v1/a", &HeaderMap::new(), length.to_string().as_bytes());
            let message = forwarded.respond(4, query).await.expect("taken");
            assert!(message.len() < FORWARDED_RESPONSE_MAX_BYTES);

            let response = decode_response(&message).await.expect("a response");
            assert!(!response.headers().contains_key(header::CONTENT_ENCODING));
            (response.status(), to_bytes(response.into_body(), usize::MAX).await.expect("a body"))
        };

        let (status, body) = fetch(FORWARDED_RESPONSE_MAX_BYTES + 1).await;
        assert_eq!(status, StatusCode::OK);
        assert!(body == vec![b' '; FORWARDED_RESPONSE_MAX_BYTES + 1]);

        let (status, body) = fetch(FORWARDED_UNCOMPRESSED_MAX_BYTES + 1).await;
        assert_eq!(status, StatusCode::INTERNAL_SERVER_ERROR);
        assert!(String::from_utf8_lossy(&body).contains("Send the request to a voter"));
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
        let answer = forwarded.respond(4, question.clone()).await.expect("taken");
        let response = decode_response(&answer).await.expect("a response");
        assert_eq!(response.status(), StatusCode::CREATED);
        assert_eq!(response.headers()["x-seen"], "/v1/a?b=%20 2 false");
        assert_eq!(to_bytes(response.into_body(), 100).await.expect("a body"), "body");
        // Truncated requests are rejected, and so is everything during shutdown.
        for cut in [0, 3, 10] {
            assert_eq!(forwarded.respond(4, question[..cut].to_vec()).await, None);
        }
        forwarded.stopping.cancel();
        assert_eq!(forwarded.respond(4, question).await, None);
    }
}
