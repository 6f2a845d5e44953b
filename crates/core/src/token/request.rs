//! The request for a token. The API builds it once; policies, signing, the log and the core use it.

use std::sync::Arc;

use authrai_token::{Claims, Prefix};
use serde::{Deserialize, Serialize};

use super::{Lineage, LiveToken, SignedRequest, TokenSource};
use crate::{
    Refusal, ResourceKind, Seconds, State,
    agent::Agent,
    codec,
    id::{AgentId, ApprovalId, Environment, SigningKeyId, TokenId},
    person::Person,
    text::invalid,
    trust::TrustedIssuer,
};

/// A request of this encoded size always fits a token, unless the token has a parent or a person. In the
/// token, a byte becomes at most eight: six in JSON, and a third more in Base64.
const ALWAYS_FITS_BYTES: usize = authrai_token::TOKEN_MAX_BYTES / 10;

/// A request for a token, from `POST /v1/tokens` or from an OAuth grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRequest {
    /// The agent that gets the token.
    pub agent: AgentId,
    /// 1 to 64 scopes.
    pub scope: Vec<String>,
    /// The requested lifetime. That of the token is shorter if its parent expires earlier.
    pub ttl_s: Seconds,
    /// The service at which the token is valid, or `any`.
    pub target_service: String,
    /// The stated purpose.
    pub intent: Option<String>,
    /// The approval that a person gave to an earlier request for this token.
    pub approval: Option<ApprovalId>,
    /// The agent's verified signature on the request, if there is one.
    pub signed: Option<SignedRequest>,
    /// Whether the token has the prefix `rai_live_` or `rai_test_`. OAuth clients expect none.
    pub has_prefix: bool,
    /// The grant, the client authentication, and any parent token or foreign proof.
    pub source: TokenSource,
}

/// The records to which a request refers, which policies and claims show.
#[derive(Debug, Clone)]
pub struct Parties {
    /// The agent that gets the token.
    pub agent: Arc<Agent>,
    /// The lineage that the token would have.
    pub lineage: Lineage,
    /// The token to exchange.
    pub parent: Option<LiveToken>,
    /// The issuer that vouches for the person, or else for the agent.
    pub trusted_issuer: Option<Arc<TrustedIssuer>>,
}

impl TokenRequest {
    /// Looks up the parties. It omits a parent or an issuer that is gone, because the core refuses such a
    /// request, and must use up its nonce.
    ///
    /// # Errors
    ///
    /// [`Refusal::NotFound`] if the agent does not exist.
    pub fn parties(&self, state: &State) -> Result<Parties, Refusal> {
        let TokenSource { parent, workload, person, .. } = &self.source;
        let agent = state.agents.get(&self.agent);
        let agent = Arc::clone(agent.ok_or(Refusal::NotFound(ResourceKind::Agent(())))?);
        let proof = person.as_ref().or(workload.as_ref());
        let trusted_issuer = proof.and_then(|it| state.trusted_issuers.get(&it.issuer)).cloned();
        let parent = parent.and_then(|id| state.tokens.get(&id));
        let lineage = match parent {
            Some(parent) => state.lineage(parent).extended(parent.live.id, agent.id),
            None => {
                let person = person.as_ref().zip(trusted_issuer.as_ref());
                let person = person.map(|(proof, by)| Person::new(&by.issuer, &proof.subject));
                Lineage { person: person.map(Arc::new), ..Lineage::of_agent(agent.id) }
            }
        };
        Ok(Parties { agent, lineage, parent: parent.map(|it| it.live), trusted_issuer })
    }

    /// Returns the claims of the token that is issued as `id` at `issued_at`.
    pub fn claims(&self, parties: &Parties, id: TokenId, issued_at: Seconds) -> Claims<'_> {
        let Parties { agent, lineage, parent, .. } = parties;
        let expires_by = parent.map_or(Seconds::MAX, |parent| parent.expires_at.into());
        Claims {
            jti: id.to_string().into(),
            iss: self.source.issuer.as_str().into(),
            sub: lineage.subject().into(),
            client_id: agent.id.to_string().into(),
            aud: self.target_service.as_str().into(),
            scope: self.scope.join(" ").into(),
            iat: issued_at,
            exp: issued_at.saturating_add(self.ttl_s).min(expires_by),
            org: agent.tenant.org.to_string().into(),
            env: agent.tenant.environment.as_str().into(),
            intent: self.intent.as_deref().map(Into::into),
            origin: Some(Box::new(lineage.claims(self.source.may_act))),
        }
    }

    /// Checks that the token would be short enough for a verification.
    ///
    /// # Errors
    ///
    /// [`Refusal::Invalid`] names the scopes: a token with one scope always fits.
    pub fn check_size(&self, state: &State) -> Result<(), Refusal> {
        let is_plain = self.source.parent.is_none() && self.source.person.is_none();
        if is_plain && codec::encoded_len(self) <= ALWAYS_FITS_BYTES {
            return Ok(());
        }
        let (bytes, most) = (self.token_len(&self.parties(state)?), authrai_token::TOKEN_MAX_BYTES);
        if bytes <= most {
            return Ok(());
        }
        let message = format!(
            "would make the token {bytes} bytes long, and at most {most} fit; request fewer or \
             shorter scopes"
        );
        Err(invalid("scope", message))
    }

    fn token_len(&self, parties: &Parties) -> usize {
        // All ids of a kind have the same length, and so have the times that a record can hold.
        let claims = self.claims(parties, TokenId::from_ulid(0), u32::MAX.into());
        let kid = SigningKeyId::from_ulid(0).to_string();
        authrai_token::signed_len(parties.agent.tenant.environment.prefix(), &kid, &claims)
    }
}

impl Environment {
    /// Returns the prefix of the tokens of this environment.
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
            target_service: longest(limits::TARGET_SERVICE_MAX_CHARS),
            intent: Some(longest(limits::INTENT_MAX_CHARS)),
            ..new_request(1, limits::TTL_MAX_S)
        };
        // The configuration accepts an issuer of this length.
        request.source.issuer = ALICE_TENANT.issuer(&longest(200));
        assert_eq!(request.check_size(&state), Ok(()));
        request.scope = vec![request.scope[0].clone(); limits::SCOPES_MAX];
        let refused = request.check_size(&state);
        assert!(matches!(refused, Err(Refusal::Invalid((field, _))) if field == "scope"));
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
