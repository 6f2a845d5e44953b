//! Simulates a distant voter that catches up on 10,000 chains while the leader keeps writing,
//! pruning, taking snapshots and purging its log.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::cluster::Cluster;
use super::executor::{self, OUTSIDE};
use super::faults::heal;
use super::pruning::{AWAY, commit, isolate};
use super::runs::{compare, settle};
use super::tasks::spawn_on;
use super::vault::Command;
use crate::node::state::not_ready::NotReady;
use crate::node::state::timing::Timing;

const CHAINS: u16 = 10_000;
const ROUND_TRIP: Duration = Duration::from_millis(150);
const SERVES_WITHIN: Duration = Duration::from_secs(15);

/// Writes more entries than the log keeps, and takes a snapshot.
async fn advance(cluster: &Cluster) {
    join_all((0..15).map(|_| commit(cluster, Command::Prune { keep: 10 }))).await;
    for node in [1, 2] {
        cluster.on(node, |handle, _| async move { handle.snapshot_now().await }).await;
    }
}

#[tier::nightly]
#[test]
fn a_distant_voter_catches_up_on_many_chains_with_one_snapshot() {
    let (violations, installs, reports) = executor::run(1, |simulation| async move {
        simulation.world.links().round_trip = ROUND_TRIP;
        let cluster = Cluster::new(simulation.clone(), None, Timing::new(ROUND_TRIP));
        cluster.found(3).await;
        isolate(&cluster).await;
        for _ in 0..4 {
            commit(&cluster, Command::Spread { chains: CHAINS }).await;
        }
        advance(&cluster).await;
        let (until, load) = (Instant::now() + SERVES_WITHIN, cluster.clone());
        let away = cluster.places()[&AWAY].handle.clone().expect("runs");
        let served = away.clone();
        let load = spawn_on(OUTSIDE, async move {
            while Instant::now() < until && !served.may_serve() {
                advance(&load).await;
            }
        });
        heal(&cluster);
        let mut reports = Vec::new();
        while !away.may_serve() && Instant::now() < until {
            if let Some(NotReady::Backfilling(progress)) = away.not_ready() {
                reports.push(progress);
            }
            sleep(Duration::from_millis(20)).await;
        }
        if !away.may_serve() {
            cluster.history().violates("the voter does not serve in time".into());
        }
        let _ = load.await;
        settle(&cluster).await;
        compare(&cluster).await;
        let installs = simulation.world.counts().get("snapshots installed").copied();
        (std::mem::take(&mut cluster.history().violations), installs, reports)
    });
    assert_eq!((violations, installs), (vec![], Some(1)));
    assert!(reports.iter().any(|it| it.fetched < it.total && it.seconds_left.is_some()));
}
