//! Status reporting for this node and all members.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use rustls::pki_types::CertificateDer;

use crate::base::ids::ClusterId;
use crate::base::machine::Machine;
use crate::handle::Handle;
use crate::lease::Reason;
use crate::node::state::not_ready::NotReady;
use crate::peer::link::{Links, Target};
use crate::peer::wire::members::{CertificateExpiries, Role, StatusResponse};
use crate::store::damage::Damage;
use crate::store::journal::scrub::ScrubReport;

/// A point-in-time view of a node's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The cluster's id, generated randomly when it was created.
    pub cluster_id: ClusterId,
    /// This node's configured id.
    pub node_id: u64,
    /// The current Raft role.
    pub role: Role,
    /// The current Raft term.
    pub term: u64,
    /// The current leader, if known.
    pub leader: Option<u64>,
    /// The last log index, committed or not.
    pub last_log_index: u64,
    /// The last index purged from the log because a snapshot covers it.
    pub purged_index: Option<u64>,
    /// The last applied and published index.
    pub applied_index: u64,
    /// The last index that the newest snapshot covers.
    pub snapshot_index: Option<u64>,
    /// Why the newest snapshot was rejected, or `None` if it replaced the previous one.
    pub snapshot_rejected: Option<String>,
    /// The size of the newest snapshot.
    pub snapshot_bytes: u64,
    /// The size of the store that contains the log.
    pub store_bytes: u64,
    /// The lease time remaining in milliseconds, or 0 without a lease.
    pub lease_left_ms: u64,
    /// Why the leader rejected the last lease request, or `None` if it was granted.
    pub lease_rejected: Option<Reason>,
    /// The active state machine version.
    pub version: u32,
    /// The journal scrubber's results.
    pub scrub: ScrubReport,
    /// The ids of removed nodes.
    pub removed: Vec<u64>,
    /// Unrepaired corruption. Until it is repaired, the node acknowledges no writes.
    pub damage: Option<Damage>,
    /// Whether the node is being rebuilt from other members after store corruption. It does not
    /// vote in the meantime.
    pub rebuilding: bool,
    /// Members that lost acknowledged log entries while this node was the leader. Each is running
    /// on an old copy of its data directory.
    pub rolled_back: BTreeSet<u64>,
}

impl Status {
    /// Returns the cluster id in lowercase hex.
    pub fn cluster_id_hex(&self) -> String {
        hex::encode(self.cluster_id)
    }
}

/// A cluster member and its self-reported status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: u64,
    /// `host:port` at which peers reach the member. Empty in a single-node cluster.
    pub address: String,
    /// Whether the member is a voter.
    pub voter: bool,
    /// `None` if the member did not respond.
    pub status: Option<StatusResponse>,
}

impl MemberStatus {
    /// Returns the name of the reason why the member is not ready, or `unreachable` if it did not
    /// respond.
    pub fn not_ready(&self) -> Option<&'static str> {
        let Some(status) = &self.status else { return Some(NotReady::UNREACHABLE) };
        NotReady::name_of(status.not_ready)
    }
}

impl<M: Machine> Handle<M> {
    /// Returns this node's status.
    pub fn status(&self) -> Status {
        let core = &self.core;
        let metrics = core.metrics();
        let local = core.own_status();
        let cluster = core.members.state();

        Status {
            cluster_id: core.identity.cluster,
            node_id: core.identity.node,
            role: local.role,
            term: local.term,
            leader: metrics.current_leader,
            last_log_index: local.last_log_index,
            purged_index: core.log.purged().map(|id| id.index()),
            applied_index: local.applied_index,
            snapshot_index: core.snapshots.last_index(),
            snapshot_rejected: core.snapshots.rejected(),
            snapshot_bytes: core.snapshots.newest_bytes(),
            store_bytes: core.store.size_bytes(),
            lease_left_ms: local.lease_left_ms,
            lease_rejected: local.lease_rejected,
            version: cluster.version,
            scrub: core.scrub.report(),
            removed: cluster.removed.iter().copied().collect(),
            damage: core.journal.damage.with_remedy(|| core.has_other_voters()),
            rebuilding: core.is_rebuilding(),
            rolled_back: core.rolled_back.borrow().clone(),
        }
    }

    /// Returns every member and its self-reported status, sorted by id. Members have one second to
    /// respond.
    pub async fn members(&self) -> Vec<MemberStatus> {
        let core = &self.core;
        let cluster = core.members.state();

        let mut requests = Vec::new();
        for (&id, member) in cluster.membership.membership().nodes() {
            let target = Target::member(id, member);
            let voter = cluster.is_voter(id);
            requests.push(async move {
                let status = if id == core.identity.node {
                    Some(core.own_status())
                } else {
                    core.ask_full_status(&target).await.ok()
                };
                MemberStatus { id, address: target.address, voter, status }
            });
        }
        join_all(requests).await
    }

    /// Returns the certificate that this node presents to its peers, which may differ from the one
    /// in its file.
    pub fn peer_certificate(&self) -> Option<CertificateDer<'static>> {
        self.core.links.as_ref()?.certificate()
    }

    /// Sets the expiry times that this node's status reports to the other members.
    pub fn report_certificate_expiries(&self, expiries: CertificateExpiries) {
        self.core.certificate_expiries.send_replace(expiries);
    }

    /// Sets the release of time zone data that this node's status reports. The first call wins.
    pub fn report_time_zone_release(&self, release: &str) {
        self.core.time_zone_release.get_or_init(|| release.to_owned());
    }

    /// Returns the number of messages that this node has sent to peers, by message type.
    pub fn messages_sent(&self) -> Vec<(&'static str, u64)> {
        self.core.links.as_ref().map_or_default(Links::sent)
    }
}
