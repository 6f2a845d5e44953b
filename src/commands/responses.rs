//! The API responses that these commands read.
//!
//! Each type has only the fields in use, and keeps enums as strings, so that a command also works
//! against a newer node.

use std::fmt::{self, Display};

use authrai_cli::{
    Exit, Failure,
    output::counted,
    remote::{Client, Request},
};
use authrai_sys::untrusted;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Sends a request and parses its response.
pub async fn fetch<T: DeserializeOwned>(client: &Client, request: &Request) -> Result<T, Failure> {
    parse(client.send(request).await?)
}

/// Returns the items on every page of the list at `path`.
pub async fn fetch_all<T: DeserializeOwned>(
    client: &Client,
    path: &str,
) -> Result<Vec<T>, Failure> {
    let list: List<T> = parse(client.all(Request::get(path)).await?)?;
    Ok(list.data)
}

fn parse<T: DeserializeOwned>(response: Value) -> Result<T, Failure> {
    serde_json::from_value(response).map_err(|error| {
        let message = format!(
            "unexpected response: {}. Check the URL, and that this binary is as new as the node's",
            untrusted::line(&error.to_string())
        );
        Failure::new(Exit::Unavailable, message)
    })
}

/// Formats an optional field, with a dash for null.
pub fn or_dash(field: Option<impl Display>) -> String {
    match field {
        Some(value) => value.to_string(),
        None => "-".to_owned(),
    }
}

/// A string from a response. Displaying it escapes anything that could control a terminal.
#[derive(Deserialize, Serialize)]
pub struct Word(String);

impl Word {
    /// Returns the unescaped string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&untrusted::word(&self.0))
    }
}

#[derive(Deserialize)]
struct List<T> {
    data: Vec<T>,
}

/// An error response. One from a proxy may have none of these fields.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Problem {
    pub status: Option<u16>,
    pub code: String,
    pub detail: Option<String>,
    pub failed_checks: Vec<FailedCheck>,
}

/// A reason why a node is not ready.
#[derive(Deserialize)]
pub struct FailedCheck {
    pub code: Word,
    pub detail: Word,
}

/// `GET /v1/session`. An operator key has no organization or environment.
#[derive(Deserialize)]
pub struct Session {
    pub organization_id: Option<Word>,
    pub organization_name: Option<String>,
    pub environment: Option<Word>,
    pub issuer: Option<String>,
}

/// An item of `GET /v1/resources`.
#[derive(Deserialize)]
pub struct Resource {
    pub id: Word,
    pub name: Word,
    pub identifier: Word,
    pub upstream: Option<Upstream>,
    pub upstream_redirect_uri: Word,
}

/// The service at which a resource's users have their own accounts.
#[derive(Deserialize)]
pub struct Upstream {
    /// Set if the OAuth client is preregistered.
    pub client_id: Option<String>,
}

/// `POST /v1/resources/{id}/gateway-secret`
#[derive(Deserialize)]
pub struct GatewaySecret {
    pub secret: Option<String>,
}

/// A gateway's protected resource metadata (RFC 9728).
#[derive(Default, Deserialize)]
pub struct ResourceMetadata {
    pub resource: String,
    pub authorization_servers: Vec<String>,
}

/// `GET /v1/billing`
#[derive(Deserialize)]
pub struct Billing {
    pub limits: PlanLimits,
    pub usage: Usage,
}

/// The limits of an organization's plan.
#[derive(Deserialize)]
pub struct PlanLimits {
    /// `None` if unlimited.
    pub tokens_per_month: Option<u64>,
    pub requests_per_second: u64,
}

/// How much of its plan an organization has used.
#[derive(Deserialize)]
pub struct Usage {
    pub tokens_this_month: u64,
}

/// `GET /v1/cluster`
#[derive(Deserialize)]
pub struct Cluster {
    pub cluster_id: Word,
    pub term: u64,
    pub leader: Option<u64>,
    pub version: u32,
    pub version_available: Option<u32>,
    pub node: Node,
    pub members: Vec<Member>,
    pub waiting: Vec<WaitingNode>,
    pub restored: Option<Restored>,
    pub capacity: Option<Capacity>,
}

/// The node that responded.
#[derive(Deserialize)]
pub struct Node {
    pub id: u64,
    pub may_serve: bool,
    pub not_ready_detail: Option<String>,
    #[serde(default)]
    pub audit_gaps: Vec<AuditGap>,
    /// The members that have lost acknowledged log entries.
    #[serde(default)]
    pub set_back: Vec<u64>,
}

/// A range of events that is missing from a node's audit log.
#[derive(Deserialize)]
pub struct AuditGap {
    pub organization_id: Word,
    pub environment: Word,
    pub first_seq: u64,
    pub last_seq: u64,
}

/// A voter or learner.
#[derive(Deserialize)]
pub struct Member {
    pub id: u64,
    pub address: Word,
    pub voter: bool,
    /// `None` if the member is unreachable.
    pub role: Option<Word>,
    pub applied_index: Option<u64>,
    pub lag: Option<u64>,
    pub lease_left_ms: Option<u64>,
    pub lease_rejected: Option<String>,
    pub not_ready: Option<String>,
}

/// A node that is waiting to be admitted, promoted or replaced.
#[derive(Deserialize)]
pub struct WaitingNode {
    pub id: u64,
    pub address: Word,
    pub fingerprint: Word,
    pub directory: Word,
    pub role: Word,
    /// Whether it has a member's ID, but a new data directory.
    pub replaces: bool,
    /// Whether its certificate is in `founding.members`.
    pub listed: bool,
}

/// The cluster's memory and disk limits, and their usage.
#[derive(Deserialize)]
pub struct Capacity {
    pub memory_bytes: Option<u64>,
    pub memory_used_bytes: u64,
    pub disk_bytes_per_day: Option<u64>,
    pub disk_bytes_today: u64,
    pub disks_full: bool,
}

/// The restore that created the cluster.
#[derive(Deserialize)]
pub struct Restored {
    pub restored_at: Word,
    pub backup_made_at: Word,
    #[serde(flatten)]
    pub suspended: StillSuspended,
}

/// `POST /v1/cluster/version`
#[derive(Deserialize)]
pub struct ClusterVersion {
    pub version: u32,
}

/// `POST /v1/cluster/clock`
#[derive(Deserialize)]
pub struct ConfirmedClock {
    pub now: Word,
}

/// An item of `GET /v1/cluster/suspensions`.
#[derive(Deserialize, Serialize)]
pub struct Suspended {
    pub kind: Word,
    pub id: Word,
    pub name: Word,
    pub organization_id: Word,
    pub environment: Word,
}

/// `POST /v1/cluster/suspensions/lift`
#[derive(Deserialize)]
pub struct SuspensionsLifted {
    #[serde(flatten)]
    pub lifted: CredentialCounts,
    #[serde(flatten)]
    pub remaining: StillSuspended,
}

/// Counts of credentials and trust anchors, by kind.
#[derive(Deserialize)]
pub struct CredentialCounts {
    api_keys: u64,
    agents: u64,
    trust_anchors: u64,
}

impl Display for CredentialCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let api_keys = counted(self.api_keys, "API key");
        let agents = counted(self.agents, "agent");
        let trust_anchors = counted(self.trust_anchors, "trust anchor");
        write!(f, "{api_keys}, {agents}, {trust_anchors}")
    }
}

/// Counts of the suspensions that have not been lifted since a restore.
#[derive(Deserialize)]
pub struct StillSuspended {
    suspended_api_keys: u64,
    suspended_agents: u64,
    suspended_trust_anchors: u64,
}

impl Display for StillSuspended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = CredentialCounts {
            api_keys: self.suspended_api_keys,
            agents: self.suspended_agents,
            trust_anchors: self.suspended_trust_anchors,
        };
        counts.fmt(f)
    }
}
