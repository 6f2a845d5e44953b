//! Checks that an identity is specific enough that third-party workloads cannot match it.
//!
//! The rule depends on who else can get tokens from the issuer. It is applied when an identity is
//! added, and again whenever one matches a token, because the issuer may have changed.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use authrai_core::trust::ClaimValue;

use super::{SharedIssuer, identity::split};

/// The `sub` prefix of a Kubernetes service account.
const SERVICE_ACCOUNT: &str = "system:serviceaccount:";

/// Who can get tokens from an issuer.
#[derive(Debug, Clone, Copy)]
pub enum IssuerTenancy {
    /// All customers of this platform.
    All(&'static SharedIssuer),
    /// Only the tenant, which has declared the issuer dedicated.
    Own,
    /// Possibly third parties too.
    Unknown,
}

impl IssuerTenancy {
    /// Returns who can get tokens from this issuer. A known shared issuer cannot be declared
    /// dedicated.
    pub fn of(issuer: &str, is_dedicated: bool) -> Self {
        match SharedIssuer::at(issuer) {
            Some(shared) => Self::All(shared),
            None if is_dedicated => Self::Own,
            None => Self::Unknown,
        }
    }

    /// Checks that an identity with these claims cannot match other owners' workloads.
    ///
    /// # Errors
    ///
    /// Says what is missing, as a sentence with no final period.
    pub fn check_specificity(self, claims: &BTreeMap<String, ClaimValue>) -> Result<(), String> {
        let conditions: Vec<_> =
            claims.iter().map(|(name, value)| Condition::new(name, value)).collect();

        if !conditions.iter().any(Condition::is_narrow) {
            return Err(
                "At least one claim must be exact, or have a prefix up to a : or / before its *"
                    .into(),
            );
        }
        if conditions.iter().any(Condition::is_of_kubernetes)
            && !conditions.iter().any(Condition::is_exact_subject)
        {
            return Err(format!(
                "A Kubernetes service account needs its full sub: {SERVICE_ACCOUNT}NAMESPACE:NAME"
            ));
        }

        match self {
            Self::All(shared)
                if !conditions.iter().any(|condition| condition.names_owner_at(shared)) =>
            {
                Err(advice(shared))
            }
            Self::Unknown if !conditions.iter().any(Condition::is_subject_prefix) => Err(
                "Third parties may get tokens from this issuer too, so the identity needs a sub \
                 with a literal prefix and no * except at the end. If only your own workloads \
                 get its tokens, set dedicated on the trusted issuer"
                    .into(),
            ),
            Self::All(_) | Self::Own | Self::Unknown => Ok(()),
        }
    }
}

fn advice(shared: &SharedIssuer) -> String {
    let exact = shared.exact.iter().map(|claim| (*claim).to_owned());
    let owned =
        shared.owned.iter().map(|(claim, start, end)| format!("{claim}={start}OWNER{end}*"));
    let choices: BTreeSet<_> = exact.chain(owned).collect();
    let choices = choices.into_iter().collect::<Vec<_>>().join(", ");

    format!(
        "Anyone can get tokens from {}, so one of these claims must name the owner: {choices}",
        shared.name
    )
}

/// The required value of a claim, or of part of one.
struct Condition<'a> {
    claim: Cow<'a, str>,
    value: &'a ClaimValue,
}

impl<'a> Condition<'a> {
    fn new(name: &'a str, value: &'a ClaimValue) -> Self {
        let (claim, _) = split(name);
        Self { claim, value }
    }

    /// Returns the required string, split at its first `*`. Other types yield `("", None)`.
    fn pattern(&self) -> (&str, Option<&str>) {
        match self.value {
            ClaimValue::Text(text) => {
                text.split_once('*').map_or((text, None), |(start, rest)| (start, Some(rest)))
            }
            ClaimValue::Number(_) | ClaimValue::Boolean(_) => ("", None),
        }
    }

    /// Returns the prefix that every matching value starts with.
    fn start(&self) -> &str {
        let (start, _) = self.pattern();
        start
    }

    fn is_exact(&self) -> bool {
        let (_, after_wildcard) = self.pattern();
        after_wildcard.is_none()
    }

    fn is_exact_subject(&self) -> bool {
        self.claim == "sub" && self.is_exact()
    }

    /// Returns whether this is a literal `sub`, optionally followed by a trailing `*`.
    fn is_subject_prefix(&self) -> bool {
        let (start, rest) = self.pattern();
        self.claim == "sub" && !start.is_empty() && rest.is_none_or(str::is_empty)
    }

    /// Returns whether the condition distinguishes workloads. Conditions on `iss` and `aud` never
    /// do: `iss` is the same for all of an issuer's tokens, and each workload chooses its own
    /// `aud`.
    fn is_narrow(&self) -> bool {
        !matches!(&*self.claim, "iss" | "aud")
            && (self.is_exact() || self.start().contains([':', '/']))
    }

    fn is_of_kubernetes(&self) -> bool {
        let start = self.start();
        let names_account = start.starts_with(SERVICE_ACCOUNT)
            || (start.contains(':') && SERVICE_ACCOUNT.starts_with(start));
        self.claim.starts_with("kubernetes.io") || (self.claim == "sub" && names_account)
    }

    fn names_owner_at(&self, shared: &SharedIssuer) -> bool {
        if shared.exact.contains(&&*self.claim) && self.is_exact() {
            return true;
        }
        shared.owned.iter().any(|&(claim, prefix, separator)| {
            self.claim == claim && self.has_owner_between(prefix, separator)
        })
    }

    fn has_owner_between(&self, prefix: &str, separator: char) -> bool {
        let Some(rest) = self.start().strip_prefix(prefix) else { return false };
        match rest.split_once(separator) {
            Some((owner, _)) => !owner.is_empty(),
            // In an exact value, the owner may also run to the end of the string.
            None => self.is_exact() && !rest.is_empty(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::oauth::identity::tests::identity;

    /// Returns whether the identity is accepted. Claim names and JSON pointers must give the same
    /// result.
    fn is_accepted(host: &str, is_dedicated: bool, claims: &Value) -> bool {
        let customers = IssuerTenancy::of(&format!("https://{host}"), is_dedicated);
        let by_name = identity(claims);
        let pointer = |name: &str| match name.starts_with('/') {
            true => name.to_owned(),
            false => format!("/{}", name.replace('/', "~1")),
        };
        let by_pointer = by_name.iter().map(|(name, value)| (pointer(name), value.clone()));
        let result = customers.check_specificity(&by_name);
        assert_eq!(result, customers.check_specificity(&by_pointer.collect()), "{claims}");
        result.is_ok()
    }

    #[test]
    fn an_identity_at_a_shared_issuer_names_its_owner_whatever_the_tenant_declares() {
        let (github, buildkite) = ("token.actions.githubusercontent.com", "agent.buildkite.com");
        for (host, claims, is_narrow) in [
            (github, json!({"repository": "acme/web"}), true),
            (github, json!({"repository": "acme/*"}), true),
            (github, json!({"repository": "acme*"}), false),
            (github, json!({"repository": "*/web"}), false),
            (github, json!({"sub": "repo:acme/*"}), true),
            (github, json!({"sub": "repo:*"}), false),
            (github, json!({"repository_owner_id": 7}), true),
            (github, json!({"repository_owner": "acme*", "ref": "refs/heads/main"}), false),
            (github, json!({"ref": "refs/heads/main"}), false),
            ("gitlab.com", json!({"project_path": "acme/web"}), true),
            ("gitlab.com", json!({"namespace_path": "acme/*"}), true),
            ("gitlab.com", json!({"ref": "main"}), false),
            ("accounts.google.com", json!({"email": "a@acme.example"}), true),
            ("accounts.google.com", json!({"email": "*@acme.example", "hd": "x"}), false),
            (buildkite, json!({"sub": "organization:*:pipeline:deploy:*"}), false),
            (buildkite, json!({"sub": "organization:acme*"}), false),
            (buildkite, json!({"pipeline_slug": "deploy"}), false),
            (buildkite, json!({"sub": "organization:acme:pipeline:*:ref:main:*"}), true),
            ("app.terraform.io", json!({"sub": "organization:*"}), false),
            ("app.terraform.io", json!({"terraform_workspace_name": "prod"}), false),
            ("app.terraform.io", json!({"terraform_organization_name": "acme"}), true),
            ("oidc.circleci.com", json!({"oidc.circleci.com/org-id": "1"}), true),
            ("api.pulumi.com/oidc", json!({"sub": "pulumi:deploy:*"}), false),
            ("oidc.modal.com", json!({"sub": "modal:workspace_id:ac-1:*"}), true),
            ("cloud.rwx.com/mint", json!({"sub": "mint:*"}), false),
            ("cloud.rwx.com/mint", json!({"sub": "mint:7f3a:*"}), true),
            ("federation.namespaceapis.com", json!({"sub": "tenant_1/*"}), true),
            ("federation.namespaceapis.com", json!({"sub": "tenant_*", "x": "y"}), false),
            ("scalr.io", json!({"sub": "account:acme"}), true),
            ("cognito-identity.amazonaws.com", json!({"sub": "us-east-1:*"}), false),
        ] {
            for is_dedicated in [false, true] {
                assert_eq!(is_accepted(host, is_dedicated, &claims), is_narrow, "{host} {claims}");
            }
        }
    }

    #[test]
    fn an_identity_at_an_unknown_issuer_pins_the_start_of_sub_unless_the_issuer_is_dedicated() {
        for (claims, if_unknown, if_dedicated) in [
            (json!({"sub": "job"}), true, true),
            (json!({"sub": "team:w-*"}), true, true),
            (json!({"sub": "s*", "team": "x"}), true, true),
            (json!({"sub": "system:serviceaccount:prod:web"}), true, true),
            (json!({"sub": "team:*:deploy"}), false, true),
            (json!({"sub": "team:*:deploy:*"}), false, true),
            (json!({"sub": "*", "team": "x"}), false, true),
            (json!({"ref": "main"}), false, true),
            (json!({"sub": "w-*"}), false, false),
            (json!({"sub": "*", "iss": "https://own.example"}), false, false),
            (json!({"sub": "*", "aud": "a"}), false, false),
            (json!({"/aud/0": "a"}), false, false),
            (json!({"sub": "system:serviceaccount:prod:*"}), false, false),
            (json!({"/kubernetes.io/namespace": "prod"}), false, false),
            (json!({"sub": "system:*"}), false, false),
        ] {
            let found = [false, true].map(|it| is_accepted("own.example", it, &claims));
            assert_eq!(found, [if_unknown, if_dedicated], "{claims}");
        }
    }
}
