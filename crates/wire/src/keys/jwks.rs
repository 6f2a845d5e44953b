//! JWK Sets (RFC 7517, section 5) in requests and responses.

use authrai_http::extract::{Checked, fields::FieldErrors, rules};
use authrai_token::{KeySet, NamedKey, check_public};
use serde_json::{Value, json};

/// Accepts a JWK Set of 1 to `most` public keys, at least one of them usable. Unusable keys are
/// skipped, as in a fetched set.
pub fn key_set(most: usize) -> impl Fn(Value) -> Checked<KeySet> {
    move |value| {
        let Value::Object(mut set) = value else {
            return Err(format!("must be a JWK Set; got {}", rules::a_kind(&value)).into());
        };
        let keys = set.remove("keys").ok_or("must have keys")?;
        // Always tell the sender that it disclosed a private key, even an unsupported kind.
        let public = |jwk: Value| Ok(check_public(&jwk).map(|()| jwk)?);
        let set = KeySet::read(&rules::array(1..=most, public)(keys)?, most);
        if !set.is_empty() {
            return Ok(set);
        }
        let skipped = set.skipped.into_iter().enumerate();
        Err(FieldErrors(skipped.map(|(place, key)| (format!("[{place}]"), key.reason)).collect()))
    }
}

/// Like [`key_set`], but returns only the usable keys.
pub fn jwks(most: usize) -> impl Fn(Value) -> Checked<Vec<NamedKey>> {
    move |value| key_set(most)(value).map(|set| set.keys)
}

/// Converts public keys to a JWK Set.
pub fn to_jwks(keys: &[NamedKey]) -> Value {
    json!({"keys": keys.iter().map(NamedKey::to_jwk).collect::<Vec<_>>()})
}
