//! Attacks on a node's trust in the leaders that other nodes report to it.

use super::*;
use crate::peer::wire::members::{VotersRequest, VotersResponse};

/// Starts node 2 as a learner in the victim's cluster, with these join targets.
async fn join_learner(victim: &Victim, join_targets: Vec<JoinTarget>) -> Node<Counter> {
    let config = Config {
        node_id: 2,
        voter: false,
        snapshot_every_entries: 5,
        peers: Some(learner_peers(&victim.ca, victim.dir.path(), 2)),
        ..Config::new(victim.dir.path().join("data-2"))
    };
    let through = victim.handle();
    let admit = move |waiting: &WaitingNode| {
        let WaitingNode { id: node, fingerprint, directory, voter, .. } = *waiting;
        let admission = Admission { node, fingerprint, directory, voter };
        tokio::spawn(async move { through.admit_member(admission, "operator", DEADLINE).await });
    };
    let joining = Node::join(config, Counter::default(), join_targets, admit);
    let node = tokio::time::timeout(DEADLINE, joining).await.expect("in time").expect("joins");
    tokio::time::timeout(DEADLINE, node.handle().ready()).await.expect("ready in time");
    node
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_as_join_target_cannot_lead_after_the_first_lease() {
    let victim = Victim::start().await;
    let term = victim.term();
    victim.learner(3, "127.0.0.1:1".into()).await;
    let leader = target(&victim.node).address;
    let join_targets = [
        JoinTarget { node: 3, address: "127.0.0.1:1".into() },
        JoinTarget { node: 1, address: leader },
    ];
    // On the second start, the node's snapshot makes it a member from the outset.
    for time in ["joins", "joins again"] {
        let node = join_learner(&victim, join_targets.to_vec()).await;
        let append = forged(&victim, 3, term + 1);
        let response = victim.send_to(&node, 3, Rpc::Append, &append).await;
        assert!(response.is_err(), "{time}: {response:?}");
        assert_eq!(node.handle().status().term, term, "{time}");
        for _ in 0..10 {
            victim.check_unharmed(term).await;
        }
        let metrics = node.handle().core.raft.metrics();
        wait_until("it writes a snapshot", || metrics.borrow_watched().snapshot.is_some()).await;
        node.shutdown().await.expect("stops");
    }
    victim.node.shutdown().await.expect("stops");
}

/// Each rejected message makes the node look up the leader, which has the attacker's id.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leaders_certificate_with_another_data_directory_cannot_lead() {
    let victim = Victim::start().await;
    let (term, address) = (victim.term(), target(&victim.node).address);
    let node = join_learner(&victim, vec![JoinTarget { node: 1, address }]).await;
    for attempt in 0..20 {
        let response = victim.send_to(&node, 1, Rpc::Append, &forged(&victim, 1, term + 1)).await;
        assert!(response.is_err(), "attempt {attempt}: {response:?}");
        victim.check_unharmed(term).await;
    }
    node.shutdown().await.expect("stops");
    victim.node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_vouches_only_for_voters_in_a_newer_membership() {
    let victim = Victim::start().await;
    victim.learner(3, "127.0.0.1:1".into()).await;
    let newest = victim.handle().last_log_index();

    for (after, expected) in [(None, vec![1]), (Some(newest), vec![])] {
        let response = victim.send(3, Rpc::Voters, &VotersRequest { after }).await;
        let response = VotersResponse::from_wire(&response.expect("responds")).expect("decodes");
        assert_eq!(response.voters.into_keys().collect::<Vec<_>>(), expected);
    }
    victim.node.shutdown().await.expect("stops");
}
