//! Simulates a node that was offline for longer than the retention period, and dies while catching
//! up.

use std::time::Duration;

use tokio::time::sleep;

use super::cluster::Cluster;
use super::executor;
use super::faults::heal;
use super::runs::{compare, settle};
use super::vault::Command;
use crate::base::limits::{MEMBER_SILENCE_MAX, PURGE_INTERVAL};
use crate::handle::Handle;
use crate::node::state::timing::Timing;

pub const AWAY: u64 = 3;
const DEADLINE: Duration = Duration::from_secs(5);
/// The disk operations after its return at which the node dies, one per round. They span the
/// snapshot transfer, backfill, installation and removal.
const DEATHS: std::ops::Range<u32> = 1..120;
const DEATHS_EVERY: usize = 7;

/// Commits `command` through node 1.
pub async fn commit(cluster: &Cluster, command: Command) {
    let work = move |handle: Handle<_>, _| async move { handle.propose(command, DEADLINE).await };
    while !matches!(cluster.on(1, work).await, Some(Ok(_))) {}
}

/// Isolates [`AWAY`] for so long that the leader stops retaining the log for it.
pub async fn isolate(cluster: &Cluster) {
    for node in [1, 2] {
        cluster.simulation().world.links().cut(node, AWAY);
        cluster.simulation().world.links().cut(AWAY, node);
    }
    sleep(2 * MEMBER_SILENCE_MAX).await;
}

/// Has the other nodes remove all records that [`AWAY`] has, and the log that it needs.
async fn leave_behind(cluster: &Cluster, keep: u16) {
    commit(cluster, Command::Fill { records: 2 * keep }).await;
    for _ in 0..15 {
        commit(cluster, Command::Prune { keep }).await;
    }
    for node in [1, 2] {
        cluster.on(node, |handle, _| async move { handle.snapshot_now().await }).await;
    }
    sleep(2 * PURGE_INTERVAL).await;
}

#[tier::nightly]
#[test]
fn node_behind_its_peers_retained_range_catches_up_wherever_it_dies() {
    let (violations, deaths) = executor::run(1, |simulation| async move {
        let cluster = Cluster::new(simulation.clone(), None, Timing::default());
        cluster.found(3).await;
        for (round, operations) in DEATHS.step_by(DEATHS_EVERY).enumerate() {
            isolate(&cluster).await;
            // Occasionally the node has several segments, which the next round makes obsolete.
            leave_behind(&cluster, if round % 8 == 4 { 1_500 } else { 20 }).await;
            heal(&cluster);
            cluster.disk(AWAY).set(|faults| faults.dies_in = Some(operations));
            // The peers remove more while the node fetches.
            commit(&cluster, Command::Prune { keep: if round % 8 == 4 { 1_400 } else { 5 } }).await;
            cluster.until("the node dies", |cluster| !cluster.is_up(AWAY)).await;
            cluster.until("the node runs", |cluster| cluster.is_up(AWAY)).await;
            settle(&cluster).await;
            compare(&cluster).await;
        }
        let mut history = cluster.history();
        (std::mem::take(&mut history.violations), history.counts["died during a disk operation"])
    });
    assert_eq!(violations, [""; 0]);
    assert_eq!(deaths, DEATHS.step_by(DEATHS_EVERY).count() as u64);
}
