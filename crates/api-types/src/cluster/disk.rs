//! DTOs for the audit log on a node's disk.

use authrai_node::audit::Gap;
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema;

/// Projected disk usage if events keep arriving at the rate of the last 24 hours.
#[derive(Debug, Serialize, ToSchema)]
pub struct DiskForecast {
    /// The disk space used by one day of events, in bytes.
    pub bytes_per_day: u64,
    /// The number of seconds until the disk is full, or null if the audit log stops growing before
    /// then.
    #[schema(required)]
    pub full_in_seconds: Option<u64>,
}

/// Consecutive audit events that were lost to disk damage.
#[derive(Debug, Serialize, ToSchema)]
pub struct AuditGap {
    /// The organization that owns the audit log, or `org_system` for the cluster's own log.
    #[schema(examples("org_system"))]
    pub organization_id: String,
    /// The audit log's environment.
    pub environment: schema::Environment,
    /// The first lost event.
    pub first_seq: u64,
    /// The last lost event.
    pub last_seq: u64,
}

impl From<Gap> for AuditGap {
    fn from(gap: Gap) -> Self {
        Self {
            organization_id: gap.chain.org.to_string(),
            environment: schema::Environment(gap.chain.environment.as_str()),
            first_seq: gap.first,
            last_seq: gap.last,
        }
    }
}
