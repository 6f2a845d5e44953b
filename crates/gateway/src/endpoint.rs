//! The connection to an upstream, and the only code that sees its secret.

use std::{path::Path, time::Duration};

use authrai_net::outbound::{TransportError, fault};
use authrai_sys::{log_limit::log_limited, variables};
use axum::{
    body::Bytes,
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use memchr::memmem;
use reqwest::{Certificate, Client, redirect};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use url::Url;

use crate::{
    config::{
        Config, ConfigError, ProtocolName, UpstreamConfig, is_loopback, parse_url, read,
        read_secret,
    },
    limits,
    media_type::JSON,
    rejection::{CREDENTIAL_REJECTED, Rejection, UNREACHABLE, UPSTREAM_INVALID, quote},
    url_keys,
};

/// A request for an upstream, built only from validated values.
pub struct Outgoing {
    pub method: Method,
    pub url: Url,
    pub headers: HeaderMap,
    /// JSON, unless `headers` has another type.
    pub body: Option<String>,
}

/// Sends requests to one upstream: each at most once, and without following redirects.
pub struct Endpoint {
    pub name: String,
    pub url: Url,
    /// How long the upstream may stay silent.
    pub timeout: Duration,
    /// The header that carries the secret.
    pub secret_header: HeaderName,
    protocol: ProtocolName,
    client: Client,
    /// The configured headers, including the secret.
    headers: HeaderMap,
    /// Each form of the secret that a response could quote.
    secrets: Vec<SecretString>,
    /// The variable or file that the secret came from.
    secret_source: Option<String>,
}

/// Sends `HEAD` to the URL of the HTTP upstream `name`. Returns a warning if that rejects the
/// secret, which some APIs do at their base URL whatever the secret is.
///
/// # Errors
/// If the upstream's URL, secret or CAs cannot be used, or it does not respond.
pub async fn probe(config: &Config, name: &str) -> Result<Option<String>, ConfigError> {
    let endpoint = Endpoint::new(config, name)?;
    let (url, headers) = (endpoint.url.clone(), HeaderMap::new());
    match endpoint.send(Outgoing { method: Method::HEAD, url, headers, body: None }).await {
        Ok(_) => Ok(None),
        Err(rejection) if rejection.code == CREDENTIAL_REJECTED => Ok(Some(rejection.detail)),
        Err(rejection) => Err(endpoint.setup_error(rejection)),
    }
}

impl Endpoint {
    /// Reads the upstream's secret and CAs. Does not connect.
    pub fn new(config: &Config, name: &str) -> Result<Self, ConfigError> {
        Self::of(name, &config.upstreams[name], config.folder())
    }

    /// Like [`Endpoint::new`], with relative paths that start at `folder`.
    pub fn of(name: &str, own: &UpstreamConfig, folder: &Path) -> Result<Self, ConfigError> {
        let url = parse_url("url", &own.url)?;
        let (variable, file) = (own.secret_env.as_deref(), own.secret_file.as_deref());
        let secret = read_secret(folder, "secret", variable, file)?;
        let secret_header = header_name(own.secret_header.as_deref().unwrap_or("authorization"))?;
        let mut headers = fixed_headers(own)?;
        let mut secrets = Vec::new();
        if let Some(secret) = secret {
            let scheme = (secret_header == header::AUTHORIZATION).then_some("Bearer");
            let scheme = own.secret_scheme.as_deref().or(scheme).unwrap_or_default();
            secrets = forms_of(scheme, secret);
            headers.insert(&secret_header, credential(scheme, &secrets[0])?);
        }
        let seconds = own.timeout_seconds.map_or(limits::UPSTREAM_TIMEOUT_S, u32::from);
        Ok(Self {
            name: name.to_owned(),
            client: client(&url, own.ca_file.as_ref().map(|file| folder.join(file)).as_deref())?,
            url,
            timeout: Duration::from_secs(seconds.into()),
            secret_header,
            protocol: own.protocol,
            headers,
            secrets,
            secret_source: own.secret_env.clone().or(file.map(|it| it.display().to_string())),
        })
    }

    /// Sends a request, and returns the response with its body unread.
    ///
    /// # Errors
    /// If the upstream is unreachable, does not respond in time, or rejects the secret.
    pub async fn send(&self, outgoing: Outgoing) -> Result<reqwest::Response, Rejection> {
        let Outgoing { method, url, mut headers, body } = outgoing;
        if body.is_some() {
            headers.entry(header::CONTENT_TYPE).or_insert(HeaderValue::from_static(JSON));
        }
        for (name, value) in &self.headers {
            headers.insert(name, value.clone());
        }

        let mut request = reqwest::Request::new(method, url);
        *request.headers_mut() = headers;
        *request.body_mut() = body.map(Into::into);
        match tokio::time::timeout(self.timeout, self.client.execute(request)).await {
            Err(_) => Err(self.silent()),
            Ok(Err(error)) if error.is_connect() => Err(self.unreachable(fault::of(&error))),
            Ok(Err(error)) => Err(self.broken(&error)),
            // A relayed 401 would make the caller discard its own, valid token.
            Ok(Ok(response)) if response.status() == StatusCode::UNAUTHORIZED => {
                Err(Box::pin(self.unauthorized(response)).await)
            }
            Ok(Ok(response)) if matches!(response.status().as_u16(), 101 | 407) => {
                let why = format!("or the proxy before it responded with {}", response.status());
                Err(self.bad_gateway(UPSTREAM_INVALID, &why))
            }
            Ok(Ok(response)) => Ok(response),
        }
    }

    /// Overwrites each verbatim copy of the secret, which some servers quote in error messages.
    ///
    /// A copy that spans two chunks is missed. Holding back a chunk's end while it could start the
    /// secret would let a caller who controls the content guess the secret byte by byte.
    pub fn mask(&self, mut bytes: Bytes) -> Bytes {
        for secret in self.secrets.iter().map(|secret| secret.expose_secret().as_bytes()) {
            if secret.len() < limits::MASKED_MIN_BYTES || memmem::find(&bytes, secret).is_none() {
                continue;
            }

            let mut masked = bytes.to_vec();
            for at in memmem::find_iter(&bytes, secret) {
                masked[at..at + secret.len()].fill(b'*');
            }
            bytes = masked.into();
        }
        bytes
    }

    /// Masks a parsed value, in which no escape or chunk boundary hides the secret any longer.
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
            ProtocolName::Http => self.quote_text(&text),
            // The body may be a URL elicitation, and the model would show its link to the user.
            ProtocolName::Mcp => self.quote_text(&without_urls(&text)),
        }
    }

    /// Quotes something that the upstream said, without the secret.
    pub fn quote_text(&self, text: &str) -> String {
        let text = url_keys::mask(&self.url, text);
        // An upstream can quote a secret that is too short to mask everywhere.
        let secrets = self.secrets.iter().map(ExposeSecret::expose_secret);
        quote(secrets.fold(text, |text, secret| text.replace(secret, "***")).trim())
    }

    /// Adds what the upstream said to a rejection, if it said anything.
    pub fn with_quote(&self, rejection: Rejection, body: &[u8]) -> Rejection {
        if body.trim_ascii().is_empty() {
            return rejection;
        }
        rejection.with_note(&format!("The upstream said: {}", self.quote(body)))
    }

    /// Reports that the upstream stayed silent for longer than its timeout.
    pub fn silent(&self) -> Rejection {
        let seconds = self.timeout.as_secs();
        let cause = format!("it sent nothing for {seconds} s, its timeout_seconds");
        self.logged(Rejection::outcome_unknown(StatusCode::GATEWAY_TIMEOUT, &cause))
    }

    /// Reports that the connection failed after the request was sent.
    pub fn broken(&self, error: &reqwest::Error) -> Rejection {
        let cause = fault::cause(fault::of(error));
        self.logged(Rejection::outcome_unknown(StatusCode::BAD_GATEWAY, cause))
    }

    /// Reports a response that cannot be relayed. `why` continues "The upstream NAME".
    pub fn bad_gateway(&self, code: &'static str, why: &str) -> Rejection {
        let detail = format!("The upstream {} {why}.", self.name);
        self.logged(Rejection::new(StatusCode::BAD_GATEWAY, code, detail))
    }

    /// Converts the failure of a request that has no effect, for `add` and `pin`.
    pub fn setup_error(&self, rejection: Rejection) -> ConfigError {
        ConfigError(match rejection.data()["cause"].as_str() {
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
            | TransportError::ProxyRefused => "Check the gateway's HTTPS_PROXY and NO_PROXY",
            _ => "Check its url, and that it is running",
        };
        let why = format!("is unreachable, so nothing was sent: {}. {fix}", fault::cause(error));
        self.bad_gateway(UNREACHABLE, &why)
    }

    async fn unauthorized(&self, response: reqwest::Response) -> Rejection {
        let why = match &self.secret_source {
            Some(source) => format!(
                "rejected the gateway's upstream credential (401). Check the secret in {source}, \
                 and that the upstream expects it in the {} header (secret_header, or \
                 --secret-header in `add`)",
                self.secret_header
            ),
            None => "requires an upstream credential (401), but the gateway has none. Set its \
                     secret_env (--secret-env in `add`) or secret_file"
                .to_owned(),
        };

        let rejection = self.bad_gateway(CREDENTIAL_REJECTED, &why);
        self.with_quote(rejection, &start_of(response, |_| false).await)
    }

    fn logged(&self, rejection: Rejection) -> Rejection {
        let (upstream, error) = (&self.name, &rejection.detail);
        let cause = format!("{upstream} {}", rejection.code);
        log_limited!(warn, &cause, "an upstream failed", %upstream, %error);
        rejection
    }
}

fn header_name(name: &str) -> Result<HeaderName, ConfigError> {
    name.parse().map_err(|_| {
        ConfigError(
            "secret_header and headers need header names such as X-Api-Key, without a value".into(),
        )
    })
}

fn fixed_headers(own: &UpstreamConfig) -> Result<HeaderMap, ConfigError> {
    let mut headers = HeaderMap::new();
    // GitHub rejects requests without one.
    headers.insert(header::USER_AGENT, HeaderValue::from_static("authrai-gateway"));
    for (name, value) in &own.headers {
        let invalid = |_| ConfigError(format!("the value of the header {name} is not valid"));
        headers.insert(header_name(name)?, value.parse().map_err(invalid)?);
    }
    Ok(headers)
}

/// Returns the secret as it is sent, followed by any other form that the upstream knows.
fn forms_of(scheme: &str, secret: SecretString) -> Vec<SecretString> {
    let text = secret.expose_secret();
    if !scheme.eq_ignore_ascii_case("basic") {
        return vec![secret];
    }

    let decoded = STANDARD.decode(text).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let pair = decoded.as_deref().unwrap_or(text);
    let Some((user, password)) = pair.split_once(':') else { return vec![secret] };

    // A user is often an account ID that responses contain, unless the password is a dummy.
    let key = if password.len() < limits::MASKED_MIN_BYTES { user } else { password };
    vec![STANDARD.encode(pair).into(), key.into()]
}

/// Replaces each word that contains a URL, or a JSON escape that could disguise one.
fn without_urls(text: &str) -> String {
    let is_boundary = |c: char| c.is_whitespace() || c == '"';

    let mut kept = String::new();
    for piece in text.split_inclusive(is_boundary) {
        let word = piece.trim_end_matches(is_boundary);
        let may_be_url = [":/", r":\", r"\u00"].iter().any(|mark| word.contains(mark));
        kept += if may_be_url { "[omitted]" } else { word };
        kept += &piece[word.len()..];
    }
    kept
}

/// Reads the start of a response that is not relayed: as much as arrives promptly, up to the chunk
/// that `is_last`.
pub async fn start_of(
    mut response: reqwest::Response,
    mut is_last: impl FnMut(&[u8]) -> bool,
) -> Vec<u8> {
    let mut start = Vec::new();
    let reading = async {
        while start.len() <= limits::READ_AHEAD_BYTES
            && let Ok(Some(chunk)) = response.chunk().await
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

fn credential(scheme: &str, secret: &SecretString) -> Result<HeaderValue, ConfigError> {
    let text = format!("{scheme} {}", secret.expose_secret());
    let mut value = HeaderValue::from_str(text.trim_start()).map_err(|_| {
        ConfigError("the secret has several lines or a control character. Copy it again".into())
    })?;
    value.set_sensitive(true);
    Ok(value)
}

fn client(url: &Url, ca_file: Option<&Path>) -> Result<Client, ConfigError> {
    // In HTTP/2, one slow reader would stall the other callers on its connection.
    let mut builder = Client::builder()
        .http1_only()
        .redirect(redirect::Policy::none())
        .retry(reqwest::retry::never())
        .connect_timeout(limits::CONNECT_TIMEOUT)
        .pool_idle_timeout(limits::POOL_IDLE_TIMEOUT);
    match is_loopback(url) {
        true => builder = builder.no_proxy(),
        // reqwest ignores an invalid proxy and would connect directly.
        false => variables::check(variables::PROXIES).map_err(|it| ConfigError(it.to_string()))?,
    }
    if let Some(path) = ca_file {
        let pem = read(path, "Check ca_file")?;
        let found = Certificate::from_pem_bundle(pem.as_bytes()).ok().filter(|it| !it.is_empty());
        let none = || ConfigError(format!("ca_file: {} has no PEM certificate", path.display()));
        builder = builder.tls_certs_merge(found.ok_or_else(none)?);
    }
    builder.build().map_err(|error| {
        let cause = fault::chain(&error).last().map(ToString::to_string).unwrap_or_default();
        ConfigError(format!("cannot set up TLS: {cause}. Check ca_file and the system's CAs"))
    })
}
