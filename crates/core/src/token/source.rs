//! The source of a token: its grant, its client authentication, and any parent token or foreign proof.
//! This module must not know forms or HTTP.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Asked, Lineage};
use crate::{
    Data, Hash, Seconds,
    audited::object,
    codec::{stored_enum, stored_tags},
    grant::GrantUse,
    id::{AgentId, PersonId, ProviderId, TokenId, TrustedIssuerId},
    trust::ForeignProof,
};

stored_tags! {
    /// The kind of a request.
    pub enum GrantType {
        /// A request of an API key, which is no OAuth grant.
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
    /// The way in which the requester has proved its identity.
    pub enum ClientAuth {
        /// With an API key.
        1 => ApiKey = "api_key",
        /// With a signature of the agent.
        2 => Key = "key",
        /// With the secret key of the agent.
        3 => Secret = "secret",
        /// With a token of the platform on which the agent runs.
        4 => Workload = "workload",
        /// Not at all: it is the public client of a grant.
        5 => None = "none",
    }
}

stored_enum! {
    /// The proof that an agent can act on behalf of a person.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum PersonProof {
        1 => Assertion(AssertedPerson),
        2 => Grant(GrantUse),
    }
}

/// An assertion of an identity provider about a person (an ID-JAG), which a node has checked. It works once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertedPerson {
    pub provider: ProviderId,
    /// The revision of the provider at the time of the check.
    pub revision: u64,
    pub person: PersonId,
    /// The epoch of the person at the time of the check.
    pub epoch: u64,
    /// Identifies the assertion, as [`ForeignProof::nonce`] does.
    pub nonce: Hash,
    /// Its `iat`.
    pub issued_s: Seconds,
    /// Its `exp`.
    pub expires_s: Seconds,
}

/// How a token is requested, and with which authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSource {
    /// The kind of the request.
    pub grant: GrantType,
    /// The proof of the requester's identity.
    pub client_auth: ClientAuth,
    /// The `iss` of the token.
    pub issuer: String,
    /// The token to exchange. The node has compared the presented text with its record.
    pub parent: Option<TokenId>,
    /// An agent that can exchange the new token.
    pub may_act: Option<AgentId>,
    /// The token of the platform on which the agent runs.
    pub workload: Option<ForeignProof>,
    /// The proof for the person on whose behalf the agent acts.
    pub person: Option<Box<PersonProof>>,
    /// Whether the token of the identity provider limits the scopes.
    pub has_asserted_scope: bool,
    /// All scopes that the client of a grant has requested, if the policies have left some out. Otherwise empty.
    pub asked_scope: Vec<String>,
}

/// The part of the source that the audit log shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provenance {
    /// The kind of the request.
    pub grant: GrantType,
    /// The proof of the requester's identity.
    pub client_auth: ClientAuth,
    /// The `iss` of the token.
    pub issuer: String,
    /// The issuer and the subject of the platform's token.
    pub workload: Option<(TrustedIssuerId, String)>,
    /// The identity provider that has asserted the person.
    pub provider: Option<ProviderId>,
    /// The parties of the token.
    pub lineage: Lineage,
    /// An agent that can exchange the token.
    pub may_act: Option<AgentId>,
    /// The rest of what policies have seen.
    pub asked: Asked,
}

impl Provenance {
    /// Returns the `grant_type` of an event, which a request of an API key lacks.
    pub(crate) fn grant_type(&self) -> Option<&'static str> {
        (self.grant != GrantType::None).then(|| self.grant.as_str())
    }

    /// Returns the members that describe a request for the lifetime `ttl_s` that has got no token, as
    /// `token.issued` has them.
    pub(crate) fn data(&self, ttl_s: Seconds) -> Data {
        let mut data = object(json!({
            "client_auth": self.client_auth.as_str(),
            "grant_type": self.grant_type(),
            "subject": self.lineage.subject(),
        }));
        data.extend(self.asked.beside(ttl_s).map(|asked| ("request".into(), json!(asked))));
        data
    }
}

impl TokenSource {
    /// Returns the source of a token without a parent and without foreign proofs.
    pub fn new(grant: GrantType, client_auth: ClientAuth, issuer: String) -> Self {
        Self {
            grant,
            client_auth,
            issuer,
            parent: None,
            may_act: None,
            workload: None,
            person: None,
            has_asserted_scope: false,
            asked_scope: Vec::new(),
        }
    }

    /// Returns whether the client presents the consent of a person: a code, or a refresh token.
    pub fn has_consent(&self) -> bool {
        matches!(self.grant, GrantType::AuthorizationCode | GrantType::RefreshToken)
    }
}
