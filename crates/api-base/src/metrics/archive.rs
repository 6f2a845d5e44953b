//! Metrics for audit log archiving and retention.

use authrai_node::actors::ARCHIVE_FAILURES_METRIC;
use authrai_sys::clock;
use metrics::{counter, describe_counter, describe_gauge, gauge};

use crate::app::App;

const FAILING: &str = "authrai_archive_failing";
const BACKLOG: &str = "authrai_archive_backlog_events";
const BACKLOG_AGE: &str = "authrai_archive_backlog_age_seconds";
const HELD_AGE: &str = "authrai_retention_held_age_seconds";

pub(super) fn describe() {
    describe_counter!(ARCHIVE_FAILURES_METRIC, "Failed archive checks, uploads and pruning runs.");
    describe_gauge!(FAILING, "1 while this node cannot archive or prune audit events.");
    describe_gauge!(BACKLOG, "Audit events waiting to be archived.");
    describe_gauge!(
        BACKLOG_AGE,
        "Age of the oldest unarchived audit event, in seconds. Leader only."
    );
    describe_gauge!(
        HELD_AGE,
        "Age of the oldest event that a webhook holds past its retention, in seconds. Leader only."
    );
    counter!(ARCHIVE_FAILURES_METRIC).increment(0);
}

/// Updates the gauges from this node's latest report.
pub(super) fn measure(app: &App) {
    let report = app.archive.newest();
    gauge!(FAILING).set(u8::from(report.failure.is_some()));
    gauge!(BACKLOG).set(app.views.without_lease().state.archive_backlog() as f64);
    gauge!(BACKLOG_AGE).set(age_s(report.backlog_since) as f64);
    gauge!(HELD_AGE).set(age_s(report.holds.first().map(|hold| hold.oldest_at)) as f64);
}

/// Returns the seconds since `at_ms`, or 0 if there is no such time.
fn age_s(at_ms: Option<u64>) -> u64 {
    at_ms.map_or(0, |at_ms| clock::now_ms().saturating_sub(at_ms) / 1_000)
}

#[cfg(test)]
pub(super) const ALL: [&str; 5] =
    [ARCHIVE_FAILURES_METRIC, FAILING, BACKLOG, BACKLOG_AGE, HELD_AGE];
