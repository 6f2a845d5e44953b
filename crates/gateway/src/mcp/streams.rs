//! Streams of notifications, which reach a caller only while its token is valid.
//!
//! Some servers end a session whose stream closes, or whose pings go unanswered. When a token
//! expires, the caller's stream ends, but the upstream's is *parked*: the gateway keeps reading it
//! until the caller returns with a new token.

use std::{collections::HashMap, convert::Infallible, sync::Arc};

use authrai_sys::log_limit::log_limited;
use axum::{
    body::{Body, Bytes},
    http::HeaderValue,
};
use futures_util::stream;
use parking_lot::Mutex;
use serde_json::json;
use tokio::{sync::oneshot, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{keep_alive::KEEP_ALIVE, relay::Relay};
use crate::{limits, watcher::Status};

/// An upstream's stream, and the events that the caller has not received yet.
pub struct Stream {
    pub relay: Relay,
    missed: Vec<u8>,
    /// Whether `missed` is full, and ends with a warning that says so.
    has_overflowed: bool,
}

/// Asks the task that reads a parked stream to send it back.
type Claim = oneshot::Sender<oneshot::Sender<Stream>>;

/// The parked streams, by sealed session ID. Shared between clones.
#[derive(Clone, Default)]
pub struct ParkedStreams(Arc<Mutex<HashMap<HeaderValue, Claim>>>);

/// A caller's end of a stream.
pub struct Listener {
    pub stream: Stream,
    pub stopping: CancellationToken,
    pub parked: ParkedStreams,
    /// The session ID, if this is a session's `GET` stream. Only those are parked.
    pub session: Option<HeaderValue>,
}

impl Listener {
    pub fn into_body(self) -> Body {
        Body::from_stream(stream::unfold(self, Self::next))
    }

    /// Returns the next events. The stream always ends without an error, so that the client
    /// reconnects.
    async fn next(mut self) -> Option<(Result<Bytes, Infallible>, Self)> {
        let watch = Arc::clone(&self.stream.relay.reply.admission.watch);
        let status = tokio::select! {
            biased;
            () = self.stopping.cancelled() => return None,
            status = watch.lapsed() => status,
            events = self.stream.next() => return Some((Ok(events?), self)),
        };

        if status != Status::Revoked {
            self.parked.park(self.session?, self.stream);
        }
        None
    }
}

impl Stream {
    pub fn new(relay: Relay) -> Self {
        Self { relay, missed: Vec::new(), has_overflowed: false }
    }

    async fn next(&mut self) -> Option<Bytes> {
        if !self.missed.is_empty() {
            self.has_overflowed = false;
            return Some(std::mem::take(&mut self.missed).into());
        }
        self.relay.next().await.ok()?
    }

    /// Reads until the upstream ends the stream, or the caller has stayed away for too long.
    async fn keep_alive(&mut self) {
        let reading = async { while self.buffer().await {} };
        if timeout(limits::PARKED_TIMEOUT, reading).await.is_ok() {
            return;
        }

        // Close just after a ping, so that a waiting replica has the longest time to take over.
        let pings = self.relay.pings();
        let reading = async { while self.relay.pings() == pings && self.buffer().await {} };
        let _ = timeout(limits::LAST_PING_TIMEOUT, reading).await;
    }

    /// Reads the next events into `missed`. Returns whether the stream is still open.
    async fn buffer(&mut self) -> bool {
        let Ok(Some(events)) = self.relay.next().await else { return false };
        if self.has_overflowed || events == KEEP_ALIVE {
            return true;
        }

        if self.missed.len() + events.len() <= limits::MISSED_MAX_BYTES {
            self.missed.extend_from_slice(&events);
        } else {
            self.report_overflow();
        }
        true
    }

    /// Tells the caller and the operator that notifications are being dropped. Pausing the stream
    /// instead would leave its pings unanswered, and cost the caller its session.
    fn report_overflow(&mut self) {
        let upstream = &self.relay.reply.upstream.name;
        log_limited!(warn, upstream, "dropping a disconnected caller's notifications", %upstream);

        let text = "Some notifications were dropped, because too many arrived while this stream \
                    was disconnected. Read any subscribed resources and lists again.";
        let warning = json!({
            "jsonrpc": "2.0",
            "method": "notifications/message",
            "params": {"level": "warning", "logger": "authrai", "data": text},
        });
        self.missed.extend(format!("event: message\ndata: {warning}\n\n").bytes());
        self.has_overflowed = true;
    }
}

impl ParkedStreams {
    fn park(self, session: HeaderValue, mut stream: Stream) {
        let (claim, claimed) = oneshot::channel();
        self.0.lock().insert(session.clone(), claim);

        tokio::spawn(async move {
            let claimant = tokio::select! {
                claimant = claimed => claimant.ok(),
                () = stream.keep_alive() => None,
            };
            if let Some(claimant) = claimant {
                let _ = claimant.send(stream);
            }

            let mut parked = self.0.lock();
            if parked.get(&session).is_some_and(Claim::is_closed) {
                parked.remove(&session);
            }
        });
    }

    /// Takes over the session's parked stream, if it has one.
    pub async fn claim(&self, session: &HeaderValue) -> Option<Stream> {
        let (claimant, stream) = oneshot::channel();
        self.0.lock().remove(session)?.send(claimant).ok()?;
        stream.await.ok()
    }
}
