//! A client socket with a write timeout and a lingering close, so that the last response is
//! delivered.
//!
//! Closing a socket with unread data sends a reset, which can overtake the response. So we first
//! shut down the write half, then keep reading for a limited time until the client closes its half.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::{Sleep, sleep},
};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use super::{connection_state::ConnectionState, framing::Framing};
use crate::limits;

const PROGRESS: Duration = Duration::from_secs(limits::READ_PROGRESS_TIMEOUT_S);
const LINGER: Duration = Duration::from_millis(limits::LINGER_MS);

/// A client stream, with or without TLS.
pub type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// A stream that enforces timeouts and tracks request framing.
pub struct Socket {
    stream: Stream,
    /// Runs while a write is blocked, or while waiting for the client to close its half.
    timer: Option<Pin<Box<Sleep>>>,
    has_ended: bool,
    framing: Framing,
    state: Arc<ConnectionState>,
}

impl Socket {
    pub fn new(stream: Stream, state: Arc<ConnectionState>) -> Self {
        Self { stream, timer: None, has_ended: false, framing: Framing::default(), state }
    }

    /// Returns ready once the timer has expired. Starts the timer if it is not running.
    fn poll_timer(&mut self, cx: &mut Context<'_>, after: Duration) -> Poll<()> {
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(after)));
        timer.as_mut().poll(cx)
    }

    /// Passes on a write's result, or fails if the socket has been blocked for too long.
    fn enforce_write_timeout<T>(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        match written {
            Poll::Ready(written) => {
                if self.timer.take().is_some() {
                    self.state.note_blocked(false);
                }
                Poll::Ready(written)
            }
            Poll::Pending => {
                if self.timer.is_none() {
                    self.state.note_blocked(true);
                }
                ready!(self.poll_timer(cx, PROGRESS));
                let message = "the client is not reading the response";
                Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, message)))
            }
        }
    }
}

/// Resets the connection if a close-delimited response is incomplete. nginx speaks HTTP/1.0 to its
/// upstreams by default, so after a normal close it would take a truncated export or backup for a
/// complete one.
impl Drop for Socket {
    fn drop(&mut self) {
        if !self.has_ended && self.state.is_close_delimited() {
            let tcp = match &self.stream {
                Either::Left(tcp) => tcp,
                Either::Right(tls) => tls.get_ref().0,
            };
            // Fails only if the connection is already gone.
            let _ = socket2::SockRef::from(tcp).set_linger(Some(Duration::ZERO));
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;

        let read = buffer.filled().get(before..).unwrap_or_default();
        if let Some(number) = self.framing.read(read) {
            self.state.note_ambiguous(number);
        }
        self.state.note_partial_head(self.framing.is_in_head());
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.enforce_write_timeout(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.enforce_write_timeout(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_ended {
            ready!(Pin::new(&mut self.stream).poll_shutdown(cx))?;
            self.has_ended = true;
            self.timer = None;
        }

        let mut discarded = [0; 4096];
        loop {
            let mut buffer = ReadBuf::new(&mut discarded);
            match Pin::new(&mut self.stream).poll_read(cx, &mut buffer) {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    // A client that keeps sending gets no more time than a silent one.
                    if self.poll_timer(cx, LINGER).is_ready() {
                        return Poll::Ready(Ok(()));
                    }
                }
                Poll::Ready(_) => return Poll::Ready(Ok(())),
                Poll::Pending => return self.poll_timer(cx, LINGER).map(Ok),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    #[tokio::test]
    async fn an_aborted_close_delimited_response_does_not_look_complete() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for is_complete in [true, false] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let (stream, peer) = listener.accept().await.unwrap();
            let state = Arc::new(ConnectionState::new(peer.ip()));
            state.note_close_delimited();
            let mut socket = Socket::new(Either::Left(stream), state);
            if is_complete {
                socket.shutdown().await.unwrap();
            }
            drop(socket);
            assert_eq!(client.read_to_end(&mut Vec::new()).await.is_ok(), is_complete);
        }
    }
}
