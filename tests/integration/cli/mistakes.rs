//! Common CLI mistakes: each either works, or produces one error that names the fix.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use crate::testkit::{
    harness::{Caller, client, free_address},
    process::{Node, authrai, run_to_end},
};

fn run(arguments: &[&str]) -> Output {
    run_to_end(&mut authrai(arguments))
}

/// Returns the error message of a command that must fail.
#[track_caller]
fn error_of(output: &Output) -> String {
    assert!(!output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    String::from_utf8(output.stderr.clone()).expect("UTF-8")
}

#[tokio::test]
async fn a_node_listens_on_an_address_without_a_host_and_is_found_without_a_scheme() {
    let port = free_address().port();
    for host in ["", "localhost"] {
        let folder = tempfile::tempdir().expect("a folder");
        let mut command = authrai(&["dev", "--listen", &format!("{host}:{port}"), "--data-dir"]);
        command.arg(folder.path());
        let local = format!("127.0.0.1:{port}");
        let mut node = Node::spawn_as_configured(command, &local).ready().await;
        let health = run(&["health", "--url", &local]);
        assert!(health.status.success(), "{}", String::from_utf8_lossy(&health.stderr));
        node.stop();
    }
}

#[test]
fn one_mistake_produces_one_error() {
    let text = error_of(&run(&["dev", "--listen", "nowhere"]));
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(text.starts_with("authrai: flag --listen: `listen` is \"nowhere\""), "{text}");
}

#[test]
fn a_misspelled_command_flag_or_variable_gets_a_suggestion() {
    for (arguments, suggestion) in [
        (&["sevre"][..], "'serve'"),
        (&["cluster", "int"], "'init'"),
        (&["init"], "'cluster init'"),
        (&["status"], "'cluster status'"),
        (&["restore"], "'backup restore'"),
        (&["dev", "--lsten", ":1"], "'--listen'"),
        (&["dev", "--data", "x"], "'--data-dir'"),
        (&["serve", "--conf", "x"], "'--config'"),
    ] {
        let text = error_of(&run(arguments));
        assert!(text.contains(suggestion), "{arguments:?}: {text}");
    }
    let mut command = authrai(&["config", "show"]);
    let shown = run_to_end(command.env("AUTHRAI_LISTEN", ":1"));
    let text = String::from_utf8_lossy(&shown.stderr);
    assert!(text.contains("did you mean AUTHRAI__LISTEN?"), "{text}");
}

#[test]
fn a_file_that_is_not_an_export_is_reported_as_such() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("notes.txt");
    fs::write(&file, "hello").expect("written");
    let text = error_of(&run(&["audit", "verify", file.to_str().expect("UTF-8")]));
    assert!(text.contains("notes.txt is not an exported audit log"), "{text}");
    assert!(text.contains("authrai audit export FILE") && !text.contains("intact"), "{text}");
}

#[tokio::test]
async fn the_address_printed_by_cluster_init_is_reachable() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("authrai.toml");
    let port = free_address().port();
    let toml = format!(
        "listen = \":{port}\"\npublic_url = \"https://auth.example.com\"\ndata_dir = {:?}\n\
         [metrics]\nlisten = \"\"\n",
        folder.path().join("data")
    );
    fs::write(&file, toml).expect("written");
    let file = file.to_str().expect("UTF-8");
    let created = run(&["cluster", "init", "--config", file]);
    let printed = String::from_utf8_lossy(&created.stdout).into_owned();
    let url = printed.split("authrai login ").nth(1).and_then(|rest| rest.lines().next());
    let url = url.unwrap_or_else(|| panic!("no URL in {printed}")).to_owned();
    let address = format!("127.0.0.1:{port}");
    let serve = authrai(&["serve", "--config", file]);
    let mut node = Node::spawn_as_configured(serve, &address).ready().await;
    let nobody = Caller { client: client(), url, key: None };
    assert_eq!(nobody.get("/readyz").await.status, 200);
    node.stop();
}

#[test]
fn every_referenced_man_page_exists() {
    let folder = tempfile::tempdir().expect("a folder");
    let pages = folder.path().join("man1");
    let written = run(&["docs", "man", "--out", pages.to_str().expect("UTF-8")]);
    assert!(written.status.success(), "{}", String::from_utf8_lossy(&written.stderr));
    let files = fs::read_dir(&pages).expect("a directory").map(|file| file.expect("a file").path());
    let files: Vec<_> = files.collect();
    let mut named = BTreeSet::new();
    for file in &files {
        let text = fs::read_to_string(file).expect("text").replace('\\', "");
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"-()".contains(c));
        named.extend(words.filter_map(|word| Some(format!("{}.1", word.strip_suffix("(1)")?))));
    }
    for page in ["authrai-dev.1", "authrai-cluster-init.1", "authrai-audit-verify.1"] {
        assert!(named.contains(page), "{named:?}");
    }
    for page in named {
        assert!(pages.join(&page).exists(), "{page} is missing");
    }
}
