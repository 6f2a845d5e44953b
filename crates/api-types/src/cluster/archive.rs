//! DTOs for audit log archiving and retention.

use authrai_core::State;
use authrai_node::actors::{ArchiveReport, PruningHold};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{schema, time};

/// The status of audit log archiving and retention.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterAudit {
    /// The archive's URL, or null if there is no archive.
    #[schema(required, examples("s3://acme-audit/authrai"))]
    pub archive_url: Option<String>,
    /// How long the nodes keep events, unless an organization has its own retention.
    pub retention: schema::Retention,
    /// The number of events waiting to be archived.
    pub backlog_events: u64,
    /// The time of the oldest waiting event, or null if the leader knows of none.
    #[schema(required)]
    pub backlog_since: Option<schema::Timestamp>,
    /// Why the leader or this node cannot archive or prune events, and how to fix it. Null if both
    /// can.
    #[schema(required)]
    pub failure: Option<String>,
    /// Up to 10 active webhook endpoints that still need events past their retention, oldest event
    /// first.
    pub held_by: Vec<RetentionHold>,
}

/// A webhook endpoint that is preventing its environment's events from being pruned.
#[derive(Debug, Serialize, ToSchema)]
pub struct RetentionHold {
    /// The endpoint's organization.
    pub organization_id: schema::OrganizationId,
    /// The endpoint's environment.
    pub environment: schema::Environment,
    /// The endpoint's ID.
    pub webhook_id: schema::WebhookId,
    /// The time of the oldest event that the endpoint still needs.
    pub oldest_event_at: schema::Timestamp,
}

impl RetentionHold {
    fn new(PruningHold { oldest_at, tenant, webhook }: PruningHold) -> Self {
        Self {
            organization_id: schema::OrganizationId(tenant.org.to_string()),
            environment: schema::Environment(tenant.environment.as_str()),
            webhook_id: schema::WebhookId(webhook.to_string()),
            oldest_event_at: time(oldest_at),
        }
    }
}

impl ClusterAudit {
    /// Combines the settings and positions in `state` with the leader's report.
    pub fn new(state: &State, report: ArchiveReport) -> Self {
        Self {
            archive_url: state.audit.archive_url.clone(),
            retention: schema::Retention(state.audit.retention.to_string()),
            backlog_events: state.archive_backlog(),
            backlog_since: report.backlog_since.map(time),
            failure: report.failure,
            held_by: report.holds.into_iter().map(RetentionHold::new).collect(),
        }
    }
}
