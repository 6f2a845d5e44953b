//! Performs the lease protocol's actions: proposals, read-index rounds and peer messages.
//!
//! Each action runs in its own task and reports back to the lease task with an event.

use std::time::Duration;

use authrai_sys::log_limit::log_limited;
use openraft::ReadPolicy;
use tokio::time::{sleep, timeout};

use super::driver::Driver;
use crate::base::codec::Message;
use crate::base::ids::{Boot, NodeId};
use crate::base::limits::RETRY_PAUSE;
use crate::base::machine::Machine;
use crate::base::types::Proposed;
use crate::lease::{Action, LeaseResponse, Reason, Report, Round};
use crate::node::state::leasing::Event;
use crate::peer::link::{ConnectionKind, Target};
use crate::peer::wire::Rpc;

impl<M: Machine> Driver<M> {
    /// Executes the actions that the granter returned.
    pub(super) fn perform(&mut self, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::ProposeBarrier { term, boot } => self.propose_barrier(term, boot),
                Action::StartRound(round) => self.start_round(round),
                Action::LeaseResponse { to, response } if to == self.node => {
                    self.handle_response(Some(response));
                }
                Action::LeaseResponse { to, response } => {
                    log_penalty(to, &response);
                    let key = match &response {
                        LeaseResponse::Granted(grant) => (to, grant.boot, grant.nonce),
                        LeaseResponse::Rejected { boot, nonce, .. } => (to, *boot, *nonce),
                    };
                    if let Some((waiting, _permit)) = self.pending.remove(&key) {
                        // If the peer has stopped waiting, its lease expires unused.
                        let _ = waiting.send(response);
                    }
                }
            }
        }
    }

    fn propose_barrier(&self, term: u64, boot: Boot) {
        let raft = self.core.raft.clone();
        let epoch = self.epoch.subscribe();

        self.core.environment.tasks.spawn(async move {
            while *epoch.borrow() == Some(term) {
                match raft.client_write(Proposed::Barrier { term, boot }).await {
                    Ok(_) => return,
                    Err(error) => tracing::debug!(%error, term, "the barrier was not committed"),
                }
                sleep(RETRY_PAUSE).await;
            }
        });
    }

    /// Starts a read-index round, with a timeout of half the maximum lease length. A round that is
    /// already in flight cannot be reused, because it must begin after the lease requests that it
    /// serves.
    fn start_round(&self, round: Round) {
        let raft = self.core.raft.clone();
        let events = self.core.leasing.events.clone();
        let round_timeout = Duration::from_nanos(self.params.longest_ns() / 2);

        self.core.environment.tasks.spawn(async move {
            let read = raft.get_read_linearizer(ReadPolicy::ReadIndex);
            let commit = match timeout(round_timeout, read).await {
                Ok(Ok(confirmed)) => Some(confirmed.read_log_id().index()),
                Ok(Err(_)) | Err(_) => None,
            };
            let _ = events.send(Event::RoundDone(round, commit)).await;
        });
    }

    /// Sends a report to the leader. While another report is in flight, only the newest is queued.
    pub(super) fn send_report(&mut self, report: Report) {
        let Some(leader) = self.leader else { return };
        if leader == self.node {
            self.granter.report(self.core.now(), leader, &report);
            return;
        }
        if self.reporting {
            self.to_report = Some(report);
            return;
        }

        self.reporting = true;
        let events = self.core.leasing.events.clone();
        let sending = self.send(leader, Rpc::LeaseReport, report, self.lease_length());
        self.core.environment.tasks.spawn(async move {
            let _: Option<()> = sending.await;
            let _ = events.send(Event::Reported).await;
        });
    }

    /// Sends `message` to `to`. Resolves to `None` if no response arrives.
    pub(super) fn send<A: Message>(
        &self,
        to: NodeId,
        rpc: Rpc,
        message: impl Message + Send + Sync + 'static,
        deadline: Duration,
    ) -> impl Future<Output = Option<A>> + Send + 'static {
        let target = self.cluster.member(to).map(|member| Target::member(to, member));
        let links = self.core.links.clone();
        async move {
            links?
                .ask(&target?, ConnectionKind::Heartbeat, rpc, &message, deadline)
                .await
                .inspect_err(|error| tracing::debug!(node = to, %error, "a lease message failed"))
                .ok()
        }
    }
}

fn log_penalty(node: NodeId, response: &LeaseResponse) {
    if matches!(response, LeaseResponse::Rejected { reason: Reason::Slow, .. }) {
        log_limited!(
            warn,
            node = node,
            "a node has delayed revocations and temporarily gets no lease: check its disk, load \
             and network"
        );
    }
}
