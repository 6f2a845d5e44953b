//! The body of an answer, which is sent in pieces.
//!
//! Each piece is created only when there is room for the previous one, and the answer counts
//! against the receiver's budget until the last piece is taken. If an answer makes no progress for
//! too long, its connection is closed. So a node that reads no answers occupies memory here only
//! for a limited time. This module must not know the content of answers.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use hyper::body::{Body, Bytes, Frame, SizeHint};
use tokio::time::{Instant, sleep_until};

use super::budget::RequestPermit;
use crate::base::limits::{PEER_PIECE_BYTES, PEER_STALL_MAX};

/// The body of an answer.
#[derive(Default)]
pub(crate) struct ResponseBody {
    left: Bytes,
    /// The permit of the request; `None` for an answer without one.
    _permit: Option<RequestPermit>,
    tracked: Option<TrackedAnswer>,
}

impl ResponseBody {
    pub(super) fn new(bytes: Vec<u8>, permit: Option<RequestPermit>) -> ResponseBody {
        ResponseBody { left: bytes.into(), _permit: permit, tracked: None }
    }

    /// Tracks the progress of the answer on its connection.
    pub(super) fn tracked_by(self, connection: &UnsentAnswers) -> ResponseBody {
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
        // The last byte is a separate piece, so that this body, with its permit, is dropped only
        // after there was room for all earlier bytes.
        let piece = match self.left.len() {
            0 => return Poll::Ready(None),
            left => (left - 1).clamp(1, PEER_PIECE_BYTES),
        };
        let piece = self.left.split_to(piece);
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
struct AnswerProgress {
    next: u64,
    /// The time of the last progress of each answer.
    answers: BTreeMap<u64, Instant>,
}

/// The answers of one connection that are not completely sent.
#[derive(Clone, Default)]
pub(super) struct UnsentAnswers(Arc<Mutex<AnswerProgress>>);

/// A tracked answer, until it is dropped.
struct TrackedAnswer {
    connection: UnsentAnswers,
    number: u64,
}

impl UnsentAnswers {
    fn progress(&self) -> MutexGuard<'_, AnswerProgress> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn track(&self) -> TrackedAnswer {
        let mut progress = self.progress();
        let number = progress.next;
        progress.next += 1;
        progress.answers.insert(number, Instant::now());
        TrackedAnswer { connection: self.clone(), number }
    }

    /// Resolves when an answer has made no progress for too long.
    pub(super) async fn stalled(&self) {
        loop {
            let now = Instant::now();
            let oldest = self.progress().answers.values().min().copied().unwrap_or(now);
            if now.duration_since(oldest) >= PEER_STALL_MAX {
                return;
            }
            sleep_until(oldest + PEER_STALL_MAX).await;
        }
    }
}

impl TrackedAnswer {
    fn note_progress(&self) {
        self.connection.progress().answers.insert(self.number, Instant::now());
    }
}

impl Drop for TrackedAnswer {
    fn drop(&mut self) {
        self.connection.progress().answers.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http_body_util::BodyExt;
    use tokio::time::{advance, timeout};

    use super::*;

    #[tokio::test]
    async fn answers_of_every_size_arrive_completely() {
        for size in [0, 1, 2, PEER_PIECE_BYTES, PEER_PIECE_BYTES + 1, 3 * PEER_PIECE_BYTES + 7] {
            let bytes = (0..size).map(|n| n as u8).collect::<Vec<_>>();
            let answer = ResponseBody { left: bytes.clone().into(), ..ResponseBody::default() };
            let came = answer.collect().await.expect("cannot fail").to_bytes();
            assert_eq!(came, bytes, "{size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_stalled_answer_stalls_the_connection() {
        let unsent = UnsentAnswers::default();
        let body = || ResponseBody { left: vec![7; 1 << 20].into(), ..ResponseBody::default() };
        let answer = || body().tracked_by(&unsent);
        let (mut moving, stuck) = (answer(), answer());
        advance(PEER_STALL_MAX / 2).await;
        moving.frame().await.expect("a piece").expect("cannot fail");
        let stalls = || timeout(Duration::from_millis(1), unsent.stalled());
        assert!(stalls().await.is_err());
        advance(PEER_STALL_MAX / 2).await;
        assert!(stalls().await.is_ok());
        drop(stuck);
        assert!(stalls().await.is_err(), "the other answer makes progress");
        advance(PEER_STALL_MAX / 2).await;
        assert!(stalls().await.is_ok());
    }
}
