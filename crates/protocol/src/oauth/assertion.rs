//! Client assertions, which authenticate an agent to the token endpoint (RFC 7523, section 3).
//!
//! An assertion is a JWT signed with one of the agent's keys. Parsing it validates the claims; the
//! caller then looks up the agent and verifies the signature with [`Assertion::keys`]. The core
//! ensures that each assertion is accepted only once.

use authrai_token::{Jws, NamedKey, PublicKey, thumbprint};

use super::unsupported_restriction;

/// The `client_assertion_type` for JWT assertions.
pub const CLIENT_ASSERTION: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// The allowed clock skew between agent and node, in seconds.
const SKEW_S: u64 = 60;

/// Why an assertion is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AssertionError {
    /// This claim asks for a restriction that tokens cannot express.
    #[error("{0} is not supported")]
    Restriction(&'static str),
    /// The header has an unsupported `typ`.
    #[error("its typ must be JWT or client-authentication+jwt")]
    Header,
    /// `iss` and `sub` differ, or a required claim is missing.
    #[error("iss and sub must both be the client's id, and exp is required")]
    Claims,
    /// `aud` is a different server, or lists more than one.
    #[error("aud must be only this organization's issuer or token endpoint")]
    Audience,
    /// The assertion has expired, has too long a lifetime, or was issued in the future.
    #[error("it has expired, is from the future, or expires in more than {0} seconds")]
    Time(u64),
}

/// An assertion with valid claims whose signature has not been verified yet.
#[derive(Debug)]
pub struct Assertion<'a> {
    /// The agent that the assertion claims to be from.
    pub subject: String,
    /// When the assertion expires, in seconds since the Unix epoch.
    pub expires_s: u64,
    /// Identifies the assertion, for replay protection.
    pub nonce: [u8; 32],
    /// The `iat` claim. If it is absent, this is `exp` minus the maximum lifetime.
    issued_s: u64,
    pub jws: Jws<'a>,
}

impl<'a> Assertion<'a> {
    /// Validates an assertion at `now_s`. It must be for one of `audiences` and expire within
    /// `ttl_max_s` seconds.
    ///
    /// # Errors
    ///
    /// Returns the first rule that the assertion violates.
    pub fn read(
        jws: Jws<'a>,
        audiences: &[String],
        now_s: u64,
        ttl_max_s: u64,
    ) -> Result<Self, AssertionError> {
        if !matches!(jws.typ.as_deref(), None | Some("jwt" | "client-authentication+jwt")) {
            return Err(AssertionError::Header);
        }
        if let Some(name) = unsupported_restriction(|name| jws.claims.contains_key(name)) {
            return Err(AssertionError::Restriction(name));
        }

        let subject = jws.text("sub").ok_or(AssertionError::Claims)?;
        let expires_s = jws.time("exp").ok_or(AssertionError::Claims)?;
        if jws.text("iss") != Some(subject) {
            return Err(AssertionError::Claims);
        }

        // An assertion addressed to two servers could be replayed by one against the other.
        let claimed = jws.audiences();
        let all_allowed =
            claimed.iter().all(|audience| audiences.iter().any(|allowed| allowed == audience));
        if claimed.is_empty() || !all_allowed {
            return Err(AssertionError::Audience);
        }

        let start_s = ["iat", "nbf"].into_iter().filter_map(|name| jws.time(name)).max();
        let remaining_s = expires_s.saturating_sub(now_s);
        let is_current = (1..=ttl_max_s + SKEW_S).contains(&remaining_s)
            && start_s.is_none_or(|start_s| start_s <= now_s + SKEW_S)
            && jws.unreadable_time().is_none();
        if !is_current {
            return Err(AssertionError::Time(ttl_max_s));
        }

        let issued_s = jws.time("iat").unwrap_or(expires_s.saturating_sub(ttl_max_s));
        Ok(Self { subject: subject.to_owned(), expires_s, nonce: jws.nonce(), issued_s, jws })
    }

    /// Returns whether the assertion is too new for any node to have accepted it by `time_s`.
    pub fn is_newer_than(&self, time_s: u64) -> bool {
        self.issued_s > time_s.saturating_add(SKEW_S)
    }

    /// Returns the agent's keys that may have signed the assertion: all of them, unless a `kid`
    /// selects one. The `kid` of the `primary` Ed25519 key is its thumbprint.
    pub fn keys(&self, primary: &[u8; 32], others: &[NamedKey]) -> Vec<PublicKey> {
        let key_id = self.jws.key_id.as_ref();
        let mut keys = Vec::new();

        if key_id.is_none_or(|id| *id == thumbprint(primary)) {
            keys.push(PublicKey::Ed25519(*primary));
        }
        for other in others {
            if key_id.is_none() || other.id.as_ref() == key_id {
                keys.push(other.key.clone());
            }
        }
        keys
    }
}

#[cfg(test)]
mod tests {
    use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
    use ed25519_dalek::{Signer, SigningKey};
    use serde_json::{Value, json};

    use super::*;

    const NOW: u64 = 1_782_914_400;

    fn sign(header: &Value, claims: &Value) -> String {
        let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let signed = format!("{}.{}", encode(header), encode(claims));
        let signature = SigningKey::from_bytes(&[7; 32]).sign(signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.to_bytes()))
    }

    fn claims() -> Value {
        json!({"iss": "agent_1", "sub": "agent_1", "aud": "I", "exp": NOW + 300, "jti": "1"})
    }

    fn outcome(header: &Value, claims: &Value) -> Result<u64, AssertionError> {
        let audiences = ["I".to_owned(), "I/token".to_owned()];
        let text = sign(header, claims);
        let jws = Jws::read(&text, 10_000).ok_or(AssertionError::Header)?;
        Assertion::read(jws, &audiences, NOW, 600).map(|it| it.expires_s)
    }

    #[test]
    fn assertion_must_target_only_this_server_and_be_short_lived() {
        let header = json!({"alg": "EdDSA"});
        assert_eq!(outcome(&header, &claims()), Ok(NOW + 300));
        for (member, value, expected) in [
            (
                "authorization_details",
                json!([]),
                Err(AssertionError::Restriction("authorization_details")),
            ),
            ("aud", json!(["I", "I/token"]), Ok(NOW + 300)),
            ("aud", json!(["I", "https://other.example"]), Err(AssertionError::Audience)),
            ("aud", json!([]), Err(AssertionError::Audience)),
            ("aud", json!(["I", 5]), Err(AssertionError::Audience)),
            ("aud", json!("i"), Err(AssertionError::Audience)),
            ("sub", json!("agent_2"), Err(AssertionError::Claims)),
            ("exp", Value::Null, Err(AssertionError::Claims)),
            ("exp", json!(NOW), Err(AssertionError::Time(600))),
            ("exp", json!(NOW + 661), Err(AssertionError::Time(600))),
            ("exp", json!(1e300), Err(AssertionError::Claims)),
            ("iat", json!(NOW + 61), Err(AssertionError::Time(600))),
            ("nbf", json!(NOW + 61), Err(AssertionError::Time(600))),
            ("nbf", json!(1e17), Err(AssertionError::Time(600))),
            ("iat", json!(NOW as f64 - 0.5), Ok(NOW + 300)),
        ] {
            let mut claims = claims();
            claims[member] = value;
            assert_eq!(outcome(&header, &claims), expected, "{claims}");
        }
    }

    #[test]
    fn assertion_without_iat_is_assumed_maximally_old() {
        for (iat, first_accepted) in [(json!(NOW), NOW - 60), (Value::Null, NOW + 300 - 660)] {
            let mut claims = claims();
            claims["iat"] = iat;
            let text = sign(&json!({"alg": "EdDSA"}), &claims);
            let jws = Jws::read(&text, 10_000).unwrap();
            let assertion = Assertion::read(jws, &["I".into()], NOW, 600).unwrap();
            assert!(assertion.is_newer_than(first_accepted - 1), "{claims}");
            assert!(!assertion.is_newer_than(first_accepted), "{claims}");
        }
    }

    #[test]
    fn an_assertion_has_a_known_header() {
        for (header, is_valid) in [
            (json!({"alg": "EdDSA", "typ": "JWT"}), true),
            (json!({"alg": "Ed25519", "typ": "client-authentication+jwt"}), true),
            (json!({"alg": "EdDSA", "typ": "at+jwt"}), false),
            (json!({"alg": "EdDSA", "crit": ["exp"]}), false),
        ] {
            assert_eq!(outcome(&header, &claims()).is_ok(), is_valid, "{header}");
        }
    }

    #[test]
    fn only_the_named_key_proves_the_identity() {
        let own = SigningKey::from_bytes(&[7; 32]).verifying_key().to_bytes();
        let other = SigningKey::from_bytes(&[8; 32]).verifying_key().to_bytes();
        for (kid, is_signed) in [(thumbprint(&own), true), (thumbprint(&other), false)] {
            let text = sign(&json!({"alg": "EdDSA", "kid": kid}), &claims());
            let jws = Jws::read(&text, 10_000).unwrap();
            let assertion = Assertion::read(jws, &["I".into()], NOW, 600).unwrap();
            let is_signed_by =
                |key| assertion.keys(key, &[]).iter().any(|key| assertion.jws.is_signed_by(key));
            assert_eq!(is_signed_by(&own), is_signed);
            assert!(!is_signed_by(&other));
        }
    }
}
