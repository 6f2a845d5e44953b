//! Sends requests to peers over connections that are opened on demand.
//!
//! Every error says whether the request may have reached the peer: an unsent request can be retried
//! elsewhere, while one that may have been sent has an unknown outcome. Each priority class has its
//! own connection, so a snapshot never delays a heartbeat.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, DnsName, ServerName};
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::directories::{DIRECTORIES, Directories};
use super::tls::{Certified, Credentials, certificate_name, handshake_failed};
use super::wire::{REMOVED, Rpc};
use crate::base::codec::Message;
use crate::base::environment::network::{Body, CallError, Network};
use crate::base::environment::tasks::Tasks;
use crate::base::ids::DirectoryId;
use crate::base::limits;
use crate::base::trace;
use crate::base::types::Member;
use crate::peer::permissions::RequestRule;

const NO_RESPONSE: &str =
    "the connection timed out. Check the address and any firewalls in between";
/// The error message when a voter-only request targets a learner.
pub(crate) const NOT_A_VOTER: &str = "it has a learner's certificate. Use a voter's address";

/// The connection that a request uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ConnectionKind {
    /// Log entries.
    Log,
    /// Heartbeats, votes and leases: small, latency-sensitive messages.
    Heartbeat,
    Snapshot,
    /// Founding requests. The peer must present the certificate listed in the configuration.
    Founding,
    /// Status requests for an operator.
    Report,
    /// Membership changes and journal transfers.
    Control,
    /// Requests on behalf of clients, which can use up all of a connection's streams.
    Request,
}

impl ConnectionKind {
    /// Returns the connection kind for a request that only a voter may serve.
    pub(crate) fn for_voter(rpc: Rpc) -> ConnectionKind {
        if matches!(rpc, Rpc::Propose | Rpc::ReadIndex | Rpc::Query | Rpc::Waiting) {
            ConnectionKind::Request
        } else {
            ConnectionKind::Control
        }
    }
}

/// The receiver of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub node: u64,
    /// `host:port`.
    pub address: String,
    /// The receiver's data directory, if known.
    pub directory: Option<DirectoryId>,
}

impl Target {
    pub(crate) fn member(node: u64, member: &Member) -> Target {
        let Member { address, directory, .. } = member.clone();
        Target { node, address, directory: Some(directory) }
    }
}

/// The request transport.
#[derive(Clone)]
pub(crate) enum Transport {
    /// TLS over TCP.
    Tls(watch::Receiver<Credentials>),
    /// The environment's network, for tests.
    Custom(Arc<dyn Network>),
}

/// A node's links to its peers.
#[derive(Clone)]
pub(crate) struct Links(Arc<Shared>);

struct Shared {
    transport: Transport,
    own: DirectoryId,
    tasks: Tasks,
    links: Mutex<HashMap<(u64, ConnectionKind), Link>>,
    /// The peers whose last response said that this node was removed.
    removed_by: Mutex<BTreeSet<u64>>,
    /// The number of requests sent, by kind, in the order of [`Rpc::ALL`].
    sent: [AtomicU64; Rpc::ALL.len()],
}

#[derive(Clone)]
struct Link {
    address: String,
    /// Held while connecting.
    connection: Arc<tokio::sync::Mutex<Option<SendRequest<Body>>>>,
}

impl Link {
    fn new(target: &Target) -> Link {
        Link { address: target.address.clone(), connection: Arc::default() }
    }
}

impl Links {
    pub(crate) fn new(transport: Transport, own: DirectoryId, tasks: Tasks) -> Links {
        Links(Arc::new(Shared {
            transport,
            own,
            tasks,
            links: Mutex::default(),
            removed_by: Mutex::default(),
            sent: [const { AtomicU64::new(0) }; Rpc::ALL.len()],
        }))
    }

    /// Sends `msg` to `target` and decodes the response.
    pub(crate) async fn ask<Q: Message, A: Message>(
        &self,
        target: &Target,
        kind: ConnectionKind,
        rpc: Rpc,
        msg: &Q,
        deadline: Duration,
    ) -> Result<A, CallError> {
        let message = msg.to_wire().map_err(|e| CallError::NotSent(e.to_string()))?;
        let response = self.call(target, kind, rpc, message, deadline).await?;
        A::from_wire(&response).map_err(|e| CallError::NoResponse(e.to_string()))
    }

    /// Sends `message` and returns the raw response.
    pub(crate) async fn call(
        &self,
        target: &Target,
        kind: ConnectionKind,
        rpc: Rpc,
        message: Vec<u8>,
        deadline: Duration,
    ) -> Result<Bytes, CallError> {
        let body = Full::new(Bytes::from(message)).map_err(|never| match never {});
        self.call_streaming(target, kind, rpc, body.boxed_unsync(), deadline).await
    }

    /// Streams a body of any size and returns the raw response.
    pub(crate) async fn call_streaming(
        &self,
        target: &Target,
        kind: ConnectionKind,
        rpc: Rpc,
        body: Body,
        deadline: Duration,
    ) -> Result<Bytes, CallError> {
        let links = self.clone();
        let target = target.clone();

        let call = async move {
            let sent = AtomicBool::new(false);
            match timeout(deadline, links.exchange(&target, kind, rpc, body, &sent)).await {
                Ok(response) => {
                    links.note_removal(target.node, &response);
                    response
                }
                Err(_) if sent.load(Ordering::Relaxed) => Err(CallError::TimedOut),
                Err(_) => Err(CallError::NotSent("the connection was not ready in time".into())),
            }
        };
        self.0.tasks.run(Box::pin(call)).await
    }

    /// Records whether `node` responded that this node was removed.
    fn note_removal(&self, node: u64, response: &Result<Bytes, CallError>) {
        let mut removed_by = self.0.removed_by.lock();
        if response.is_ok() {
            removed_by.remove(&node);
        } else if matches!(response, Err(CallError::Removed)) {
            removed_by.insert(node);
        }
    }

    /// Returns the peers whose last response said that this node was removed. They may be wrong or
    /// malicious.
    pub(crate) fn removed_by(&self) -> BTreeSet<u64> {
        self.0.removed_by.lock().clone()
    }

    async fn exchange(
        &self,
        target: &Target,
        kind: ConnectionKind,
        rpc: Rpc,
        body: Body,
        sent: &AtomicBool,
    ) -> Result<Bytes, CallError> {
        let directories = Directories { from: self.0.own, to: target.directory };
        let mut request = Request::post(format!("https://peer{}", rpc.path()))
            .header(DIRECTORIES, directories.header())
            .body(body)
            .map_err(|e| CallError::NotSent(e.to_string()))?;
        trace::send_context(&mut request);

        let credentials = match &self.0.transport {
            Transport::Tls(credentials) => credentials,
            Transport::Custom(network) => {
                return network.exchange(target.node, request, sent).await;
            }
        };
        let mut sender = self.connection(credentials, target, kind).await?;
        sender.ready().await.map_err(|e| CallError::NotSent(describe_dropped_request(&e)))?;

        sent.store(true, Ordering::Relaxed);
        if let Some(count) = self.0.sent.get(rpc as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        let response = sender.try_send_request(request).await.map_err(|mut e| {
            let unsent = e.take_message().is_some();
            let why = describe_dropped_request(&e.into_error());
            if unsent { CallError::NotSent(why) } else { CallError::NoResponse(why) }
        })?;
        if response.status() == REMOVED {
            return Err(CallError::Removed);
        }

        let body = Limited::new(response.into_body(), RequestRule::of(rpc).response_max_bytes)
            .collect()
            .await
            .map_err(|e| CallError::NoResponse(e.to_string()))?;
        Ok(body.to_bytes())
    }

    /// Returns the link for `kind`, replacing it if the peer has moved.
    fn link(&self, target: &Target, kind: ConnectionKind) -> Link {
        let mut links = self.0.links.lock();
        let link = links.entry((target.node, kind)).or_insert_with(|| Link::new(target));
        if link.address != target.address {
            *link = Link::new(target);
        }
        link.clone()
    }

    /// Returns the open connection for `kind`, or opens one. Connecting continues even if the
    /// request is canceled, because the handshakes can take longer than the timeout of a heartbeat
    /// or a vote.
    async fn connection(
        &self,
        credentials: &watch::Receiver<Credentials>,
        target: &Target,
        kind: ConnectionKind,
    ) -> Result<SendRequest<Body>, CallError> {
        let mut connection = self.link(target, kind).connection.lock_owned().await;
        if let Some(sender) = connection.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }

        let credentials = credentials.borrow().clone();
        let target = target.clone();
        let connecting = tokio::spawn(async move {
            let sender = timeout(limits::PEER_CONNECT_MAX, connect(&credentials, &target, kind))
                .await
                .unwrap_or_else(|_| Err(io::Error::other(NO_RESPONSE)));
            *connection = sender.as_ref().ok().cloned();
            sender
        });

        let sender = connecting.await.unwrap_or_else(|error| Err(error.into()));
        sender.map_err(|e| CallError::NotSent(e.to_string()))
    }

    /// Returns the number of requests sent, by kind.
    pub(crate) fn sent(&self) -> Vec<(&'static str, u64)> {
        let counts = self.0.sent.iter().map(|count| count.load(Ordering::Relaxed));
        Rpc::ALL.into_iter().map(Rpc::as_str).zip(counts).collect()
    }

    /// Returns the certificate that new connections present.
    pub(crate) fn certificate(&self) -> Option<CertificateDer<'static>> {
        let Transport::Tls(credentials) = &self.0.transport else { return None };
        credentials.borrow().chain.first().cloned()
    }

    /// Drops all connections.
    pub(crate) fn close(&self) {
        self.0.links.lock().clear();
    }
}

/// Opens a new connection to `target`.
pub(super) async fn connect(
    credentials: &Credentials,
    target: &Target,
    kind: ConnectionKind,
) -> io::Result<SendRequest<Body>> {
    let name = DnsName::try_from(certificate_name(&credentials.cluster, target.node))
        .map(ServerName::DnsName)
        .map_err(|_| io::ErrorKind::InvalidInput)?;
    let stream = dial(&target.address, credentials.connect_from).await?;
    stream.set_nodelay(true)?;
    let connector = TlsConnector::from(credentials.client.clone());
    let stream =
        connector.connect(name, stream).await.map_err(|e| handshake_failed(&e, &target.address))?;

    let (_, session) = stream.get_ref();
    let peer = session.peer_certificates().and_then(Certified::of);
    let Some(peer) = peer.filter(|peer| peer.cluster == credentials.cluster) else {
        return Err(io::Error::other("its certificate must name exactly one node and one role"));
    };
    // Responses on these connections are trusted, so they must come from a voter.
    if matches!(kind, ConnectionKind::Control | ConnectionKind::Request) && !peer.voter {
        return Err(io::Error::other(NOT_A_VOTER));
    }
    let is_listed = credentials.listed.get(&target.node) == Some(&peer.fingerprint);
    if kind == ConnectionKind::Founding && !is_listed {
        return Err(io::Error::other("its certificate is not the one in founding.members"));
    }

    let (sender, connection) = Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(limits::PEER_IDLE_PROBE)
        .keep_alive_timeout(limits::PEER_PROBE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(limits::PEER_WINDOW_BYTES)
        .initial_connection_window_size(limits::PEER_WINDOW_BYTES)
        .handshake(TokioIo::new(stream))
        .await
        .map_err(|e| io::Error::other(describe_dropped_request(&e)))?;

    let node = target.node;
    tokio::spawn(async move {
        if let Err(error) = connection.await {
            tracing::debug!(node, %error, "a connection to a peer closed");
        }
    });
    Ok(sender)
}

/// Opens a TCP connection to the first reachable address that `host:port` resolves to.
async fn dial(address: &str, from: Option<IpAddr>) -> io::Result<TcpStream> {
    let mut last = io::Error::other("the host has no address that peers.connect_from can reach");
    for to in resolve(address).await? {
        if from.is_some_and(|from| from.is_ipv4() != to.is_ipv4()) {
            continue;
        }
        match dial_one(to, from).await {
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }

    let advice = "Check that the node is running and that this is its peer address";
    Err(io::Error::new(last.kind(), format!("cannot connect: {last}. {advice}")))
}

async fn dial_one(to: SocketAddr, from: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = if to.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if let Some(from) = from {
        socket.bind(SocketAddr::new(from, 0))?;
    }
    socket.connect(to).await
}

async fn resolve(address: &str) -> io::Result<impl Iterator<Item = SocketAddr>> {
    // Time out before the overall attempt does, so that an unresponsive DNS server is reported as
    // the cause.
    timeout(limits::PEER_CONNECT_MAX * 9 / 10, lookup_host(address))
        .await
        .unwrap_or_else(|elapsed| Err(elapsed.into()))
        .map_err(|error| {
            io::Error::other(format!("DNS cannot resolve the host: {error}. Check its name"))
        })
}

/// Describes a request that the peer dropped. The message points to the certificate because, in TLS
/// 1.3, a client learns only after the handshake that the server rejected its certificate.
fn describe_dropped_request(error: &hyper::Error) -> String {
    let cause = std::error::Error::source(error).unwrap_or(error);
    format!(
        "the peer dropped the request: {cause}. If this persists, check that this node has a \
         unique id and a TLS certificate that is valid under the peer's peers.ca_file"
    )
}
