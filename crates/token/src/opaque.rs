//! Opaque tokens. After the prefix come four dot-separated parts: the token id, the `kid`, the
//! expiry, and a final part that holds random bits and the signature.
//!
//! These tokens are valid only under conditions that the cluster checks, so offline verifiers must
//! never accept them. They have no claims and are not JWSs, and the signed message can never be a
//! JWS signing input. The signature lets a node distinguish a forged token from one it has not seen
//! yet.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};

use super::{Entropy, Prefix, TOKEN_MAX_BYTES};

/// The domain separator for signatures. It contains spaces, which a JWS signing input never does,
/// so the signature cannot be reused for a JWS.
const DOMAIN: &str = "AuthRAI opaque token 1 ";
/// The token id prefix.
const ID_START: &str = "tok_";

/// The parts of an opaque token. Untrusted until the signature is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpaqueToken<'a> {
    /// The claimed token id.
    pub id: &'a str,
    /// The claimed signing key id.
    pub kid: &'a str,
    /// Expiry, in seconds since the Unix epoch.
    pub exp: u64,
    /// Everything before the last dot, including the prefix.
    signed: &'a str,
    entropy: Entropy,
    signature: Signature,
}

impl<'a> OpaqueToken<'a> {
    /// Parses an opaque token. Returns `None` for anything else.
    pub fn parse(token: &'a str) -> Option<Self> {
        if token.len() > TOKEN_MAX_BYTES {
            return None;
        }

        let (_, rest) = Prefix::split(token)?;
        let mut parts = rest.split('.');
        let id = parts.next().filter(|id| id.starts_with(ID_START))?;
        let kid = parts.next()?;
        let exp = parts.next()?.parse().ok()?;
        let signature = parts.next()?;
        if parts.next().is_some() {
            return None;
        }

        let signed = token.strip_suffix(signature)?.strip_suffix('.')?;
        let decoded = URL_SAFE_NO_PAD.decode(signature).ok()?;
        let (&entropy, signature) = decoded.split_first_chunk()?;
        let signature = Signature::from_slice(signature).ok()?;
        Some(Self { id, kid, exp, signed, entropy, signature })
    }

    /// Verifies the signature with `public_key`.
    pub fn is_signed_by(&self, public_key: &[u8; 32]) -> bool {
        VerifyingKey::from_bytes(public_key).is_ok_and(|key| {
            key.verify_strict(&signing_input(self.signed, &self.entropy), &self.signature).is_ok()
        })
    }
}

/// Builds and signs an opaque token.
pub(super) fn sign(
    key: &SigningKey,
    prefix: Prefix,
    id: &str,
    kid: &str,
    exp: u64,
    entropy: &Entropy,
) -> String {
    let mut token = format!("{}{id}.{kid}.{exp}", prefix.as_str());
    let signature = key.sign(&signing_input(&token, entropy));
    token.push('.');
    URL_SAFE_NO_PAD.encode_string([entropy.as_slice(), &signature.to_bytes()].concat(), &mut token);
    token
}

fn signing_input(signed: &str, entropy: &Entropy) -> Vec<u8> {
    [DOMAIN.as_bytes(), signed.as_bytes(), entropy].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Jws, Signer, fixtures, parse, peek_id};
    use authrai_json::Limits;

    const ID: &str = "tok_01jzzzzzzzzzzzzzzzzzzzzzz2";
    const KID: &str = "sig_01jzzzzzzzzzzzzzzzzzzzzzz4";

    fn signed() -> (String, [u8; 32]) {
        let signer = Signer::new(KID, &fixtures::SEED);
        (signer.sign_opaque(Prefix::Test, ID, 1_782_914_700, &[7; 16]), signer.public_key())
    }

    #[test]
    fn an_opaque_token_names_its_id_key_and_expiry_and_is_no_jws() {
        let (token, key) = signed();
        let parsed = OpaqueToken::parse(&token).unwrap();
        assert_eq!((parsed.id, parsed.kid, parsed.exp), (ID, KID, 1_782_914_700));
        assert!(parsed.is_signed_by(&key));
        assert_eq!(peek_id(&token).unwrap(), ID.as_bytes());
        let bare = token.strip_prefix("rai_test_").unwrap();
        assert!(parse(&token).is_err() && OpaqueToken::parse(bare).is_none());
        assert!(Jws::parse(bare, Limits { values: 100, depth: 4 }).is_err());
        assert_eq!(OpaqueToken::parse(&fixtures::token(fixtures::HEADER, fixtures::CLAIMS)), None);
    }

    #[test]
    fn the_signature_covers_every_byte_and_the_prefix() {
        let (token, key) = signed();
        let changed = (0..token.len()).map(|place| {
            let other = if token.as_bytes()[place] == b'1' { '2' } else { '1' };
            format!("{}{other}{}", &token[..place], &token[place + 1..])
        });
        let others = [token.replace("test", "live"), format!("{token}."), format!("{token}.x")];
        for text in changed.chain(others) {
            assert!(!OpaqueToken::parse(&text).is_some_and(|it| it.is_signed_by(&key)), "{text}");
        }
    }
}
