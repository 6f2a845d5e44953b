//! The claims of a token: those of an RFC 9068 access token, and our own.
//!
//! Unknown claims are ignored, as RFC 7519, section 4 requires, so that a newer node can add one.

use std::borrow::Cow;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Deserializer, Serialize};

/// The random bits that make a token impossible to rebuild.
pub type Entropy = [u8; 16];

/// The claims of a token, in their order in the token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims<'a> {
    /// The id of the token. It comes first, so that [`super::peek_id`] finds it without parsing.
    pub jti: Cow<'a, str>,
    /// 128 random bits in Base64url that exist only in the token. Ed25519 is deterministic, so without them
    /// a stolen signing key could rebuild an issued token from its audit event.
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
    /// The scopes, separated by spaces.
    pub scope: Cow<'a, str>,
    /// Time of issue, in seconds since the Unix epoch.
    pub iat: u64,
    /// Expiry, in seconds since the Unix epoch.
    pub exp: u64,
    /// The id of the agent's organisation.
    pub org: Cow<'a, str>,
    /// The environment: `live` or `test`.
    pub env: Cow<'a, str>,
    /// The purpose of the token, as stated in the request.
    #[serde(default, deserialize_with = "text", skip_serializing_if = "Option::is_none")]
    pub intent: Option<Cow<'a, str>>,
    /// The claims of a token with an origin. `Claims::to_json` writes them, and a reader looks the
    /// origin up instead.
    #[serde(skip)]
    pub origin: Option<Box<OriginClaims>>,
}

/// The claims of a token that derives from another one, or acts on behalf of a person.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct OriginClaims {
    /// The agent that acts (RFC 8693, section 4.1).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<Actor>,
    /// An agent that can act (RFC 8693, section 4.4).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub may_act: Option<Actor>,
    /// The grant in which the person has consented.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grant_id: Option<String>,
    #[serde(flatten)]
    pub person: PersonClaims,
    /// The ids of the tokens from which this one derives, the root first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub anc: Vec<String>,
}

/// The facts about a person that a service gets (RFC 9068, sections 2.2.2 and 2.2.3.1).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PersonClaims {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// The person at the identity provider (RFC 9493, section 3.2.4).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sub_id: Option<SubjectId>,
}

/// An agent that acts on behalf of another party.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Actor {
    /// The id of the agent.
    pub sub: String,
    /// The agent that acted before, from which this one got its token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<Box<Actor>>,
}

impl Actor {
    /// Returns the claim for these agents, of which the first acted first.
    pub fn chain<T: ToString>(agents: &[T]) -> Option<Self> {
        agents.iter().fold(None, |earlier, agent| {
            Some(Self { sub: agent.to_string(), act: earlier.map(Box::new) })
        })
    }
}

/// A person at an identity provider, in the format `iss_sub`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SubjectId {
    /// Always `iss_sub`.
    pub format: &'static str,
    /// The URL of the identity provider.
    pub iss: String,
    /// The `sub` there.
    pub sub: String,
}

/// Reads a string. A claim with the value `null` is an error, unlike a missing claim.
fn text<'de, 'a, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Cow<'a, str>>, D::Error> {
    String::deserialize(deserializer).map(|text| Some(Cow::Owned(text)))
}

impl Claims<'_> {
    /// Encodes `entropy` as the `rnd` claim.
    pub fn encode_rnd(entropy: &Entropy) -> Cow<'static, str> {
        URL_SAFE_NO_PAD.encode(entropy).into()
    }

    /// Returns the payload of the token.
    pub(super) fn to_json(&self) -> Vec<u8> {
        let mut payload = json(self);
        if let Some(origin) = self.origin.as_deref().filter(|it| **it != OriginClaims::default()) {
            // Both are objects with members.
            payload.pop();
            payload.push(b',');
            payload.extend_from_slice(&json(origin)[1..]);
        }
        payload
    }
}

/// Returns the JSON form of strings, integers and objects of them.
pub(super) fn json(members: &impl Serialize) -> Vec<u8> {
    // Usual claims fit, so the memory is allocated once.
    let mut text = Vec::with_capacity(512);
    serde_json::to_writer(&mut text, members).expect("strings and integers have a JSON form");
    text
}
