//! File corruption on running and stopped nodes. Data that a peer has is restored without an
//! operator, and a node that may have lost acknowledged entries does not vote.

use std::path::{Path, PathBuf};
use std::time::Duration;

use authrai_cluster::{Config, Role, StartError};
use futures_util::future::join_all;

use crate::cluster::harness::{Cluster, propose, until, until_async};
use crate::support::{flip, records, segments};
use crate::toy::record_bytes;

/// Enough for one snapshot, which seals a segment of several blocks.
const RECORDS: u64 = 2_400;
/// The maximum number of starts that a supervised node may need.
const STARTS_MAX: usize = 4;

/// Starts three nodes, each with a snapshot and a segment.
async fn cluster_with_segments() -> Cluster {
    let cluster = Cluster::start_with(3, Some(2_000)).await;
    let handle = cluster.handle(cluster.leader().await);
    for from in (0..RECORDS).step_by(300) {
        join_all((from..from + 300).map(|id| propose(&handle, id))).await;
    }
    for id in 1..=3 {
        let handle = cluster.handle(id);
        until("records, a snapshot and a segment", || {
            handle.journal().head(&[1]) == RECORDS && handle.status().purged_index.is_some()
        })
        .await;
    }
    cluster
}

fn segment(cluster: &Cluster, id: u64) -> PathBuf {
    segments(&cluster.data_dir(id)).remove(0)
}

fn config(cluster: &Cluster, id: u64) -> Config {
    Config {
        scrub_pause: Duration::from_millis(20),
        scrub_bytes_per_second: u64::MAX,
        ..cluster.config(id, cluster.places[&id].address)
    }
}

/// Overwrites the whole file with one byte value.
fn overwrite(path: &Path) {
    let bytes = std::fs::read(path).expect("reads").len();
    std::fs::write(path, vec![0x55; bytes]).expect("writes");
}

/// Returns the first file in `dir` whose name starts with `begins`.
fn file_in(dir: &Path, begins: &str) -> PathBuf {
    let found = std::fs::read_dir(dir).expect("reads").map(|found| found.expect("reads").path());
    let file_in = |path: &PathBuf| {
        path.file_name().and_then(|name| name.to_str()).is_some_and(|name| name.starts_with(begins))
    };
    found.filter(file_in).min().unwrap_or_else(|| panic!("no {begins} in {}", dir.display()))
}

/// Starts `id` and, like a supervisor, restarts it when it stops for a rebuild.
async fn supervise(cluster: &mut Cluster, id: u64) {
    for _ in 0..STARTS_MAX {
        let config = config(cluster, id);
        match cluster.restart_on(id, config, Default::default()).await {
            Ok(()) => return,
            Err(error @ StartError::RebuildsAtNextStart(_)) => println!("node {id}: {error}"),
            Err(error) => panic!("{error}"),
        }
    }
    panic!("node {id} does not start");
}

/// Waits until `id` is running without corruption and has everything that node 1 has. Restarts it
/// if it stops.
async fn until_repaired(cluster: &mut Cluster, id: u64, records: u64, what: &str) {
    for _ in 0..STARTS_MAX {
        let handle = cluster.handle(id);
        let node = cluster.places[&id].node.as_ref().expect("running");
        let waiting = until_async(what, async || {
            let status = handle.status();
            status.damage.is_none()
                && !status.rebuilding
                && status.scrub.passes > 0
                && !handle.journal().is_repairing()
                && handle.may_serve()
                && handle.journal().head(&[1]) >= records
        });
        let ended = tokio::select! {
            () = waiting => None,
            fatal = node.fatal() => Some(fatal),
        };
        let Some(fatal) = ended else {
            let length = record_bytes(0, 0, 0).len();
            let all = crate::support::records(&handle.journal(), &[1]);
            assert!(all.iter().all(|record| record.len() == length), "{what}");
            return;
        };
        println!("node {id}, {what}: {fatal}");
        let node = cluster.places.get_mut(&id).and_then(|place| place.node.take());
        let _ = node.expect("the node").shutdown().await;
        supervise(cluster, id).await;
    }
    panic!("{what}: node {id} does not recover");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_any_file_of_a_stopped_node_is_repaired_without_an_operator() {
    let mut cluster = cluster_with_segments().await;
    let mut records = RECORDS;
    let victim = *cluster
        .running()
        .iter()
        .find(|id| cluster.handle(**id).status().role != Role::Leader)
        .expect("one");
    let of_db = [1, 3, 5, 8].map(|part| format!("store/db {part}"));
    let kinds = [
        "identity",
        "ballot",
        "mark",
        "store/conf",
        "store/snap.",
        "snapshots/",
        "journal/0",
        "journal/manifest",
    ];
    for kind in kinds.iter().map(|kind| (*kind).to_owned()).chain(of_db) {
        cluster.stop(victim).await;
        let dir = cluster.data_dir(victim);
        let (path, part) = match kind.split_once(' ') {
            Some((path, part)) => (dir.join(path), part.parse::<usize>().expect("a number")),
            None => {
                let (folder, begins) = kind.rsplit_once('/').unwrap_or(("", &kind));
                (file_in(&dir.join(folder), begins), 5)
            }
        };
        let bytes = std::fs::read(&path).expect("reads");
        // The store's file is mostly empty, so corrupt only the part in use.
        let used = bytes.iter().rposition(|b| *b != 0).expect("not empty");
        flip(&path, used * part / 10);
        supervise(&mut cluster, victim).await;
        let other = cluster.running().into_iter().find(|id| *id != victim).expect("one");
        propose(&cluster.handle(other), 1_000_000 + records).await;
        records += 1;
        until_repaired(&mut cluster, victim, records, &kind).await;
        assert!(!dir.join("damaged").exists(), "{kind}: the damaged files are deleted");
    }
    // The node is voting: with one of the others down, its vote is required.
    cluster.voters(3).await;
    let other = cluster.running().into_iter().find(|id| *id != victim).expect("one");
    cluster.stop(other).await;
    crate::cluster::harness::propose_retrying(&cluster.handle(victim), 2_000_000).await;
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_with_a_damaged_store_is_rebuilt() {
    let mut cluster = Cluster::start(1).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    for id in 0..20 {
        propose(&cluster.handle(1), id).await;
    }
    let handle = cluster.handle(2);
    until("all records", || handle.journal().head(&[1]) == 20).await;
    cluster.stop(2).await;
    overwrite(&cluster.data_dir(2).join("store/db"));
    supervise(&mut cluster, 2).await;
    until_repaired(&mut cluster, 2, 20, "the store of a learner").await;
    until("the leader reports no old copy", || cluster.handle(1).status().rolled_back.is_empty())
        .await;
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_new_voter_joins_across_a_gap() {
    let mut cluster = Cluster::start_with(1, Some(10)).await;
    let one = cluster.handle(1);
    for id in 0..40 {
        propose(&one, id).await;
    }
    one.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || one.status().purged_index >= Some(20)).await;
    cluster.stop(1).await;
    for path in segments(&cluster.data_dir(1)) {
        flip(&path, 20);
    }

    supervise(&mut cluster, 1).await;
    cluster.join(2, |_| {}).await.expect("joins");
    cluster.voters(2).await;
    crate::cluster::harness::propose_retrying(&cluster.handle(2), 40).await;

    for id in 1..=2 {
        let journal = cluster.handle(id).journal();
        until("the gap is settled", || {
            !journal.gaps().is_empty() && !journal.is_repairing() && journal.head(&[1]) == 41
        })
        .await;
        assert!(journal.read(&[1], 1, 1, 0).is_err() && journal.read(&[1], 41, 1, 0).is_ok());
    }
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn segment_corrupted_at_runtime_is_refetched() {
    let mut cluster = cluster_with_segments().await;
    cluster.stop(3).await;
    supervise(&mut cluster, 3).await;
    type Harm = fn(&Path, usize);
    let harms: [Harm; 4] = [
        |path, _| flip(path, 20),
        |path, len| flip(path, len / 2),
        |path, len| flip(path, len - 3),
        |path, _| std::fs::remove_file(path).expect("removes"),
    ];
    for harm in harms {
        let (path, files) = (segment(&cluster, 3), segments(&cluster.data_dir(3)).len());
        harm(&path, std::fs::read(&path).expect("reads").len());
        let is_replaced = || !path.exists() && segments(&cluster.data_dir(3)).len() == files;
        until("the segment is replaced", is_replaced).await;
        until_repaired(&mut cluster, 3, RECORDS, "a segment").await;
        let [here, there] = [3, 1].map(|id| records(&cluster.handle(id).journal(), &[1]));
        assert!(here == there, "other records");
    }
    let snapshot = file_in(&cluster.data_dir(3).join("snapshots"), "0");
    flip(&snapshot, 200);
    let node = cluster.places[&3].node.as_ref().expect("running");
    println!("{}", node.fatal().await);
    until_repaired(&mut cluster, 3, RECORDS, "a snapshot").await;
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_possibly_lost_entries_does_not_vote_until_its_rebuild_ends() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    for id in 0..20 {
        propose(&cluster.handle(leader), id).await;
    }
    let term = cluster.handle(leader).status().term;
    cluster.stop_all().await;
    // Node 3 loses its store with entries that only one other node has acknowledged.
    let dir = cluster.data_dir(3);
    flip(&dir.join("store/db"), 4);
    std::fs::write(dir.join("mark"), b"damaged").expect("writes");
    overwrite(&dir.join("store/db"));
    supervise(&mut cluster, 3).await;
    assert!(cluster.handle(3).status().rebuilding);
    assert!(cluster.handle(3).status().term >= term, "the node remembers its vote");
    supervise(&mut cluster, 2).await;
    // Leadership was transferred while the nodes stopped.
    let term = cluster.handle(2).status().term;
    let sent = |cluster: &Cluster| {
        let sent = cluster.handle(2).messages_sent();
        sent.iter().find(|(name, _)| *name == "pre-vote").map_or(0, |(_, count)| *count)
    };
    until("node 2 has requested votes", || sent(&cluster) >= 6).await;
    let status = cluster.handle(2).status();
    assert!(status.role != Role::Leader && status.term == term, "node 2 was elected: {status:?}");
    assert!(cluster.handle(3).status().rebuilding);
    supervise(&mut cluster, 1).await;
    until("node 3 is rebuilt", || !cluster.handle(3).status().rebuilding).await;
    assert_eq!(cluster.handle(3).journal().head(&[1]), 20);
    cluster.stop_all().await;
}

/// A node does not vote during its rebuild, and one node out of two is not a majority.
#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_damaged_data_stops_only_after_another_node_leads() {
    let mut cluster = Cluster::start_with(2, Some(50)).await;
    for id in 0..200 {
        propose(&cluster.handle(1), id).await;
    }
    for id in 1..=2 {
        cluster.stop(id).await;
        supervise(&mut cluster, id).await;
    }
    let leader = cluster.leader().await;
    flip(&file_in(&cluster.data_dir(leader).join("snapshots"), "0"), 200);
    let node = cluster.places[&leader].node.as_ref().expect("running");
    println!("{}", node.fatal().await);
    assert_ne!(cluster.handle(leader).status().role, Role::Leader);
    until_repaired(&mut cluster, leader, 200, "the snapshot of a leader").await;
    cluster.stop_all().await;
}

/// Early in the bootstrap node's log, there is no other voter.
#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_node_does_not_lead_while_being_rebuilt() {
    let mut cluster = Cluster::start(1).await;
    for id in 0..10 {
        propose(&cluster.handle(1), id).await;
    }
    cluster.stop(1).await;
    let (dir, early) = (cluster.data_dir(1), cluster.dir.path().join("early"));
    crate::support::copy_dir(&dir, &early);
    cluster.restart(1).await;
    for id in 2..=3 {
        cluster.join(id, |_| {}).await.expect("joins");
    }
    cluster.voters(3).await;
    for id in 10..20 {
        propose(&cluster.handle(2), id).await;
    }
    cluster.stop(1).await;
    // Simulate a crash right after the rebuild began.
    for part in ["store", "journal", "snapshots"] {
        std::fs::remove_dir_all(dir.join(part)).expect("removes");
        crate::support::copy_dir(&early.join(part), &dir.join(part));
    }
    std::fs::copy(early.join("mark"), dir.join("mark")).expect("copies");
    std::fs::write(dir.join("renewing"), b"2a damaged store").expect("writes");
    supervise(&mut cluster, 1).await;
    until_repaired(&mut cluster, 1, 20, "the rest of the log").await;
    cluster.stop(1).await;
    std::fs::write(dir.join("mark"), b"damaged").expect("writes");
    overwrite(&dir.join("store/db"));
    supervise(&mut cluster, 1).await;
    until_repaired(&mut cluster, 1, 20, "the whole log").await;
    cluster.stop_all().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_member_on_an_older_copy_of_its_directory_is_detected() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let victim = cluster.running().into_iter().find(|id| *id != leader).expect("one");
    propose(&cluster.handle(leader), 1).await;
    cluster.stop(victim).await;
    let (dir, copy) = (cluster.data_dir(victim), cluster.dir.path().join("copy"));
    crate::support::copy_dir(&dir, &copy);
    supervise(&mut cluster, victim).await;
    for id in 2..30 {
        propose(&cluster.handle(leader), id).await;
    }
    until("all records", || cluster.handle(victim).journal().head(&[1]) == 29).await;
    assert!(cluster.handle(leader).status().rolled_back.is_empty());
    cluster.stop(victim).await;
    std::fs::remove_dir_all(&dir).expect("removes");
    crate::support::copy_dir(&copy, &dir);
    supervise(&mut cluster, victim).await;
    until("the copy is reported", || cluster.handle(leader).status().rolled_back.contains(&victim))
        .await;
    cluster.stop_all().await;
}
