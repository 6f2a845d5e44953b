//! Agent authentication with client assertions (RFC 7523, section 2.2).

use std::{
    fmt,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use aws_lc_rs::{
    digest::{SHA256, digest},
    signature::{Ed25519KeyPair, KeyPair},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use secrecy::{ExposeSecret, SecretString};
use serde_json::json;
use tokio::sync::OnceCell;
use url::Url;

use crate::{
    error::Error,
    system::{unique_id, variable},
    text::decode,
    transport::{Transport, build_request, json_of},
};

/// An assertion's lifetime in seconds.
const ASSERTION_TTL_S: u64 = 60;
const BASE62: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// The source of an agent's assertions. Its `Display` output names the agent and the source, and
/// never includes a secret.
pub struct Identity {
    id: Option<String>,
    source: Source,
}

enum Source {
    Key(Ed25519KeyPair),
    /// A path, plus the cached contents if it is a pipe, which can be read only once.
    File(PathBuf, OnceCell<SecretString>),
    /// The URL and secret that a GitHub Actions job uses to get its token.
    GitHub(Url, SecretString),
}

impl Identity {
    /// Signs assertions with the agent's secret key, `sk_live_…` or `sk_test_…`. The key is never
    /// sent.
    ///
    /// # Errors
    /// If `secret_key` is not a secret key or fails its checksum.
    pub fn secret_key(agent_id: &str, secret_key: &str) -> Result<Self, Error> {
        let key = parse_key(secret_key.trim()).ok_or_else(|| {
            Error::configuration(
                "AUTHRAI_CLIENT_SECRET is not an agent secret key, which starts with sk_live_ or \
                 sk_test_ and ends with a checksum. Copy it again",
            )
        })?;
        Ok(Self { id: Some(agent_id.trim().to_owned()), source: Source::Key(key) })
    }

    /// Uses a token file that a platform such as Kubernetes keeps fresh. The ID is needed only if
    /// several agents share this identity.
    pub fn assertion_file(agent_id: Option<&str>, path: impl Into<PathBuf>) -> Self {
        Self { id: agent_id.map(str::to_owned), source: Source::File(path.into(), OnceCell::new()) }
    }

    /// Uses `AUTHRAI_CLIENT_ID` with the first available of `AUTHRAI_CLIENT_SECRET`,
    /// `AUTHRAI_ASSERTION_FILE`, and the GitHub Actions job token.
    ///
    /// # Errors
    /// If none is available, or the secret key is invalid.
    pub fn from_env() -> Result<Self, Error> {
        let id = variable("AUTHRAI_CLIENT_ID");
        if let Some(secret) = variable("AUTHRAI_CLIENT_SECRET") {
            let id =
                id.ok_or_else(|| Error::configuration("set AUTHRAI_CLIENT_ID to the agent's ID"))?;
            return Self::secret_key(&id, &secret);
        }
        if let Some(path) = variable("AUTHRAI_ASSERTION_FILE") {
            return Ok(Self::assertion_file(id.as_deref(), path));
        }
        if let Some(url) = variable("ACTIONS_ID_TOKEN_REQUEST_URL")
            && let Ok(url) = url.parse()
            && let Some(token) = variable("ACTIONS_ID_TOKEN_REQUEST_TOKEN")
        {
            return Ok(Self { id, source: Source::GitHub(url, token.into()) });
        }

        Err(Error::configuration(match id {
            Some(_) => {
                "AUTHRAI_CLIENT_ID is set, but neither AUTHRAI_CLIENT_SECRET nor \
                 AUTHRAI_ASSERTION_FILE is"
            }
            None => {
                "no agent credentials found. Set AUTHRAI_CLIENT_ID and AUTHRAI_CLIENT_SECRET, or \
                 AUTHRAI_ASSERTION_FILE; a GitHub Actions job needs the permission id-token: \
                 write"
            }
        }))
    }

    /// Returns a hash of the credential, for use as a key in a persistent token cache. An assertion
    /// file is hashed by content, because the same path may later hold another workload's token.
    /// Returns `None` for a missing file or a pipe.
    pub fn fingerprint(&self) -> Option<String> {
        Some(match &self.source {
            Source::Key(key) => hash(key.public_key().as_ref()),
            Source::File(path, _) if path.is_file() => hash(&std::fs::read(path).ok()?),
            Source::File(..) => return None,
            Source::GitHub(_, token) => hash(token.expose_secret().as_bytes()),
        })
    }

    /// Returns single-use parameters that authenticate this identity to `issuer`.
    pub(crate) async fn prove(
        &self,
        transport: &Transport,
        issuer: &str,
    ) -> Result<Vec<(&'static str, String)>, Error> {
        let assertion = match &self.source {
            Source::Key(key) => sign(self.id.as_deref().unwrap_or_default(), key, issuer),
            Source::File(path, piped) => read_assertion(path, piped).await?,
            Source::GitHub(url, token) => {
                fetch_github_token(transport, url.clone(), token, issuer).await?
            }
        };

        let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer".to_owned();
        let mut proof = vec![("client_assertion_type", kind), ("client_assertion", assertion)];
        if let Some(id) = &self.id {
            proof.push(("client_id", id.clone()));
        }
        Ok(proof)
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({self})")
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with ", self.id.as_deref().unwrap_or("an agent"))?;
        match &self.source {
            Source::Key(_) => f.write_str("its secret key"),
            Source::File(path, _) => write!(f, "the assertion in {}", path.display()),
            Source::GitHub(..) => f.write_str("the GitHub Actions job token"),
        }
    }
}

/// Reads a regular file every time, but a pipe only once.
async fn read_assertion(path: &Path, piped: &OnceCell<SecretString>) -> Result<String, Error> {
    let read = || async { decode(&tokio::fs::read(path).await?).map(SecretString::from) };
    let result = if path.is_file() || !path.exists() {
        read().await
    } else {
        piped.get_or_try_init(read).await.cloned()
    };

    let text = result.map_err(|error| {
        let message = format!("cannot read the assertion in {}: {error}", path.display());
        Error::configuration(message).caused_by(error)
    })?;
    Ok(text.expose_secret().trim().to_owned())
}

fn hash(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, bytes))
}

/// Parses a prefix, a base64url Ed25519 seed, and the CRC-32 of both as six base62 digits.
fn parse_key(text: &str) -> Option<Ed25519KeyPair> {
    let (checked, checksum) = text.split_at_checked(text.len().checked_sub(6)?)?;
    let seed = checked.strip_prefix("sk_live_").or_else(|| checked.strip_prefix("sk_test_"))?;

    let checksum = checksum.bytes().try_fold(0, |sum, digit| {
        Some(sum * 62 + BASE62.iter().position(|symbol| *symbol == digit)? as u64)
    })?;
    if checksum != u64::from(crc32fast::hash(checked.as_bytes())) {
        return None;
    }

    Ed25519KeyPair::from_seed_unchecked(&URL_SAFE_NO_PAD.decode(seed).ok()?).ok()
}

fn sign(id: &str, key: &Ed25519KeyPair, issuer: &str) -> String {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    // The key's thumbprint (RFC 7638).
    let public_key = URL_SAFE_NO_PAD.encode(key.public_key());
    let kid = hash(format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{public_key}"}}"#).as_bytes());

    let header = json!({"alg": "EdDSA", "typ": "client-authentication+jwt", "kid": kid});
    let claims = json!({
        "iss": id, "sub": id, "aud": issuer, "jti": unique_id(),
        "iat": now_s, "exp": now_s + ASSERTION_TTL_S,
    });

    let signed = format!(
        "{}.{}",
        URL_SAFE_NO_PAD.encode(header.to_string()),
        URL_SAFE_NO_PAD.encode(claims.to_string())
    );
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes())))
}

async fn fetch_github_token(
    transport: &Transport,
    mut url: Url,
    token: &SecretString,
    issuer: &str,
) -> Result<String, Error> {
    url.query_pairs_mut().append_pair("audience", issuer);
    let request = transport.client_for(&url).get(url).bearer_auth(token.expose_secret());
    let response = transport.execute(build_request(request)?).await?;

    let status = response.status();
    let body: serde_json::Value = json_of(response).await.unwrap_or_default();
    body["value"].as_str().map(str::to_owned).ok_or_else(|| {
        Error::unavailable(format!("GitHub returned {status} without a token for this job"))
    })
}
