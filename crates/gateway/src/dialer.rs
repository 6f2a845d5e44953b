//! Opens connections to an upstream, directly or through a proxy.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use axum::{
    BoxError,
    http::{HeaderValue, Uri},
};
use futures_util::future::BoxFuture;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::HttpsConnector;
use hyper_util::client::{
    legacy::connect::{Connected, Connection, HttpConnector, proxy::Tunnel},
    proxy::matcher::Intercept,
};
use rustls::ClientConfig;
use tokio::time::timeout;
use tower::{Service, ServiceExt};

use crate::{limits, platform};

/// With these, a peer that vanishes during a quiet stream is noticed within a minute.
const KEEPALIVE: Duration = Duration::from_secs(15);
const KEEPALIVE_PROBES: u32 = 3;

/// The network path to an upstream.
#[derive(Clone)]
pub enum NetworkPath {
    Direct,
    /// A proxy reads and forwards each plain HTTP request (RFC 9112, section 3.2.2).
    Forwarded(Intercept),
    /// A proxy relays a TLS connection (RFC 9110, section 9.3.6).
    Tunneled(Intercept),
}

impl NetworkPath {
    /// Returns the `Proxy-Authorization` that each request needs. In a tunnel, it would reach the
    /// upstream.
    pub fn proxy_authorization(&self) -> Option<&HeaderValue> {
        match self {
            Self::Forwarded(proxy) => proxy.basic_auth(),
            Self::Direct | Self::Tunneled(_) => None,
        }
    }
}

/// The connector of an upstream's HTTP client, which clones it for each request.
#[derive(Clone)]
pub struct Dialer {
    pub path: Arc<NetworkPath>,
    pub tls: Arc<ClientConfig>,
}

impl Dialer {
    async fn dial(self, upstream: Uri) -> Result<Stream, BoxError> {
        let first_hop = HttpsConnector::from((tcp(), Arc::clone(&self.tls)));
        let io: Pin<Box<dyn Io>> = match &*self.path {
            NetworkPath::Direct => Box::pin(first_hop.oneshot(upstream).await?),
            NetworkPath::Forwarded(proxy) => {
                Box::pin(first_hop.oneshot(proxy.uri().clone()).await?)
            }
            NetworkPath::Tunneled(proxy) => {
                let mut tunnel = Tunnel::new(proxy.uri().clone(), first_hop);
                if let Some(credentials) = proxy.basic_auth() {
                    tunnel = tunnel.with_auth(credentials.clone());
                }
                Box::pin(HttpsConnector::from((tunnel, self.tls)).oneshot(upstream).await?)
            }
        };
        Ok(Stream { io, is_forwarded: matches!(*self.path, NetworkPath::Forwarded(_)) })
    }
}

fn tcp() -> HttpConnector {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    // The connector divides this among the host's addresses, so that a dead one cannot use it all.
    tcp.set_connect_timeout(Some(limits::CONNECT_TIMEOUT));
    tcp.set_keepalive(Some(KEEPALIVE));
    tcp.set_keepalive_interval(Some(KEEPALIVE));
    tcp.set_keepalive_retries(Some(KEEPALIVE_PROBES));
    platform::set_user_timeout(&mut tcp, 2 * KEEPALIVE);
    tcp
}

impl Service<Uri> for Dialer {
    type Response = Stream;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Stream, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, upstream: Uri) -> Self::Future {
        let dialing = timeout(limits::CONNECT_TIMEOUT, self.clone().dial(upstream));
        Box::pin(async { dialing.await? })
    }
}

trait Io: Read + Write + Send {}

impl<T: Read + Write + Send> Io for T {}

/// A connection on any [`NetworkPath`].
pub struct Stream {
    io: Pin<Box<dyn Io>>,
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.io.as_mut().poll_write(cx, bytes)
    }

    // Without vectored writes, each pooled connection would keep a copy of its largest body.
    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.io.as_mut().poll_write_vectored(cx, slices)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_shutdown(cx)
    }
}
