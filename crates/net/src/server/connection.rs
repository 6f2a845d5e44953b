//! Serves HTTP/1.1 or HTTP/2 on one connection, enforces its limits, and closes it.

use std::{
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use authrai_scheduling::Full;
use axum::{
    body::{Body, HttpBody},
    extract::ConnectInfo,
    http::{HeaderValue, Request, Response, Version, header},
};
use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
};
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_rustls::server::TlsStream;
use tokio_util::{either::Either, sync::CancellationToken};

use super::{
    connection_limiter::{ConnectionLimiter, ConnectionPermit},
    connection_state::{ConnectionState, Liveness},
    forwarded::TrustedProxies,
    request_body::RequestBody,
    request_limiter::RequestLimiter,
    response_body::{ActiveRequest, ResponseBody},
    shed::connection_shed,
    socket::Socket,
    tls::{Tls, log_failure},
};
use crate::{limits, server::shed::ShedReason};

const CLIENT_PAUSE: Duration = Duration::from_millis(limits::CLIENT_PAUSE_MAX_MS);
const SHUTDOWN_GRACE: Duration = Duration::from_millis(limits::STOP_FOR_CLIENTS_MS);
const IDLE_CLOSE: Duration = Duration::from_millis(limits::IDLE_CLOSE_MS);

/// Marks a request with ambiguous framing: both `Content-Length` and `Transfer-Encoding`, or
/// malformed chunks or trailers.
#[derive(Debug, Clone, Copy)]
pub struct AmbiguousLength;

/// Why a request does not reach the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unserved {
    /// The server or the client's address has too many concurrent requests.
    Overloaded(Full),
    /// The request has more than [`limits::HEADER_FIELDS_MAX`] header fields.
    TooManyFields,
    /// The listener has not been opened yet.
    Starting,
}

/// Builds the response to a request that does not reach the service.
pub type Reject = fn(&Request<Body>, Unserved) -> Response<Body>;

type BoxService = Box<dyn Fn(Request<Body>) -> BoxFuture<'static, Response<Body>> + Send + Sync>;

/// A listener's connection settings.
pub struct Transport {
    /// The connection limits.
    pub limiter: Arc<ConnectionLimiter>,
    /// The TLS configuration, or `None` for plain HTTP.
    pub tls: Option<Tls>,
    /// The proxies trusted to report client addresses.
    pub proxies: TrustedProxies,
    /// Builds error responses in the format of the service.
    pub reject: Reject,
}

/// The stages of a listener's graceful shutdown.
#[derive(Debug, Default)]
pub struct Stages {
    /// Connections close after their next response, so that clients reconnect.
    pub draining: CancellationToken,
    /// Connections are closed gracefully.
    pub closing: CancellationToken,
    /// Connections are closed immediately, aborting in-flight requests.
    pub cut: CancellationToken,
}

/// Tells a connection's task to close the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Signal {
    Draining,
    Closing,
    Cut,
}

/// Resolves to `signal` when `token` is canceled.
async fn signal_of(token: CancellationToken, signal: Signal) -> Signal {
    token.cancelled_owned().await;
    signal
}

/// What to do with a connection after a signal or a periodic check.
enum Action {
    Continue,
    /// Finish the in-flight requests, and then close.
    ShutDown,
    Abort,
}

/// Decides when a connection closes.
struct Watchdog<'a> {
    state: &'a ConnectionState,
    check_at: Instant,
    /// The deadline for closing an idle connection.
    close_by: Option<Instant>,
    is_closing: bool,
}

impl<'a> Watchdog<'a> {
    fn new(state: &'a ConnectionState) -> Self {
        Self { state, check_at: Instant::now(), close_by: None, is_closing: false }
    }

    fn on_signal(&mut self, signal: Signal) -> Action {
        match signal {
            Signal::Cut => Action::Abort,
            // An HTTP/1.1 connection closes with its next response.
            Signal::Draining if !self.state.is_http2() => Action::Continue,
            Signal::Draining => Action::ShutDown,
            Signal::Closing => {
                self.is_closing = true;
                self.check_at = Instant::now() + SHUTDOWN_GRACE;
                self.shut_down_unless_new()
            }
        }
    }

    fn check(&mut self) -> Action {
        let now = Instant::now();
        if self.close_by.is_some_and(|deadline| now >= deadline) {
            return Action::Abort;
        }
        // During shutdown, the node finishes its own work but does not wait for slow clients.
        if self.is_closing && self.state.is_waiting_long() {
            return Action::Abort;
        }

        match self.state.liveness() {
            Liveness::Open(delay) if self.is_closing => {
                self.check_at = now + delay.min(CLIENT_PAUSE);
                self.shut_down_unless_new()
            }
            Liveness::Open(delay) => {
                self.check_at = now + delay;
                Action::Continue
            }
            Liveness::Idle => {
                self.check_at = now + IDLE_CLOSE;
                self.close_by = Some(self.check_at);
                Action::ShutDown
            }
            Liveness::Silent => {
                connection_shed(ShedReason::Silent);
                Action::Abort
            }
            // A proxy may multiplex several clients over one connection, so let the other requests
            // finish first.
            Liveness::Stalled if self.state.is_http2() && !self.state.is_waiting_long() => {
                self.check_at = now + CLIENT_PAUSE;
                Action::ShutDown
            }
            Liveness::Stalled => {
                connection_shed(ShedReason::Stalled);
                Action::Abort
            }
        }
    }

    /// Shuts down gracefully, unless the connection's first request may still be in transit.
    fn shut_down_unless_new(&self) -> Action {
        if self.state.is_new() { Action::Continue } else { Action::ShutDown }
    }
}

/// Serves a listener's connections.
pub struct ConnectionHandler {
    /// Set once the node has started.
    service: OnceLock<BoxService>,
    limiter: RequestLimiter,
    pub transport: Transport,
    pub stages: Stages,
    http: Builder<TokioExecutor>,
    /// Mirrors `stages.draining`. Every response checks it, and an atomic is cheaper to read than
    /// the token.
    is_draining: AtomicBool,
}

impl ConnectionHandler {
    /// Creates a handler. Until [`Self::open`] is called, it rejects every request because the node
    /// is still starting.
    pub fn new(transport: Transport) -> Self {
        let mut http = Builder::new(TokioExecutor::new());
        // `ConnectionState::liveness` enforces the header timeout, which avoids a timer per
        // request.
        http.http1().header_read_timeout(None).max_buf_size(limits::HTTP1_BUFFER_MAX_BYTES);

        let probe = Duration::from_secs(limits::HTTP2_PROBE_S);
        http.http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(probe)
            .keep_alive_timeout(probe)
            .max_concurrent_streams(limits::HTTP2_STREAMS_MAX)
            .max_header_list_size(limits::HTTP2_HEADERS_MAX_BYTES)
            .max_send_buf_size(limits::HTTP2_SEND_BUFFER_MAX_BYTES)
            .initial_stream_window_size(limits::HTTP2_STREAM_WINDOW_BYTES)
            .initial_connection_window_size(limits::HTTP2_CONNECTION_WINDOW_BYTES);

        Self {
            service: OnceLock::new(),
            limiter: transport.limiter.request_limiter(),
            transport,
            stages: Stages::default(),
            http,
            is_draining: AtomicBool::new(false),
        }
    }

    /// Starts serving requests. Later calls have no effect.
    pub fn open(&self, service: BoxService) {
        let _ = self.service.set(service);
    }

    /// Closes each connection after its next response or, for HTTP/2, after its in-flight requests.
    pub fn drain(&self) {
        self.is_draining.store(true, Ordering::Relaxed);
        self.stages.draining.cancel();
    }

    pub async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        peer: SocketAddr,
        permit: ConnectionPermit,
    ) {
        let _ = stream.set_nodelay(true);
        let stream = match &self.transport.tls {
            None => Either::Left(stream),
            Some(tls) => match self.handshake(tls, stream, peer, &permit.state).await {
                Some(stream) => Either::Right(stream),
                None => return,
            },
        };

        let state = &permit.state;
        let requests =
            Arc::new(Connection { handler: Arc::clone(&self), state: Arc::clone(state), peer });
        let service = service_fn(move |request| Arc::clone(&requests).handle(request));
        let io = TokioIo::new(Socket::new(stream, Arc::clone(state)));
        let mut connection = pin!(self.http.serve_connection(io, service));

        // Every request wakes this task. `FuturesUnordered` avoids polling all four signals on each
        // wakeup.
        let mut signals: FuturesUnordered<_> = [
            (&self.stages.draining, Signal::Draining),
            (&self.stages.closing, Signal::Closing),
            (&self.stages.cut, Signal::Cut),
            // An evicted connection no longer counts toward any limit. If it could linger, a flood
            // would use up the file descriptors.
            (&state.evicted, Signal::Cut),
        ]
        .into_iter()
        .map(|(token, signal)| signal_of(token.clone(), signal))
        .collect();

        let mut watchdog = Watchdog::new(state);
        loop {
            let action = tokio::select! {
                biased;
                ended = connection.as_mut() => {
                    if let Err(error) = ended {
                        tracing::debug!(%error, %peer, "a connection failed");
                    }
                    return;
                }
                Some(signal) = signals.next() => watchdog.on_signal(signal),
                () = sleep_until(watchdog.check_at) => watchdog.check(),
            };

            match action {
                Action::Continue => {}
                Action::ShutDown => connection.as_mut().graceful_shutdown(),
                Action::Abort => return,
            }
        }
    }

    /// Performs the TLS handshake. Returns `None` if it fails, times out, or the connection has to
    /// be closed first.
    async fn handshake(
        &self,
        tls: &Tls,
        stream: TcpStream,
        peer: SocketAddr,
        state: &ConnectionState,
    ) -> Option<Box<TlsStream<TcpStream>>> {
        let stopping = async {
            self.stages.closing.cancelled().await;
            sleep(SHUTDOWN_GRACE).await;
        };
        let time_max = Duration::from_secs(limits::FIRST_REQUEST_TIMEOUT_S);

        tokio::select! {
            biased;
            () = self.stages.cut.cancelled() => None,
            () = state.evicted.cancelled() => None,
            () = stopping => None,
            accepted = timeout(time_max, tls.accept(stream)) => match accepted {
                Ok(Ok(stream)) => Some(stream),
                Ok(Err(error)) => {
                    log_failure(&error, peer);
                    None
                }
                Err(_) => {
                    connection_shed(ShedReason::Silent);
                    None
                }
            },
        }
    }
}

/// State shared by one connection's requests.
struct Connection {
    handler: Arc<ConnectionHandler>,
    state: Arc<ConnectionState>,
    peer: SocketAddr,
}

impl Connection {
    /// Handles a request. An error resets the stream, or closes an HTTP/1.1 connection.
    async fn handle(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> Result<Response<ResponseBody>, Full> {
        let Self { handler, state, peer } = &*self;
        let is_http2 = request.version() == Version::HTTP_2;
        let is_http10 = request.version() == Version::HTTP_10;
        let active = ActiveRequest::new(state, is_http2, &handler.limiter)?;

        let mut request = request.map(|body| Body::new(RequestBody::new(body, state)));
        let client = handler.transport.proxies.client(*peer, request.headers());
        request.extensions_mut().insert(ConnectInfo(client));
        if !is_http2 && state.is_ambiguous() {
            request.extensions_mut().insert(AmbiguousLength);
        }

        let mut response = self.respond(request, active.overload()).await;
        if !is_http2 && (state.must_close() || handler.is_draining.load(Ordering::Relaxed)) {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        if is_http10 && response.body().size_hint().exact().is_none() {
            state.note_close_delimited();
        }

        Ok(response.map(|body| active.respond(body)))
    }

    /// Produces the response. Takes the request by value so that its body is dropped, which records
    /// in the connection state whether the body was fully read.
    async fn respond(&self, request: Request<Body>, overload: Option<Full>) -> Response<Body> {
        let reject = self.handler.transport.reject;
        if let Some(full) = overload {
            return reject(&request, Unserved::Overloaded(full));
        }
        if request.headers().len() > limits::HEADER_FIELDS_MAX {
            return reject(&request, Unserved::TooManyFields);
        }
        let Some(service) = self.handler.service.get() else {
            return reject(&request, Unserved::Starting);
        };

        service(request).await
    }
}
