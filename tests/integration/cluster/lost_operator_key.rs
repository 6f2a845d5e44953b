//! Replacing a lost operator key, given access to a node's data directory.

use std::path::Path;
use std::process::Output;

use crate::testkit::{
    cluster::{Script, caller, has_ended, signal},
    harness::{text, until_true},
    process::{Node, authrai, output_of, word_in},
};

async fn replace(node: &[&str]) -> Output {
    output_of(authrai(&[&["cluster", "replace-operator-key", "--yes"][..], node].concat())).await
}

#[track_caller]
fn error_of(output: &Output) -> String {
    assert!(!output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[track_caller]
fn new_key(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    word_in(&String::from_utf8_lossy(&output.stdout), "rai_op_")
}

fn directory(folder: &Path) -> [&str; 2] {
    ["--data-dir", folder.to_str().expect("UTF-8")]
}

#[tier::extended]
#[tokio::test]
async fn only_a_person_with_the_data_directory_can_replace_a_lost_operator_key() {
    let folder = tempfile::tempdir().expect("a folder");
    let other = tempfile::tempdir().expect("a folder");
    let empty = error_of(&replace(&directory(other.path())).await);
    assert!(empty.contains("holds no node"), "{empty}");

    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let lost = node.operator();
    let running = error_of(&replace(&directory(folder.path())).await);
    assert!(running.contains("in use by another process"), "{running}");
    node.stop();
    let key = new_key(&replace(&directory(folder.path())).await);

    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let operator = node.caller(&key);
    operator.with_key(lost.key.as_deref()).get("/v1/cluster").await.expect(401);
    operator.get("/v1/cluster").await.expect(200);
    for event in ["operator_key.deleted", "operator_key.created"] {
        assert_eq!(operator.newest(event).await["actor"]["type"], "setup", "{event}");
    }

    // With several keys, the command does not guess.
    let body = serde_json::json!({"name": "backups"});
    let second = operator.post("/v1/cluster/operator-keys", &body).await.expect(201);
    node.stop();
    let ambiguous = error_of(&replace(&directory(folder.path())).await);
    let id = text(&second, "id");
    assert!(ambiguous.contains(&format!("--lost {id}  backups")), "{ambiguous}");
    let [flag, dir] = directory(folder.path());
    let third = new_key(&replace(&[flag, dir, "--lost", &id]).await);
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    for (key, status) in [(key, 200), (text(&second, "key"), 401), (third, 200)] {
        node.caller(&key).get("/v1/cluster").await.expect(status);
    }
    node.stop();
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn every_node_of_a_cluster_accepts_only_the_replacement_of_a_lost_operator_key() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    signal(&info, 1, "-TERM");
    until_true("the end of the node", async || has_ended(&info, 1)).await;
    let config = dir.path().join("node-2.toml");
    let key = new_key(&replace(&["--config", config.to_str().expect("UTF-8")]).await);
    for node in [0, 2] {
        let lost = caller(&info, node, "operator_key");
        lost.get("/v1/cluster").await.expect(401);
        lost.with_key(Some(&key)).get("/v1/cluster").await.expect(200);
    }
}
