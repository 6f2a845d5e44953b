//! A token request: its fields, the claims of the token, and the part that policies see.

use crate::{
    domain::{
        Actor, AgentId, ApprovalId, ClientAuth, GrantType, Lineage, Refusal, Seconds,
        SignedRequest, SigningKeyId, Tenant, TokenId, TokenSource,
    },
    policy::RequestOrigin,
    token,
    verify::prefix_of,
};

use super::TokenRequest;

/// A token request.
#[derive(Debug, Clone)]
pub struct NewToken {
    /// The tenant of the agent.
    pub tenant: Tenant,
    pub agent: AgentId,
    /// The requested scopes.
    pub scope: Vec<String>,
    /// The requested lifetime in seconds.
    pub ttl_s: u64,
    /// The service that the token is for.
    pub target_service: String,
    /// The stated purpose.
    pub intent: Option<String>,
    /// The agent's verified signature on the request.
    pub signed: Option<SignedRequest>,
    /// The approval that a person gave to an earlier request for this token.
    pub approval: Option<ApprovalId>,
    /// Whether the token has the prefix `rai_live_` or `rai_test_`. OAuth clients expect none.
    pub has_prefix: bool,
    pub source: Box<NewSource>,
}

/// The source of a new token, and the facts about it that a node has looked up.
#[derive(Debug, Clone)]
pub struct NewSource {
    pub source: TokenSource,
    /// The parties of the new token.
    pub lineage: Lineage,
    /// The latest expiry of the new token.
    pub expires_by: Option<Seconds>,
    /// The URL of the trusted issuer that vouches for the agent or for a person.
    pub trusted_issuer: String,
    /// The agent whose token this one exchanges.
    pub parent_agent: Option<AgentId>,
    /// Whether the exchanged token, or the assertion about a person, limits the scopes.
    pub limits_scope: bool,
}

impl NewToken {
    /// Checks that the signed token is short enough for a verification.
    ///
    /// # Errors
    ///
    /// [`Refusal::Invalid`] names the scopes: a token with one scope always fits.
    pub fn check_size(&self, now_s: Seconds) -> Result<(), Refusal> {
        // All ids of a kind have the same length.
        let claims = self.claims(TokenId::from_ulid(0), now_s);
        let kid = SigningKeyId::from_ulid(0).to_string();
        let (bytes, most) = (
            token::signed_len(prefix_of(self.tenant.environment), &kid, &claims),
            token::TOKEN_MAX_BYTES,
        );
        if bytes <= most {
            return Ok(());
        }
        let message = format!(
            "would make the token {bytes} bytes long, and at most {most} fit; request fewer or \
             shorter scopes"
        );
        Err(Refusal::Invalid(("scope".to_owned(), message)))
    }

    /// Returns the claims of the token that is issued as `id` at `issued_at`.
    pub(super) fn claims(&self, id: TokenId, issued_at: Seconds) -> token::Claims<'_> {
        let agent = self.agent.to_string();
        let expires_at = issued_at.saturating_add(self.ttl_s);
        let NewSource { source, lineage, expires_by, .. } = self.source.as_ref();
        token::Claims {
            iss: source.issuer.as_str().into(),
            sub: lineage.subject().into(),
            client_id: agent.into(),
            aud: self.target_service.as_str().into(),
            scope: self.scope.join(" ").into(),
            iat: issued_at,
            exp: expires_at.min(expires_by.unwrap_or(Seconds::MAX)),
            jti: id.to_string().into(),
            org: self.tenant.org.to_string().into(),
            env: self.tenant.environment.as_str().into(),
            intent: self.intent.as_deref().map(Into::into),
            origin: Some(Box::new(lineage.claims(source.may_act))),
        }
    }

    /// Returns whether the source of the token limits its scopes.
    pub fn has_limited_scope(&self) -> bool {
        self.source.limits_scope
    }

    /// Returns the part of the request of `requester` that policies can see.
    pub(super) fn to_policy_request(&self, requester: Actor) -> TokenRequest {
        TokenRequest {
            tenant: self.tenant,
            agent: self.agent,
            scope: self.scope.clone(),
            ttl_s: self.ttl_s,
            target_service: self.target_service.clone(),
            intent: self.intent.clone(),
            signed: self.signed.is_some(),
            agent_chooses_scope: matches!(requester, Actor::Agent(_)) && !self.has_limited_scope(),
            origin: self.source.to_policy(),
        }
    }
}

impl NewSource {
    /// Returns the source of a token that an API key requests for `agent`, and that `may_act` can
    /// exchange.
    pub fn of_api_key(agent: AgentId, issuer: String, may_act: Option<AgentId>) -> Self {
        Self {
            lineage: Lineage::of_agent(agent),
            expires_by: None,
            trusted_issuer: String::new(),
            parent_agent: None,
            limits_scope: false,
            source: TokenSource {
                grant: GrantType::None,
                client_auth: ClientAuth::ApiKey,
                issuer,
                parent: None,
                may_act,
                workload: None,
                person: None,
            },
        }
    }

    /// Returns the part that policies can see.
    fn to_policy(&self) -> RequestOrigin {
        let ancestors = &self.lineage.ancestors;
        RequestOrigin {
            grant_type: self.source.grant.as_str(),
            client_auth: self.source.client_auth.as_str(),
            trusted_issuer: self.trusted_issuer.clone(),
            depth: u8::try_from(ancestors.len()).unwrap_or(u8::MAX),
            subject: match !ancestors.is_empty() || self.lineage.person.is_some() {
                true => self.lineage.subject(),
                false => String::new(),
            },
            parent_agent: self.parent_agent.map_or_else(String::new, |agent| agent.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{domain::OrgId, limits};

    #[test]
    fn a_token_with_one_scope_always_fits() {
        let longest = |chars| "\u{10348}".repeat(chars);
        let (tenant, agent) = (Tenant::live(OrgId::from_ulid(1)), AgentId::from_ulid(1));
        // The configuration accepts an issuer of this length.
        let issuer = tenant.issuer(&longest(200));
        let mut request = NewToken {
            tenant,
            agent,
            scope: vec!["x".repeat(limits::SCOPE_MAX_BYTES)],
            ttl_s: limits::TTL_MAX_S,
            target_service: longest(limits::TARGET_SERVICE_MAX_CHARS),
            intent: Some(longest(limits::INTENT_MAX_CHARS)),
            signed: None,
            approval: None,
            has_prefix: true,
            source: Box::new(NewSource::of_api_key(agent, issuer, None)),
        };
        assert_eq!(request.check_size(1_782_914_400), Ok(()));
        request.scope = vec![request.scope[0].clone(); limits::SCOPES_MAX];
        let refused = request.check_size(1_782_914_400);
        assert!(matches!(refused, Err(Refusal::Invalid((field, _))) if field == "scope"));
    }
}
