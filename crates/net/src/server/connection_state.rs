//! Per-connection state: the client address, in-flight requests, and whether the client is reading
//! responses.
//!
//! [`ConnectionState::liveness`] uses it to decide whether to keep the connection open. Times come
//! from the runtime's clock.

use std::{
    net::IpAddr,
    sync::{
        Weak,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::response_progress::Progress;
use crate::limits;

const FIRST_REQUEST: Duration = Duration::from_secs(limits::FIRST_REQUEST_TIMEOUT_S);
const NEXT_HEADERS: Duration = Duration::from_secs(limits::HEADER_READ_TIMEOUT_S);
const IDLE: Duration = Duration::from_secs(limits::CONNECTION_IDLE_MAX_S);
const CHECK_INTERVAL: Duration = Duration::from_secs(limits::CONNECTION_CHECK_INTERVAL_S);
const PAUSE: Duration = Duration::from_millis(limits::CLIENT_PAUSE_MAX_MS);

/// The limit that a request counts toward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quota {
    Connection,
    /// The per-address limit, shared with other connections.
    Address,
}

/// Whether a connection stays open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// Keep the connection open, and check again after this long.
    Open(Duration),
    /// No request for a long time: close the connection gracefully.
    Idle,
    /// The first request never arrived: abort the connection.
    Silent,
    /// The client is not reading responses: abort the connection.
    Stalled,
}

#[derive(Debug)]
pub struct ConnectionState {
    /// The client's network address.
    pub address: IpAddr,
    /// Canceled when this connection is evicted.
    pub evicted: CancellationToken,
    opened: Instant,
    requests: AtomicU64,
    in_flight: AtomicUsize,
    /// In-flight requests whose bodies have not fully arrived.
    arriving: AtomicUsize,
    /// When a request last began or ended, in milliseconds after `opened`.
    changed_ms: AtomicU64,
    /// When request body data last arrived, in milliseconds after `opened`.
    arrived_ms: AtomicU64,
    is_http2: AtomicBool,
    responses: Mutex<Vec<Weak<Progress>>>,
    /// When the socket blocked, as 1 + milliseconds since `opened`. 0 means that it is not blocked.
    blocked_ms: AtomicU64,
    /// The number of the request with ambiguous framing, or 0 if there is none.
    ambiguous: AtomicU64,
    has_unread_body: AtomicBool,
    /// When the current request's headers began to arrive, as 1 + milliseconds since `opened`. 0
    /// means that no headers are partially received.
    head_ms: AtomicU64,
    is_close_delimited: AtomicBool,
}

impl ConnectionState {
    pub fn new(address: IpAddr) -> Self {
        Self {
            address,
            evicted: CancellationToken::new(),
            opened: Instant::now(),
            requests: AtomicU64::new(0),
            in_flight: AtomicUsize::new(0),
            arriving: AtomicUsize::new(0),
            changed_ms: AtomicU64::new(0),
            arrived_ms: AtomicU64::new(0),
            is_http2: AtomicBool::new(false),
            responses: Mutex::default(),
            blocked_ms: AtomicU64::new(0),
            ambiguous: AtomicU64::new(0),
            has_unread_body: AtomicBool::new(false),
            head_ms: AtomicU64::new(0),
            is_close_delimited: AtomicBool::new(false),
        }
    }

    /// Records that request `number` (starting at 1) has ambiguous framing. This is called before
    /// the HTTP library sees that request's last byte.
    pub fn note_ambiguous(&self, number: u64) {
        self.ambiguous.store(number, Ordering::Relaxed);
    }

    /// Returns whether the latest request or an earlier one is ambiguous.
    pub fn is_ambiguous(&self) -> bool {
        let number = self.ambiguous.load(Ordering::Relaxed);
        number != 0 && number <= self.requests.load(Ordering::Relaxed)
    }

    /// Records that a response was sent without reading the whole request body. An HTTP/1.1
    /// connection cannot be reused after that.
    pub fn note_unread_body(&self) {
        self.has_unread_body.store(true, Ordering::Relaxed);
    }

    /// Returns whether an HTTP/1.1 connection must close after the current response. The response
    /// must announce this, or the client would send its next request on a closing connection.
    pub fn must_close(&self) -> bool {
        self.is_ambiguous() || self.has_unread_body.load(Ordering::Relaxed)
    }

    /// Records whether the client is in the middle of sending a request's headers.
    pub fn note_partial_head(&self, is_partial: bool) {
        if is_partial != (self.head_ms.load(Ordering::Relaxed) != 0) {
            let since = if is_partial { self.elapsed_ms() + 1 } else { 0 };
            self.head_ms.store(since, Ordering::Relaxed);
        }
    }

    /// Records that the current response is delimited only by closing the connection.
    pub fn note_close_delimited(&self) {
        self.is_close_delimited.store(true, Ordering::Relaxed);
    }

    pub fn is_close_delimited(&self) -> bool {
        self.is_close_delimited.load(Ordering::Relaxed)
    }

    pub fn note_blocked(&self, is_blocked: bool) {
        let since = if is_blocked { self.elapsed_ms() + 1 } else { 0 };
        self.blocked_ms.store(since, Ordering::Relaxed);
    }

    /// Records the start of a request, and returns the limit that it counts toward.
    pub fn begin(&self, is_http2: bool) -> Quota {
        let others = self.in_flight.fetch_add(1, Ordering::Relaxed);
        self.note_change();
        if self.requests.fetch_add(1, Ordering::Relaxed) == 0 {
            self.is_http2.store(is_http2, Ordering::Relaxed);
        }

        if others < limits::REQUESTS_PER_CONNECTION { Quota::Connection } else { Quota::Address }
    }

    /// Records the end of a request, once its response is complete.
    pub fn end(&self) {
        self.note_change();
        self.in_flight.fetch_sub(1, Ordering::Relaxed);
    }

    /// Records that a request body has yet to arrive.
    pub fn expect_body(&self) {
        self.arriving.fetch_add(1, Ordering::Relaxed);
    }

    pub fn note_body_data(&self) {
        self.arrived_ms.store(self.elapsed_ms(), Ordering::Relaxed);
    }

    /// Records that a request body has arrived or is not needed.
    pub fn end_body(&self) {
        self.arriving.fetch_sub(1, Ordering::Relaxed);
    }

    fn note_change(&self) {
        self.changed_ms.store(self.elapsed_ms(), Ordering::Relaxed);
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.opened.elapsed().as_millis()).unwrap_or(u64::MAX - 1)
    }

    /// Returns whether the connection uses HTTP/2, where the server can reject new requests without
    /// closing the connection.
    pub fn is_http2(&self) -> bool {
        self.is_http2.load(Ordering::Relaxed)
    }

    pub fn is_new(&self) -> bool {
        self.requests.load(Ordering::Relaxed) == 0
    }

    pub fn is_idle(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) == 0
    }

    /// Returns when this node started waiting for the client to send a request, finish sending one,
    /// or read a response. Returns `None` while the client is waiting on this node or actively
    /// reading.
    pub fn waiting_since(&self) -> Option<Instant> {
        let now = Instant::now();
        let mut since = self.at(&self.changed_ms);
        let mut unread = 0;
        for progress in self.active_responses().iter().filter_map(Weak::upgrade) {
            since = since.max(progress.moved());
            unread += usize::from(progress.waits_for_client(now));
        }

        let waiting = self.arriving.load(Ordering::Relaxed) + unread;
        if self.in_flight.load(Ordering::Relaxed) <= waiting {
            return Some(since);
        }
        self.blocked_since().filter(|since| now.saturating_duration_since(*since) >= PAUSE)
    }

    /// Returns whether this node has been waiting on the client for more than a brief pause. A
    /// client that is still sending a request body does not count, although its connection can
    /// still be evicted.
    pub fn is_waiting_long(&self) -> bool {
        let arrived = self.at(&self.arrived_ms);
        self.waiting_since().is_some_and(|since| since.max(arrived).elapsed() >= PAUSE)
    }

    fn blocked_since(&self) -> Option<Instant> {
        let after_ms = self.blocked_ms.load(Ordering::Relaxed).checked_sub(1)?;
        Some(self.opened + Duration::from_millis(after_ms))
    }

    /// Returns the responses currently being sent.
    fn active_responses(&self) -> MutexGuard<'_, Vec<Weak<Progress>>> {
        let mut responses = self.responses.lock();
        responses.retain(|progress| progress.strong_count() > 0);
        responses
    }

    fn at(&self, after_ms: &AtomicU64) -> Instant {
        self.opened + Duration::from_millis(after_ms.load(Ordering::Relaxed))
    }

    pub fn watch(&self, progress: Weak<Progress>) {
        self.active_responses().push(progress);
    }

    pub fn liveness(&self) -> Liveness {
        let now = Instant::now();
        if self
            .active_responses()
            .iter()
            .filter_map(Weak::upgrade)
            .any(|progress| progress.is_stalled(now))
        {
            return Liveness::Stalled;
        }
        if !self.is_idle() {
            return Liveness::Open(CHECK_INTERVAL);
        }

        let mut since = self.at(&self.changed_ms);
        let (timeout, on_timeout) = if self.is_new() {
            (FIRST_REQUEST, Liveness::Silent)
        } else if self.head_ms.load(Ordering::Relaxed) == 0 {
            (IDLE, Liveness::Idle)
        } else {
            since = since.max(self.at(&self.head_ms));
            (NEXT_HEADERS, Liveness::Idle)
        };

        match timeout.checked_sub(now.saturating_duration_since(since)) {
            // Check again early: a new request could start and miss its header timeout long before
            // the idle timeout.
            Some(left) if !left.is_zero() => Liveness::Open(left.min(NEXT_HEADERS)),
            _ => on_timeout,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> ConnectionState {
        ConnectionState::new(IpAddr::from([192, 0, 2, 1]))
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_connection_is_cut_off_and_an_idle_one_is_closed() {
        let silent = state();
        let used = state();
        used.begin(false);
        assert_eq!(used.liveness(), Liveness::Open(CHECK_INTERVAL));
        tokio::time::advance(FIRST_REQUEST).await;
        assert_eq!(silent.liveness(), Liveness::Silent);
        assert_eq!(
            used.liveness(),
            Liveness::Open(CHECK_INTERVAL),
            "while its request is in progress"
        );
        assert_eq!(used.waiting_since(), None);
        used.end();
        assert_eq!(used.liveness(), Liveness::Open(NEXT_HEADERS));
        tokio::time::advance(IDLE).await;
        assert_eq!(used.liveness(), Liveness::Idle);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_outlasts_a_load_balancer_but_slow_headers_do_not() {
        let state = state();
        state.begin(false);
        state.end();
        tokio::time::advance(Duration::from_secs(601)).await;
        for _byte in 0..2 {
            assert!(matches!(state.liveness(), Liveness::Open(_)));
            state.note_partial_head(true);
            tokio::time::advance(NEXT_HEADERS * 6 / 10).await;
        }
        assert_eq!(state.liveness(), Liveness::Idle);
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_keeps_arriving_is_no_pause_and_one_that_stops_is() {
        let state = state();
        state.begin(false);
        state.expect_body();
        let active = state.waiting_since();
        for _ in 0..5 {
            tokio::time::advance(PAUSE * 9 / 10).await;
            assert!(!state.is_waiting_long());
            state.note_body_data();
        }
        assert_eq!(state.waiting_since(), active, "a slow connection can still be evicted");
        tokio::time::advance(PAUSE).await;
        assert!(state.is_waiting_long());
    }

    #[tokio::test(start_paused = true)]
    async fn a_blocked_socket_makes_the_node_wait_for_the_client() {
        let state = state();
        state.begin(false);
        state.note_blocked(true);
        assert_eq!(state.waiting_since(), None, "the pause can be short");
        tokio::time::advance(PAUSE).await;
        assert!(state.waiting_since().is_some() && state.is_waiting_long());
        state.note_blocked(false);
        assert_eq!(state.waiting_since(), None);
    }
}
