//! The request for a token. The API builds it once; policies, signing, the log and the core use it.

use std::sync::Arc;

use authrai_token::{Claims, Entropy, PersonClaims, Prefix, scope};
use serde::{Deserialize, Serialize};

use super::{AuthorizationDetails, Lineage, PersonProof, SignedRequest, TokenSource};
use crate::{
    Refusal, ResourceKind, Seconds, State,
    agent::Agent,
    codec,
    id::{AgentId, ApprovalId, Environment, SigningKeyId, Tenant, TokenId},
    identity_provider::IdentityProvider,
    person::{Mandate, PersonFacts},
    policy::{Effect, Evaluation, PolicyDecision},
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
    /// The one action that the token is to allow. A derived token has that of its parent.
    pub details: Option<Arc<AuthorizationDetails>>,
    /// Whether the token is to work once. A rule can demand that too.
    pub single_use: bool,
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
    /// The holder of the token to exchange.
    pub parent_agent: Option<AgentId>,
    /// The requested scopes that the token to exchange lacks. A grant can allow them with an approval.
    pub on_approval: Vec<String>,
    /// Whether an exchange replaces the subject token's specific target with another one.
    pub changes_target: bool,
    /// The latest expiry of the token: that of its parent, or of its grant.
    pub expires_by: Seconds,
    /// The issuer that vouches for the agent.
    pub trusted_issuer: Option<Arc<TrustedIssuer>>,
    /// The provider that has asserted the person in this request.
    pub provider: Option<Arc<IdentityProvider>>,
    /// The person on whose behalf the token would act.
    pub person: Option<Box<PersonFacts>>,
    /// The facts about that person that the token would show.
    pub revealed: Option<Box<PersonClaims>>,
    /// The details of the request, or of the token to exchange.
    pub details: Option<Arc<AuthorizationDetails>>,
}

impl Parties {
    /// Returns the parties of a token that an agent gets for itself.
    pub fn of_agent(agent: Arc<Agent>) -> Self {
        let lineage = Lineage::of_agent(agent.id);
        Self {
            agent,
            lineage,
            parent_agent: None,
            on_approval: Vec::new(),
            changes_target: false,
            expires_by: Seconds::MAX,
            trusted_issuer: None,
            provider: None,
            person: None,
            revealed: None,
            details: None,
        }
    }

    /// Returns the parties of the tokens that `agent` would get if the person consented.
    pub fn of_consent(agent: Arc<Agent>, person: PersonFacts) -> Self {
        let mut parties = Self::of_agent(agent);
        parties.lineage.mandate = Some(Mandate { person: person.id, epoch: 0, grant: None });
        Self { person: Some(Box::new(person)), ..parties }
    }
}

impl TokenRequest {
    /// Looks up the parties. It omits a parent or an issuer that is gone, because the core refuses such a
    /// request, and must use up its nonce.
    ///
    /// # Errors
    ///
    /// [`Refusal::NotFound`] if the agent does not exist.
    pub fn parties(&self, state: &State) -> Result<Parties, Refusal> {
        let agent = state.agents.get(&self.agent);
        let agent = Arc::clone(agent.ok_or(Refusal::NotFound(ResourceKind::Agent(())))?);
        let mut parties = Parties { details: self.details.clone(), ..Parties::of_agent(agent) };
        let workload = self.source.workload.as_ref();
        parties.trusted_issuer =
            workload.and_then(|it| state.trusted_issuers.get(&it.issuer)).cloned();
        match self.source.person.as_deref() {
            Some(PersonProof::Assertion(it)) => {
                parties.provider = state.identity_providers.get(&it.provider).cloned();
            }
            Some(PersonProof::Grant(it)) => {
                parties.expires_by =
                    state.grants.get(&it.grant).map_or(Seconds::MAX, |it| it.expires_at / 1000);
            }
            None => {}
        }
        if let Some(parent) = self.source.parent.and_then(|id| state.tokens.get(&id)) {
            parties.lineage = parent.lineage().extended(parent.live.id, self.agent);
            parties.parent_agent = Some(parent.live.agent);
            let held = parent.access.as_ref().map_or(&[][..], |access| &access.scope);
            let is_held = |one: &&String| held.iter().any(|own| scope::covers(own, one));
            parties.on_approval = self.scope.iter().filter(|one| !is_held(one)).cloned().collect();
            parties.expires_by = parent.live.expires_at.into();
            parties.changes_target =
                parent.access.as_ref().is_none_or(|it| !it.includes_target(&self.target_service));
            parties.details = parent.details_bound().cloned().or(parties.details);
        }
        let mandate = self.mandate(state);
        parties.lineage.mandate = mandate;
        let person = mandate.and_then(|it| state.people.get(&it.person));
        parties.person = person.map(|person| Box::new(state.facts_of(person)));
        let revealed =
            |_| Box::new(state.revealed(parties.agent.tenant, &self.target_service, mandate));
        parties.revealed = person.map(revealed);
        Ok(parties)
    }

    /// Returns the right to act for a person on which the request relies, without checking it.
    pub(super) fn mandate(&self, state: &State) -> Option<Mandate> {
        match self.source.person.as_deref() {
            Some(PersonProof::Assertion(it)) => {
                Some(Mandate { person: it.person, epoch: it.epoch, grant: None })
            }
            Some(PersonProof::Grant(it)) => Some(state.grants.get(&it.grant)?.mandate()),
            None => state.tokens.get(&self.source.parent?)?.origin.as_ref()?.mandate,
        }
    }

    /// Returns whether the policies decide each scope by itself, so that the token has those that they allow. Details
    /// make it a request for one action, which they decide as a whole, with an approval if need be.
    pub fn is_decided_by_scope(&self) -> bool {
        self.source.has_consent() && self.details.is_none()
    }

    /// Returns whether the token works once: the request says so, or the rule that requires its approval.
    pub fn is_single_use(&self, state: &State, tenant: Tenant, evaluation: &Evaluation) -> bool {
        let PolicyDecision::RequireApproval(place) = evaluation.result.decision else {
            return self.single_use;
        };
        let effect = state.policies.rule(tenant, place).map(|(rule, _)| &rule.effect);
        self.single_use || matches!(effect, Some(Effect::RequireApproval(it)) if it.single_use)
    }

    /// Returns whether the token must have a form that no offline check accepts.
    pub fn is_opaque(&self, state: &State, parties: &Parties, evaluation: &Evaluation) -> bool {
        parties.details.is_some() || self.is_single_use(state, parties.agent.tenant, evaluation)
    }

    /// Returns the claims of the token that is issued as `id` at `issued_at`.
    pub fn claims(
        &self,
        parties: &Parties,
        id: TokenId,
        issued_at: Seconds,
        entropy: &Entropy,
    ) -> Claims<'_> {
        let Parties { agent, lineage, expires_by, revealed, .. } = parties;
        let revealed = revealed.as_deref().cloned().unwrap_or_default();
        Claims {
            jti: id.to_string().into(),
            rnd: Claims::encode_rnd(entropy),
            iss: self.source.issuer.as_str().into(),
            sub: lineage.subject().into(),
            client_id: agent.id.to_string().into(),
            aud: self.target_service.as_str().into(),
            scope: self.scope.join(" ").into(),
            iat: issued_at,
            exp: issued_at.saturating_add(self.ttl_s).min(*expires_by),
            org: agent.tenant.org.to_string().into(),
            env: agent.tenant.environment.as_str().into(),
            intent: self.intent.as_deref().map(Into::into),
            origin: Some(Box::new(lineage.claims(self.source.may_act, revealed))),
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
        let claims = self.claims(parties, TokenId::from_ulid(0), u32::MAX.into(), &[0; 16]);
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
