//! The status of this node and of every member.

use std::collections::{BTreeMap, BTreeSet};

use tokio::task::JoinSet;

use crate::base::ids::ClusterId;
use crate::base::machine::Machine;
use crate::handle::Handle;
use crate::lease::Reason;
use crate::node::not_ready::NotReady;
use crate::peer::link::{Links, Target};
use crate::peer::wire::members::Role;
use crate::store::damage::Damage;
use crate::store::scrub::ScrubReport;

/// The state of a node at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The id of the cluster: random, generated when the cluster was created.
    pub cluster_id: ClusterId,
    /// The configured id of this node.
    pub node_id: u64,
    /// The current role in the Raft protocol.
    pub role: Role,
    /// The current Raft term.
    pub term: u64,
    /// The current leader, if known.
    pub leader: Option<u64>,
    /// The last index of the log, committed or not.
    pub last_log_index: u64,
    /// The last index that was purged from the log because a snapshot contains it.
    pub purged_index: Option<u64>,
    /// The last index that is applied and published.
    pub applied_index: u64,
    /// The last index that the newest snapshot contains.
    pub snapshot_index: Option<u64>,
    /// Why the newest snapshot did not replace the previous one; `None` if it did.
    pub snapshot_refused: Option<String>,
    /// The size of the newest snapshot.
    pub snapshot_bytes: u64,
    /// The size of the store that contains the log and the newest journal records.
    pub store_bytes: u64,
    /// The remaining time of this node's lease, in milliseconds; 0 without a lease.
    pub lease_left_ms: u64,
    /// Why the leader refused the last request for a lease; `None` if the leader granted one.
    pub lease_refused: Option<Reason>,
    /// The version of the state machine that the cluster has activated.
    pub version: u32,
    /// The newest version of the state machine that this build supports.
    pub newest_version: u32,
    /// The result of the background check of the journal.
    pub scrub: ScrubReport,
    /// The ids of removed nodes.
    pub removed: Vec<u64>,
    /// Damage that is not repaired yet. Meanwhile the node acknowledges no write.
    pub damage: Option<Damage>,
    /// Whether the store was damaged and the node is receiving its data again from other members.
    /// Meanwhile the node does not vote.
    pub rebuilding: bool,
    /// Members that lost acknowledged log entries while this node was the leader. Each of them runs
    /// on an old copy of its data directory.
    pub rolled_back: BTreeSet<u64>,
}

impl Status {
    /// Returns the cluster id in lowercase hex.
    pub fn cluster_id_hex(&self) -> String {
        hex::encode(self.cluster_id)
    }
}

/// A member of the cluster, with the status that it reports. The optional fields are `None` if the
/// member does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: u64,
    /// `host:port` at which peers reach the member; empty in a cluster of one node.
    pub address: String,
    /// Whether the member has a vote.
    pub voter: bool,
    /// The current role in the Raft protocol.
    pub role: Option<Role>,
    /// The Raft term that the member is in.
    pub term: Option<u64>,
    /// The last index of the member's log, committed or not.
    pub last_log_index: Option<u64>,
    /// The last index that the member has applied and published.
    pub applied_index: Option<u64>,
    /// The remaining time of the member's lease, in milliseconds; 0 without a lease.
    pub lease_left_ms: Option<u64>,
    /// Why the leader refused the member's last request for a lease; `None` if the leader granted
    /// one.
    pub lease_refused: Option<Reason>,
    /// The newest version of the state machine that the member's build supports.
    pub newest_version: Option<u32>,
    /// The name of the reason why the member is not ready; `unreachable` if the member does not
    /// answer.
    pub not_ready: Option<&'static str>,
    /// The longest round trip that the member's timeouts allow for, in milliseconds.
    pub round_trip_max_ms: Option<u64>,
    /// The round trip that the member measures to each voter that answers it, in microseconds.
    pub round_trips_us: BTreeMap<u64, u64>,
}

impl<M: Machine> Handle<M> {
    /// Returns the status of this node.
    pub fn status(&self) -> Status {
        let core = self.core();
        let metrics = core.metrics();
        let (own, cluster) = (core.own_status(), core.members.state());
        Status {
            cluster_id: core.identity.cluster,
            node_id: core.identity.node,
            role: own.role,
            term: own.term,
            leader: metrics.current_leader,
            last_log_index: own.last_log_index,
            purged_index: core.log.purged().map(|id| id.index()),
            applied_index: own.applied_index,
            snapshot_index: core.snapshots.last_index(),
            snapshot_refused: core.snapshots.refused(),
            snapshot_bytes: core.snapshots.newest_bytes(),
            store_bytes: core.store.size_bytes(),
            lease_left_ms: own.lease_left_ms,
            lease_refused: own.lease_refused,
            version: cluster.version,
            newest_version: own.newest_version,
            scrub: core.scrub.report(),
            removed: cluster.removed.iter().copied().collect(),
            damage: core.journal.damage.get().and_then(|f| f.damage(core.has_other_voters())),
            rebuilding: core.is_rebuilding(),
            rolled_back: core.rolled_back.borrow().clone(),
        }
    }

    /// Returns every member with the status that it reports, sorted by id. A member has one second
    /// to answer.
    pub async fn members(&self) -> Vec<MemberStatus> {
        let core = self.core();
        let cluster = core.members.state();
        let mut requests = JoinSet::new();
        for (id, member) in cluster.membership.membership().nodes() {
            let (core, target) = (core.clone(), Target::member(*id, member));
            requests.spawn(async move {
                let own = target.node == core.identity.node;
                let status =
                    if own { Some(core.own_status()) } else { core.ask_status(&target).await.ok() };
                (target, status)
            });
        }
        let mut members = Vec::new();
        while let Some(joined) = requests.join_next().await {
            // Leave out a member whose task panicked. The others are still useful.
            let Ok((target, status)) = joined else { continue };
            let status = status.as_ref();
            members.push(MemberStatus {
                id: target.node,
                voter: cluster.is_voter(target.node),
                address: target.address,
                role: status.map(|status| status.role),
                term: status.map(|status| status.term),
                last_log_index: status.map(|status| status.last_log_index),
                applied_index: status.map(|status| status.applied_index),
                lease_left_ms: status.map(|status| status.lease_left_ms),
                lease_refused: status.and_then(|status| status.lease_refused),
                newest_version: status.map(|status| status.newest_version),
                not_ready: status.map_or(Some(NotReady::UNREACHABLE), |status| {
                    NotReady::name_of(status.not_ready)
                }),
                round_trip_max_ms: status.map(|status| status.round_trip_max_ms),
                round_trips_us: status
                    .map(|status| status.round_trips_us.clone())
                    .unwrap_or_default(),
            });
        }
        members.sort_by_key(|member| member.id);
        members
    }

    /// Returns the number of messages that this node has sent to peers, by message type.
    pub fn messages_sent(&self) -> Vec<(&'static str, u64)> {
        self.core().links.as_ref().map(Links::sent).unwrap_or_default()
    }
}
