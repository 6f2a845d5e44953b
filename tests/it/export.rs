//! The memory and the completeness of a large export.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::json;

use crate::{harness::Caller, process::Node};

/// The largest growth of the node's memory during an export.
const GROWTH_MAX_BYTES: usize = 16 << 20;
/// The number of events, of about 10 KB each.
const EVENTS: usize = 4_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_needs_far_less_memory_than_its_size_and_its_events_survive_a_kill() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let caller = node.api();
    fill(&caller).await;
    // The first read of the events fills the store's cache, which has a limit of its own.
    assert_eq!(caller.get("/v1/audit/verify").await.expect(200)["ok"], true);
    for format in ["json", "csv"] {
        let before = node.resident_kib();
        let (bytes, peak) = drain(&node, &caller, format).await;
        let grown = peak.saturating_sub(before) as usize * 1024;
        println!("{format}: {bytes} bytes, for which the node grew by {grown} bytes");
        assert!(bytes > 2 * GROWTH_MAX_BYTES, "a {format} export of {bytes} bytes proves nothing");
        assert!(grown < GROWTH_MAX_BYTES, "{format}: the node grew by {grown} bytes");
    }
    node.kill();
    let node = Node::dev(folder.path(), &[]).ready().await;
    let caller = Caller { url: node.url(), ..caller };
    let verified = caller.get("/v1/audit/verify").await.expect(200);
    assert_eq!(verified["ok"], true);
    assert!(verified["length"].as_u64() >= Some(EVENTS as u64), "{verified}");
}

/// Causes [`EVENTS`] large events.
async fn fill(caller: &Caller) {
    let agent = format!("/v1/agents/{}", caller.agent("exporter").await);
    let agent = &agent;
    stream::iter(0..EVENTS)
        .for_each_concurrent(32, |n| async move {
            let metadata = (0..20).map(|key| (format!("k{key}"), format!("{n:0>500}").into()));
            let body = json!({"metadata": metadata.collect::<serde_json::Map<_, _>>()});
            caller.patch(agent, &body).await.expect(200);
        })
        .await;
}

/// Reads a whole export. Returns its size and the peak of the node's memory.
async fn drain(node: &Node, caller: &Caller, format: &str) -> (usize, u64) {
    let request = caller.request(Method::GET, &format!("/v1/audit/export?format={format}"));
    let request = request.timeout(Duration::from_secs(600));
    let mut body = request.send().await.expect("an export").bytes_stream();
    let (mut bytes, mut peak) = (0, node.resident_kib());
    while let Some(chunk) = body.next().await {
        bytes += chunk.expect("the whole export").len();
        peak = peak.max(node.resident_kib());
    }
    (bytes, peak)
}
