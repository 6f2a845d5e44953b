//! This node's known peers: the leader, the voters, requests to them, and their status.

use authrai_codec::{Since, Version};
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use super::core::Core;
use crate::base::codec::Message;
use crate::base::environment::network::CallError;
use crate::base::limits::STATUS_TIMEOUT;
use crate::base::machine::Machine;
use crate::base::types::Metrics;
use crate::peer::link::{ConnectionKind, Links, Target};
use crate::peer::wire::Rpc;
use crate::peer::wire::members::{StatusRequest, StatusResponse};

impl<M: Machine> Core<M> {
    pub(crate) fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.raft.metrics().borrow_watched().state == ServerState::Leader
    }

    /// Returns the leader, if it is known and is not this node.
    pub(crate) fn leader_elsewhere(&self) -> Option<Target> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| *leader != self.identity.node)?;
        let member = metrics.membership_config.membership().get_node(&leader)?;
        Some(Target::member(leader, member))
    }

    /// Returns the other voters, leader first.
    pub(crate) fn voters(&self) -> Vec<Target> {
        let cluster = self.members.state();
        let leader = self.leader_elsewhere();
        let leader_id = leader.as_ref().map(|leader| leader.node);

        let mut voters: Vec<_> = leader.into_iter().collect();
        for (&id, member) in cluster.membership.membership().nodes() {
            let is_voter = cluster.is_voter(id) && !self.members.was_removed(id);
            if is_voter && id != self.identity.node && Some(id) != leader_id {
                voters.push(Target::member(id, member));
            }
        }
        voters
    }

    pub(crate) fn has_other_voters(&self) -> bool {
        !self.voters().is_empty()
    }

    /// Sends `msg` to `target` and waits for the response, with deadline `until`.
    pub(crate) async fn ask<Q: Message, A: Message>(
        &self,
        target: &Target,
        rpc: Rpc,
        msg: &Q,
        until: Instant,
    ) -> Result<A, CallError> {
        let deadline = until.saturating_duration_since(Instant::now());
        self.links()?.ask(target, ConnectionKind::for_voter(rpc), rpc, msg, deadline).await
    }

    /// Requests the status of `target` for the cluster's own use.
    pub(crate) async fn ask_status(&self, target: &Target) -> Result<StatusResponse, CallError> {
        self.ask_status_over(ConnectionKind::Heartbeat, target, StatusRequest::default()).await
    }

    /// Requests the status of `target` for an operator, with every field that both nodes know.
    pub(crate) async fn ask_full_status(
        &self,
        target: &Target,
    ) -> Result<StatusResponse, CallError> {
        let request_in =
            |version| StatusRequest { wants_time_zones: Since::if_active(Version(version), true) };
        let first = request_in(self.members.state().version);
        let status = self.ask_status_over(ConnectionKind::Report, target, first).await?;

        // Until the version is raised, only a response tells us what the node can decode.
        let second = request_in(status.newest_version);
        if second == first {
            return Ok(status);
        }
        self.ask_status_over(ConnectionKind::Report, target, second).await
    }

    async fn ask_status_over(
        &self,
        kind: ConnectionKind,
        target: &Target,
        request: StatusRequest,
    ) -> Result<StatusResponse, CallError> {
        self.links()?.ask(target, kind, Rpc::Status, &request, STATUS_TIMEOUT).await
    }

    fn links(&self) -> Result<&Links, CallError> {
        self.links.as_ref().ok_or_else(|| CallError::NotSent("this node has no peers".into()))
    }

    /// Returns this node's status.
    pub(crate) fn own_status(&self) -> StatusResponse {
        let metrics = self.metrics();
        StatusResponse {
            role: metrics.state.into(),
            term: metrics.current_term,
            last_log_index: self.log.last_index(),
            applied_index: self.progress.published(),
            lease_left_ms: self.leasing.gate.left_ns(self.now()) / 1_000_000,
            lease_rejected: self.leasing.rejected(),
            not_ready: self.reasons_not_ready().next().map_or(0, |reason| reason.tag()),
            newest_version: self.newest_version,
            round_trip_max_ms: self.timing.round_trip_max().as_millis() as u64,
            round_trips_us: self.round_trips.shortest_us(),
            certificate_expiries: Since::if_active(
                Version(self.members.state().version),
                *self.certificate_expiries.borrow(),
            ),
            time_zone_release: Since::if_active(
                Version::NEWEST,
                self.time_zone_release.get().cloned(),
            ),
        }
    }
}
