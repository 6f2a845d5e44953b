//! Peers without a valid certificate get no response.

use std::time::Duration;

use authrai_cluster::backup::{Contents, RestoreError, restore};
use authrai_cluster::{Config, JoinTarget, Node, PeerConfig, StartError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::cluster::certs::{Ca, Files};
use crate::cluster::harness::{CLUSTER, Cluster, DEADLINE, admit, propose};
use crate::cluster::links::address_of;
use crate::support::read_all;
use crate::toy::{Counter, add};

/// Tries to join with the certificate `files` and the trusted `ca`. A rejected node retries, so
/// this gives up after `patience`.
async fn join_with(
    cluster: &Cluster,
    ca: &Ca,
    files: Files,
    patience: Duration,
) -> Result<(), StartError> {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config {
        node_id: 7,
        peers: Some(PeerConfig {
            listen: (address_of(7), 0).into(),
            advertise: String::new(),
            connect_from: Some(address_of(7)),
            ca: ca.path.clone(),
            certificate: files.certificate,
            key: files.key,
        }),
        ..Config::new(dir.path())
    };
    let target = JoinTarget { node: 1, address: cluster.places[&1].address.to_string() };
    let admitting = tokio::spawn(admit(cluster.handle(1), 7));
    let joining = Node::join(config, Counter::default(), vec![target], |_| {});
    let joined = tokio::time::timeout(patience, joining).await;
    admitting.abort();
    match joined {
        Ok(joined) => joined.map(|_| ()),
        Err(_) => Err(StartError::NotAdmitted { detail: "no answer".into() }),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn certificates_for_another_cluster_ca_or_node_are_rejected() {
    let mut cluster = Cluster::start(1).await;
    let dir = cluster.dir.path().to_owned();
    let other_ca = Ca::new(&dir, "other");
    let others_dir = tempfile::tempdir().expect("a directory");
    let brief = Duration::from_secs(2);
    // First another CA, then the right CA with a certificate from another one.
    let files = other_ca.issue(others_dir.path(), &CLUSTER, 7);
    assert!(join_with(&cluster, &other_ca, files, brief).await.is_err(), "another CA");
    let files = other_ca.issue(others_dir.path(), &CLUSTER, 7);
    assert!(join_with(&cluster, &cluster.ca, files, brief).await.is_err(), "signed by another CA");
    let files = cluster.ca.issue(&dir, &[9; 16], 7);
    assert!(join_with(&cluster, &cluster.ca, files, brief).await.is_err(), "another cluster");
    // A node with another node's certificate does not even start.
    let files = cluster.ca.issue(&dir, &CLUSTER, 8);
    let got = join_with(&cluster, &cluster.ca, files, DEADLINE).await;
    assert!(matches!(got, Err(StartError::Certificate { .. })), "{got:?}");
    // The right certificate is accepted, so the others were not rejected for a different reason.
    let files = cluster.ca.issue(&dir, &CLUSTER, 7);
    assert_eq!(join_with(&cluster, &cluster.ca, files, DEADLINE).await, Ok(()));
    propose(&cluster.handle(1), 1).await;
    assert_eq!(cluster.handle(1).members().await.len(), 2);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn connections_without_a_certificate_get_no_response() {
    let mut cluster = Cluster::new();
    cluster.found(1).await;
    let node = cluster.places[&1].node.as_ref().expect("running");
    let address = node.peer_address().expect("an address");
    // Plain HTTP/1.1, HTTP/2 without TLS, and an empty request.
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".as_slice();
    for request in [b"GET / HTTP/1.1\r\n\r\n".as_slice(), preface, b""] {
        let mut stream = TcpStream::connect(address).await.expect("connects");
        stream.write_all(request).await.expect("sends");
        let mut response = Vec::new();
        let reading = tokio::time::timeout(DEADLINE, stream.read_to_end(&mut response)).await;
        // The response contains at most a TLS alert.
        assert!(reading.is_ok(), "the connection is closed");
        assert!(response.len() <= 7, "{:?}", String::from_utf8_lossy(&response));
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_backup_cannot_be_restored_with_certificates_of_its_original_cluster() {
    let cluster = Cluster::start(1).await;
    let backup = cluster.handle(1).backup("test".into(), DEADLINE).await.expect("begins");
    let bytes = read_all(backup).await;
    let dir = tempfile::tempdir().expect("a directory");
    let restore_as = |config: Config| {
        let config = Config { data_dir: dir.path().join("data"), node_id: 1, ..config };
        let first = |_: &Counter, _: &Contents, _| Ok(add(0, 1));
        restore(&config, Counter::default(), bytes.as_slice(), first, |_| Ok(()))
    };
    let config = |id| cluster.config(id, (address_of(id), 1).into());
    let result = restore_as(config(1));
    assert!(matches!(result, Err(RestoreError::SameCluster { .. })), "{result:?}");
    let result = restore_as(config(2));
    let certificate = matches!(result, Err(RestoreError::Start(StartError::Certificate { .. })));
    assert!(certificate, "the certificate of another node: {result:?}");
    // The restore succeeds with a certificate for another cluster.
    let files = cluster.ca.issue(dir.path(), &[0xab; 16], 1);
    let mut config = config(1);
    let peers = config.peers.as_mut().expect("peer settings");
    (peers.certificate, peers.key) = (files.certificate, files.key);
    assert_eq!(restore_as(config).expect("restores").cluster, [0xab; 16]);
}
