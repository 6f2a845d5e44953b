//! The actor's message loop: queues token requests, sheds those that wait too long, and starts
//! batches.
//!
//! It never signs or waits for a commit, so each message takes only a few microseconds.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

use authrai_core::id::OrgId;
use authrai_scheduling::RoundRobin;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::oneshot;
use tracing::{Instrument, Span};

use super::{
    admission::Admission,
    batch::{self, PendingRequest},
    cpu_share::Load,
};
use crate::{
    actors::{
        CommandError, Keys, NodeContext,
        proposals::{Admitted, UntypedResult},
    },
    limits,
};

pub(in crate::actors) enum AgentsMessage {
    /// An admitted token request whose policies have been evaluated.
    Token(Box<PendingRequest>),
    /// Admitted and evaluated calls that arrived in one request.
    Calls(Vec<PendingRequest>),
    Change(Box<Change>),
    /// A batch has finished while requests were waiting.
    BatchEnded,
    Measured(Load),
}

/// An admitted agent mutation.
pub(in crate::actors) struct Change {
    pub(super) admitted: Admitted,
    /// The request's tracing span.
    pub(super) span: Span,
    pub(super) reply: oneshot::Sender<UntypedResult>,
}

impl Change {
    /// Proposes the change in its own task.
    fn start(self, node: Arc<NodeContext>) {
        let Self { admitted, span, reply } = self;
        // Sending fails if the client has disconnected.
        let propose = async move { drop(reply.send(node.proposals.commit(admitted).await)) };
        tokio::spawn(propose.instrument(span));
    }
}

pub(in crate::actors) struct AgentsActor;

pub(in crate::actors) struct AgentsState {
    node: Arc<NodeContext>,
    keys: Keys,
    admission: Admission,
    /// Needs no bound of its own, because each request holds a permit.
    queue: RoundRobin<OrgId, Box<PendingRequest>>,
    /// When the queue grew beyond one batch. Cleared once the queue is empty.
    backlog_since: Option<Instant>,
    in_flight: Arc<InFlight>,
    /// The current load measurement, or `None` while requests do not have to wait.
    interval: Option<Interval>,
}

/// Request counts for the current load measurement interval.
struct Interval {
    started: usize,
    /// How many requests may start in this interval. `None` means no limit, because the node is not
    /// serving verifications.
    allowed: Option<usize>,
}

impl Actor for AgentsActor {
    type Msg = AgentsMessage;
    type State = AgentsState;
    type Arguments = (Arc<NodeContext>, Keys, Admission);

    async fn pre_start(
        &self,
        _myself: ActorRef<AgentsMessage>,
        (node, keys, admission): Self::Arguments,
    ) -> Result<AgentsState, ActorProcessingErr> {
        Ok(AgentsState {
            node,
            keys,
            admission,
            queue: RoundRobin::default(),
            backlog_since: None,
            in_flight: Arc::default(),
            interval: None,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<AgentsMessage>,
        message: AgentsMessage,
        state: &mut AgentsState,
    ) -> Result<(), ActorProcessingErr> {
        // Requests wait for the batches in flight only until the next measurement. Otherwise they
        // would pay the latency of a distant node or slow disk twice.
        let is_overdue = matches!(message, AgentsMessage::Measured(_));
        match message {
            AgentsMessage::Token(request) => state.queue.push(*request.permit.key(), request),
            AgentsMessage::Calls(calls) => {
                for call in calls {
                    state.queue.push(*call.permit.key(), Box::new(call));
                }
            }
            AgentsMessage::Change(change) => change.start(Arc::clone(&state.node)),
            AgentsMessage::BatchEnded => {}
            AgentsMessage::Measured(load) => {
                state.end_interval(&myself, load);
                state.shed();
            }
        }

        // Set the flag before reading the in-flight counts. Otherwise a batch could end between the
        // two steps without waking the actor.
        state.in_flight.is_awaited.store(true, SeqCst);
        while !state.queue.is_empty() {
            let max_requests = state.batch_size(is_overdue);
            if max_requests == 0 {
                break;
            }
            state.start_batch(myself.clone(), max_requests);
        }

        if state.queue.is_empty() {
            state.in_flight.is_awaited.store(false, SeqCst);
            state.backlog_since = None;
        } else if state.interval.is_none() {
            state.start_interval(&myself, None);
        }
        Ok(())
    }
}

impl AgentsState {
    /// Returns the maximum size of the next batch, or 0 if it must wait.
    fn batch_size(&self, is_overdue: bool) -> usize {
        let batches = self.in_flight.batches.load(SeqCst);
        if batches >= limits::TOKEN_BATCHES_IN_FLIGHT && !is_overdue {
            return 0;
        }

        let mut room = limits::TOKENS_IN_FLIGHT_MAX - self.in_flight.requests.load(SeqCst);
        if let Some(Interval { started, allowed: Some(allowed) }) = self.interval {
            room = room.min(allowed - started);
        }
        room.min(limits::TOKEN_BATCH_MAX_REQUESTS)
    }

    fn start_batch(&mut self, actor: ActorRef<AgentsMessage>, max_requests: usize) {
        let mut requests = Vec::with_capacity(max_requests.min(self.queue.len()));
        let mut bytes = 0;
        while requests.len() < max_requests
            && bytes < limits::TOKEN_BATCH_MAX_BYTES
            && let Some((_, request)) = self.queue.pop()
        {
            bytes += request.bytes();
            requests.push(*request);
        }

        if let Some(interval) = &mut self.interval {
            interval.started += requests.len();
        }

        let running = RunningBatch::new(actor, Arc::clone(&self.in_flight), requests.len());
        let node = Arc::clone(&self.node);
        let keys = self.keys.clone();
        tokio::spawn(async move {
            batch::issue(&node, &keys, requests).await;
            drop(running);
        });
    }

    fn start_interval(&mut self, actor: &ActorRef<AgentsMessage>, allowed: Option<usize>) {
        self.interval = Some(Interval { started: 0, allowed });
        tokio::spawn(measure(actor.clone()));
    }

    fn end_interval(&mut self, actor: &ActorRef<AgentsMessage>, load: Load) {
        let started = self.interval.take().map_or(0, |interval| interval.started);
        let is_in_demand = started > 0 || !self.queue.is_empty();
        if self.admission.take_has_verified() && is_in_demand {
            self.start_interval(actor, Some(load.allowance(started)));
        }
    }

    /// Rejects requests that have waited too long.
    ///
    /// As in CoDel (Nichols and Jacobson, 2012), requests may wait longer during a short burst.
    /// Once a backlog persists, waiting only adds latency, so a shorter timeout applies.
    fn shed(&mut self) {
        let now = Instant::now();
        if self.queue.len() > limits::TOKEN_BATCH_MAX_REQUESTS {
            self.backlog_since.get_or_insert(now);
        }

        let burst_max = Duration::from_millis(limits::TOKEN_BURST_MAX_MS);
        let is_overloaded = self.backlog_since.is_some_and(|since| now - since > burst_max);
        let wait_max = if is_overloaded {
            Duration::from_millis(limits::TOKEN_WAIT_MAX_MS)
        } else {
            burst_max
        };

        for late in self.queue.remove_late(|request| now.duration_since(request.since) > wait_max) {
            // Fails if the client has disconnected.
            let _ = late.reply.send(Err(CommandError::Overloaded));
        }
    }
}

/// Counts the running batches. Each batch updates the counts directly, because messaging the actor
/// would delay the reply to a lone request.
#[derive(Default)]
struct InFlight {
    batches: AtomicUsize,
    requests: AtomicUsize,
    /// Whether queued requests are waiting for a batch to finish.
    is_awaited: AtomicBool,
}

/// Counts a batch until it finishes, even if its task panics.
struct RunningBatch {
    actor: ActorRef<AgentsMessage>,
    in_flight: Arc<InFlight>,
    requests: usize,
}

impl RunningBatch {
    fn new(actor: ActorRef<AgentsMessage>, in_flight: Arc<InFlight>, requests: usize) -> Self {
        in_flight.batches.fetch_add(1, SeqCst);
        in_flight.requests.fetch_add(requests, SeqCst);
        Self { actor, in_flight, requests }
    }
}

impl Drop for RunningBatch {
    fn drop(&mut self) {
        self.in_flight.batches.fetch_sub(1, SeqCst);
        self.in_flight.requests.fetch_sub(self.requests, SeqCst);

        if self.in_flight.is_awaited.load(SeqCst) {
            // Fails if the actor has stopped. A restarted actor does not wait for this batch.
            let _ = self.actor.send_message(AgentsMessage::BatchEnded);
        }
    }
}

/// Reports the load of the next interval to the actor.
async fn measure(actor: ActorRef<AgentsMessage>) {
    let load = Load::sample().await;
    // Fails if the actor has stopped.
    let _ = actor.send_message(AgentsMessage::Measured(load));
}
