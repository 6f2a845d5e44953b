//! Pins a log's retention and detects events that were pruned early.
//!
//! Consistency proofs remain valid after pruning, so they cannot reveal that history was erased too
//! early. The monitor therefore checks the age of the pruned events, which the `audit.pruned` event
//! reports. It also records the log's size over time, to detect a false report or a cluster clock
//! that was set ahead.

use authrai_audit::period;
use authrai_core::{Millis, Seconds, audit::Retention, rfc3339};
use serde::{Deserialize, Serialize};

use crate::{
    limits::{MONITOR_CLOCK_SKEW_MAX_MS, MONITOR_LAG_MAX_MS, MONITOR_SIZES_MAX},
    model::{self, AuditPage, AuditPrunedEvent},
};

/// A node's report on the events it retains.
#[derive(Debug, Clone, Copy)]
pub struct Retained {
    pub retention: Retention,
    /// The oldest event on the node.
    pub first_seq: u64,
    /// When the last pruned event occurred, and when it was pruned.
    last_pruned: Option<(Millis, Millis)>,
}

impl Retained {
    /// Reads a page that starts with the newest `audit.pruned`.
    pub fn from_page(page: &AuditPage) -> Option<Self> {
        if page.first_seq == 0 {
            return None;
        }

        let retention = period::parse_retention(&page.retention)?;
        Some(Self { retention, first_seq: page.first_seq, last_pruned: last_pruned(page) })
    }
}

/// Returns the times in the page's `audit.pruned` event, if it accounts for all missing events.
fn last_pruned(page: &AuditPage) -> Option<(Millis, Millis)> {
    let event: AuditPrunedEvent = model::parse(page.data.first()?).ok()?;
    if event.data.through_seq != page.first_seq - 1 {
        return None;
    }

    let occurred_at = rfc3339::parse_ms(&event.data.through_at)?;
    let pruned_at = rfc3339::parse_ms(&event.at)?;
    Some((occurred_at, pruned_at))
}

/// The retention that the monitor holds the operator to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedRetention {
    /// `None` means forever.
    seconds: Option<Seconds>,
    /// Events before this `seq` may be missing without raising an alarm. They were pruned on
    /// schedule or before the monitor's first run, or the user accepted their loss.
    first_seq: u64,
    /// Observed log sizes with their local timestamps, oldest first.
    sizes: Vec<(u64, Millis)>,
}

impl PinnedRetention {
    /// Trusts the log's current state.
    pub const fn new(retention: Retention, first_seq: u64) -> Self {
        Self { seconds: retention.seconds(), first_seq, sizes: Vec::new() }
    }

    pub fn retention(&self) -> Retention {
        self.seconds.map_or(Retention::Forever, Retention::Seconds)
    }

    /// Pins `retention`, and accepts that the events before `first_seq` are gone.
    pub fn accept(&mut self, retention: Retention, first_seq: u64) {
        self.seconds = retention.seconds();
        self.first_seq = first_seq;
    }

    /// Returns this pin with a different period.
    pub fn with(self, retention: Retention) -> Self {
        Self { seconds: retention.seconds(), ..self }
    }

    /// Records that the log had `size` events at `at`. Samples are spread over one retention
    /// period.
    pub fn observe(&mut self, size: u64, at: Millis) {
        let Some(kept_ms) = self.kept_ms() else { return };
        if self.sizes.last().is_none_or(|(_, last)| at > last + kept_ms / MONITOR_SIZES_MAX) {
            self.sizes.retain(|(_, seen)| at.saturating_sub(*seen) <= kept_ms);
            self.sizes.push((size, at));
        }
    }

    /// Describes how a node's report violates the pinned retention, if it does.
    pub fn violation(&self, report: &Retained, now: Millis) -> Option<String> {
        let pinned = self.retention();
        let last = report.first_seq - 1;
        if report.first_seq > self.first_seq && self.was_pruned_early(report, now) {
            return Some(format!(
                "events {} to {last} are gone, but some were still within the pinned retention \
                 ({pinned})",
                self.first_seq
            ));
        }

        let reported = report.retention;
        reported
            .is_shorter_than(pinned)
            .then(|| format!("the retention is {reported}, but the pinned retention is {pinned}"))
    }

    fn was_pruned_early(&self, report: &Retained, now: Millis) -> bool {
        let Some(kept_ms) = self.kept_ms() else { return true };
        let Some((at, pruned_at)) = report.last_pruned else { return true };

        // If a sample does not yet include the last pruned event, that event must have occurred
        // after the sample was taken. This limits its age regardless of what the node reports.
        let sample = self.sizes.iter().rfind(|(size, _)| *size < report.first_seq - 1);
        let earliest = sample.map_or(0, |(_, seen)| seen.saturating_sub(MONITOR_LAG_MAX_MS));
        let local_age = now.saturating_sub(at.max(earliest)) + MONITOR_CLOCK_SKEW_MAX_MS;
        pruned_at.saturating_sub(at).min(local_age) < kept_ms
    }

    fn kept_ms(&self) -> Option<Millis> {
        self.seconds.map(|seconds| seconds.saturating_mul(1_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Millis = 86_400_000;
    const MONTH: Retention = Retention::Seconds(30 * 86_400);

    #[test]
    fn early_pruning_is_detected_even_if_the_node_lies_about_time() {
        let mut pinned = PinnedRetention::new(MONTH, 1);
        pinned.observe(10, 100 * DAY);
        for (case, last, days, today, is_early) in [
            ("on time", 10, Some((80, 110)), 110, false),
            ("a day early, and noticed late", 10, Some((80, 109)), 200, true),
            ("the node's clock is ahead", 10, Some((90, 120)), 110, true),
            ("the event did not exist on day 100", 11, Some((80, 110)), 110, true),
            ("no audit.pruned", 10, None, 200, true),
        ] {
            let last_pruned = days.map(|(at, pruned_at)| (at * DAY, pruned_at * DAY));
            let report = Retained { retention: MONTH, first_seq: last + 1, last_pruned };
            assert_eq!(pinned.violation(&report, today * DAY).is_some(), is_early, "{case}");
        }
    }
}
