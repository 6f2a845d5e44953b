//! Errors for writes that exceed capacity.

use serde::{Deserialize, Serialize};

use crate::{Seconds, codec::stored_tags};

stored_tags! {
    /// A limited resource that writes consume.
    pub enum CapacityKind {
        /// The cluster's memory for records.
        1 => Memory = "memory",
        /// The disk space that the cluster's audit events may take per day.
        2 => DiskPerDay = "disk_per_day",
        /// The plan's storage quota.
        3 => StateQuota = "state_bytes",
        /// The plan's daily event quota.
        4 => EventQuota = "event_bytes_per_day",
        /// The part of an organization's memory that agents, policies and other objects may take.
        5 => Objects = "objects",
        /// The memory for the nonces of signed requests and client assertions.
        6 => Nonces = "nonces",
    }
}

stored_tags! {
    /// Whose limit was reached.
    pub enum ShareOwner {
        1 => Agent = "agent",
        2 => Person = "person",
        3 => Organization = "organization",
        4 => Cluster = "cluster",
    }
}

/// A write exceeded the cluster's capacity or a share of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapacityExceeded {
    pub kind: CapacityKind,
    pub owner: ShareOwner,
    pub used_bytes: u64,
    pub limit_bytes: u64,
    /// Seconds until there is room again, or `None` if waiting does not help.
    pub retry_after_s: Option<Seconds>,
}
