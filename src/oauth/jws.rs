//! Signed JWTs of other parties (RFC 7515, RFC 7519), in their compact form.
//!
//! Reading one checks its form. The caller checks the claims, chooses the key, and then checks the
//! signature with [`Jws::is_signed_by`]. Must not know the purpose of a token.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signature, VerifyingKey};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, RSA_PSS_2048_8192_SHA256,
    RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use crate::{
    domain::{PublicKey, RsaKey},
    json, limits,
};

/// A JWT whose signature is not checked yet.
#[derive(Debug)]
pub struct Jws<'a> {
    /// The `alg` of the header.
    pub algorithm: String,
    /// The `typ` of the header in lower case, without `application/`.
    pub typ: Option<String>,
    /// The `kid` of the header.
    pub key_id: Option<String>,
    /// The claims.
    pub claims: Map<String, Value>,
    signed: &'a str,
    signature: Vec<u8>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    typ: Option<String>,
    kid: Option<String>,
    /// Names members that the reader must understand, and this program supports none.
    crit: Option<Value>,
}

impl<'a> Jws<'a> {
    /// Reads a JWT of at most `most` bytes. Returns `None` for any other text.
    pub fn read(text: &'a str, most: usize) -> Option<Self> {
        if text.len() > most {
            return None;
        }
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).ok();
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header: Header = json::object(&decode(header)?)?;
        let typ = header.typ.map(|typ| {
            let typ = typ.to_ascii_lowercase();
            typ.strip_prefix("application/").map_or_else(|| typ.clone(), str::to_owned)
        });
        let Ok(Value::Object(claims)) = json::parse(&decode(claims)?) else { return None };
        header.crit.is_none().then_some(Self {
            algorithm: header.alg,
            typ,
            key_id: header.kid,
            claims,
            signed,
            signature: decode(signature)?,
        })
    }

    /// Returns a claim that is a text.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// Returns a claim that is a time (RFC 7519, section 2), in seconds, rounded up.
    pub fn time(&self, name: &str) -> Option<u64> {
        let seconds = self.claims.get(name)?.as_f64()?.ceil();
        (0.0..=limits::JSON_INTEGER_MAX as f64).contains(&seconds).then_some(seconds as u64)
    }

    /// Returns the name of an optional time that the token has in another form. Ignoring it would remove a
    /// limit.
    pub fn unreadable_time(&self) -> Option<&'static str> {
        let is_given = |name| self.claims.get(name).is_some_and(|value| !value.is_null());
        ["iat", "nbf"].into_iter().find(|name| is_given(*name) && self.time(name).is_none())
    }

    /// Returns the values of `aud`, which is a text or a list of texts. Any other value is an empty text.
    pub fn audiences(&self) -> Vec<&str> {
        match self.claims.get("aud") {
            Some(Value::String(one)) => vec![one],
            Some(Value::Array(all)) => {
                all.iter().map(|one| one.as_str().unwrap_or_default()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the hash that identifies the token: of its `jti`, or of the signed text. Anyone can make
    /// another valid ECDSA signature of the same text, so the signature does not count. The author chooses
    /// the `jti`, so the length of the `jti` must not matter.
    pub fn nonce(&self) -> [u8; 32] {
        Sha256::digest(self.text("jti").unwrap_or(self.signed)).into()
    }

    /// Returns whether the private half of `key` signed the token, with an algorithm for such keys.
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        let (message, signature) = (self.signed.as_bytes(), self.signature.as_slice());
        match (self.algorithm.as_str(), key) {
            ("EdDSA" | "Ed25519", PublicKey::Ed25519(key)) => {
                let signature = Signature::from_slice(signature);
                let key = VerifyingKey::from_bytes(key);
                key.is_ok_and(|key| {
                    signature.is_ok_and(|it| key.verify_strict(message, &it).is_ok())
                })
            }
            ("ES256", PublicKey::P256(point)) => {
                // An uncompressed point (SEC 1, section 2.3.3).
                let key = [&[4], point.x.as_slice(), &point.y].concat();
                let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key);
                key.verify(message, signature).is_ok()
            }
            (algorithm @ ("RS256" | "PS256"), PublicKey::Rsa(RsaKey { n, e })) => {
                let parameters = match algorithm {
                    "RS256" => &RSA_PKCS1_2048_8192_SHA256,
                    _ => &RSA_PSS_2048_8192_SHA256,
                };
                RsaPublicKeyComponents { n, e }.verify(parameters, message, signature).is_ok()
            }
            _ => false,
        }
    }
}
