//! The binary's behavior on systems other than Linux. On Linux, `AUTHRAI_TEST_PORTABLE` selects the
//! same code paths. On macOS, these are the only node tests that `scripts/test` runs.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::testkit::{
    clock::{Clock, HOUR},
    process::{Node, after, authrai, output_of, run_to_end},
};

fn portable(arguments: &[&str], folder: &Path) -> Command {
    let mut command = authrai(arguments);
    command.env("AUTHRAI_TEST_PORTABLE", "1").arg("--data-dir").arg(folder);
    command
}

/// Starts a development node with the open-file limit of a macOS terminal.
async fn dev(folder: &Path) -> Node {
    Node::spawn(after("ulimit -Sn 256", &portable(&["dev"], folder))).ready().await
}

#[tokio::test]
async fn a_development_node_expires_tokens_and_keeps_a_revocation_across_a_crash() {
    let Some(clock) = Clock::own() else { return };
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = dev(folder.path()).await;
    let mut api = node.api();
    let agent = api.agent("crawler").await;
    let (live, _) = api.token(&agent, &["db.read"]).await;
    let (revoked, id) = api.token(&agent, &["db.read"]).await;
    api.post("/v1/tokens/revoke", &json!({"token_id": id})).await.expect(200);
    node.kill();

    let mut node = dev(folder.path()).await;
    api.url = node.url();
    assert_eq!(api.verdict(&live).await, "valid");
    assert_eq!(api.verdict(&revoked).await, "revoked");
    clock.advance(HOUR);
    assert_eq!(api.verdict(&live).await, "expired");

    let mut list = authrai(&["agent", "list"]);
    list.env("AUTHRAI_URL", node.url()).env("AUTHRAI_KEY", api.key.as_deref().expect("a key"));
    let listed = output_of(list).await;
    assert!(String::from_utf8_lossy(&listed.stdout).contains(&agent), "{listed:?}");
    node.stop();
}

#[tokio::test]
async fn a_development_node_raises_its_limit_on_open_files_as_far_as_macos_allows() {
    let folder = tempfile::tempdir().expect("a folder");
    let node = dev(folder.path()).await;
    let status = node.operator().get("/v1/cluster").await.expect(200);
    let hard_limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).maximum;
    assert_eq!(status["node"]["open_files_max"], hard_limit.unwrap_or(u64::MAX).min(10_240));
}

#[test]
fn a_cluster_node_fails_with_the_fix_before_anything_is_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let peers = "dev --set peers.listen=127.0.0.1:7600 --set peers.ca_file=ca.pem \
                 --set peers.certificate_file=node.pem --set peers.key_file=node.key";
    for line in [
        "serve",
        "cluster init",
        "cluster join 1@127.0.0.1:7600",
        "cluster replace-operator-key",
        "backup restore authrai.backup",
        peers,
    ] {
        let arguments: Vec<_> = line.split_whitespace().collect();
        let output = run_to_end(&mut portable(&arguments, &data_dir));
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(78), "{line}: {said}");
        assert!(said.contains("needs Linux") && said.contains("`authrai dev`"), "{line}: {said}");
        assert!(!data_dir.exists(), "{line}");
    }
}

#[test]
fn a_script_that_needs_linux_fails_fast() {
    for line in ["bench", "chaos", "cluster", "cross", "fuzz", "test extended"] {
        let mut script = Command::new("bash");
        script.current_dir(env!("CARGO_MANIFEST_DIR")).env("OSTYPE", "darwin24");
        let output = run_to_end(script.args(format!("scripts/{line}").split(' ')));
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(69), "{line}: {said}");
        assert!(said.contains("Linux") || said.contains("Debian"), "{line}: {said}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_uses_no_huge_pages() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = authrai(&["dev", "--data-dir"]);
    command.arg(folder.path());
    let mut node = Node::spawn(command).ready().await;
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.id())).expect("a status");
    assert!(status.contains("THP_enabled:\t0"), "{status}");
    node.stop();
}
