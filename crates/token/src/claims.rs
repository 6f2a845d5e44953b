//! Token claims: those of an RFC 9068 access token, plus our own.
//!
//! Unknown claims are ignored, as RFC 7519, section 4 requires, so that newer nodes can add more.

use std::borrow::Cow;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Deserializer, Serialize};

/// Random bits that make a token impossible to reconstruct.
pub type Entropy = [u8; 16];

/// A token's claims, in serialization order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims<'a> {
    /// The token id. It comes first so that [`super::peek_id`] can find it without parsing.
    pub jti: Cow<'a, str>,
    /// 128 random bits, base64url-encoded, that exist only in the token. Ed25519 is deterministic,
    /// so without them anyone with a stolen signing key could reconstruct an issued token from its
    /// audit event.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub rnd: Cow<'a, str>,
    /// The issuer's URL.
    pub iss: Cow<'a, str>,
    /// The party on whose behalf the token acts: an agent or a person.
    pub sub: Cow<'a, str>,
    /// The id of the agent that holds the token.
    pub client_id: Cow<'a, str>,
    /// The target service.
    pub aud: Cow<'a, str>,
    /// Space-separated scopes.
    pub scope: Cow<'a, str>,
    /// Time of issue, in seconds since the Unix epoch.
    pub iat: u64,
    /// Expiry, in seconds since the Unix epoch.
    pub exp: u64,
    /// The agent's organization id.
    pub org: Cow<'a, str>,
    /// The environment: `live` or `test`.
    pub env: Cow<'a, str>,
    /// The intent stated in the request.
    #[serde(default, deserialize_with = "text", skip_serializing_if = "Option::is_none")]
    pub intent: Option<Cow<'a, str>>,
    /// Token context claims. Written by `Claims::to_json` but never parsed: readers look the
    /// context up instead.
    #[serde(skip)]
    pub context: Option<Box<ContextClaims>>,
}

/// The claims of a derived or on-behalf-of token.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ContextClaims {
    /// The acting agent (RFC 8693, section 4.1).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<Actor>,
    /// An agent allowed to act (RFC 8693, section 4.4).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub may_act: Option<Actor>,
    /// The grant the person consented to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grant_id: Option<String>,
    #[serde(flatten)]
    pub person: PersonClaims,
    /// Ancestor token ids, root first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub anc: Vec<String>,
}

/// Claims about a person that a resource receives (RFC 9068, sections 2.2.2 and 2.2.3.1).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PersonClaims {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// The person's identity at their provider (RFC 9493, section 3.2.4).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sub_id: Option<SubjectId>,
}

/// An agent that acts on behalf of another party.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Actor<Id = String> {
    /// The agent's ID.
    pub sub: Id,
    /// The previous actor, from which this one got its token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<Box<Self>>,
}

impl<Id> Actor<Id> {
    /// Builds the nested claim from `agents`, earliest first.
    pub fn chain(agents: impl Iterator<Item = Id>) -> Option<Self> {
        agents.fold(None, |earlier, sub| Some(Self { sub, act: earlier.map(Box::new) }))
    }
}

/// A person's identity at their provider, in `iss_sub` format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SubjectId {
    /// Always `iss_sub`.
    pub format: &'static str,
    /// The URL of the identity provider.
    pub iss: String,
    /// The person's `sub` at that provider.
    pub sub: String,
}

/// Deserializes an optional string. A missing claim is fine, but `null` is an error.
fn text<'de, 'a, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Cow<'a, str>>, D::Error> {
    String::deserialize(deserializer).map(|text| Some(Cow::Owned(text)))
}

impl Claims<'_> {
    /// Encodes `entropy` as the `rnd` claim.
    pub fn encode_rnd(entropy: &Entropy) -> Cow<'static, str> {
        URL_SAFE_NO_PAD.encode(entropy).into()
    }

    /// Serializes the token's payload.
    pub(super) fn to_json(&self) -> Vec<u8> {
        let mut payload = json(self);
        if let Some(context) = self.context.as_deref()
            && *context != ContextClaims::default()
        {
            // Merge the two JSON objects by replacing the braces between them with a comma. This is
            // valid because neither object is empty.
            payload.pop();
            payload.push(b',');
            payload.extend_from_slice(&json(context)[1..]);
        }
        payload
    }
}

/// Serializes strings, integers and objects of them to JSON.
pub(super) fn json(members: &impl Serialize) -> Vec<u8> {
    // Large enough for typical claims to need a single allocation.
    let mut text = Vec::with_capacity(512);
    serde_json::to_writer(&mut text, members).expect("strings and integers have a JSON form");
    text
}
