//! Joining, promotion, leadership transfer and removal.

use authrai_cluster::{JoinTarget, MemberError, Node, NotReady, Role, StartError};

use crate::cluster::harness::{Cluster, DEADLINE, propose, until, until_async};
use crate::toy::Counter;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_node_joins_as_a_learner_and_becomes_a_voter_only_on_request() {
    let mut cluster = Cluster::start(1).await;
    for id in 1..=50 {
        propose(&cluster.handle(1), id).await;
    }
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    cluster.join(3, |_| {}).await.expect("joins");
    cluster.voters(2).await;
    for id in [2, 3] {
        cluster.ready(id).await;
        assert_eq!(cluster.handle(id).journal().head(b"\x01"), 50, "node {id}");
    }
    let members = cluster.handle(2).members().await;
    let seen = members.iter().map(|m| (m.id, m.voter, m.status.as_ref().map(|s| s.role)));
    let expected = [
        (1, true, Some(Role::Leader)),
        (2, false, Some(Role::Learner)),
        (3, true, Some(Role::Follower)),
    ];
    assert_eq!(seen.collect::<Vec<_>>(), expected);
    for member in &members {
        assert_eq!(member.address, cluster.places[&member.id].address.to_string());
        let status = member.status.as_ref().expect("the member responds");
        assert!(status.applied_index <= status.last_log_index);
        assert!(status.lease_left_ms > 0, "{member:?}");
    }
    // A learner cannot write.
    let got = cluster.handle(2).propose(crate::toy::add(1, 51), DEADLINE / 60).await;
    assert!(got.is_err(), "{got:?}");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn leadership_can_be_transferred_through_any_node() {
    let mut cluster = Cluster::start(3).await;
    for (through, to) in [(1, 2), (3, 3), (2, 1)] {
        cluster.handle(through).transfer_leader(to, DEADLINE).await.expect("hands over");
        until("the new leader", || cluster.handle(to).status().role == Role::Leader).await;
        propose(&cluster.handle(through), to).await;
    }
    let got = cluster.handle(1).transfer_leader(9, DEADLINE).await;
    assert!(matches!(got, Err(MemberError::Rejected(_))), "{got:?}");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_removed_node_gets_no_data_and_its_id_is_never_reused() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    // The leader can be removed, too; another node takes over.
    let through = leader % 3 + 1;
    cluster.handle(through).remove_member(leader, DEADLINE).await.expect("removes");
    let rest = [1, 2, 3].into_iter().filter(|id| *id != leader).collect::<Vec<_>>();
    cluster.leader_among(&rest).await;
    for id in &rest {
        propose(&cluster.handle(*id), 10 + id).await;
        let members = cluster.handle(*id).members().await;
        assert_eq!(members.iter().map(|m| m.id).collect::<Vec<_>>(), rest);
    }
    let gone = cluster.handle(leader);
    until("the lease expires", || !gone.may_serve()).await;
    assert!(gone.propose(crate::toy::add(1, 1), DEADLINE / 60).await.is_err());
    // Removal is idempotent.
    cluster.handle(rest[0]).remove_member(leader, DEADLINE).await.expect("was removed");
    // A new directory under the old id is not admitted.
    cluster.stop(leader).await;
    std::fs::remove_dir_all(cluster.data_dir(leader)).expect("removes");
    let address = cluster.places[&leader].address;
    let targets = rest
        .iter()
        .map(|id| JoinTarget { node: *id, address: cluster.places[id].address.to_string() });
    let config = cluster.config(leader, address);
    let joining = Node::join(config, Counter::default(), targets.collect(), |_| {});
    let rejected = joining.await.map(|_| ()).expect_err("a removed id is never admitted");
    assert!(rejected.to_string().contains("was removed"), "{rejected}");
    // The removal survives a restart of the cluster.
    for id in &rest {
        cluster.stop(*id).await;
        cluster.restart(*id).await;
    }
    cluster.ready(rest[0]).await;
    cluster.handle(rest[0]).remove_member(leader, DEADLINE).await.expect("is known as removed");
    cluster.stop_all().await;
}

/// The removed nodes are isolated or down, so no log entry informs them.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_node_removed_while_unreachable_reports_its_removal_on_return() {
    let mut cluster = Cluster::start(4).await;
    cluster.join(5, |config| config.voter = false).await.expect("joins");
    for id in 1..=5 {
        cluster.ready(id).await;
    }
    cluster.handle(1).transfer_leader(1, DEADLINE).await.expect("leads");
    let through = cluster.handle(1);
    // Remove a stopped voter, an isolated voter, and an isolated learner, which never starts an
    // election.
    cluster.stop(4).await;
    through.remove_member(4, DEADLINE).await.expect("removes");
    cluster.links.isolate(3, [1, 2, 5]);
    cluster.links.isolate(5, [1, 2, 3]);
    until("both are isolated", || [3, 5].iter().all(|id| !cluster.handle(*id).may_serve())).await;
    for id in [3, 5] {
        through.remove_member(id, DEADLINE).await.expect("removes");
    }
    let reports_removal = |cluster: &Cluster, id: u64| match cluster.handle(id).not_ready() {
        Some(NotReady::ReportedRemoved { by }) => [1, 2].contains(&by),
        _ => false,
    };
    assert!(
        !reports_removal(&cluster, 3) && !reports_removal(&cluster, 5),
        "a removal was reported without a peer"
    );
    cluster.links.heal();
    cluster.restart(4).await;
    for id in [3, 4, 5] {
        until(&format!("node {id} reports its removal"), || reports_removal(&cluster, id)).await;
        assert!(!cluster.handle(id).may_serve());
    }
    // The node also reports its removal after a restart with an intact store.
    cluster.stop(3).await;
    cluster.restart(3).await;
    until("node 3 reports its removal again", || reports_removal(&cluster, 3)).await;
    // The remaining members are unaffected.
    propose(&cluster.handle(2), 77).await;
    assert_eq!((cluster.handle(1).not_ready(), cluster.handle(2).not_ready()), (None, None));
    // The report does not depend on the leader that the learner knew.
    cluster.stop(5).await;
    cluster.stop(1).await;
    cluster.restart(5).await;
    let by_node_2 = || cluster.handle(5).not_ready() == Some(NotReady::ReportedRemoved { by: 2 });
    until("another voter informs the learner", by_node_2).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_wiped_node_is_not_the_member_whose_id_it_has() {
    let mut cluster = Cluster::start(3).await;
    cluster.handle(1).transfer_leader(1, DEADLINE).await.expect("leads");
    propose(&cluster.handle(1), 1).await;
    cluster.stop(3).await;
    std::fs::remove_dir_all(cluster.data_dir(3)).expect("removes");
    let address = cluster.places[&3].address;
    let got = Node::start(cluster.config(3, address), Counter::default(), false).await.map(|_| ());
    assert!(matches!(got, Err(StartError::NotInitialized { .. })), "{got:?}");
    // A node bootstrapped under the old id is not the known member, and gets no data.
    let config = cluster.config(3, address);
    let impostor = Node::start(config, Counter::default(), true).await.expect("founds");
    impostor.handle().ready().await;
    for id in 2..=9 {
        propose(&cluster.handle(id % 2 + 1), id).await;
    }
    assert_eq!(impostor.handle().journal().head(b"\x01"), 0);
    assert_eq!(cluster.handle(1).status().leader, Some(1));
    impostor.shutdown().await.expect("stops");
    // The old id is removed, and a new one joins.
    cluster.handle(2).remove_member(3, DEADLINE).await.expect("removes");
    cluster.join(4, |_| {}).await.expect("joins");
    cluster.voters(3).await;
    cluster.ready(4).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn removal_that_would_leave_no_quorum_is_rejected() {
    let mut cluster = Cluster::start(2).await;
    let leader = cluster.leader().await;
    let other = 3 - leader;
    cluster.stop(other).await;
    let handle = cluster.handle(leader);
    // With one of two voters down, there is no quorum, and a removal cannot create one.
    let got = handle.remove_member(leader, DEADLINE / 10).await;
    assert!(got.is_err(), "{got:?}");
    cluster.restart(other).await;
    cluster.ready(other).await;
    let handle = cluster.handle(other);
    until_async("the removal", async || handle.remove_member(leader, DEADLINE / 10).await.is_ok())
        .await;
    let got = handle.remove_member(other, DEADLINE).await;
    assert!(matches!(got, Err(MemberError::Rejected(_))), "the last voter was removed: {got:?}");
    cluster.stop_all().await;
}
