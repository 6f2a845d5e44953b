//! The cluster's capacity, and the hardware from which it is derived.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Seconds, codec::stored_tags, limits};

stored_tags! {
    /// How full a voter's disk is.
    pub enum DiskLevel {
        1 => Ample = "ample",
        2 => HalfFull = "half_full",
        3 => AlmostFull = "almost_full",
    }
}

/// A voter's memory and disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    /// The memory that the process may use.
    pub memory_bytes: u64,
    /// The size of the data directory's disk.
    pub disk_bytes: u64,
    pub disk_level: DiskLevel,
}

impl Hardware {
    /// Returns the memory available for records.
    fn record_bytes(&self) -> u64 {
        // Records get two fifths of the spare memory, because a node holds two copies of the state
        // while it installs a snapshot. The rest is for nonces. Estimates cover allocator overhead.
        let usable = self.memory_bytes.saturating_sub(limits::NODE_BASE_MEMORY_BYTES) / 5 * 2;
        // The disk must hold up to three snapshots, so also cap the state at a quarter of the disk.
        usable.max(self.memory_bytes / 16).min(self.disk_bytes / 4)
    }
}

/// Limits that an operator has set. `None` derives the limit from the voters' hardware.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapacityOverrides {
    pub memory_bytes: Option<u64>,
    pub disk_bytes_per_day: Option<u64>,
}

/// The cluster's capacity. Lowering the capacity never deletes records, so a misconfigured voter
/// does no lasting harm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Each voter's latest report, by node id.
    pub voters: BTreeMap<u64, Hardware>,
    pub overrides: CapacityOverrides,
}

impl Capacity {
    /// Returns the memory available for records.
    pub fn memory_bytes(&self) -> u64 {
        self.overrides
            .memory_bytes
            .or_else(|| self.voters.values().map(Hardware::record_bytes).min())
            .unwrap_or(limits::UNREPORTED_CAPACITY_BYTES)
    }

    /// Whether any voter's disk is at least half full. Until then, audit events are not rationed.
    pub fn is_disk_scarce(&self) -> bool {
        self.voters.values().any(|voter| voter.disk_level != DiskLevel::Ample)
    }

    /// Returns the disk space that audit events may take per day, or `None` if it is not scarce.
    pub fn disk_bytes_per_day(&self, retention_s: Option<Seconds>) -> Option<u64> {
        if !self.is_disk_scarce() {
            return None;
        }

        // Spread the disk over twice the retention period, so that retained events fill at most
        // half of it. For long retention periods, spread it over `DISK_FILL_MIN_DAYS` instead.
        let half_days = retention_s.map_or(u64::MAX, |seconds| seconds.div_ceil(43_200));
        let days = half_days.clamp(2, limits::DISK_FILL_MIN_DAYS);
        let smallest = self.voters.values().map(|voter| voter.disk_bytes).min();
        self.overrides.disk_bytes_per_day.or(smallest.map(|bytes| bytes / days))
    }

    /// Whether enough disks are nearly full to threaten the quorum. A minority of full disks must
    /// not block writes.
    pub fn are_disks_full(&self) -> bool {
        let low =
            self.voters.values().filter(|voter| voter.disk_level == DiskLevel::AlmostFull).count();
        low > 0 && 2 * low >= self.voters.len()
    }
}
