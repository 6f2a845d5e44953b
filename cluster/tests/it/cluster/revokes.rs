//! Exact revocation: once a revocation is acknowledged, no node serves an older view.
//!
//! `sim::latency` checks how long revocations take.

use authrai_cluster::lease::Reason;
use authrai_cluster::{Committed, Handle, ProposeError};

use crate::cluster::harness::{Cluster, DEADLINE, revoke, until};
use crate::support::hold;
use crate::toy::{Command, Counter, add};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn every_healthy_node_serves_an_acknowledged_revocation() {
    let mut cluster = Cluster::with_learners(0).await;
    for n in 0..30 {
        let index = revoke(&cluster.handle(n % 3 + 1), n).await;
        for id in 1..=3 {
            let serves = || cluster.verify(id).inspect(|view| assert!(*view >= index)).is_some();
            until("the node serves", serves).await;
        }
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_unreachable_node_stops_serving_before_a_revocation_is_acknowledged() {
    let mut cluster = Cluster::with_learners(1).await;
    let leader = cluster.leader().await;
    // A voter and the learner.
    for gone in [leader % 3 + 1, 4] {
        until("a lease", || cluster.verify(gone).is_some()).await;
        cluster.links.isolate(gone, [1, 2, 3, 4]);
        let index = revoke(&cluster.handle(leader), 10 * gone).await;
        let view = cluster.verify(gone);
        assert!(view.is_none_or(|view| view >= index), "node {gone} serves a stale view");
        cluster.links.heal();
        until("a new lease", || cluster.verify(gone).is_some_and(|view| view >= index)).await;
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn revocation_waits_out_the_lease_of_a_node_that_cannot_apply_it() {
    let mut cluster = Cluster::with_learners(0).await;
    let leader = cluster.leader().await;
    let paused = leader % 3 + 1;
    let release = hold(cluster.places[&paused].machine.gate.clone()).await;
    let handle = cluster.handle(leader);
    let gated = crate::toy::Command::Gated { id: 1 };
    let index = handle.propose_everywhere(gated, DEADLINE).await.expect("commits").index;
    assert!(cluster.verify(paused).is_none_or(|view| view >= index), "a stale view is served");
    drop(release);
    until("a new lease", || cluster.verify(paused).is_some_and(|view| view >= index)).await;
    cluster.stop_all().await;
}

/// Revokes through `leader` while `slow` cannot apply the revocation, then lets it catch up.
async fn revoke_while_slow(cluster: &Cluster, leader: u64, slow: u64) {
    let release = hold(cluster.places[&slow].machine.gate.clone()).await;
    let handle = cluster.handle(leader);
    let committed = handle.propose_everywhere(Command::Gated { id: 1 }, DEADLINE).await;
    let index = committed.expect("commits").index;
    assert_eq!(cluster.verify(slow), None, "the revoke did not wait for a lease");
    drop(release);
    assert_eq!(cluster.handle(slow).wait_applied(index, DEADLINE).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn voter_that_keeps_delaying_revocations_gets_no_lease_until_another_voter_fails() {
    let mut cluster = Cluster::with_learners(0).await;
    let leader = cluster.leader().await;
    let (slow, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let has_penalty =
        |handle: &Handle<Counter>| handle.status().lease_rejected == Some(Reason::Slow);
    for delay in 1..=3 {
        let is_granted = || cluster.handle(slow).status().lease_rejected.is_none();
        until("a new lease", || is_granted() && cluster.verify(slow).is_some()).await;
        revoke_while_slow(&cluster, leader, slow).await;
        assert!(delay > 1 || !has_penalty(&cluster.handle(slow)), "a penalty for one delay");
    }
    until("a penalty", || has_penalty(&cluster.handle(slow))).await;
    until("no lease", || cluster.verify(slow).is_none()).await;
    // `lease::granter::tests` shows that this ends the penalty early.
    cluster.stop(other).await;
    until("a lease", || cluster.verify(slow).is_some()).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_isolated_leader_serves_nothing_that_its_successor_revoked() {
    let mut cluster = Cluster::with_learners(0).await;
    let old = cluster.leader().await;
    let others = [1, 2, 3].into_iter().filter(|id| *id != old).collect::<Vec<_>>();
    let revoking = cluster.handle(others[0]);
    // Open the connection first. A request that cannot connect has a known outcome.
    revoking.propose_everywhere(add(2, 0), DEADLINE).await.expect("commits");
    cluster.links.isolate(old, others.clone());
    let committed = revoking.propose_everywhere(add(1, 1), DEADLINE).await.expect("commits");
    let index = committed.index;
    assert!(committed.retried, "the first attempt had an unknown outcome");
    for id in 1..=3 {
        assert!(cluster.verify(id).is_none_or(|view| view >= index), "node {id}");
    }
    assert_eq!(cluster.verify(old), None, "the lease has expired");
    until("the others serve", || others.iter().all(|id| cluster.verify(*id).is_some())).await;
    cluster.links.heal();
    until("a new lease", || cluster.verify(old).is_some_and(|view| view >= index)).await;
    cluster.stop_all().await;
}

/// Proposes a command with `propose`, and isolates the leader before it responds. Returns the
/// cluster, a node that is not isolated, and the result.
async fn after_a_lost_answer<F: Future<Output = Proposed> + Send + 'static>(
    propose: impl FnOnce(Handle<Counter>, Command) -> F,
) -> (Cluster, u64, Proposed) {
    let cluster = Cluster::with_learners(0).await;
    let old = cluster.leader().await;
    let others = [1, 2, 3].into_iter().filter(|id| *id != old).collect::<Vec<_>>();
    // The leader commits the command, but cannot respond.
    let release = hold(cluster.places[&old].machine.gate.clone()).await;
    let before = cluster.handle(old).last_log_index();
    let write = tokio::spawn(propose(cluster.handle(others[0]), Command::Gated { id: 1 }));
    let elsewhere = cluster.handle(others[0]);
    until("another node has applied the command", || elsewhere.applied_index() > before).await;
    cluster.links.isolate(old, others.clone());
    let result = write.await.expect("no panic");
    drop(release);
    (cluster, others[0], result)
}

type Proposed = Result<Committed<u64>, ProposeError>;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn write_retried_after_a_lost_response_is_marked_as_retried() {
    let twice = |handle: Handle<Counter>, command| async move {
        handle.propose_everywhere(command, DEADLINE).await
    };
    let (mut cluster, elsewhere, result) = Box::pin(after_a_lost_answer(twice)).await;
    let committed = result.expect("commits");
    assert_eq!((committed.reply, committed.retried), (2, true));
    let handle = cluster.handle(elsewhere);
    let next = handle.propose_everywhere(add(0, 2), DEADLINE).await.expect("commits");
    assert_eq!((next.reply, next.retried), (3, false));
    cluster.links.heal();
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn write_that_could_restore_access_is_not_retried() {
    let once = |handle: Handle<Counter>, command| async move {
        handle.propose_everywhere_once(command, DEADLINE).await
    };
    let (mut cluster, elsewhere, result) = Box::pin(after_a_lost_answer(once)).await;
    assert!(matches!(result, Err(ProposeError::OutcomeUnknown)), "{result:?}");
    let handle = cluster.handle(elsewhere);
    let next = handle.propose_everywhere(add(0, 2), DEADLINE).await.expect("commits");
    assert_eq!(next.reply, 2, "the command was applied once");
    cluster.links.heal();
    cluster.stop_all().await;
}
