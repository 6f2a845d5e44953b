//! Size limits and audit formatting for the public keys of agents and trusted issuers.

use authrai_token::{NamedKey, P384_BYTES, Point, PublicKey, RsaKey, SkippedKey};
use serde_json::{Value, json};

use crate::{Rejection, limits, text::invalid};

/// Formats keys for events. Includes the thumbprint, since anyone can reuse a `kid`.
pub(super) fn audited(keys: &[NamedKey]) -> Value {
    keys.iter()
        .map(|named| json!({"kid": named.id, "thumbprint": named.key.thumbprint()}))
        .collect()
}

/// Checks the key count and sizes.
///
/// # Errors
///
/// A validation error on the `jwks` field.
pub(super) fn check(keys: &[NamedKey], max: usize) -> Result<(), Rejection> {
    if keys.len() <= max && keys.iter().all(has_standard_size) {
        return Ok(());
    }
    Err(invalid("jwks", format!("must have at most {max} keys, each of a standard size")))
}

fn has_standard_size(named: &NamedKey) -> bool {
    if named.id.as_ref().is_some_and(|id| id.len() > limits::JWK_ID_MAX_BYTES) {
        return false;
    }

    match &named.key {
        PublicKey::Ed25519(_) | PublicKey::P256(_) => true,
        PublicKey::P384(Point { x, y }) => x.len() == P384_BYTES && y.len() == P384_BYTES,
        PublicKey::Rsa(RsaKey { n, e }) => {
            limits::RSA_BYTES.contains(&n.len()) && (1..=8).contains(&e.len())
        }
    }
}

/// Returns whether there are at most `max` skipped keys, each with a short `kid` and a short
/// reason.
pub(super) fn are_bounded(skipped: &[SkippedKey], max: usize) -> bool {
    if skipped.len() > max {
        return false;
    }

    skipped
        .iter()
        .flat_map(|key| key.id.iter().chain([&key.reason]))
        .all(|text| text.len() <= limits::JWK_ID_MAX_BYTES)
}
