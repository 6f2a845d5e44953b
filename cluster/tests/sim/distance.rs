//! Simulates distant voters: idle, under load, after the leader dies, and after a full restart.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::clients::client;
use super::cluster::Cluster;
use super::executor::{self, OUTSIDE};
use super::tasks::spawn_on;
use crate::base::limits::ROUND_TRIP_MAX;
use crate::handle::Handle;
use crate::node::state::timing::Timing;

const IDLE_FOR: Duration = Duration::from_secs(30);
const LOAD_FOR: Duration = Duration::from_secs(10);
const CLIENTS: usize = 6;
const LEADER_KILLS: usize = 10;
/// How soon after the leader dies the other nodes must be serving.
const FAILOVER_MAX: Duration = Duration::from_secs(5);
/// How long they must then keep serving, which shows that their leases come from a new leader.
const STEADY_FOR: Duration = Duration::from_secs(3);

fn serves(cluster: &Cluster, node: u64) -> bool {
    cluster.places()[&node].handle.as_ref().is_some_and(Handle::may_serve)
}

/// Records a violation unless `nodes` serve without interruption for `duration`.
async fn keep_serving(cluster: &Cluster, nodes: &[u64], duration: Duration, when: &str) {
    let end = Instant::now() + duration;
    while Instant::now() < end {
        if let Some(node) = nodes.iter().find(|node| !serves(cluster, **node)) {
            return cluster.history().violates(format!("node {node} does not serve {when}"));
        }
        sleep(Duration::from_millis(10)).await;
    }
}

async fn until_all_serve(cluster: &Cluster) {
    cluster.until("all serve", |all| all.ids().into_iter().all(|node| serves(all, node))).await;
}

/// Returns the violations of one run in which the nodes are as far apart as `timing` allows.
fn run(seed: u64, timing: Timing) -> Vec<String> {
    executor::run(seed, move |simulation| async move {
        simulation.world.links().round_trip = timing.round_trip_max();
        let cluster = Cluster::new(simulation, None, timing);
        cluster.found(3).await;
        let all = cluster.ids();
        sleep(STEADY_FOR).await;
        keep_serving(&cluster, &all, IDLE_FOR, "while idle").await;

        let until = Instant::now() + LOAD_FOR;
        for _ in 0..CLIENTS {
            spawn_on(OUTSIDE, client(cluster.clone(), until));
        }
        keep_serving(&cluster, &all, LOAD_FOR, "under load").await;
        if !cluster.history().counts.contains_key("revokes answered") {
            cluster.history().violates("no revocation was acknowledged".into());
        }

        for _ in 0..LEADER_KILLS {
            let leader = cluster.places()[&1].handle.as_ref().and_then(|node| node.status().leader);
            let leader = leader.unwrap_or(1);
            let others: Vec<_> = all.iter().copied().filter(|node| *node != leader).collect();
            cluster.kill(leader);
            sleep(FAILOVER_MAX).await;
            keep_serving(&cluster, &others, STEADY_FOR, "after the death of the leader").await;
            until_all_serve(&cluster).await;
        }

        all.iter().for_each(|node| cluster.kill(*node));
        until_all_serve(&cluster).await;
        sleep(STEADY_FOR).await;
        keep_serving(&cluster, &all, STEADY_FOR, "after a restart of all nodes").await;
        std::mem::take(&mut cluster.history().violations)
    })
}

#[tier::nightly]
#[test]
fn voters_serve_at_the_distance_that_their_timing_allows() {
    for (seed, timing) in (1..).zip([Timing::default(), Timing::new(ROUND_TRIP_MAX)]) {
        assert_eq!(run(seed, timing), [""; 0], "{timing:?}");
    }
}
