//! Backing up and restoring a pruned audit log, with and without the key file.

use std::{fs, path::Path};

use authrai_core::audit::tree;
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::{
    cluster::backup::{ended, run},
    testkit::{
        clock::{Clock, HOUR, MINUTE},
        harness::{Caller, TestNode, assert_fields, text, until_true},
        process::{Node, authrai, word_in},
    },
};

const CONFIG: i32 = 78;

async fn log_keys(api: &Caller) -> Vec<VerifierKey> {
    let keys = api.get("/.well-known/audit-keys").await.text;
    keys.lines().map(|line| line.parse().expect("a verifier key")).collect()
}

/// Returns the latest checkpoint, which must be signed by one of `keys`.
async fn checkpoint(api: &Caller, keys: &[VerifierKey]) -> Checkpoint {
    let note = api.get("/v1/audit/checkpoint").await.text;
    Checkpoint::open(&note, keys).unwrap_or_else(|error| panic!("{error}: {note}"))
}

pub async fn first_seq(api: &Caller) -> u64 {
    api.get("/v1/audit").await.expect(200)["first_seq"].as_u64().expect("a number")
}

/// Asserts that every event from `first` onward has a receipt signed by one of `keys`.
async fn assert_receipts(api: &Caller, first: u64, keys: &[VerifierKey]) {
    for seq in first..=checkpoint(api, keys).await.size {
        let receipt = api.get(&format!("/v1/audit/proof?seq={seq}")).await.text;
        let receipt: Receipt = receipt.parse().unwrap_or_else(|_| panic!("{receipt}"));
        let signed = Checkpoint::open(&receipt.checkpoint, keys).expect("a checkpoint");
        let event: Value = serde_json::from_slice(&receipt.extra).expect("an event");
        let hash = hex::decode(text(&event, "hash")).expect("hex").try_into().expect("a hash");
        let leaf = tree::leaf(&hash);
        assert!(tree::proves_inclusion(leaf, seq - 1, signed.size, &receipt.path, &signed.root));
    }
}

/// Returns a node that has pruned the start of its chains and retains the next 35 events.
async fn pruned_node(clock: Clock) -> TestNode {
    let node = TestNode::start_with(&[("audit.retention", "1h")]).await;
    for _ in 0..20 {
        node.api.agent("pruned").await;
    }
    clock.advance(2 * HOUR);
    clock.run_until(MINUTE, "the pruning", async || first_seq(&node.api).await > 20).await;
    node.update_settings(serde_json::json!({"audit_retention": "forever"})).await;
    let node = node.restart().await;
    for _ in 0..35 {
        node.api.agent("kept").await;
    }
    node
}

/// Restores `backup` into `data_dir`. Returns the node, and a client with the same key as `api`.
pub async fn restored(backup: &str, data_dir: &str, more: &[&str], api: &Caller) -> (Node, Caller) {
    let restore = [&["backup", "restore", backup, "--data-dir", data_dir], more].concat();
    let operator_key = word_in(&ended(&run(&restore, ""), 0), "rai_op_");
    let serve = ["serve", "--data-dir", data_dir, "--set", "metrics.listen=127.0.0.1:0"];
    let node = Node::spawn(authrai(&serve)).ready().await;
    ended(&run(&["backup", "lift", "--all", "--url", &node.url()], &operator_key), 0);
    let api = Caller { url: node.url(), ..api.clone() };
    (node, api)
}

pub fn copy_key_file(from: &Path, data_dir: &str) {
    fs::create_dir(data_dir).expect("made");
    fs::copy(from.join("data/secrets.key"), format!("{data_dir}/secrets.key")).expect("copied");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pruned_log_is_restored_with_its_tree_and_its_key_under_a_new_origin() {
    let Some(clock) = Clock::own() else { return };
    let node = pruned_node(clock).await;
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| format!("{}/{name}", folder.path().display());
    let (api, keys) = (node.api.clone(), log_keys(&node.api).await);
    let (first, before) = (first_seq(&api).await, checkpoint(&api, &keys).await);
    let create = ["backup", "create", &path("running"), "--url", &api.url];
    let printed = ended(&run(&create, node.operator.key.as_deref().expect("a key")), 0);
    let expanded: u64 = word_in(printed.split("compressed from ").nth(1).expect("a size"), "")
        .parse()
        .expect("a number");
    assert!(expanded > 2 * fs::metadata(path("running")).expect("a file").len(), "{printed}");
    for data_dir in ["running.new", "stopped.new"] {
        copy_key_file(node.folder(), &path(data_dir));
    }
    let stopped = node.stop_and_keep_folder().await;
    let data_dir = format!("{}/data", stopped.path().display());

    let org = before.origin.split('/').nth(1).expect("an organization");
    let export = ["audit", "export", &path("log.json"), "--organization-id", org];
    let printed = ended(&run(&[&export[..], &["--data-dir", &data_dir]].concat(), ""), 0);
    assert!(printed.contains(&format!("after the {} that were pruned", first - 1)), "{printed}");
    let check = printed.lines().find_map(|line| line.split_once("To verify: authrai "));
    ended(&run(&check.expect("a command").1.split(' ').collect::<Vec<_>>(), ""), 0);
    ended(&run(&["backup", "create", &path("stopped"), "--data-dir", &data_dir], ""), 0);

    for backup in ["running", "stopped"].map(path) {
        let (_node, api) = restored(&backup, &format!("{backup}.new"), &[], &api).await;
        assert_eq!((first_seq(&api).await, &log_keys(&api).await), (first, &keys));
        assert_ne!(checkpoint(&api, &keys).await.origin, before.origin);
        let root = STANDARD.encode(before.root);
        let from = json!({"origin": before.origin, "size": before.size, "root": root});
        assert_fields(&api.newest("cluster.restored").await["data"], from);
        assert_receipts(&api, first, &keys).await;
        let pruned = api.get(&format!("/v1/audit/proof?seq={}", first - 1)).await;
        pruned.expect_problem(410, "audit_pruned");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_without_the_key_file_needs_consent_and_registers_a_new_log_key() {
    let (node, other) = tokio::join!(TestNode::start(), TestNode::start());
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| format!("{}/{name}", folder.path().display());
    until_true("the log key", async || log_keys(&node.api).await.len() == 1).await;
    let (backup, old) = (path("backup"), log_keys(&node.api).await);
    let create = ["backup", "create", &backup, "--url", &node.api.url];
    ended(&run(&create, node.operator.key.as_deref().expect("a key")), 0);

    copy_key_file(other.folder(), &path("wrong"));
    let rejected = run(&["backup", "restore", &backup, "--data-dir", &path("wrong")], "");
    assert!(ended(&rejected, CONFIG).contains("--key-file-lost"));

    let (_node, api) = restored(&backup, &path("new"), &["--key-file-lost"], &node.api).await;
    until_true("a new log key", async || log_keys(&api).await.len() == 2).await;
    let keys = log_keys(&api).await;
    assert_eq!(keys[1..], old);
    assert_receipts(&api, 1, &keys[..1]).await;
}
