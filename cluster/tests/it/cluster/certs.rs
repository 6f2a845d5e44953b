//! A CA and node certificates for tests.

use std::path::{Path, PathBuf};

use authrai_cluster::{ClusterId, certificate_names};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256,
};

/// A CA with its certificate in a file.
pub struct Ca {
    issuer: CertifiedIssuer<'static, KeyPair>,
    pub path: PathBuf,
}

/// A node certificate's files.
#[derive(Debug, Clone)]
pub struct Files {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Generates a P-256 key. With the default, P-384, handshakes take a third of a test's CPU time.
fn new_key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("a key")
}

impl Ca {
    pub fn new(dir: &Path, name: &str) -> Ca {
        let mut params = CertificateParams::new(Vec::new()).expect("parameters");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let issuer = CertifiedIssuer::self_signed(params, new_key());
        let issuer = issuer.expect("a CA");
        let path = dir.join(format!("{name}.pem"));
        std::fs::write(&path, issuer.pem()).expect("writes");
        Ca { issuer, path }
    }

    /// Issues a voter's certificate for `node` of `cluster`.
    pub fn issue(&self, dir: &Path, cluster: &ClusterId, node: u64) -> Files {
        self.issue_as(dir, cluster, node, true)
    }

    /// Issues a certificate in either role, overwriting the node's previous files in `dir`.
    pub fn issue_as(&self, dir: &Path, cluster: &ClusterId, node: u64, voter: bool) -> Files {
        self.issue_with(dir, cluster, node, voter, |_| {})
    }

    /// Like [`Ca::issue_as`], after `change` has adjusted the certificate.
    pub fn issue_with(
        &self,
        dir: &Path,
        cluster: &ClusterId,
        node: u64,
        voter: bool,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Files {
        let names = certificate_names(cluster, node, voter);
        let mut params = CertificateParams::new(names).expect("parameters");
        change(&mut params);
        let key = new_key();
        let signed = params.signed_by(&key, &self.issuer);
        let name = format!("{}-{node}", cluster[0]);
        let files = Files {
            certificate: dir.join(format!("{name}.crt")),
            key: dir.join(format!("{name}.key")),
        };
        std::fs::write(&files.certificate, signed.expect("a certificate").pem()).expect("writes");
        std::fs::write(&files.key, key.serialize_pem()).expect("writes");
        files
    }
}
