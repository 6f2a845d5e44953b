//! Relays an upstream's response. A chunk is read only once the caller has taken the previous one,
//! so memory does not grow with the response's size.

use std::{pin::pin, sync::Arc};

use authrai_scheduling::Permit;
use authrai_sys::clock::{Instant, timeout_at};
use axum::{
    body::{Body, Bytes, HttpBody},
    http::{HeaderMap, HeaderValue, StatusCode},
    response::Response,
};
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;

use crate::{
    endpoint::{Endpoint, Outgoing, next_chunk},
    limits,
    outcome::{Outcome, Report},
    rejection::Rejection,
    response_headers,
    shared::CallerKey,
    telemetry::InFlight,
    upstream::Upstream,
    watcher::Watch,
};

/// A forwarded request's permission to keep running, and the capacity it holds meanwhile. It
/// survives the token's expiry, but not its revocation.
pub struct Admission {
    pub watch: Arc<Watch>,
    /// `None` for a stream of notifications.
    pub deadline: Option<Instant>,
    pub report: Arc<Report>,
    pub _permit: Arc<Permit<CallerKey>>,
    pub _gauge: InFlight,
}

impl Admission {
    /// Runs `work` until it finishes, the deadline passes or the token is revoked. A revocation is
    /// reported as a 403, because a 401 would make the host refresh its token and retry a call that
    /// may have run.
    pub async fn guard<T>(
        &self,
        work: impl Future<Output = Result<T, Rejection>> + Unpin,
    ) -> Result<T, Rejection> {
        let in_time = async {
            match self.deadline {
                None => Some(work.await),
                Some(deadline) if Instant::now() >= deadline => None,
                Some(deadline) => timeout_at(deadline, work).await,
            }
        };

        tokio::select! {
            biased;
            () = self.watch.revoked() => {
                Err(Rejection::outcome_unknown(StatusCode::FORBIDDEN, "the token was then revoked"))
            }
            result = in_time => result.unwrap_or_else(|| {
                let cause = "it did not finish within its max_call_seconds";
                Err(Rejection::outcome_unknown(StatusCode::GATEWAY_TIMEOUT, cause))
            }),
        }
    }
}

/// Keeps `held` until the response has been sent or abandoned.
pub fn hold_until_sent(response: Response, held: impl Send + Sync + 'static) -> Response {
    response.map(|body| {
        Body::new(body.map_err(move |error| {
            // The closure exists only to own `held`, which is then dropped with the body.
            let _held = &held;
            error
        }))
    })
}

/// An upstream's response, with its body unread.
pub struct Reply {
    pub upstream: Arc<Upstream>,
    /// The endpoint that sent the request, which knows what to mask.
    pub endpoint: Arc<Endpoint>,
    response: Response,
    /// How many bytes have yet to be read, if that is known.
    remaining: Option<u64>,
    /// The end of the last chunk, which is masked again together with the next.
    held: Bytes,
    is_masked: bool,
    pub admission: Admission,
}

impl Reply {
    pub fn new(
        upstream: Arc<Upstream>,
        endpoint: Arc<Endpoint>,
        response: Response,
        admission: Admission,
    ) -> Self {
        let remaining = response.size_hint().exact();
        Self {
            upstream,
            endpoint,
            response,
            remaining,
            held: Bytes::new(),
            is_masked: true,
            admission,
        }
    }

    /// Relays the body without looking for the upstream's secrets in it.
    pub fn unmasked(self) -> Self {
        Self { is_masked: false, ..self }
    }

    /// Sends a further request of the same call, and continues with its response.
    pub async fn follow_up(&mut self, outgoing: Box<Outgoing>) -> Result<(), Rejection> {
        self.drain().await;
        self.response = self.admission.guard(pin!(self.endpoint.send(outgoing))).await?;
        self.remaining = self.response.size_hint().exact();
        self.held.clear();
        Ok(())
    }

    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    pub fn headers(&self) -> &HeaderMap {
        self.response.headers()
    }

    /// Starts the caller's response with the status and the relayed headers. It has no body yet.
    pub fn head(&self) -> Response {
        let mut head = Response::new(Body::empty());
        *head.status_mut() = self.status();
        head.headers_mut().reserve(self.headers().len() + 4);

        for (name, value) in self.headers() {
            if response_headers::is_relayed(name, self.headers()) {
                head.headers_mut().append(name, self.mask_header(value));
            }
        }
        head
    }

    /// Records that the response is complete. `is_error` is set if its body reports an error.
    pub fn complete(&self, is_error: bool) {
        let has_failed = is_error || self.status() >= StatusCode::BAD_REQUEST;
        self.admission.report.facts.lock().outcome =
            if has_failed { Outcome::ToolError } else { Outcome::Ok };
        self.report_result(is_error);
    }

    /// Reports the call's result, unless that has been done. See [`Self::complete`].
    pub fn report_result(&self, is_error: bool) {
        // After a proxy's timeout, the call may still be running, so its result stays unknown.
        if self.status() != StatusCode::GATEWAY_TIMEOUT
            && let Some(result) = self.admission.report.result()
        {
            result.finish(is_error || self.status() >= StatusCode::BAD_REQUEST);
        }
    }

    /// Frees the headers, which would otherwise keep a read buffer alive for as long as the stream
    /// is open.
    pub fn discard_headers(&mut self) {
        std::mem::take(self.response.headers_mut());
    }

    pub fn mask_header(&self, value: &HeaderValue) -> HeaderValue {
        let bytes = self.endpoint.mask(Bytes::copy_from_slice(value.as_bytes()));
        HeaderValue::from_maybe_shared(bytes).unwrap_or(HeaderValue::from_static(""))
    }

    /// Returns the next chunk, however long the upstream stays silent.
    pub async fn next_event(&mut self) -> Result<Option<Bytes>, Rejection> {
        loop {
            let chunk = self.read().await?;
            if !self.is_masked {
                return Ok(chunk);
            }

            let held = std::mem::take(&mut self.held);
            let Some(chunk) = chunk else { return Ok((!held.is_empty()).then_some(held)) };
            let joined = if held.is_empty() { chunk } else { [held, chunk].concat().into() };

            let mut ready = self.endpoint.mask(joined);
            if !self.has_ended() {
                let end = ready.split_off(ready.len() - self.endpoint.hold_back_len(&ready));
                self.held = Bytes::copy_from_slice(&end);
            }
            if !ready.is_empty() {
                return Ok(Some(ready));
            }
        }
    }

    async fn read(&mut self) -> Result<Option<Bytes>, Rejection> {
        if self.has_ended() {
            return Ok(None);
        }

        let Self { endpoint, response, admission, remaining, .. } = self;
        let chunk =
            async { next_chunk(response).await.map_err(|error| endpoint.connection_error(&error)) };
        let chunk = admission.guard(pin!(chunk)).await?;

        match &chunk {
            Some(chunk) => {
                admission.report.facts.lock().response_bytes += chunk.len();
                *remaining = remaining.map(|bytes| bytes.saturating_sub(chunk.len() as u64));
            }
            None => *remaining = Some(0),
        }
        Ok(chunk)
    }

    fn has_ended(&self) -> bool {
        self.remaining == Some(0)
    }

    /// Returns the next chunk, within the upstream's timeout.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Rejection> {
        let chunk = tokio::time::timeout(self.endpoint.timeout, self.next_event()).await;
        chunk.map_err(|_| self.endpoint.timeout_error())?
    }

    /// Reads the body up to the read-ahead limit. The result is masked as a whole, in case the
    /// secret spans two chunks.
    pub async fn start(&mut self) -> Result<Bytes, Rejection> {
        let mut start = Vec::new();
        while start.len() <= limits::READ_AHEAD_BYTES
            && let Some(chunk) = self.next().await?
        {
            start.extend_from_slice(&chunk);
        }
        Ok(if self.is_masked { self.endpoint.mask(start.into()) } else { start.into() })
    }

    /// Discards the rest of the body, so that the connection can be reused.
    pub async fn drain(&mut self) {
        if self.has_ended() {
            return;
        }
        let rest = async { while let Ok(Some(_)) = next_chunk(&mut self.response).await {} };
        let _ = tokio::time::timeout(limits::DRAIN_TIMEOUT, rest).await;
    }

    /// Relays the body unchanged. If the upstream fails midway, the caller's connection is aborted,
    /// so that a truncated body does not look complete.
    pub async fn into_body(mut self) -> Result<Body, Rejection> {
        let length = self.response.size_hint().exact();
        let is_short = length.is_some_and(|bytes| bytes <= limits::READ_AHEAD_BYTES as u64);
        let mut start = Bytes::new();
        if is_short || !self.status().is_success() {
            start = self.start().await?;
            if start.len() <= limits::READ_AHEAD_BYTES || length == Some(start.len() as u64) {
                let is_error = false;
                self.complete(is_error);
                return Ok(start.into());
            }
        }

        self.discard_headers();
        let rest = stream::try_unfold(self, |mut reply| async move {
            let chunk = reply.next().await?;
            // Record completion now, because a body of known length is not polled again after its
            // last byte.
            if reply.has_ended() {
                let is_error = false;
                reply.complete(is_error);
            }
            Ok::<_, Rejection>(chunk.map(|chunk| (chunk, reply)))
        });
        Ok(Body::from_stream(stream::iter([Ok(start)]).chain(rest)))
    }
}
