//! Consensus and leases wait neither for the application's runtime nor for the state machine.

use authrai_cluster::Node;
use tokio::runtime::Builder;
use tokio::task::block_in_place;

use super::harness::{Cluster, revoke};
use crate::support::{DEADLINE, hold, until};
use crate::toy::{Command, Counter};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_replicates_and_gets_leases_while_its_application_is_stalled() {
    let mut cluster = Cluster::start(2).await;
    cluster.stop(1).await;

    // This runtime runs no task after `block_on` returns.
    let application = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let config = cluster.config(1, cluster.places[&1].address);
    let machine = Counter::default();
    let starting = async {
        let node = Node::start(config, machine.clone(), false).await.expect("starts");
        // Opens a connection that votes and leases also use.
        node.handle().members().await;
        node
    };
    let node = block_in_place(|| application.block_on(starting));
    cluster.set_running(1, node, machine);

    // Each of two voters needs the other.
    let index = revoke(&cluster.handle(2), 1).await;
    until("both nodes serve", || [1, 2].iter().all(|id| cluster.verify(*id) >= Some(index))).await;

    cluster.stop_all().await;
    application.shutdown_background();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_replicating_while_it_applies_a_slow_command() {
    let mut cluster = Cluster::start(2).await;
    let leader = cluster.leader().await;
    let follower = if leader == 1 { 2 } else { 1 };
    let held = hold(cluster.places[&follower].machine.gate.clone()).await;

    for id in 1..=20 {
        cluster.handle(leader).propose(Command::Gated { id }, DEADLINE).await.expect("commits");
    }

    drop(held);
    cluster.stop_all().await;
}
