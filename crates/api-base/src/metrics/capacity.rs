//! Metrics for the cluster's capacity.

use authrai_core::{State, capacity::ShareOwner};
use authrai_node::host::CAPACITY_REJECTIONS_METRIC;
use authrai_sys::clock;
use metrics::{counter, describe_counter, describe_gauge, gauge};

const LIMIT: &str = "authrai_capacity_bytes";
const USED: &str = "authrai_capacity_used_bytes";

#[cfg(test)]
pub(super) const ALL: [&str; 3] = [LIMIT, USED, CAPACITY_REJECTIONS_METRIC];

pub(super) fn describe() {
    describe_gauge!(LIMIT, "The cluster's capacity, by kind: memory or disk_per_day.");
    describe_gauge!(USED, "The estimated use of that capacity.");
    describe_counter!(
        CAPACITY_REJECTIONS_METRIC,
        "Writes that did not fit, by whose limit it was."
    );
}

pub(super) fn measure(state: &State) {
    let disk_used = state.usage.disk_bytes_today(clock::now_ms());
    for (kind, used, limit) in [
        ("memory", state.memory_used(), Some(state.capacity.memory_bytes())),
        ("disk_per_day", disk_used, state.disk_capacity_per_day()),
    ] {
        gauge!(USED, "kind" => kind).set(used as f64);
        gauge!(LIMIT, "kind" => kind).set(limit.map_or(f64::INFINITY, |bytes| bytes as f64));
    }

    for owner in ShareOwner::ALL {
        counter!(CAPACITY_REJECTIONS_METRIC, "limit" => owner.as_str()).increment(0);
    }
}
