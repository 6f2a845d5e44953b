//! DTOs for the audit log on a node's disk.

use authrai_node::audit::Gap;
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema;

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
