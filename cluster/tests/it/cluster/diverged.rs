//! A node whose state machine diverges from the others is detected and serves nothing.

use authrai_cluster::lease::Reason;

use crate::cluster::harness::{
    Cluster, DEADLINE, propose, propose_retrying, revoke, until, until_async,
};
use crate::toy::Counter;

/// The command at which the machines diverge.
const DIVERGES_AT: u64 = 5_000;

/// Starts three nodes, the last of which writes a different record for `DIVERGES_AT`.
async fn start_with_diverging_node() -> Cluster {
    let mut cluster = Cluster::start(3).await;
    for id in 1..=20 {
        propose(&cluster.handle(id % 3 + 1), id).await;
    }
    cluster.handle(1).transfer_leader(1, DEADLINE).await.expect("leads");
    cluster.stop(3).await;
    let config = cluster.config(3, cluster.places[&3].address);
    let machine = Counter { diverges_at: Some(DIVERGES_AT), ..Counter::default() };
    cluster.restart_on(3, config, machine).await.expect("starts");
    cluster.ready(3).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_diverged_node_gets_no_lease_and_the_others_continue() {
    let mut cluster = start_with_diverging_node().await;
    // The machines have not diverged yet.
    until("a lease", || cluster.verify(3).is_some()).await;
    propose_retrying(&cluster.handle(1), DIVERGES_AT).await;
    until("the lease expires", || cluster.verify(3).is_none()).await;
    until("a rejected lease request", || {
        cluster.handle(3).status().lease_rejected == Some(Reason::Diverged)
    })
    .await;
    until_async("the other nodes report the reason", async || {
        let members = cluster.handle(2).members().await;
        let rejected =
            members.iter().find(|m| m.id == 3).and_then(|m| m.status.as_ref()?.lease_rejected);
        rejected == Some(Reason::Diverged)
    })
    .await;
    for n in 0..20 {
        let index = revoke(&cluster.handle(n % 2 + 1), n).await;
        assert!(cluster.verify(1).is_some_and(|view| view >= index));
        assert!(cluster.verify(2).is_some());
        assert_eq!(cluster.verify(3), None, "a diverged node must not serve");
    }
    assert_eq!(cluster.handle(1).status().lease_rejected, None);
    assert_eq!(cluster.handle(3).staleness(), None, "nor may it serve stale reads");
    // A new node replaces the diverged one.
    cluster.handle(1).remove_member(3, DEADLINE).await.expect("removes");
    cluster.join(4, |_| {}).await.expect("joins");
    cluster.ready(4).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_diverged_leader_loses_its_leadership() {
    let mut cluster = start_with_diverging_node().await;
    cluster.handle(1).transfer_leader(3, DEADLINE).await.expect("leads");
    propose_retrying(&cluster.handle(1), DIVERGES_AT).await;
    until("a new leader", || cluster.handle(1).status().leader.is_some_and(|id| id != 3)).await;
    until("the diverged node serves nothing", || cluster.verify(3).is_none()).await;
    until("the others serve", || cluster.verify(1).is_some() && cluster.verify(2).is_some()).await;
    for n in 0..10 {
        revoke(&cluster.handle(n % 2 + 1), n).await;
        assert_eq!(cluster.verify(3), None);
    }
    cluster.stop_all().await;
}
