//! A handle to the lease task, which turns requests, reports and waits into events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

use authrai_scheduling::Limiter;
use tokio::sync::{mpsc, oneshot};

use crate::base::environment::tasks::Task;
use crate::base::ids::NodeId;
use crate::base::limits::{LEASE_EVENTS_MAX, LEASE_EVENTS_PER_NODE};
use crate::lease::{EntryLeader, Gate, LeaseResponse, Reason, Report, Request, Round};

/// The outcome of waiting for a revocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acked {
    /// No node can still serve a state without the revocation.
    Everywhere,
    /// The leader epoch that appended the revocation has ended, so it must be proposed again.
    EpochEnded,
}

/// Held for each pending peer event, to limit how many a peer can queue. Revocations depend on
/// events in the same queue, so a peer must never be able to fill it.
pub(in crate::node) type Permit = authrai_scheduling::Permit<NodeId>;

pub(crate) enum Event {
    Request {
        from: NodeId,
        request: Request,
        response: oneshot::Sender<LeaseResponse>,
        permit: Permit,
    },
    Report {
        from: NodeId,
        report: Report,
        _permit: Permit,
    },
    /// The leader's response to this node's lease request, or `None` if none arrived.
    Responded(Option<LeaseResponse>),
    /// This node's report was sent.
    Reported,
    RoundDone(Round, Option<u64>),
    Ack {
        appended_by: EntryLeader,
        index: u64,
        done: oneshot::Sender<Acked>,
    },
    ShutDown,
}

/// A handle to the lease task.
pub(crate) struct Leasing {
    pub(in crate::node) events: mpsc::Sender<Event>,
    /// The gate that every verification must pass.
    pub gate: Arc<Gate>,
    /// Why the last lease request was rejected, as a [`Reason`] tag, or 0 if it was granted.
    pub(in crate::node) rejected: AtomicU8,
    /// Whether the last lease request got no response.
    pub(in crate::node) no_response: AtomicBool,
    permits: Limiter<NodeId>,
}

impl Leasing {
    /// Creates the handle and the lease task's event receiver.
    pub(crate) fn new(gate: Arc<Gate>) -> (Leasing, mpsc::Receiver<Event>) {
        let (events, inbox) = mpsc::channel(LEASE_EVENTS_MAX);
        let leasing = Leasing {
            events,
            gate,
            rejected: AtomicU8::new(0),
            no_response: AtomicBool::new(false),
            permits: Limiter::new(LEASE_EVENTS_PER_NODE),
        };
        (leasing, inbox)
    }

    /// Returns why the last lease request was rejected, or `None` if it was granted.
    pub(crate) fn rejected(&self) -> Option<Reason> {
        Reason::try_from(self.rejected.load(Ordering::Relaxed)).ok()
    }

    /// Returns whether the last lease request failed to reach a leader with a quorum. The engine's
    /// metrics do not show this, because they keep naming a failed leader until a new one is
    /// elected.
    pub(crate) fn found_no_leader(&self) -> bool {
        matches!(self.rejected(), Some(Reason::NotLeader | Reason::NoQuorum))
            || self.no_response.load(Ordering::Relaxed)
    }

    /// Forwards a peer's lease request to the task. Returns `None` during shutdown, or if the peer
    /// has too many pending requests.
    pub(crate) async fn request(&self, from: NodeId, request: Request) -> Option<LeaseResponse> {
        let permit = self.permits.enter(from).ok()?;
        let (response, receiver) = oneshot::channel();
        self.events.send(Event::Request { from, request, response, permit }).await.ok()?;
        receiver.await.ok()
    }

    /// Forwards a peer's report to the task.
    pub(crate) async fn report(&self, from: NodeId, report: Report) {
        // A well-behaved peer sends one report at a time, so it always gets a permit.
        let Ok(_permit) = self.permits.enter(from) else { return };
        // An error means that this node is shutting down.
        let _ = self.events.send(Event::Report { from, report, _permit }).await;
    }

    /// Waits until every node that can still serve has applied the entry at `index`, appended by
    /// `appended_by`. This node must already have published the entry.
    pub(crate) async fn acked(&self, appended_by: EntryLeader, index: u64) -> Acked {
        let (done, acked) = oneshot::channel();
        if self.events.send(Event::Ack { appended_by, index, done }).await.is_err() {
            return Acked::EpochEnded;
        }
        acked.await.unwrap_or(Acked::EpochEnded)
    }

    /// Releases this node's lease and tells the leader.
    pub(crate) async fn shut_down(&self, task: Task<()>) {
        let _ = self.events.send(Event::ShutDown).await;
        if let Err(error) = task.await {
            tracing::error!(%error, "the lease task panicked");
        }
    }
}
