//! Opens connections, directly or through the tunnel of a proxy (RFC 9110, section 9.3.6).
//!
//! The proxy is asked for the address that the guard has checked, and not for the name. Otherwise the
//! owner of a name could show the guard a public address and the proxy a private one. reqwest cannot do
//! that, so these requests use hyper's client. Each step ends before the request does, so that a timeout
//! names its step.

use std::{
    convert::Infallible,
    future::ready,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::{
    client::{
        legacy::connect::{HttpConnector, dns::Name, proxy::Tunnel},
        proxy::matcher::Intercept,
    },
    rt::TokioIo,
};
use reqwest::dns::Resolve;
use tokio::{net::TcpStream, time::timeout};
use tower::{BoxError, Service, service_fn};

use super::{
    fault::{self, Failed, Fault},
    guard::Guard,
    network::Network,
};
use crate::{dns::HostLookup, limits};

type Socket = TokioIo<TcpStream>;

/// Opens connections with TLS, if the URL asks for it.
#[derive(Clone)]
pub(super) struct Connector(Dialer);

/// Opens connections without TLS.
#[derive(Clone)]
struct Dialer {
    guard: Arc<Guard>,
    network: Network,
    /// The time limit of a whole request.
    limit: Duration,
}

impl Connector {
    pub(super) fn new(guard: Arc<Guard>, network: Network, limit: Duration) -> Self {
        Self(Dialer { guard, network, limit })
    }
}

impl Service<Uri> for Connector {
    type Response = MaybeHttpsStream<Socket>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let tls = Arc::clone(&self.0.network.tls);
        let connecting = HttpsConnector::from((self.0.clone(), tls)).call(target);
        let connecting = timeout(self.0.limit * 9 / 10, connecting);
        Box::pin(async move { connecting.await.map_err(|_| Failed(Fault::ConnectTimeout))? })
    }
}

impl Service<Uri> for Dialer {
    type Response = Socket;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Socket, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move {
            match dialer.network.proxy_for(&target) {
                Some(proxy) => dialer.through(&proxy, &target).await,
                None => dialer.tcp(dialer.checked_addresses(&target).await?).call(target).await,
            }
        })
    }
}

impl Dialer {
    /// Returns the time limit of a lookup or of a TCP connection.
    fn step_limit(&self) -> Duration {
        self.limit * 4 / 5
    }

    /// Returns the addresses of `target`. [`super::check_url`] has checked an address in the URL itself.
    async fn checked_addresses(&self, target: &Uri) -> Result<Vec<IpAddr>, BoxError> {
        let host = host_of(target);
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }
        let name = host.parse().map_err(|_| Failed(Fault::Unresolved))?;
        let found = timeout(self.step_limit(), self.guard.resolve(name)).await;
        Ok(found.map_err(|_| Failed(Fault::DnsFailed))??.map(|address| address.ip()).collect())
    }

    /// Returns a connector to these addresses, with the port of the URL that it is given.
    fn tcp(&self, addresses: Vec<IpAddr>) -> Tcp {
        Tcp { addresses, limit: self.step_limit() }
    }

    async fn through(&self, proxy: &Intercept, target: &Uri) -> Result<Socket, BoxError> {
        let ends = self.tunnel_ends(target).await?;
        let lookup = HostLookup::with_search_domains();
        let found = timeout(self.step_limit(), lookup.find(host_of(proxy.uri()))).await;
        let addresses = found.ok().and_then(Result::ok).ok_or(Failed(Fault::ProxyUnreachable))?;
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.tcp(addresses));
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let mut last: BoxError = Failed(Fault::Unresolved).into();
        for end in ends {
            match tunnel.call(end).await {
                Ok(socket) => return Ok(socket),
                Err(error) => last = error.into(),
            }
        }
        Err(last)
    }

    /// Returns the hosts and ports that the proxy is asked for, in order.
    async fn tunnel_ends(&self, target: &Uri) -> Result<Vec<Uri>, BoxError> {
        let default_port = if target.scheme_str() == Some("https") { 443 } else { 80 };
        let port = target.port_u16().unwrap_or(default_port);
        if self.guard.allows_private() {
            // There is nothing to check, and perhaps only the proxy can resolve the name.
            return Ok(vec![format!("{}:{port}", target.host().unwrap_or_default()).parse()?]);
        }
        let mut addresses = self.checked_addresses(target).await?;
        // Many proxies have no IPv6.
        addresses.sort_by_key(IpAddr::is_ipv6);
        addresses.truncate(limits::PROXY_ADDRESSES_TRIED_MAX);
        let end = |address| SocketAddr::new(address, port).to_string().parse();
        Ok(addresses.into_iter().map(end).collect::<Result<_, _>>()?)
    }
}

/// Connects to the first of some addresses that answers.
struct Tcp {
    addresses: Vec<IpAddr>,
    limit: Duration,
}

impl Service<Uri> for Tcp {
    type Response = Socket;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Socket, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        // hyper replaces the port 0 by that of the URL.
        let addresses: Vec<_> = self.addresses.iter().map(|ip| SocketAddr::new(*ip, 0)).collect();
        let known = move |_: Name| ready(Ok::<_, Infallible>(addresses.clone().into_iter()));
        let mut tcp = HttpConnector::new_with_resolver(service_fn(known));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(self.limit));
        let connecting = tcp.call(target);
        Box::pin(async move {
            connecting.await.map_err(|error| match fault::of(&error) {
                Fault::Timeout => Failed(Fault::ConnectTimeout).into(),
                _ => error.into(),
            })
        })
    }
}

/// Returns the host of a URL, without the brackets of an IPv6 address.
fn host_of(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}
