//! DTOs for the cluster's capacity.

use authrai_api_base::extract::{Checked, rules};
use authrai_core::{State, capacity::DiskLevel};
use authrai_sys::clock;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::schema;

const MIB: u64 = 1024 * 1024;
const GIB: u64 = 1024 * MIB;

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
    /// Each voter's latest report, ordered by ID.
    pub voters: Vec<VoterHardware>,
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

impl From<&State> for ClusterCapacity {
    fn from(state: &State) -> Self {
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
