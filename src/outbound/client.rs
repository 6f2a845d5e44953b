//! The HTTP client for URLs that tenants choose. It follows no redirect, which would bypass the guard.

use std::{sync::Arc, time::Duration};

use http_body_util::Full;
use hyper::{
    Response,
    body::{Bytes, Incoming},
    header,
    http::request,
};
use hyper_util::{
    client::legacy,
    rt::{TokioExecutor, TokioTimer},
};
use url::Url;

use super::{
    connector::Connector,
    fault::{self, Fault},
    guard::Guard,
    network::Network,
};

/// What happens to a connection after its request.
#[derive(Debug, Clone, Copy)]
pub enum Connections {
    /// It is closed.
    Closed,
    /// One connection to each server stays open for this time.
    KeptFor(Duration),
}

/// Sends requests to addresses that its guard allows. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    http: legacy::Client<Connector, Full<Bytes>>,
    limit: Duration,
}

impl Client {
    /// Creates a client that waits for at most `limit` until the head of a response has arrived.
    pub fn new(guard: &Arc<Guard>, network: &Network, limit: Duration, kept: Connections) -> Self {
        let mut builder = legacy::Client::builder(TokioExecutor::new());
        builder.timer(TokioTimer::new()).pool_timer(TokioTimer::new());
        // A careless header must not hide the status.
        builder
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_ignore_invalid_headers_in_responses(true);
        match kept {
            Connections::Closed => builder.pool_max_idle_per_host(0),
            Connections::KeptFor(time) => builder.pool_max_idle_per_host(1).pool_idle_timeout(time),
        };
        let connector = Connector::new(Arc::clone(guard), network.clone(), limit);
        Self { http: builder.build(connector), limit }
    }

    /// Sends a request to a URL from [`super::check_url`]. The caller limits the time and the size of
    /// the response's body.
    ///
    /// # Errors
    ///
    /// The reason why there is no response.
    pub async fn send(
        &self,
        url: &Url,
        head: request::Builder,
        body: Vec<u8>,
    ) -> Result<Response<Incoming>, Fault> {
        let request = head
            .uri(url.as_str())
            .header(header::USER_AGENT, concat!("AuthRAI/", env!("CARGO_PKG_VERSION")))
            .header(header::ACCEPT_ENCODING, "identity")
            .body(Full::from(body))
            .map_err(|_| Fault::InvalidUrl)?;
        let sent = tokio::time::timeout(self.limit, self.http.request(request)).await;
        sent.map_err(|_| Fault::Timeout)?.map_err(|error| {
            tracing::debug!(?error, host = url.host_str(), "an outbound request has failed");
            fault::of(&error)
        })
    }
}
