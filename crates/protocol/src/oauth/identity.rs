//! Matches a workload token's claims against an identity.

use std::{borrow::Cow, collections::BTreeMap};

use authrai_core::{glob::Glob, trust::ClaimValue};
use serde_json::{Map, Value};

use crate::limits;

/// Returns whether `claims` satisfies all `required` claims. An array claim matches if any of its
/// items does.
pub fn matches(required: &BTreeMap<String, ClaimValue>, claims: &Map<String, Value>) -> bool {
    required.iter().all(|(name, expected)| has_claim(claims, name, expected))
}

/// Returns whether `claims` satisfies one required claim.
pub(super) fn has_claim(claims: &Map<String, Value>, name: &str, expected: &ClaimValue) -> bool {
    let values = match claim(claims, name) {
        None => &[],
        Some(Value::Array(items)) => items.as_slice(),
        Some(value) => std::slice::from_ref(value),
    };
    let mut values = values.iter().take(limits::CLAIM_ITEMS_MAX);

    match expected {
        ClaimValue::Text(pattern) => {
            let pattern = Glob::new(pattern);
            values.filter_map(Value::as_str).any(|text| pattern.matches(text))
        }
        // JSON has a single number type, so 7.0 equals 7.
        ClaimValue::Number(expected) => {
            values.any(|value| value.as_f64() == Some(*expected as f64))
        }
        ClaimValue::Boolean(expected) => values.any(|value| value.as_bool() == Some(*expected)),
    }
}

/// Finds the first `required` claim that has the right value but the wrong type, and describes the
/// mismatch for an error message. Many platforms encode numbers and booleans as strings.
pub fn type_mismatch(
    required: &BTreeMap<String, ClaimValue>,
    claims: &Map<String, Value>,
) -> Option<String> {
    required.iter().find_map(|(name, expected)| {
        let expected = match expected {
            ClaimValue::Text(text) => Value::from(text.as_str()),
            ClaimValue::Number(number) => Value::from(*number),
            ClaimValue::Boolean(value) => Value::from(*value),
        };
        let actual = claim(claims, name).filter(|value| !value.is_array() && !value.is_object())?;
        (is_stringified(actual, &expected) || is_stringified(&expected, actual))
            .then(|| format!("{name} is {actual} in the token, but {expected} in an identity"))
    })
}

/// Whether `text` is the string form of the non-string `value`, such as `"7"` for `7`.
fn is_stringified(text: &Value, value: &Value) -> bool {
    !value.is_string() && text.as_str() == Some(&value.to_string())
}

/// Returns the claim with this name, or at this JSON pointer (RFC 6901). An unverified claim counts
/// as absent.
pub(super) fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let (name, pointer) = split(name);
    if is_unverified(claims, &name) {
        return None;
    }
    claims.get(&*name)?.pointer(pointer)
}

/// Returns whether the issuer marks the claim `name` as unverified. The user could have entered any
/// value for such a claim.
pub(super) fn is_unverified(claims: &Map<String, Value>, name: &str) -> bool {
    let flags: &[&str] = match name {
        // `xms_edov` is Entra's "email domain owner verified".
        "email" => &["email_verified", "xms_edov"],
        "phone_number" => &["phone_number_verified"],
        _ => &[],
    };
    flags.iter().filter_map(|flag| claims.get(*flag)).any(|flag| !is_true(flag))
}

fn is_true(flag: &Value) -> bool {
    match flag {
        Value::Bool(flag) => *flag,
        // Cognito and Apple send booleans as strings.
        Value::String(text) => text.eq_ignore_ascii_case("true") || text == "1",
        _ => false,
    }
}

/// Splits a name or JSON pointer into a claim name and a pointer into its value, so that `sub` and
/// `/sub` are equivalent.
pub(super) fn split(name: &str) -> (Cow<'_, str>, &str) {
    let Some(path) = name.strip_prefix('/') else { return (name.into(), "") };
    let (first, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
    (first.replace("~1", "/").replace("~0", "~").into(), rest)
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::*;

    pub(in crate::oauth) fn identity(claims: &Value) -> BTreeMap<String, ClaimValue> {
        let claims = claims.as_object().unwrap().iter();
        let value = |value: &Value| match value {
            Value::String(text) => ClaimValue::Text(text.clone()),
            Value::Bool(value) => ClaimValue::Boolean(*value),
            other => ClaimValue::Number(other.as_i64().unwrap()),
        };
        claims.map(|(name, claim)| (name.clone(), value(claim))).collect()
    }

    #[test]
    fn all_claims_of_an_identity_must_match_whatever_their_types() {
        let claims = json!({"sub": "repo:acme/web:ref:refs/heads/main", "run": 7, "try": 2.0,
            "kubernetes.io": {"namespace": "prod", "pod": {"name": "a/b"}},
            "roles": ["Reader", "Deployer"], "none": [], "realm": {"ids": [1, 2]}, "verified": true});
        for (wanted, fits) in [
            (json!({"sub": "repo:acme/web:*"}), true),
            (json!({"sub": "repo:acme/web:*", "run": 7}), true),
            (json!({"sub": "repo:acme/web:*", "run": 8}), false),
            (json!({"run": "7"}), false),
            (json!({"try": 2}), true),
            (json!({"/kubernetes.io/namespace": "prod"}), true),
            (json!({"/kubernetes.io/pod/name": "a/*"}), true),
            (json!({"/kubernetes.io/missing": "*"}), false),
            (json!({"kubernetes.io": "*"}), false),
            (json!({"sub": "repo:acme/web"}), false),
            (json!({"roles": "Deployer"}), true),
            (json!({"roles": "Dep*"}), true),
            (json!({"roles": "Reader*Deployer"}), false),
            (json!({"/roles/0": "Deployer"}), false),
            (json!({"none": "*"}), false),
            (json!({"/realm/ids": 2}), true),
            (json!({"verified": true}), true),
            (json!({"verified": false}), false),
            (json!({"missing": false}), false),
        ] {
            assert_eq!(matches(&identity(&wanted), claims.as_object().unwrap()), fits, "{wanted}");
        }
    }
}
