//! The lease task, which feeds events to the holder and the granter, and performs the resulting
//! actions in order.
//!
//! Timers only wake the task; decisions use the lease clocks. Every step is short: read-index
//! rounds, messages and proposals run in other tasks and report back as events.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use super::agreement::Agreement;
use crate::base::cluster_state::ClusterState;
use crate::base::ids::{Boot, NodeId};
use crate::base::limits::LEASE_RETRY_PAUSE;
use crate::base::machine::Machine;
use crate::base::metrics;
use crate::base::types::TypeConfig;
use crate::lease::{
    Action, EntryLeader, Granter, Holder, LeaseResponse, Params, Reason, Report, Request,
    RevokeDecision,
};
use crate::node::core::Core;
use crate::node::state::leasing::{Acked, Event, Permit};
use crate::peer::wire::Rpc;
use crate::store::journal::digest::Digest;
use crate::store::progress::{Barrier, PublishedPositions};

/// Runs the lease task until the node shuts down.
pub(crate) async fn run<M: Machine>(
    core: Arc<Core<M>>,
    params: Params,
    boot: Boot,
    holder: Holder,
    inbox: mpsc::Receiver<Event>,
) {
    let node = core.identity.node;
    let driver = Driver {
        core,
        node,
        params,
        holder,
        granter: Granter::new(params, node, boot),
        agreement: Agreement::default(),
        jumped_ms: None,
        leader: None,
        epoch: watch::Sender::new(None),
        cluster: Arc::default(),
        positions: PublishedPositions::default(),
        revokes: BTreeMap::new(),
        pending: HashMap::new(),
        retry_at: None,
        reporting: false,
        to_report: None,
    };
    driver.run(inbox).await;
}

/// Returns this node's role, the term and the leader. The other metrics do not affect leases.
fn leadership_in(metrics: &RaftServerMetrics<TypeConfig>) -> (ServerState, u64, Option<NodeId>) {
    (metrics.state, metrics.vote.leader_id().term, metrics.current_leader)
}

pub(super) struct Driver<M: Machine> {
    pub(super) core: Arc<Core<M>>,
    pub(super) node: NodeId,
    pub(super) params: Params,
    holder: Holder,
    pub(super) granter: Granter,
    agreement: Agreement,
    /// The last wall clock jump for which the granter discarded its clock offsets.
    jumped_ms: Option<i64>,
    pub(super) leader: Option<NodeId>,
    /// The term in which this node is the leader, used to propose the barrier.
    pub(super) epoch: watch::Sender<Option<u64>>,
    pub(super) cluster: Arc<ClusterState>,
    positions: PublishedPositions,
    /// Pending revocations, by log index.
    revokes: BTreeMap<u64, Vec<(EntryLeader, oneshot::Sender<Acked>)>>,
    /// Peer lease requests waiting for a read-index round.
    pub(super) pending: HashMap<(NodeId, Boot, u64), (oneshot::Sender<LeaseResponse>, Permit)>,
    /// When to retry a failed request.
    retry_at: Option<Instant>,
    /// Whether a report is in flight. The next one waits for it.
    pub(super) reporting: bool,
    pub(super) to_report: Option<Report>,
}

impl<M: Machine> Driver<M> {
    async fn run(mut self, mut inbox: mpsc::Receiver<Event>) {
        let mut metrics = self.core.raft.server_metrics();
        let mut members = self.core.members.subscribe();
        let mut positions = self.core.progress.positions();
        let mut applied = self.core.progress.subscribe();

        loop {
            // Published changes must be processed before the events that depend on them.
            self.update_members(&members.borrow_and_update().clone());
            let leadership = leadership_in(&metrics.borrow_and_update());
            let (state, term, leader) = leadership;
            self.update_leader(state, term, leader);
            let newest = *positions.borrow_and_update();
            self.update_positions(newest);

            self.renew_if_due();
            let revokes_due = self.acknowledge_revocations();
            self.signal_ready();

            let due = [self.renewal_due(), revokes_due].into_iter().flatten().min();
            let wake = due.unwrap_or_else(|| Instant::now() + self.lease_length());
            tokio::select! {
                biased;
                event = inbox.recv() => match event {
                    None | Some(Event::ShutDown) => break,
                    Some(event) => self.handle_event(event),
                },
                _ = positions.changed() => {}
                _ = applied.changed(), if self.holder.has_waiting_lease() => {}
                changed = metrics.wait_until(|now| leadership_in(now) != leadership) => {
                    if changed.is_err() {
                        // The engine has stopped, so the node has too.
                        break;
                    }
                }
                _ = members.changed() => {}
                () = sleep_until(wake) => {}
            }
        }

        self.shut_down().await;
    }

    fn handle_event(&mut self, event: Event) {
        let now = self.core.now();
        match event {
            Event::Request { from, request, response, permit } => {
                // Drop duplicate requests. A correct node never reuses a nonce.
                if let Entry::Vacant(entry) =
                    self.pending.entry((from, request.boot, request.nonce))
                {
                    entry.insert((response, permit));
                    self.handle_request(from, &request);
                }
            }
            Event::Report { from, report, .. } => self.granter.report(now, from, &report),
            Event::Responded(response) => self.handle_response(response),
            Event::Reported => {
                self.reporting = false;
                if let Some(report) = self.to_report.take() {
                    self.send_report(report);
                }
            }
            Event::RoundDone(round, commit) => {
                let time = self.core.timestamps.time();
                let actions = self.granter.round_done(now, time, round, commit);
                self.perform(actions);
            }
            Event::Ack { appended_by, index, done } => {
                self.revokes.entry(index).or_default().push((appended_by, done));
            }
            // Handled by `run`.
            Event::ShutDown => {}
        }
    }

    /// Passes the applied membership to the granter, since only members may hold leases.
    fn update_members(&mut self, cluster: &Arc<ClusterState>) {
        if !Arc::ptr_eq(cluster, &self.cluster) {
            self.cluster = cluster.clone();
            self.granter.set_members(cluster.ids());
            self.granter.set_voters(cluster.membership.membership().voter_ids().collect());
            self.granter.set_sole_member(cluster.was_always_sole_member(self.node));
        }
    }

    /// Handles a change in the engine's leader. The clock must be read after the engine became the
    /// leader.
    fn update_leader(&mut self, state: ServerState, term: u64, leader: Option<NodeId>) {
        let now = self.core.now();
        let is_leader = state == ServerState::Leader;
        self.core.timestamps.set_leading(is_leader, self.holder.gate().time_bounds(now));

        let actions = if is_leader {
            self.granter.lead(now, term)
        } else {
            self.agreement.clear();
            self.granter.follow()
        };

        self.check_fitness();
        self.epoch.send_if_modified(|epoch| {
            let before = std::mem::replace(epoch, self.granter.epoch());
            before != *epoch
        });
        self.perform(actions);

        if leader != self.leader {
            self.leader = leader;
            // Request a lease from a new leader immediately.
            self.retry_at = leader.map(|_| Instant::now());
        }
    }

    fn update_positions(&mut self, positions: PublishedPositions) {
        if positions == self.positions {
            return;
        }

        let everywhere = positions.everywhere > self.positions.everywhere;
        if positions.barrier != self.positions.barrier
            && let Some(Barrier { term, boot, .. }) = positions.barrier
        {
            self.granter.barrier_applied(term, boot);
            if self.leader == Some(self.node) {
                self.retry_at = Some(Instant::now());
            }
        }

        self.positions = positions;
        let Digest(digest) = positions.digest;
        self.holder.set_digest(digest);
        if let Some(report) = self.holder.published(positions.published, everywhere) {
            self.send_report(report);
        }
    }

    fn renewal_due(&self) -> Option<Instant> {
        self.leader?;
        let due_ns = self.holder.due_in_ns(self.core.now());
        let due = Instant::now() + Duration::from_nanos(due_ns);
        Some(self.retry_at.map_or(due, |retry| retry.min(due)))
    }

    /// Requests a new lease from the leader if one is due.
    fn renew_if_due(&mut self) {
        let Some(leader) = self.leader else { return };
        if self.renewal_due().is_some_and(|due| due > Instant::now()) {
            return;
        }

        self.retry_at = None;
        let now = self.core.now();
        let Some(request) = self.holder.request(now, self.core.timestamps.wall_ms()) else {
            return;
        };
        if leader == self.node {
            self.handle_request(leader, &request);
            return;
        }

        let events = self.core.leasing.events.clone();
        let sending = self.send(leader, Rpc::Lease, request, self.lease_length());
        self.core.environment.tasks.spawn(async move {
            let response: Option<LeaseResponse> = sending.await;
            // An error means that the lease task has ended.
            let _ = events.send(Event::Responded(response)).await;
        });
    }

    /// Handles a lease request from this node or a peer.
    fn handle_request(&mut self, from: NodeId, request: &Request) {
        let Request { boot, nonce, published, digest, .. } = *request;
        // A voter's clock counts even if it gets no lease.
        self.granter.record_clock(from, request, self.core.timestamps.wall_ms());

        let agrees = if from == self.node {
            let voters: Vec<_> = self.cluster.membership.membership().voter_ids().collect();
            !self.agreement.differs_from_most(&voters)
        } else {
            let digests = &self.core.progress.recent;
            self.agreement.agrees(from, published, Digest(digest), digests)
        };

        let is_leader = self.granter.epoch().is_some();
        let actions = if is_leader && !agrees {
            let response = LeaseResponse::Rejected { boot, nonce, reason: Reason::Diverged };
            vec![Action::LeaseResponse { to: from, response }]
        } else {
            self.granter.request(self.core.now(), self.core.timestamps.wall_ms(), from, request)
        };

        self.check_fitness();
        self.perform(actions);
    }

    /// Determines whether another node should lead, and whether this one may timestamp commands.
    fn check_fitness(&mut self) {
        let timestamps = &self.core.timestamps;
        let jumped_ms = timestamps.jumped_ms();
        if jumped_ms != self.jumped_ms {
            self.jumped_ms = jumped_ms;
            self.granter.clear_wall_clocks();
        }

        let voters: Vec<_> = self.cluster.membership.membership().voter_ids().collect();
        let is_leader = self.granter.epoch().is_some();
        let agrees = if is_leader { self.granter.wall_clock_agrees(&voters) } else { None };
        let newest_ms = self.core.progress.newest_ms();
        timestamps.set_agreement(agrees == Some(true), voters.len() > 1, newest_ms, jumped_ms);

        let unfit =
            is_leader && (agrees == Some(false) || self.agreement.differs_from_most(&voters));
        self.core.unfit.send_if_modified(|before| std::mem::replace(before, unfit) != unfit);
    }

    /// Handles the response to this node's lease request, or `None` if none arrived.
    pub(super) fn handle_response(&mut self, response: Option<LeaseResponse>) {
        let now = self.core.now();
        // A node that has not applied anything yet does not know the leader's address. It could not
        // send the request, so the missing response says nothing about the leader.
        let members = self.cluster.membership.membership();
        let knows_leader = self.leader.is_some_and(|leader| members.get_node(&leader).is_some());
        self.core.leasing.no_response.store(knows_leader && response.is_none(), Ordering::Relaxed);

        let should_retry = match response {
            Some(LeaseResponse::Granted(grant)) => {
                self.holder.granted(now, &grant);
                self.core.leasing.rejected.store(0, Ordering::Relaxed);
                false
            }
            Some(LeaseResponse::Rejected { nonce, reason, .. }) => {
                metrics::lease_rejected(Some(reason.as_str()));
                let before = self.core.leasing.rejected.swap(reason.into(), Ordering::Relaxed);
                if reason == Reason::Diverged && before != u8::from(reason) {
                    tracing::error!(
                        leader = self.leader,
                        "this node's state differs from the leader's, so it gets no lease and \
                         serves no requests: restart it with an empty data directory, and run \
                         `authrai cluster replace`"
                    );
                }
                self.holder.rejected(nonce, reason);
                true
            }
            None => {
                metrics::lease_rejected(None);
                true
            }
        };

        if should_retry && self.retry_at.is_none() {
            self.retry_at = Some(Instant::now() + LEASE_RETRY_PAUSE);
        }
    }

    /// Acknowledges every revocation that is ready. Returns when to check again.
    fn acknowledge_revocations(&mut self) -> Option<Instant> {
        while let Some(mut first) = self.revokes.first_entry() {
            let index = *first.key();
            let mut wait_ns = None;
            let mut blocked = Vec::new();

            for (appended_by, done) in std::mem::take(first.get_mut()) {
                let now = self.core.now();
                let acked = match self.granter.revoke_decision(now, appended_by, index) {
                    RevokeDecision::Ready => Acked::Everywhere,
                    RevokeDecision::EpochEnded => Acked::EpochEnded,
                    RevokeDecision::WaitUntil { left_ns, .. } => {
                        wait_ns = left_ns;
                        blocked.push((appended_by, done));
                        continue;
                    }
                };
                // An error means that the caller has stopped waiting.
                let _ = done.send(acked);
            }

            blocked.retain(|(_, done)| !done.is_closed());
            if blocked.is_empty() {
                first.remove();
                continue;
            }
            *first.get_mut() = blocked;

            // Later revocations must wait at least as long as this one, so there is no need to
            // check them.
            return wait_ns.map(|wait_ns| Instant::now() + Duration::from_nanos(wait_ns));
        }
        None
    }

    fn signal_ready(&self) {
        if self.holder.gate().usable(self.core.now()) {
            self.core.members.trust_voters_only();
            self.core.ready.send_if_modified(|ready| !std::mem::replace(ready, true));
        }
    }

    async fn shut_down(mut self) {
        let report = self.holder.release();
        if let Some(leader) = self.leader
            && leader != self.node
        {
            let sending = self.send(leader, Rpc::LeaseReport, report, self.lease_length() / 4);
            let _: Option<()> = sending.await;
        }
    }

    pub(super) fn lease_length(&self) -> Duration {
        Duration::from_nanos(self.params.length_ns())
    }
}
