//! JWK Sets (RFC 7517, section 5) in requests and answers.

use authrai_token::{KeySet, NamedKey, check_public};
use serde_json::{Value, json};

use crate::api::extract::{Checked, fields::Faults, rules};

/// The rule for a JWK Set with 1 to `most` public keys, of which at least one is usable. The others are
/// skipped, as in a set that a node fetches.
pub fn key_set(most: usize) -> impl Fn(Value) -> Checked<KeySet> {
    move |value| {
        let Value::Object(mut set) = value else {
            return Err(format!("must be a JWK Set; got {}", rules::a_kind(&value)).into());
        };
        let keys = set.remove("keys").ok_or("must have keys")?;
        // The sender must learn that it has disclosed a private key, whatever its kind.
        let public = |jwk: Value| Ok(check_public(&jwk).map(|()| jwk)?);
        let set = KeySet::read(&rules::array(1..=most, public)(keys)?, most);
        if !set.is_empty() {
            return Ok(set);
        }
        let skipped = set.skipped.into_iter().enumerate();
        Err(Faults(skipped.map(|(place, key)| (format!("[{place}]"), key.reason)).collect()))
    }
}

/// The same rule, which returns only the usable keys.
pub fn jwks(most: usize) -> impl Fn(Value) -> Checked<Vec<NamedKey>> {
    move |value| key_set(most)(value).map(|set| set.keys)
}

/// Returns the JWK Set of public keys.
pub fn to_jwks(keys: &[NamedKey]) -> Value {
    json!({"keys": keys.iter().map(NamedKey::to_jwk).collect::<Vec<_>>()})
}
