//! Batches concurrent verifications, or concurrent calls, into one request.
//!
//! A batch stops accepting items before it is sent. The node therefore handles each item after its
//! caller submitted it, so the result reflects every revocation that was confirmed before the
//! submission.

use std::{
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use http::Method;
use serde::Deserialize;
use tokio::{
    sync::{Semaphore, oneshot},
    time::Instant,
};

use crate::{
    error::Error,
    outcome::Outcome,
    request::Request,
    system::lock,
    trace::{self, with_traceparent},
    transport::Transport,
};

const ITEMS_MAX: usize = 100;
/// Nodes handle bodies over 128 KiB on a slower path.
const BATCH_MAX_BYTES: usize = 120 << 10;

/// A route that takes a list of items, and returns one result for each.
pub(crate) struct Route {
    path: &'static str,
    /// The name of the request field that holds the list.
    field: &'static str,
    /// Maximum batches in flight. While at this limit, the next batch waits and keeps accepting
    /// items.
    requests_max: usize,
}

pub(crate) const VERIFICATIONS: Route =
    Route { path: "/v1/tokens/verify/batch", field: "tokens", requests_max: 4 };
/// Each batch costs a log entry, so one large batch is faster than several small ones.
pub(crate) const CALLS: Route = Route { path: "/v1/calls/batch", field: "calls", requests_max: 1 };

pub(crate) struct Batcher {
    route: Route,
    transport: Transport,
    timeout: Duration,
    /// Whether each batch is sent only once, which leaves any retries to the callers.
    is_once: bool,
    requests: Semaphore,
    /// The open batch. The sending task owns it, so a canceled caller does not affect the others.
    newest: Mutex<Weak<Mutex<Batch>>>,
}

#[derive(Default)]
struct Batch {
    /// Each item's JSON and its reply channel.
    items: Vec<(String, oneshot::Sender<Result<Outcome, Error>>)>,
    bytes: usize,
    is_closed: bool,
}

#[derive(Deserialize)]
struct BatchResponse {
    #[serde(default)]
    results: Vec<Outcome>,
}

impl Batch {
    fn has_room_for(&self, item: &str) -> bool {
        !self.is_closed
            && self.items.len() < ITEMS_MAX
            && self.bytes + item.len() <= BATCH_MAX_BYTES
    }
}

impl Batcher {
    pub fn new(route: Route, transport: Transport, timeout: Duration, is_once: bool) -> Arc<Self> {
        let requests = Semaphore::new(route.requests_max);
        Arc::new(Self { route, transport, timeout, is_once, requests, newest: Mutex::default() })
    }

    /// Adds `item` to a batch and returns its result. The item must be well-formed, because one
    /// malformed item makes the node reject the whole batch.
    pub async fn submit(self: &Arc<Self>, item: String) -> Result<Outcome, Error> {
        let (caller, result) = oneshot::channel();
        self.add(item, caller);
        result.await.map_err(|_| Error::unavailable("the runtime is shutting down"))?
    }

    fn add(self: &Arc<Self>, item: String, caller: oneshot::Sender<Result<Outcome, Error>>) {
        let mut newest = lock(&self.newest);
        if let Some(batch) = newest.upgrade()
            && let mut batch = lock(&batch)
            && batch.has_room_for(&item)
        {
            batch.bytes += item.len();
            batch.items.push((item, caller));
            return;
        }

        let bytes = item.len();
        let batch = Batch { items: vec![(item, caller)], bytes, is_closed: false };
        let batch = Arc::new(Mutex::new(batch));
        *newest = Arc::downgrade(&batch);
        tokio::spawn(with_traceparent(trace::current(), self.clone().run(batch, Instant::now())));
    }

    async fn run(self: Arc<Self>, batch: Arc<Mutex<Batch>>, opened: Instant) {
        // Let callers that are ready to run join the batch.
        tokio::task::yield_now().await;
        // The batches holding the permits time out before this one, so the wait needs no timeout.
        let permit = self.requests.acquire().await;

        let closed = Batch { is_closed: true, ..Batch::default() };
        let Batch { items, .. } = std::mem::replace(&mut *lock(&batch), closed);
        let (items, callers): (Vec<_>, Vec<_>) =
            items.into_iter().filter(|(_, caller)| !caller.is_closed()).unzip();
        if callers.is_empty() {
            return;
        }
        let results = self.send(&items, opened).await;

        // Let the next batch go out before waking this batch's callers, so that the node stays busy
        // while they run.
        drop(permit);
        if self.requests.available_permits() == 0 {
            tokio::task::yield_now().await;
        }

        match results {
            Ok(results) => {
                for (caller, result) in callers.into_iter().zip(results) {
                    let _ = caller.send(Ok(result));
                }
            }
            Err(error) => {
                for caller in callers {
                    let _ = caller.send(Err(error.clone()));
                }
            }
        }
    }

    /// Returns exactly one result per item.
    async fn send(&self, items: &[String], opened: Instant) -> Result<Vec<Outcome>, Error> {
        let request = Request {
            json: Some(["{\"", self.route.field, "\":[", &items.join(","), "]}"].concat().into()),
            timeout: Some(self.timeout.saturating_sub(opened.elapsed())),
            is_once: self.is_once,
            ..Request::new(Method::POST, self.route.path)
        };

        let BatchResponse { results } = self.transport.call_as(request).await?;
        if results.len() != items.len() {
            return Err(Error::unexpected("one result per item"));
        }
        Ok(results)
    }
}
