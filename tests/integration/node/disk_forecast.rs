//! The disk usage forecast, in the node status and in `authrai doctor`.

use serde_json::Value;

use crate::testkit::{
    harness::{TestNode, until},
    process::operate,
};

/// Generates events, restarts the node with `retention`, and returns its forecast, its free bytes
/// and the `doctor` report.
async fn forecast_with(retention: &str) -> (Value, f64, String) {
    let node = TestNode::start_with(&[("audit.retention", retention)]).await;
    for _ in 0..20 {
        node.api.agent("a").await;
    }
    let node = node.restart_with(&[("audit.retention", retention)]).await;
    let status = until("a forecast with these events", || async {
        let status = node.operator.get("/v1/cluster").await.expect(200)["node"].take();
        // The events span a few minutes at most, but count as a whole day's worth.
        (status["disk_forecast"]["bytes_per_day"].as_u64() > Some(20 * 150 * 300)).then_some(status)
    })
    .await;
    let report = String::from_utf8(operate(&node.operator, &["doctor"]).await.stdout);
    let free = status["disk_free_bytes"].as_f64().expect("a number");
    (status["disk_forecast"].clone(), free, report.expect("text"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_node_forecasts_a_full_disk_unless_retention_prevents_it() {
    let (endless, bounded) = tokio::join!(forecast_with("forever"), forecast_with("1h"));
    let (forecast, free, report) = endless;
    let [rate, seconds] =
        ["bytes_per_day", "full_in_seconds"].map(|name| forecast[name].as_f64().expect("a number"));
    assert!((seconds / 86_400.0 * rate / free - 1.0).abs() < 0.01, "{forecast} with {free} bytes");
    assert!(report.contains("the disk will be full in"), "{report}");
    let (forecast, _, report) = bounded;
    assert_eq!(forecast["full_in_seconds"], Value::Null);
    assert!(report.contains("the audit log will level off"), "{report}");
}
