//! A request body wrapper that tells the connection state whether the body has arrived and whether
//! it was read.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};

use axum::{
    BoxError,
    body::{Bytes, HttpBody},
};
use hyper::body::{Frame, Incoming, SizeHint};

use super::connection_state::ConnectionState;

/// The request's framing is ambiguous, so the body may be incomplete.
#[derive(Debug, thiserror::Error)]
#[error("the end of the body is ambiguous")]
struct AmbiguousFraming;

pub struct RequestBody {
    body: Incoming,
    is_arriving: bool,
    state: Arc<ConnectionState>,
}

impl RequestBody {
    pub fn new(body: Incoming, state: &Arc<ConnectionState>) -> Self {
        let is_arriving = !body.is_end_stream();
        if is_arriving {
            state.expect_body();
        }
        Self { body, is_arriving, state: Arc::clone(state) }
    }

    fn settle(&mut self) {
        if std::mem::take(&mut self.is_arriving) {
            self.state.end_body();
        }
    }
}

impl Drop for RequestBody {
    /// Discards the part of an unread body that has already arrived. That is usually the whole
    /// body, in which case the client can reuse the connection.
    fn drop(&mut self) {
        let mut cx = Context::from_waker(Waker::noop());
        while self.is_arriving {
            if Pin::new(&mut *self).poll_frame(&mut cx).is_pending() {
                self.state.note_unread_body();
                self.settle();
            }
        }
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if matches!(frame, None | Some(Err(_))) || self.body.is_end_stream() {
            self.settle();
        } else {
            self.state.note_body_data();
        }

        // The bytes that make the framing ambiguous may arrive after the request has started.
        if !self.state.is_http2() && self.state.is_ambiguous() {
            return Poll::Ready(Some(Err(AmbiguousFraming.into())));
        }
        Poll::Ready(frame.map(|frame| frame.map_err(Into::into)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
