//! Reads a peer's identity and role from the names in its certificate.
//!
//! TLS 1.3 only, with an explicit crypto provider and no session resumption, so every connection
//! authenticates both ends. Open connections outlive the certificates that they began with.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use authrai_codec::Sha256;
use authrai_sys::log_limit::log_limited;
use rustls::client::Resumption;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use webpki::{EndEntityCert, KeyUsage};

use super::config::{ListedNode, PeerConfig};
use crate::base::ids::{ClusterId, Fingerprint};
use crate::base::start_error::StartError;

const SUFFIX: &str = "authrai.internal";
const ALPN: &[u8] = b"h2";

/// Returns the two DNS names that a node's certificate must contain: its identity and its role.
pub fn certificate_names(cluster: &ClusterId, node: u64, voter: bool) -> [String; 2] {
    [certificate_name(cluster, node), role_name(cluster, voter)]
}

fn role_name(cluster: &ClusterId, voter: bool) -> String {
    format!("{}.{}.{SUFFIX}", role(voter), hex::encode(cluster))
}

fn role(voter: bool) -> &'static str {
    if voter { "voter" } else { "learner" }
}

/// Returns the DNS name that identifies `node` in `cluster`.
pub(super) fn certificate_name(cluster: &ClusterId, node: u64) -> String {
    format!("node-{node}.{}.{SUFFIX}", hex::encode(cluster))
}

/// Parses a name into its cluster and node. Only the exact form produced by [`certificate_name`] is
/// valid.
fn parse_name(name: &str) -> Option<(ClusterId, u64)> {
    let (node, rest) = name.strip_prefix("node-")?.split_once('.')?;
    let (digits, suffix) = rest.split_once('.')?;
    let node = node.parse().ok()?;
    let cluster = parse_hex(digits)?;
    (suffix == SUFFIX && certificate_name(&cluster, node) == name).then_some((cluster, node))
}

/// Parses a cluster id of 32 hex digits.
pub fn parse_hex(digits: &str) -> Option<ClusterId> {
    let mut cluster = ClusterId::default();
    hex::decode_to_slice(digits, &mut cluster).ok()?;
    Some(cluster)
}

/// A node's identity and role, as stated in its certificate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Certified {
    pub cluster: ClusterId,
    pub node: u64,
    /// Whether the node may become a voter. Only the membership makes it one.
    pub voter: bool,
    pub fingerprint: Fingerprint,
}

impl Certified {
    /// Reads the first certificate in `chain`, which must name exactly one node and one role.
    pub(crate) fn of(chain: &[CertificateDer<'_>]) -> Option<Certified> {
        let leaf = chain.first()?;
        let certificate = EndEntityCert::try_from(leaf).ok()?;
        let names: Vec<&str> = certificate.valid_dns_names().collect();

        let mut nodes = names.iter().copied().filter_map(parse_name);
        let (cluster, node) = nodes.next()?;
        let voter = names.contains(&role_name(&cluster, true).as_str());
        let learner = names.contains(&role_name(&cluster, false).as_str());
        if nodes.next().is_some() || voter == learner {
            return None;
        }

        Some(Certified { cluster, node, voter, fingerprint: Sha256::digest(leaf) })
    }

    /// Like [`Certified::of`], for a `chain` that was read from `path`.
    fn of_file(path: &Path, chain: &[CertificateDer<'_>]) -> Result<Certified, StartError> {
        Certified::of(chain).ok_or_else(|| {
            let detail = format!(
                "it must contain exactly one name of the form node-ID.CLUSTER.{SUFFIX}, and either \
                 voter.CLUSTER.{SUFFIX} or learner.CLUSTER.{SUFFIX}"
            );
            unusable(path, &detail)
        })
    }

    /// Reads the node certificate in the PEM file at `path`.
    pub(crate) fn read(path: &Path) -> Result<Certified, StartError> {
        Certified::of_file(path, &read_certificates(path)?)
    }
}

/// Returns whether the node certificate in the PEM file at `path` is a voter's.
pub fn is_voter_certificate(path: &Path) -> Result<bool, StartError> {
    Ok(Certified::read(path)?.voter)
}

/// Checks that the certificate at `path` has the role configured in `setting`.
pub(crate) fn check_role(path: &Path, setting: &str, voter: bool) -> Result<(), StartError> {
    if is_voter_certificate(path)? == voter {
        return Ok(());
    }

    let detail = format!(
        "it is a {}'s certificate, but {setting} makes the node a {}. `authrai cluster certs` \
         creates learners' certificates for the nodes in --learner-ids, and voters' for the rest",
        role(!voter),
        role(voter),
    );
    Err(unusable(path, &detail))
}

/// This node's certificate and the TLS settings for verifying peers.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    pub cluster: ClusterId,
    pub node: u64,
    /// The fingerprint of this node's certificate.
    pub fingerprint: Fingerprint,
    /// This node's certificate, followed by any intermediates.
    pub chain: Arc<[CertificateDer<'static>]>,
    roots: Arc<RootCertStore>,
    pub client: Arc<ClientConfig>,
    pub server: Arc<ServerConfig>,
    /// The source address for outbound connections, if configured.
    pub connect_from: Option<IpAddr>,
    /// The certificates that the listed nodes had at startup, by id.
    pub listed: Arc<BTreeMap<u64, Fingerprint>>,
}

impl Credentials {
    /// Loads the files in `config` and checks that the certificate identifies `node`.
    pub(crate) fn of_node(config: &PeerConfig, node: u64) -> Result<Credentials, StartError> {
        let mut roots = RootCertStore::empty();
        for certificate in read_certificates(&config.ca)? {
            roots.add(certificate).map_err(|e| unusable(&config.ca, &e))?;
        }
        let chain = read_certificates(&config.certificate)?;
        let pem = authrai_text::read_file(&config.key).map_err(|e| unusable(&config.key, &e))?;
        let key =
            PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|e| unusable(&config.key, &e))?;
        let Certified { cluster, node: named, fingerprint, .. } =
            Certified::of_file(&config.certificate, &chain)?;

        let roots = Arc::new(roots);
        let provider = Arc::new(default_provider());
        let tls_error = |e: rustls::Error| unusable(&config.certificate, &e);

        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(tls_error)?
            .with_root_certificates(roots.clone())
            .with_client_auth_cert(chain.clone(), key.clone_key())
            .map_err(tls_error)?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        client.resumption = Resumption::disabled();

        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
            .build()
            .map_err(|e| unusable(&config.ca, &e))?;
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(tls_error)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key)
            .map_err(tls_error)?;
        server.alpn_protocols = vec![ALPN.to_vec()];
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;

        if named != node {
            let detail = format!("it names node {named}, but this is node {node}");
            return Err(unusable(&config.certificate, &detail));
        }
        Ok(Credentials {
            cluster,
            node,
            fingerprint,
            chain: chain.into(),
            roots,
            client: Arc::new(client),
            server: Arc::new(server),
            connect_from: config.connect_from,
            listed: Arc::default(),
        })
    }

    /// Checks that peers would accept these credentials, read from `path`, in place of `in_use`.
    pub(crate) fn replacing(self, in_use: &Credentials, path: &Path) -> Result<Self, StartError> {
        if self.cluster != in_use.cluster {
            return Err(unusable(path, &"it belongs to another cluster"));
        }

        self.verify().map_err(|error| {
            unusable(path, &format!("it is not currently valid under peers.ca_file ({error})"))
        })?;
        Ok(Credentials { listed: in_use.listed.clone(), ..self })
    }

    /// Verifies this node's certificate as its peers do, at both ends of a connection.
    fn verify(&self) -> Result<(), webpki::Error> {
        let algorithms = default_provider().signature_verification_algorithms.all;
        let leaf = EndEntityCert::try_from(&self.chain[0])?;
        let roots = &self.roots.roots;
        let now = UnixTime::now();

        for usage in [KeyUsage::client_auth(), KeyUsage::server_auth()] {
            leaf.verify_for_usage(algorithms, roots, &self.chain[1..], now, usage, None, None)?;
        }
        Ok(())
    }

    /// Loads the certificates of the `listed` nodes, and checks each one's identity and role.
    pub(crate) fn with_listed(self, listed: &[ListedNode]) -> Result<Credentials, StartError> {
        let mut fingerprints = BTreeMap::new();
        for ListedNode { id, certificate: path, voter, .. } in listed {
            let certified = Certified::read(path)?;
            if certified.cluster != self.cluster || certified.node != *id {
                let name = certificate_name(&self.cluster, *id);
                let detail = format!("it is listed for node {id}, but lacks {name}");
                return Err(unusable(path, &detail));
            }

            check_role(path, "founding.members", *voter)?;
            fingerprints.insert(*id, certified.fingerprint);
        }
        Ok(Credentials { listed: Arc::new(fingerprints), ..self })
    }
}

/// Adds the fix to the error of a handshake with `peer`. Also logs it, unless the connection merely
/// closed.
pub(super) fn handshake_failed(error: &io::Error, peer: &str) -> io::Error {
    use rustls::{CertificateError as Certificate, Error::InvalidCertificate};
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    let advice = match cause {
        Some(InvalidCertificate(
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. },
        )) => "The peer has a different node id or belongs to another cluster",
        Some(InvalidCertificate(Certificate::UnknownIssuer | Certificate::BadSignature)) => {
            "The peer's certificate was not issued by the CA in peers.ca_file"
        }
        Some(InvalidCertificate(_)) => "Renew the peer's certificate, or correct this node's clock",
        Some(rustls::Error::AlertReceived(_)) => {
            "The peer rejected this node. Renew peers.certificate_file, or check the peer's log"
        }
        _ => "Check that the client uses a node's peers.listen port, not its API port",
    };

    let error =
        io::Error::new(error.kind(), format!("the TLS handshake failed: {error}. {advice}"));
    if cause.is_some() {
        log_limited!(warn, format!("{peer}: {advice}"), "a peer connection failed", peer, %error);
    }
    error
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, StartError> {
    let pem = authrai_text::read_file(path).map_err(|e| unusable(path, &e))?;
    let chain = CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|e| unusable(path, &e))?;
    if chain.is_empty() {
        return Err(unusable(path, &"it contains no certificate"));
    }
    Ok(chain)
}

fn unusable(path: &Path, detail: &dyn std::fmt::Display) -> StartError {
    StartError::Certificate { path: path.into(), detail: detail.to_string() }
}

#[cfg(test)]
mod tests {
    use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;
    use crate::certs::{Ca, Files};

    const CLUSTER: ClusterId = [0xa7; 16];

    #[test]
    fn only_a_certificate_that_peers_accept_replaces_the_one_in_use() {
        let dir = tempfile::tempdir().expect("a directory");
        let dir = dir.path();
        let ca = Ca::new(dir, "ca");
        let load = |Files { certificate, key }| {
            let config = PeerConfig {
                listen: ([127, 0, 0, 1], 0).into(),
                advertise: String::new(),
                connect_from: None,
                ca: ca.path.clone(),
                certificate,
                key,
            };
            Credentials::of_node(&config, 1)
        };
        let in_use = load(ca.issue(dir, &CLUSTER, 1)).expect("usable");
        let replaces = |files| load(files).and_then(|new| new.replacing(&in_use, dir)).is_ok();
        let changed =
            |change: fn(&mut CertificateParams)| ca.issue_with(dir, &CLUSTER, 1, true, change);

        assert!(replaces(changed(|_| {})));
        assert!(!replaces(changed(|params| params.not_after = date_time_ymd(2001, 1, 1))));
        assert!(!replaces(changed(|params| params.not_before = date_time_ymd(4000, 1, 1))));
        assert!(!replaces(changed(|params| params.extended_key_usages = vec![ClientAuth])));
        assert!(!replaces(changed(|params| params.extended_key_usages = vec![ServerAuth])));
        assert!(!replaces(Ca::new(dir, "other").issue(dir, &CLUSTER, 1)), "another CA");
        assert!(!replaces(ca.issue(dir, &[9; 16], 1)), "another cluster");

        let files = changed(|_| {});
        let other_key = KeyPair::generate().expect("a key").serialize_pem();
        std::fs::write(&files.key, other_key).expect("writes");
        assert!(!replaces(files), "another key");
    }

    #[test]
    fn names_identify_one_node_and_are_canonical() {
        let name = certificate_name(&CLUSTER, 12);
        assert_eq!(name, format!("node-12.{}.authrai.internal", "a7".repeat(16)));
        assert_eq!(parse_name(&name), Some((CLUSTER, 12)));
        let digits = "a7".repeat(16);
        for other in [
            format!("node-012.{digits}.authrai.internal"),
            format!("node-+1.{digits}.authrai.internal"),
            format!("node-1.{}.authrai.internal", digits.to_uppercase()),
            format!("node-1.{}.authrai.internal", &digits[1..]),
            format!("node-1.{digits}.authrai.internal.example"),
            format!("node-1.{digits}.example.authrai.internal"),
            format!("*.{digits}.authrai.internal"),
            "node-1".to_owned(),
        ] {
            assert_eq!(parse_name(&other), None, "{other}");
        }
    }

    #[test]
    fn a_certificate_needs_exactly_one_role_in_its_own_cluster() {
        let voter = role_name(&CLUSTER, true);
        let learner = role_name(&CLUSTER, false);
        for (mut names, expected) in [
            (vec![voter.clone()], Some(true)),
            (vec![learner.clone()], Some(false)),
            (vec![], None),
            (vec![voter.replace("voter", "*")], None),
            (vec![voter, learner], None),
            (vec![role_name(&[1; 16], true)], None),
        ] {
            names.push(certificate_name(&CLUSTER, 1));
            let issued = rcgen::generate_simple_self_signed(names.clone()).expect("issued");
            let certified = Certified::of(std::slice::from_ref(issued.cert.der()));
            assert_eq!(certified.map(|certified| certified.voter), expected, "{names:?}");
        }
    }

    #[test]
    fn cluster_ids_are_parsed_from_hex_digits() {
        assert_eq!(parse_hex(&hex::encode(CLUSTER)), Some(CLUSTER));
        for bad in ["", "a7", &"zz".repeat(16), &"a7".repeat(17), &"é".repeat(16)] {
            assert_eq!(parse_hex(bad), None, "{bad}");
        }
    }
}
