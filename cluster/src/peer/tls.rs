//! Identifies peers by the names in their certificates.
//!
//! TLS 1.3 only, with an explicit crypto provider and no session resumption, so every connection
//! authenticates both ends.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use sha2::{Digest, Sha256};
use webpki::EndEntityCert;

use super::config::{ListedNode, PeerConfig};
use crate::base::ids::{ClusterId, Fingerprint};
use crate::base::start_error::StartError;

const SUFFIX: &str = "authrai.internal";
const ALPN: &[u8] = b"h2";

/// Returns the DNS name that the certificate of `node` in `cluster` must contain.
pub fn certificate_name(cluster: &ClusterId, node: u64) -> String {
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
    hex::decode_to_slice(digits, &mut cluster).ok().map(|()| cluster)
}

/// Returns the cluster and node that `certificate` identifies, if it contains exactly one name of
/// that form.
pub(crate) fn holder(certificate: &CertificateDer<'_>) -> Option<(ClusterId, u64)> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    let mut names = certificate.valid_dns_names().filter_map(parse_name);
    let name = names.next()?;
    names.next().is_none().then_some(name)
}

/// Returns the SHA-256 hash of `certificate`.
pub(crate) fn fingerprint(certificate: &CertificateDer<'_>) -> Fingerprint {
    Sha256::digest(certificate).into()
}

/// This node's certificate and the TLS settings for verifying peers.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    pub cluster: ClusterId,
    pub node: u64,
    /// The fingerprint of this node's certificate.
    pub fingerprint: Fingerprint,
    pub client: Arc<ClientConfig>,
    pub server: Arc<ServerConfig>,
    /// The source address for outbound connections, if configured.
    pub connect_from: Option<IpAddr>,
    /// The certificates of the listed nodes, by id.
    pub listed: Arc<BTreeMap<u64, Fingerprint>>,
}

impl Credentials {
    /// Loads the files in `config` and checks that the certificate identifies `node`.
    pub(crate) fn of_node(config: &PeerConfig, node: u64) -> Result<Credentials, StartError> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(&config.ca)? {
            roots.add(certificate).map_err(|e| unusable(&config.ca, &e))?;
        }
        let chain = certificates(&config.certificate)?;
        let key =
            PrivateKeyDer::from_pem_file(&config.key).map_err(|e| unusable(&config.key, &e))?;
        let (cluster, named) = chain.first().and_then(holder).ok_or_else(|| {
            let want = format!("node-<id>.<32 hex digits of the cluster id>.{SUFFIX}");
            let detail = format!("it must contain exactly one name of the form {want}");
            unusable(&config.certificate, &detail)
        })?;
        let (roots, provider) = (Arc::new(roots), Arc::new(ring::default_provider()));
        let wrong = |e: rustls::Error| unusable(&config.certificate, &e);
        let own = chain.first().map(fingerprint).unwrap_or_default();
        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(wrong)?
            .with_root_certificates(roots.clone())
            .with_client_auth_cert(chain.clone(), key.clone_key())
            .map_err(wrong)?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        client.resumption = Resumption::disabled();
        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider.clone())
            .build()
            .map_err(|e| unusable(&config.ca, &e))?;
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(wrong)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, key)
            .map_err(wrong)?;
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
            fingerprint: own,
            client: Arc::new(client),
            server: Arc::new(server),
            connect_from: config.connect_from,
            listed: Arc::default(),
        })
    }

    /// Loads the certificates of the `listed` nodes, and checks that each identifies its node.
    pub(crate) fn with_listed(self, listed: &[ListedNode]) -> Result<Credentials, StartError> {
        let load = |ListedNode { id, certificate: path, .. }: &ListedNode| {
            let chain = certificates(path)?;
            let own = chain.first().filter(|first| holder(first) == Some((self.cluster, *id)));
            let name = certificate_name(&self.cluster, *id);
            let wrong = || unusable(path, &format!("it is listed for node {id}, but lacks {name}"));
            Ok((*id, fingerprint(own.ok_or_else(wrong)?)))
        };
        let listed = Arc::new(listed.iter().map(load).collect::<Result<_, StartError>>()?);
        Ok(Credentials { listed, ..self })
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, StartError> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    let read: Vec<_> = read.map_err(|e| unusable(path, &e))?;
    if read.is_empty() {
        return Err(unusable(path, &"it contains no certificate"));
    }
    Ok(read)
}

fn unusable(path: &Path, detail: &dyn std::fmt::Display) -> StartError {
    StartError::Certificate { path: path.into(), detail: detail.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: ClusterId = [0xa7; 16];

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
    fn cluster_ids_are_parsed_from_hex_digits() {
        assert_eq!(parse_hex(&hex::encode(CLUSTER)), Some(CLUSTER));
        for bad in ["", "a7", &"zz".repeat(16), &"a7".repeat(17), &"é".repeat(16)] {
            assert_eq!(parse_hex(bad), None, "{bad}");
        }
    }
}
