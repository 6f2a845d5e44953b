//! A cluster of real processes in which the leader's disk syncs hang.

use std::{fs, path::Path, process::Command};

use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller, leader, signal},
    harness::{Caller, until, until_true},
    process::operate,
};

/// Starts three nodes, with the first as leader. Its syncs hang while the file `hang` exists in
/// `dir`.
async fn start<'a>(dir: &Path, data: &'a Path) -> (Script<'a>, Value) {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/cluster/tests/it/inject/inject.c");
    let path = |name: &str| dir.join(name).display().to_string();
    let arguments = ["-shared", "-fPIC", "-o", &path("inject.so"), source, "-ldl"];
    assert!(Command::new("cc").args(arguments).status().expect("cc runs").success());
    let script = Script::new(data).with(&[
        ("LD_PRELOAD", &path("inject.so")),
        ("INJECT_DIR", &data.join("node-1").display().to_string()),
        ("INJECT_HANG", &path("hang")),
    ]);
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    until_true("the leadership of node 1", async || {
        operator.post("/v1/cluster/leader", &json!({"node_id": 1})).await.status == 200
    })
    .await;
    (script, info)
}

async fn reason(node: &Caller) -> Value {
    node.get("/readyz").await.json()["reason"].clone()
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_hangs_hands_over_and_the_others_stay_ready() {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join("data");
    let (_script, info) = start(dir.path(), &data).await;
    let nodes: Vec<_> = (0..3).map(|node| caller(&info, node, "api_key")).collect();
    let operator = caller(&info, 1, "operator_key");

    fs::write(dir.path().join("hang"), "").expect("written");
    nodes[1].agent("before").await;
    until_true("a new leader", async || {
        for node in &nodes[1..] {
            node.get("/readyz/verify").await.expect(200);
        }
        operator.get("/v1/cluster").await.json()["leader"].as_u64().is_some_and(|id| id != 1)
    })
    .await;
    for node in &nodes[1..] {
        node.agent("after").await;
        node.get("/readyz").await.expect(200);
    }
    let rejected = until("the end of the old leader's lease", || async {
        Some(nodes[0].get("/readyz/verify").await).filter(|response| response.status != 200)
    })
    .await;
    assert_eq!(rejected.expect_problem(503, "not_ready")["reason"], "disk_hangs");

    fs::remove_file(dir.path().join("hang")).expect("removed");
    until_true("the recovery of node 1", async || reason(&nodes[0]).await.is_null()).await;
    until_true("the round trips in the report of doctor", async || {
        let report = String::from_utf8(operate(&operator, &["cluster", "doctor"]).await.stdout)
            .expect("text");
        let line = report.lines().find(|line| line.starts_with("ok     round trips of node 1: "));
        line.is_some_and(|line| line.ends_with(" ms to node 3 (limit 200 ms)"))
    })
    .await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_vote_is_needed_keeps_granting_leases_while_its_disk_hangs() {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join("data");
    let (_script, info) = start(dir.path(), &data).await;
    let follower = caller(&info, 1, "api_key");
    signal(&info, 2, "-9");

    fs::write(dir.path().join("hang"), "").expect("written");
    let writer = follower.clone();
    let write = tokio::spawn(async move {
        writer.post("/v1/agents", &json!({"name": "a", "owner": "o"})).await.status
    });
    until_true("the end of a write, and the report of the leader's fault", async || {
        follower.get("/readyz/verify").await.expect(200);
        write.is_finished() && reason(&follower).await == "leader_rejects_writes"
    })
    .await;
    for (flags, succeeds) in [(&["--verify"][..], true), (&[], false)] {
        let health = operate(&follower, &[&["health"], flags].concat()).await;
        assert_eq!(health.status.success(), succeeds, "{flags:?}");
    }
    assert_eq!(leader(&caller(&info, 1, "operator_key")).await, Some(0));
    fs::remove_file(dir.path().join("hang")).expect("removed");
}
