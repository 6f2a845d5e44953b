//! Parses one journal event: its hashed JSON and its position in the chain.
//!
//! A journal record holds the event's hash and its canonical JSON (JCS) without `hash` and
//! `prev_hash`. The previous record supplies `prev_hash`.

use authrai_core::{
    Hash,
    audit::chain::{self, ChainError},
};
use serde::Deserialize;

/// An event whose hash has been verified against its JSON and its predecessor's hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Sequence number in the chain, starting at 1.
    pub seq: u64,
    /// The previous event's hash, or zeros for the first event.
    pub prev_hash: Hash,
    /// Hash of this event.
    pub hash: Hash,
    /// The event's canonical JSON (JCS), without `hash` and `prev_hash`.
    pub text: String,
}

impl Entry {
    /// Parses record `seq` and checks that it links to `prev_hash`.
    pub fn read(seq: u64, prev_hash: Hash, record: &[u8]) -> Result<Self, ChainError> {
        let (hash, text) = chain::check(&prev_hash, record)?;
        Ok(Self { seq, prev_hash, hash, text: text.to_owned() })
    }

    /// The full event as JSON, as in the API and in exports.
    pub fn json(&self) -> String {
        chain::full_json(&self.prev_hash, &self.hash, &self.text)
    }

    /// Parses the fields that filters and CSV columns use.
    pub fn fields(&self) -> Result<EventFields, String> {
        let fields = EventFields::parse(self.text.as_bytes())?;
        if fields.seq != self.seq {
            return Err(format!("it contains event {}", fields.seq));
        }
        Ok(fields)
    }
}

/// An event's fields, except `data`.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub struct EventFields {
    /// Sequence number in the chain.
    pub seq: u64,
    /// The event id, `evt_…`.
    pub id: String,
    /// The event name, such as `token.issued`.
    pub event: String,
    /// The event's timestamp, in RFC 3339 format with milliseconds.
    pub at: String,
    /// Who caused the event.
    pub actor: ActorFields,
    /// The agent that the event concerns.
    pub agent_id: Option<String>,
    /// The token that the event concerns.
    pub token_id: Option<String>,
    /// The policy that the event concerns.
    pub policy_id: Option<String>,
    /// The request that caused the event.
    pub request_id: String,
}

/// The actor that caused an event.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub struct ActorFields {
    /// One of [`authrai_core::Actor::TYPES`].
    #[serde(rename = "type")]
    pub kind: String,
    /// The id of the API key, operator key or node.
    pub id: String,
}

impl EventFields {
    /// Parses an event's JSON. The error describes the problem.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(text).map_err(|error| format!("it is not an event: {error}"))
    }
}
