//! The HTTP client for tenant-supplied URLs. It never follows redirects, which would bypass the
//! SSRF guard.
//!
//! Direct connections use an address returned by the guard. With a proxy, the guard still checks
//! the name before each request, but the proxy then resolves it again. DNS rebinding could
//! therefore send the proxy to a private address. Such a request still fails, because guarded URLs
//! use https and a private server has no certificate for that name.

use std::{sync::Arc, time::Duration};

use reqwest::{
    Method, RequestBuilder, Response,
    dns::{Name, Resolve, Resolving},
    header::{self, HeaderMap, HeaderValue},
    redirect,
};
use tokio::time::timeout;
use url::Url;

use super::{
    fault::{self, TransportError},
    guard::Guard,
    network::Network,
};
use crate::dns::ResolveError;

/// Sends requests only to addresses that its guard allows. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    direct: reqwest::Client,
    /// `Some` if a proxy is configured. The proxy itself may have a private address.
    proxied: Option<reqwest::Client>,
    lookup: Lookup,
    network: Network,
    limit: Duration,
}

impl Client {
    /// Creates a client that waits up to `limit` for the response headers. DNS and connect timeouts
    /// are shorter, so an error identifies the step that timed out. If `kept_for` is set, one idle
    /// connection per server stays open that long.
    pub fn new(
        guard: &Arc<Guard>,
        network: &Network,
        limit: Duration,
        kept_for: Option<Duration>,
    ) -> Self {
        let lookup = Lookup { guard: Arc::clone(guard), limit: limit * 4 / 5 };
        let builder = || builder(network, kept_for).connect_timeout(limit * 9 / 10);

        Self {
            direct: build(builder().dns_resolver(lookup.clone())),
            proxied: network.proxy.clone().map(|proxy| build(builder().proxy(proxy))),
            lookup,
            network: network.clone(),
            limit,
        }
    }

    /// Sends a request, customized by `fill`, to a URL validated by [`super::check_url`]. The
    /// caller must bound the time and size of the response body.
    ///
    /// # Errors
    ///
    /// Returns the reason no response was received.
    pub async fn send(
        &self,
        method: Method,
        url: &Url,
        fill: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, TransportError> {
        let routed = async {
            if let Some(proxied) = &self.proxied
                && self.network.is_behind_proxy(url)
            {
                self.lookup.check(url).await?;
                let request = fill(proxied.request(method, url.clone()));
                execute(request, url).await.map_err(behind_proxy)
            } else {
                let request = fill(self.direct.request(method, url.clone()));
                execute(request, url).await
            }
        };

        timeout(self.limit, routed).await.map_err(|_| TransportError::Timeout)?
    }
}

impl Network {
    /// Returns a client with no SSRF guard, for operator-supplied URLs. Plain http bypasses the
    /// proxy, because cloud metadata services must be reached directly.
    pub fn unguarded_client(&self, connect_within: Duration) -> reqwest::Client {
        let mut builder = builder(self, Some(connect_within)).connect_timeout(connect_within);
        if let Some(proxy) = &self.https_proxy {
            builder = builder.proxy(proxy.clone());
        }
        build(builder)
    }
}

async fn execute(request: RequestBuilder, url: &Url) -> Result<Response, TransportError> {
    request.send().await.map_err(|error| {
        // The URL's query may contain a secret.
        let error = error.without_url();
        tracing::debug!(?error, host = url.host_str(), "an outbound request failed");
        fault::of(&error)
    })
}

fn build(builder: reqwest::ClientBuilder) -> reqwest::Client {
    builder.build().expect("the TLS settings are for the rustls that reqwest uses")
}

fn builder(network: &Network, kept_for: Option<Duration>) -> reqwest::ClientBuilder {
    let uncompressed = (header::ACCEPT_ENCODING, HeaderValue::from_static("identity"));
    let builder = reqwest::Client::builder()
        .tls_backend_preconfigured(rustls::ClientConfig::clone(&network.tls))
        .no_proxy()
        .redirect(redirect::Policy::none())
        .user_agent(concat!("AuthRAI/", env!("CARGO_PKG_VERSION")))
        .default_headers(HeaderMap::from_iter([uncompressed]))
        // Tolerate malformed response headers, so that the caller still gets the status code.
        .http1_allow_spaces_after_header_name_in_responses(true)
        .http1_allow_obsolete_multiline_headers_in_responses(true)
        .http1_ignore_invalid_headers_in_responses(true);

    match kept_for {
        None => builder.pool_max_idle_per_host(0),
        Some(time) => builder.pool_max_idle_per_host(1).pool_idle_timeout(time),
    }
}

/// Blames connection failures on the proxy, since it is the only host the node connects to.
fn behind_proxy(error: TransportError) -> TransportError {
    let cannot_connect = matches!(
        error,
        TransportError::Unresolved | TransportError::Refused | TransportError::Unreachable
    );
    if cannot_connect { TransportError::ProxyUnreachable } else { error }
}

/// Resolves names through the guard, with a timeout.
#[derive(Clone)]
struct Lookup {
    guard: Arc<Guard>,
    limit: Duration,
}

impl Lookup {
    /// Checks the host name in `url`. IP literals were already checked by [`super::check_url`].
    async fn check(&self, url: &Url) -> Result<(), TransportError> {
        let Some(name) = url.domain() else { return Ok(()) };
        // A name that the operator allows may be resolvable only by the proxy.
        if self.guard.private_hosts().allows_name(name) {
            return Ok(());
        }

        let name = name.parse().map_err(|_| TransportError::Unresolved)?;
        self.resolve(name).await.map(drop).map_err(|error| fault::of(&*error))
    }
}

impl Resolve for Lookup {
    fn resolve(&self, name: Name) -> Resolving {
        let lookup = timeout(self.limit, self.guard.resolve(name));
        Box::pin(async { lookup.await.map_err(|_| ResolveError::DnsFailed)? })
    }
}
