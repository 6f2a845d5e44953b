//! Public keys as JWKs (RFC 7517): reading those of agents and of trusted issuers, and showing them.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::VerifyingKey;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    domain::{NamedKey, Point, PublicKey, RsaKey},
    limits,
};

/// The members that only private keys have.
const PRIVATE: [&str; 8] = ["d", "p", "q", "dp", "dq", "qi", "oth", "k"];

/// Returns whether a key has a private member.
pub fn is_private(jwk: &Value) -> bool {
    PRIVATE.iter().any(|member| jwk.get(member).is_some())
}

/// Reads a public key.
///
/// # Errors
///
/// The rule that the key breaks, as the end of a sentence that starts with the key.
pub fn read_jwk(jwk: &Value) -> Result<NamedKey, String> {
    if is_private(jwk) {
        return Err("must not contain the private key: send only the public members".into());
    }
    let text = |name: &str| jwk.get(name).and_then(Value::as_str);
    let bytes = |name: &str| {
        let decoded = text(name).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
        decoded.ok_or_else(|| format!("must have {name} in base64url without padding"))
    };
    let coordinate = |name: &str| {
        let bytes: Result<[u8; 32], _> = bytes(name)?.try_into();
        bytes.map_err(|_| format!("must have 32 bytes in {name}"))
    };
    let key = match (text("kty"), text("crv")) {
        (Some("OKP"), Some("Ed25519")) => {
            let key = coordinate("x")?;
            if VerifyingKey::from_bytes(&key).is_ok_and(|key| !key.is_weak()) {
                PublicKey::Ed25519(key)
            } else {
                return Err("is not a usable Ed25519 key".into());
            }
        }
        (Some("EC"), Some("P-256")) => {
            PublicKey::P256(Point { x: coordinate("x")?, y: coordinate("y")? })
        }
        (Some("RSA"), _) => {
            let number = |name| {
                let bytes = bytes(name)?;
                Ok::<_, String>(bytes.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<_>>())
            };
            let key = RsaKey { n: number("n")?, e: number("e")? };
            let unused_bits = key.n.first().map_or(0, |first| first.leading_zeros() as usize);
            let is_long_enough = key.n.len() * 8 - unused_bits >= limits::RSA_BYTES.start() * 8;
            if !is_long_enough
                || !limits::RSA_BYTES.contains(&key.n.len())
                || !(1..=8).contains(&key.e.len())
            {
                return Err("must be an RSA key of 2048 to 4096 bits".into());
            }
            PublicKey::Rsa(key)
        }
        _ => return Err("must be an Ed25519, P-256 or RSA key".into()),
    };
    match text("kid") {
        Some(id) if id.len() > limits::JWK_ID_MAX_BYTES => {
            Err(format!("must have a kid of at most {} bytes", limits::JWK_ID_MAX_BYTES))
        }
        id => Ok(NamedKey { id: id.map(str::to_owned), key }),
    }
}

/// Returns whether a key verifies JWTs (RFC 7517, sections 4.2 and 4.3; SPIFFE JWT-SVID, section 6.1). A JWK Set can also
/// contain keys for encryption or for certificates.
pub fn is_for_signatures(jwk: &Value) -> bool {
    let (purpose, operations) = (&jwk["use"], jwk["key_ops"].as_array());
    (purpose.is_null() || purpose == "sig" || purpose == "jwt-svid")
        && operations.is_none_or(|all| all.is_empty() || all.contains(&"verify".into()))
}

/// Returns the JWK of a public key.
pub fn to_jwk(named: &NamedKey) -> Value {
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let mut jwk = match &named.key {
        PublicKey::Ed25519(key) => json!({"kty": "OKP", "crv": "Ed25519", "x": encode(key)}),
        PublicKey::P256(Point { x, y }) => {
            json!({"kty": "EC", "crv": "P-256", "x": encode(x), "y": encode(y)})
        }
        PublicKey::Rsa(RsaKey { n, e }) => json!({"kty": "RSA", "n": encode(n), "e": encode(e)}),
    };
    if let Some(id) = &named.id {
        jwk["kid"] = id.as_str().into();
    }
    jwk
}

/// Returns the thumbprint of an Ed25519 key (RFC 7638; RFC 8037, appendix A.3).
pub fn thumbprint(public_key: &[u8; 32]) -> String {
    let x = URL_SAFE_NO_PAD.encode(public_key);
    let members = format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{x}"}}"#);
    URL_SAFE_NO_PAD.encode(Sha256::digest(members))
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert_eq!(to_jwk(&read_jwk(good).unwrap()), *good);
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
        ] {
            assert_eq!(is_for_signatures(&jwk), verifies, "{jwk}");
        }
    }

    #[test]
    fn the_thumbprint_is_that_of_rfc_8037() {
        let key = URL_SAFE_NO_PAD.decode("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo").unwrap();
        let expected = "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k";
        assert_eq!(thumbprint(&key.try_into().unwrap()), expected);
    }
}
