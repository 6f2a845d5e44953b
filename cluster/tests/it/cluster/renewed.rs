//! Nodes reload their certificate files.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::cluster::certs::Ca;
use crate::cluster::harness::{CLUSTER, Cluster, propose_retrying, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_running_node_adopts_a_new_certificate_key_and_ca() {
    let mut cluster = Cluster::start(2).await;
    cluster.ca = Ca::new(cluster.dir.path(), "ca");
    let files = cluster.ca.issue(cluster.dir.path(), &CLUSTER, 1);
    let renewed = CertificateDer::from_pem_file(files.certificate).expect("a certificate");

    let handle = cluster.handle(1);
    until("the reload", || handle.peer_certificate().as_ref() == Some(&renewed)).await;

    // Node 2 returns with the new CA alone, and neither node can commit without the other.
    cluster.stop(2).await;
    cluster.restart(2).await;
    cluster.ready(2).await;
    propose_retrying(&cluster.handle(2), 1).await;
    cluster.stop_all().await;
}
