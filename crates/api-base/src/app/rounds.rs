//! Lets concurrent requests share a *round*: one round trip to fetch the leader's commit index.
//!
//! A round can only serve requests that arrived before it began. Requests that arrive while one is
//! in flight all share the next round. Organizations and unauthenticated clients use separate
//! queues with per-client shares, so no client can starve another.

use std::{future::Future, sync::Arc};

use authrai_cluster::Unavailable;
use authrai_scheduling::{Capacity, Full, Limiter, Permit};
use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use parking_lot::Mutex;

use crate::{limits, request::client::Client};

/// A round trip to the leader. Polling any clone drives it.
type Round<T> = Shared<BoxFuture<'static, T>>;

/// A queue of rounds to the leader.
#[derive(Debug)]
pub struct Rounds<T> {
    /// Held by the round in flight.
    in_flight: Arc<tokio::sync::Mutex<()>>,
    /// The next round, not yet started.
    queued: Arc<Mutex<Option<Round<T>>>>,
}

impl<T> Default for Rounds<T> {
    fn default() -> Self {
        Self { in_flight: Arc::default(), queued: Arc::default() }
    }
}

impl<T: Clone + Send + Sync + 'static> Rounds<T> {
    /// Returns a round that starts after this call. It keeps running as long as it has a waiter.
    pub fn next<F: Future<Output = T> + Send>(
        &self,
        round: impl FnOnce() -> F + Send + 'static,
    ) -> Round<T> {
        let mut next = self.queued.lock();
        if let Some(next) = &*next {
            return next.clone();
        }

        let in_flight = Arc::clone(&self.in_flight);
        // The queue owns the round, so a strong reference would form a cycle.
        let queued = Arc::downgrade(&self.queued);
        let in_turn = async move {
            let _in_flight = in_flight.lock().await;
            // Dequeue this round as it starts, so that later requests queue a new one.
            if let Some(queued) = queued.upgrade() {
                *queued.lock() = None;
            }
            round().await
        };
        next.insert(in_turn.boxed().shared()).clone()
    }
}

/// The rounds and queue slots for one kind of client.
#[derive(Debug)]
struct Queue {
    waiting: Limiter<Client>,
    rounds: Rounds<Result<u64, Unavailable>>,
}

impl Queue {
    fn new(capacity: Capacity) -> Self {
        Self { waiting: Limiter::new(capacity), rounds: Rounds::default() }
    }
}

/// A node's rounds for reading the leader's commit index.
#[derive(Debug)]
pub struct ReadRounds {
    organizations: Queue,
    anonymous: Queue,
}

impl Default for ReadRounds {
    fn default() -> Self {
        Self {
            organizations: Queue::new(limits::ROUND_WAITERS),
            anonymous: Queue::new(limits::ANONYMOUS_ROUND_WAITERS),
        }
    }
}

impl ReadRounds {
    fn queue(&self, client: Client) -> &Queue {
        client.choose(&self.organizations, &self.anonymous)
    }

    /// Reserves a queue slot for `client`.
    ///
    /// # Errors
    ///
    /// If the queue, or the client's share of it, is full.
    pub fn enter(&self, client: Client) -> Result<Permit<Client>, Full> {
        self.queue(client).waiting.enter(client)
    }

    /// Returns the rounds that `client` shares.
    pub fn of(&self, client: Client) -> &Rounds<Result<u64, Unavailable>> {
        &self.queue(client).rounds
    }
}

#[cfg(test)]
mod tests;
