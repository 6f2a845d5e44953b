//! The actor's message loop: queues token requests, sheds those that wait too long, and starts
//! batches.
//!
//! It never signs or waits for a commit, so each message takes only a few microseconds.

use std::{sync::Arc, time::Instant};

use authrai_core::id::OrgId;
use authrai_sys::fair::RoundRobin;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::oneshot;
use tracing::{Instrument, Span};

use super::{
    admission::Admission,
    batch::{self, PendingRequest},
    load::{Load, worker_threads},
};
use crate::{
    actors::{
        CommandError, Keys, NodeContext,
        agents::adaptive_limit::AdaptiveLimit,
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
    /// A batch with this many requests has finished.
    BatchEnded(usize),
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
    pace: AdaptiveLimit,
    /// The number of in-flight batches, and of requests in them.
    batches: usize,
    in_flight: usize,
    last_batch_at: Instant,
    /// When the current measurement started, and how many requests have completed since.
    measurement: Option<(Instant, usize)>,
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
            pace: AdaptiveLimit::new(worker_threads()),
            batches: 0,
            in_flight: 0,
            last_batch_at: Instant::now(),
            measurement: None,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<AgentsMessage>,
        message: AgentsMessage,
        state: &mut AgentsState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            AgentsMessage::Token(waiting) => state.queue.push(waiting.permit.org(), waiting),
            AgentsMessage::Calls(calls) => {
                for call in calls {
                    state.queue.push(call.permit.org(), Box::new(call));
                }
            }
            AgentsMessage::Change(change) => change.start(Arc::clone(&state.node)),
            AgentsMessage::BatchEnded(requests) => state.end_batch(requests),
            AgentsMessage::Measured(load) => {
                state.adapt(load);
                state.shed();
            }
        }
        while !state.queue.is_empty()
            && let most @ 1.. = state.batch_size()
        {
            state.start_batch(myself.clone(), most);
        }
        if !state.queue.is_empty() && state.measurement.is_none() {
            state.measurement = Some((Instant::now(), 0));
            tokio::spawn(measure(myself));
        }
        Ok(())
    }
}

impl AgentsState {
    fn batch_size(&self) -> usize {
        self.pace.batch_size(self.batches, self.in_flight, self.last_batch_at.elapsed())
    }

    fn start_batch(&mut self, actor: ActorRef<AgentsMessage>, most: usize) {
        let (mut requests, mut bytes) = (Vec::new(), 0);
        while requests.len() < most
            && bytes < limits::TOKEN_BATCH_MAX_BYTES
            && let Some((_, waiting)) = self.queue.pop()
        {
            bytes += waiting.bytes();
            requests.push(*waiting);
        }
        self.batches += 1;
        self.in_flight += requests.len();
        self.last_batch_at = Instant::now();
        let in_flight = InFlight { actor, requests: requests.len() };
        let (node, keys) = (Arc::clone(&self.node), self.keys.clone());
        tokio::spawn(async move {
            batch::issue(&node, &keys, requests).await;
            drop(in_flight);
        });
    }

    fn end_batch(&mut self, requests: usize) {
        self.batches -= 1;
        self.in_flight -= requests;
        if let Some((_, completed)) = &mut self.measurement {
            *completed += requests;
        }
    }

    fn adapt(&mut self, load: Load) {
        let Some((since, completed)) = self.measurement.take() else { return };
        let rate = completed as f64 / since.elapsed().as_secs_f64();
        let delays_verifications = load.delays(self.admission.take_verifications());
        // A short queue does not imply saturation: it also forms on a node with spare capacity.
        let is_saturated = self.queue.len() >= limits::TOKEN_BATCH_MAX_REQUESTS;
        self.pace = self.pace.next(delays_verifications, is_saturated.then_some(rate));
        self.admission.resize(self.pace.requests());
    }

    fn shed(&mut self) {
        let (now, wait_max) = (Instant::now(), self.admission.wait_max());
        for late in self.queue.remove_late(|waiting| now.duration_since(waiting.since) > wait_max) {
            // Fails if the client has disconnected.
            let _ = late.reply.send(Err(CommandError::Overloaded));
        }
    }
}

/// Notifies the actor when a batch finishes, even if its task panics.
struct InFlight {
    actor: ActorRef<AgentsMessage>,
    requests: usize,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        // Fails if the actor has stopped, which is fine: a restarted actor is not tracking this
        // batch.
        let _ = self.actor.send_message(AgentsMessage::BatchEnded(self.requests));
    }
}

/// Reports the load of the next interval to the actor.
async fn measure(actor: ActorRef<AgentsMessage>) {
    let load = Load::sample().await;
    // Fails if the actor has stopped.
    let _ = actor.send_message(AgentsMessage::Measured(load));
}
