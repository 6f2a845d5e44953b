//! The public keys of agents and of trusted issuers in the state: their limits, and their form in
//! events.

use authrai_token::{NamedKey, P384_BYTES, Point, PublicKey, RsaKey, SkippedKey};
use serde_json::{Value, json};

use crate::{Refusal, limits, text::invalid};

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
/// The refusal of the field `jwks`.
pub(super) fn check(keys: &[NamedKey], most: usize) -> Result<(), Refusal> {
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
        false => Err(invalid("jwks", format!("must have at most {most} keys of a usual size"))),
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
