//! An operator decides which nodes join the cluster and which of them vote.

use authrai_cluster::{
    Admission, Config, JoinTarget, MemberError, MemberRejection, Node, Role, StartError,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use sha2::{Digest, Sha256};

use crate::cluster::harness::{Cluster, DEADLINE, admission, propose, until, until_async, waiting};
use crate::cluster::links::address_of;
use crate::toy::Counter;

const BY: &str = "operator";

/// Returns the SHA-256 of the certificate in `config`.
fn fingerprint(config: &Config) -> [u8; 32] {
    let path = &config.peers.as_ref().expect("peer settings").certificate;
    let certificate = CertificateDer::from_pem_file(path).expect("a certificate");
    Sha256::digest(certificate).into()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_joining_node_waits_until_an_operator_admits_its_certificate_and_directory() {
    let mut cluster = Cluster::start(1).await;
    let handle = cluster.handle(1);
    let before = propose(&handle, 1).await;
    let config = Config { voter: false, ..cluster.config(2, (address_of(2), 1).into()) };
    cluster.certify(&config);
    let own = fingerprint(&config);
    let target = JoinTarget { node: 1, address: cluster.places[&1].address.to_string() };
    let (report, reported) = tokio::sync::oneshot::channel();
    let joining = Node::join(config, Counter::default(), vec![target], move |request| {
        let _ = report.send(request.clone());
    });
    let joining = tokio::spawn(joining);
    let reported =
        tokio::time::timeout(DEADLINE, reported).await.expect("in time").expect("a waiting node");
    let shown = waiting(&handle, 2).await.expect("the request");
    assert_eq!(shown, reported, "the node and the leader report the same request");
    assert_eq!((shown.fingerprint, shown.voter), (own, false));
    // The node has retried its request, and nothing was written.
    assert_eq!(handle.last_log_index(), before);
    assert_eq!(handle.members().await.len(), 1);
    let right = admission(&shown);
    for (wrong, why) in [
        (Admission { fingerprint: [7; 32], ..right }, MemberRejection::OtherNode),
        (Admission { directory: right.directory ^ 1, ..right }, MemberRejection::OtherNode),
        (Admission { voter: true, ..right }, MemberRejection::OtherRole),
    ] {
        let got = handle.admit_member(wrong, BY, DEADLINE).await;
        assert_eq!(got, Err(MemberError::Rejected(why)));
    }
    assert_eq!(handle.last_log_index(), before);
    handle.admit_member(right, BY, DEADLINE).await.expect("admits");
    let node = tokio::time::timeout(DEADLINE, joining).await.expect("in time").expect("ends");
    let node = node.expect("joins");
    until("the learner role", || node.handle().status().role == Role::Learner).await;
    // A second admission changes nothing.
    handle.admit_member(right, BY, DEADLINE).await.expect("is admitted");
    node.shutdown().await.expect("stops");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn learner_is_promoted_only_by_an_operator() {
    let mut cluster = Cluster::start(1).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    cluster.ready(2).await;
    let config = cluster.config(2, cluster.places[&2].address);
    assert!(config.voter, "the configuration requests a vote");
    cluster.stop(2).await;
    cluster.restart_with(2, config).await;
    cluster.ready(2).await;
    let handle = cluster.handle(1);
    let mut request = None;
    until_async("a request for a vote", async || {
        request = waiting(&handle, 2).await;
        request.is_some()
    })
    .await;
    let request = request.expect("a request");
    let before = propose(&handle, 1).await;
    for _ in 0..3 {
        until_async("a request", async || waiting(&handle, 2).await.is_some()).await;
    }
    assert_eq!(handle.last_log_index(), before, "a request writes nothing");
    assert!(!handle.is_voter(2));
    let other = Admission { fingerprint: [7; 32], ..admission(&request) };
    let got = handle.admit_member(other, BY, DEADLINE).await;
    assert_eq!(got, Err(MemberError::Rejected(MemberRejection::OtherNode)));
    // An operator can also promote the node through the node itself.
    handle.admit_member(admission(&request), BY, DEADLINE).await.expect("admits");
    until("the vote", || handle.is_voter(2)).await;
    until_async("no waiting node", async || handle.waiting().await.is_empty()).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_node_cannot_join_through_a_learner_or_outside_its_certified_role() {
    let mut cluster = Cluster::start(1).await;
    cluster.join(2, |config| config.voter = false).await.expect("joins");
    let learner = JoinTarget { node: 2, address: cluster.places[&2].address.to_string() };
    let config = cluster.config(3, (address_of(3), 1).into());

    let joined = Node::join(config.clone(), Counter::default(), vec![learner], |_| {}).await;
    let detail = MemberRejection::ThroughLearner.to_string();
    assert_eq!(joined.err(), Some(StartError::NotAdmitted { detail }));

    let started = Node::start(Config { voter: false, ..config }, Counter::default(), false).await;
    let error = started.expect_err("the roles differ").to_string();
    assert!(error.contains("a voter's certificate, but peers.voter"), "{error}");
    cluster.stop_all().await;
}
