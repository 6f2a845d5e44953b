//! The CLI: rejected input, error messages and exit codes.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

use rustix::process::Signal;

use crate::testkit::{
    harness::{TIMEOUT, text, until_true},
    process::{Node, after, authrai, run_to_end, word_in},
};

const USAGE: i32 = 64;
const DATA: i32 = 65;
const UNAVAILABLE: i32 = 69;
const CANNOT_CREATE: i32 = 73;
const BUSY: i32 = 75;
const CONFIG: i32 = 78;
const INTERRUPTED: i32 = 130;

fn run(arguments: &[&str], env: &[(&str, &str)]) -> Output {
    run_to_end(authrai(arguments).envs(env.iter().copied()))
}

fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("UTF-8")
}

/// Asserts the exit code, and returns the error message, which must start with `authrai: ` and
/// contain no backtrace.
#[track_caller]
fn error_message(output: &Output, code: i32) -> String {
    let text = String::from_utf8(output.stderr.clone()).expect("UTF-8");
    assert_eq!(output.status.code(), Some(code), "{text}");
    assert!(text.lines().any(|line| line.starts_with("authrai: ")), "{text}");
    assert!(!text.contains("panicked") && !text.contains("backtrace"), "{text}");
    text
}

#[test]
fn help_and_version_succeed_and_an_unknown_flag_fails() {
    assert!(out(&run(&["--version"], &[])).starts_with("authrai 0."));
    assert!(out(&run(&["--help"], &[])).contains("Exit codes:"));
    for command in ["dev", "serve", "cluster", "backup", "config", "health", "key", "completions"] {
        let output = run(&[command, "--help"], &[]);
        assert!(output.status.success(), "{command}");
    }
    let output = run(&["dev", "--lsten", "x"], &[]);
    assert_eq!(output.status.code(), Some(USAGE));
    assert!(String::from_utf8_lossy(&output.stderr).contains("--listen"));
}

#[test]
fn an_unknown_configuration_key_is_rejected_with_a_suggestion() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("authrai.toml");
    std::fs::write(&file, "[tokens]\nisuer = \"x\"\n").expect("written");
    let file = file.to_str().expect("UTF-8");
    for command in [&["config", "show"][..], &["serve"], &["cluster", "init"]] {
        let output = run(&[command, &["--config", file]].concat(), &[]);
        let text = error_message(&output, CONFIG);
        assert!(text.contains(&format!("{file}:2")) && text.contains("`tokens.issuer`"), "{text}");
    }
    for command in [&["config", "show"][..], &["serve"], &["dev"]] {
        let output = run(command, &[("AUTHRAI_TOKENS__ISUER", "x")]);
        let text = error_message(&output, CONFIG);
        assert!(text.contains("did you mean `AUTHRAI_TOKENS__ISSUER`?"), "{text}");
    }
    let text = error_message(&run(&["dev", "--set", "log.lvl=info"], &[]), CONFIG);
    assert!(text.contains("did you mean `log.level`?"), "{text}");
}

#[test]
fn config_show_prints_the_source_of_each_value_and_hides_secrets() {
    let key = out(&run(&["key", "generate"], &[]));
    let env = [("AUTHRAI_DEV__API_KEY", key.trim()), ("AUTHRAI_LOG__FORMAT", "json")];
    for format in ["toml", "json"] {
        let output = run(&["config", "show", "--dev", "--format", format], &env);
        let shown = out(&output);
        assert!(output.status.success(), "{shown}");
        assert!(shown.contains("(hidden)") && !shown.contains(key.trim()), "{shown}");
        assert!(shown.contains("environment variable AUTHRAI_LOG__FORMAT"), "{shown}");
    }
}

#[test]
fn config_show_says_why_oauth_is_off() {
    let show = |issuer| run(&["config", "show", "--dev", "--set", issuer], &[]);
    let warning = |output: &Output| String::from_utf8(output.stderr.clone()).expect("UTF-8");
    let other = show("tokens.issuer=https://other.example");
    assert!(other.status.success());
    assert!(warning(&other).contains("`tokens.issuer` differs from `public_url`"), "{other:?}");
    assert_eq!(warning(&show("tokens.issuer=http://127.0.0.1:8080/")), "");
}

#[test]
fn a_malformed_fixed_key_is_rejected_and_not_echoed() {
    let good = out(&run(&["key", "generate"], &[]));
    let good = good.trim();
    let test = out(&run(&["key", "generate", "--environment", "test"], &[]));
    let (start, last) = good.split_at(good.len() - 1);
    let changed = format!("{start}{}", if last == "x" { "y" } else { "x" });
    for wrong in ["hunter2", &changed, test.trim(), &good[..30]] {
        let text = error_message(&run(&["dev", "--api-key", wrong], &[]), USAGE);
        assert!(text.contains("authrai key generate"), "{text}");
        assert!(!text.contains(wrong), "{text}");
    }
}

#[tokio::test]
async fn a_taken_port_and_a_locked_or_unwritable_directory_are_reported_in_plain_words() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let mut node = Node::dev(&data_dir, &[]).ready().await;

    let other = folder.path().join("other");
    let arguments =
        ["dev", "--listen", node.address(), "--data-dir", other.to_str().expect("UTF-8")];
    let text = error_message(&run(&arguments, &[]), UNAVAILABLE);
    assert!(text.contains(node.address()) && text.contains("Another process"), "{text}");

    let mut second = Node::dev(&data_dir, &[]);
    assert_eq!(second.ended().code(), Some(BUSY), "{}", second.log());
    assert!(second.log().contains("in use by another process"), "{}", second.log());
    node.stop();

    let file = folder.path().join("file");
    std::fs::write(&file, "").expect("written");
    let below = file.join("data");
    let below = below.to_str().expect("UTF-8");
    let dev = run(&["dev", "--listen", "127.0.0.1:0", "--data-dir", below], &[]);
    let text = error_message(&dev, CANNOT_CREATE);
    assert!(text.contains(below), "{text}");
}

#[tokio::test]
async fn corrupt_data_is_reported_and_prevents_startup() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let mut node = Node::dev(&data_dir, &[]).ready().await;
    node.stop();
    let log = data_dir.join("store/db");
    let mut bytes = std::fs::read(&log).expect("readable");
    let filled = bytes.iter().rposition(|byte| *byte != 0).expect("not empty");
    for at in (filled / 4..filled).step_by(64) {
        bytes[at] ^= 0x55;
    }
    std::fs::write(&log, bytes).expect("written");
    let mut node = Node::dev(&data_dir, &[]);
    assert_eq!(node.ended().code(), Some(DATA), "{}", node.log());
    assert!(node.log().contains("damaged"), "{}", node.log());
    assert!(!node.log().contains("panic"), "{}", node.log());
}

#[tokio::test]
async fn every_start_of_dev_prints_keys_that_work() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let mut node = Node::dev(&data_dir, &[]).ready().await;
    let (first, operator) = (node.shown_key("rai_pk_live_"), node.shown_key("rai_op_"));
    node.caller(&first).get("/v1/agents").await.expect(200);
    node.stop();

    let mut node = Node::dev(&data_dir, &[]).ready().await;
    let printed = node.printed();
    assert!(printed.contains(&format!("AUTHRAI_KEY={first}")), "{printed}");
    assert_eq!(node.shown_key("rai_op_"), operator);
    let id = std::fs::read_to_string(data_dir.join("dev-id")).expect("an ID");
    let saved = Path::new(env!("CARGO_TARGET_TMPDIR")).join("authrai/dev-keys").join(id);
    assert_eq!(mode(&saved), 0o600);
    let keys = node.caller(&first).get("/v1/api-keys").await.expect(200);
    let id = keys["data"][0]["id"].as_str().expect("an id");
    let spare = serde_json::json!({"name": "spare", "environment": "live"});
    node.caller(&first).post("/v1/api-keys", &spare).await.expect(201);
    node.caller(&first).delete(&format!("/v1/api-keys/{id}")).await.expect(200);
    node.stop();

    let served = run(&["serve", "--data-dir", data_dir.to_str().expect("UTF-8")], &[]);
    assert!(error_message(&served, CONFIG).contains("belongs to a development node"));

    // A deleted key is replaced, never restored.
    let mut node = Node::dev(&data_dir, &[]).ready().await;
    node.api().get("/v1/agents").await.expect(200);
    node.caller(&first).get("/v1/agents").await.expect(401);
    node.stop();

    let fixed = out(&run(&["key", "generate"], &[]));
    for _ in 0..2 {
        let mut node = Node::dev(&data_dir, &["--api-key", fixed.trim()]).ready().await;
        assert_eq!(node.shown_key("rai_pk_live_"), fixed.trim());
        node.caller(fixed.trim()).get("/v1/agents").await.expect(200);
        node.stop();
    }
}

fn mode(path: &Path) -> u32 {
    path.metadata().expect("made").permissions().mode() & 0o777
}

#[tokio::test]
async fn production_data_is_initialized_once_and_then_served() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("authrai.toml");
    let data_dir = folder.path().join("data");
    let toml = format!("data_dir = {data_dir:?}\n[metrics]\nlisten = \"\"\n");
    std::fs::write(&file, toml).expect("written");
    let file = file.to_str().expect("UTF-8");

    let text = error_message(&run(&["serve", "--config", file], &[]), CONFIG);
    assert!(text.contains(&format!("authrai cluster init --config {file}")), "{text}");
    assert!(!data_dir.exists(), "a rejected start must leave no files");

    // If the operator key cannot be printed, the command fails. Leftovers from an interrupted start
    // are harmless.
    std::fs::create_dir(&data_dir).expect("made");
    std::fs::write(data_dir.join(".key-file-AbCdEf"), "").expect("written");
    let full = std::fs::File::options().write(true).open("/dev/full").expect("the device");
    let unprinted = authrai(&["cluster", "init", "--config", file]).stdout(full).output();
    assert!(!unprinted.expect("the binary").status.success());

    let founded = run(&["cluster", "init", "--config", file], &[]);
    let text = out(&founded);
    assert!(founded.status.success() && text.contains("rai_op_"), "{text}");
    assert_eq!(mode(&data_dir.join("secrets.key")), 0o600);
    let again = error_message(&run(&["cluster", "init", "--config", file], &[]), CONFIG);
    assert!(again.contains("already holds a cluster"), "{again}");

    let mut node = Node::spawn(authrai(&["serve", "--config", file])).ready().await;
    node.caller(&word_in(&text, "rai_op_")).get("/v1/organizations").await.expect(200);

    let url = node.url();
    assert!(run(&["health", "--url", &url], &[]).status.success());
    assert!(run(&["health"], &[("AUTHRAI__LISTEN", node.address())]).status.success());
    node.stop();
    let text = error_message(&run(&["health", "--url", &url], &[]), UNAVAILABLE);
    assert!(text.contains("no response from"), "{text}");
}

#[tokio::test]
async fn sigterm_and_sigint_stop_a_node_cleanly_at_any_time() {
    let folder = tempfile::tempdir().expect("a folder");
    for signal in [Signal::TERM, Signal::INT] {
        let mut node = Node::dev(folder.path(), &[]).ready().await;
        node.signal(signal);
        assert!(node.ended().success(), "{}", node.log());
    }
    // Signal during startup, as soon as the node has opened its port.
    let mut node = Node::dev(folder.path(), &[]);
    until_true("the port", async || TcpStream::connect(node.address()).is_ok()).await;
    node.signal(Signal::TERM);
    assert!(node.ended().success(), "{}", node.log());
}

/// Sends the request head and waits until the node asks for the body.
fn half_sent(address: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).expect("connected");
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    let head = "POST /v1/tokens/verify HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\
                content-type: application/json\r\ncontent-length: 13\r\n\
                expect: 100-continue\r\n\r\n";
    stream.write_all(head.as_bytes()).expect("sent");
    let mut go_on = [0; 25];
    stream.read_exact(&mut go_on).expect("answered");
    assert_eq!(&go_on, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream
}

/// Waits until nothing listens on `address`.
async fn closed(address: &str) {
    until_true("the port to be closed", async || TcpStream::connect(address).is_err()).await;
}

#[tokio::test]
async fn a_running_request_is_finished_unless_a_second_signal_arrives() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let mut request = half_sent(node.address());
    node.signal(Signal::TERM);
    closed(node.address()).await;
    request.write_all(br#"{"token":"x"}"#).expect("sent");
    let mut response = String::new();
    request.read_to_string(&mut response).expect("answered");
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("malformed"), "{response}");
    assert!(node.ended().success(), "{}", node.log());

    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let _request = half_sent(node.address());
    node.signal(Signal::TERM);
    closed(node.address()).await;
    node.signal(Signal::TERM);
    assert_eq!(node.ended().code(), Some(INTERRUPTED), "{}", node.log());
}

#[tokio::test]
async fn no_secret_is_logged_even_at_the_lowest_level() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &["--set", "log.level=trace"]).ready().await;
    let key = node.shown_key("rai_pk_live_");
    let api = node.api();
    let agent = serde_json::json!({"name": "a", "owner": "o"});
    let agent = api.post("/v1/agents", &agent).await.expect(201);
    let (token, _) = api.token(&text(&agent, "id"), &["a.b"]).await;
    assert_eq!(api.verdict(&token).await, "valid");
    let operator = node.shown_key("rai_op_");
    node.stop();
    let log = node.log();
    for secret in [key, operator, text(&agent, "secret_key"), token] {
        assert!(!log.contains(&secret), "logged: {}…", &secret[..12]);
    }
}

#[test]
fn a_voters_certificate_is_never_kept_for_a_learner() {
    let folder = tempfile::tempdir().expect("a folder");
    for (learners, succeeds) in [("3,101", true), ("101", true), ("2", false)] {
        let mut command = authrai(&["cluster", "certs", "--learner-ids", learners, "--out"]);
        let output = command.arg(folder.path()).output().expect("the binary");
        assert_eq!(output.status.success(), succeeds, "{output:?}");
    }
}

#[test]
fn interrupted_certificate_creation_can_be_resumed() {
    let folder = tempfile::tempdir().expect("a folder");
    let certs = folder.path().join("certs");
    let make = || {
        let certs = certs.to_str().expect("UTF-8");
        let command = authrai(&["cluster", "certs", "--nodes", "2", "--out", certs]);
        after("umask 022", &command).output().expect("the binary")
    };
    assert!(make().status.success());
    let (first, second) = (certs.join("node-1.pem"), certs.join("node-2.pem"));
    let kept = std::fs::read(&first).expect("made");
    std::fs::remove_file(&second).expect("removed");
    let key = certs.join("node-2.key");
    std::fs::write(&key, "half of a").expect("written");
    let again = make();
    assert!(again.status.success(), "{}", String::from_utf8_lossy(&again.stderr));
    assert_eq!(std::fs::read(&first).expect("kept"), kept);
    assert!(second.exists());
    assert_eq!((mode(&key), mode(&second) & 0o77), (0o600, 0o44));
}
