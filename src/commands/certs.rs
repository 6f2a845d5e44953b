//! `authrai cluster certs`: creates a CA, node certificates and the secrets needed to bootstrap a
//! cluster. Also creates the certificate for `authrai dev --tls`.
//!
//! Intended for evaluation and for operators without a CA. All files go in one directory. A later
//! run adds missing nodes under the same CA and cluster.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use authrai_cli::{
    Exit, Failure,
    output::{draft, print, replace, unwritable},
};
use authrai_cluster::{ClusterId, certificate_names, is_voter_certificate, parse_cluster_id};
use authrai_node::config::Config;
use authrai_secrets::{KeyFile, KeyHash, KeyKind, Secret};
use clap::Args;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, SignatureAlgorithm,
};
use zeroize::Zeroizing;

const CLUSTER: &str = "cluster-id";
const CA: &str = "ca.pem";
const CA_KEY: &str = "ca.key";
const KEY_FILE: &str = "secrets.key";
const OPERATOR_KEY: &str = "operator.key";
const OPERATOR_HASH: &str = "operator.hash";
/// rcgen's default, P-384, makes every handshake several times as slow.
const KEY_TYPE: &SignatureAlgorithm = &PKCS_ECDSA_P256_SHA256;
/// The highest node ID to create a certificate for.
const NODES_MAX: u64 = 1_000;

/// `authrai cluster certs`
#[derive(Debug, Args)]
pub struct Certs {
    /// Output directory
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Create certificates for nodes 1 to N
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=NODES_MAX))]
    nodes: u64,
    /// Create learners' certificates for these nodes, even above N; all others get voters'
    #[arg(long, value_name = "ID,...", value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..=NODES_MAX))]
    learner_ids: Vec<u64>,
    /// ID of an existing cluster, as 32 hex digits [default: a new ID]
    #[arg(long, value_name = "HEX")]
    cluster_id: Option<String>,
}

/// Runs `authrai cluster certs`.
///
/// # Errors
/// If a file cannot be written, the directory belongs to another cluster, or a learner already has
/// a voter's certificate.
pub fn run(certs: &Certs) -> Result<(), Failure> {
    let dir = &certs.out;
    fs::create_dir_all(dir).map_err(|error| unwritable(dir, &error))?;
    let cluster = cluster_id(dir, certs.cluster_id.as_deref())?;

    let params = ca_params(&cluster)?;
    let key = ca_key(dir)?;
    let ca = dir.join(CA);
    if !ca.exists() {
        // An existing cluster already has its secrets.
        if certs.cluster_id.is_none() {
            create_secrets(dir)?;
        }
        let signed = params.self_signed(&key).map_err(|error| failed(&error))?;
        write(&ca, 0o644, signed.pem().as_bytes())?;
    }

    let issuer = Issuer::from_params(&params, &key);
    let mut created = Vec::new();
    let nodes: BTreeSet<u64> = (1..=certs.nodes).chain(certs.learner_ids.iter().copied()).collect();
    for node in nodes {
        let voter = !certs.learner_ids.contains(&node);
        let certificate = dir.join(format!("node-{node}.pem"));
        if certificate.exists() {
            if !voter {
                check_is_learner(&certificate)?;
            }
            continue;
        }

        let names = certificate_names(&cluster, node, voter);
        let node_key = KeyPair::generate_for(KEY_TYPE).map_err(|error| failed(&error))?;
        let signed = CertificateParams::new(names)
            .and_then(|params| params.signed_by(&node_key, &issuer))
            .map_err(|error| failed(&error))?;

        // Overwrite any existing key. An interrupted run may have left one without a certificate.
        replace(&dir.join(format!("node-{node}.key")), 0o600, node_key.serialize_pem().as_bytes())?;
        write(&certificate, 0o644, signed.pem().as_bytes())?;
        created.push(if voter { node.to_string() } else { format!("{node} (learner)") });
    }

    print(&next_steps(dir, &cluster, &created))
}

fn check_is_learner(certificate: &Path) -> Result<(), Failure> {
    let is_voter = is_voter_certificate(certificate)
        .map_err(|error| Failure::new(Exit::Data, error.to_string()))?;
    if !is_voter {
        return Ok(());
    }

    let message = format!(
        "{} is a voter's certificate; give the learner another ID, or delete the file if no node \
         has ever had its key",
        certificate.display()
    );
    Err(Failure::new(Exit::Usage, message))
}

/// Creates the operator key and the files for the `[founding]` section. Replaces any operator key
/// that an interrupted run left behind.
fn create_secrets(dir: &Path) -> Result<(), Failure> {
    let key = Secret::mint(KeyKind::Operator);
    let line = Zeroizing::new(format!("{}\n", key.expose()));
    let hash = KeyHash::of(&key);

    if !dir.join(KEY_FILE).exists() {
        write(&dir.join(KEY_FILE), 0o600, KeyFile::in_memory().text().as_bytes())?;
    }
    replace(&dir.join(OPERATOR_KEY), 0o600, line.as_bytes())?;
    replace(&dir.join(OPERATOR_HASH), 0o644, format!("{hash}\n").as_bytes())
}

fn next_steps(dir: &Path, cluster: &ClusterId, created: &[String]) -> String {
    let is_new_cluster = dir.join(OPERATOR_HASH).exists();
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    let dir = dir.display();
    let created = if created.is_empty() { "none: all exist".into() } else { created.join(", ") };

    let secrets = format!(
        "  Operator key    {dir}/{OPERATOR_KEY}
                  Keep it off the nodes too: it administers the cluster that they found.
  Key file        {dir}/{KEY_FILE}
                  Give it to voters only, and keep a copy: restoring a backup needs it.
"
    );
    let founding = format!(
        "
  [founding]
  key_file               = \"{dir}/{KEY_FILE}\"
  operator_key_hash_file = \"{dir}/{OPERATOR_HASH}\"

  [[founding.members]]   # repeat for every node
  id               = 1
  address          = \"HOST:PORT\"
  certificate_file = \"{dir}/node-1.pem\"

Then run `authrai serve` on every node.
"
    );
    let (secrets, founding) = if is_new_cluster { (&*secrets, &*founding) } else { ("", "") };

    format!(
        "\
Certificates for cluster {cluster} in {dir}.

  New for nodes   {created}
  CA key          {dir}/{CA_KEY}
                  Keep it off the nodes: anyone who has it can create node certificates.
{secrets}
Add this to each node's configuration:

  [peers]
  listen           = \"IP:PORT\"
  ca_file          = \"{dir}/{CA}\"
  certificate_file = \"{dir}/node-ID.pem\"
  key_file         = \"{dir}/node-ID.key\"
{founding}",
        cluster = hex::encode(cluster),
    )
}

/// Returns the directory's cluster ID, or a new one.
fn cluster_id(dir: &Path, flag: Option<&str>) -> Result<ClusterId, Failure> {
    let path = dir.join(CLUSTER);
    let requested = flag.map(|text| parse_id(text, "--cluster-id")).transpose()?;

    if !path.exists() {
        let mut cluster = requested.unwrap_or_default();
        if requested.is_none() {
            getrandom::fill(&mut cluster).map_err(|error| failed(&error))?;
        }
        write(&path, 0o644, format!("{}\n", hex::encode(cluster)).as_bytes())?;
        return Ok(cluster);
    }

    let text = authrai_text::read_file(&path).map_err(|error| unwritable(&path, &error))?;
    let stored = parse_id(text.trim(), &path.display().to_string())?;
    if let Some(requested) = requested
        && requested != stored
    {
        let message = format!(
            "{} holds the certificates of cluster {}; choose another directory for {}",
            dir.display(),
            hex::encode(stored),
            hex::encode(requested)
        );
        return Err(Failure::new(Exit::Usage, message));
    }

    Ok(stored)
}

/// Parses a cluster ID. `source` is the flag or file to blame in an error.
fn parse_id(text: &str, source: &str) -> Result<ClusterId, Failure> {
    parse_cluster_id(text).ok_or_else(|| {
        let text = text.trim();
        let message = format!("{source}: {text:?} is not a cluster ID (32 lowercase hex digits)");
        Failure::new(Exit::Usage, message)
    })
}

/// Returns the CA certificate's parameters, which are the same for every run in a directory.
fn ca_params(cluster: &ClusterId) -> Result<CertificateParams, Failure> {
    let mut params = CertificateParams::new(Vec::new()).map_err(|error| failed(&error))?;
    let name = format!("AuthRAI cluster {}", hex::encode(cluster));
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn ca_key(dir: &Path) -> Result<KeyPair, Failure> {
    let path = dir.join(CA_KEY);
    if path.exists() {
        let text = authrai_text::read_file(&path).map_err(|error| unwritable(&path, &error))?;
        return KeyPair::from_pem(&text).map_err(|error| {
            Failure::new(Exit::Data, format!("{} is not a private key: {error}", path.display()))
        });
    }

    let key = KeyPair::generate_for(KEY_TYPE).map_err(|error| failed(&error))?;
    write(&path, 0o600, key.serialize_pem().as_bytes())?;
    Ok(key)
}

/// Creates the self-signed, localhost-only certificate and key for `authrai dev --tls`, unless both
/// exist.
///
/// # Errors
/// If a file cannot be written.
pub fn create_for_dev(config: &Config) -> Result<(), Failure> {
    let Some(certificate) = &config.tls.certificate_file else { return Ok(()) };
    let Some(key) = &config.tls.key_file else { return Ok(()) };
    if certificate.exists() && key.exists() {
        return Ok(());
    }

    let mut names = vec!["localhost".to_owned(), "127.0.0.1".into(), "::1".into()];
    if !config.listen.ip().is_unspecified() && !config.listen.ip().is_loopback() {
        names.push(config.listen.ip().to_string());
    }
    let generated = rcgen::generate_simple_self_signed(names).map_err(|error| failed(&error))?;

    for path in [certificate, key] {
        let dir = path.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(dir).map_err(|error| unwritable(dir, &error))?;
        if path.exists() {
            // An interrupted start left one of the files behind.
            fs::remove_file(path).map_err(|error| unwritable(path, &error))?;
        }
    }

    write(key, 0o600, generated.signing_key.serialize_pem().as_bytes())?;
    write(certificate, 0o644, generated.cert.pem().as_bytes())
}

/// Creates the file atomically, so that an interrupted run can be resumed.
fn write(path: &Path, mode: u32, bytes: &[u8]) -> Result<(), Failure> {
    let file = draft(path, mode, bytes).map_err(|error| unwritable(path, &error))?;
    file.persist_noclobber(path).map_err(|error| unwritable(path, &error.error))?;
    Ok(())
}

fn failed(error: &dyn std::fmt::Display) -> Failure {
    Failure::new(Exit::Internal, format!("cannot create a certificate: {error}"))
}
