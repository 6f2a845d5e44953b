//! The proof of the agent's identity, from the environment of the process.

use std::{fs, path::Path};

use authrai_token::thumbprint;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signer, SigningKey};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    cli::{Exit, Failure, http, output::unreadable},
    oauth::CLIENT_ASSERTION,
    secrets::{self, KeyKind},
    sys::clock,
};

/// Seconds for which an assertion is valid.
const ASSERTION_TTL_S: u64 = 60;

/// The source of the proof.
pub enum Identity {
    /// The agent's id, and its secret key, which signs and is not sent.
    Key(String, SigningKey),
    /// The agent's id, if it is given, and the path of a file with a token of the platform.
    File(Option<String>, String),
    /// The agent's id, if it is given, and the URL and the secret with which a job of GitHub Actions gets
    /// its token.
    GitHub(Option<String>, String, String),
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

impl Identity {
    /// Finds the source in the environment.
    ///
    /// # Errors
    ///
    /// If there is none, or the secret key is none.
    pub fn find() -> Result<Self, Failure> {
        let usage = |message: &str| Failure::new(Exit::Usage, message);
        let id = variable("AUTHRAI_CLIENT_ID");
        if let Some(secret) = variable("AUTHRAI_CLIENT_SECRET") {
            let id = id.ok_or_else(|| usage("set AUTHRAI_CLIENT_ID to the id of the agent"))?;
            let Ok((KeyKind::AgentLive | KeyKind::AgentTest, seed)) = secrets::parse(secret.trim())
            else {
                return Err(usage(
                    "AUTHRAI_CLIENT_SECRET is no secret key of an agent, which begins with \
                     sk_live_ or sk_test_",
                ));
            };
            return Ok(Self::Key(id, SigningKey::from_bytes(&seed)));
        }
        if let Some(path) = variable("AUTHRAI_ASSERTION_FILE") {
            return Ok(Self::File(id, path));
        }
        let github =
            ["ACTIONS_ID_TOKEN_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_TOKEN"].map(variable);
        if let [Some(url), Some(token)] = github {
            return Ok(Self::GitHub(id, url, token));
        }
        if id.is_some() {
            let message = "AUTHRAI_CLIENT_ID is set, but neither AUTHRAI_CLIENT_SECRET nor \
                           AUTHRAI_ASSERTION_FILE is";
            return Err(usage(message));
        }
        let message = "nothing says which agent this is. Set AUTHRAI_CLIENT_ID and \
                       AUTHRAI_CLIENT_SECRET, or AUTHRAI_ASSERTION_FILE; a job of GitHub Actions \
                       needs the permission id-token: write";
        Err(usage(message))
    }

    /// Returns a text that differs between agents. Contains no secret.
    pub fn name(&self) -> String {
        match self {
            Self::Key(id, _) => format!("key {id}"),
            Self::File(id, path) => format!("file {} {path}", id.as_deref().unwrap_or_default()),
            Self::GitHub(id, url, _) => {
                format!("github {} {url}", id.as_deref().unwrap_or_default())
            }
        }
    }

    /// Returns a hash that changes with the secret behind [`Identity::name`]: a file can contain the token of
    /// another workload at the next call. Returns `None` for a missing file, and for a pipe, which can be read
    /// only once.
    pub fn fingerprint(&self) -> Option<String> {
        Some(hex::encode(match self {
            Self::Key(_, key) => Sha256::digest(key.verifying_key().to_bytes()),
            Self::File(_, path) if Path::new(path).is_file() => {
                Sha256::digest(fs::read(path).ok()?)
            }
            Self::File(..) => return None,
            Self::GitHub(.., token) => Sha256::digest(token),
        }))
    }

    /// Returns the parameters that prove the identity to the authorization server `issuer` (RFC 7523,
    /// section 2.2).
    ///
    /// # Errors
    ///
    /// If the token of the platform cannot be read.
    pub async fn prove(
        &self,
        ca_file: Option<&str>,
        issuer: &str,
    ) -> Result<Vec<(&'static str, String)>, Failure> {
        let (id, assertion) = match self {
            Self::Key(id, key) => (Some(id), sign(id, key, issuer)),
            Self::File(id, path) => {
                let text = fs::read_to_string(path).map_err(|error| unreadable(&path, &error))?;
                (id.as_ref(), text.trim().to_owned())
            }
            Self::GitHub(id, url, token) => {
                let github = http::client(url, ca_file)?;
                let request = github.get(url).query(&[("audience", issuer)]).bearer_auth(token);
                let answer = request.send().await;
                let answer = answer.map_err(|error| http::no_answer(url, &error))?;
                let status = answer.status();
                let body = http::json_of(url, answer).await?;
                let token = body["value"].as_str().ok_or_else(|| {
                    let message =
                        format!("GitHub has answered {status}, without a token for this job");
                    Failure::new(Exit::Unavailable, message)
                })?;
                (id.as_ref(), token.to_owned())
            }
        };
        let proof = [
            ("client_assertion_type", CLIENT_ASSERTION.to_owned()),
            ("client_assertion", assertion),
        ];
        Ok(proof.into_iter().chain(id.map(|id| ("client_id", id.clone()))).collect())
    }
}

fn sign(id: &str, key: &SigningKey, issuer: &str) -> String {
    let now_s = clock::now_ms() / 1000;
    let jti = URL_SAFE_NO_PAD.encode(*secrets::random::<16>());
    let kid = thumbprint(&key.verifying_key().to_bytes());
    let header = json!({"alg": "EdDSA", "typ": "client-authentication+jwt", "kid": kid});
    let claims = json!({
        "iss": id, "sub": id, "aud": issuer, "jti": jti, "iat": now_s, "exp": now_s + ASSERTION_TTL_S,
    });
    let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let signed = format!("{}.{}", encode(&header), encode(&claims));
    let signature = key.sign(signed.as_bytes()).to_bytes();
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
}
