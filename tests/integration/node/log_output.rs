//! A node keeps working, and can shut down, even if its log output is unwritable.

use std::{fs::File, os::fd::OwnedFd, process::Stdio};

use authrai_secrets::{KeyKind, Secret};
use rustix::{
    fs::{OFlags, fcntl_getfl, fcntl_setfl},
    process::Signal,
};

use crate::testkit::{
    harness::{Caller, free_address, until_true},
    process::{Node, after, authrai},
};

/// Starts a node with debug logs and these outputs. `setup` is a shell command that runs first.
async fn start(setup: &str, out: Stdio, err: Stdio) -> (Node, Caller) {
    let folder = tempfile::tempdir().expect("a folder");
    let address = free_address().to_string();
    let key = Secret::mint(KeyKind::ApiLive);
    let mut dev = authrai(&["dev", "--listen", &address, "--api-key", key.expose(), "--data-dir"]);
    dev.arg(folder.path().join("data"));
    dev.env("AUTHRAI_LOG__LEVEL", "debug").env("AUTHRAI_STORAGE__CACHE_MIB", "16");
    let node = Node::spawn_with_outputs(after(setup, &dev), &address, [out, err], folder);
    let api = node.caller(key.expose());
    (node.ready().await, api)
}

/// Asserts that a node accepts writes and stops cleanly.
async fn assert_works(setup: &str, out: Stdio, err: Stdio, what: &str) {
    println!("{what}");
    let (mut node, api) = start(setup, out, err).await;
    for number in 0..50 {
        api.agent(&format!("agent {number}")).await;
    }
    node.stop();
}

fn full() -> Stdio {
    File::options().write(true).open("/dev/full").expect("the device").into()
}

#[tier::extended]
#[tokio::test]
async fn unwritable_outputs_do_not_affect_the_node() {
    assert_works("true", full(), full(), "a full device").await;
    let broken = || {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        Stdio::from(OwnedFd::from(writer))
    };
    assert_works("true", broken(), broken(), "a dead pipe").await;
    assert_works("exec >&- 2>&-", Stdio::null(), Stdio::null(), "no output").await;
    let (reader, writer) = std::io::pipe().expect("a pipe");
    assert_works("true", Stdio::null(), OwnedFd::from(writer).into(), "a full pipe").await;
    drop(reader);
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("log");
    // The log file is already at the size limit, which the store's files stay well below.
    let log = File::create(&path).expect("a file");
    log.set_len(64 * 1024 * 1024).expect("sparse");
    let log = File::options().append(true).open(&path).expect("a file");
    assert_works("ulimit -f 65536", Stdio::null(), log.into(), "a full log file").await;
}

fn full_pipe() -> (std::io::PipeReader, OwnedFd) {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    let writer = OwnedFd::from(writer);
    let flags = fcntl_getfl(&writer).expect("flags");
    fcntl_setfl(&writer, flags | OFlags::NONBLOCK).expect("set");
    while rustix::io::write(&writer, &[b' '; 4096]).is_ok() {}
    fcntl_setfl(&writer, flags).expect("set");
    (reader, writer)
}

/// A node must exit even if its last messages cannot be written.
#[tier::extended]
#[tokio::test]
async fn a_node_with_unread_output_still_exits() {
    let (reader, writer) = full_pipe();
    let both = || Stdio::from(writer.try_clone().expect("a descriptor"));
    assert_works("true", both(), both(), "a full pipe for both outputs").await;

    let (mut node, api) = start("export AUTHRAI_SERVER__DRAIN_MS=600000", both(), both()).await;
    // The first signal starts the shutdown; the second aborts it with an error message.
    node.signal(Signal::TERM);
    until_true("a 503", async || api.get("/readyz").await.status == 503).await;
    node.signal(Signal::TERM);
    assert_eq!(node.ended().code(), Some(130));
    drop(reader);
}
