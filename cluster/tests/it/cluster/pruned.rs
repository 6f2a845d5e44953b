//! Journal pruning: removal on every node, and its interaction with joining, catching up and
//! repair.

use std::time::Duration;

use authrai_cluster::{Config, Handle, JournalError};

use crate::cluster::harness::{Cluster, DEADLINE, propose_retrying, until};
use crate::support::{flip, hold, records, segments};
use crate::toy::{Command, Counter};

const SOME: u64 = 1_000;

/// Proposes a command for chain 1 like a client that retries. Returns the reply.
async fn commit(handle: &Handle<Counter>, command: Command) -> u64 {
    let committing = async {
        loop {
            if let Ok(committed) = handle.propose(command.clone(), DEADLINE).await {
                return committed.reply;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(DEADLINE, committing).await.expect("commits in time")
}

async fn fill(handle: &Handle<Counter>, records: u64) -> u64 {
    commit(handle, Command::Fill { chain: 1, records }).await
}

/// Returns the first retained position.
async fn prune(handle: &Handle<Counter>, keep: u64) -> u64 {
    commit(handle, Command::Prune { chain: 1, keep }).await
}

/// Waits until node `id` has the same records as node 1 starting at `first`, and no others on disk.
async fn until_like_the_first(cluster: &Cluster, id: u64, first: u64) {
    let (one, other) = (cluster.handle(1), cluster.handle(id));
    assert_eq!(other.wait_applied(one.applied_index(), DEADLINE).await, Ok(()));
    until("the pruned records are removed", || {
        [&one, &other].iter().all(|node| node.journal().first(&[1]) == first)
            && other.journal().disk_usage().0 <= other.journal().head(&[1]) + 1 - first
    })
    .await;
    assert!(records(&one.journal(), &[1]) == records(&other.journal(), &[1]), "other records");
    let count = |node: &Handle<Counter>| node.journal().count(&[1], b"even", first..u64::MAX);
    assert_eq!(count(&other), Ok(count(&one).expect("counts")));
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_node_removes_pruned_records_once_no_snapshot_needs_them() {
    let mut cluster = Cluster::start(1).await;
    let handle = cluster.handle(1);
    fill(&handle, 3 * SOME).await;
    handle.snapshot_now().await.expect("a snapshot");
    let file = segments(&cluster.data_dir(1)).remove(0);
    let gate = hold(cluster.places[&1].machine.gate.clone()).await;
    let first = prune(&handle, SOME + 5).await;
    // More than the tail holds, so that a seal wakes the compactor.
    fill(&handle, 70 * SOME).await;
    until("a second segment", || handle.journal().disk_usage().0 == 73 * SOME).await;
    assert!(handle.journal().first(&[1]) == 1 && file.exists(), "no snapshot is written yet");
    drop(gate);
    until_like_the_first(&cluster, 1, first).await;
    cluster.stop(1).await;
    let config = cluster.config(1, cluster.places[&1].address);
    cluster.restart_with(1, Config { log_keep_time: Duration::from_millis(20), ..config }).await;
    until("the commands have left the log too", || {
        let status = cluster.handle(1).status();
        status.purged_index == status.snapshot_index
    })
    .await;
    let removed = JournalError::Removed { chain: vec![1], first };
    assert_eq!(cluster.handle(1).journal().read(&[1], first - 1, 1, 1), Err(removed));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_while_records_are_removed_as_fast_as_they_are_written() {
    let mut cluster = Cluster::start_with(1, Some(10)).await;
    let handle = cluster.handle(1);
    let head = fill(&handle, 2 * SOME).await;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let load = tokio::spawn(async move {
        loop {
            fill(&handle, 50).await;
            let first = prune(&handle, 20).await;
            if *stopped.borrow() {
                return first;
            }
        }
    });
    let one = cluster.handle(1);
    until("records and log are shortened", || {
        one.journal().first(&[1]) > head && one.status().purged_index.is_some()
    })
    .await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    let two = cluster.handle(2);
    until("the new node has a snapshot", || two.status().snapshot_index.is_some()).await;
    assert!(two.journal().first(&[1]) > head, "it has fetched nothing that is removed");
    stop.send_replace(true);
    let first = load.await.expect("writes");
    until_like_the_first(&cluster, 2, first).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_offline_for_longer_than_the_retention_drops_its_old_records() {
    let mut cluster = Cluster::start_with(1, Some(10)).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    let one = cluster.handle(1);
    fill(&one, 2 * SOME + 9).await;
    until("node 2 has the records", || cluster.handle(2).journal().head(&[1]) > 0).await;
    cluster.stop(2).await;
    fill(&one, 3 * SOME).await;
    let first = prune(&one, 2 * SOME + 3).await;
    let away = one.applied_index();
    for id in 0..3 {
        propose_retrying(&one, id).await;
    }
    one.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || one.status().purged_index >= Some(away)).await;
    until_like_the_first(&cluster, 1, first).await;
    for _ in 0..2 {
        cluster.restart(2).await;
        until_like_the_first(&cluster, 2, first).await;
        cluster.stop(2).await;
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_catches_up_although_its_last_block_is_damaged_and_partly_pruned() {
    let mut cluster = Cluster::start_with(1, Some(10)).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    let one = cluster.handle(1);
    fill(&one, 20).await;
    until("node 2 has the records", || cluster.handle(2).journal().head(&[1]) == 20).await;
    cluster.stop(2).await;
    flip(&segments(&cluster.data_dir(2)).remove(0), 20);
    fill(&one, 20).await;
    let (first, away) = (prune(&one, 30).await, one.applied_index());
    for id in 0..3 {
        propose_retrying(&one, id).await;
    }
    one.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || one.status().purged_index >= Some(away)).await;
    until_like_the_first(&cluster, 1, first).await;
    cluster.restart(2).await;
    let two = cluster.handle(2);
    until("node 2 is repaired", || two.applied_index() >= away && !two.journal().is_repairing())
        .await;
    until_like_the_first(&cluster, 2, first).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corruption_clears_in_the_first_block_and_in_one_that_peers_have_removed() {
    let mut cluster = Cluster::start(1).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    let one = cluster.handle(1);
    fill(&one, 3 * SOME).await;
    let mut first = prune(&one, 3 * SOME - 100).await;
    // While node 2 is offline, its block's records are kept, partly pruned, or fully pruned.
    for keep in [3 * SOME, 3 * SOME - 200, SOME + 5] {
        until_like_the_first(&cluster, 2, first).await;
        cluster.stop(2).await;
        let file = segments(&cluster.data_dir(2)).remove(0);
        flip(&file, 20);
        first = prune(&one, keep).await;
        until_like_the_first(&cluster, 1, first).await;
        let config = Config {
            voter: false,
            scrub_pause: Duration::from_millis(50),
            ..cluster.config(2, cluster.places[&2].address)
        };
        cluster.restart_with(2, config).await;
        let two = cluster.handle(2);
        until("the damage has ended", || !file.exists() && !two.journal().is_repairing()).await;
    }
    until_like_the_first(&cluster, 2, first).await;
    cluster.stop_all().await;
}
