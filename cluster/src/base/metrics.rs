//! The metrics of this crate, and their names.
//!
//! Nothing is counted until a recorder is installed. This module must not know how the metrics are
//! exported.

use std::time::Duration;

use metrics::{counter, histogram};

/// The time from the commit of a revoke until no node could answer from an older state. Recorded by
/// the leader.
pub const REVOKE_WAIT_SECONDS_METRIC: &str = "authrai_revoke_wait_seconds";
/// Requests for a lease that were refused or not answered, by `reason`. Counted by the node that
/// sent them.
pub const LEASE_REFUSALS_METRIC: &str = "authrai_lease_refusals_total";

/// Snapshots that could not be read back after they were written, and therefore did not replace the
/// previous one.
pub const SNAPSHOTS_REFUSED_METRIC: &str = "authrai_snapshots_refused_total";

/// The reason of a request for a lease that got no answer.
const UNANSWERED: &str = "unanswered";

/// Registers every series, so that a rate includes the first event.
pub(crate) fn register(lease_refusals: impl IntoIterator<Item = &'static str>) {
    for reason in lease_refusals.into_iter().chain([UNANSWERED]) {
        counter!(LEASE_REFUSALS_METRIC, "reason" => reason).increment(0);
    }
    counter!(SNAPSHOTS_REFUSED_METRIC).increment(0);
    let _ = histogram!(REVOKE_WAIT_SECONDS_METRIC);
}

pub(crate) fn snapshot_refused() {
    counter!(SNAPSHOTS_REFUSED_METRIC).increment(1);
}

pub(crate) fn revoke_waited(waited: Duration) {
    histogram!(REVOKE_WAIT_SECONDS_METRIC).record(waited);
}

/// Counts a request for a lease that was refused, or not answered if `reason` is `None`.
pub(crate) fn lease_refused(reason: Option<&'static str>) {
    let reason = reason.unwrap_or(UNANSWERED);
    counter!(LEASE_REFUSALS_METRIC, "reason" => reason).increment(1);
}
