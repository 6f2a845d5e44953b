//! Disk failure scenarios, and the checks that follow them.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use authrai_cluster::backup::{RestoreError, restore};
use authrai_cluster::{Config, Handle, Node, StartError};

use crate::inject::peers;
use crate::support::{DEADLINE, ids, propose, read_all, until};
use crate::toy::{Command, Counter, add};

/// The id of a child process's first write.
const FRESH: u64 = 1_000_000;
/// The id of a restored cluster's first command.
const RESTORED: u64 = 900_000;
const BACKED_UP: u64 = 9_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Bootstraps a node, and writes.
    First,
    /// Starts an existing node, and writes.
    Start,
    /// Takes a snapshot, and purges the log.
    Snapshot,
    /// Seals the journal's tail, and compacts segments: first to merge them, then to erase records.
    Segment,
    /// Restores a backup as a new cluster.
    Restore,
    /// Joins a cluster, and receives a snapshot.
    Join,
    /// Rebuilds a node that has lost its store.
    Rebuild,
}

const SCENARIOS: [Scenario; 7] = [
    Scenario::First,
    Scenario::Start,
    Scenario::Snapshot,
    Scenario::Segment,
    Scenario::Restore,
    Scenario::Join,
    Scenario::Rebuild,
];

fn config(dir: &Path) -> Config {
    // A snapshot purges the whole log, and 400 records fill the tail.
    Config { log_keep_entries: 0, journal_tail_bytes: 90_000, ..Config::new(dir) }
}

/// Bootstraps a node, writes `total` records, and stops the node.
pub async fn write(dir: &Path, total: u64, snapshot: bool) {
    let node = Node::start(config(dir), Counter::default(), true).await.expect("starts");
    let handle = node.handle();
    let ids = (0..total).collect::<Vec<_>>();
    for some in ids.chunks(256) {
        let proposed = some.iter().map(|id| propose(&handle, 1, *id));
        futures_util::future::join_all(proposed).await;
    }
    if snapshot {
        handle.snapshot_now().await.expect("a snapshot");
    }
    node.shutdown().await.expect("stops");
}

fn backup_path() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("inject.backup")
}

/// Writes the backup for [`Scenario::Restore`].
pub async fn backup() -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    write(dir.path(), BACKED_UP, false).await;
    let node = Node::start(config(dir.path()), Counter::default(), false).await.expect("starts");
    let backup = node.handle().backup("test".into(), DEADLINE).await.expect("begins");
    std::fs::write(backup_path(), read_all(backup).await).expect("writes");
    node.shutdown().await.expect("stops");
    dir
}

/// Restores the backup. Returns false if the directory already contains a node.
fn restored(dir: &Path) -> bool {
    let from = std::fs::read(backup_path()).expect("reads");
    let restored = restore(
        &config(dir),
        Counter::default(),
        from.as_slice(),
        |_, _, _| Ok(add(0, RESTORED)),
        |_| Ok(()),
    );
    match restored {
        Ok(_) => true,
        Err(RestoreError::NotEmpty { .. }) => false,
        Err(error) => panic!("{error}"),
    }
}

/// Runs the scenario in a child process of [`crate::inject::run`].
pub async fn child() {
    let wanted = std::env::var("INJECT_SCENARIO").expect("set");
    let scenario = SCENARIOS.into_iter().find(|scenario| format!("{scenario:?}") == wanted);
    let scenario = scenario.expect("known");
    let dir = PathBuf::from(std::env::var_os("INJECT_DIR").expect("set"));
    if scenario == Scenario::Restore {
        assert!(restored(&dir));
        return;
    }
    let (node, others) = match scenario {
        Scenario::Join => {
            let first = peers::found(&dir).await;
            (peers::join(&dir, first.handle()).await, vec![first])
        }
        Scenario::Rebuild => {
            let others = Box::pin(peers::start_with_damaged_node(&dir)).await;
            (peers::start_rebuilt(&dir).await, others.into())
        }
        _ => (alone(scenario, &dir).await, Vec::new()),
    };
    let handle = node.handle();
    tokio::select! {
        () = run_scenario(scenario, &dir, &handle) => {}
        fatal = node.fatal() => panic!("{fatal}"),
    }
    stop(node, others).await;
}

async fn alone(scenario: Scenario, dir: &Path) -> Node<Counter> {
    let found = scenario == Scenario::First;
    // Another scenario may fork right now. Its child holds this process's locks until it calls
    // `exec`.
    let until = Instant::now() + Duration::from_secs(10);
    loop {
        match Node::start(config(dir), Counter::default(), found).await {
            Err(StartError::Locked { .. }) if Instant::now() < until => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            started => return started.expect("starts"),
        }
    }
}

async fn stop(node: Node<Counter>, others: Vec<Node<Counter>>) {
    node.shutdown().await.expect("stops");
    for other in others {
        other.shutdown().await.expect("stops");
    }
}

async fn run_scenario(scenario: Scenario, dir: &Path, handle: &Handle<Counter>) {
    for id in FRESH..FRESH + 2 {
        acknowledged(handle, id).await;
    }
    match scenario {
        Scenario::Snapshot => {
            handle.snapshot_now().await.expect("a snapshot");
            until("the log is purged", || {
                handle.status().purged_index >= handle.status().snapshot_index
            })
            .await;
        }
        Scenario::Segment => {
            let files = || crate::support::segments(dir).len();
            for _ in 0..3 {
                let sealed = handle.journal().disk_usage().0;
                handle
                    .propose(Command::Fill { chain: 2, records: 400 }, DEADLINE)
                    .await
                    .expect("commits");
                until("a seal", || handle.journal().disk_usage().0 > sealed).await;
            }
            until("a merge", || files() < 4).await;
            handle.propose(Command::Prune { chain: 2, keep: 1 }, DEADLINE).await.expect("commits");
            handle.snapshot_now().await.expect("a snapshot");
            until("the erasure", || handle.journal().disk_usage().0 < 400).await;
        }
        Scenario::First
        | Scenario::Start
        | Scenario::Restore
        | Scenario::Join
        | Scenario::Rebuild => {}
    }
    for id in FRESH + 2..FRESH + 4 {
        acknowledged(handle, id).await;
    }
}

async fn acknowledged(handle: &Handle<Counter>, id: u64) {
    handle.propose(add(1, id), DEADLINE).await.expect("commits");
    let mut out = std::io::stdout().lock();
    writeln!(out, "acknowledged {id} .").expect("the parent reads");
    out.flush().expect("the parent reads");
}

/// Starts the node in `dir` without a fault, and checks that it has all earlier and all
/// acknowledged writes.
pub async fn check(scenario: Scenario, dir: &Path, acknowledged: &[u64]) {
    if scenario == Scenario::Restore {
        let dir = dir.to_owned();
        tokio::task::spawn_blocking(move || restored(&dir)).await.expect("restores");
    }
    let (node, others) = match scenario {
        Scenario::Join => {
            let others = peers::restart(dir, &[1]).await;
            (peers::join(dir, others[0].handle()).await, others)
        }
        Scenario::Rebuild => {
            let others = peers::restart(dir, &[1, 3]).await;
            (peers::start_rebuilt(dir).await, others)
        }
        _ => (alone(scenario, dir).await, Vec::new()),
    };
    let handle = node.handle();
    tokio::time::timeout(DEADLINE, handle.ready()).await.expect("ready in time");
    let ids = ids(&handle.journal());
    for id in acknowledged {
        assert!(ids.contains(id), "the acknowledged write {id} is lost");
    }
    let before = match scenario {
        Scenario::First => 0,
        Scenario::Start | Scenario::Snapshot | Scenario::Segment => 300,
        Scenario::Restore => BACKED_UP,
        Scenario::Join | Scenario::Rebuild => peers::BEFORE,
    };
    assert_eq!(ids.range(..RESTORED).count() as u64, before, "earlier records are lost");
    assert_eq!(ids.contains(&RESTORED), scenario == Scenario::Restore);
    handle.propose(add(1, 2 * FRESH), DEADLINE).await.expect("commits");
    handle.snapshot_now().await.expect("a snapshot");
    stop(node, others).await;
}
