//! A single node's state machine version across upgrades, rollbacks and restores.

use std::path::Path;

use authrai_cluster::backup::restore;
use authrai_cluster::{Config, Fatal, Node, StartError};

use crate::support::{DEADLINE, ids, propose, read_all, start, try_start};
use crate::toy::{Command, Counter, add};

fn newer() -> Counter {
    Counter { extra_versions: 1, ..Counter::default() }
}

async fn start_newer(dir: &Path) -> Node<Counter> {
    let node = Node::start(Config::new(dir), newer(), true).await.expect("starts");
    tokio::time::timeout(DEADLINE, node.handle().ready()).await.expect("ready in time");
    node
}

async fn assert_older_build_is_rejected(dir: &Path) {
    let error = try_start(Config::new(dir), 0).await.expect_err("too old");
    assert_eq!(error, StartError::Fatal(Fatal::VersionUnknown { version: 2, newest: 1 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_can_roll_back_until_its_version_is_raised() {
    let dir = tempfile::tempdir().expect("a directory");
    start(dir.path()).await.shutdown().await.expect("stops");

    let upgraded = start_newer(dir.path()).await;
    propose(&upgraded.handle(), 0, 1).await;
    upgraded.handle().snapshot_now().await.expect("a snapshot");
    propose(&upgraded.handle(), 0, 2).await;
    upgraded.shutdown().await.expect("stops");

    let rolled_back = start(dir.path()).await;
    propose(&rolled_back.handle(), 0, 3).await;
    assert_eq!(ids(&rolled_back.handle().journal()), [1, 2, 3].into());
    rolled_back.shutdown().await.expect("stops");

    let upgraded = start_newer(dir.path()).await;
    assert_eq!(upgraded.handle().activate_newest_version(DEADLINE).await, Ok(2));
    upgraded.shutdown().await.expect("stops");
    assert_older_build_is_rejected(dir.path()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_begins_at_the_newest_version() {
    let dir = tempfile::tempdir().expect("a directory");
    // The second start replays the log.
    for id in 1..=2 {
        let node = start_newer(dir.path()).await;
        assert_eq!(node.handle().status().version, 2);
        node.handle().propose(Command::AtTwo { id }, DEADLINE).await.expect("applies");
        node.shutdown().await.expect("stops");
        assert_older_build_is_rejected(dir.path()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_keeps_the_version_of_its_backup() {
    for version in 1..=2 {
        let source = tempfile::tempdir().expect("a directory");
        let node = if version == 1 {
            start(source.path()).await
        } else {
            start_newer(source.path()).await
        };
        let backup = node.handle().backup("test".into(), DEADLINE).await.expect("begins");
        let bytes = read_all(backup).await;
        node.shutdown().await.expect("stops");

        let dir = tempfile::tempdir().expect("a directory");
        let first_command = |machine: &Counter, _: &_, _| {
            assert_eq!(machine.version, version);
            Ok(add(0, 1))
        };
        restore(&Config::new(dir.path()), newer(), bytes.as_slice(), first_command, |_| Ok(()))
            .expect("restores");

        let node = start_newer(dir.path()).await;
        propose(&node.handle(), 0, 2).await;
        assert_eq!(node.handle().status().version, version);
        node.shutdown().await.expect("stops");
    }
}
