//! Tests the monitor against an operator who erases history by shortening the retention.

use std::fs;

use serde_json::json;

use super::Tenant;
use crate::{
    cluster::backup_pruned::first_seq,
    testkit::{
        clock::{Clock, HOUR},
        harness::{TestNode, until_true},
    },
};

const DATA: i32 = 65;

/// Returns a node with this retention, whose log ends with an event that the monitor has copied.
async fn watched(retention: &str) -> (TestNode, Tenant) {
    let node = TestNode::start_with(&[("audit.retention", retention)]).await;
    let tenant = Tenant::of(&node.api);
    node.api.agent("evidence").await;
    let printed = tenant.monitor(&node.api.url, &["--copy", "copy"], 0).await;
    assert!(printed.contains(&format!("Pinned the retention: {retention}")), "{printed}");
    (node, tenant)
}

async fn erase_and_return_to(clock: Clock, node: &TestNode, retention: &str) {
    clock.advance(2 * HOUR);
    node.update_settings(json!({"audit_retention": "1h"})).await;
    until_true("the pruning", async || first_seq(&node.api).await > 2).await;
    node.update_settings(json!({"audit_retention": retention})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn early_pruning_fails_until_it_is_accepted_and_the_copy_keeps_the_events() {
    let Some(clock) = Clock::own() else { return };
    for retention in ["30d", "forever"] {
        let (node, tenant) = watched(retention).await;
        let url = &node.api.url;
        erase_and_return_to(clock, &node, retention).await;
        for flags in [&["--events"][..], &["--copy", "copy"], &[]] {
            let printed = tenant.monitor(url, flags, 1).await;
            assert!(
                printed.contains("RETENTION") && printed.contains("events 1 to 2"),
                "{printed}"
            );
        }
        let copy = tenant.verified_copy(url, "copy").await;
        assert!(copy.contains("evidence") && copy.contains("audit.pruned"), "{copy}");

        let alarmed = fs::read(tenant.path("state")).expect("a state file");
        tenant.monitor(url, &["--retention", "1h"], 0).await;
        fs::write(tenant.path("state"), alarmed).expect("written");
        tenant.monitor(url, &["--accept-retention"], 0).await;
        tenant.monitor(url, &["--events"], 0).await;

        tenant.monitor(url, &["--copy", "elsewhere"], DATA).await;
        fs::remove_file(tenant.path("state")).expect("removed");
        tenant.monitor(url, &["--copy", "copy"], DATA).await;
        Tenant::of(&node.api).monitor(url, &["--retention", retention], 1).await;
        tenant.monitor(url, &["--copy", "late"], 0).await;
        assert!(copy.ends_with(&tenant.verified_copy(url, "late").await));
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shorter_retention_fails_before_any_event_is_lost() {
    let (node, tenant) = watched("30d").await;
    for (retention, code) in [("29d", 1), ("90d", 0), ("30d", 1)] {
        node.update_settings(json!({"audit_retention": retention})).await;
        tenant.monitor(&node.api.url, &[], code).await;
    }
    tenant.monitor(&node.api.url, &["--retention", "31d", "--accept-retention"], 1).await;
    tenant.monitor(&node.api.url, &["--retention", "30d"], 0).await;
    node.stop().await;
}
