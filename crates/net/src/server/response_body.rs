//! A response body that is split into small chunks to track how much has been sent.
//!
//! A client can stall a response in two ways: by not reading from its socket, or by withholding
//! HTTP/2 window updates. Tracking chunks detects both, because a chunk is dropped only once its
//! last byte has been handed to the kernel.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use authrai_scheduling::Full;
use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};

use super::{
    connection_state::ConnectionState,
    request_limiter::{RequestLimiter, RequestPermit},
    response_progress::Progress,
};
use crate::limits;

/// A chunk of a response body. It counts as sent once it is dropped.
struct Chunk {
    bytes: Bytes,
    sending: Arc<Sending>,
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        self.sending.progress.remove(self.bytes.len());
    }
}

/// An in-flight request, which ends when this is dropped.
#[derive(Debug)]
pub struct ActiveRequest {
    state: Arc<ConnectionState>,
    permit: Option<RequestPermit>,
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.state.end();
    }
}

impl ActiveRequest {
    /// Starts a request, acquiring a permit from `limiter`.
    ///
    /// # Errors
    ///
    /// Fails if not even a rejection permit is available.
    pub fn new(
        state: &Arc<ConnectionState>,
        is_http2: bool,
        limiter: &RequestLimiter,
    ) -> Result<Self, Full> {
        let quota = state.begin(is_http2);
        // Create the request first, so that its `Drop` undoes `begin` if no permit is available.
        let mut request = Self { state: Arc::clone(state), permit: None };
        request.permit = Some(limiter.enter(state.address, quota)?);
        Ok(request)
    }

    /// Returns the reason if the request must be rejected.
    pub fn overload(&self) -> Option<Full> {
        self.permit.as_ref().and_then(|permit| permit.overload)
    }

    /// Wraps the response body. The request stays in flight until the body's last byte is sent.
    pub fn respond(self, body: Body) -> ResponseBody {
        // In HTTP/1.1, a single-chunk body goes to the socket immediately. In HTTP/2, a client can
        // stall any body.
        let is_sent_at_once = if self.state.is_http2() {
            body.is_end_stream()
        } else {
            body.size_hint().upper().is_some_and(|bytes| bytes <= limits::CHUNK_MAX_BYTES as u64)
        };

        let request = if is_sent_at_once {
            RequestEnd::BodyTaken { _in_progress: self }
        } else {
            let progress = Arc::new(Progress::new());
            self.state.watch(Arc::downgrade(&progress));
            RequestEnd::Sent(Arc::new(Sending { progress, _in_progress: self }))
        };
        ResponseBody { body, left: Bytes::new(), request }
    }
}

/// A response being sent. Its request ends once this and all chunks have been dropped.
struct Sending {
    progress: Arc<Progress>,
    _in_progress: ActiveRequest,
}

/// Determines when a request ends.
enum RequestEnd {
    /// When its body has been handed off, which counts as sent.
    BodyTaken { _in_progress: ActiveRequest },
    /// When the body and all its chunks have been dropped.
    Sent(Arc<Sending>),
}

pub struct ResponseBody {
    body: Body,
    /// The rest of the current frame.
    left: Bytes,
    request: RequestEnd,
}

impl HttpBody for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let sending = match &self.request {
            RequestEnd::BodyTaken { .. } => return Pin::new(&mut self.body).poll_frame(cx),
            RequestEnd::Sent(sending) => Arc::clone(sending),
        };

        if self.left.is_empty() {
            sending.progress.set_producing(true);
            let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
            sending.progress.set_producing(false);

            let Some(Ok(frame)) = frame else { return Poll::Ready(frame) };
            match frame.into_data() {
                Ok(data) => self.left = data,
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }

        let length = self.left.len().min(limits::CHUNK_MAX_BYTES);
        let bytes = self.left.split_to(length);
        sending.progress.add(bytes.len());
        let chunk = Bytes::from_owner(Chunk { bytes, sending });
        Poll::Ready(Some(Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        self.left.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let left = self.left.len() as u64;
        let rest = self.body.size_hint();

        let mut hint = SizeHint::new();
        hint.set_lower(left + rest.lower());
        if let Some(upper) = rest.upper() {
            hint.set_upper(left + upper);
        }
        hint
    }
}

#[cfg(test)]
mod tests {
    use std::{net::IpAddr, time::Duration};

    use http_body_util::BodyExt;

    use super::*;
    use crate::server::connection_state::Liveness;

    const MOST: Duration = Duration::from_secs(limits::READ_PROGRESS_TIMEOUT_S);

    fn active(state: &Arc<ConnectionState>, is_http2: bool) -> ActiveRequest {
        ActiveRequest::new(state, is_http2, &RequestLimiter::new(1, 1)).expect("a permit")
    }

    fn body_of(state: &Arc<ConnectionState>, bytes: usize) -> ResponseBody {
        active(state, true).respond(Body::from(vec![7; bytes]))
    }

    fn state() -> Arc<ConnectionState> {
        Arc::new(ConnectionState::new(IpAddr::from([192, 0, 2, 1])))
    }

    async fn piece(body: &mut ResponseBody) -> Bytes {
        body.frame().await.expect("more").expect("fine").into_data().expect("data")
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_arrives_complete_and_then_its_request_ends() {
        let state = state();
        let length = 5 * limits::CHUNK_MAX_BYTES / 2;
        let mut body = body_of(&state, length);
        assert_eq!(body.size_hint().exact(), Some(length as u64));
        let mut whole = 0;
        while let Some(frame) = body.frame().await {
            let data = frame.expect("fine").into_data().expect("data");
            assert!(data.len() <= limits::CHUNK_MAX_BYTES && data.iter().all(|byte| *byte == 7));
            whole += data.len();
        }
        assert_eq!(whole, length);
        assert!(!state.is_idle());
        drop(body);
        assert!(state.is_idle());
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_reads_nothing_is_stalled_and_a_slow_one_is_not() {
        let state = state();
        let mut body = body_of(&state, 4 * limits::CHUNK_MAX_BYTES);
        for _ in 0..3 {
            let taken = piece(&mut body).await;
            tokio::time::advance(MOST / 2).await;
            drop(taken);
            tokio::time::advance(MOST / 2).await;
            assert!(matches!(state.liveness(), Liveness::Open(_)), "it reads from time to time");
        }
        tokio::time::advance(MOST / 2).await;
        assert_eq!(state.liveness(), Liveness::Stalled, "the rest is not read");
    }

    /// In HTTP/2, a client can stall even the smallest response by giving its stream a zero window.
    #[tokio::test(start_paused = true)]
    async fn a_response_that_the_client_holds_back_does_not_protect_its_connection() {
        for bytes in [1, 4 * limits::CHUNK_MAX_BYTES] {
            let state = state();
            let mut body = body_of(&state, bytes);
            let held = piece(&mut body).await;
            assert!(state.waiting_since().is_some(), "{bytes}: the connection can be evicted");
            let other = active(&state, true);
            assert_eq!(state.waiting_since(), None, "{bytes}: another response is awaited");
            drop(other);
            tokio::time::advance(MOST).await;
            assert_eq!(state.liveness(), Liveness::Stalled, "{bytes}");
            drop((held, body));
            assert!(matches!(state.liveness(), Liveness::Open(_)), "{bytes}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_reads_can_pause_for_a_moment() {
        let state = state();
        let mut body = body_of(&state, 4 * limits::CHUNK_MAX_BYTES);
        drop(piece(&mut body).await);
        let _held = piece(&mut body).await;
        assert_eq!(state.waiting_since(), None);
        tokio::time::advance(Duration::from_millis(limits::CLIENT_PAUSE_MAX_MS)).await;
        assert!(state.is_waiting_long());
    }

    #[tokio::test(start_paused = true)]
    async fn buffered_pieces_count_after_the_body_was_read_to_its_end() {
        let state = state();
        let limiter = RequestLimiter::new(1, 1);
        let active = ActiveRequest::new(&state, true, &limiter).expect("a permit");
        let mut body = active.respond(Body::from(vec![7; 2 * limits::CHUNK_MAX_BYTES]));
        let held = [piece(&mut body).await, piece(&mut body).await];
        assert!(body.frame().await.is_none());
        drop(body);
        assert!(!state.is_idle(), "the request has not ended, and keeps its permit");
        tokio::time::advance(MOST).await;
        assert_eq!(state.liveness(), Liveness::Stalled);
        drop(held);
        assert!(matches!(state.liveness(), Liveness::Open(_)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_source_does_not_count_as_a_slow_client() {
        let state = state();
        let (sender, source) = tokio::sync::mpsc::channel::<Result<Bytes, std::io::Error>>(1);
        let source = Body::from_stream(tokio_stream::wrappers::ReceiverStream::new(source));
        let mut body = active(&state, false).respond(source);
        let waiting = tokio::time::timeout(10 * MOST, body.frame());
        assert!(waiting.await.is_err(), "nothing was sent");
        assert!(matches!(state.liveness(), Liveness::Open(_)));
        drop(sender);
    }
}
