//! Runs the commands in `docs/` against nodes started as documented.
//!
//! `sh` blocks need one node, and `bash` blocks the cluster of `scripts/cluster`.

mod commands;
mod lint;
mod rules;

use std::{
    path::Path,
    process::{Child, Command},
    time::Duration,
};

pub use self::commands::{blocks, fences, follow, read, script, steps};

use crate::testkit::{
    cluster::Script,
    harness::{TestNode, free_address, until},
    process::{Node, bash, run_to_end},
};

/// Starts `authrai dev` with `flags`, pastes its `export` line, and runs the page's commands.
/// Returns the node's output, rewritten to use the documented address.
pub async fn follow_with_dev(path: &str, flags: &[&str]) -> String {
    let page = read(path);
    let start = ["dev"].iter().chain(flags).copied().collect::<Vec<_>>().join(" ");
    let says_how = ["authrai ", "scripts/"].iter().any(|it| page.contains(&format!("{it}{start}")));
    assert!(says_how, "{path} must say how to start its node");
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(&folder.path().join(".authrai"), flags).ready().await;
    let welcome = node.printed();
    let export = welcome.lines().find(|line| line.trim().starts_with("export "));
    let page = page.replace(SHOWN_ADDRESS, node.address());
    let mut steps = steps(&page, "sh");
    assert!(!steps.is_empty(), "{path} must contain its commands");
    steps.insert(0, (export.expect("an export line").to_owned(), ""));
    follow(&steps, folder.path(), &[]);
    node.stop();
    welcome.replace(node.address(), SHOWN_ADDRESS)
}

/// The address of `authrai dev`.
const SHOWN_ADDRESS: &str = "127.0.0.1:8080";
/// The addresses of `scripts/cluster`, without the last digit.
const SHOWN_PORTS: &str = "127.0.0.1:818";

#[tier::extended]
#[test]
fn the_commands_that_kill_a_leader_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join(".authrai-cluster");
    let script = Script::new(&data_dir);
    let page = read("docs/cluster.md")
        .replace(SHOWN_PORTS, script.address(0).strip_suffix('0').expect("ten ports"))
        .replace("\nscripts/cluster", &format!("\n{}", script.command()));
    follow(&steps(&page, "bash"), folder.path(), &Script::environment());
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_beginners_print_the_documented_output() {
    follow_with_dev("docs/getting-started.md", &[]).await;
    follow_with_dev("docs/command-line.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_the_http_api_print_the_documented_output() {
    let welcome = follow_with_dev("docs/http-api.md", &[]).await;
    let page = read("docs/http-api.md");
    assert!(commands::shows(blocks(&page, "console")[0].1, &welcome), "{welcome}");
    follow_with_dev("docs/idempotency.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_plans_and_audits_print_the_documented_output() {
    follow_with_dev("docs/limits.md", &["--plan", "free"]).await;
    follow_with_dev("docs/audit.md", &[]).await;
    follow_with_dev("docs/audit-events.md", &[]).await;
    follow_with_dev("docs/stats.md", &[]).await;
    follow_with_dev("docs/denials.md", &[]).await;
    follow_with_dev("docs/audit-monitor.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_a_siem_print_the_documented_output() {
    follow_with_dev("docs/audit-siem.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_policies_print_the_documented_output() {
    follow_with_dev("docs/policies.md", &[]).await;
    follow_with_dev("docs/approve-one-action.md", &[]).await;
    follow_with_dev("docs/budgets.md", &[]).await;
    follow_with_dev("docs/activity.md", &[]).await;
    follow_with_dev("docs/replay.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_delegation_print_the_documented_output() {
    follow_with_dev("docs/delegation.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_somebody_who_leaves_print_the_documented_output() {
    follow_with_dev("docs/offboarding.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_fleets_print_the_documented_output() {
    follow_with_dev("docs/fleet.md", &[]).await;
}

/// The page's DNS server, which stops when dropped.
struct Python(Child);

impl Drop for Python {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Python {
    async fn start(folder: &Path, port: u16) -> Self {
        let page = read("docs/domains.md");
        let (script, _) = blocks(&page, "python")[0];
        std::fs::write(folder.join("txt.py"), script).expect("written");
        let arguments = ["txt.py", &port.to_string(), "zone.txt"];
        let child = Command::new("python3").args(arguments).current_dir(folder).spawn();
        let server = Self(child.expect("python3"));
        let client = tokio::net::UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        client.connect(("127.0.0.1", port)).await.expect("connected");
        // A query for the root name: an empty name, then type and class.
        let question = b"\0\0\x01\0\0\x01\0\0\0\0\0\0\0\0\x10\0\x01";
        until("the DNS server of the page", || async {
            let _ = client.send(question).await;
            let mut buffer = [0; 512];
            let response = client.recv(&mut buffer);
            tokio::time::timeout(Duration::from_millis(50), response).await.ok()?.ok()
        })
        .await;
        server
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn the_commands_on_domains_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let port = free_address().port();
    let _server = Python::start(folder.path(), port).await;
    let servers = format!("127.0.0.1:{port}");
    let node = TestNode::start_with(&[("dns.servers", &servers)]).await;
    let key = node.api.key.clone().expect("a key");
    let environment = [("AUTHRAI_URL", node.api.url.clone()), ("AUTHRAI_KEY", key)];
    follow(&steps(&read("docs/domains.md"), "sh"), folder.path(), &environment);
    node.stop().await;
}

/// Runs a page that needs no node. Returns its folder.
fn follow_offline(path: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    follow(&steps(&read(path), "sh"), folder.path(), &[]);
    folder
}

#[test]
fn the_template_against_prompt_injection_passes_its_tests() {
    follow_offline("docs/prompt-injection.md");
}

#[test]
fn the_documented_check_job_fails_on_a_misspelled_tool_and_on_a_warning() {
    let folder = follow_offline("docs/test-policies.md");
    let page = read("docs/test-policies.md");
    let (workflow, _) = blocks(&page, "yaml")[0];
    let (_, job) = workflow.split_once("- run: ").expect("a command");

    for (tools, passes) in [("refund", true), ("refnud", false), ("refund, 'wipe_*'", false)] {
        let rule = format!("{{effect: deny, resources: [Store], tools: [{tools}], groups: [a]}}");
        let policy = format!("policies: [{{name: Freeze, rules: [{rule}]}}]");
        std::fs::write(folder.path().join("authrai/freeze.yaml"), policy).expect("written");

        let output = run_to_end(bash(job).current_dir(folder.path()));
        assert_eq!(output.status.success(), passes, "{tools}: {output:?}");
    }
}
