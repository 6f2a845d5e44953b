//! Public keys of agents and of trusted issuers, as the state keeps them.
//!
//! Nodes read them from JWKs (RFC 7517), and check signatures with them. Must not know how.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{codec::stored_enum, limits};

stored_enum! {
    /// A public key.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum PublicKey {
        /// An Ed25519 key (RFC 8032).
        1 => Ed25519([u8; 32]),
        /// A point of the curve P-256.
        2 => P256(Point),
        /// An RSA key.
        3 => Rsa(RsaKey),
        /// A point of the curve P-384.
        4 => P384(Point<Vec<u8>>),
    }
}

/// The bytes of a coordinate on the curve P-384.
pub const P384_BYTES: usize = 48;

impl PublicKey {
    /// Returns the required members of the key's JWK, in the order of their names (RFC 7638, section 3.2).
    pub fn to_jwk(&self) -> Value {
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let point = |curve: &str, x: &[u8], y: &[u8]| json!({"crv": curve, "kty": "EC", "x": encode(x), "y": encode(y)});
        match self {
            Self::Ed25519(key) => json!({"crv": "Ed25519", "kty": "OKP", "x": encode(key)}),
            Self::P256(Point { x, y }) => point("P-256", x, y),
            Self::P384(Point { x, y }) => point("P-384", x, y),
            Self::Rsa(RsaKey { n, e }) => json!({"e": encode(e), "kty": "RSA", "n": encode(n)}),
        }
    }

    /// Returns the SHA-256 thumbprint in base64url (RFC 7638).
    pub fn thumbprint(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.to_jwk().to_string()))
    }
}

/// The coordinates of a point, big-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point<C = [u8; 32]> {
    /// The `x` of the JWK.
    pub x: C,
    /// The `y` of the JWK.
    pub y: C,
}

/// The numbers of an RSA key, big-endian, without leading zeros.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RsaKey {
    /// The modulus.
    pub n: Vec<u8>,
    /// The exponent.
    pub e: Vec<u8>,
}

/// A public key, and the `kid` by which signatures name it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedKey {
    /// The `kid`, if the JWK has one.
    pub id: Option<String>,
    /// The key.
    pub key: PublicKey,
}

/// A key of a JWK Set that verifies nothing here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedKey {
    /// The `kid`, if the JWK has one.
    pub id: Option<String>,
    /// The cause, as the end of a sentence that starts with the key.
    pub reason: String,
}

/// Returns keys as events show them. Anybody can give another key the same `kid`, but not the same thumbprint.
pub(super) fn audited(keys: &[NamedKey]) -> Value {
    keys.iter()
        .map(|named| json!({"kid": named.id, "thumbprint": named.key.thumbprint()}))
        .collect()
}

/// Checks the number and the sizes of keys.
///
/// # Errors
///
/// The rule that they break, as the end of a sentence that starts with their field.
pub(super) fn check(keys: &[NamedKey], most: usize) -> Result<(), String> {
    let is_bounded = |named: &NamedKey| {
        let has_short_id = named.id.as_ref().is_none_or(|id| id.len() <= limits::JWK_ID_MAX_BYTES);
        has_short_id
            && match &named.key {
                PublicKey::Ed25519(_) | PublicKey::P256(_) => true,
                PublicKey::P384(Point { x, y }) => x.len() == P384_BYTES && y.len() == P384_BYTES,
                PublicKey::Rsa(RsaKey { n, e }) => {
                    limits::RSA_BYTES.contains(&n.len()) && (1..=8).contains(&e.len())
                }
            }
    };
    match keys.len() <= most && keys.iter().all(is_bounded) {
        true => Ok(()),
        false => Err(format!("must have at most {most} keys of a usual size")),
    }
}

/// Returns whether there are at most `most` skipped keys, each with a short `kid` and a short reason.
pub(super) fn are_bounded(skipped: &[SkippedKey], most: usize) -> bool {
    let is_bounded = |key: &SkippedKey| {
        let texts = key.id.iter().chain([&key.reason]);
        texts.map(String::len).all(|bytes| bytes <= limits::JWK_ID_MAX_BYTES)
    };
    skipped.len() <= most && skipped.iter().all(is_bounded)
}
