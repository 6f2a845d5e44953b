//! Validates tokens from external issuers: the common rules, workload-specific rules, and the
//! restrictions in grants.

use authrai_core::{
    limits::{FOREIGN_SKEW_S, SINGLE_USE_TTL_MAX_S, SUBJECT_MAX_BYTES},
    trust::{IssuerKind, TrustedIssuer},
};
use authrai_token::Algorithm;
use serde_json::Value;

use super::{Jws, read_scope_list, unsupported_restriction};

/// The `typ` of an Identity Assertion JWT Authorization Grant
/// (draft-ietf-oauth-identity-assertion-authz-grant), which identifies a person.
pub const ID_JAG: &str = "oauth-id-jag+jwt";

/// The `typ` of a Workload Authorization Grant (draft-carleton-workload-authz-grant), which an
/// agent platform signs.
pub const WORKLOAD_GRANT: &str = "oauth-wag+jwt";

/// The prefix of a SPIFFE ID, before the trust domain.
const SPIFFE: &str = "spiffe://";

/// Validates a token against a trusted issuer and returns every violation, each as a sentence with
/// no final period. Does not verify the signature.
pub fn problems(jws: &Jws<'_>, issuer: &TrustedIssuer, now_s: u64) -> Vec<String> {
    let is_domain = issuer.kind == IssuerKind::Spiffe;
    let mut problems = Expected {
        issuer: (!is_domain).then_some(&issuer.issuer),
        audiences: &issuer.audiences,
        algorithms: &issuer.algorithms,
        max_age_s: issuer.max_age_s,
        is_single_use: is_workload_grant(jws) || issuer.single_use,
    }
    .problems(jws, now_s);

    let subject = jws.text("sub").unwrap_or_default();
    let path = subject.strip_prefix(issuer.issuer.trim_end_matches('/'));
    if is_domain && !path.is_some_and(|path| path.starts_with('/')) {
        problems.push(format!("sub is {subject:?}, expected {:?}", issuer.issuer));
    }
    if jws.typ.as_deref() == Some(ID_JAG) {
        problems.push(format!("typ is {ID_JAG}, which identifies a person, not an agent"));
    }

    problems
}

/// The requirements for any token from an external issuer.
pub(super) struct Expected<'a> {
    /// The expected `iss`, or `None` if only `sub` identifies the issuer.
    pub issuer: Option<&'a str>,
    /// The token's `aud` must include at least one of these values.
    pub audiences: &'a [String],
    pub algorithms: &'a [Algorithm],
    pub max_age_s: u64,
    /// Whether the token is single-use. The cluster must remember such a token until it expires, so
    /// its lifetime is limited.
    pub is_single_use: bool,
}

impl Expected<'_> {
    /// Returns every violation, like [`problems`].
    pub(super) fn problems(&self, jws: &Jws<'_>, now_s: u64) -> Vec<String> {
        let mut problems = Vec::new();

        if !jws.known_algorithm().is_some_and(|algorithm| self.algorithms.contains(&algorithm)) {
            let expected: Vec<&str> =
                self.algorithms.iter().map(|algorithm| algorithm.as_str()).collect();
            problems.push(format!("alg is {}, expected {}", jws.algorithm, expected.join(" or ")));
        }
        if let Some(expected) = self.issuer
            && jws.text("iss") != Some(expected)
        {
            let actual = jws.text("iss").unwrap_or_default();
            problems.push(format!("iss is {actual:?}, expected {expected:?}"));
        }
        if let Err(problem) = check_subject("sub", jws.text("sub").unwrap_or_default()) {
            problems.push(problem);
        }

        let audiences = jws.audiences();
        let has_expected_audience =
            self.audiences.iter().any(|expected| audiences.contains(&expected.as_str()));
        if !has_expected_audience {
            problems.push(format!("aud is {audiences:?}, expected one of {:?}", self.audiences));
        }

        self.check_times(jws, now_s, &mut problems);
        problems
    }

    fn check_times(&self, jws: &Jws<'_>, now_s: u64, problems: &mut Vec<String>) {
        if let Some(name) = jws.unreadable_time() {
            problems.push(format!("{name} is not a number of seconds since 1970"));
        }

        match jws.time("exp") {
            None => problems.push("exp is missing".into()),
            Some(expires_at) if expires_at.saturating_add(FOREIGN_SKEW_S) <= now_s => {
                problems.push(format!("exp is {} seconds ago", now_s - expires_at));
            }
            Some(expires_at)
                if self.is_single_use
                    && expires_at > now_s + SINGLE_USE_TTL_MAX_S + FOREIGN_SKEW_S =>
            {
                problems.push(format!(
                    "exp is in {} seconds, but at most {SINGLE_USE_TTL_MAX_S} are allowed",
                    expires_at - now_s
                ));
            }
            Some(_) => {}
        }

        if let Some(not_before) = jws.time("nbf")
            && not_before > now_s + FOREIGN_SKEW_S
        {
            problems.push(format!("nbf is in {} seconds", not_before - now_s));
        }
        if let Some(issued_at) = jws.time("iat") {
            let max_age_s = self.max_age_s;
            if issued_at > now_s + FOREIGN_SKEW_S {
                problems.push(format!("iat is in {} seconds", issued_at - now_s));
            } else if issued_at.saturating_add(max_age_s).saturating_add(FOREIGN_SKEW_S) < now_s {
                problems.push(format!(
                    "iat is {} seconds ago, but max_age_seconds is {max_age_s}",
                    now_s - issued_at
                ));
            }
        }
    }
}

/// Checks that the subject in claim `name` can be stored.
pub(super) fn check_subject(name: &str, subject: &str) -> Result<(), String> {
    if subject.trim().is_empty() {
        return Err(format!("{name} is missing"));
    }
    if subject.len() > SUBJECT_MAX_BYTES || subject.contains(char::is_control) {
        return Err(format!(
            "{name} contains control characters or exceeds {SUBJECT_MAX_BYTES} bytes"
        ));
    }
    Ok(())
}

/// Returns whether the token is a Workload Authorization Grant, which a platform mints for a single
/// token request. Other platform tokens can identify a workload across many requests.
pub fn is_workload_grant(jws: &Jws<'_>) -> bool {
    jws.typ.as_deref() == Some(WORKLOAD_GRANT)
}

/// The restrictions that a grant's issuer placed on it. `None` means unrestricted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Bounds {
    /// The scopes that the token may have.
    pub scope: Option<Vec<String>>,
    /// The token's target must be one of these resources.
    pub resources: Option<Vec<String>>,
}

impl Bounds {
    /// Parses the restrictions in a workload's token. Only a Workload Authorization Grant has any.
    ///
    /// # Errors
    ///
    /// See [`Bounds::read`].
    pub fn of_workload(jws: &Jws<'_>) -> Result<Self, String> {
        check_bearer(jws)?;
        if is_workload_grant(jws) { Self::read(jws) } else { Ok(Self::default()) }
    }

    /// Parses the restrictions in a person's identity assertion for the authorization server
    /// `audience` and the agent `client`. The other claims must already be validated.
    ///
    /// # Errors
    ///
    /// Returns the violated rule, as a sentence with no final period.
    pub fn of_person(jws: &Jws<'_>, audience: &str, client: &str) -> Result<Self, String> {
        const INCOMPLETE: &str = "jti, iat or exp is missing";

        if jws.typ.as_deref() != Some(ID_JAG) {
            return Err(format!("typ is not {ID_JAG}"));
        }
        if jws.audiences() != [audience] {
            return Err(format!("aud is not exactly {audience}"));
        }
        if jws.text("client_id") != Some(client) {
            return Err(format!("client_id is not {client}"));
        }

        let issued_at = jws.time("iat").ok_or(INCOMPLETE)?;
        let expires_at = jws.time("exp").ok_or(INCOMPLETE)?;
        if jws.text("jti").is_none() {
            return Err(INCOMPLETE.into());
        }
        if expires_at.saturating_sub(issued_at) > SINGLE_USE_TTL_MAX_S {
            return Err(format!("exp is more than {SINGLE_USE_TTL_MAX_S} seconds after iat"));
        }

        Self::read(jws)
    }

    /// Parses the restrictions in a grant.
    ///
    /// # Errors
    ///
    /// Fails on a claim that is not understood, since ignoring it would grant more access than the
    /// issuer intended. The error is a sentence with no final period.
    pub fn read(jws: &Jws<'_>) -> Result<Self, String> {
        check_bearer(jws)?;

        let scope = match jws.claims.get("scope") {
            None => None,
            Some(Value::String(text)) => {
                Some(read_scope_list(text).map_err(|error| format!("scope {error}"))?)
            }
            Some(_) => return Err("scope is not a string".into()),
        };
        let resources = jws.claims.get("resource").map(read_resources).transpose()?;

        Ok(Self { scope, resources })
    }
}

/// Parses a `resource` claim, which is a string or an array of strings.
fn read_resources(claim: &Value) -> Result<Vec<String>, &'static str> {
    let items = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    items
        .iter()
        .map(|item| match item {
            Value::String(url) => Ok(url.clone()),
            _ => Err("resource is neither a URL nor a list of URLs"),
        })
        .collect()
}

/// Rejects a token that is bound to a key (RFC 7800) or to one action. Exchanging it for a bearer
/// token would drop that binding.
fn check_bearer(jws: &Jws<'_>) -> Result<(), String> {
    if let Some(name) = unsupported_restriction(|name| jws.claims.contains_key(name)) {
        return Err(format!("{name} is not supported"));
    }
    if jws.claims.contains_key("cnf") {
        return Err("cnf binds it to a key, and this server issues only bearer tokens".into());
    }
    Ok(())
}

/// Returns whether `issuer` is a SPIFFE trust domain.
pub fn is_trust_domain(issuer: &str) -> bool {
    let Some(domain) = issuer.strip_prefix(SPIFFE) else { return false };
    !domain.is_empty()
        && domain.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-._".contains(c))
}

#[cfg(test)]
mod tests {
    use authrai_core::id::{OrgId, Tenant, TrustedIssuerId};
    use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
    use serde_json::{Value, json};

    use super::*;

    const NOW: u64 = 1_782_914_400;

    fn issuer(kind: IssuerKind, url: &str) -> TrustedIssuer {
        TrustedIssuer {
            id: TrustedIssuerId::from_ulid(1),
            tenant: Tenant::live(OrgId::from_ulid(1)),
            name: "platform".into(),
            kind,
            issuer: url.into(),
            audiences: vec!["I".into(), "J".into()],
            keys: Vec::new(),
            jwks_uri: None,
            algorithms: vec![Algorithm::Rs256, Algorithm::EdDsa],
            max_age_s: 600,
            single_use: false,
            enabled: true,
            epoch: 0,
            created_at: 0,
            updated_at: 0,
            dedicated: false,
            skipped_keys: Vec::new(),
            set_by: authrai_core::SecretHolders::default(),
            edits: Default::default(),
        }
    }

    fn token(header: &Value, claims: &Value) -> String {
        let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        format!("{}.{}.AA", encode(header), encode(claims))
    }

    #[test]
    fn every_invalid_workload_claim_is_reported() {
        let platform = issuer(IssuerKind::Workload, "https://platform.example");
        let good = json!({"iss": "https://platform.example", "sub": "w", "aud": ["x", "I"],
            "exp": NOW + 1, "iat": NOW - 600});
        for (member, value, expected) in [
            ("sub", json!("w"), ""),
            ("exp", json!(NOW - 59), ""),
            ("iss", json!("https://platform.example/"), "iss is "),
            ("sub", Value::Null, "sub is missing"),
            ("sub", json!(" "), "sub is missing"),
            ("sub", json!("a\tb"), "sub contains control"),
            ("sub", json!("a".repeat(SUBJECT_MAX_BYTES + 1)), "sub contains control"),
            ("iat", json!(-1), "iat is not a number"),
            ("iat", json!("1"), "iat is not a number"),
            ("nbf", json!(1e17), "nbf is not a number"),
            ("aud", json!([]), "aud is "),
            ("aud", json!("i"), "aud is "),
            ("exp", Value::Null, "exp is missing"),
            ("exp", json!(NOW - 60), "exp is 60 seconds ago"),
            ("iat", json!(NOW - 661), "iat is 661 seconds ago"),
            ("iat", json!(NOW + 61), "iat is in 61 seconds"),
            ("nbf", json!(NOW + 61), "nbf is in 61 seconds"),
        ] {
            let mut claims = good.clone();
            claims[member] = value;
            let text = token(&json!({"alg": "RS256"}), &claims);
            let found = problems(&Jws::read(&text, 10_000).unwrap(), &platform, NOW);
            match expected {
                "" => assert_eq!(found, [""; 0], "{claims}"),
                _ => assert!(found.len() == 1 && found[0].starts_with(expected), "{found:?}"),
            }
        }
        let once = TrustedIssuer { single_use: true, ..platform.clone() };
        for (seconds, fits) in [(3_660, true), (3_661, false)] {
            let mut claims = good.clone();
            claims["exp"] = json!(NOW + seconds);
            let text = token(&json!({"alg": "RS256"}), &claims);
            let found = problems(&Jws::read(&text, 10_000).unwrap(), &once, NOW);
            assert_eq!(found.is_empty(), fits, "{found:?}");
        }
        let text = token(&json!({"alg": "ES256"}), &json!({}));
        assert_eq!(problems(&Jws::read(&text, 10_000).unwrap(), &platform, NOW).len(), 5);
    }

    #[test]
    fn a_spiffe_id_belongs_to_exactly_the_trust_domain() {
        let domain = issuer(IssuerKind::Spiffe, "spiffe://prod.example");
        for (subject, fits) in [
            ("spiffe://prod.example/ns/a", true),
            ("spiffe://prod.example", false),
            ("spiffe://prod.example.evil/ns/a", false),
            ("spiffe://other.example/ns/a", false),
        ] {
            let text = token(
                &json!({"alg": "EdDSA"}),
                &json!({"sub": subject, "aud": "I", "exp": NOW + 9}),
            );
            let found = problems(&Jws::read(&text, 10_000).unwrap(), &domain, NOW);
            assert_eq!(found.is_empty(), fits, "{subject}: {found:?}");
        }
        assert!(is_trust_domain("spiffe://prod.example"));
        for bad in ["spiffe://", "spiffe://a/b", "https://prod.example", "spiffe://A"] {
            assert!(!is_trust_domain(bad), "{bad}");
        }
    }

    #[test]
    fn an_assertion_about_a_person_is_for_one_server_and_one_agent() {
        let good = json!({"sub": "alice", "aud": "I", "client_id": "agent_1", "jti": "1",
            "iat": NOW, "exp": NOW + 300, "scope": "a b", "resource": "https://mcp.example"});
        let read = |typ: &str, claims: &Value| {
            let text = token(&json!({"alg": "RS256", "typ": typ}), claims);
            Bounds::of_person(&Jws::read(&text, 10_000).unwrap(), "I", "agent_1")
        };
        let found = read("oauth-id-jag+jwt", &good).unwrap();
        assert_eq!(found.scope, Some(vec!["a".into(), "b".into()]));
        assert_eq!(found.resources, Some(vec!["https://mcp.example".into()]));
        assert!(read("JWT", &good).is_err());
        for (member, value) in [
            ("aud", json!(["I", "J"])),
            ("client_id", json!("agent_2")),
            ("jti", Value::Null),
            ("exp", json!(NOW + 3_601)),
            ("scope", json!(["a"])),
            ("resource", json!(["https://mcp.example", 1])),
            ("authorization_details", json!([])),
        ] {
            let mut claims = good.clone();
            claims[member] = value;
            assert!(read("oauth-id-jag+jwt", &claims).is_err(), "{claims}");
        }
    }
}
