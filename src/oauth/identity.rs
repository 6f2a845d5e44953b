//! Identities: whether the claims of a workload's token match, and whether an identity is narrow enough.
//!
//! Some issuers serve many owners: everybody can run a job at GitHub and get a token of its issuer. An
//! identity there must name the owner.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::{Map, Value};

use crate::{domain::ClaimValue, policy::Glob};

/// Returns whether a token with these claims has all `required` ones.
pub fn matches(required: &BTreeMap<String, ClaimValue>, claims: &Map<String, Value>) -> bool {
    required.iter().all(|(name, wanted)| match (wanted, claim(claims, name)) {
        (ClaimValue::Text(pattern), Some(Value::String(found))) => {
            Glob::new(pattern).matches(found)
        }
        (ClaimValue::Number(wanted), Some(Value::Number(found))) => found.as_i64() == Some(*wanted),
        _ => false,
    })
}

/// Returns the claim with this name, or at this JSON pointer (RFC 6901).
fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let (first, rest) = split(name);
    claims.get(&*first)?.pointer(rest)
}

/// Splits a name or a JSON pointer into the name of a claim, and a pointer into its value. So `sub` and `/sub`
/// are the same.
fn split(name: &str) -> (Cow<'_, str>, &str) {
    let Some(path) = name.strip_prefix('/') else { return (name.into(), "") };
    let (first, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
    (first.replace("~1", "/").replace("~0", "~").into(), rest)
}

/// An issuer that serves many owners, with the claims that name the owner. A text must begin with the
/// characters given, followed by the name of the owner and one of the separators.
struct Shared {
    issuer: &'static str,
    name: &'static str,
    /// The claims of which one must be exact.
    exact: &'static [&'static str],
    /// The claims that can also begin with the owner: the prefix, and the separator after the owner.
    owned: &'static [(&'static str, &'static str, char)],
}

const SHARED: &[Shared] = &[
    Shared {
        issuer: "https://token.actions.githubusercontent.com",
        name: "GitHub",
        exact: &["repository_id", "repository_owner", "repository_owner_id"],
        owned: &[("repository", "", '/'), ("sub", "repo:", '/')],
    },
    Shared {
        issuer: "https://gitlab.com",
        name: "GitLab.com",
        exact: &["project_id", "namespace_id", "namespace_path"],
        owned: &[
            ("namespace_path", "", '/'),
            ("project_path", "", '/'),
            ("sub", "project_path:", '/'),
        ],
    },
    Shared {
        issuer: "https://accounts.google.com",
        name: "Google",
        exact: &["sub", "email"],
        owned: &[],
    },
];

/// The start of the `sub` of a Kubernetes service account.
const SERVICE_ACCOUNT: &str = "system:serviceaccount:";

/// The required value of a claim, or of a part of it.
struct Condition<'a> {
    claim: Cow<'a, str>,
    value: &'a ClaimValue,
}

impl Condition<'_> {
    /// Returns the text with which every matching value begins.
    fn start(&self) -> &str {
        match self.value {
            ClaimValue::Text(text) => text.split('*').next().unwrap_or_default(),
            ClaimValue::Number(_) => "",
        }
    }

    fn is_exact(&self) -> bool {
        !matches!(self.value, ClaimValue::Text(text) if text.contains('*'))
    }

    /// Returns whether the condition tells workloads apart. All tokens of an issuer have the same `iss`, and
    /// each workload chooses its `aud`.
    fn is_narrow(&self) -> bool {
        !matches!(&*self.claim, "iss" | "aud")
            && (self.is_exact() || self.start().contains([':', '/']))
    }

    fn is_of_kubernetes(&self) -> bool {
        let start = self.start();
        let names_account = start.starts_with(SERVICE_ACCOUNT)
            || start.contains(':') && SERVICE_ACCOUNT.starts_with(start);
        self.claim.starts_with("kubernetes.io") || self.claim == "sub" && names_account
    }
}

impl Shared {
    fn is_at(&self, issuer: &str) -> bool {
        issuer
            .strip_prefix(self.issuer)
            .is_some_and(|path| path.is_empty() || path.starts_with('/'))
    }

    fn is_owner_named_by(&self, condition: &Condition<'_>) -> bool {
        let begins_with_owner = |(claim, prefix, end): &(&str, &str, char)| {
            let owner =
                condition.start().strip_prefix(prefix).and_then(|rest| rest.split_once(*end));
            condition.claim == *claim && owner.is_some_and(|(owner, _)| !owner.is_empty())
        };
        self.exact.contains(&&*condition.claim) && condition.is_exact()
            || self.owned.iter().any(begins_with_owner)
    }

    fn advice(&self) -> String {
        let owned = self.owned.iter().map(|(name, ..)| *name);
        let names: BTreeSet<&str> = self.exact.iter().copied().chain(owned).collect();
        let names = Vec::from_iter(names).join(", ");
        format!(
            "Everybody can get tokens of {}, so one claim must name the owner: {names}",
            self.name
        )
    }
}

/// Checks that the identity could not match the workloads of other owners.
///
/// # Errors
///
/// What is missing, as a sentence without a full stop.
pub fn check_width(issuer: &str, claims: &BTreeMap<String, ClaimValue>) -> Result<(), String> {
    let conditions: Vec<_> =
        claims.iter().map(|(name, value)| Condition { claim: split(name).0, value }).collect();
    if !conditions.iter().any(Condition::is_narrow) {
        return Err(
            "At least one claim must be exact, or have text up to a : or / before its *".into()
        );
    }
    let has_full_subject = conditions.iter().any(|it| it.claim == "sub" && it.is_exact());
    if conditions.iter().any(Condition::is_of_kubernetes) && !has_full_subject {
        return Err(format!(
            "A Kubernetes service account needs its full sub: {SERVICE_ACCOUNT}NAMESPACE:NAME"
        ));
    }
    match SHARED.iter().find(|shared| shared.is_at(issuer)) {
        Some(shared) if !conditions.iter().any(|it| shared.is_owner_named_by(it)) => {
            Err(shared.advice())
        }
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn identity(claims: &Value) -> BTreeMap<String, ClaimValue> {
        let claims = claims.as_object().unwrap().iter();
        let value = |value: &Value| match value {
            Value::String(text) => ClaimValue::Text(text.clone()),
            other => ClaimValue::Number(other.as_i64().unwrap()),
        };
        claims.map(|(name, claim)| (name.clone(), value(claim))).collect()
    }

    #[test]
    fn all_claims_of_an_identity_must_match() {
        let claims = json!({"sub": "repo:acme/web:ref:refs/heads/main", "run": 7,
            "kubernetes.io": {"namespace": "prod", "pod": {"name": "a/b"}}});
        for (wanted, fits) in [
            (json!({"sub": "repo:acme/web:*"}), true),
            (json!({"sub": "repo:acme/web:*", "run": 7}), true),
            (json!({"sub": "repo:acme/web:*", "run": 8}), false),
            (json!({"run": "7"}), false),
            (json!({"/kubernetes.io/namespace": "prod"}), true),
            (json!({"/kubernetes.io/pod/name": "a/*"}), true),
            (json!({"/kubernetes.io/missing": "*"}), false),
            (json!({"sub": "repo:acme/web"}), false),
        ] {
            assert_eq!(matches(&identity(&wanted), claims.as_object().unwrap()), fits, "{wanted}");
        }
    }

    #[test]
    fn an_identity_at_a_shared_issuer_names_its_owner() {
        let github = "https://token.actions.githubusercontent.com";
        for (issuer, claims, is_narrow) in [
            (github, json!({"repository": "acme/web"}), true),
            (github, json!({"repository": "acme/*"}), true),
            (github, json!({"repository": "acme*"}), false),
            (github, json!({"repository": "*/web"}), false),
            (github, json!({"sub": "repo:acme/*"}), true),
            (github, json!({"sub": "repo:*"}), false),
            (github, json!({"repository_owner_id": 7}), true),
            (github, json!({"repository_owner": "acme*", "ref": "refs/heads/main"}), false),
            (github, json!({"ref": "refs/heads/main"}), false),
            ("https://gitlab.com", json!({"project_path": "acme/web"}), true),
            ("https://gitlab.com", json!({"namespace_path": "acme/*"}), true),
            ("https://gitlab.com", json!({"ref": "main"}), false),
            ("https://gitlab.company.example", json!({"ref": "main"}), true),
            ("https://accounts.google.com", json!({"email": "a@acme.example"}), true),
            ("https://accounts.google.com", json!({"email": "*@acme.example", "hd": "x"}), false),
            ("https://k8s.example", json!({"sub": "system:serviceaccount:prod:web"}), true),
            ("https://k8s.example", json!({"sub": "system:serviceaccount:prod:*"}), false),
            ("https://k8s.example", json!({"/kubernetes.io/namespace": "prod"}), false),
            ("https://k8s.example", json!({"sub": "system:*"}), false),
            ("https://own.example", json!({"sub": "*", "iss": "https://own.example"}), false),
            ("https://own.example", json!({"sub": "*", "aud": "a"}), false),
            ("https://own.example", json!({"/aud/0": "a"}), false),
            ("https://own.example", json!({"sub": "s*", "team": "x"}), true),
            ("https://own.example", json!({"sub": "w-*"}), false),
            ("https://own.example", json!({"sub": "team:w-*"}), true),
        ] {
            let by_name = identity(&claims);
            let pointer = |name: &str| format!("/{}", name.trim_start_matches('/'));
            let by_pointer = by_name.iter().map(|(name, value)| (pointer(name), value.clone()));
            for claims in [&by_pointer.collect(), &by_name] {
                assert_eq!(check_width(issuer, claims).is_ok(), is_narrow, "{claims:?}");
            }
        }
    }
}
