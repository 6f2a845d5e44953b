//! The HTTP client of an upstream with a `url`, and the headers that authenticate it.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use authrai_sys::variables;
use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, HeaderValue, Uri, header},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use http_body_util::Either;
use hyper_util::{
    client::{legacy::Client, proxy::matcher::Matcher},
    rt::{TokioExecutor, TokioTimer},
};
use rustls::{
    ClientConfig,
    pki_types::{CertificateDer, pem::PemObject},
};
use rustls_platform_verifier::Verifier;
use secrecy::{ExposeSecret, SecretString};
use url::Url;

use crate::{
    config::{ConfigError, ProtocolName, UpstreamConfig, is_loopback, read, read_secret},
    dialer::{Dialer, NetworkPath},
    limits,
    secrets::Secrets,
};

/// The user name beside a forge's token. A GitHub App's token needs this one. GitLab and Gitea accept
/// any with an access token, and so does GitHub with a personal one.
const FORGE_USER: &str = "x-access-token";

/// A request's body: whole, or streamed from the caller.
pub type Payload = Either<String, Body>;

/// A server that is reached over HTTP. Clones share their connections.
#[derive(Clone)]
pub struct Remote {
    /// Follows no redirect, and repeats a request only if it was never written. reqwest wraps the same
    /// client in layers that would take a tenth of a call's instructions.
    pub client: Client<Dialer, Payload>,
    pub uri: Uri,
    /// The configured headers, including the secret.
    pub headers: HeaderMap,
    pub secrets: Secrets,
    secret_header: HeaderName,
    scheme: String,
    source: Source,
}

/// Where the secret is from.
#[derive(Clone)]
enum Source {
    None,
    /// A secret that all callers share. Holds the name of the variable or file that contains it.
    Shared(String),
    Account {
        was_rejected: Arc<AtomicBool>,
    },
}

impl Remote {
    /// Reads the upstream's CAs and credentials, and adds the credentials to `secrets` for masking.
    /// Relative paths start at `folder`.
    pub fn new(
        url: &Url,
        config: &UpstreamConfig,
        folder: &Path,
        mut secrets: Secrets,
    ) -> Result<Self, ConfigError> {
        let variable = config.secret_env.as_deref();
        let file = config.secret_file.as_deref();
        let secret = read_secret(folder, "secret", variable, file)?;
        let source = config.secret_env.clone().or(file.map(|path| path.display().to_string()));

        let secret_header = secret_header(config)?;
        let usual_scheme = match config.protocol {
            _ if secret_header != header::AUTHORIZATION => "",
            ProtocolName::Mcp | ProtocolName::Http => "Bearer",
            ProtocolName::Git => "Basic",
        };
        let ca_file = config.ca_file.as_ref().map(|file| folder.join(file));

        let mut headers = fixed_headers(config, folder, &mut secrets)?;
        let host: HeaderValue =
            url.authority().parse().map_err(|why| ConfigError::at("url", why))?;
        headers.entry(header::HOST).or_insert(host);
        let path = Arc::new(network_path(url)?);
        if let Some(credentials) = path.proxy_authorization() {
            headers.entry(header::PROXY_AUTHORIZATION).or_insert(credentials.clone());
        }
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(limits::POOL_IDLE_TIMEOUT)
            .build(Dialer { path, tls: Arc::new(tls_config(ca_file.as_deref())?) });

        let mut remote = Self {
            headers,
            client,
            uri: url.as_str().parse().map_err(|why| ConfigError::at("url", why))?,
            secrets,
            secret_header,
            scheme: config.secret_scheme.as_deref().unwrap_or(usual_scheme).to_owned(),
            source: source.map_or(Source::None, Source::Shared),
        };

        if let Some(mut secret) = secret {
            let needs_user =
                config.protocol == ProtocolName::Git && remote.scheme.eq_ignore_ascii_case("basic");
            if needs_user && !secret.expose_secret().contains(':') {
                secret = format!("{FORGE_USER}:{}", secret.expose_secret()).into();
            }
            remote.set_secret(secret)?;
        }
        Ok(remote)
    }

    /// Authenticates with a person's own token.
    pub fn set_account(&mut self, token: SecretString) -> Result<(), ConfigError> {
        self.source = Source::Account { was_rejected: Arc::default() };
        self.set_secret(token)
    }

    fn set_secret(&mut self, secret: SecretString) -> Result<(), ConfigError> {
        let forms = forms_of(&self.scheme, secret);
        for form in &forms {
            self.secrets.add(form.expose_secret());
        }

        self.headers.insert(&self.secret_header, credential(&self.scheme, &forms[0])?);
        Ok(())
    }

    /// Returns whether the upstream has responded to a person's token with 401.
    pub fn was_rejected(&self) -> bool {
        match &self.source {
            Source::Account { was_rejected } => was_rejected.load(Ordering::Relaxed),
            Source::None | Source::Shared(_) => false,
        }
    }

    /// Records a 401, and returns an explanation that follows "The upstream NAME".
    pub fn record_rejection(&self) -> String {
        match &self.source {
            Source::Account { was_rejected } => {
                was_rejected.store(true, Ordering::Relaxed);
                "rejected the token of your own account (401), and the request was not repeated. \
                 Try again, and if that fails too, reconnect the account"
                    .to_owned()
            }
            Source::Shared(source) => format!(
                "rejected the gateway's upstream credential (401). Check the secret in {source}, \
                 and that the upstream expects it in the {} header (secret_header, or \
                 --secret-header in `add`)",
                self.secret_header
            ),
            Source::None => "requires an upstream credential (401), but the gateway has none. If \
                             each person signs in to it, remove it if it was added, and run `authrai \
                             gateway add` with --oauth. For a shared key, set its secret_env \
                             (--secret-env in `add`) or secret_file"
                .to_owned(),
        }
    }
}

/// Returns the header that carries an upstream's secret.
pub fn secret_header(config: &UpstreamConfig) -> Result<HeaderName, ConfigError> {
    header_name(config.secret_header.as_deref().unwrap_or("authorization"))
}

fn header_name(name: &str) -> Result<HeaderName, ConfigError> {
    name.parse().map_err(|_| {
        ConfigError(
            "secret_header and headers need header names such as X-Api-Key, without a value".into(),
        )
    })
}

fn fixed_headers(
    config: &UpstreamConfig,
    folder: &Path,
    secrets: &mut Secrets,
) -> Result<HeaderMap, ConfigError> {
    let mut headers = HeaderMap::new();
    // GitHub rejects requests that have no `User-Agent`, and some forges recognize git by it.
    let user_agent = match config.protocol {
        ProtocolName::Mcp | ProtocolName::Http => "authrai-gateway",
        ProtocolName::Git => "git/2.0 (authrai-gateway)",
    };
    headers.insert(header::USER_AGENT, HeaderValue::from_static(user_agent));

    for (name, setting) in &config.headers {
        let header = header_name(name)?;
        let text = secrets
            .resolve(folder, setting)
            .map_err(|why| ConfigError::at(format!("headers.{name}"), why))?;

        let mut value = HeaderValue::from_bytes(text.as_bytes())
            .map_err(|_| ConfigError(format!("the value of the header {name} is not valid")))?;
        value.set_sensitive(setting.as_plain().is_none());
        headers.insert(header, value);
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

    // Mask the user name only if the password is a dummy. Otherwise the user name is often an
    // account ID that legitimately appears in responses.
    let key = if password.len() < limits::MASKED_MIN_BYTES { user } else { password };
    vec![STANDARD.encode(pair).into(), key.into()]
}

fn credential(scheme: &str, secret: &SecretString) -> Result<HeaderValue, ConfigError> {
    let text = format!("{scheme} {}", secret.expose_secret());
    let mut value = HeaderValue::from_bytes(text.trim_start().as_bytes()).map_err(|_| {
        ConfigError("the secret has several lines or a control character. Copy it again".into())
    })?;
    value.set_sensitive(true);
    Ok(value)
}

/// Applies the proxy variables to `url`.
fn network_path(url: &Url) -> Result<NetworkPath, ConfigError> {
    if is_loopback(url) {
        return Ok(NetworkPath::Direct);
    }

    // The matcher ignores an invalid proxy, so the gateway would connect directly.
    variables::check(variables::PROXIES).map_err(|error| ConfigError(error.to_string()))?;
    let origin = url.origin().ascii_serialization();
    let origin = origin.parse().map_err(|error| ConfigError::at("url", error))?;
    Ok(match Matcher::from_env().intercept(&origin) {
        None => NetworkPath::Direct,
        Some(proxy) if url.scheme() == "https" => NetworkPath::Tunneled(proxy),
        Some(proxy) => NetworkPath::Forwarded(proxy),
    })
}

/// Trusts the system's CAs, and those in `ca_file`.
fn tls_config(ca_file: Option<&Path>) -> Result<ClientConfig, ConfigError> {
    let mut cas = Vec::new();
    if let Some(path) = ca_file {
        let pem = read(path, "Check ca_file")?;
        let parsed: Result<_, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        cas = parsed.unwrap_or_default();
        if cas.is_empty() {
            return Err(ConfigError(format!("ca_file: {} has no PEM certificate", path.display())));
        }
    }

    let provider = Arc::new(authrai_net::crypto_provider());
    let verifier = Verifier::new_with_extra_roots(cas, Arc::clone(&provider)).map_err(tls_error)?;
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(tls_error)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    // In HTTP/2, one slow reader would stall the other callers on its connection.
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

fn tls_error(cause: impl std::fmt::Display) -> ConfigError {
    ConfigError(format!("cannot set up TLS: {cause}. Check ca_file and the system's CAs"))
}

/// Builds a client for the CLI that reaches `url` as the gateway would, and follows no redirect.
///
/// # Errors
/// If the CAs or the proxy variables are invalid.
pub fn http_client(url: &Url, ca_file: Option<&Path>) -> Result<reqwest::Client, ConfigError> {
    let mut builder = reqwest::Client::builder()
        .tls_backend_preconfigured(tls_config(ca_file)?)
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(limits::CONNECT_TIMEOUT);
    if matches!(network_path(url)?, NetworkPath::Direct) {
        builder = builder.no_proxy();
    }
    builder.build().map_err(tls_error)
}
