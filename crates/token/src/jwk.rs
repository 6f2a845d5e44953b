//! Parses JWK Sets (RFC 7517, section 5), such as those of agents and trusted issuers.

use std::ops::Deref;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::VerifyingKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::key::{NamedKey, P384_BYTES, Point, PublicKey, RSA_BYTES, RsaKey};

/// Maximum `kid` length.
pub const JWK_ID_MAX_BYTES: usize = 256;
/// Members found only in private keys.
const PRIVATE: [&str; 8] = ["d", "p", "q", "dp", "dq", "qi", "oth", "k"];

/// The keys in a JWK Set, whether supplied by a tenant or fetched by a node. Derefs to the usable
/// ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeySet {
    /// Keys usable for signature verification.
    pub keys: Vec<NamedKey>,
    /// Unusable keys, which are skipped rather than rejected (RFC 7517, section 5).
    pub skipped: Vec<SkippedKey>,
}

/// A key in a JWK Set that cannot be used for verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedKey {
    /// The `kid`, if the JWK has one.
    pub id: Option<String>,
    /// The reason, phrased to complete a sentence whose subject is the key.
    pub reason: String,
}

impl KeySet {
    /// Parses a JWK Set's `keys`. Keeps at most `max_keys` usable keys, and records at most
    /// `max_keys` skipped ones.
    pub fn read(jwks: &[Value], max_keys: usize) -> Self {
        let mut set = Self::default();
        for jwk in jwks {
            let parsed = if set.keys.len() < max_keys {
                read_jwk(jwk)
            } else {
                Err(format!("must be among the first {max_keys} usable keys"))
            };

            match parsed {
                Ok(key) => set.keys.push(key),
                Err(reason) if set.skipped.len() < max_keys => {
                    let id = jwk["kid"].as_str().filter(|id| id.len() <= JWK_ID_MAX_BYTES);
                    set.skipped.push(SkippedKey { id: id.map(str::to_owned), reason });
                }
                Err(_) => {}
            }
        }
        set
    }

    /// Explains why no key verifies a token with this `kid`, as sentences without a final period.
    pub fn explain(&self, key_id: Option<&str>) -> Vec<String> {
        let is_named = |id: &Option<String>| key_id.is_none() || id.as_deref() == key_id;
        let summary = match key_id {
            _ if self.is_empty() => "the issuer publishes no usable signing key".to_owned(),
            Some(id) if !self.iter().any(|key| is_named(&key.id)) => {
                format!("the issuer has no usable key with the kid {id:?}")
            }
            Some(_) | None => "it is not signed by any of the issuer's keys".to_owned(),
        };

        let mut sentences = vec![summary];
        for SkippedKey { id, reason } in &self.skipped {
            if is_named(id) || self.is_empty() {
                sentences.push(match id {
                    Some(id) => format!("the issuer's key {id:?} was skipped: it {reason}"),
                    None => format!("one of the issuer's keys was skipped: it {reason}"),
                });
            }
        }
        sentences
    }
}

impl Deref for KeySet {
    type Target = [NamedKey];

    fn deref(&self) -> &[NamedKey] {
        &self.keys
    }
}

/// Rejects a key that has private members.
///
/// # Errors
///
/// The violated rule, phrased to complete a sentence whose subject is the key.
pub fn check_public(jwk: &Value) -> Result<(), String> {
    if PRIVATE.iter().any(|member| jwk.get(member).is_some()) {
        return Err("must not contain the private key: send only the public members".into());
    }
    Ok(())
}

/// Parses a public signing key. Errors are phrased as in [`check_public`].
fn read_jwk(jwk: &Value) -> Result<NamedKey, String> {
    check_public(jwk)?;
    check_purpose(jwk)?;

    let key = match (jwk["kty"].as_str(), jwk["crv"].as_str()) {
        (Some("OKP"), Some("Ed25519")) => {
            PublicKey::Ed25519(strong_ed25519(decode_array(jwk, "x")?)?)
        }
        (Some("EC"), Some("P-256")) => {
            PublicKey::P256(Point { x: decode_array(jwk, "x")?, y: decode_array(jwk, "y")? })
        }
        (Some("EC"), Some("P-384")) => {
            let x = decode_array::<P384_BYTES>(jwk, "x")?.to_vec();
            let y = decode_array::<P384_BYTES>(jwk, "y")?.to_vec();
            PublicKey::P384(Point { x, y })
        }
        (Some("RSA"), _) => read_rsa(jwk)?,
        (kind, _) => {
            let name = if matches!(kind, Some("OKP" | "EC")) { "crv" } else { "kty" };
            let actual = format_member(&jwk[name]);
            return Err(format!(
                "must be an Ed25519, P-256, P-384 or RSA key; its {name} is {actual}"
            ));
        }
    };

    match jwk["kid"].as_str() {
        Some(id) if id.len() > JWK_ID_MAX_BYTES => {
            Err(format!("must have a kid of at most {JWK_ID_MAX_BYTES} bytes"))
        }
        id => Ok(NamedKey { id: id.map(str::to_owned), key }),
    }
}

/// Rejects a key not meant for verifying JWTs (RFC 7517, sections 4.2 to 4.4; SPIFFE JWT-SVID,
/// section 6.1). A JWK Set may also contain encryption or certificate keys.
fn check_purpose(jwk: &Value) -> Result<(), String> {
    let purpose = &jwk["use"];
    if !(purpose.is_null() || purpose == "sig" || purpose == "jwt-svid") {
        return Err(format!("must have the use sig; its use is {}", format_member(purpose)));
    }

    if let Some(operations) = jwk["key_ops"].as_array()
        && !operations.is_empty()
        && !operations.contains(&"verify".into())
    {
        return Err("must have verify in its key_ops".into());
    }

    if let Some(algorithm) = jwk["alg"].as_str()
        && (algorithm.starts_with("RSA") || algorithm.starts_with("ECDH"))
    {
        return Err(format!("must be for signatures; its alg is {}", format_member(&jwk["alg"])));
    }

    Ok(())
}

/// Returns `key` if it is safe for verification, i.e. a large-order point on the curve (RFC 8032,
/// section 5.1.3).
///
/// # Errors
///
/// See [`check_public`].
pub fn strong_ed25519(key: [u8; 32]) -> Result<[u8; 32], &'static str> {
    let point = VerifyingKey::from_bytes(&key).map_err(|_| "is not a point on Ed25519")?;
    if point.is_weak() {
        return Err("is a weak key, for which anyone can forge signatures");
    }
    Ok(key)
}

fn read_rsa(jwk: &Value) -> Result<PublicKey, String> {
    let n = decode_big_integer(jwk, "n")?;
    let e = decode_big_integer(jwk, "e")?;

    let bits = n.len() * 8 - n.first().map_or(0, |first| first.leading_zeros() as usize);
    if bits < RSA_BYTES.start() * 8 || bits > RSA_BYTES.end() * 8 {
        return Err(format!("must be an RSA key of 2048 to 4096 bits; it has {bits}"));
    }

    // AWS-LC accepts only odd exponents from 3 to 2^33.
    let exponent = e.iter().fold(0u64, |sum, byte| sum.saturating_mul(256) | u64::from(*byte));
    if exponent % 2 == 0 || !(3..1 << 33).contains(&exponent) {
        return Err("must have an odd exponent e from 3 to 2^33".into());
    }

    Ok(PublicKey::Rsa(RsaKey { n, e }))
}

/// Decodes a big-endian integer and strips its leading zeros.
fn decode_big_integer(jwk: &Value, name: &str) -> Result<Vec<u8>, String> {
    Ok(decode_bytes(jwk, name)?.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// Decodes a base64url member, tolerating the padding some platforms add.
fn decode_bytes(jwk: &Value, name: &str) -> Result<Vec<u8>, String> {
    let text = jwk[name].as_str().ok_or_else(|| format!("must have the member {name}"))?;
    URL_SAFE_NO_PAD
        .decode(text.trim_end_matches('='))
        .map_err(|_| format!("must have {name} in base64url"))
}

fn decode_array<const N: usize>(jwk: &Value, name: &str) -> Result<[u8; N], String> {
    <[u8; N]>::try_from(decode_bytes(jwk, name)?)
        .map_err(|bytes| format!("must have {N} bytes in {name}; it has {}", bytes.len()))
}

/// Truncates a member's value for an error message.
fn format_member(member: &Value) -> String {
    match member {
        Value::Null => "missing".into(),
        Value::String(text) => text.escape_default().take(32).collect(),
        _ => "not a string".into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::thumbprint;

    #[test]
    fn only_public_keys_of_known_kinds_and_sizes_are_read() {
        // RFC 8037, appendix A.2; RFC 7517, appendix A.1.
        let ed = json!({"kty": "OKP", "crv": "Ed25519", "kid": "1",
            "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"});
        let ec = json!({"kty": "EC", "crv": "P-256",
            "x": "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4",
            "y": "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM"});
        let rsa = |bytes: usize| json!({"kty": "RSA", "e": "AQAB", "n": URL_SAFE_NO_PAD.encode(vec![0x87; bytes])});
        for good in [&ed, &ec, &rsa(256), &rsa(512)] {
            assert_eq!(read_jwk(good).unwrap().to_jwk(), *good);
        }
        let mut private = ed.clone();
        private["d"] = json!("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A");
        let small = json!({"kty": "OKP", "crv": "Ed25519", "x": URL_SAFE_NO_PAD.encode([0; 32])});
        let secret = json!({"kty": "oct", "k": "AQ"});
        let short = json!({"kty": "RSA", "e": "AQAB", "n": URL_SAFE_NO_PAD.encode([0x7f; 256])});
        for bad in
            [private, short, small, secret, rsa(128), rsa(513), json!({"kty": "EC"}), json!(7)]
        {
            assert!(read_jwk(&bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_key_for_another_purpose_verifies_nothing() {
        for (jwk, verifies) in [
            (json!({}), true),
            (json!({"use": "jwt-svid"}), true),
            (json!({"use": "sig", "key_ops": ["verify"]}), true),
            (json!({"use": "x509-svid"}), false),
            (json!({"use": ["enc"]}), false),
            (json!({"key_ops": ["encrypt"]}), false),
            (json!({"alg": "RSA-OAEP"}), false),
        ] {
            assert_eq!(check_purpose(&jwk).is_ok(), verifies, "{jwk}");
        }
    }

    #[test]
    fn the_thumbprint_is_that_of_rfc_8037() {
        let key = URL_SAFE_NO_PAD.decode("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo").unwrap();
        let expected = "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k";
        assert_eq!(thumbprint(&key.try_into().unwrap()), expected);
    }

    /// Events hold thumbprints. Python's `json`, `hashlib` and `base64` computed these.
    #[test]
    fn the_thumbprint_of_a_given_key_never_changes() {
        let p256 = Point { x: [0xfb; 32], y: [0; 32] };
        let p384 = Point { x: vec![0xfb; P384_BYTES], y: vec![0; P384_BYTES] };
        let rsa = RsaKey { n: vec![0xfb; 256], e: vec![1, 0, 1] };
        for (key, expected) in [
            (PublicKey::P256(p256), "0ljyUpHBr9mKQtapbDsF9iEKrA6T92iBcrf087eW0hU"),
            (PublicKey::P384(p384), "qkdC7SOUAraialuOQsRXDyZoXZd8dYJcxaL884iu_Kg"),
            (PublicKey::Rsa(rsa), "ZTxmVlQcKTbDLxa65JoR2gWQhFhQ6rmurZG_oyCCYlo"),
        ] {
            assert_eq!(key.thumbprint(), expected);
        }
    }
}
