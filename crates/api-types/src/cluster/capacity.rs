//! DTOs for the cluster's capacity.

use std::collections::BTreeMap;

use authrai_api_base::extract::{Checked, rules};
use authrai_core::{
    State,
    capacity::{DiskLevel, LimitUsage},
};
use authrai_sys::clock;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::schema;

const MIB: u64 = 1024 * 1024;
const GIB: u64 = 1024 * MIB;
/// The threshold of the `AuthraiCapacityLow` alert.
const NEAR_PERCENT: u64 = 80;

/// The cluster's capacity. Near it, new tokens and calls fail with 503 `cluster_full`.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterCapacity {
    /// The memory available for records, in bytes.
    pub memory_bytes: u64,
    /// The estimated memory of all records, including revoked ones, in bytes.
    pub memory_used_bytes: u64,
    /// The disk space that audit events may take per day (UTC), in bytes, or null until a voter's
    /// disk is half full.
    #[schema(required)]
    pub disk_bytes_per_day: Option<u64>,
    /// The estimated disk space of today's audit events since then, in bytes.
    pub disk_bytes_today: u64,
    /// Whether at least half of the voters are almost out of disk space.
    pub disks_full: bool,
    /// The limits of which someone uses more than 80%.
    pub near_limits: Vec<NearLimit>,
    /// Each voter's latest report, ordered by ID.
    pub voters: Vec<VoterHardware>,
}

/// A limit that is almost reached.
#[derive(Debug, Serialize, ToSchema)]
pub struct NearLimit {
    /// The limit's name, such as `memory` or `webhooks`.
    pub limit: &'static str,
    /// The ID of the agent, person or organization that is closest to it, or null for the cluster.
    #[schema(required)]
    pub holder_id: Option<String>,
    /// How much of it is in use.
    pub used_percent: u64,
}

/// A voter's memory and disk.
#[derive(Debug, Serialize, ToSchema)]
pub struct VoterHardware {
    /// The node's ID.
    pub id: u64,
    /// The memory that the node may use, in bytes.
    pub memory_bytes: u64,
    /// The size of its data directory's disk, in bytes.
    pub disk_bytes: u64,
    /// Whether that disk is almost full.
    pub disk_low: bool,
}

impl ClusterCapacity {
    /// `limits` is the result of [`State::fullest_limits`].
    pub fn new(state: &State, limits: BTreeMap<&'static str, LimitUsage>) -> Self {
        let near_limits = limits.into_iter().filter(|(_, usage)| usage.percent > NEAR_PERCENT);
        let near_limits = near_limits.map(|(limit, usage)| NearLimit {
            limit,
            holder_id: usage.holder,
            used_percent: usage.percent,
        });
        let voters = state.capacity.voters.iter().map(|(id, hardware)| VoterHardware {
            id: *id,
            memory_bytes: hardware.memory_bytes,
            disk_bytes: hardware.disk_bytes,
            disk_low: hardware.disk_level == DiskLevel::AlmostFull,
        });

        Self {
            memory_bytes: state.capacity.memory_bytes(),
            memory_used_bytes: state.memory_used(),
            disk_bytes_per_day: state.disk_capacity_per_day(),
            disk_bytes_today: state.usage.disk_bytes_today(clock::now_ms()),
            disks_full: state.capacity.are_disks_full(),
            near_limits: near_limits.collect(),
            voters: voters.collect(),
        }
    }
}

/// Parses a size such as `512MiB` into bytes, or `auto` into `None`.
pub(super) fn parse_setting(value: Value) -> Checked<Option<u64>> {
    let text = rules::string(value)?;
    if text == "auto" {
        return Ok(None);
    }

    for (suffix, unit) in [("MiB", MIB), ("GiB", GIB)] {
        if let Some(digits) = text.strip_suffix(suffix)
            && !digits.starts_with(['0', '+'])
            && let Ok(number) = digits.parse::<u64>()
            && number < 1_000_000
        {
            return Ok(Some(number * unit));
        }
    }

    Err("must be auto, or a size such as 512MiB or 2GiB".into())
}

pub(super) fn format_setting(bytes: Option<u64>) -> schema::CapacitySetting {
    schema::CapacitySetting(match bytes {
        None => "auto".to_owned(),
        Some(bytes) if bytes.is_multiple_of(GIB) => format!("{}GiB", bytes / GIB),
        Some(bytes) => format!("{}MiB", bytes / MIB),
    })
}
