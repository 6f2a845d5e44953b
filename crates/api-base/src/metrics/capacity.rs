//! Metrics for the cluster's capacity and other limits.

use std::collections::BTreeMap;

use authrai_core::capacity::{LimitUsage, ShareOwner};
use authrai_node::host::CAPACITY_REJECTIONS_METRIC;
use authrai_sys::clock;
use metrics::{counter, describe_counter, describe_gauge, gauge};

use crate::app::App;

const LIMIT_USED: &str = "authrai_limit_used_ratio";

#[cfg(test)]
pub(super) const ALL: [&str; 2] = [LIMIT_USED, CAPACITY_REJECTIONS_METRIC];

pub(super) fn describe() {
    describe_gauge!(LIMIT_USED, "The highest fraction of each limit that anyone uses.");
    describe_counter!(
        CAPACITY_REJECTIONS_METRIC,
        "Writes that did not fit, by whose limit it was."
    );
}

/// Returns the highest usage of each limit, by name. Empty if the node is shutting down.
pub async fn fullest_limits(app: &App) -> BTreeMap<&'static str, LimitUsage> {
    let state = app.views.without_lease().state.clone();
    let measure = move || state.fullest_limits(clock::now_ms());
    tokio::task::spawn_blocking(measure).await.unwrap_or_default()
}

pub(super) async fn measure(app: &App) {
    for (limit, usage) in fullest_limits(app).await {
        gauge!(LIMIT_USED, "limit" => limit).set(usage.percent as f64 / 100.0);
    }
    for owner in ShareOwner::ALL {
        counter!(CAPACITY_REJECTIONS_METRIC, "limit" => owner.as_str()).increment(0);
    }
}
