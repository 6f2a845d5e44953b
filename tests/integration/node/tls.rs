//! TLS for the API, with real handshakes.

use std::{fs, path::Path};

use authrai::server::Server;
use rcgen::{CertificateParams, CertifiedKey, KeyPair, generate_simple_self_signed};
use reqwest::{Certificate, Client, ClientBuilder, Identity, Version, tls};
use rustls::{
    ClientConfig, NamedGroup, RootCertStore,
    pki_types::{CertificateDer, pem::PemObject},
};

use crate::testkit::{
    harness::{TIMEOUT, open, until, until_true},
    process::{Node, authrai, output_of, run_to_end},
};

/// A node that serves TLS, with its files.
struct TlsNode {
    server: Server,
    folder: tempfile::TempDir,
    url: String,
}

impl TlsNode {
    async fn start(settings: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let [certificate, key] =
            ["certificate.pem", "key.pem"].map(|name| folder.path().join(name));
        let files = [("tls.certificate_file", &certificate), ("tls.key_file", &key)];
        let files = files.map(|(key, path)| (key, path.to_str().expect("UTF-8")));
        renew(folder.path());
        let (mut server, config) = open(folder.path(), &[&files, settings].concat()).await;
        server.serve();
        let url = config.local_url(server.address());
        Self { server, folder, url }
    }

    /// Returns the response's HTTP version, or `None` if the request fails.
    async fn answer(&self, client: ClientBuilder) -> Option<Version> {
        let client = client.timeout(TIMEOUT).build().expect("a client");
        let response = client.get(format!("{}/healthz", self.url)).send().await.ok()?;
        assert_eq!(response.status(), 200);
        Some(response.version())
    }

    /// Returns a client that trusts nothing but the current certificate.
    fn trusting(&self) -> ClientBuilder {
        let pem = fs::read(self.folder.path().join("certificate.pem")).expect("a certificate");
        let certificate = Certificate::from_pem(&pem).expect("a certificate");
        Client::builder().tls_certs_only([certificate])
    }
}

/// Writes a new certificate and its key.
fn renew(folder: &Path) {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    fs::write(folder.join("key.pem"), signing_key.serialize_pem()).expect("written");
    fs::write(folder.join("certificate.pem"), cert.pem()).expect("written");
}

#[tokio::test]
async fn a_client_that_requires_post_quantum_key_exchange_connects() {
    let node = TlsNode::start(&[]).await;
    let certificate = CertificateDer::from_pem_file(node.folder.path().join("certificate.pem"));
    let mut roots = RootCertStore::empty();
    roots.add(certificate.expect("a certificate")).expect("a root");

    // Our own clients offer it first, so it needs no second round trip.
    let mut provider = authrai_net::crypto_provider();
    provider.kx_groups.truncate(1);
    assert_eq!(provider.kx_groups[0].name(), NamedGroup::X25519MLKEM768);
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("a supported version")
        .with_root_certificates(roots)
        .with_no_client_auth();

    assert!(node.answer(Client::builder().tls_backend_preconfigured(config)).await.is_some());
    node.server.stop().await.expect("stopped");
}

#[tokio::test]
async fn clients_can_use_tls_1_2_and_1_3_with_http_1_and_2() {
    let node = TlsNode::start(&[]).await;
    assert!(node.url.starts_with("https://"), "{}", node.url);
    for version in [tls::Version::TLS_1_2, tls::Version::TLS_1_3] {
        let client = || node.trusting().min_tls_version(version).max_tls_version(version);
        assert_eq!(node.answer(client()).await, Some(Version::HTTP_2));
        assert_eq!(node.answer(client().http1_only()).await, Some(Version::HTTP_11));
    }
    assert_eq!(node.answer(Client::builder()).await, None, "nobody signed the certificate");
    let plain = node.url.replace("https", "http");
    let response = reqwest::get(format!("{plain}/healthz")).await.expect("a response");
    assert_eq!(response.status(), 400);
    let text = response.text().await.expect("a text");
    assert!(text.contains("Use https://"), "{text}");
    node.server.stop().await.expect("stopped");
}

#[tokio::test]
async fn a_renewed_certificate_is_used_without_a_restart() {
    let node = TlsNode::start(&[]).await;
    let old = node.trusting().build().expect("a client");
    renew(node.folder.path());
    until("the new certificate", async || node.answer(node.trusting()).await).await;
    let url = format!("{}/healthz", node.url);
    assert!(old.get(&url).send().await.is_err(), "the old certificate is still in use");
    node.server.stop().await.expect("stopped");
}

#[tokio::test]
async fn a_client_that_rejects_the_certificate_is_logged_with_the_fix() {
    authrai_net::install_crypto_provider();
    let folder = tempfile::tempdir().expect("a folder");
    let node = Node::dev(&folder.path().join("data"), &["--tls"]);
    let client = Client::builder().timeout(TIMEOUT).build().expect("a client");

    until_true("a warning", async || {
        let response = client.get(format!("https://{}/healthz", node.address())).send().await;
        assert!(response.is_err(), "nobody signed the certificate");
        node.log().contains("check that tls.certificate_file has not expired")
    })
    .await;
}

#[tokio::test]
async fn with_a_client_ca_every_client_needs_a_certificate_from_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let own = |name: &str| {
        let key = KeyPair::generate().expect("a key");
        let params = CertificateParams::new(vec![name.to_owned()]).expect("a name");
        let certificate = params.self_signed(&key).expect("a certificate");
        (certificate.pem(), certificate.pem() + &key.serialize_pem())
    };
    let ((trusted, known), (_, unknown)) = (own("client"), own("client"));
    let ca = folder.path().join("clients.pem");
    fs::write(&ca, trusted).expect("written");
    let node = TlsNode::start(&[("tls.client_ca_file", ca.to_str().expect("UTF-8"))]).await;
    let with = |pem: &str| {
        node.trusting().identity(Identity::from_pem(pem.as_bytes()).expect("an identity"))
    };
    assert_eq!(node.answer(with(&known)).await, Some(Version::HTTP_2));
    assert_eq!(node.answer(with(&unknown)).await, None);
    assert_eq!(node.answer(node.trusting()).await, None);
    node.server.stop().await.expect("stopped");
}

#[tokio::test]
async fn the_container_health_check_works_with_a_certificate_for_another_name() {
    let node = TlsNode::start(&[]).await;
    let file = node.folder.path().join("authrai.toml");
    let path = |name: &str| node.folder.path().join(name).display().to_string();
    let (address, certificate, key) =
        (node.server.address(), path("certificate.pem"), path("key.pem"));
    let config = format!(
        "listen = \"{address}\"\npublic_url = \"https://auth.example.com\"\n[tls]\n\
         certificate_file = \"{certificate}\"\nkey_file = \"{key}\"\n"
    );
    fs::write(&file, config).expect("written");
    until_true("a successful health check", async || {
        let mut health = authrai(&["health", "--config"]);
        health.arg(&file);
        output_of(health).await.status.success()
    })
    .await;
    node.server.stop().await.expect("stopped");
}

#[tokio::test]
async fn a_client_that_never_completes_the_handshake_does_not_delay_shutdown() {
    let node = TlsNode::start(&[]).await;
    let address = node.server.address();
    let _silent = tokio::net::TcpStream::connect(address).await.expect("a connection");
    until_true("a response", async || node.answer(node.trusting()).await.is_some()).await;
    let stopped = tokio::time::timeout(TIMEOUT / 3, node.server.stop()).await;
    stopped.expect("stopped in time").expect("stopped");
}

#[test]
fn a_certificate_that_cannot_be_used_is_named_with_its_key() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("certificate.pem");
    fs::write(&path, "no certificate").expect("written");
    let certificate = format!("tls.certificate_file={}", path.display());
    let key = format!("tls.key_file={}", path.display());
    for (settings, expected) in [
        (&[&*certificate][..], "tls.key_file: it is required with tls.certificate_file"),
        (&[&*key], "tls.certificate_file: it is required with"),
        (&[&*certificate, &*key], "it contains no certificate"),
    ] {
        let mut command = authrai(&["dev", "--listen", "127.0.0.1:0", "--data-dir"]);
        command.arg(folder.path().join("data"));
        settings.iter().for_each(|setting| {
            command.args(["--set", setting]);
        });
        let output = run_to_end(&mut command);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(78) && said.contains(expected), "{said}");
    }
}
