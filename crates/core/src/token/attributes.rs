//! Request attributes recorded in events, so that policies can be replayed later.
//!
//! `token.issued`, `token.denied` and `approval.requested` already show the scopes, lifetime,
//! target, intent, grant, client authentication and subject. [`RequestAttributes`] holds everything
//! else policies can read, except a call. It identifies no person. Default values are omitted, so a
//! typical event has none of these fields.

use serde::{Deserialize, Serialize};

use crate::Seconds;

/// The `request` field of an event's data. Fields are in alphabetical order, as canonical JSON
/// requires.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequestAttributes {
    /// The approval that the request redeems for a token. For a denied call, this is the approval
    /// that the call tried to use.
    #[serde(skip_serializing_if = "is_default")]
    pub approval_id: Option<String>,
    /// Whether an exchange replaces the subject token's specific target with another one.
    #[serde(skip_serializing_if = "is_default")]
    pub changes_target: bool,
    /// The number of ancestors the new token would have.
    #[serde(skip_serializing_if = "is_default")]
    pub depth: u8,
    /// Whether the identity provider's token restricted the scopes.
    #[serde(skip_serializing_if = "is_default")]
    pub has_asserted_scope: bool,
    /// Whether userinfo, a query or a fragment was stripped from the target in the event.
    #[serde(skip_serializing_if = "is_default")]
    pub is_target_shortened: bool,
    /// A call's scopes that its token lacks and only an approval can grant.
    #[serde(skip_serializing_if = "is_default")]
    pub on_approval: Vec<String>,
    /// The subject token's holder.
    #[serde(skip_serializing_if = "is_default")]
    pub parent_agent_id: Option<String>,
    /// All requested scopes, if policies dropped some.
    #[serde(skip_serializing_if = "is_default")]
    pub scope: Vec<String>,
    /// Whether the agent signed the request or an assertion.
    #[serde(skip_serializing_if = "is_default")]
    pub signed: bool,
    /// The URL of the identity provider that asserted the person. If there is no such provider, the
    /// URL of the trusted issuer that vouches for the agent.
    #[serde(skip_serializing_if = "is_default")]
    pub trusted_issuer: Option<String>,
    /// The requested lifetime. Present only if the token got a shorter one.
    #[serde(skip_serializing_if = "is_default")]
    pub ttl: Option<Seconds>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl RequestAttributes {
    /// Returns the attributes to record in an event, or `None` if all are defaults. Omits the
    /// requested TTL if it equals `ttl_s`, which the event already shows.
    pub(crate) fn for_event(&self, ttl_s: Option<Seconds>) -> Option<Self> {
        let ttl = if self.ttl == ttl_s { None } else { self.ttl };
        let attributes = Self { ttl, ..self.clone() };
        (!is_default(&attributes)).then_some(attributes)
    }
}
