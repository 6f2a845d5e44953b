//! Memory usage and completeness of a large export.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::json;

use crate::testkit::{
    harness::Caller,
    process::{Node, authrai},
};

/// How much the node's memory may grow during an export.
const GROWTH_MAX_BYTES: usize = 16 << 20;
/// The number of attempts, of which at least one must stay within the limit. Early ones also warm
/// the store's cache or overlap a snapshot, but an export buffered in memory would exceed the limit
/// every time.
const EXPORTS_MAX: usize = 5;
/// The number of events, of about 10 KB each.
const EVENTS: usize = 4_000;

#[tier::nightly]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_needs_far_less_memory_than_its_size_and_its_events_survive_a_kill() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = authrai(&["dev"]);
    // Make the allocator release memory immediately, so that one export cannot reuse another's.
    command.arg("--data-dir").arg(folder.path()).env("MIMALLOC_PURGE_DELAY", "0");
    let mut node = Node::spawn(command).ready().await;
    let caller = node.api();
    fill(&caller).await;
    for format in ["json", "csv"] {
        let mut growths = Vec::new();
        while growths.last().is_none_or(|grown| *grown >= GROWTH_MAX_BYTES) {
            assert!(growths.len() < EXPORTS_MAX, "{format}: the node grew by {growths:?} bytes");
            let before = node.resident_kib();
            let (bytes, peak) = drain(&node, &caller, format).await;
            assert!(bytes > 2 * GROWTH_MAX_BYTES, "an export of {bytes} bytes proves nothing");
            growths.push(peak.saturating_sub(before) as usize * 1024);
        }
    }
    node.kill();
    let node = Node::dev(folder.path(), &[]).ready().await;
    let caller = Caller { url: node.url(), ..caller };
    let verified = caller.get("/v1/audit/verify").await.expect(200);
    assert_eq!(verified["ok"], true);
    assert!(verified["length"].as_u64() >= Some(EVENTS as u64), "{verified}");
}

/// Generates [`EVENTS`] large events.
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

/// Reads a whole export. Returns its size and the node's peak memory.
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
