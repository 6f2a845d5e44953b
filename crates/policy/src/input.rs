//! The input of policies.

use authrai_core::{
    agent::Agent,
    person::PersonFacts,
    token::{Parties, TokenSource},
};

/// How a token request arrived, and on whose behalf. Texts that do not apply are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequestOrigin {
    /// The OAuth grant.
    pub grant_type: &'static str,
    /// The proof of the requester's identity, such as `key`.
    pub client_auth: &'static str,
    /// The URL of the identity provider that has asserted the person, or else of the issuer that vouches for the agent.
    pub trusted_issuer: String,
    /// The number of tokens from which the new one would derive.
    pub depth: u8,
    /// The party on whose behalf the agent would act.
    pub subject: String,
    /// The agent whose token the agent exchanges.
    pub parent_agent: String,
    /// The requested scopes that the token to exchange lacks, and that only an approval can give.
    pub on_approval: Vec<String>,
    /// Whether an exchange replaces the subject token's specific target with another one.
    pub changes_target: bool,
}

impl RequestOrigin {
    /// Returns the part of the source and the parties of a request that policies can see.
    pub fn new(source: &TokenSource, parties: &Parties) -> Self {
        let Parties { lineage, parent_agent, provider, trusted_issuer, .. } = parties;
        let is_for_another = !lineage.ancestors.is_empty() || lineage.mandate.is_some();
        let issuer = provider.as_ref().map(|it| &it.issuer);
        let issuer = issuer.or(trusted_issuer.as_ref().map(|it| &it.issuer));
        Self {
            grant_type: source.grant.as_str(),
            client_auth: source.client_auth.as_str(),
            trusted_issuer: issuer.cloned().unwrap_or_default(),
            depth: u8::try_from(lineage.ancestors.len()).unwrap_or(u8::MAX),
            subject: if is_for_another { lineage.subject() } else { String::new() },
            parent_agent: parent_agent.map(|id| id.to_string()).unwrap_or_default(),
            on_approval: parties.on_approval.clone(),
            changes_target: parties.changes_target,
        }
    }
}

/// A token request, as the input of policies.
#[derive(Debug, Clone, Copy)]
pub struct PolicyInput<'a> {
    /// The agent that requests the token.
    pub agent: &'a Agent,
    /// The requested scopes.
    pub scope: &'a [String],
    /// The requested lifetime in seconds.
    pub ttl_s: u64,
    /// The service that the token is for, in its normal form; `any` means every service.
    pub target_service: &'a str,
    /// The stated purpose of the token.
    pub intent: Option<&'a str>,
    /// Whether the agent signed the request.
    pub signed: bool,
    /// How the request arrived, and on whose behalf.
    pub origin: &'a RequestOrigin,
    /// The person on whose behalf the agent would act.
    pub person: Option<&'a PersonFacts>,
    /// The `authorization_details`, as JSON.
    pub details: Option<&'a str>,
    /// Whether the request asks for a token that works once.
    pub single_use: bool,
    /// The current time in milliseconds since the Unix epoch.
    pub now_ms: u64,
}
