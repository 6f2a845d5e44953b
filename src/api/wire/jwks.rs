//! JWK Sets (RFC 7517, section 5) in requests and answers.

use serde_json::{Value, json};

use crate::{
    api::{
        fields::{Checked, a_kind},
        rules,
    },
    domain::NamedKey,
    oauth::{is_for_signatures, is_private, read_jwk, to_jwk},
};

/// The rule for a JWK Set with 1 to `most` public keys. Only those for signatures are kept.
pub fn jwks(most: usize) -> impl Fn(Value) -> Checked<Vec<NamedKey>> {
    move |value| {
        let Value::Object(mut set) = value else {
            return Err(format!("must be a JWK Set; got {}", a_kind(&value)).into());
        };
        let keys = set.remove("keys").ok_or("must have keys")?;
        let key = |jwk: Value| {
            // Reading refuses a private key, whatever its purpose.
            let is_read = is_for_signatures(&jwk) || is_private(&jwk);
            Ok(is_read.then(|| read_jwk(&jwk)).transpose()?)
        };
        let keys: Vec<_> = rules::array(1..=most, key)(keys)?.into_iter().flatten().collect();
        match keys.is_empty() {
            true => Err("must have a key whose use is sig".into()),
            false => Ok(keys),
        }
    }
}

/// Returns the JWK Set of public keys.
pub fn to_jwks(keys: &[NamedKey]) -> Value {
    json!({"keys": keys.iter().map(to_jwk).collect::<Vec<_>>()})
}
