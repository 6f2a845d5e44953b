//! Caches the last token from `authrai token` in the user's runtime directory, which is private and
//! is cleared on logout.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
};

use authrai_client::Identity;
use authrai_sys::clock;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::output;

/// The fields of an OAuth token response that the CLI reads (RFC 6749, section 5.1).
#[derive(Deserialize)]
pub struct TokenResponse {
    pub access_token: String,
    pub expires_in: Option<u64>,
}

/// The contents of a cache file.
#[derive(Serialize, Deserialize)]
struct Entry {
    response: Value,
    /// In seconds since the Unix epoch.
    expires_at: u64,
    fingerprint: String,
}

/// The cache file for one token request.
pub struct Cache {
    path: PathBuf,
    /// Identifies the secret that was used to obtain the token.
    fingerprint: String,
}

impl Cache {
    /// Locates the cache file for a request. Returns `None` if there is no private runtime
    /// directory, or if the identity has no fingerprint.
    pub fn of(issuer: &str, identity: &Identity, parameters: &Value) -> Option<Self> {
        let dir = std::env::var_os("XDG_RUNTIME_DIR").filter(|dir| !dir.is_empty())?;
        let dir = PathBuf::from(dir).join("authrai");
        if let Err(error) = create_private(&dir) {
            eprintln!("Cannot cache the token in {}: {error}", dir.display());
            return None;
        }

        let request = json!([issuer, identity.to_string(), parameters]).to_string();
        let name = hex::encode(&Sha256::digest(request)[..16]);
        Some(Self { path: dir.join(format!("{name}.json")), fingerprint: identity.fingerprint()? })
    }

    /// Returns the cached response, unless less than a tenth of the token's lifetime remains.
    pub fn read(&self) -> Option<Value> {
        let bytes = fs::read(&self.path).ok()?;
        let Entry { mut response, expires_at, fingerprint } =
            serde_json::from_slice(&bytes).ok()?;

        let left_s = expires_at.saturating_sub(clock::now_ms() / 1000);
        let lifetime_s = TokenResponse::deserialize(&response).ok()?.expires_in?;
        if fingerprint != self.fingerprint || left_s <= lifetime_s / 10 {
            return None;
        }

        response.as_object_mut()?.insert("expires_in".into(), left_s.into());
        Some(response)
    }

    /// Caches a response. Failure is only a warning, since the token is still usable.
    pub fn write(&self, response: &Value) {
        let Ok(token) = TokenResponse::deserialize(response) else { return };
        let lifetime_s = token.expires_in.unwrap_or_default();
        let entry = Entry {
            response: response.clone(),
            expires_at: (clock::now_ms() / 1000).saturating_add(lifetime_s),
            fingerprint: self.fingerprint.clone(),
        };

        let bytes = serde_json::to_vec(&entry).unwrap_or_default();
        if let Err(failure) = output::replace(&self.path, 0o600, &bytes) {
            eprintln!("Cannot cache the token: {}", failure.message);
        }
    }
}

/// Creates the directory if needed. Fails if another user could plant a token in it.
fn create_private(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;

    let metadata = fs::symlink_metadata(dir)?;
    if metadata.uid() != rustix::process::geteuid().as_raw() || metadata.mode() & 0o077 != 0 {
        return Err(io::Error::other("other users have access to it. Delete the directory"));
    }
    Ok(())
}
