//! Snapshots for nodes that need purged log entries, and the journal backfill that precedes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use authrai_cluster::{Handle, NotReady};

use crate::cluster::harness::{Cluster, DEADLINE, propose, propose_retrying, until};
use crate::support::records;
use crate::toy::{Command, Counter, UNRECEIVABLE_ID, record_bytes};

/// Starts a single node that has purged the first half of its log.
async fn purged(writes: u64) -> Cluster {
    let cluster = Cluster::start_with(1, Some(50)).await;
    for id in 1..=writes {
        propose(&cluster.handle(1), id).await;
        // An automatic snapshot may come so late that no second one is due.
        if id == writes * 3 / 4 {
            cluster.handle(1).snapshot_now().await.expect("a snapshot");
        }
    }
    let handle = cluster.handle(1);
    until("the log is purged", || handle.status().purged_index > Some(writes / 2)).await;
    cluster
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_node_that_joins_behind_a_purged_log_gets_every_record_during_writes() {
    let mut cluster = purged(300).await;
    let handle = cluster.handle(1);
    let writing = tokio::spawn(async move {
        for id in 301..=400 {
            propose(&handle, id).await;
        }
    });
    cluster.join(2, |_| {}).await.expect("joins");
    cluster.voters(2).await;
    cluster.ready(2).await;
    writing.await.expect("writes");
    let (one, two) = (cluster.handle(1), cluster.handle(2));
    let index = one.applied_index();
    assert_eq!(two.wait_applied(index, DEADLINE).await, Ok(()));
    assert!(two.status().snapshot_index.is_some(), "node 2 received a snapshot");
    let records = (1..=400).map(|id| (id, record_bytes(id, 0, 0))).collect::<Vec<_>>();
    assert_eq!(two.journal().read(b"\x01", 1, 1_000, 1 << 20), Ok(records));
    for tag in [b"even".as_slice(), b"odd\0"] {
        assert_eq!(two.journal().count(b"\x01", tag, 1..u64::MAX), Ok(200), "tags are transferred");
    }
    // The node also restarts from the received data.
    cluster.stop(2).await;
    cluster.restart(2).await;
    cluster.ready(2).await;
    assert_eq!(cluster.handle(2).journal().head(b"\x01"), 400);
    cluster.stop_all().await;
}

/// To measure, run a release build with `AUTHRAI_JOIN_RECORDS=1000000`.
#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_node_joins_a_cluster_with_many_records_during_writes() {
    let named = std::env::var("AUTHRAI_JOIN_RECORDS").ok();
    let records = named.map_or(5_000, |text| text.parse::<u64>().expect("a number"));
    let mut cluster = Cluster::start_with(1, Some(records / 5)).await;
    let begun = Instant::now();
    let written = Arc::new(AtomicU64::new(0));
    // The size of an audit event.
    let write = |handle: Handle<Counter>, written: Arc<AtomicU64>, until: u64| async move {
        loop {
            let id = written.fetch_add(1, Ordering::SeqCst);
            if id >= until {
                return;
            }
            let event = Command::Add { chain: 1, id, padding: 500 };
            handle.propose(event, DEADLINE).await.expect("commits");
        }
    };
    let writers =
        (0..256).map(|_| tokio::spawn(write(cluster.handle(1), written.clone(), records)));
    for writer in writers.collect::<Vec<_>>() {
        writer.await.expect("writes");
    }
    println!("{records} records written in {:?}", begun.elapsed());
    // The writes continue while the new node fetches the existing records.
    let more = tokio::spawn(write(cluster.handle(1), written.clone(), u64::MAX));
    let (begun, before) = (Instant::now(), cluster.handle(1).journal().head(b"\x01"));
    cluster.join(2, |_| {}).await.expect("joins");
    let two = cluster.handle(2);
    let limit = DEADLINE + Duration::from_millis(records);
    tokio::time::timeout(limit, two.ready()).await.expect("ready in time");
    while !two.is_voter(2) {
        assert!(begun.elapsed() < limit, "the new node got no vote in time");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let took = begun.elapsed();
    more.abort();
    let after = cluster.handle(1).journal().head(b"\x01");
    println!(
        "a node joined behind {before} records in {took:?}, {} written meanwhile",
        after - before
    );
    assert!(after > before, "no writes during the join");
    let index = cluster.handle(1).applied_index();
    assert_eq!(two.wait_applied(index, DEADLINE).await, Ok(()));
    for seq in [1, records / 2, before] {
        let read = |id: u64| cluster.handle(id).journal().read(b"\x01", seq, 10, 1 << 20);
        assert_eq!(read(1), read(2), "from {seq}");
    }
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn member_isolated_past_the_log_retention_catches_up() {
    let mut cluster = purged(100).await;
    for id in [2, 3] {
        cluster.join(id, |_| {}).await.expect("joins");
    }
    cluster.voters(3).await;
    cluster.ready(3).await;
    let leader = cluster.leader().await;
    let isolated = leader % 3 + 1;
    cluster.links.isolate(isolated, [1, 2, 3]);
    for id in 101..=300 {
        propose_retrying(&cluster.handle(leader), id).await;
    }
    cluster.links.heal();
    let (there, here) = (cluster.handle(leader), cluster.handle(isolated));
    assert_eq!(here.wait_applied(there.applied_index(), DEADLINE).await, Ok(()));
    let head = there.journal().head(b"\x01");
    assert_eq!(here.journal().head(b"\x01"), head);
    let [here_all, there_all] = [&here, &there].map(|node| records(&node.journal(), b"\x01"));
    assert_eq!(here_all, there_all);
    until("a new lease", || here.may_serve()).await;
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_that_joined_after_its_newest_snapshot_backfills_the_next_node() {
    let mut cluster = purged(100).await;
    cluster.join(2, |_| {}).await.expect("joins");
    cluster.voters(2).await;
    cluster.handle(1).transfer_leader(2, DEADLINE).await.expect("leads");
    cluster.join(3, |_| {}).await.expect("joins");
    cluster.voters(3).await;
    cluster.ready(3).await;
    assert_eq!(cluster.handle(3).journal().head(b"\x01"), 100);
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn snapshots_contain_the_removed_ids() {
    let mut cluster = purged(60).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    cluster.handle(1).remove_member(2, DEADLINE).await.expect("removes");
    for id in 61..=160 {
        propose(&cluster.handle(1), id).await;
    }
    let handle = cluster.handle(1);
    let index = handle.applied_index();
    handle.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || handle.status().purged_index >= Some(index - 20)).await;
    cluster.stop(2).await;
    cluster.join(3, |_| {}).await.expect("joins");
    cluster.voters(2).await;
    // Node 3 knows of the removal only from its snapshot.
    cluster.handle(3).remove_member(2, DEADLINE).await.expect("is known as removed");
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_snapshot_that_a_node_cannot_restore_is_rejected_before_its_installation() {
    let mut cluster = Cluster::start_with(1, Some(50)).await;
    propose(&cluster.handle(1), UNRECEIVABLE_ID).await;
    for id in 1..=150 {
        propose(&cluster.handle(1), id).await;
    }
    let one = cluster.handle(1);
    until("the log is purged", || one.status().purged_index > Some(20)).await;
    assert_eq!(one.snapshot_rejected(), None, "the writer can read its own snapshot");
    cluster.join(2, |_| {}).await.expect("joins");
    let two = cluster.handle(2);
    until("the rejection", || matches!(two.not_ready(), Some(NotReady::SnapshotRejected(_)))).await;
    let why = two.snapshot_rejected().expect("a reason");
    assert!(why.contains("node 1") && why.contains("cannot be restored here"), "{why}");
    assert_eq!((two.status().snapshot_index, two.applied_index()), (None, 0));
    // The node keeps running, and so does the leader.
    propose(&cluster.handle(1), 151).await;
    assert!(matches!(two.not_ready(), Some(NotReady::SnapshotRejected(_))));
    cluster.stop_all().await;
}
