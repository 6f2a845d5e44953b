//! Learners hold leases and serve verifications. Revocation is exact on them too, and neither the
//! quorum nor a healthy revocation depends on them.

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use authrai_cluster::{Handle, MemberError, PeerQueryError, QueryFuture, QueryHandler, Role};

use crate::cluster::harness::{Cluster, DEADLINE, propose, propose_retrying, revoke, until};
use crate::toy::{Counter, add};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn learner_serves_verifications_but_never_a_view_that_predates_a_revocation() {
    let mut cluster = Cluster::with_learners(1).await;
    for n in 0..60 {
        let index = revoke(&cluster.handle(n % 3 + 1), n).await;
        assert!(
            cluster.verify(4).is_none_or(|view| view >= index),
            "the learner serves a stale view"
        );
        until("the learner holds a lease", || cluster.verify(4).is_some()).await;
    }
    // The learner keeps serving after a leader change and after a restart.
    let old = cluster.leader().await;
    cluster.links.isolate(old, [1, 2, 3, 4]);
    let others = [1, 2, 3].into_iter().filter(|id| *id != old).collect::<Vec<_>>();
    let index = revoke(&cluster.handle(others[0]), 100).await;
    assert!(cluster.verify(4).is_none_or(|view| view >= index), "a stale view is served");
    until("a lease of the new leader", || cluster.verify(4).is_some()).await;
    cluster.links.heal();
    let address = cluster.places[&4].address;
    cluster.stop(4).await;
    let mut config = cluster.config(4, address);
    config.voter = false;
    cluster.restart_with(4, config).await;
    cluster.ready(4).await;
    let index = propose_retrying(&cluster.handle(others[0]), 101).await;
    assert_eq!(cluster.handle(4).wait_applied(index, DEADLINE).await, Ok(()));
    assert_eq!(cluster.handle(4).status().role, Role::Learner);
    // A learner cannot lead, but it can be removed.
    let got = cluster.handle(1).transfer_leader(4, DEADLINE).await;
    assert!(matches!(got, Err(MemberError::Rejected(_))), "{got:?}");
    cluster.handle(2).remove_member(4, DEADLINE).await.expect("removes");
    until("the lease expires", || cluster.verify(4).is_none()).await;
    until("no stale reads either", || cluster.handle(4).staleness().is_none()).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn learners_do_not_count_toward_the_quorum() {
    let mut cluster = Cluster::with_learners(2).await;
    let leader = cluster.leader().await;
    let voter = leader % 3 + 1;
    // This isolates three of five nodes, but only one of three voters.
    for id in [voter, 4, 5] {
        cluster.links.isolate(id, [1, 2, 3, 4, 5]);
    }
    propose(&cluster.handle(leader), 1).await;
    cluster.links.heal();
    let all = [1, 2, 3].into_iter().filter(|id| *id != leader).collect::<Vec<_>>();
    // This isolates both other voters.
    for id in all {
        cluster.links.isolate(id, [1, 2, 3, 4, 5]);
    }
    let got = cluster.handle(leader).propose(add(1, 2), Duration::from_millis(1_500)).await;
    assert!(got.is_err(), "{got:?}");
    for id in [leader, 4, 5] {
        until("the leases expire without a quorum", || cluster.verify(id).is_none()).await;
        assert!(cluster.handle(id).staleness().is_some(), "node {id} can serve stale reads");
    }
    cluster.links.heal();
    cluster.stop_all().await;
}

/// Echoes the query and its sender. Rejects an empty query.
struct Echo;

impl QueryHandler for Echo {
    fn respond(&self, from: u64, query: Vec<u8>) -> QueryFuture {
        Box::pin(async move {
            let taken = !query.is_empty();
            taken.then(|| [query.as_slice(), &[from as u8]].concat())
        }) as Pin<Box<_>>
    }
}

/// Asserts that no voter accepts `query`. Retries if the timeout interrupts a request.
async fn assert_not_taken(learner: &Handle<Counter>, query: Vec<u8>) {
    let end = Instant::now() + DEADLINE;
    let within = Duration::from_millis(500);
    loop {
        match learner.query_voter(query.clone(), within).await {
            Err(PeerQueryError::NotAccepted) => return,
            Err(PeerQueryError::Unknown) if Instant::now() < end => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn learner_cannot_propose_and_forwards_queries_to_a_voter() {
    let mut cluster = Cluster::with_learners(1).await;
    let learner = cluster.handle(4);
    let got = learner.propose(add(1, 1), DEADLINE / 60).await;
    assert!(got.is_err(), "{got:?}");
    assert_not_taken(&learner, vec![7]).await;
    for id in 1..=3 {
        cluster.handle(id).set_query_handler(Arc::new(Echo));
    }
    assert_eq!(learner.query_voter(vec![7], DEADLINE).await, Ok(vec![7, 4]));
    assert_not_taken(&learner, vec![]).await;
    // The next query succeeds even though the leader stops.
    let old = cluster.leader().await;
    cluster.stop(old).await;
    // A query in flight to the stopped leader may fail with an unknown outcome.
    let mut got = learner.query_voter(vec![8], DEADLINE).await;
    if got == Err(PeerQueryError::Unknown) {
        got = learner.query_voter(vec![8], DEADLINE).await;
    }
    assert_eq!(got, Ok(vec![8, 4]));
    cluster.stop_all().await;
}

/// Returns how many appends and lease reports all nodes have sent.
fn messages(cluster: &Cluster) -> (u64, u64) {
    let sent = |name: &str| {
        let of = |id: u64| cluster.handle(id).messages_sent();
        let all = cluster.running().into_iter().flat_map(of);
        all.filter(|(kind, _)| *kind == name).map(|(_, count)| count).sum::<u64>()
    };
    (sent("append"), sent("lease-report"))
}

/// Returns the median latency of a write and of a revocation, and the appends and reports per
/// revocation.
async fn cost(cluster: &Cluster, count: u64) -> (Duration, Duration, f64, f64) {
    let leader = cluster.handle(cluster.leader().await);
    let (mut writes, mut revokes) = (Vec::new(), Vec::new());
    for n in 0..count {
        let begun = Instant::now();
        propose(&leader, 10_000 + n).await;
        writes.push(begun.elapsed());
    }
    let before = messages(cluster);
    let begun = Instant::now();
    for n in 0..count {
        let sent = Instant::now();
        revoke(&leader, 20_000 + n).await;
        revokes.push(sent.elapsed());
    }
    let took = begun.elapsed();
    let after = messages(cluster);
    // Heartbeats are appends, too: ten per second to each other node.
    let beats = took.as_secs_f64() * 10.0 * (cluster.running().len() - 1) as f64;
    let each = |before: u64, after: u64| (after - before) as f64 / count as f64;
    let (appends, reports) =
        (each(before.0, after.0) - beats / count as f64, each(before.1, after.1));
    writes.sort();
    revokes.sort();
    (writes[writes.len() / 2], revokes[revokes.len() / 2], appends, reports)
}

/// To measure, run a release build with `AUTHRAI_LEARNERS=50`.
#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn revocation_costs_one_message_to_and_from_each_learner() {
    let named = std::env::var("AUTHRAI_LEARNERS").ok();
    let learners = named.as_deref().map_or(4, |text| text.parse().expect("a number"));
    let count = if named.is_some() { 200 } else { 40 };
    let mut cluster = Cluster::with_learners(0).await;
    let line = |learners: u64, (write, revoke, appends, reports): (_, _, f64, f64)| {
        println!(
            "3 voters, {learners} learners: write {write:?}, revoke {revoke:?}, \
             {appends:.1} appends and {reports:.1} reports per revoke"
        );
    };
    line(0, cost(&cluster, count).await);
    for id in 4..4 + learners {
        cluster.join(id, |config| config.voter = false).await.expect("joins");
    }
    for id in cluster.running() {
        cluster.ready(id).await;
    }
    revoke(&cluster.handle(cluster.leader().await), 9_999).await;
    let costs = cost(&cluster, count).await;
    line(learners, costs);
    let (.., reports) = costs;
    let others = (2 + learners) as f64;
    assert!(reports > 0.0 && reports <= others + 0.5, "{reports}");
    cluster.stop_all().await;
}
