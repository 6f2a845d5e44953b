//! The source of a token: its grant, its client authentication, and any parent token or foreign proof.
//!
//! The core checks everything that can change between the request and its log entry: the token to
//! exchange, the agent that can act, and the issuers of foreign tokens. This module must not know
//! forms or HTTP.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Exchange, Lineage, Origin};
use crate::{
    Hash, Millis, Refusal, State,
    agent::{Agent, AgentStatus},
    approval::ApprovalSource,
    codec::stored_tags,
    id::{AgentId, TokenId, TrustedIssuerId},
    limits,
    person::Person,
    text::{self, invalid},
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
    }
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
    /// The token of an identity provider, for the person on whose behalf the agent acts.
    pub person: Option<ForeignProof>,
    /// Whether the token of the identity provider limits the scopes.
    pub has_asserted_scope: bool,
}

/// The result of checking a source.
pub(super) struct Checked<'a> {
    pub(super) exchange: Option<Exchange<'a>>,
    /// The origin of the new token, if it is more than a token of its agent.
    pub(super) origin: Option<Arc<Origin>>,
    /// The nonces of foreign tokens that work once, with the end of the state's memory.
    pub(super) nonces: Vec<(Hash, Millis)>,
    pub(super) provenance: Provenance,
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
    /// The issuers and subjects of the foreign tokens in the request.
    pub foreign: Vec<(TrustedIssuerId, String)>,
    /// The parties of the token.
    pub lineage: Lineage,
    /// An agent that can exchange the token.
    pub may_act: Option<AgentId>,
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
        }
    }

    /// Returns whether the agent itself asks, and no exchanged token or identity provider limits the
    /// scopes.
    pub fn lets_agent_choose_scope(&self) -> bool {
        self.client_auth != ClientAuth::ApiKey && self.parent.is_none() && !self.has_asserted_scope
    }

    /// Checks the source of a token that `agent` requests at `at`.
    pub(super) fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
        agent: &Agent,
    ) -> Result<Checked<'a>, Refusal> {
        text::filled("issuer", &self.issuer, limits::ISSUER_MAX_CHARS)?;
        self.check_may_act(state, agent)?;
        let mut nonces = Vec::new();
        let mut person = None;
        for (proof, is_person) in [(&self.workload, false), (&self.person, true)] {
            let Some(proof) = proof else { continue };
            let issuer = proof.check(state, at, agent)?;
            nonces.extend(proof.used_until(issuer).map(|until| (proof.nonce, until)));
            if is_person {
                let known = Person::new(&issuer.issuer, &proof.subject);
                let granted_at = state.persons.grant_time(agent.tenant, known.id, at);
                person = Some((Arc::new(known), granted_at));
            }
        }
        let exchange = self.parent.map(|parent| state.exchange(at / 1000, agent, &parent));
        let exchange = exchange.transpose()?;
        let (lineage, root) = match &exchange {
            Some(Exchange { token, lineage, .. }) => {
                person = token.origin.as_ref().and_then(|origin| origin.person.clone());
                let extended = lineage.clone().extended(token.live.id, agent.id);
                let root = extended.ancestors.first().copied();
                (extended, root)
            }
            None => {
                let person = person.as_ref().map(|(person, _)| Arc::clone(person));
                (Lineage { person, holders: vec![agent.id], ancestors: Vec::new() }, None)
            }
        };
        let has_origin = exchange.is_some() || person.is_some() || self.may_act.is_some();
        let origin = Origin { parent: self.parent, root, may_act: self.may_act, person };
        let foreign = [&self.workload, &self.person].into_iter().flatten();
        Ok(Checked {
            exchange,
            origin: has_origin.then(|| Arc::new(origin)),
            nonces,
            provenance: Provenance {
                grant: self.grant,
                client_auth: self.client_auth,
                issuer: self.issuer.clone(),
                foreign: foreign.map(|proof| (proof.issuer, proof.subject.clone())).collect(),
                lineage,
                may_act: self.may_act,
            },
        })
    }

    fn check_may_act(&self, state: &State, agent: &Agent) -> Result<(), Refusal> {
        let Some(id) = self.may_act else { return Ok(()) };
        let other = state.agents.get(&id).filter(|other| other.tenant == agent.tenant);
        match other.is_some_and(|other| other.status != AgentStatus::Revoked) {
            true => Ok(()),
            false => Err(invalid("may_act", "must be an agent of this environment, not revoked")),
        }
    }
}

impl Checked<'_> {
    /// Returns the part of the source that an approver sees, and to which the approval is bound.
    pub(super) fn approval_source(&self) -> Option<ApprovalSource> {
        let origin = self.origin.as_ref()?;
        Some(ApprovalSource {
            parent: origin.parent,
            subject: self.provenance.lineage.subject(),
            may_act: origin.may_act,
        })
    }
}
