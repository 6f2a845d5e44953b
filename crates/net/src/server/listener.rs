//! A node's listener and its connections.
//!
//! A listener accepts connections immediately, but until it is opened it responds that the node is
//! still starting. Shutdown has two steps, so that no request is lost. First the listener drains:
//! it still accepts connections, but closes each after its next response so that clients reconnect.
//! Then it closes: idle connections end immediately, and others after their last response.

use std::{
    io,
    net::{SocketAddr, TcpListener},
    os::fd::OwnedFd,
    sync::Arc,
    time::Duration,
};

use authrai_sys::{descriptors, log_limit::log_limited, platform};
use axum::{extract::Request, response::Response};
use socket2::SockRef;
use tokio::{
    net::TcpStream,
    task::JoinHandle,
    time::{Instant, sleep, timeout, timeout_at},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    connection::{ConnectionHandler, Transport},
    shed::connection_shed,
};
use crate::{limits, server::shed::ShedReason};

/// A listener that serves requests. Dropping it aborts its connections.
pub struct Listener {
    handler: Arc<ConnectionHandler>,
    serving: JoinHandle<()>,
}

impl Listener {
    /// Starts accepting connections, subject to `transport`'s limiter.
    ///
    /// # Errors
    ///
    /// Fails if the listener cannot be registered with the runtime.
    pub fn start(listener: TcpListener, transport: Transport) -> io::Result<Self> {
        bound_buffers(&listener)?;
        lengthen_backlog(&listener)?;
        let listener = tokio::net::TcpListener::from_std(listener)?;

        let handler = Arc::new(ConnectionHandler::new(transport));
        let acceptor = Acceptor {
            handler: Arc::clone(&handler),
            connections: TaskTracker::new(),
            spare: descriptors::spare(),
        };
        Ok(Self { handler, serving: tokio::spawn(acceptor.serve(listener)) })
    }

    /// Starts serving requests. Later calls have no effect.
    pub fn open<F>(&self, service: impl Fn(Request) -> F + Send + Sync + 'static)
    where
        F: Future<Output = Response> + Send + 'static,
    {
        self.handler.open(Box::new(move |request| Box::pin(service(request))));
    }

    /// Closes each connection after its next response, so that clients reconnect.
    pub fn drain(&self) {
        self.handler.drain();
    }

    /// Stops accepting connections, and closes idle ones.
    pub fn close(&self) {
        self.handler.stages.closing.cancel();
    }

    /// Waits for all connections to close. Aborts any that remain after `grace`, or shortly after
    /// `aborting` is canceled.
    pub async fn closed(mut self, grace: Duration, aborting: CancellationToken) {
        let aborted = async {
            aborting.cancelled().await;
            sleep(Duration::from_millis(limits::ABORTED_RESPONSES_MS)).await;
        };
        tokio::select! {
            biased;
            _ = &mut self.serving => return,
            () = sleep(grace) => {}
            () = aborted => {}
        }

        tracing::warn!("aborting requests that are still in flight");
        self.handler.stages.cut.cancel();
        let _ = (&mut self.serving).await;
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.handler.stages.closing.cancel();
        self.handler.stages.cut.cancel();
    }
}

struct Acceptor {
    handler: Arc<ConnectionHandler>,
    connections: TaskTracker,
    spare: Option<OwnedFd>,
}

impl Acceptor {
    async fn serve(mut self, listener: tokio::net::TcpListener) {
        loop {
            let accepted = tokio::select! {
                biased;
                () = self.handler.stages.closing.cancelled() => break,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => self.take(stream, peer),
                Err(error) => self.recover(&listener, error).await,
            }
        }

        // The kernel may already have accepted more connections with requests. Serve those too.
        if let Err(error) = platform::drop_new_connections(&SockRef::from(&listener)) {
            tracing::debug!(%error, "cannot make the operating system drop new connections");
        }
        let until = Instant::now() + Duration::from_millis(limits::LISTENER_CLOSE_MS);
        while let Ok(Ok((stream, peer))) = timeout_at(until, listener.accept()).await {
            self.take(stream, peer);
        }

        drop(listener);
        self.connections.close();
        self.connections.wait().await;
    }

    fn take(&self, stream: TcpStream, peer: SocketAddr) {
        if descriptors::is_reserved(&stream) {
            self.handler.transport.limiter.evict();
            shed(ShedReason::Descriptors, peer);
            return;
        }

        let permit = match self.handler.transport.limiter.enter(peer.ip()) {
            Ok((permit, None)) => permit,
            Ok((permit, Some(reached))) => {
                connection_shed(reached);
                permit
            }
            Err(reached) => {
                shed(reached, peer);
                return;
            }
        };
        self.connections.spawn(Arc::clone(&self.handler).serve(stream, peer, permit));
    }

    /// Handles a failed accept. If file descriptors have run out, rejects pending connections and
    /// evicts idle ones.
    async fn recover(&mut self, listener: &tokio::net::TcpListener, error: io::Error) {
        let is_client_error = matches!(
            error.kind(),
            io::ErrorKind::ConnectionAborted
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::ConnectionRefused
                | io::ErrorKind::Interrupted
        );
        if is_client_error {
            return;
        }

        log_limited!(warn, &error, "cannot accept a connection", %error);
        for _ in 0..limits::EVICTED_AT_ONCE {
            self.handler.transport.limiter.evict();
        }

        // Release the spare descriptor, so that pending connections can be accepted and closed.
        self.spare = None;
        while let Ok(Ok((_, peer))) = timeout(Duration::ZERO, listener.accept()).await {
            shed(ShedReason::Descriptors, peer);
        }
        self.spare = descriptors::spare();

        let pause = Duration::from_millis(limits::ACCEPT_PAUSE_MS);
        let _ = timeout(pause, self.handler.stages.closing.cancelled()).await;
    }
}

/// Caps each connection's kernel send buffer. By default it grows to several MiB, which would
/// escape this node's memory limits.
fn bound_buffers(listener: &TcpListener) -> io::Result<()> {
    SockRef::from(listener).set_send_buffer_size(limits::SEND_BUFFER_BYTES)
}

/// Raises the listen backlog from its default of 128. A client that finds the backlog full waits a
/// whole second before it retransmits its SYN.
fn lengthen_backlog(listener: &TcpListener) -> io::Result<()> {
    SockRef::from(listener).listen(limits::LISTEN_BACKLOG_CONNECTIONS)
}

fn shed(why: ShedReason, peer: SocketAddr) {
    tracing::debug!(why = why.as_str(), %peer, "a connection was rejected");
    connection_shed(why);
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_burst_of_connections_waits_for_a_busy_node() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        lengthen_backlog(&listener).expect("set");
        let address = listener.local_addr().expect("an address");
        // A connection stays in the backlog even after its client closes it.
        for number in 0..1_000 {
            let connected = std::net::TcpStream::connect_timeout(&address, Duration::from_secs(5));
            assert!(connected.is_ok(), "connection {number}: {connected:?}");
        }
    }

    #[test]
    fn a_client_that_reads_nothing_fills_only_a_small_buffer() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        bound_buffers(&listener).expect("set");
        let client = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None);
        let client = client.expect("a socket");
        client.set_recv_buffer_size(4096).expect("set");
        client.connect(&listener.local_addr().expect("an address").into()).expect("connected");
        let (mut stream, _) = listener.accept().expect("a connection");
        stream.set_nonblocking(true).expect("set");
        let mut taken = 0;
        while let Ok(bytes) = stream.write(&[0; 4096]) {
            taken += bytes;
        }
        assert!(taken <= 3 * limits::SEND_BUFFER_BYTES, "{taken} bytes");
    }
}
