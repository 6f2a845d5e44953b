//! The parser for all compact signed JWTs (RFC 7515, RFC 7519), both ours and third parties'.
//!
//! It is strict: each part has exactly one valid encoding, and duplicate JSON keys are rejected.
//! The caller checks the claims, chooses the key, and then verifies the signature with
//! [`Jws::is_signed_by`].

use authrai_codec::Sha256;
use authrai_json::JSON_INTEGER_MAX;
use aws_lc_rs::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signature, VerifyingKey};
use serde_json::{Map, Value};

use super::key::{Algorithm, Point, PublicKey, RSA_BYTES, RsaKey};

/// Limits on the header and the claims of an assertion or trusted issuer token.
const FOREIGN_PART: authrai_json::Limits = authrai_json::Limits { values: 1_024, depth: 16 };

/// Why a string is not a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The token is too long.
    #[error("the token is too long")]
    TooLong,
    /// The prefix is missing.
    #[error("the token does not start with rai_live_ or rai_test_")]
    Prefix,
    /// The token does not consist of the three parts of a compact JWS.
    #[error("the token does not consist of three parts separated by dots (RFC 7515)")]
    Parts,
    /// The named part is not canonical base64url.
    #[error("the token's {0} is not canonical, unpadded base64url")]
    Base64(&'static str),
    /// The header is invalid.
    #[error(
        "the token's header is not a JSON object with the expected alg, typ and kid, and no crit"
    )]
    Header,
    /// The claims are invalid.
    #[error("the token's claims are not a JSON object with the expected claims")]
    Claims,
    /// The signature is not 64 bytes.
    #[error("the token's signature is not 64 bytes")]
    Signature,
}

/// A JWT whose signature has not been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Jws<'a> {
    /// The `alg` header.
    pub algorithm: String,
    /// The `typ` header, lowercased and without `application/` (RFC 7515, section 4.1.9).
    pub typ: Option<String>,
    /// The `kid` header.
    pub key_id: Option<String>,
    pub claims: Map<String, Value>,
    /// The whole JWT, so that another thread can reparse it.
    pub compact: &'a str,
    signed: &'a str,
    pub(super) signature: Vec<u8>,
}

impl<'a> Jws<'a> {
    /// Parses a third-party JWT of at most `max_bytes`. Returns `None` if it is invalid.
    pub fn read(text: &'a str, max_bytes: usize) -> Option<Self> {
        if text.len() > max_bytes { None } else { Self::parse(text, FOREIGN_PART).ok() }
    }

    /// Parses a JWT whose header and claims are each within `limits`.
    pub(super) fn parse(compact: &'a str, limits: authrai_json::Limits) -> Result<Self, Malformed> {
        let (signed, signature) = compact.rsplit_once('.').ok_or(Malformed::Parts)?;
        let (header, claims) = signed.split_once('.').ok_or(Malformed::Parts)?;
        if claims.contains('.') {
            return Err(Malformed::Parts);
        }

        let mut header =
            parse_object(&decode(header, "header")?, limits).ok_or(Malformed::Header)?;
        // Unknown members are ignored (RFC 7515, section 4), but `crit` lists extensions that must
        // be understood, and we support none.
        if header.contains_key("crit") {
            return Err(Malformed::Header);
        }
        let algorithm = take_string(&mut header, "alg")?.ok_or(Malformed::Header)?;
        let typ = take_string(&mut header, "typ")?.as_deref().map(normalize_typ);
        let key_id = take_string(&mut header, "kid")?;

        let claims = parse_object(&decode(claims, "claims")?, limits).ok_or(Malformed::Claims)?;
        let signature = decode(signature, "signature")?;
        Ok(Self { algorithm, typ, key_id, claims, compact, signed, signature })
    }

    /// Whether the signature is cheap to verify (about 0.1 ms), judging by its size. That is true
    /// of Ed25519, P-256 and 2048-bit RSA. Larger keys take up to ten times as long.
    pub fn is_quick_to_check(&self) -> bool {
        matches!(self.signature.len(), 64 | 256)
    }

    /// Returns a string claim.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// Returns a NumericDate claim (RFC 7519, section 2) in seconds, rounded up.
    pub fn time(&self, name: &str) -> Option<u64> {
        let seconds = self.claims.get(name)?.as_f64()?.ceil();
        (0.0..=JSON_INTEGER_MAX as f64).contains(&seconds).then_some(seconds as u64)
    }

    /// Returns the name of an optional time claim that is present but malformed. Treating such a
    /// claim as absent would drop a restriction on the token.
    pub fn unreadable_time(&self) -> Option<&'static str> {
        ["iat", "nbf"].into_iter().find(|&name| {
            let is_present = self.claims.get(name).is_some_and(|value| !value.is_null());
            is_present && self.time(name).is_none()
        })
    }

    /// Returns the values of `aud`, which is a string or an array of strings. An array item that is
    /// not a string becomes an empty string.
    pub fn audiences(&self) -> Vec<&str> {
        match self.claims.get("aud") {
            Some(Value::String(audience)) => vec![audience],
            Some(Value::Array(audiences)) => {
                audiences.iter().map(|audience| audience.as_str().unwrap_or_default()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns a hash that identifies the token. It is the hash of the `jti` claim or, if there is
    /// none, of the header and claims. The signature is excluded because ECDSA signatures are
    /// malleable. Hashing gives the result a fixed size, even if the issuer uses a very long `jti`.
    pub fn nonce(&self) -> [u8; 32] {
        Sha256::digest(self.text("jti").unwrap_or(self.signed))
    }

    /// Returns the `alg` algorithm, if supported. `Ed25519` is an alias for `EdDSA` (RFC 9864).
    pub fn known_algorithm(&self) -> Option<Algorithm> {
        let name = if self.algorithm == "Ed25519" { "EdDSA" } else { &self.algorithm };
        Algorithm::ALL.into_iter().find(|algorithm| algorithm.as_str() == name)
    }

    /// Checks that a supported key type could have signed the token. The result depends only on the
    /// token, so it is safe to reveal to the sender.
    ///
    /// # Errors
    ///
    /// Why no key could ever verify the token, as a sentence without a final period.
    pub fn check_verifiable(&self) -> Result<(), String> {
        use Algorithm::{EdDsa, Es256, Es384, Ps256, Ps384, Ps512, Rs256, Rs384, Rs512};

        let Some(algorithm) = self.known_algorithm() else {
            let supported = Algorithm::ALL.map(Algorithm::as_str).join(", ");
            return Err(format!(
                "alg is {:.16}, but only these are supported: {supported}",
                self.algorithm
            ));
        };

        let bytes = self.signature.len();
        match (algorithm, bytes) {
            (EdDsa | Es256, 64) | (Es384, 96) => Ok(()),
            (EdDsa, 114) => Err("its key is an Ed448 key, but only Ed25519 is supported".into()),
            (EdDsa | Es256 | Es384, _) => Err(format!(
                "its signature is {bytes} bytes long, which is not valid for {}",
                self.algorithm
            )),
            (Rs256 | Rs384 | Rs512 | Ps256 | Ps384 | Ps512, _) => {
                if RSA_BYTES.contains(&bytes) {
                    return Ok(());
                }
                Err(format!("its RSA key has {} bits, but must have 2048 to 4096", bytes * 8))
            }
        }
    }

    /// Verifies the signature with `key`, which must suit the token's algorithm. Rejects
    /// non-canonical Ed25519 signatures and small-order points in the key or signature.
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        let Some(algorithm) = self.known_algorithm() else { return false };

        match (algorithm, key) {
            (Algorithm::EdDsa, PublicKey::Ed25519(key)) => self.verify_ed25519(key),
            (Algorithm::Es256, PublicKey::P256(Point { x, y })) => {
                self.verify_ecdsa(&signature::ECDSA_P256_SHA256_FIXED, x, y)
            }
            (Algorithm::Es384, PublicKey::P384(Point { x, y })) => {
                self.verify_ecdsa(&signature::ECDSA_P384_SHA384_FIXED, x, y)
            }
            (Algorithm::Rs256, _) => self.verify_rsa(&signature::RSA_PKCS1_2048_8192_SHA256, key),
            (Algorithm::Rs384, _) => self.verify_rsa(&signature::RSA_PKCS1_2048_8192_SHA384, key),
            (Algorithm::Rs512, _) => self.verify_rsa(&signature::RSA_PKCS1_2048_8192_SHA512, key),
            (Algorithm::Ps256, _) => self.verify_rsa(&signature::RSA_PSS_2048_8192_SHA256, key),
            (Algorithm::Ps384, _) => self.verify_rsa(&signature::RSA_PSS_2048_8192_SHA384, key),
            (Algorithm::Ps512, _) => self.verify_rsa(&signature::RSA_PSS_2048_8192_SHA512, key),
            (Algorithm::EdDsa | Algorithm::Es256 | Algorithm::Es384, _) => false,
        }
    }

    fn verify_ed25519(&self, key: &[u8; 32]) -> bool {
        let Ok(key) = VerifyingKey::from_bytes(key) else { return false };
        let Ok(signature) = Signature::from_slice(&self.signature) else { return false };
        key.verify_strict(self.signed.as_bytes(), &signature).is_ok()
    }

    fn verify_ecdsa(
        &self,
        curve: &'static signature::EcdsaVerificationAlgorithm,
        x: &[u8],
        y: &[u8],
    ) -> bool {
        // An uncompressed point (SEC 1, section 2.3.3).
        let key = UnparsedPublicKey::new(curve, [&[4], x, y].concat());
        key.verify(self.signed.as_bytes(), &self.signature).is_ok()
    }

    fn verify_rsa(&self, parameters: &signature::RsaParameters, key: &PublicKey) -> bool {
        let PublicKey::Rsa(RsaKey { n, e }) = key else { return false };
        RsaPublicKeyComponents { n, e }
            .verify(parameters, self.signed.as_bytes(), &self.signature)
            .is_ok()
    }
}

fn decode(part: &str, name: &'static str) -> Result<Vec<u8>, Malformed> {
    URL_SAFE_NO_PAD.decode(part).map_err(|_| Malformed::Base64(name))
}

fn parse_object(text: &[u8], limits: authrai_json::Limits) -> Option<Map<String, Value>> {
    match authrai_json::parse(text, limits) {
        Ok(Value::Object(members)) => Some(members),
        _ => None,
    }
}

/// Removes an optional string from the header.
fn take_string(header: &mut Map<String, Value>, name: &str) -> Result<Option<String>, Malformed> {
    match header.remove(name) {
        Some(Value::String(text)) => Ok(Some(text)),
        Some(Value::Null) | None => Ok(None),
        Some(_) => Err(Malformed::Header),
    }
}

fn normalize_typ(typ: &str) -> String {
    let typ = typ.to_ascii_lowercase();
    typ.strip_prefix("application/").unwrap_or(&typ).to_owned()
}
