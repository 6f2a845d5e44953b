//! The transport for all cluster requests: failover, retries within a deadline, and
//! read-your-writes consistency.

use std::{
    fmt,
    path::PathBuf,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use http::{HeaderMap, Method, header};
use reqwest::{Client, RequestBuilder, Response, ResponseBuilderExt};
use secrecy::ExposeSecret;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use url::Url;

use crate::{
    error::Error,
    http_clients::{Clients, parse_url},
    request::Request,
    results::ResultQueue,
    schedule::{RetryReason, Schedule},
    system::{random, unique_id, variable},
    trace,
};

const TIMEOUT: Duration = Duration::from_secs(30);
/// Prevents deadlines from overflowing the clock.
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 3600);
/// How long a response body may stall. A working node sends something every 15 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// Maximum size of a response body. This is far larger than any page of a list.
const RESPONSE_MAX_BYTES: usize = 16 << 20;

/// Settings for a [`Transport`]. Start from `Options::default()`.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The total timeout across all attempts. Defaults to 5 seconds for verification and 30 for
    /// everything else.
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines, for example inside a service mesh.
    pub allow_http: bool,
    /// A PEM file of additional certificates to trust. Defaults to `AUTHRAI_CA_FILE`.
    pub ca_file: Option<PathBuf>,
    /// A custom HTTP client. If this is set, `ca_file` is ignored. Build the client with
    /// `redirect(Policy::none())`. The transport rejects a redirected response, but only after the
    /// client has already sent the request to the new location.
    pub client: Option<Client>,
    /// Fails as soon as connections to all nodes have failed, instead of waiting for a node to
    /// start. Intended for interactive tools.
    pub fail_fast: bool,
}

/// Sends requests to the nodes of one cluster. Clones share their connections.
///
/// A request goes to the node that last responded, and fails over to the next after a connection
/// error, timeout or 503. It is retried with backoff and jitter until its deadline, never sooner
/// than `Retry-After` allows. Every node waits until it has applied this transport's earlier
/// writes.
#[derive(Clone)]
pub struct Transport(Arc<Inner>);

struct Inner {
    nodes: Vec<Url>,
    clients: Clients,
    options: Options,
    /// The node to try first.
    preferred: AtomicUsize,
    /// The highest `AuthRAI-Log-Index` so far; 0 before the first write.
    log_index: AtomicU64,
    results: ResultQueue,
}

/// An attempt's result, and the reason to retry, if any.
type Outcome = (Result<Response, Error>, Option<RetryReason>);

impl Transport {
    /// Builds a transport from comma-separated node URLs.
    ///
    /// # Errors
    /// If a URL is invalid or insecure, or TLS cannot be set up.
    pub fn new(urls: &str, options: Options) -> Result<Self, Error> {
        let nodes = urls
            .trim()
            .trim_end_matches(',')
            .split(',')
            .map(|text| parse_node_url(text, options.allow_http))
            .collect::<Result<_, _>>()?;

        let clients = match &options.client {
            Some(client) => Clients::given(client.clone()),
            None => {
                let ca_file = options
                    .ca_file
                    .clone()
                    .or_else(|| variable("AUTHRAI_CA_FILE").map(PathBuf::from));
                Clients::new(ca_file.as_deref())?
            }
        };

        Ok(Self(Arc::new(Inner {
            nodes,
            clients,
            options,
            preferred: AtomicUsize::new(0),
            log_index: AtomicU64::new(0),
            results: ResultQueue::default(),
        })))
    }

    /// Builds a transport from `AUTHRAI_URL`, falling back to the origin of `AUTHRAI_ISSUER`.
    ///
    /// # Errors
    /// As [`Transport::new`]; also if neither variable is set.
    pub fn from_env(options: Options) -> Result<Self, Error> {
        let urls = match (variable("AUTHRAI_URL"), variable("AUTHRAI_ISSUER")) {
            (Some(urls), _) => urls,
            (None, Some(issuer)) => {
                // `Self::new` checks the scheme below.
                let allow_http = true;
                parse_url("the issuer", issuer.trim(), allow_http)?.origin().ascii_serialization()
            }
            (None, None) => {
                let message = "set AUTHRAI_URL to a comma-separated list of node URLs";
                return Err(Error::configuration(message));
            }
        };
        Self::new(&urls, options)
    }

    /// Returns the node URLs, without trailing slashes.
    pub fn urls(&self) -> impl ExactSizeIterator<Item = &str> {
        self.0.nodes.iter().map(|url| url.as_str().trim_end_matches('/'))
    }

    /// Sends a request and returns the successful response's JSON, or null if the body is empty.
    ///
    /// # Errors
    /// If no node responds or the request is rejected.
    pub async fn call(&self, request: Request) -> Result<Value, Error> {
        self.call_as(request).await
    }

    /// Like [`Transport::call`], for any type of response.
    pub(crate) async fn call_as<T: DeserializeOwned>(&self, request: Request) -> Result<T, Error> {
        // Boxing keeps this large future out of its callers', even those that rarely get here.
        json_of(Box::pin(self.send(request)).await?).await
    }

    /// Sends a request and returns the last response, regardless of status.
    ///
    /// # Errors
    /// If no node responds.
    pub async fn send(&self, request: Request) -> Result<Response, Error> {
        if !request.path.starts_with('/') {
            return Err(Error::configuration("a request path must start with a slash"));
        }

        let idempotency_key: LazyLock<String> = LazyLock::new(unique_id);
        self.send_with_retries(&request, |node| {
            std::future::ready(Ok(self.prepare(&request, node, &idempotency_key)))
        })
        .await
    }

    /// Builds one attempt of `request`, addressed to `node`.
    fn prepare(
        &self,
        request: &Request,
        node: &Url,
        idempotency_key: &LazyLock<String>,
    ) -> RequestBuilder {
        let url = format!("{}{}", node.as_str().trim_end_matches('/'), request.path);
        let mut builder = self.client_for(node).request(request.method.clone(), url);
        if let Some(token) = &request.access_token {
            builder = builder.bearer_auth(token.expose_secret());
        }

        // Only requests with a key carry the log index. Sending it with verifications and calls
        // would cost each of them a round trip to the leader.
        if let Some(key) = &request.key {
            builder = self.after_own_writes(builder.bearer_auth(key.expose_secret()));
            if request.method == Method::POST {
                builder = builder.header("idempotency-key", idempotency_key.as_str());
            }
        }

        if let Some(json) = &request.json {
            builder = builder.header(header::CONTENT_TYPE, "application/json");
            builder = builder.body(json.expose_secret().to_owned());
        }
        builder
    }

    /// Posts a form to `path` at a node's origin. `form` is called once per attempt.
    pub(crate) async fn post_form<F>(
        &self,
        path: &str,
        form: impl Fn() -> F,
    ) -> Result<Value, Error>
    where
        F: Future<Output = Result<String, Error>>,
    {
        let request = Request::new(Method::POST, path);
        let response = self
            .send_with_retries(&request, |node| {
                let url = format!("{}{path}", node.origin().ascii_serialization());
                let builder = self
                    .after_own_writes(self.client_for(node).post(url))
                    .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
                let form = form();
                async move { Ok(builder.body(form.await?)) }
            })
            .await?;

        json_of(response).await
    }

    pub(crate) fn results(&self) -> &ResultQueue {
        &self.0.results
    }

    pub(crate) fn options(&self) -> &Options {
        &self.0.options
    }

    /// Returns the total timeout of a request that has none of its own.
    pub(crate) fn timeout(&self) -> Duration {
        self.0.options.timeout.unwrap_or(TIMEOUT)
    }

    /// Returns an HTTP client with the same TLS settings, for your own requests to `url`.
    pub fn client_for(&self, url: &Url) -> &Client {
        self.0.clients.of(url)
    }

    /// Sends a request to any server once, in the current trace.
    pub(crate) async fn execute(&self, mut request: reqwest::Request) -> Result<Response, Error> {
        if let Some(traceparent) = trace::current() {
            request.headers_mut().entry(trace::TRACEPARENT).or_insert(traceparent);
        }
        request.url_mut().set_fragment(None);
        let url = request.url().clone();

        let response = self
            .client_for(&url)
            .execute(request)
            .await
            .map_err(|error| Error::no_response(&url, error))?;
        if *response.url() != url {
            return Err(Error::configuration(
                "the client in Options followed a redirect. Build it with Policy::none()",
            ));
        }
        Ok(response)
    }

    fn after_own_writes(&self, request: RequestBuilder) -> RequestBuilder {
        match self.0.log_index.load(Relaxed) {
            0 => request,
            index => request.header("authrai-min-index", index),
        }
    }

    /// Retries until an attempt has a final outcome or the schedule runs out.
    async fn send_with_retries<F>(
        &self,
        request: &Request,
        prepare: impl Fn(&Url) -> F,
    ) -> Result<Response, Error>
    where
        F: Future<Output = Result<RequestBuilder, Error>>,
    {
        let Inner { nodes, options, preferred, .. } = &*self.0;
        let timeout = request.timeout.unwrap_or_else(|| self.timeout()).min(TIMEOUT_MAX);
        let start = Instant::now();
        let deadline = start + timeout;
        let mut schedule = Schedule::new(nodes.len(), preferred.load(Relaxed), start, timeout);
        let mut last =
            Err(Error::unavailable("the deadline passed before any node could be contacted"));

        while let Some(turn) = schedule.next(Instant::now()) {
            // Skip the timer if there is no backoff, because even an expired timer takes a
            // millisecond to fire.
            if turn.not_before > start {
                sleep_until(turn.not_before).await;
            }
            let Ok(prepared) = timeout_at(deadline, prepare(&nodes[turn.node])).await else {
                break;
            };

            let patience =
                if request.is_once { timeout } else { turn.patience.max(request.patience) };
            let end = deadline.min(Instant::now() + patience);
            let (result, retry_reason) =
                self.attempt(request, build_request(prepared?)?, end).await;
            let Some(retry_reason) = retry_reason else {
                preferred.store(turn.node, Relaxed);
                return result;
            };

            preferred.store((turn.node + 1) % nodes.len(), Relaxed);
            if request.is_once && !is_unsent(&result) {
                return result;
            }

            // Prefer a response to a connection error, since it is more informative.
            if result.is_ok() || last.is_err() {
                last = result;
            }
            let jitter = f64::from(random::<1>()[0]) / 255.0;
            schedule.record(turn.node, retry_reason, Instant::now(), jitter);
            if options.fail_fast && schedule.is_all_broken() {
                break;
            }
        }

        last
    }

    async fn attempt(
        &self,
        request: &Request,
        prepared: reqwest::Request,
        end: Instant,
    ) -> Outcome {
        let origin = prepared.url().origin().ascii_serialization();
        let work = async {
            let mut response = self.execute(prepared).await?;
            if let Some(index) = parse_header(response.headers(), "authrai-log-index") {
                self.0.log_index.fetch_max(index, Relaxed);
            }
            if request.is_stream && response.status().is_success() {
                return Ok((response, None));
            }

            let body = read(&mut response).await?;
            let retry_reason = self.retry_reason(&response, &body);
            // Without a URL, reqwest would parse a placeholder.
            let head =
                http::Response::builder().status(response.status()).url(response.url().clone());
            let mut buffered = head.body(body).expect("the status is valid");
            *buffered.headers_mut() = std::mem::take(response.headers_mut());
            Ok::<_, Error>((buffered.into(), retry_reason))
        };

        match timeout_at(end, work).await {
            Ok(Ok((response, retry_reason))) => (Ok(response), retry_reason),
            Ok(Err(error)) => {
                let retry_reason = connection_error(&error).map(|_| RetryReason::Broken);
                (Err(error), retry_reason)
            }
            Err(_) => {
                let message =
                    format!("{origin} did not respond in time. Check that the node is running");
                (Err(Error::unavailable(message)), Some(RetryReason::Silent))
            }
        }
    }

    /// Returns the reason to retry, if a retry could succeed.
    fn retry_reason(&self, response: &Response, body: &[u8]) -> Option<RetryReason> {
        let pause = retry_after(response.headers());
        let code = || serde_json::from_slice::<Value>(body).unwrap_or_default()["code"].clone();

        match response.status().as_u16() {
            // A node omits `Retry-After` if waiting does not help.
            429 if pause.is_none() && code() == "limit_reached" => None,
            429 => Some(RetryReason::Limited(pause.unwrap_or_default())),
            // A third-party service is down, so trying another node would not help.
            503 if code() == "upstream_unavailable" => None,
            408 | 503 => Some(RetryReason::Busy(pause.unwrap_or_default())),
            // A proxy has no healthy node behind it.
            502 | 504 if code().is_null() => Some(RetryReason::Busy(pause.unwrap_or_default())),
            // The cluster was restored or replaced, so it will never have the earlier writes.
            400 | 422 if code() == "index_unknown" => {
                self.0.log_index.store(0, Relaxed);
                Some(RetryReason::Busy(Duration::ZERO))
            }
            _ => None,
        }
    }
}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Transport").field(&self.urls().collect::<Vec<_>>()).finish()
    }
}

fn parse_node_url(text: &str, allow_http: bool) -> Result<Url, Error> {
    let url = parse_url("a node", text.trim(), allow_http)?;
    if url.path().trim_end_matches('/').ends_with("/v1") {
        return Err(Error::configuration("a node URL must not end in /v1"));
    }
    Ok(url)
}

pub(crate) fn build_request(request: RequestBuilder) -> Result<reqwest::Request, Error> {
    request.build().map_err(|error| {
        Error::configuration("the request's URL, key or a header is not valid in HTTP")
            .caused_by(error.without_url())
    })
}

fn connection_error(error: &Error) -> Option<&reqwest::Error> {
    std::error::Error::source(error)?.downcast_ref()
}

/// Returns whether the request definitely reached no node.
fn is_unsent(result: &Result<Response, Error>) -> bool {
    result.as_ref().err().and_then(connection_error).is_some_and(reqwest::Error::is_connect)
}

fn parse_header<T: std::str::FromStr>(headers: &HeaderMap, name: &str) -> Option<T> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    parse_header::<u32>(headers, "retry-after").map(|seconds| Duration::from_secs(seconds.into()))
}

async fn read(response: &mut Response) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    while let Some(chunk) = timeout(IDLE_TIMEOUT, response.chunk())
        .await
        .map_err(|_| Error::unavailable("the response stalled. Check that the node is running"))?
        .map_err(|error| Error::no_response(response.url(), error))?
    {
        if body.len() + chunk.len() > RESPONSE_MAX_BYTES {
            return Err(Error::unexpected("an end"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Returns a successful response's JSON, or converts an error response.
pub(crate) async fn json_of<T: DeserializeOwned>(mut response: Response) -> Result<T, Error> {
    let body = read(&mut response).await?;
    if !response.status().is_success() {
        let problem = serde_json::from_slice(&body).unwrap_or_default();
        return Err(Error::from_response(
            response.status(),
            retry_after(response.headers()),
            &problem,
        ));
    }

    let json = if body.is_empty() { b"null" } else { body.as_slice() };
    serde_json::from_slice(json).map_err(|_| Error::unexpected("JSON"))
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use super::*;

    #[tokio::test]
    async fn the_deadline_does_not_cover_the_body_of_an_audit_check() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let node = std::thread::spawn(move || {
            let (mut client, _) = listener.accept().unwrap();
            assert!(client.read(&mut [0; 4096]).unwrap() > 0);
            client.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\n \n").unwrap();
            client
        });

        let transport = Transport::new(&url, Options::default()).unwrap();
        let request = Request::new(Method::GET, "/v1/audit/verify?environment=live");
        let response = transport.send(request).await.unwrap();

        node.join().unwrap().write_all(b"{}").unwrap();
        assert_eq!(json_of::<Value>(response).await.unwrap(), serde_json::json!({}));
    }

    #[test]
    fn a_proxy_error_is_retried_whatever_json_it_holds() {
        let transport = Transport::new("http://127.0.0.1:1", Options::default()).unwrap();
        for body in [r#""unavailable""#, "[]", "503", "true", "{}", "<html>"] {
            let response = http::Response::builder().status(503).body(body).unwrap().into();
            let reason = transport.retry_reason(&response, body.as_bytes());
            assert!(matches!(reason, Some(RetryReason::Busy(_))), "{body}");
        }
    }
}
