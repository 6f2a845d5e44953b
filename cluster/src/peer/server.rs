//! The peer request server.
//!
//! A connection is served once TLS has authenticated the other end as a node of this cluster. Each
//! request is then authorized separately, because the membership can change. An unauthorized
//! request's stream is reset without a response. The exception is a removed node, which is told of
//! its removal because it has no other way to find out if it was disconnected at the time. Every
//! resource that a peer can hold here is bounded, from the first request byte to the last response
//! byte. Requests are handled by a [`Service`].

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::Arc;

use authrai_scheduling::Limiter;
use authrai_sys::log_limit::log_limited;
use http_body_util::{BodyExt, Limited};
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tracing::Instrument;

use super::budget::{Budgets, RequestPermit};
use super::directories::{DIRECTORIES, Directories};
use super::response::{ResponseBody, UnsentResponses};
use super::snapshot;
use super::tls::{Certified, Credentials, handshake_failed};
use super::wire::raft::SnapshotHead;
use super::wire::{REMOVED, Rpc, overload_response};
use crate::base::environment::files::{File, Files};
use crate::base::environment::network::{Body, Network};
use crate::base::environment::tasks::{Task, Tasks};
use crate::base::ids::{DirectoryId, Fingerprint};
use crate::base::limits;
use crate::base::start_error::StartError;
use crate::base::trace;
use crate::peer::permissions::{
    MemberLookup, PeerRole, RequestRule, is_allowed, is_consensus, is_first_contact,
};

/// The request is invalid or unauthorized, and gets no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the request was rejected")]
pub(crate) struct Rejected;

/// A request's sender, as identified by its certificate and the membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Requester {
    pub node: u64,
    /// The fingerprint of the sender's certificate.
    pub fingerprint: Fingerprint,
    /// Whether that certificate is a voter's.
    pub may_vote: bool,
    pub peer_role: PeerRole,
}

/// Handles peer requests.
pub(crate) trait Service: Send + Sync + 'static {
    /// Handles one message. Work that outlives the sender's connection must hold a clone of
    /// `permit`.
    fn respond(
        &self,
        from: Requester,
        rpc: Rpc,
        message: Bytes,
        permit: &RequestPermit,
    ) -> impl Future<Output = Result<Vec<u8>, Rejected>> + Send;

    /// Installs a received snapshot.
    fn snapshot(
        &self,
        from: Requester,
        head: SnapshotHead,
        file: File,
    ) -> impl Future<Output = Result<Vec<u8>, Rejected>> + Send;
}

/// Binds the address, and returns it with the port that the system assigned.
pub(crate) async fn listen(address: SocketAddr) -> Result<(TcpListener, SocketAddr), StartError> {
    bind(address).await.map_err(|e| StartError::Listen { address, detail: e.to_string() })
}

async fn bind(address: SocketAddr) -> io::Result<(TcpListener, SocketAddr)> {
    let listener = TcpListener::bind(address).await?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}

/// A server's settings and dependencies.
pub(crate) struct Server<S> {
    pub own: DirectoryId,
    pub members: Arc<dyn MemberLookup>,
    pub service: S,
    /// Where received snapshot files are created.
    pub incoming: PathBuf,
    pub files: Files,
    pub tasks: Tasks,
    pub stopping: watch::Receiver<bool>,
}

/// Accepts connections until [`Server::stopping`] becomes true.
pub(crate) fn serve<S: Service>(
    listener: TcpListener,
    credentials: watch::Receiver<Credentials>,
    server: Server<S>,
) -> Task<()> {
    let tasks = server.tasks.clone();
    let mut stopping = server.stopping.clone();
    let serving = Arc::new(RunningServer::new(server));

    tasks.spawn(async move {
        tokio::select! {
            _ = stopping.wait_for(|stopping| *stopping) => {}
            () = accept(listener, credentials, serving) => {}
        }
    })
}

/// Serves the requests that `network` delivers, until [`Server::stopping`] becomes true.
pub(crate) fn serve_on<S: Service>(network: Arc<dyn Network>, server: Server<S>) -> Task<()> {
    let tasks = server.tasks.clone();
    let mut stopping = server.stopping.clone();
    let serving = Arc::new(RunningServer::new(server));

    network.listen(Arc::new(move |node, request| {
        let serving = serving.clone();
        Box::pin(async move {
            let peer = Certified { node, voter: true, ..Certified::default() };
            let response = serving.request(peer, request).await.ok()?;
            Some(response.into_body().collect().await.ok()?.to_bytes())
        })
    }));

    tasks.spawn(async move {
        // An error means that the node has stopped.
        let _ = stopping.wait_for(|stopping| *stopping).await;
        network.close();
    })
}

/// A server and the state shared by its requests.
pub(crate) struct RunningServer<S> {
    server: Server<S>,
    /// Allows one snapshot at a time.
    receiving: Semaphore,
    /// Open connections per node.
    open: Limiter<u64>,
    budgets: Budgets,
}

/// Returns the key under which an address's connections are counted. For IPv6 this is the /64,
/// because its owner controls all 2⁶⁴ addresses.
fn source_network(address: SocketAddr) -> IpAddr {
    match address.ip().to_canonical() {
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64).into(),
        ip @ IpAddr::V4(_) => ip,
    }
}

/// Returns whether a connection is using one of the last file descriptors, which are reserved for
/// the store. The system always assigns the lowest free number, so a high number means that few
/// descriptors are left.
fn is_reserved(stream: &TcpStream) -> bool {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let limit = limit.current.unwrap_or(u64::MAX);
    let number = u64::try_from(stream.as_raw_fd()).unwrap_or(u64::MAX);
    number >= limit - limit / limits::PEER_DESCRIPTORS_LEFT_PART
}

/// Accepts connections. Dropping this future closes all of them.
async fn accept<S: Service>(
    listener: TcpListener,
    credentials: watch::Receiver<Credentials>,
    serving: Arc<RunningServer<S>>,
) {
    let handshakes = Limiter::new(limits::PEER_HANDSHAKES);
    let mut connections = JoinSet::new();

    loop {
        // Reap finished tasks, so that `connections.len()` counts only open connections.
        while connections.try_join_next().is_some() {}
        let (stream, source) = match listener.accept().await {
            Ok((stream, address)) => (stream, source_network(address)),
            Err(error) => {
                log_limited!(warn, &error, "cannot accept a peer connection", %error);
                sleep(limits::RETRY_PAUSE).await;
                continue;
            }
        };

        if is_reserved(&stream) {
            continue;
        }
        let Ok(permit) = handshakes.enter(source) else { continue };
        if connections.len() >= limits::PEER_CONNECTIONS_MAX {
            continue;
        }

        let serving = serving.clone();
        let credentials = credentials.borrow().clone();
        connections.spawn(async move {
            let authenticated =
                timeout(limits::PEER_CONNECT_MAX, authenticate(&credentials, stream)).await;
            drop(permit);

            if let Ok(Some((peer, stream))) = authenticated {
                serving.connection(peer, stream).await;
            }
        });
    }
}

type Stream = tokio_rustls::server::TlsStream<TcpStream>;

/// Completes the TLS handshake, if the client is another node of this cluster.
async fn authenticate(credentials: &Credentials, stream: TcpStream) -> Option<(Certified, Stream)> {
    stream.set_nodelay(true).ok()?;
    let source = stream.peer_addr().ok()?.ip().to_string();
    let accepted = TlsAcceptor::from(credentials.server.clone()).accept(stream).await;
    let stream = accepted.map_err(|error| handshake_failed(&error, &source)).ok()?;

    let (_, session) = stream.get_ref();
    let peer = Certified::of(session.peer_certificates()?)?;
    let is_peer = peer.cluster == credentials.cluster && peer.node != credentials.node;
    is_peer.then_some((peer, stream))
}

impl<S: Service> RunningServer<S> {
    pub(crate) fn new(server: Server<S>) -> RunningServer<S> {
        RunningServer {
            server,
            receiving: Semaphore::new(1),
            open: Limiter::new(limits::PEER_CONNECTIONS_PER_NODE),
            budgets: Budgets::default(),
        }
    }

    async fn connection(self: Arc<Self>, peer: Certified, stream: Stream) {
        let node = peer.node;
        let Ok(_open) = self.open.enter(node) else {
            log_limited!(
                warn,
                node = node,
                "rejected a connection from a peer that has too many open"
            );
            return;
        };

        let mut cluster = self.server.members.watch();
        let unsent = UnsentResponses::default();
        let service = service_fn(|request: Request<Incoming>| {
            let serving = self.clone();
            let unsent = unsent.clone();
            let request = request.map(|body| body.map_err(io::Error::other).boxed_unsync());
            async move {
                let response = serving.request(peer, request).await?;
                Ok::<_, Rejected>(response.map(|response| response.tracked_by(&unsent)))
            }
        });

        let connection = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(limits::PEER_IDLE_PROBE)
            .keep_alive_timeout(limits::PEER_PROBE_TIMEOUT)
            .max_concurrent_streams(limits::PEER_STREAMS_MAX)
            .max_header_list_size(limits::PEER_HEADER_MAX_BYTES)
            .max_send_buf_size(limits::PEER_PIECE_BYTES)
            .initial_stream_window_size(limits::PEER_WINDOW_BYTES)
            .initial_connection_window_size(limits::PEER_WINDOW_BYTES)
            .serve_connection(TokioIo::new(stream), service);

        // Keep a removed node's connection open just long enough to tell it that it was removed.
        let was_removed = cluster.borrow().removed.contains(&node);
        let cut_off = async {
            if was_removed {
                sleep(limits::PEER_REMOVED_MAX).await;
            } else {
                // The membership owns the sender, so this cannot fail.
                let _ = cluster.wait_for(|cluster| cluster.removed.contains(&node)).await;
            }
        };

        tokio::select! {
            () = cut_off => {}
            () = unsent.stalled() => tracing::debug!(node, "a peer is not reading its responses"),
            result = connection => if let Err(error) = result {
                tracing::debug!(node, %error, "a connection from a peer closed");
            }
        }
    }

    /// Authorizes and handles a request from `peer`.
    async fn request(
        &self,
        peer: Certified,
        request: Request<Body>,
    ) -> Result<Response<ResponseBody>, Rejected> {
        let Certified { node, fingerprint, voter: may_vote, .. } = peer;
        if request.method() != Method::POST {
            return Err(Rejected);
        }
        let rpc = Rpc::at(request.uri().path()).ok_or(Rejected)?;

        let Directories { from, to } =
            request.headers().get(DIRECTORIES).and_then(Directories::parse).ok_or(Rejected)?;
        let is_for_this_directory = match to {
            Some(to) => to == self.server.own,
            None => is_first_contact(rpc),
        };
        if !is_for_this_directory {
            return Err(Rejected);
        }

        let peer_role = self.server.members.peer_role(node, from).limited_by_certificate(may_vote);
        if !is_allowed(peer_role, rpc) {
            if peer_role == PeerRole::Removed {
                let mut response = Response::new(ResponseBody::default());
                *response.status_mut() = REMOVED;
                return Ok(response);
            }
            if is_consensus(rpc) && may_vote {
                tracing::debug!(node, ?peer_role, ?rpc, "rejected a consensus message");
                self.server.members.note_unknown_leader();
            }
            return Err(Rejected);
        }

        let requester = Requester { node, fingerprint, may_vote, peer_role };
        self.dispatch(requester, rpc, request).await
    }

    /// Reads an authorized request within its sender's budget, and passes it to the service.
    async fn dispatch(
        &self,
        from: Requester,
        rpc: Rpc,
        request: Request<Body>,
    ) -> Result<Response<ResponseBody>, Rejected> {
        let span = trace::server_span(request.headers(), rpc.as_str());
        let body = request.into_body();
        let max = RequestRule::of(rpc).message_max_bytes;
        let size = match body.size_hint().exact() {
            Some(size) if rpc != Rpc::Snapshot => usize::try_from(size).map_err(|_| Rejected)?,
            Some(_) | None => max,
        };
        if size > max {
            return Err(Rejected);
        }

        let Some(permit) = self.budgets.acquire(from.node, rpc, size).await else {
            let response = overload_response(rpc).ok_or(Rejected)?;
            return Ok(Response::new(ResponseBody::new(response, None)));
        };

        let response = match rpc {
            Rpc::Snapshot => self.receive(from, body).await?,
            _ => {
                let reading = timeout(limits::PEER_MESSAGE_MAX, Limited::new(body, size).collect());
                let Ok(Ok(body)) = reading.await else { return Err(Rejected) };
                let message = body.to_bytes();
                self.server.service.respond(from, rpc, message, &permit).instrument(span).await?
            }
        };

        // A proposal may have taken effect, so send its response even over budget.
        let is_within_budget = permit.resize(response.len());
        if !is_within_budget && rpc != Rpc::Propose {
            return Err(Rejected);
        }
        Ok(Response::new(ResponseBody::new(response, Some(permit))))
    }

    async fn receive(&self, from: Requester, body: Body) -> Result<Vec<u8>, Rejected> {
        let _permit = self.receiving.try_acquire().map_err(|_| Rejected)?;

        let Server { tasks, files, incoming, .. } = &self.server;
        let received = snapshot::receive_body(tasks, files, body, incoming, |head| {
            head.vote.leader_id().node_id == from.node
        })
        .await;
        let (head, file) = received.map_err(|error| {
            log_limited!(warn, node = from.node, "cannot receive a snapshot", %error);
            Rejected
        })?;

        self.server.service.snapshot(from, head, file).await
    }
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;
