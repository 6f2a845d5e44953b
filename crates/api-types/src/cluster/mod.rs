//! DTOs for the cluster, its signing keys and its operator keys.

pub mod archive;
pub mod capacity;
pub mod disk;
pub mod key_file;
pub mod settings;
pub mod suspension;

use authrai_api_base::{
    extract::{Checked, request_body, rules},
    limits,
};
use authrai_cluster::{Admission, Handle, MemberStatus, WaitingNode};
use authrai_core::operator_key::OperatorRole;
use authrai_node::{
    audit::Gap,
    host::{self, HostStatus},
    machine::AuthMachine,
    requests::WithSecret,
};
use authrai_secrets::KeyKind;
use serde::Serialize;
use utoipa::ToSchema;

use super::{name, schema, time, time_s};
use crate::keys::public_key;

use archive::ClusterAudit;
use capacity::ClusterCapacity;
use disk::AuditGap;
use suspension::Restored;

/// The cluster's status, as seen by one node.
#[derive(Debug, Serialize, ToSchema)]
pub struct Cluster {
    /// The cluster's random ID, in hex.
    #[schema(examples("5f1d7a4c9be03d62"))]
    pub cluster_id: String,
    /// The leader's ID, or null if this node does not know of a leader.
    #[schema(required)]
    pub leader: Option<u64>,
    /// The current Raft term.
    pub term: u64,
    /// The active state machine version, which determines rules and limits.
    #[schema(examples(1))]
    pub version: u32,
    /// A newer state machine version that every member supports, or null if there is none. Activate
    /// it with `POST /v1/cluster/version`.
    #[schema(required, examples(2))]
    pub version_available: Option<u32>,
    /// The node that sent this response.
    pub node: ClusterNode,
    /// The cluster's members, ordered by ID.
    pub members: Vec<ClusterMember>,
    /// The IDs of removed nodes. They cannot be reused.
    #[schema(examples(json!([3])))]
    pub removed: Vec<u64>,
    /// Nodes waiting for an operator to admit or promote them, ordered by ID. A node drops off this
    /// list 30 seconds after its last request.
    pub waiting: Vec<ClusterWaiting>,
    /// Nodes that an operator has admitted but that have not joined or caught up yet.
    pub admitted: Vec<ClusterAdmitted>,
    /// The restore that created this cluster, or null if it was not restored from a backup.
    #[schema(required)]
    pub restored: Option<Restored>,
    /// The status of audit log archiving and retention.
    pub audit: ClusterAudit,
    /// What the cluster can hold, and how much of that is in use.
    pub capacity: ClusterCapacity,
}

/// A cluster member. Fields are null if the member did not report within a second.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterMember {
    /// The node's ID.
    pub id: u64,
    /// The address that other nodes use to reach this member. Empty in a single-node cluster.
    #[schema(examples("10.0.0.1:7600"))]
    pub address: String,
    /// Whether the member is a voter. If false, it is a learner.
    pub voter: bool,
    /// The current Raft role.
    #[schema(required)]
    pub role: Option<schema::NodeRole>,
    /// The member's current Raft term.
    #[schema(required)]
    pub term: Option<u64>,
    /// The index of the last entry in the member's log.
    #[schema(required)]
    pub last_log_index: Option<u64>,
    /// The index of the last entry that the member has applied.
    #[schema(required)]
    pub applied_index: Option<u64>,
    /// The number of entries in the longest log that the member has not applied yet.
    #[schema(required)]
    pub lag: Option<u64>,
    /// The time remaining on the member's read lease, in milliseconds, or 0 if it has none.
    #[schema(required)]
    pub lease_left_ms: Option<u64>,
    /// Why the member's last lease request was rejected, or null if it was granted. `diverged`
    /// means that the member's state differs from the leader's. Such a member serves no requests
    /// until you replace it.
    #[schema(required)]
    pub lease_rejected: Option<schema::LeaseRejection>,
    /// The latest state machine version that the member supports.
    #[schema(required, examples(1))]
    pub newest_version: Option<u32>,
    /// Why the member is not ready, as reported by its `/readyz`. `unreachable` if it does not
    /// respond, and null if it is ready.
    #[schema(required)]
    pub not_ready: Option<schema::NotReady>,
    /// The member's `peers.round_trip_max_ms`.
    #[schema(required, examples(200))]
    pub round_trip_max_ms: Option<u64>,
    /// Round-trip times from the member to each voter that responds.
    pub round_trips: Vec<RoundTrip>,
    /// The certificates that the member presents. Omitted if it presents none or does not respond, and
    /// until version 2 is active.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<NodeCertificate>,
    /// The release of IANA's time zone database that the member uses. Omitted if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("2026f"))]
    pub time_zone_release: Option<String>,
}

/// The shortest of a member's last five round trips to a voter.
#[derive(Debug, Serialize, ToSchema)]
pub struct RoundTrip {
    /// The voter's ID.
    pub to: u64,
    /// The round-trip time.
    #[schema(examples(1250))]
    pub microseconds: u64,
}

impl ClusterMember {
    /// Converts a member's status. `longest` is the last index of the longest log.
    fn new(member: MemberStatus, longest: u64) -> Self {
        let status = member.status.as_ref();
        let round_trips = status.into_iter().flat_map(|status| &status.round_trips_us);
        let lease_rejected = status.and_then(|status| status.lease_rejected);
        let expiries = status.into_iter().flat_map(|status| *status.certificate_expiries);
        let certificates =
            host::CERTIFICATES.into_iter().zip(expiries).filter_map(|(of, expiry)| {
                Some(NodeCertificate::new(&host::Certificate { of, expires_at_s: expiry? }))
            });

        Self {
            not_ready: member.not_ready().map(schema::NotReady),
            id: member.id,
            address: member.address,
            voter: member.voter,
            role: status.map(|status| schema::NodeRole(status.role.as_str())),
            term: status.map(|status| status.term),
            last_log_index: status.map(|status| status.last_log_index),
            applied_index: status.map(|status| status.applied_index),
            lag: status.map(|status| longest.saturating_sub(status.applied_index)),
            lease_left_ms: status.map(|status| status.lease_left_ms),
            lease_rejected: lease_rejected.map(|reason| schema::LeaseRejection(reason.as_str())),
            newest_version: status.map(|status| status.newest_version),
            round_trip_max_ms: status.map(|status| status.round_trip_max_ms),
            round_trips: round_trips
                .map(|(&to, &microseconds)| RoundTrip { to, microseconds })
                .collect(),
            certificates: certificates.collect(),
            time_zone_release: status.and_then(|status| (*status.time_zone_release).clone()),
        }
    }
}

/// A node waiting for an operator. All values except the certificate are self-reported.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterWaiting {
    /// The node and the requested role.
    #[serde(flatten)]
    pub node: ClusterAdmitted,
    /// The address that other nodes can use to reach the node.
    #[schema(examples("10.0.0.2:7600"))]
    pub address: String,
    /// Whether the ID belongs to a member with a different data directory, as after a lost disk.
    pub replaces: bool,
    /// Whether the responding node's `founding.members` lists this certificate.
    pub listed: bool,
}

impl ClusterWaiting {
    fn new(handle: &Handle<AuthMachine>, node: WaitingNode) -> Self {
        let listed = handle.is_listed(&node);
        let WaitingNode { id, address, directory, fingerprint, voter, replaces } = node;
        let requested = Admission { node: id, fingerprint, directory, voter };
        Self { node: requested.into(), address, replaces, listed }
    }
}

/// A joining node's identity and role.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterAdmitted {
    /// The node's ID, from its certificate.
    pub id: u64,
    /// The SHA-256 fingerprint of the node's certificate, in hex.
    pub fingerprint: schema::HashHex,
    /// The random ID of the node's data directory, in hex.
    pub directory: schema::DirectoryId,
    /// The node's role once it has joined and caught up.
    pub role: schema::MemberRole,
}

impl From<Admission> for ClusterAdmitted {
    fn from(admission: Admission) -> Self {
        let Admission { node, fingerprint, directory, voter } = admission;
        Self {
            id: node,
            fingerprint: schema::HashHex(hex::encode(fingerprint)),
            directory: schema::DirectoryId(format!("{directory:016x}")),
            role: schema::MemberRole(schema::member_role(voter)),
        }
    }
}

request_body! {
    /// Parameters for admitting a node.
    pub struct AdmitNode {
        /// The node's ID. Optional if the node is already waiting to be admitted.
        optional node_id: u64 as schema::NodeId = rules::integer(1..=limits::NODE_ID_MAX, ""),
        /// The SHA-256 fingerprint of the node's certificate, in hex, as printed by the node.
        required fingerprint: [u8; 32] as schema::HashHex = hex_digits::<32>,
        /// The ID of the node's data directory, in hex, as printed by the node.
        required directory: u64 as schema::DirectoryId =
            |value| hex_digits(value).map(u64::from_be_bytes),
        /// Whether the node becomes a voter or a learner.
        required role: bool as schema::MemberRole =
            rules::one_of([true, false], schema::member_role),
        /// Whether the node may take the place of the member with its ID. Defaults to false.
        optional replace: bool as bool = rules::boolean,
    }
}

/// Accepts exactly `BYTES` bytes in hex.
fn hex_digits<const BYTES: usize>(value: serde_json::Value) -> Checked<[u8; BYTES]> {
    let text = rules::string(value)?;
    let mut bytes = [0; BYTES];
    hex::decode_to_slice(text, &mut bytes)
        .map_err(|_| format!("must be {} hex digits, as printed by the node", 2 * BYTES))?;
    Ok(bytes)
}

request_body! {
    /// Parameters for transferring leadership.
    pub struct TransferLeader {
        /// The voter that should become the leader.
        required node_id: u64 as schema::NodeId = rules::integer(1..=limits::NODE_ID_MAX, ""),
    }
}

/// The active state machine version.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterVersion {
    /// The active state machine version, which determines rules and limits.
    #[schema(examples(1))]
    pub version: u32,
    /// False if there was nothing to raise, because no node supports a newer version.
    pub raised: bool,
}

/// The result of confirming a node's clock.
#[derive(Debug, Serialize, ToSchema)]
pub struct ConfirmedClock {
    /// The clock's reading when it was confirmed.
    pub now: schema::Timestamp,
}

impl ConfirmedClock {
    /// Returns a clock that was confirmed at `now_ms`.
    pub fn at(now_ms: u64) -> Self {
        Self { now: time(now_ms) }
    }
}

/// A node that was admitted or removed, or that became the leader.
#[derive(Debug, Serialize, ToSchema)]
pub struct ChangedMember {
    /// The node's ID.
    pub node_id: schema::NodeId,
}

/// The status of the responding node.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterNode {
    /// The node's ID.
    pub id: u64,
    /// The current Raft role.
    pub role: schema::NodeRole,
    /// Whether the node holds a read lease, which it needs to serve reads and verify tokens.
    pub may_serve: bool,
    /// The time remaining on the node's read lease, in milliseconds, or 0 if it has none.
    pub lease_left_ms: u64,
    /// The index of the last entry in the node's log.
    pub last_log_index: u64,
    /// The index of the last entry that the node has applied.
    pub applied_index: u64,
    /// The index of the last entry in the latest snapshot, or null if there is no snapshot.
    #[schema(required)]
    pub snapshot_index: Option<u64>,
    /// The size of the latest snapshot, in bytes.
    pub snapshot_bytes: u64,
    /// Why the node could not read back its latest snapshot, or null if it could. In that case it
    /// keeps the previous snapshot, and the log grows.
    #[schema(required)]
    pub snapshot_rejected: Option<String>,
    /// The size of the log and the audit journal on disk, in bytes.
    pub store_bytes: u64,
    /// The audit events that this node lost to disk damage, and that no other voter has supplied.
    pub audit_gaps: Vec<AuditGap>,
    /// The free space on the data directory's disk, in bytes.
    pub disk_free_bytes: u64,
    /// The size of that disk, in bytes.
    pub disk_total_bytes: u64,
    /// The node's limit on open files and connections.
    pub open_files_max: u64,
    /// The certificates that the node presents. Replaced files count once the node has loaded them.
    pub certificates: Vec<NodeCertificate>,
    /// Why the node is not ready, as reported by its `/readyz`, or null if it is ready.
    #[schema(required)]
    pub not_ready: Option<schema::NotReady>,
    /// A human-readable explanation of `not_ready` and how to fix it, or null if the node is ready.
    #[schema(required)]
    pub not_ready_detail: Option<String>,
    /// Whether the node is rebuilding a corrupted store from the other members. It does not vote
    /// until that finishes.
    pub renewing: bool,
    /// On the leader only: members that have lost log entries they had acknowledged. A listed
    /// member that does not report `being_filled` is running on an old copy of its data directory.
    /// Restart it with an empty directory, and run `authrai cluster replace`.
    #[schema(examples(json!([])))]
    pub set_back: Vec<u64>,
}

/// The purpose and expiry of one of a node's TLS certificates.
#[derive(Debug, Serialize, ToSchema)]
pub struct NodeCertificate {
    /// Whether this certificate is presented to API clients or to other nodes.
    pub of: schema::CertificateOf,
    /// When the certificate expires.
    pub expires_at: schema::Timestamp,
}

impl Cluster {
    /// Builds the cluster status as this node sees it.
    pub fn new(
        handle: &Handle<AuthMachine>,
        host: &HostStatus,
        members: Vec<MemberStatus>,
        waiting: Vec<WaitingNode>,
        state: &authrai_core::State,
        capacity: ClusterCapacity,
        audit: ClusterAudit,
    ) -> Self {
        let status = handle.status();
        let not_ready = handle.not_ready();

        let reports = members.iter().map(|member| member.status.as_ref());
        let supported = reports.clone().map(|report| Some(report?.newest_version));
        let longest = reports.flatten().map(|report| report.last_log_index).max().unwrap_or(0);

        Self {
            version_available: version_available(status.version, supported),
            cluster_id: status.cluster_id_hex(),
            leader: status.leader,
            term: status.term,
            version: status.version,
            node: ClusterNode {
                id: status.node_id,
                role: schema::NodeRole(status.role.as_str()),
                may_serve: handle.may_serve(),
                lease_left_ms: status.lease_left_ms,
                last_log_index: status.last_log_index,
                applied_index: status.applied_index,
                snapshot_index: status.snapshot_index,
                snapshot_bytes: status.snapshot_bytes,
                snapshot_rejected: status.snapshot_rejected,
                store_bytes: status.store_bytes,
                audit_gaps: Gap::all(&handle.journal().gaps()).map(AuditGap::from).collect(),
                disk_free_bytes: host.disk_free_bytes,
                disk_total_bytes: host.disk_total_bytes,
                open_files_max: host.open_files_max,
                certificates: host.certificates.iter().map(NodeCertificate::new).collect(),
                not_ready: not_ready.as_ref().map(|reason| schema::NotReady(reason.name())),
                not_ready_detail: not_ready.as_ref().map(ToString::to_string),
                renewing: status.rebuilding,
                set_back: status.rolled_back.into_iter().collect(),
            },
            members: members
                .into_iter()
                .map(|member| ClusterMember::new(member, longest))
                .collect(),
            removed: status.removed,
            waiting: waiting.into_iter().map(|node| ClusterWaiting::new(handle, node)).collect(),
            admitted: handle.admitted().into_iter().map(Into::into).collect(),
            restored: Restored::of(state),
            capacity,
            audit,
        }
    }
}

impl NodeCertificate {
    fn new(certificate: &host::Certificate) -> Self {
        let expires_at = time(certificate.expires_at_s.saturating_mul(1000));
        Self { of: schema::CertificateOf(certificate.of), expires_at }
    }
}

/// Returns the newest version that all members support, if it is newer than the active one.
fn version_available(active: u32, supported: impl Iterator<Item = Option<u32>>) -> Option<u32> {
    // An unresponsive member is `None`, which sorts lowest, so no version is reported as available.
    supported.min().flatten().filter(|version| *version > active)
}

/// The public half of a key that a node uses to sign tokens.
#[derive(Debug, Serialize, ToSchema)]
pub struct SigningKey {
    /// The key ID, which appears as `kid` in its tokens.
    pub kid: schema::SigningKeyId,
    /// The ID of the node that holds the private key.
    pub node_id: u64,
    /// The Ed25519 public key.
    pub public_key: schema::PublicKey,
    /// An `active` key signs tokens. A `retired` key no longer signs, but its tokens remain valid.
    /// All tokens signed by a `revoked` key are invalid.
    pub status: schema::SigningKeyStatus,
    /// When the key was registered.
    pub created_at: schema::Timestamp,
    /// When the key stopped signing, or null if it still signs.
    #[schema(required)]
    pub retired_at: Option<schema::Timestamp>,
    /// When the key was revoked, or null.
    #[schema(required)]
    pub revoked_at: Option<schema::Timestamp>,
    /// When the key's last token expires, or null if it has signed none.
    #[schema(required)]
    pub last_token_expires_at: Option<schema::Timestamp>,
}

impl From<&authrai_core::signing_key::SigningKey> for SigningKey {
    fn from(key: &authrai_core::signing_key::SigningKey) -> Self {
        let [active, retired, revoked] = schema::SIGNING_KEY_STATUSES;
        let status = match (key.revoked_at, key.retired_at) {
            (Some(_), _) => revoked,
            (None, Some(_)) => retired,
            (None, None) => active,
        };

        Self {
            kid: schema::SigningKeyId(key.id.to_string()),
            node_id: key.node,
            public_key: public_key::text(&key.public_key),
            status: schema::SigningKeyStatus(status),
            created_at: time(key.created_at),
            retired_at: key.retired_at.map(time),
            revoked_at: key.revoked_at.map(time),
            last_token_expires_at: (key.last_expiry > 0).then(|| time_s(key.last_expiry)),
        }
    }
}

request_body! {
    /// Parameters for creating an operator key.
    pub struct CreateOperatorKey {
        /// A name that describes the key's purpose.
        required name: String as schema::Name = name,
        /// The key's role: `admin` (the default), or `backup` to allow only creating backups.
        omittable role: OperatorRole as schema::OperatorRole =
            rules::one_of(OperatorRole::ALL, OperatorRole::as_str),
    }
}

/// A credential for managing the cluster and its organizations.
#[derive(Debug, Serialize, ToSchema)]
pub struct OperatorKey {
    /// The operator key's unique identifier.
    pub id: schema::OperatorKeyId,
    /// A display name. It does not have to be unique.
    pub name: String,
    /// An `admin` key manages the cluster. A `backup` key can only create backups.
    pub role: schema::OperatorRole,
    /// The full key when it is created. Otherwise, only its prefix and last four characters.
    #[schema(format = Password, examples("rai_op_…x7Qz"))]
    pub key: String,
    /// When the key was created.
    pub created_at: schema::Timestamp,
}

impl From<WithSecret<authrai_core::operator_key::OperatorKey>> for OperatorKey {
    fn from(new: WithSecret<authrai_core::operator_key::OperatorKey>) -> Self {
        Self { key: new.secret.expose().to_owned(), ..new.value.as_ref().into() }
    }
}

/// Masks the secret.
impl From<&authrai_core::operator_key::OperatorKey> for OperatorKey {
    fn from(key: &authrai_core::operator_key::OperatorKey) -> Self {
        Self {
            id: schema::OperatorKeyId(key.id.to_string()),
            name: key.name.clone(),
            role: schema::OperatorRole(key.role.as_str()),
            key: format!("{}…{}", KeyKind::Operator.prefix(), key.last_four),
            created_at: time(key.created_at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_available_once_every_member_supports_it() {
        let available = |supported: &[_]| version_available(1, supported.iter().copied());
        assert_eq!(available(&[Some(2), Some(3)]), Some(2));
        assert_eq!([available(&[Some(2), Some(1)]), available(&[Some(2), None])], [None; 2]);
    }
}
