//! The connection to an upstream, over HTTP or stdio. Masks the upstream's secrets in responses.

use std::{error::Error, path::Path, sync::Arc, time::Duration};

use authrai_net::outbound::{TransportError, fault};
use authrai_sys::log_limit::log_limited;
use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header},
    response::Response,
};
use http_body_util::{BodyExt, Either};
use secrecy::SecretString;
use serde_json::Value;
use url::Url;

use crate::{
    config::{Config, ConfigError, ProtocolName, UpstreamConfig},
    detector, limits,
    media_type::JSON,
    rejection::{CREDENTIAL_REJECTED, Rejection, UNREACHABLE, UPSTREAM_INVALID, quote},
    remote::{Payload, Remote},
    secrets::Secrets,
    stdio::{self, Owner, Pool, Program},
    target::Target,
};

/// A request for an upstream, built only from validated values. Many nested futures hold it, so it
/// is passed in a box.
pub struct Outgoing {
    pub method: Method,
    /// Replaces the endpoint's own URL.
    pub url: Option<String>,
    pub headers: HeaderMap,
    /// JSON, unless `headers` has another type.
    pub body: Payload,
}

impl Outgoing {
    pub fn new(
        method: Method,
        url: Option<String>,
        headers: HeaderMap,
        body: Option<String>,
    ) -> Box<Self> {
        Box::new(Self { method, url, headers, body: Either::Left(body.unwrap_or_default()) })
    }
}

/// Sends requests to one upstream: each at most once, and without following redirects.
#[derive(Clone)]
pub struct Endpoint {
    pub name: String,
    /// The server's URL, or `stdio:` for a command.
    pub url: Url,
    /// How long the upstream may stay silent.
    pub timeout: Duration,
    /// The configuration key that sets `timeout`.
    timeout_key: &'static str,
    protocol: ProtocolName,
    transport: Transport,
}

#[derive(Clone)]
enum Transport {
    Http(Box<Remote>),
    Stdio(stdio::Client),
}

/// Sends `HEAD` to the HTTP upstream `name`. A rejected secret is only a warning, because some APIs
/// always return 401 at their base URL.
///
/// # Errors
/// If the upstream's URL, secret or CAs cannot be used, or it does not respond.
pub async fn probe(config: &Config, name: &str) -> Result<Option<String>, ConfigError> {
    let endpoint = Endpoint::new(config, name)?;

    match endpoint.send(Outgoing::new(Method::HEAD, None, HeaderMap::new(), None)).await {
        Ok(_) => Ok(None),
        Err(rejection) if rejection.code == CREDENTIAL_REJECTED => {
            Ok(config.upstreams[name].accounts.is_none().then_some(rejection.detail))
        }
        Err(rejection) => Err(endpoint.setup_error(rejection)),
    }
}

impl Endpoint {
    /// Reads the upstream's secret and CAs. Does not connect.
    pub fn new(config: &Config, name: &str) -> Result<Self, ConfigError> {
        let upstream = &config.upstreams[name];
        let Target::Command(command) = Target::of(upstream)? else {
            return Self::of(name, upstream, config.folder());
        };

        let url = Url::parse("stdio:").map_err(|why| ConfigError::at("command", why))?;
        let pool = Arc::new(Pool::new(Program::new(config, name, command)?));
        let transport = Transport::Stdio(stdio::Client { pool, owner: Owner::Operator });
        Ok(Self::with_transport(name, upstream, url, transport))
    }

    /// Like [`Endpoint::new`] for a `url`, with relative paths that start at `folder`.
    pub fn of(name: &str, config: &UpstreamConfig, folder: &Path) -> Result<Self, ConfigError> {
        let Target::Url(setting) = Target::of(config)? else {
            return Err(ConfigError("a command needs an entry in gateway.yaml".into()));
        };

        let mut secrets = Secrets::default();
        let url = secrets.resolve_url(folder, setting)?;
        let remote = Remote::new(&url, config, folder, secrets)?;
        Ok(Self::with_transport(name, config, url, Transport::Http(Box::new(remote))))
    }

    fn with_transport(name: &str, config: &UpstreamConfig, url: Url, transport: Transport) -> Self {
        let seconds = config.timeout_seconds.map_or(limits::SETUP_TIMEOUT_S, u32::from);
        let (timeout, timeout_key) = match &transport {
            Transport::Http(_) => (Duration::from_secs(seconds.into()), "timeout_seconds"),
            Transport::Stdio(client) => (client.pool.program.start_timeout, "start_seconds"),
        };
        let protocol = config.protocol;
        Self { name: name.to_owned(), url, timeout, timeout_key, protocol, transport }
    }

    /// Lets the upstream stay silent for a whole call, as a slow tool does, unless the operator has
    /// set `timeout_seconds`.
    pub fn for_calls(self, config: &UpstreamConfig) -> Self {
        if config.timeout_seconds.is_some() {
            return self;
        }
        Self { timeout: config.max_call(), timeout_key: "max_call_seconds", ..self }
    }

    /// Makes a new endpoint the successor of one that differs only in its keys.
    pub fn succeeding(mut self, previous: &Self) -> Result<Self, ConfigError> {
        match (&mut self.transport, &previous.transport) {
            (Transport::Http(_), _) if self.url.origin() != previous.url.origin() => {
                return Err(ConfigError("its url has another host, which needs a reload".into()));
            }
            (Transport::Http(remote), Transport::Http(old)) => {
                // The client has the CAs that were loaded.
                remote.client = old.client.clone();
                remote.secrets.inherit(&old.secrets);
            }
            (Transport::Stdio(client), _) => {
                let pool = Arc::get_mut(&mut client.pool);
                if let Some(program) = pool.and_then(|pool| Arc::get_mut(&mut pool.program)) {
                    program.secrets.inherit(previous.secrets());
                }
            }
            (Transport::Http(_), Transport::Stdio(_)) => {}
        }
        Ok(Self { timeout: previous.timeout, timeout_key: previous.timeout_key, ..self })
    }

    /// Returns a copy that sends and masks a person's own token.
    pub fn with_account(&self, token: SecretString) -> Result<Self, ConfigError> {
        let mut endpoint = self.clone();
        let Transport::Http(remote) = &mut endpoint.transport else {
            return Err(ConfigError("a command cannot use personal accounts".into()));
        };

        remote.set_account(token)?;
        Ok(endpoint)
    }

    /// Returns a copy that reaches only the processes of `owner` in `pool`.
    pub fn with_processes(&self, pool: &Arc<Pool>, owner: Owner) -> Self {
        let transport = Transport::Stdio(stdio::Client { pool: Arc::clone(pool), owner });
        Self { transport, ..self.clone() }
    }

    pub fn stdio(&self) -> Option<&stdio::Client> {
        match &self.transport {
            Transport::Stdio(client) => Some(client),
            Transport::Http(_) => None,
        }
    }

    /// Returns whether the upstream has responded to a person's token with 401.
    pub fn was_rejected(&self) -> bool {
        matches!(&self.transport, Transport::Http(remote) if remote.was_rejected())
    }

    fn secrets(&self) -> &Secrets {
        match &self.transport {
            Transport::Http(remote) => &remote.secrets,
            Transport::Stdio(client) => &client.pool.program.secrets,
        }
    }

    /// Sends a request, and returns the response with its body unread.
    ///
    /// # Errors
    /// If the upstream is unreachable, does not respond in time, or rejects the secret.
    pub async fn send(&self, outgoing: Box<Outgoing>) -> Result<Response, Rejection> {
        let Outgoing { method, url, mut headers, body } = *outgoing;
        let text = if let Either::Left(text) = &body { text.as_str() } else { "" };
        let remote = match &self.transport {
            Transport::Http(remote) => remote,
            Transport::Stdio(client) => {
                let on_timeout = || self.timeout_error();
                return Box::pin(client.send(&method, &headers, text, self.timeout, on_timeout))
                    .await;
            }
        };

        if !text.is_empty() {
            headers.entry(header::CONTENT_TYPE).or_insert(HeaderValue::from_static(JSON));
        }
        for (name, value) in &remote.headers {
            headers.insert(name, value.clone());
        }
        headers.entry(header::ACCEPT).or_insert(const { HeaderValue::from_static("*/*") });

        let mut request = Request::new(body);
        *request.method_mut() = method;
        *request.uri_mut() = url
            .map_or_else(|| Ok(remote.uri.clone()), TryInto::try_into)
            .map_err(|_| self.unreachable(TransportError::InvalidUrl))?;
        *request.headers_mut() = headers;

        match tokio::time::timeout(self.timeout, remote.client.request(request)).await {
            Err(_) => Err(self.timeout_error()),
            Ok(Err(error)) if error.is_connect() => Err(self.unreachable(fault::of(&error))),
            Ok(Err(error)) => Err(self.connection_error(&error)),
            // A relayed 401 would make the caller discard its own, valid token.
            Ok(Ok(response)) if response.status() == StatusCode::UNAUTHORIZED => {
                Err(Box::pin(self.unauthorized(remote, response.map(Body::new))).await)
            }
            Ok(Ok(response)) if matches!(response.status().as_u16(), 101 | 407) => {
                let why = format!("or the proxy before it responded with {}", response.status());
                Err(self.bad_gateway(UPSTREAM_INVALID, &why))
            }
            Ok(Ok(response)) => Ok(response.map(Body::new)),
        }
    }

    /// Overwrites each verbatim copy of the secret, which some servers quote in error messages.
    pub fn mask(&self, bytes: Bytes) -> Bytes {
        self.secrets().mask(bytes)
    }

    /// See [`Secrets::hold_back_len`].
    pub fn hold_back_len(&self, chunk: &[u8]) -> usize {
        // A process's messages are masked whole.
        let Transport::Http(remote) = &self.transport else { return 0 };
        remote.secrets.hold_back_len(chunk)
    }

    /// Masks a parsed value, where escapes and chunk boundaries can no longer hide the secret.
    pub fn mask_json(&self, value: &Value) -> Option<Value> {
        serde_json::from_slice(&self.mask(value.to_string().into())).ok()
    }

    /// Quotes the start of a response's body for an error message, without the secret.
    fn quote(&self, body: &[u8]) -> String {
        let json: Value = serde_json::from_slice(body).unwrap_or_default();
        let text = match json["error"]["message"].as_str().or(json["message"].as_str()) {
            Some(message) => message.to_owned(),
            None if json.is_null() => String::from_utf8_lossy(body).into_owned(),
            None => json.to_string(),
        };

        match self.protocol {
            ProtocolName::Http | ProtocolName::Git => self.quote_text(&text),
            // The body may be a URL elicitation, and the model would show its link to the user.
            ProtocolName::Mcp => self.quote_text(&without_urls(&text)),
        }
    }

    /// Quotes text from the upstream, with secrets redacted.
    pub fn quote_text(&self, text: &str) -> String {
        quote(self.secrets().redact(&detector::mask(&self.url, text)).trim())
    }

    /// Appends a quote from the upstream's response body, unless it is empty.
    pub fn with_quote(&self, rejection: Rejection, body: &[u8]) -> Rejection {
        if body.trim_ascii().is_empty() {
            return rejection;
        }
        rejection.with_note(&format!("The upstream said: {}", self.quote(body)))
    }

    /// Reports that the upstream stayed silent for longer than its timeout.
    pub fn timeout_error(&self) -> Rejection {
        let seconds = self.timeout.as_secs();
        let cause = format!("it sent nothing for {seconds} s, its {}", self.timeout_key);
        self.log_failure(Rejection::outcome_unknown(StatusCode::GATEWAY_TIMEOUT, &cause))
    }

    /// Reports that the connection failed after the request was sent.
    pub fn connection_error(&self, error: &(dyn Error + 'static)) -> Rejection {
        let cause = fault::cause(fault::of(error));
        self.log_failure(Rejection::outcome_unknown(StatusCode::BAD_GATEWAY, cause))
    }

    /// Reports a response that cannot be relayed. `why` completes a sentence that starts with "The
    /// upstream NAME".
    pub fn bad_gateway(&self, code: &'static str, why: &str) -> Rejection {
        let detail = format!("The upstream {} {why}.", self.name);
        self.log_failure(Rejection::new(StatusCode::BAD_GATEWAY, code, detail))
    }

    /// Converts a rejection into an error for `add` and `pin`, whose requests have no side effects.
    pub fn setup_error(&self, rejection: Rejection) -> ConfigError {
        ConfigError(match rejection.data()["cause"].as_str() {
            Some(cause) if self.stdio().is_some() => format!(
                "The upstream {} started, but {cause}. Run its command by hand to see why.",
                self.name
            ),
            Some(cause) => format!(
                "The upstream {} did not respond: {cause}. Check the scheme and port of its url.",
                self.name
            ),
            None => rejection.detail,
        })
    }

    fn unreachable(&self, error: TransportError) -> Rejection {
        let fix = match error {
            TransportError::UnknownCa => {
                "Set its ca_file (--upstream-ca-file in `add`) to the private CA's PEM file"
            }
            TransportError::WrongName => "Use a host name that is in its certificate",
            TransportError::CertificateExpired
            | TransportError::CertificateNotYetValid
            | TransportError::CertificateOfCa
            | TransportError::BadCertificate => "It needs a valid server certificate from a CA",
            TransportError::NotTls => "Check the scheme and port of its url",
            TransportError::ProxyUnreachable
            | TransportError::ProxyLogin
            | TransportError::ProxyRejected => "Check the gateway's HTTPS_PROXY and NO_PROXY",
            _ => "Check its url, and that it is running",
        };

        let why = format!("is unreachable, so nothing was sent: {}. {fix}", fault::cause(error));
        self.bad_gateway(UNREACHABLE, &why)
    }

    async fn unauthorized(&self, remote: &Remote, response: Response) -> Rejection {
        let rejection = self.bad_gateway(CREDENTIAL_REJECTED, &remote.record_rejection());
        self.with_quote(rejection, &read_body_start(response, |_| false).await)
    }

    fn log_failure(&self, rejection: Rejection) -> Rejection {
        let upstream = &self.name;
        let error = &rejection.detail;
        let cause = format!("{upstream} {}", rejection.code);
        log_limited!(warn, &cause, "an upstream failed", %upstream, %error);
        rejection
    }
}

fn is_word_boundary(c: char) -> bool {
    c.is_whitespace() || c == '"'
}

/// Replaces each word that contains a URL, or a JSON escape that could disguise one.
fn without_urls(text: &str) -> String {
    let mut output = String::new();
    for piece in text.split_inclusive(is_word_boundary) {
        let word = piece.trim_end_matches(is_word_boundary);
        let may_be_url = [":/", r":\", r"\u00"].iter().any(|mark| word.contains(mark));
        output += if may_be_url { "[omitted]" } else { word };
        output += &piece[word.len()..];
    }
    output
}

/// Returns the next piece of a response's body, or `None` at its end. Trailers are dropped.
pub async fn next_chunk(response: &mut Response) -> Result<Option<Bytes>, axum::Error> {
    while let Some(frame) = response.body_mut().frame().await {
        if let Ok(data) = frame?.into_data() {
            return Ok(Some(data));
        }
    }
    Ok(None)
}

/// Reads the start of a response that will not be relayed. Stops at the read-ahead limit, after a
/// short timeout, or when `is_last` returns true for a chunk.
pub async fn read_body_start(
    mut response: Response,
    mut is_last: impl FnMut(&[u8]) -> bool,
) -> Vec<u8> {
    let mut start = Vec::new();
    let reading = async {
        while start.len() <= limits::READ_AHEAD_BYTES
            && let Ok(Some(chunk)) = next_chunk(&mut response).await
        {
            start.extend_from_slice(&chunk);
            if is_last(&chunk) {
                break;
            }
        }
    };

    let _ = tokio::time::timeout(limits::PROBE_TIMEOUT, reading).await;
    start
}
