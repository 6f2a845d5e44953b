//! Creates tokens: signs claims as a compact JWS and adds the prefix.
//!
//! A signer holds a private key and zeroizes it on drop.

use std::fmt;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signature, Signer as _, SigningKey};
use serde::Serialize;

use super::{Claims, Prefix, TYP, claims::json};

#[derive(Serialize)]
struct Header<'a> {
    alg: &'static str,
    typ: &'static str,
    kid: &'a str,
}

impl<'a> Header<'a> {
    fn new(kid: &'a str) -> Self {
        Self { alg: "EdDSA", typ: TYP, kid }
    }
}

/// A signing key and its `kid`.
pub struct Signer {
    /// The encoded header, which is the same for every token.
    header: String,
    key: SigningKey,
}

impl Signer {
    /// Creates a signer from a `kid` and an Ed25519 private key (RFC 8032, section 5.1.5).
    pub fn new(kid: &str, seed: &[u8; 32]) -> Self {
        let header = URL_SAFE_NO_PAD.encode(json(&Header::new(kid)));
        Self { header, key: SigningKey::from_bytes(seed) }
    }

    /// Returns the public key.
    pub fn public_key(&self) -> [u8; 32] {
        self.key.verifying_key().to_bytes()
    }

    /// Signs a token. Signing is deterministic (RFC 8032). If the claims are too long, the token
    /// exceeds [`super::TOKEN_MAX_BYTES`] and will never verify; check [`signed_len`] first.
    pub fn sign(&self, prefix: Prefix, claims: &Claims<'_>) -> String {
        let payload = claims.to_json();
        let encoded = (payload.len() + Signature::BYTE_SIZE) * 4 / 3;
        // The extra bytes cover the prefix, dots and rounding.
        let mut token = String::with_capacity(self.header.len() + encoded + 16);

        token.push_str(prefix.as_str());
        token.push_str(&self.header);
        token.push('.');
        URL_SAFE_NO_PAD.encode_string(payload, &mut token);

        let signature = self.key.sign(&token.as_bytes()[prefix.as_str().len()..]);
        token.push('.');
        URL_SAFE_NO_PAD.encode_string(signature.to_bytes(), &mut token);
        token
    }
}

/// Returns the length of the token [`Signer::sign`] would create from these claims and `kid`.
pub fn signed_len(prefix: Prefix, kid: &str, claims: &Claims<'_>) -> usize {
    let parts = [json(&Header::new(kid)).len(), claims.to_json().len(), Signature::BYTE_SIZE];
    let dots = parts.len() - 1;
    parts
        .into_iter()
        .map(|bytes| base64::encoded_len(bytes, false).unwrap_or(usize::MAX))
        .fold(prefix.as_str().len() + dots, usize::saturating_add)
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Signer").field("public_key", &hex::encode(self.public_key())).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fixtures, parse, peek_id, read_claims};

    const KID: &str = "sig_01jzzzzzzzzzzzzzzzzzzzzzz4";
    /// Created with Python's json and cryptography from the same claims and key.
    const TOKEN: &str = concat!(
        "rai_live_eyJhbGciOiJFZERTQSIsInR5cCI6ImF0K2p3dCIsImtpZCI6InNpZ18wMWp6enp6enp6enp6enp6enp6",
        "enp6enp6NCJ9.eyJqdGkiOiJ0b2tfMDFqenp6enp6enp6enp6enp6enp6enp6ejIiLCJpc3MiOiJodHRwczovL2F1",
        "dGguZXhhbXBsZSIsInN1YiI6ImFnZW50XzAxanp6enp6enp6enp6enp6enp6enp6enoxIiwiY2xpZW50X2lkIjoiY",
        "WdlbnRfMDFqenp6enp6enp6enp6enp6enp6enp6ejEiLCJhdWQiOiJiaWxsaW5nIiwic2NvcGUiOiJkYi5yZWFkIG",
        "RiLndyaXRlIiwiaWF0IjoxNzgyOTE0NDAwLCJleHAiOjE3ODI5MTQ3MDAsIm9yZyI6Im9yZ18wMWp6enp6enp6enp",
        "6enp6enp6enp6enp6MyIsImVudiI6ImxpdmUiLCJpbnRlbnQiOiJncsO2w59lIn0.uzpF3FZncb7iJoVOi8l2ga6z",
        "RZ3Re-S-CLg9cztUyjmrnywEwF37sxviW28Huv1MYPhjdqhX42bZ4d0trXQyCg",
    );

    fn claims() -> Claims<'static> {
        serde_json::from_str(fixtures::CLAIMS).unwrap()
    }

    #[test]
    fn a_token_equals_that_of_another_implementation() {
        let signer = Signer::new(KID, &fixtures::SEED);
        assert_eq!(signer.sign(Prefix::Live, &claims()), TOKEN);
        let test = signer.sign(Prefix::Test, &claims());
        assert_eq!(test.strip_prefix("rai_test_"), TOKEN.strip_prefix("rai_live_"));
    }

    #[test]
    fn both_readers_return_the_signed_claims_and_the_length_is_known_before() {
        let signer = Signer::new(KID, &fixtures::SEED);
        for intent in [Some("größe \"\n\u{0}"), Some(""), None] {
            let claims = Claims { intent: intent.map(Into::into), env: "test".into(), ..claims() };
            let token = signer.sign(Prefix::Test, &claims);
            assert_eq!(signed_len(Prefix::Test, KID, &claims), token.len());
            let parsed = parse(&token).unwrap();
            assert_eq!((parsed.prefix, parsed.kid.as_str()), (Prefix::Test, KID));
            assert!(parsed.is_signed_by(&signer.public_key()));
            assert!(!parsed.is_signed_by(&Signer::new(KID, &[1; 32]).public_key()));
            assert_eq!(parsed.claims, claims);
            assert_eq!(read_claims(&token, &mut vec![1, 2, 3]), Ok(claims));
        }
    }

    #[test]
    fn the_id_is_found_without_parsing_the_claims() {
        let bare = TOKEN.strip_prefix("rai_live_").unwrap();
        for token in [TOKEN, bare] {
            assert_eq!(peek_id(token).as_ref(), Some(b"tok_01jzzzzzzzzzzzzzzzzzzzzzz2"));
        }
        let other_order = fixtures::token(fixtures::HEADER, fixtures::CLAIMS);
        let not_base64 = format!(".{}", "é".repeat(40));
        for text in ["", ".", "a.b.c", &TOKEN[..140], &other_order, &not_base64] {
            assert_eq!(peek_id(text), None, "{text}");
        }
    }

    #[test]
    fn the_debug_output_contains_only_the_public_key() {
        let shown = format!("{:?}", Signer::new(KID, &fixtures::SEED));
        // RFC 8032, section 7.1, test 1.
        let public = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
        assert_eq!(shown, format!("Signer {{ public_key: {public:?} }}"));
    }
}
