//! What a request has asked for, as its event records it, so that policies can decide it again later.
//!
//! `token.issued`, `token.denied` and `approval.requested` show the scopes, the lifetime, the target, the intent, the
//! grant, the client's proof and the subject. [`Asked`] is everything else that policies read of a request, except the
//! details. It names no person. Members with their default value are left out, so the usual event has none of them.

use serde::{Deserialize, Serialize};

use crate::Seconds;

/// The member `request` in the data of an event. The fields are in alphabetical order, as canonical JSON has them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Asked {
    /// The approval whose token the request collects.
    #[serde(skip_serializing_if = "is_default")]
    pub approval_id: Option<String>,
    /// Whether an exchange replaces the subject token's specific target with another one.
    #[serde(skip_serializing_if = "is_default")]
    pub changes_target: bool,
    /// The number of tokens from which the new one would derive.
    #[serde(skip_serializing_if = "is_default")]
    pub depth: u8,
    /// Whether the token of an identity provider has limited the scopes.
    #[serde(skip_serializing_if = "is_default")]
    pub has_asserted_scope: bool,
    /// Whether the request, or the token to exchange, has authorization details.
    #[serde(skip_serializing_if = "is_default")]
    pub has_details: bool,
    /// Whether the event shows the target without a user, a query or a fragment that it had.
    #[serde(skip_serializing_if = "is_default")]
    pub is_target_shortened: bool,
    /// The requested scopes that the token to exchange lacks, and that only an approval can give.
    #[serde(skip_serializing_if = "is_default")]
    pub on_approval: Vec<String>,
    /// The holder of the token to exchange.
    #[serde(skip_serializing_if = "is_default")]
    pub parent_agent_id: Option<String>,
    /// All requested scopes, if the policies have left some out.
    #[serde(skip_serializing_if = "is_default")]
    pub scope: Vec<String>,
    /// Whether the agent has signed the request or an assertion.
    #[serde(skip_serializing_if = "is_default")]
    pub signed: bool,
    /// Whether the request itself, and not only a rule, wants a token that works once.
    #[serde(skip_serializing_if = "is_default")]
    pub single_use: bool,
    /// The URL of the provider that has asserted the person, or else of the issuer that vouches for the agent.
    #[serde(skip_serializing_if = "is_default")]
    pub trusted_issuer: Option<String>,
    /// The requested lifetime. An event has it only if the token got a shorter one.
    #[serde(skip_serializing_if = "is_default")]
    pub ttl: Option<Seconds>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Asked {
    /// Returns what an event that shows the lifetime `ttl_s` must add, if anything.
    pub(crate) fn beside(&self, ttl_s: Seconds) -> Option<Self> {
        let rest = Self { ttl: self.ttl.filter(|asked| *asked != ttl_s), ..self.clone() };
        (!is_default(&rest)).then_some(rest)
    }
}
