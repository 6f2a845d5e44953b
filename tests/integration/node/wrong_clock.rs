//! A real node process restarts with a wrong clock: it reports the skew, rejects writes, and
//! revives no expired token.
//!
//! The test cannot change the system clock, so it shifts the node's stored clock record, which
//! produces the same skew.

use std::{fs, path::Path};

use reqwest::Method;
use serde_json::json;

use crate::testkit::{
    harness::{Caller, text, until_true},
    process::{Node, operate},
};

const HOUR_MS: i64 = 3_600_000;
/// The offsets of two millisecond timestamps in the clock record: wall-clock time and cluster time.
const BELIEVED_AT: usize = 25;
const TIME_AT: usize = 33;

/// Shifts the timestamps in the clock record in `data_dir` by `by_ms`.
fn shift_clock_record(data_dir: &Path, by_ms: i64) {
    let path = data_dir.join("clock");
    let mut record = fs::read(&path).expect("a record of the clock");
    let checksum_at = record.len() - 4;
    for at in [BELIEVED_AT, TIME_AT] {
        let ms = u64::from_le_bytes(record[at..at + 8].try_into().expect("eight bytes"));
        assert!(ms > 0, "the record must contain a time");
        record[at..at + 8].copy_from_slice(&ms.saturating_add_signed(by_ms).to_le_bytes());
    }
    let checksum = crc32fast::hash(&record[..checksum_at]);
    record[checksum_at..].copy_from_slice(&checksum.to_le_bytes());
    fs::write(&path, record).expect("writes");
}

async fn until_clock_jumped(api: &Caller) {
    until_true("the reason clock_jumped", async || {
        let response = api.try_send(Method::GET, "/readyz", None, &[]).await;
        response.is_ok_and(|response| response.json()["reason"] == "clock_jumped")
    })
    .await;
}

async fn confirm_clock(node: Node, operator: &str) -> Node {
    let confirmed = operate(&node.caller(operator), &["cluster", "confirm-clock", "--yes"]).await;
    assert!(confirmed.status.success(), "{}", String::from_utf8_lossy(&confirmed.stderr));
    node.ready().await
}

/// The node's lease briefly still carries the old cluster time.
#[tokio::test(flavor = "multi_thread")]
async fn tokens_can_be_issued_immediately_after_confirming_a_corrected_clock() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let mut node = Node::dev(&data_dir, &[]).ready().await;
    let (key, operator) = (node.shown_key("rai_pk_live_"), node.shown_key("rai_op_"));
    node.stop();

    shift_clock_record(&data_dir, -8_000);
    let node = Node::dev(&data_dir, &[]);
    let api = node.caller(&key);
    until_clock_jumped(&api).await;
    let mut node = confirm_clock(node, &operator).await;
    let agent = api.agent("a").await;
    let (token, _) = api.token(&agent, &["db.read"]).await;
    assert_eq!(api.verdict(&token).await, "valid");
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_restarted_with_a_wrong_clock_reports_it_and_revives_no_token() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let mut node = Node::dev(&data_dir, &[]).ready().await;
    let (key, operator) = (node.shown_key("rai_pk_live_"), node.shown_key("rai_op_"));
    let api = node.api();
    let (token, _) = api.token(&api.agent("a").await, &["db.read"]).await;
    node.stop();

    shift_clock_record(&data_dir, HOUR_MS);
    let node = Node::dev(&data_dir, &[]);
    let api = node.caller(&key);
    until_clock_jumped(&api).await;
    // The node may not have a leader yet.
    until_true("a 503 because of the clock", async || {
        let rejected =
            api.post("/v1/agents", &json!({"name": "b", "owner": "o"})).await.expect(503);
        text(&rejected, "detail").contains("clock")
    })
    .await;
    // It can report its clock before it has a lease, without which it verifies nothing.
    until_true("a lease", async || {
        api.with_key(None).post("/v1/tokens/verify", &json!({"token": token})).await.status != 503
    })
    .await;
    // The token had expired in cluster time, and the new wall clock does not change that.
    assert_eq!(api.verdict(&token).await, "expired");

    let mut node = confirm_clock(node, &operator).await;
    let ready = api.get("/readyz").await.expect(200);
    assert_eq!(ready["warnings"][0]["code"], "time_stands", "{ready}");
    api.agent("b").await;
    assert_eq!(api.verdict(&token).await, "expired", "the confirmation must not revive the token");
    let event = api.with_key(Some(&operator)).newest("cluster.clock_confirmed").await;
    assert_eq!(event["data"]["node_id"], 1);
    assert_eq!(event["actor"]["type"], "operator_key");
    node.stop();
}
