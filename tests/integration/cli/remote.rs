//! The CLI commands that call the API, run as separate processes against a real node.

use std::{
    path::Path,
    process::{Command, Output},
};

use serde_json::{Value, json};

use crate::{
    docs::pages::read,
    testkit::{
        harness::{TestNode, until},
        process::{authrai, output_of},
        receiver::Receiver,
    },
};

/// A logged-in user with a home directory.
pub struct User {
    home: tempfile::TempDir,
}

impl User {
    pub async fn log_in(url: &str, key: &str) -> Self {
        let user = Self { home: tempfile::tempdir().expect("a folder") };
        let file = user.path("key.txt");
        std::fs::write(&file, format!("{key}\n")).expect("written");
        let mut login = user.command(&["login", url]);
        login.stdin(std::fs::File::open(file).expect("a file"));
        let shown = output_of(login).await;
        assert_success(&shown);
        let shown = String::from_utf8_lossy(&shown.stdout);
        let has_issuer = shown.contains("export AUTHRAI_ISSUER=http");
        assert_eq!(has_issuer, key.starts_with("rai_pk_"), "{shown}");
        user
    }

    pub fn path(&self, name: &str) -> String {
        self.home.path().join(name).display().to_string()
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = authrai(arguments);
        command.env("HOME", self.home.path()).env_remove("XDG_CONFIG_HOME");
        command
    }

    pub async fn run(&self, arguments: &[&str]) -> Output {
        output_of(self.command(arguments)).await
    }

    /// Runs a command, asserts success, and returns its output.
    pub async fn get(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments).await;
        assert_success(&output);
        String::from_utf8(output.stdout).expect("UTF-8").trim().to_owned()
    }
}

#[track_caller]
fn assert_success(output: &Output) {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_issued_and_revoked_from_the_cli() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let contexts = Path::new(&user.path(".config/authrai/contexts.json")).to_owned();
    let mode = std::os::unix::fs::PermissionsExt::mode(
        &std::fs::metadata(contexts).expect("the contexts").permissions(),
    );
    assert_eq!(mode & 0o777, 0o600);

    user.get(&["agent", "create", "crawler", "--owner", "search", "--metadata", "team=a"]).await;
    let agent = user.get(&["agent", "list", "-q", "--metadata", "team=a"]).await;
    assert!(user.get(&["agent", "list"]).await.contains("crawler"));
    let token = user.get(&["token", "issue", &agent, "--scope", "db.read,files.*", "-q"]).await;
    let verdict = user.get(&["token", "verify", &token, "-o", "json"]).await;
    let verdict: Value = serde_json::from_str(&verdict).expect("JSON");
    assert_eq!(verdict["scope"], json!(["db.read", "files.*"]));
    user.get(&["agent", "revoke", &agent, "--yes"]).await;
    let rejected = user.run(&["token", "verify", &token]).await;
    assert_eq!(rejected.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&rejected.stderr).contains("agent_revoked"));

    let invalid = user.run(&["agent", "create", " ", "--owner", "x"]).await;
    assert_eq!(invalid.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&invalid.stderr).contains("\n  NAME: "));
    let export = user.path("audit.json");
    let said = user.get(&["audit", "export", &export]).await;
    let check = said.rsplit("authrai ").next().expect("the next command");
    assert_success(&user.run(&check.split_whitespace().collect::<Vec<_>>()).await);
    assert!(user.get(&["cluster", "doctor"]).await.contains("ok     node: ready"));
    let rules = json!([{"effect": "require_approval", "scopes": ["prod.*"]}]);
    node.api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await.expect(201);
    let agent = node.api.agent("deployer").await;
    let pending = user.run(&["token", "issue", &agent, "--scope", "prod.x", "-q"]).await;
    assert_eq!((pending.status.code(), pending.stdout.as_slice()), (Some(1), &b""[..]));
    assert!(String::from_utf8_lossy(&pending.stderr).contains("/approvals/apr_"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_commands_use_the_stored_key() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.operator.key.as_deref().expect("a key")).await;
    assert!(user.get(&["cluster", "status"]).await.contains("leader 1"));
    assert!(user.get(&["cluster", "status", "--context", "default"]).await.contains("leader 1"));
    assert_eq!(user.get(&["health", "--context", "default"]).await, "ready");
    assert!(user.get(&["cluster", "operator-keys"]).await.contains("rai_op_"));
    let organization = user.get(&["org", "create", "Acme", "-q"]).await;
    let log = user.get(&["audit", "checkpoint", "--organization-id", "Acme"]).await;
    assert!(log.contains(&organization), "{log}");
    user.get(&["org", "delete", &organization, "--yes"]).await;
    assert!(user.get(&["org", "get", &organization]).await.contains("deleted"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_file_is_applied_once_and_deletes_only_with_prune() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let rules = r#"[{"effect":"deny","scopes":["x"]}]"#;
    user.get(&["policy", "create", "by hand", "--rules", rules]).await;
    let file = user.path("policies.yaml");
    let write = |policies: &str| {
        std::fs::write(&file, format!("policies:{policies}\n")).expect("written");
    };
    write("\n  - name: slow\n    rules: [{effect: throttle, limit: 5, window_seconds: 60}]");
    assert_eq!(user.run(&["plan", "-f", &file]).await.status.code(), Some(1));
    assert!(user.get(&["apply", "-f", &file]).await.contains("+ policy slow"));
    assert!(user.get(&["plan", "-f", &file]).await.contains("matches the files"));
    // The policies that would be pruned must survive if the new one is rejected.
    write("\n  - name: renamed\n    rules: [{effect: deny, scope: [x]}]");
    for command in [&["plan", "--prune"][..], &["apply", "--prune", "--yes"]] {
        let rejected = user.run(&[command, &["-f", &file]].concat()).await;
        let said = String::from_utf8_lossy(&rejected.stderr);
        assert_eq!(rejected.status.code(), Some(65), "{said}");
        assert!(said.contains("policies.yaml:3: scope in rule 1"), "{said}");
    }
    write(&format!(" [{{name: by hand, rules: {rules}}}]"));
    assert_eq!(user.run(&["apply", "--prune", "-f", &file]).await.status.code(), Some(64));
    assert!(user.get(&["apply", "--prune", "-f", &file, "-y"]).await.contains("- policy slow"));
    let left = node.api.get("/v1/policies").await.expect(200);
    assert_eq!((&left["total"], &left["data"][0]["name"]), (&json!(1), &json!("by hand")));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_reach_a_local_service_signed_like_webhooks() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let receiver = Receiver::start().await;
    let mut listen = user.command(&["webhook", "listen", "--forward-to", &receiver.url()]);
    let said = user.path("listen.txt");
    let output = std::fs::File::create(&said).expect("a file");
    let mut listening = listen.stdout(output).spawn().expect("the command");
    // The command follows the log from the moment it connects.
    let message = until("an event", async || {
        node.api.agent("a").await;
        receiver.arrived().into_iter().next()
    })
    .await;
    assert_eq!(message.kind(), "agent.created");
    let said = std::fs::read_to_string(said).expect("text");
    let secret = said.split_whitespace().find(|word| word.starts_with("whsec_"));
    assert!(message.is_signed_with(secret.expect("a secret")));
    listening.kill().expect("stopped");
    listening.wait().expect("stopped");
    node.stop().await;
}

#[test]
fn the_documented_exit_codes_match_the_help() {
    let help = authrai(&["--help"]).output().expect("the binary").stdout;
    let help = String::from_utf8(help).expect("UTF-8");
    let (_, codes) = help.split_once("Exit codes:").expect("a list");
    let expected: Vec<String> = codes
        .lines()
        .filter_map(|line| line.trim().split_once("  "))
        .map(|(code, meaning)| format!("| {code} | {meaning} |"))
        .collect();
    assert!(expected.len() > 8, "{help}");
    let page = read("docs/command-line.md");
    let (_, section) = page.split_once("## Exit codes").expect("a section");
    let rows: Vec<&str> = section.lines().filter(|line| line.starts_with("| ")).skip(2).collect();
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn a_shell_completes_ids_and_their_commands() {
    let node = TestNode::start().await;
    let agent = node.api.agent("crawler").await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let script = user.get(&["completions", "bash"]).await;
    assert!(script.contains("COMPLETE=\"bash\""), "{script}");
    // A shell passes all words, and the position of the one to complete.
    for (words, expected) in [
        (&["agent", "revoke", "agent_"][..], agent.as_str()),
        (&["token", "issue", ""], agent.as_str()),
        (&["agent", "rev"], "revoke-tokens"),
    ] {
        let mut shell = user.command(&[&["--", "authrai"], words].concat());
        shell.env("COMPLETE", "bash").env("_CLAP_COMPLETE_INDEX", words.len().to_string());
        shell.env("_CLAP_IFS", "\n").env("_CLAP_COMPLETE_COMP_TYPE", "9");
        let output = output_of(shell).await;
        let found = String::from_utf8(output.stdout).expect("UTF-8");
        assert!(found.lines().any(|line| line == expected), "{words:?}: {found}");
    }
    node.stop().await;
}

#[test]
fn every_error_code_is_explained() {
    let explain = |words: &[&str]| authrai(&[&["explain"], words].concat()).output().expect("runs");
    let page = String::from_utf8(explain(&[]).stdout).expect("UTF-8");
    let is_current = page == include_str!("../../../docs/errors.md");
    assert!(is_current, "run: authrai explain > docs/errors.md");
    let one = String::from_utf8(explain(&["policy_denied"]).stdout).expect("UTF-8");
    assert!(one.starts_with("403 policy_denied: "), "{one}");
    let unknown = explain(&["policy_deny"]);
    assert_eq!(unknown.status.code(), Some(64));
    assert!(String::from_utf8_lossy(&unknown.stderr).contains("Did you mean policy_denied?"));
}
