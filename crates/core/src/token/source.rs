//! How a token was requested: grant type, client authentication, and any parent token or external
//! proof.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{DelegationChain, RequestAttributes};
use crate::{
    Hash, Seconds, SecretHolders,
    call::CallFacts,
    codec::{stored_enum, stored_tags},
    fields::Fields,
    grant::GrantUse,
    id::{AgentId, GrantId, PersonId, ProviderId, ResourceId, TokenId, TrustedIssuerId},
    policy::RuleRef,
    trust::WorkloadProof,
};

stored_tags! {
    /// The OAuth grant type.
    pub enum GrantType {
        /// A request made with an API key rather than an OAuth grant.
        1 => None = "",
        /// RFC 6749, section 4.4.
        2 => ClientCredentials = "client_credentials",
        /// RFC 8693.
        3 => TokenExchange = "urn:ietf:params:oauth:grant-type:token-exchange",
        /// RFC 7523, section 2.1.
        4 => JwtBearer = "urn:ietf:params:oauth:grant-type:jwt-bearer",
        /// RFC 6749, section 4.1.
        5 => AuthorizationCode = "authorization_code",
        /// RFC 6749, section 6.
        6 => RefreshToken = "refresh_token",
    }
}

stored_tags! {
    /// How the requester authenticated.
    pub enum ClientAuth {
        /// With an API key.
        1 => ApiKey = "api_key",
        /// With the agent's signature.
        2 => Key = "key",
        /// With the agent's secret key.
        3 => Secret = "secret",
        /// With a token from the platform the agent runs on.
        4 => Workload = "workload",
        /// A grant's public client, which does not authenticate.
        5 => None = "none",
    }
}

stored_enum! {
    /// The authority on which a token is requested.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Basis {
        /// The agent's own authority.
        1 => Own,
        /// The subject token of an exchange. The node has already checked the presented token
        /// against its record.
        2 => Exchange(TokenId),
        /// An identity provider's assertion about the person for whom the agent acts.
        3 => Assertion(Box<AssertedPerson>),
        /// A person's consent.
        4 => Grant(GrantUse),
    }
}

impl Basis {
    /// Returns the subject token of an exchange.
    pub const fn parent(&self) -> Option<TokenId> {
        match self {
            Self::Exchange(parent) => Some(*parent),
            Self::Own | Self::Assertion(_) | Self::Grant(_) => None,
        }
    }
}

/// An identity provider's single-use assertion about a person (ID-JAG), verified by a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertedPerson {
    pub provider: ProviderId,
    /// The provider's revision at verification time.
    pub revision: u64,
    pub person: PersonId,
    /// The person's epoch at verification time.
    pub epoch: u64,
    /// Identifies the assertion, as [`WorkloadProof::nonce`] does.
    pub nonce: Hash,
    /// Its `iat`.
    pub issued_s: Seconds,
    /// Its `exp`.
    pub expires_s: Seconds,
}

/// How a token is requested, and under what authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSource {
    /// The grant type.
    pub grant: GrantType,
    /// How the requester authenticated.
    pub client_auth: ClientAuth,
    /// The token's `iss` claim.
    pub issuer: String,
    pub basis: Basis,
    /// An agent allowed to exchange the new token.
    pub may_act: Option<AgentId>,
    /// The token from the platform the agent runs on.
    pub workload: Option<WorkloadProof>,
    /// Whether the identity provider's token restricts the scopes.
    pub has_asserted_scope: bool,
    /// All scopes the grant's client requested, if policies dropped some. Otherwise empty.
    pub requested_scope: Vec<String>,
}

/// The details of how a token was requested, as recorded in the audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provenance {
    /// The grant type.
    pub grant: GrantType,
    /// How the requester authenticated.
    pub client_auth: ClientAuth,
    /// The token's `iss` claim.
    pub issuer: String,
    /// The platform token's issuer and subject.
    pub workload: Option<(TrustedIssuerId, String)>,
    /// The identity provider that asserted the person.
    pub provider: Option<ProviderId>,
    /// The token's delegation chain.
    pub delegation_chain: DelegationChain,
    /// An agent allowed to exchange the token.
    pub may_act: Option<AgentId>,
    /// The remaining attributes that policies saw.
    pub attributes: RequestAttributes,
    /// The resource that is registered at the request's target.
    pub resource: Option<ResourceId>,
    /// The request's call.
    pub call: Option<Box<CallFacts>>,
    /// See [`super::TokenAccess::requesters`]. Not shown in events.
    pub requesters: SecretHolders,
    /// See [`super::TokenAccess::is_replayable`]. Not shown in events.
    pub is_replayable: bool,
}

impl Provenance {
    /// Returns the person for whom the agent acts.
    pub(crate) fn person(&self) -> Option<PersonId> {
        self.delegation_chain.on_behalf_of.map(|authority| authority.person)
    }

    /// Copies the fields that `source` provides, and leaves the rest empty.
    pub fn new(source: &TokenSource, delegation_chain: DelegationChain) -> Self {
        Self {
            grant: source.grant,
            client_auth: source.client_auth,
            issuer: source.issuer.clone(),
            workload: source.workload.as_ref().map(|proof| (proof.issuer, proof.subject.clone())),
            provider: None,
            delegation_chain,
            may_act: None,
            attributes: RequestAttributes::default(),
            resource: None,
            call: None,
            requesters: SecretHolders::default(),
            is_replayable: false,
        }
    }

    /// Like [`Self::new`], for a call made with an access token. It has no grant type or client.
    pub(super) fn of_call(delegation_chain: DelegationChain) -> Self {
        let source = TokenSource::new(GrantType::None, ClientAuth::None, String::new());
        Self::new(&source, delegation_chain)
    }

    /// Returns the rule that decided the request's call, if it has one.
    pub(crate) fn call_rule(&self) -> Option<RuleRef> {
        self.call.as_ref()?.rule
    }

    /// Returns the access token with which the call was made.
    pub(crate) fn bearer(&self) -> Option<TokenId> {
        Some(self.call.as_ref()?.bearer)
    }

    /// Returns the event's `grant_type`, or `None` for API key requests.
    pub(crate) fn grant_type(&self) -> Option<&'static str> {
        (self.grant != GrantType::None).then(|| self.grant.as_str())
    }

    /// Sets the event fields for a request that got no token, in the same form as `token.issued`.
    /// `ttl_s` is the requested lifetime, or `None` for a call.
    pub(crate) fn add_to(&self, data: &mut Fields, ttl_s: Option<Seconds>) {
        let chain = &self.delegation_chain;
        if let Some(call) = &self.call {
            data.set_some("act", chain.act().map(|act| json!(act)));
            call.add_shared_to(data);
            data.set_text("grant_id", chain.grant().map(GrantId::text));
        } else {
            data.set("client_auth", self.client_auth.as_str());
            data.set("grant_type", self.grant_type());
        }

        data.set_some("request", self.attributes.for_event(ttl_s));
        data.set_text("resource_id", self.resource.map(ResourceId::text));
        data.set_text("subject", chain.subject_text().unwrap_or_default());
    }
}

impl TokenSource {
    /// Creates a source with no parent token or external proof.
    pub fn new(grant: GrantType, client_auth: ClientAuth, issuer: String) -> Self {
        Self {
            grant,
            client_auth,
            issuer,
            basis: Basis::Own,
            may_act: None,
            workload: None,
            has_asserted_scope: false,
            requested_scope: Vec::new(),
        }
    }

    /// Whether the client presented a person's consent: an authorization code or refresh token.
    pub fn has_consent(&self) -> bool {
        matches!(self.grant, GrantType::AuthorizationCode | GrantType::RefreshToken)
    }
}
