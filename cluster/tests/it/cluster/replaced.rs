//! A node that lost its disk returns under its id, but never with its old vote.

use authrai_cluster::{
    Admission, Config, Handle, JoinTarget, MemberError, MemberRejection, Node, StartError,
    WaitingNode,
};

use crate::cluster::harness::{Cluster, DEADLINE, admission, propose_retrying, until, until_async};
use crate::toy::Counter;

/// Wipes the stopped node `id`, and replaces it through another node. `voter` is the only role in
/// which it may return.
async fn replace(cluster: &mut Cluster, id: u64, voter: bool) {
    std::fs::remove_dir_all(cluster.data_dir(id)).expect("removes");
    let handle = cluster.handle(cluster.leader().await);
    let target = |node| JoinTarget { node, address: cluster.places[&node].address.to_string() };
    let targets: Vec<_> = cluster.running().into_iter().map(target).collect();
    let address = cluster.places[&id].address;
    let wrong = Config { voter: !voter, ..cluster.config(id, address) };
    cluster.certify(&wrong);
    assert_role_is_rejected(wrong, targets.clone()).await;

    let config = Config { voter, ..cluster.config(id, address) };
    cluster.certify(&config);
    let machine = Counter::default();
    let joining = tokio::spawn(Node::join(config, machine.clone(), targets, |_| {}));
    let request = request_of(&handle, id, true).await;
    assert_eq!(request.voter, voter, "the role that `cluster replace` confirms");
    let admitted = handle.admit_member(admission(&request), "operator", DEADLINE).await;
    assert_eq!(admitted, Err(MemberError::Rejected(MemberRejection::IdTaken)));
    let other_role = Admission { voter: !voter, ..admission(&request) };
    let replaced = handle.replace_member(other_role, "operator", DEADLINE).await;
    assert_eq!(replaced, Err(MemberError::Rejected(MemberRejection::OtherRole)));
    handle.replace_member(admission(&request), "operator", DEADLINE).await.expect("replaces");
    cluster.set_running(id, joining.await.expect("ends").expect("joins"), machine);
    let own = cluster.handle(id);
    until("its role", || own.is_voter(id) == voter).await;
    cluster.ready(id).await;
}

async fn assert_role_is_rejected(config: Config, targets: Vec<JoinTarget>) {
    let joining = Node::join(config, Counter::default(), targets, |_| panic!("it is waiting"));
    let detail = MemberRejection::OtherRole.to_string();
    assert_eq!(Box::pin(joining).await.err(), Some(StartError::NotAdmitted { detail }));
}

/// Waits for node `id` to ask for a member's place, or else for an admission.
async fn request_of(handle: &Handle<Counter>, id: u64, replaces: bool) -> WaitingNode {
    let mut request = None;
    until_async("the node's request", async || {
        let mut waiting = handle.waiting().await.into_iter();
        request = waiting.find(|it| (it.id, it.replaces) == (id, replaces));
        request.is_some()
    })
    .await;
    request.expect("was found")
}

/// Node 1 created the cluster, so its replacement replays a log in which node 1 is the only voter.
/// Node 2's replacement then replays a log in which its leader has another data directory.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn wiped_nodes_return_under_their_ids_and_can_lead() {
    let mut cluster = Cluster::start(3).await;
    for id in [1, 2] {
        cluster.stop(id).await;
        replace(&mut cluster, id, true).await;
        cluster.voters(3).await;
        while cluster.handle(3).transfer_leader(id, DEADLINE).await.is_err() {
            propose_retrying(&cluster.handle(3), 100).await;
        }
        propose_retrying(&cluster.handle(id), id).await;
    }
    assert_eq!(cluster.handle(2).status().removed, Vec::<u64>::new());
    cluster.stop(3).await;
    propose_retrying(&cluster.handle(1), 3).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_replaced_learner_gets_a_vote_only_if_an_operator_has_promoted_it() {
    let mut cluster = Cluster::with_learners(1).await;
    cluster.stop(4).await;
    replace(&mut cluster, 4, false).await;
    // The node restarts with a voter's certificate.
    cluster.stop(4).await;
    cluster.restart(4).await;
    let handle = cluster.handle(1);
    let promotion = request_of(&handle, 4, false).await;
    assert!(promotion.voter && !handle.is_voter(4));
    // The node loses its disk again before the promotion takes effect.
    cluster.stop(4).await;
    handle.admit_member(admission(&promotion), "operator", DEADLINE).await.expect("admits");
    replace(&mut cluster, 4, true).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_id_that_is_admitted_as_a_learner_cannot_ask_for_a_vote_with_another_directory() {
    let mut cluster = Cluster::start(1).await;
    let (handle, address) = (cluster.handle(1), cluster.places[&1].address);
    let learner = Admission { node: 2, fingerprint: [7; 32], directory: 7, voter: false };
    handle.admit_member(learner, "operator", DEADLINE).await.expect("admits");
    let targets = vec![JoinTarget { node: 1, address: address.to_string() }];
    let config = cluster.config(2, address);
    assert_role_is_rejected(config, targets).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_running_member_is_not_replaced() {
    let mut cluster = Cluster::start(2).await;
    for node in [1, 2] {
        let other = Admission { node, fingerprint: [7; 32], directory: 7, voter: true };
        let replaced = cluster.handle(1).replace_member(other, "operator", DEADLINE).await;
        assert_eq!(replaced, Err(MemberError::Rejected(MemberRejection::StillRunning)));
    }
    cluster.stop_all().await;
}
