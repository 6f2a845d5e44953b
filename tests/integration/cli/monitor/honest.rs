//! Tests the monitor and offline verification against real nodes that grow, rotate their key, prune
//! and are restored.

use std::{fs, process::Stdio};

use authrai_audit::{archive::Archive, offline::archived::ArchivedChain};
use authrai_core::{Head, audit::tree};
use authrai_tlog::Checkpoint;
use serde_json::{Value, json};

use super::{Tenant, UNREACHABLE};
use crate::{
    cluster::{
        backup::{ended, run},
        backup_pruned::{copy_key_file, first_seq, restored},
    },
    testkit::{
        clock::{Clock, HOUR},
        harness::{TestNode, text, until_true},
        process::{Node, operate},
    },
};

const DATA: i32 = 65;
const TRY_AGAIN: i32 = 75;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_monitor_follows_growth_a_new_key_and_a_restore_without_loss() {
    let node = TestNode::start().await;
    let (tenant, api) = (Tenant::of(&node.api), node.api.clone());
    until_true("the log key", async || api.get("/.well-known/audit-keys").await.status == 200)
        .await;
    let old_key = tenant.run(&["audit", "keys", "--url", &api.url], 0).await;
    let flags = ["--events", "--quiet", "--key", old_key.trim()];

    let mut command = tenant.command(&["audit", "monitor", "--url", &api.url, "--every", "1"]);
    command.args(["--state", "state"]).args(flags);
    let folder = tempfile::tempdir().expect("a folder");
    let mut running = Node::spawn_with_outputs(command, "", [Stdio::null(), Stdio::null()], folder);
    let state = || fs::read_to_string(tenant.path("state")).unwrap_or_default();
    until_true("the first round", async || !state().is_empty()).await;
    tenant.monitor(&api.url, &[], TRY_AGAIN).await;
    api.agent("a").await;
    ended(&operate(&node.operator, &["cluster", "rotate-log-key", "--yes"]).await, 0);
    let keys = api.get("/.well-known/audit-keys").await.text;
    let new_key = keys.lines().next().filter(|key| *key != old_key.trim()).expect("a new key");
    until_true("the new key", async || state().contains(new_key)).await;
    running.kill();

    api.agent("b").await;
    assert_eq!(tenant.monitor(&api.url, &flags, 0).await, "");
    let (backup, data_dir) = (tenant.path("backup"), tenant.path("restored"));
    let create = ["backup", "create", &backup, "--url", &api.url];
    ended(&run(&create, node.operator.key.as_deref().expect("a key")), 0);
    copy_key_file(node.folder(), &data_dir);
    let before_the_loss = state();
    api.agent("lost").await;
    tenant.monitor(&api.url, &flags, 0).await;
    node.stop().await;
    tenant.monitor(&api.url, &flags, UNREACHABLE).await;

    let (_node, api) = restored(&backup, &data_dir, &[], &api).await;
    let printed = tenant.monitor(&api.url, &flags, 1).await;
    assert!(printed.contains("events 4 to 4 were lost"), "{printed}");
    fs::write(tenant.path("state"), before_the_loss).expect("written");
    let printed = tenant.monitor(&api.url, &flags, 0).await;
    assert!(printed.contains("It has every event"), "{printed}");
    fs::write(tenant.path("state"), "").expect("written");
    tenant.monitor(&api.url, &flags, DATA).await;
}

/// Returns a node that has archived its live log as several objects in `archive`, pruned those
/// events, and retains later ones. The tenant's monitor has seen only the second event.
async fn pruned_node(clock: Clock, archive: &str) -> (TestNode, Tenant) {
    let node = TestNode::start().await;
    let tenant = Tenant::of(&node.api);
    node.api.agent("seen").await;
    tenant.monitor(&node.api.url, &["--events", "--copy", "copy"], 0).await;
    let url = format!("file://{archive}");
    node.update_settings(json!({"archive_url": url, "audit_retention": "1h"})).await;
    for _object in 0..3 {
        for _ in 0..3 {
            node.api.agent("pruned").await;
        }
        let end = node.api.get("/v1/audit/checkpoint").await.text;
        let end = Checkpoint::unverified(&end).expect("a checkpoint").size;
        clock.run_until(HOUR, "the pruning", async || first_seq(&node.api).await > end).await;
    }
    node.update_settings(json!({"archive_url": null, "audit_retention": "forever"})).await;
    let node = node.restart().await;
    node.api.agent("kept").await;
    (node, tenant)
}

/// Asserts that the archive yields a valid proof for every event and every pair of sizes.
async fn assert_all_proofs(chain: &ArchivedChain) {
    let mut heads = vec![Head::START];
    for seq in 1..=chain.end() {
        let mut head = heads[seq as usize - 1].clone();
        chain.advance(&mut head, seq, |_| {}).await.expect("an event");
        let receipt = chain.receipt(seq).await.expect("a receipt");
        let before = authrai_audit::offline::receipt::head_before(&receipt);
        assert_eq!(before.as_ref(), Ok(&heads[seq as usize - 1]));
        for older in &heads {
            let (proof, root) = chain.consistency(older.seq, seq).await.expect("a proof");
            assert_eq!(root, head.root());
            assert!(tree::proves_consistency((older.seq, &older.root()), (seq, &root), &proof));
        }
        heads.push(head);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pruned_events_are_proved_by_the_archive_or_not_at_all() {
    let Some(clock) = Clock::own() else { return };
    let store = tempfile::tempdir().expect("a folder");
    let archive = store.path().to_str().expect("a name");
    let (node, tenant) = pruned_node(clock, archive).await;
    let (url, pruned) = (node.api.url.as_str(), first_seq(&node.api).await - 1);
    let seen: Value = serde_json::from_slice(&fs::read(tenant.path("state")).unwrap()).unwrap();
    fs::write(tenant.path("seen"), text(&seen, "checkpoint")).expect("written");
    let (key, origin) = (text(&seen, "key"), text(&seen, "checkpoint"));
    let origin = origin.lines().next().expect("an origin");

    assert!(tenant.monitor(url, &[], 1).await.contains("--archive"));
    fs::write(tenant.path("state"), seen.to_string()).expect("written");
    let flags = ["--events", "--archive", archive, "--copy", "copy", "--accept-retention"];
    tenant.monitor(url, &flags, 0).await;
    assert_eq!(tenant.verified_copy(url, "copy").await.matches(r#""name":"pruned""#).count(), 9);
    fs::remove_file(tenant.path("state")).expect("removed");
    tenant.monitor(url, &["--events"], 0).await;

    for file in ["log.json", "log.jsonl"] {
        let printed = tenant.run(&["audit", "export", file, "--url", url], 0).await;
        let check: Vec<_> = printed.rsplit("authrai ").next().unwrap().split_whitespace().collect();
        assert!(tenant.run(&check, 0).await.contains(&format!("first: {}", pruned + 1)));
    }
    assert!(tenant.run(&["audit", "verify", "log.json"], 1).await.contains("--receipt"));

    let receipt = tenant.run(&["audit", "proof", "2", "--archive", archive, "--url", url], 0).await;
    fs::write(tenant.path("receipt"), receipt).expect("written");
    let pins = ["--key", &key, "--origin", origin];
    let check = [&["audit", "verify", "receipt"], &pins[..]].concat();
    assert!(tenant.run(&check, 0).await.contains(r#""name":"seen""#));
    let proof = [&["audit", "consistency", "2", "3", "--archive", archive], &pins[..]].concat();
    let proof: Value = serde_json::from_str(&tenant.run(&proof, 0).await).expect("JSON");
    assert_eq!((&proof["to"], proof["hashes"].as_array().map(Vec::len)), (&json!(3), Some(1)));

    let opened = Archive::open(&format!("file://{archive}")).expect("an archive");
    let keys = [key.parse().expect("a key")];
    let mut objects = opened.objects(origin).await.expect("objects");
    // The restart may have interrupted the upload of a later object.
    for late in objects.extract_if(.., |object| object.first > pruned) {
        for file in [late.lines_file(), late.proof_file()] {
            let _ = fs::remove_file(store.path().join(file));
        }
    }
    assert_all_proofs(&ArchivedChain::open(opened, origin, &keys).await.expect("a log")).await;

    let check = ["audit", "verify", archive, "--key", &key, "--checkpoint"];
    let (old, new) =
        ([&check[..], &["seen"]].concat(), [&check[..], &["log.json.checkpoint"]].concat());
    tenant.run(&old, 0).await;
    assert!(tenant.run(&new, 1).await.contains("The archive ends at"));
    let (missing, damaged) = (&objects[1], objects[2].lines_file());
    for file in [missing.lines_file(), missing.proof_file()] {
        fs::remove_file(store.path().join(file)).expect("removed");
    }
    fs::write(store.path().join(&damaged), "damaged").expect("written");
    let printed = tenant.run(&old, 1).await;
    let gap = format!("none contains events {} to {}", missing.first, missing.last);
    assert!(printed.contains(&gap) && printed.contains(&damaged), "{printed}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn verifying_a_csv_export_fails_and_names_a_command_that_works() {
    let node = TestNode::start().await;
    let tenant = Tenant::of(&node.api);
    let url = node.api.url.as_str();
    let has_log_key = async || node.api.get("/.well-known/audit-keys").await.status == 200;
    until_true("the log key", has_log_key).await;

    let printed = tenant.run(&["audit", "export", "log.csv", "--url", url], 0).await;
    assert!(!printed.contains("To verify"), "{printed}");

    let error = tenant.run(&["audit", "verify", "log.csv"], 1).await;
    assert!(error.contains("log.csv: CSV exports cannot be verified"), "{error}");

    let suggestion = error.split('`').nth(1).expect("a command");
    let export: Vec<_> = suggestion.split_whitespace().skip(1).chain(["--url", url]).collect();
    let printed = tenant.run(&export, 0).await;
    let verify: Vec<_> = printed.rsplit("authrai ").next().unwrap().split_whitespace().collect();
    assert!(tenant.run(&verify, 0).await.contains("audit.jsonl: intact"));
    node.stop().await;
}
