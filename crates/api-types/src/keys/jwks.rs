//! JWK Sets (RFC 7517, section 5) in requests and responses.

use authrai_api_base::extract::{Checked, fields::FieldErrors, rules};
use authrai_token::{KeySet, NamedKey, check_public};
use serde_json::{Value, json};

/// Accepts a JWK Set of 1 to `max` public keys, at least one of them usable. Unusable keys are
/// skipped, as in a fetched set.
pub fn key_set(max: usize) -> impl Fn(Value) -> Checked<KeySet> {
    move |value| {
        let Value::Object(mut set) = value else {
            return Err(format!("must be a JWK Set; got {}", rules::a_kind(&value)).into());
        };
        let keys = set.remove("keys").ok_or("must have keys")?;
        let keys = rules::array(1..=max, public_jwk)(keys)?;

        let set = KeySet::read(&keys, max);
        if !set.is_empty() {
            return Ok(set);
        }

        let errors = set
            .skipped
            .into_iter()
            .enumerate()
            .map(|(index, key)| (format!("[{index}]"), key.reason))
            .collect();
        Err(FieldErrors(errors))
    }
}

/// Rejects a private key, even one of an unsupported type that would otherwise be skipped. The
/// error tells the sender that they have disclosed the key.
fn public_jwk(jwk: Value) -> Checked<Value> {
    check_public(&jwk)?;
    Ok(jwk)
}

/// Like [`key_set`], but returns only the usable keys.
pub fn jwks(max: usize) -> impl Fn(Value) -> Checked<Vec<NamedKey>> {
    move |value| key_set(max)(value).map(|set| set.keys)
}

/// Converts public keys to a JWK Set.
pub fn to_jwks(keys: &[NamedKey]) -> Value {
    json!({"keys": keys.iter().map(NamedKey::to_jwk).collect::<Vec<_>>()})
}
