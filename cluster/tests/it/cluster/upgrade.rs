//! A rolling upgrade between two builds that support different state machine versions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use authrai_cluster::{Fatal, Handle, MemberError, ProposeError, StartError, Unproposable};

use crate::cluster::harness::{Cluster, DEADLINE, propose_retrying, until};
use crate::support::copy_dir;
use crate::toy::{Command, Counter, UNRECEIVABLE_ID, add};

fn newer() -> Counter {
    Counter { extra_versions: 1, ..Counter::default() }
}

fn still_old(id: u64) -> String {
    format!("node {id} still runs the old release, so upgrade it")
}

/// The number of writes while each node is down.
const WRITES_MEANWHILE: u64 = 8;

/// Starts a client that writes continuously and retries once through another node. Counts writes in
/// `done`, and returns the number of lost writes and the slowest write's latency.
fn load(
    handles: Arc<parking_lot::Mutex<Vec<Handle<Counter>>>>,
    stop: Arc<AtomicBool>,
    done: Arc<AtomicU64>,
) -> tokio::task::JoinHandle<(u64, Duration)> {
    tokio::spawn(async move {
        let (mut lost, mut longest) = (0, Duration::ZERO);
        while !stop.load(Ordering::Relaxed) {
            let written = done.load(Ordering::Relaxed);
            let id = 100_000 + written;
            let all = handles.lock().clone();
            let (begun, deadline) = (Instant::now(), Duration::from_secs(5));
            let first = all[written as usize % all.len()].propose(add(9, id), deadline).await;
            if first.is_err() {
                let other = &all[(written as usize + 1) % all.len()];
                lost += u64::from(other.propose(add(9, id), deadline).await.is_err());
            }
            longest = longest.max(begun.elapsed());
            done.fetch_add(1, Ordering::Relaxed);
        }
        (lost, longest)
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_rolling_upgrade_loses_no_write_and_a_new_version_waits_for_all_members() {
    let mut cluster = Cluster::start(3).await;
    let running = |cluster: &Cluster| {
        cluster.running().into_iter().map(|id| cluster.handle(id)).collect::<Vec<_>>()
    };
    let handles = Arc::new(parking_lot::Mutex::new(running(&cluster)));
    let stop = Arc::new(AtomicBool::new(false));
    let written = Arc::new(AtomicU64::new(0));
    let writing = load(handles.clone(), stop.clone(), written.clone());
    for id in 1..=3 {
        // The new version is not active while any member runs the old build.
        let through = cluster.handle(id);
        let got = through.propose(Command::AtTwo { id: 1 }, DEADLINE).await.map(|_| ());
        assert_eq!(
            got,
            Err(ProposeError::from(Unproposable::VersionNotActive { needs: 2, active: 1 }))
        );
        let expected = match id {
            1 => Ok(1),
            _ => Err(MemberError::NotUpgraded((id..=3).map(still_old).collect())),
        };
        assert_eq!(through.activate_newest_version(DEADLINE).await, expected);
        // Like a load balancer, drain a node before shutting it down.
        let rest = cluster.running().into_iter().filter(|other| *other != id);
        *handles.lock() = rest.map(|id| cluster.handle(id)).collect();
        cluster.stop(id).await;
        let enough = written.load(Ordering::Relaxed) + WRITES_MEANWHILE;
        until("writes continue", || written.load(Ordering::Relaxed) >= enough).await;
        let config = cluster.config(id, cluster.places[&id].address);
        if id == 2 {
            let got = cluster.handle(1).activate_newest_version(DEADLINE / 10).await;
            let down = "node 2 is not responding, so start or remove it".to_owned();
            assert_eq!(got, Err(MemberError::NotUpgraded(vec![down, still_old(3)])));
        }
        cluster.restart_on(id, config, newer()).await.expect("starts");
        cluster.ready(id).await;
        *handles.lock() = running(&cluster);
    }
    stop.store(true, Ordering::Relaxed);
    let (lost, longest) = writing.await.expect("ends");
    let written = written.load(Ordering::Relaxed);
    println!("{written} writes while 3 nodes were upgraded, {lost} lost, slowest {longest:?}");
    assert_eq!(lost, 0, "of {written}");

    assert_eq!(cluster.handle(2).activate_newest_version(DEADLINE).await, Ok(2));
    for id in 1..=3 {
        let handle = cluster.handle(id);
        until("the version is active", || handle.status().version == 2).await;
        handle.propose(Command::AtTwo { id }, DEADLINE).await.expect("applies");
    }
    // A build that lacks the active version can neither start nor join. Snapshots contain the
    // version too.
    let index = propose_retrying(&cluster.handle(1), 1).await;
    cluster.handle(3).wait_applied(index, DEADLINE).await.expect("applies");
    cluster.handle(3).snapshot_now().await.expect("a snapshot");
    cluster.stop(3).await;
    let config = cluster.config(3, cluster.places[&3].address);
    let error = cluster.restart_on(3, config.clone(), Counter::default()).await.expect_err("old");
    let message = error.to_string();
    assert!(message.contains("version 2") && message.contains("start the release"), "{message}");
    cluster.restart_on(3, config, newer()).await.expect("starts");
    cluster.ready(3).await;
    let got = cluster.join(4, |_| {}).await;
    assert!(
        matches!(&got, Err(StartError::NotAdmitted { detail }) if detail.contains("version")),
        "{got:?}"
    );
    cluster.stop_all().await;
}

const TOO_OLD: Fatal = Fatal::VersionUnknown { version: 2, newest: 1 };

async fn restart_newer(cluster: &mut Cluster, id: u64) {
    let config = cluster.config(id, cluster.places[&id].address);
    cluster.restart_on(id, config, newer()).await.expect("starts");
    cluster.ready(id).await;
}

/// Starts three nodes and raises their version. Node 3 ends up stopped, with its data from before
/// the raise, as if it had gone down right after the leader checked its version.
async fn raise_without_node_3(snapshot_every: Option<u64>) -> Cluster {
    let mut cluster = Cluster::start_with(3, snapshot_every).await;
    let before = cluster.dir.path().join("before");
    for id in 1..=3 {
        cluster.stop(id).await;
        if id == 3 {
            copy_dir(&cluster.data_dir(3), &before);
        }
        restart_newer(&mut cluster, id).await;
    }
    assert_eq!(
        cluster.handle(cluster.leader().await).activate_newest_version(DEADLINE).await,
        Ok(2)
    );

    cluster.stop(3).await;
    std::fs::remove_dir_all(cluster.data_dir(3)).expect("removes");
    std::fs::rename(before, cluster.data_dir(3)).expect("moves");
    cluster
}

async fn assert_older_node_3_stops(cluster: &mut Cluster) {
    cluster.restart(3).await;
    let node = cluster.places.get_mut(&3).and_then(|place| place.node.take()).expect("running");
    assert_eq!(tokio::time::timeout(DEADLINE, node.fatal()).await, Ok(TOO_OLD));
    assert_eq!(node.shutdown().await, Err(TOO_OLD));
    assert!(!cluster.data_dir(3).join("renew").exists(), "no rebuild is requested");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_node_rolled_back_during_the_raise_stops_and_keeps_its_data() {
    let mut cluster = raise_without_node_3(None).await;
    assert_older_node_3_stops(&mut cluster).await;
    restart_newer(&mut cluster, 3).await;
    until("the version is active", || cluster.handle(3).status().version == 2).await;
    cluster.stop_all().await;

    // A store that the older build cannot parse would normally trigger a rebuild.
    let store = cluster.data_dir(3).join("store/db");
    std::fs::write(&store, "a newer format").expect("writes");
    let config = cluster.config(3, cluster.places[&3].address);
    let started = cluster.restart_on(3, config, Counter::default()).await;
    assert_eq!(started, Err(StartError::Fatal(TOO_OLD)));
    assert_eq!(std::fs::read(store).expect("reads"), b"a newer format");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_older_build_stops_when_it_receives_a_newer_snapshot() {
    let mut cluster = raise_without_node_3(Some(10)).await;
    // This id stands in for state that the older build cannot decode.
    let undecodable = propose_retrying(&cluster.handle(1), UNRECEIVABLE_ID).await;
    let last = propose_retrying(&cluster.handle(1), 1).await;
    for id in 1..=2 {
        let handle = cluster.handle(id);
        handle.wait_applied(last, DEADLINE).await.expect("applies");
        handle.snapshot_now().await.expect("a snapshot");
        until("the log is purged", || handle.status().purged_index >= Some(undecodable)).await;
    }

    assert_older_node_3_stops(&mut cluster).await;
    cluster.stop_all().await;
}
