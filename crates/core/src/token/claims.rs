//! Builds the claims of a requested token, and checks their size.

use authrai_token::{Claims, Entropy, Prefix};

use super::{Basis, Parties, TokenRequest};
use crate::{
    Rejection, Seconds, State, codec,
    id::{Environment, SigningKeyId, TokenId},
    text::invalid,
};

/// A request up to this encoded size always fits in a token, unless it has a parent or a person.
/// JSON escaping expands each byte to at most six bytes, and Base64 expands those six to eight.
const ALWAYS_FITS_BYTES: usize = authrai_token::TOKEN_MAX_BYTES / 10;

impl TokenRequest {
    /// Builds the claims for the token issued as `id` at `issued_at`.
    pub fn claims(
        &self,
        parties: &Parties,
        id: TokenId,
        issued_at: Seconds,
        entropy: &Entropy,
    ) -> Claims<'_> {
        let Parties { agent, delegation_chain, expires_by, revealed, .. } = parties;
        let revealed = revealed.as_deref().cloned().unwrap_or_default();

        Claims {
            jti: id.text().to_string().into(),
            rnd: Claims::encode_rnd(entropy),
            iss: self.source.issuer.as_str().into(),
            sub: delegation_chain.subject().into(),
            client_id: agent.id.text().to_string().into(),
            aud: self.target_service.as_str().into(),
            scope: self.scope.join(" ").into(),
            iat: issued_at,
            exp: issued_at.saturating_add(self.ttl_s).min(*expires_by),
            org: agent.tenant.org.text().to_string().into(),
            env: agent.tenant.environment.as_str().into(),
            intent: self.intent.as_deref().map(Into::into),
            context: Some(Box::new(delegation_chain.claims(self.source.may_act, revealed))),
        }
    }

    /// Checks that the token would not be too long to verify.
    ///
    /// # Errors
    ///
    /// [`Rejection::Invalid`] if the token would be too long. The error blames the `scope` field,
    /// because a token with a single scope always fits.
    pub fn check_size(&self, state: &State) -> Result<(), Rejection> {
        let is_plain = self.source.basis == Basis::Own;
        if is_plain && codec::encoded_len(self) <= ALWAYS_FITS_BYTES {
            return Ok(());
        }

        let bytes = self.token_len(&self.parties(state)?);
        let max = authrai_token::TOKEN_MAX_BYTES;
        if bytes <= max {
            return Ok(());
        }

        let message = format!(
            "would make the token {bytes} bytes long, but the limit is {max}; request fewer or \
             shorter scopes"
        );
        Err(invalid("scope", message))
    }

    fn token_len(&self, parties: &Parties) -> usize {
        // Placeholders are enough to measure the length, because ids and timestamps have a fixed
        // width.
        let claims = self.claims(parties, TokenId::from_ulid(0), u32::MAX.into(), &[0; 16]);
        let kid = SigningKeyId::from_ulid(0).to_string();
        authrai_token::signed_len(parties.agent.tenant.environment.prefix(), &kid, &claims)
    }
}

impl Environment {
    /// Returns this environment's token prefix.
    pub const fn prefix(self) -> Prefix {
        match self {
            Self::Live => Prefix::Live,
            Self::Test => Prefix::Test,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{limits, testing::world::*};

    #[test]
    fn a_token_with_one_scope_always_fits() {
        let state = World::new().state;
        let longest = |chars| "\u{10348}".repeat(chars);
        let mut request = TokenRequest {
            scope: vec!["x".repeat(limits::SCOPE_MAX_BYTES)],
            target_service: longest(limits::TARGET_SERVICE_MAX_CHARS).into(),
            intent: Some(longest(limits::INTENT_MAX_CHARS)),
            ..new_request(1, limits::TTL_MAX_S)
        };
        // The configuration accepts an issuer of this length.
        request.source.issuer = ALICE_TENANT.issuer(&longest(200));
        assert_eq!(request.check_size(&state), Ok(()));
        request.scope = vec![request.scope[0].clone(); limits::SCOPES_MAX];
        let rejected = request.check_size(&state);
        assert!(matches!(rejected, Err(Rejection::Invalid((field, _))) if field == "scope"));
    }

    #[test]
    fn a_request_that_is_not_measured_fits_with_the_longest_escapes() {
        let intent = Some("\u{1}".repeat(ALWAYS_FITS_BYTES));
        let mut request = TokenRequest { intent, ..new_request(1, limits::TTL_MAX_S) };
        request.source.may_act = Some(agent(2));
        let parties = request.parties(&World::new().state).expect("an agent");
        assert!(request.token_len(&parties) <= authrai_token::TOKEN_MAX_BYTES);
    }
}
