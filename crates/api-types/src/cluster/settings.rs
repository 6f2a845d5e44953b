//! DTOs for the cluster-wide settings.

use authrai_api_base::extract::{request_body, rules};
use authrai_core::{State, audit::Retention};
use authrai_node::config::{ArchiveUrl, OfferedPlans};
use serde::Serialize;
use utoipa::ToSchema;

use super::capacity::{format_setting, parse_setting};
use crate::{organization::billing::plan_name, schema};

request_body! {
    /// Changes to the cluster-wide settings. Omitted fields keep their values.
    pub struct PatchClusterSettings {
        /// How long the nodes keep audit events, such as `30d` or `forever`, unless an organization has
        /// its own retention.
        changeable audit_retention: Retention as schema::Retention = rules::setting,
        /// Where audit events are archived: `s3://BUCKET/PREFIX`, `file:///DIRECTORY`, or `none` to
        /// turn the archive off.
        clearable archive_url: ArchiveUrl as schema::ArchiveUrl = rules::setting,
        /// All offered plans, as an inline TOML array like the `plans.offered` configuration key.
        /// Organizations keep their plan even if it is no longer offered.
        changeable plans: OfferedPlans as schema::OfferedPlans = rules::setting,
        /// The plan for new organizations that do not specify one.
        changeable default_plan: String as schema::PlanName = plan_name,
        /// The memory available for records, such as `2GiB`, or `auto` to derive it from the
        /// smallest voter.
        changeable memory_capacity: Option<u64> as schema::CapacitySetting = parse_setting,
        /// The disk space that audit events may take per day, such as `500MiB`, or `auto` to derive
        /// it from the smallest voter.
        changeable daily_disk_capacity: Option<u64> as schema::CapacitySetting = parse_setting,
        /// Must be true if the change shortens the retention or turns the archive off.
        optional confirm: bool,
    }
}

/// Cluster-wide settings.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterSettings {
    /// How long the nodes keep audit events, unless an organization has its own retention.
    pub audit_retention: schema::Retention,
    /// Where audit events are archived, or null if there is no archive.
    #[schema(required, examples("s3://acme-audit/authrai"))]
    pub archive_url: Option<String>,
    /// All offered plans, as an inline TOML array like the `plans.offered` configuration key.
    pub plans: schema::OfferedPlans,
    /// The plan for new organizations that do not specify one.
    pub default_plan: schema::PlanName,
    /// The memory available for records, such as `2GiB`, or `auto` to derive it from the
    /// smallest voter.
    pub memory_capacity: schema::CapacitySetting,
    /// The disk space that audit events may take per day, such as `500MiB`, or `auto` to derive
    /// it from the smallest voter.
    pub daily_disk_capacity: schema::CapacitySetting,
}

impl From<&State> for ClusterSettings {
    fn from(state: &State) -> Self {
        Self {
            audit_retention: schema::Retention(state.audit.retention.to_string()),
            archive_url: state.audit.archive_url.clone(),
            plans: schema::OfferedPlans(OfferedPlans::from(&state.plans).to_string()),
            default_plan: schema::PlanName(state.plans.default_name().to_owned()),
            memory_capacity: format_setting(state.capacity.overrides.memory_bytes),
            daily_disk_capacity: format_setting(state.capacity.overrides.disk_bytes_per_day),
        }
    }
}
