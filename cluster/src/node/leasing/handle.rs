//! The handle of the lease task: requests, reports and waits become events of the task.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::base::environment::tasks::Task;
use crate::base::ids::NodeId;
use crate::base::limits::{LEASE_EVENTS_MAX, LEASE_EVENTS_PER_NODE_MAX};
use crate::lease::{Answer, EntryLeader, Gate, Reason, Report, Request, Round};

/// The outcome of waiting for a revoke.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acked {
    /// No node can still answer from a state without the revoke.
    Everywhere,
    /// The leader epoch in which the revoke was appended has ended, so the revoke must be proposed
    /// again.
    EpochEnded,
}

/// Counts an event of a peer until it is dropped. These events share a queue with the events that
/// every revoke depends on, so no peer must be able to fill the queue.
pub(super) type Permit = OwnedSemaphorePermit;

pub(crate) enum Event {
    Request {
        from: NodeId,
        request: Request,
        answer: oneshot::Sender<Answer>,
        permit: Permit,
    },
    Report {
        from: NodeId,
        report: Report,
        _permit: Permit,
    },
    /// The leader's answer to a lease request of this node; `None` if no answer arrived.
    Answered(Option<Answer>),
    /// The report of this node was sent.
    Reported,
    RoundDone(Round, Option<u64>),
    Ack {
        appended_by: EntryLeader,
        index: u64,
        done: oneshot::Sender<Acked>,
    },
    ShutDown,
}

/// A handle of the lease task.
pub(crate) struct Leasing {
    pub(super) events: mpsc::Sender<Event>,
    /// The gate that every verification must pass.
    pub gate: Arc<Gate>,
    /// The tag of the refusal of this node's last lease request; 0 after a grant.
    pub(super) refused: AtomicU8,
    /// Whether the last lease request got no answer.
    pub(super) unanswered: AtomicBool,
    permits: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl Leasing {
    /// Creates the handle, and the receiver of its events for the lease task.
    pub(crate) fn new(gate: Arc<Gate>) -> (Leasing, mpsc::Receiver<Event>) {
        let (events, inbox) = mpsc::channel(LEASE_EVENTS_MAX);
        let (refused, unanswered, permits) = Default::default();
        (Leasing { events, gate, refused, unanswered, permits }, inbox)
    }

    /// Returns the reason why the last lease request was refused, or `None` if it was granted.
    pub(crate) fn refused(&self) -> Option<Reason> {
        Reason::try_from(self.refused.load(Ordering::Relaxed)).ok()
    }

    /// Returns whether the last lease request reached no leader that a majority follows. The engine
    /// keeps reporting a failed leader until there is a new one.
    pub(crate) fn found_no_leader(&self) -> bool {
        matches!(self.refused(), Some(Reason::NotLeader | Reason::NoQuorum))
            || self.unanswered.load(Ordering::Relaxed)
    }

    /// Acquires a permit for an event of `from`, unless the node has too many in progress.
    fn permit(&self, from: NodeId) -> Option<Permit> {
        let mut permits = self.permits.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = || Arc::new(Semaphore::new(LEASE_EVENTS_PER_NODE_MAX));
        permits.entry(from).or_insert_with(fresh).clone().try_acquire_owned().ok()
    }

    /// Passes on the lease request of a peer. Returns `None` during a shutdown, and if the peer has
    /// too many requests in progress.
    pub(crate) async fn request(&self, from: NodeId, request: Request) -> Option<Answer> {
        let permit = self.permit(from)?;
        let (answer, answered) = oneshot::channel();
        self.events.send(Event::Request { from, request, answer, permit }).await.ok()?;
        answered.await.ok()
    }

    /// Passes on the report of a peer.
    pub(crate) async fn report(&self, from: NodeId, report: Report) {
        // A correct peer sends one report at a time, and so always gets a permit.
        let Some(_permit) = self.permit(from) else { return };
        // An error means that this node is shutting down.
        let _ = self.events.send(Event::Report { from, report, _permit }).await;
    }

    /// Waits until every node that can still answer has applied the entry at `index`, which the
    /// leader `appended_by` appended. This node has already published the entry.
    pub(crate) async fn acked(&self, appended_by: EntryLeader, index: u64) -> Acked {
        let (done, acked) = oneshot::channel();
        if self.events.send(Event::Ack { appended_by, index, done }).await.is_err() {
            return Acked::EpochEnded;
        }
        acked.await.unwrap_or(Acked::EpochEnded)
    }

    /// Releases this node's lease, and reports that to the leader.
    pub(crate) async fn shut_down(&self, task: Task<()>) {
        let _ = self.events.send(Event::ShutDown).await;
        if let Err(error) = task.await {
            tracing::error!(%error, "the lease task panicked");
        }
    }
}
