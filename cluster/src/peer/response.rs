//! Chunked response bodies.
//!
//! Chunks are produced on demand, as the connection accepts them, and the response counts against
//! the peer's budget until its last chunk is taken. If a response stalls for too long, its
//! connection is closed, so a peer that stops reading cannot hold this node's memory indefinitely.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::body::{Body, Bytes, Frame, SizeHint};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};

use super::budget::RequestPermit;
use crate::base::limits::{PEER_PIECE_BYTES, PEER_STALL_MAX};

/// A response body.
#[derive(Default)]
pub(crate) struct ResponseBody {
    left: Bytes,
    /// The request's permit, if it has one.
    _permit: Option<RequestPermit>,
    tracked: Option<TrackedResponse>,
}

impl ResponseBody {
    pub(super) fn new(bytes: Vec<u8>, permit: Option<RequestPermit>) -> ResponseBody {
        ResponseBody { left: bytes.into(), _permit: permit, tracked: None }
    }

    /// Tracks the response's progress on its connection.
    pub(super) fn tracked_by(self, connection: &UnsentResponses) -> ResponseBody {
        ResponseBody { tracked: Some(connection.track()), ..self }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if let Some(tracked) = &self.tracked {
            tracked.note_progress();
        }

        // Send the last byte as its own chunk, so this body and its permit are dropped only after
        // all earlier bytes were accepted.
        let length = match self.left.len() {
            0 => return Poll::Ready(None),
            left => (left - 1).clamp(1, PEER_PIECE_BYTES),
        };
        let piece = self.left.split_to(length);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.left.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left.len() as u64)
    }
}

#[derive(Default)]
struct ResponseProgress {
    next: u64,
    /// When each response last made progress.
    responses: BTreeMap<u64, Instant>,
}

/// A connection's partially sent responses.
#[derive(Clone, Default)]
pub(super) struct UnsentResponses(Arc<Mutex<ResponseProgress>>);

/// Tracks a response until dropped.
struct TrackedResponse {
    connection: UnsentResponses,
    number: u64,
}

impl UnsentResponses {
    fn progress(&self) -> MutexGuard<'_, ResponseProgress> {
        self.0.lock()
    }

    fn track(&self) -> TrackedResponse {
        let mut progress = self.progress();
        let number = progress.next;
        progress.next += 1;
        progress.responses.insert(number, Instant::now());
        TrackedResponse { connection: self.clone(), number }
    }

    /// Resolves when a response has stalled for too long.
    pub(super) async fn stalled(&self) {
        loop {
            let now = Instant::now();
            let oldest = self.progress().responses.values().min().copied().unwrap_or(now);
            if now.duration_since(oldest) >= PEER_STALL_MAX {
                return;
            }
            sleep_until(oldest + PEER_STALL_MAX).await;
        }
    }
}

impl TrackedResponse {
    fn note_progress(&self) {
        self.connection.progress().responses.insert(self.number, Instant::now());
    }
}

impl Drop for TrackedResponse {
    fn drop(&mut self) {
        self.connection.progress().responses.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http_body_util::BodyExt;
    use tokio::time::{advance, timeout};

    use super::*;

    #[tokio::test]
    async fn responses_of_every_size_arrive_completely() {
        for size in [0, 1, 2, PEER_PIECE_BYTES, PEER_PIECE_BYTES + 1, 3 * PEER_PIECE_BYTES + 7] {
            let bytes = (0..size).map(|n| n as u8).collect::<Vec<_>>();
            let response = ResponseBody { left: bytes.clone().into(), ..ResponseBody::default() };
            let came = response.collect().await.expect("cannot fail").to_bytes();
            assert_eq!(came, bytes, "{size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_stalled_response_stalls_the_connection() {
        let unsent = UnsentResponses::default();
        let body = || ResponseBody { left: vec![7; 1 << 20].into(), ..ResponseBody::default() };
        let response = || body().tracked_by(&unsent);
        let (mut moving, stuck) = (response(), response());
        advance(PEER_STALL_MAX / 2).await;
        moving.frame().await.expect("a piece").expect("cannot fail");
        let stalls = || timeout(Duration::from_millis(1), unsent.stalled());
        assert!(stalls().await.is_err());
        advance(PEER_STALL_MAX / 2).await;
        assert!(stalls().await.is_ok());
        drop(stuck);
        assert!(stalls().await.is_err(), "the other response makes progress");
        advance(PEER_STALL_MAX / 2).await;
        assert!(stalls().await.is_ok());
    }
}
