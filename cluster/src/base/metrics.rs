//! This crate's metrics and their names.
//!
//! Nothing is recorded until a recorder is installed.

use std::time::Duration;

use metrics::{counter, histogram};

/// Time from committing a revocation until no node can serve an older state. Recorded by the
/// leader.
pub const REVOKE_WAIT_SECONDS_METRIC: &str = "authrai_revoke_wait_seconds";
/// Lease requests that were rejected or got no response, by `reason`. Counted by the requesting
/// node.
pub const LEASE_REJECTIONS_METRIC: &str = "authrai_lease_rejections_total";

/// Snapshots that failed the read-back check and therefore did not replace the previous one.
pub const SNAPSHOTS_REJECTED_METRIC: &str = "authrai_snapshots_rejected_total";

/// The `reason` label for a lease request that got no response.
const NO_RESPONSE: &str = "no_response";

/// Registers every series at zero. Otherwise, a rate query would miss a series' first event.
pub(crate) fn register(lease_rejections: impl IntoIterator<Item = &'static str>) {
    for reason in lease_rejections.into_iter().chain([NO_RESPONSE]) {
        counter!(LEASE_REJECTIONS_METRIC, "reason" => reason).increment(0);
    }
    counter!(SNAPSHOTS_REJECTED_METRIC).increment(0);
    let _ = histogram!(REVOKE_WAIT_SECONDS_METRIC);
}

pub(crate) fn snapshot_rejected() {
    counter!(SNAPSHOTS_REJECTED_METRIC).increment(1);
}

pub(crate) fn revoke_waited(waited: Duration) {
    histogram!(REVOKE_WAIT_SECONDS_METRIC).record(waited);
}

/// Counts a rejected lease request, or one that got no response if `reason` is `None`.
pub(crate) fn lease_rejected(reason: Option<&'static str>) {
    let reason = reason.unwrap_or(NO_RESPONSE);
    counter!(LEASE_REJECTIONS_METRIC, "reason" => reason).increment(1);
}
