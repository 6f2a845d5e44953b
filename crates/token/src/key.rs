//! Public keys, JWKs (RFC 7517) and signature algorithms.

use std::ops::RangeInclusive;

use authrai_codec::Sha256;
use authrai_codec::{stored_enum, stored_tags};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

stored_tags! {
    /// A signature algorithm (RFC 7518, section 3.1; RFC 8037).
    pub enum Algorithm {
        /// RSA with PKCS #1 v1.5.
        1 => Rs256 = "RS256",
        /// ECDSA with P-256.
        2 => Es256 = "ES256",
        /// RSA with PSS.
        3 => Ps256 = "PS256",
        /// Ed25519.
        4 => EdDsa = "EdDSA",
        /// RSA with PKCS #1 v1.5 and SHA-384.
        5 => Rs384 = "RS384",
        /// RSA with PKCS #1 v1.5 and SHA-512.
        6 => Rs512 = "RS512",
        /// RSA with PSS and SHA-384.
        7 => Ps384 = "PS384",
        /// RSA with PSS and SHA-512.
        8 => Ps512 = "PS512",
        /// ECDSA with P-384.
        9 => Es384 = "ES384",
    }
}

stored_enum! {
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum PublicKey {
        /// An Ed25519 key (RFC 8032).
        1 => Ed25519([u8; 32]),
        /// A P-256 point.
        2 => P256(Point),
        3 => Rsa(RsaKey),
        /// A P-384 point.
        4 => P384(Point<Vec<u8>>),
    }
}

/// The length of a P-384 coordinate.
pub const P384_BYTES: usize = 48;
/// Allowed RSA modulus lengths: 2048 to 4096 bits.
pub const RSA_BYTES: RangeInclusive<usize> = 256..=512;

impl PublicKey {
    /// Returns the required JWK members in lexicographic order (RFC 7638, section 3.2).
    pub fn to_jwk(&self) -> Value {
        match self {
            Self::Ed25519(key) => json!({"crv": "Ed25519", "kty": "OKP", "x": encode(key)}),
            Self::P256(Point { x, y }) => ec_jwk("P-256", x, y),
            Self::P384(Point { x, y }) => ec_jwk("P-384", x, y),
            Self::Rsa(RsaKey { n, e }) => json!({"e": encode(e), "kty": "RSA", "n": encode(n)}),
        }
    }

    /// Returns the SHA-256 thumbprint in base64url (RFC 7638).
    pub fn thumbprint(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.to_jwk().to_string()))
    }
}

fn ec_jwk(curve: &str, x: &[u8], y: &[u8]) -> Value {
    json!({"crv": curve, "kty": "EC", "x": encode(x), "y": encode(y)})
}

fn encode(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The coordinates of a point, big-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point<C = [u8; 32]> {
    /// The JWK's `x` member.
    pub x: C,
    /// The JWK's `y` member.
    pub y: C,
}

/// An RSA public key's components, big-endian, without leading zeros.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RsaKey {
    /// The modulus, in big-endian bytes.
    pub n: Vec<u8>,
    /// The public exponent, in big-endian bytes.
    pub e: Vec<u8>,
}

/// A public key and its `kid`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedKey {
    /// The `kid`, if the JWK has one.
    pub id: Option<String>,
    pub key: PublicKey,
}

impl NamedKey {
    /// Returns the key as a JWK, including its `kid`.
    pub fn to_jwk(&self) -> Value {
        let mut jwk = self.key.to_jwk();
        if let Some(id) = &self.id {
            jwk["kid"] = id.as_str().into();
        }
        jwk
    }
}

/// Returns the thumbprint of an Ed25519 key (RFC 7638; RFC 8037, appendix A.3).
pub fn thumbprint(public_key: &[u8; 32]) -> String {
    PublicKey::Ed25519(*public_key).thumbprint()
}
