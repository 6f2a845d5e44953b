//! The events that record a call, and their IDs.

use std::{collections::BTreeMap, fmt::Display, str::FromStr};

use authrai_audit::record::Entry;
use authrai_core::{
    Millis,
    id::{AgentId, ApprovalId, EventId, PersonId, PolicyId, ResourceId},
    rfc3339,
};
use serde::{Deserialize, Deserializer, de::Error};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::audit::{
    source::{AuditError, Chain},
    summary::counted::{Counted, Counts},
};

/// A call's outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    Allowed,
    /// Includes held calls that a reviewer denied, or whose approval expired or was canceled.
    Denied,
    Throttled,
    /// Held, and its approval is still open.
    Pending,
}

impl Decision {
    /// All decisions.
    pub const ALL: [Self; 4] = [Self::Allowed, Self::Denied, Self::Throttled, Self::Pending];

    /// Returns the decision's name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Allowed => "allowed",
            Self::Denied => "denied",
            Self::Throttled => "throttled",
            Self::Pending => "pending",
        }
    }

    /// Returns the decision that an event with these counts recorded, if it is about a call.
    pub(super) const fn of(counts: Counts) -> Option<Self> {
        if counts.calls_allowed > 0 {
            Some(Self::Allowed)
        } else if counts.calls_denied > 0 {
            Some(Self::Denied)
        } else if counts.calls_throttled > 0 {
            Some(Self::Throttled)
        } else if counts.calls_held > 0 {
            Some(Self::Pending)
        } else {
            None
        }
    }
}

/// An event that allowed, denied or held a call.
#[derive(Debug)]
pub struct CallEvent {
    /// The event's ID. It is provisional for coalesced denials that are not in the chain yet.
    pub id: EventId,
    /// The event's position. For coalesced denials that are not in the chain yet, this is the
    /// position of the first denial, or 0 if no denial was recorded individually.
    pub seq: u64,
    pub at: Millis,
    /// The decision when the event was written. A held call may have been decided since.
    pub decision: Decision,
    /// The number of identical calls.
    pub count: u64,
    pub agent: AgentId,
    pub person: Option<PersonId>,
    pub policy: Option<PolicyId>,
    pub data: CallData,
}

/// The data of a [`CallEvent`]. See the event catalog.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct CallData {
    pub target_service: String,
    #[serde(deserialize_with = "parsed")]
    pub resource_id: Option<ResourceId>,
    pub tool: String,
    pub arguments: BTreeMap<String, Value>,
    pub encoded_arguments: Vec<String>,
    pub truncated_arguments: Vec<String>,
    pub client_name: Option<String>,
    pub is_client_unverified: bool,
    pub rule: Option<u16>,
    pub rejected: Option<String>,
    pub reason: Option<String>,
    pub evaluation_error: Option<Unevaluated>,
    pub approved_by: Vec<String>,
    #[serde(deserialize_with = "time")]
    pub first_at: Option<Millis>,
    #[serde(deserialize_with = "time")]
    pub last_at: Option<Millis>,
    pub(super) repeat_of: Option<u64>,
    #[serde(deserialize_with = "parsed")]
    approval_id: Option<ApprovalId>,
    request: Request,
}

/// Why a rule could not be evaluated.
#[derive(Debug, Deserialize)]
pub struct Unevaluated {
    pub detail: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Request {
    #[serde(deserialize_with = "parsed")]
    approval_id: Option<ApprovalId>,
}

#[derive(Deserialize)]
struct Envelope {
    #[serde(default, deserialize_with = "parsed")]
    id: Option<EventId>,
    #[serde(default, deserialize_with = "parsed")]
    agent_id: Option<AgentId>,
    #[serde(default, deserialize_with = "parsed")]
    policy_id: Option<PolicyId>,
    data: CallData,
}

impl CallEvent {
    /// Parses an event, or the preview of one. Returns `None` if it does not record a call.
    pub(super) fn read(chain: &Chain, entry: &Entry) -> Result<Option<Self>, AuditError> {
        Self::parse(entry).map_err(|reason| chain.damaged(entry.seq, reason))
    }

    fn parse(entry: &Entry) -> Result<Option<Self>, String> {
        let Some(counted) = Counted::read(&entry.text)? else { return Ok(None) };
        let Some(decision) = Decision::of(counted.counts) else { return Ok(None) };

        let envelope: Envelope = serde_json::from_str(&entry.text)
            .map_err(|error| format!("it is not a call: {error}"))?;
        let mut event = Self {
            id: EventId([0; 16]),
            seq: entry.seq,
            at: counted.at,
            decision,
            count: counted.counts.calls(),
            agent: envelope.agent_id.ok_or("it has no agent")?,
            person: counted.person,
            policy: envelope.policy_id,
            data: envelope.data,
        };
        event.id = envelope.id.unwrap_or_else(|| event.provisional_id(event.at));
        Ok(Some(event))
    }

    /// Returns the approval that the call opened, consumed, or failed to reuse.
    pub fn approval(&self) -> Option<ApprovalId> {
        self.data.approval_id.or(self.data.request.approval_id)
    }

    /// Returns whether this event had the provisional `id` before it was written to the chain.
    pub(super) fn had_id(&self, id: EventId) -> bool {
        let CallData { first_at: Some(first_at), last_at: Some(last_at), .. } = self.data else {
            return false;
        };

        let at = id.minted_at_ms();
        (first_at..=last_at).contains(&at) && self.provisional_id(at) == id
    }

    /// Derives an ID for a series of coalesced denials whose latest denial was at `at`.
    fn provisional_id(&self, at: Millis) -> EventId {
        let series = Sha256::new()
            .chain_update(self.agent.0)
            .chain_update(self.data.repeat_of.unwrap_or(0).to_be_bytes())
            .finalize();

        let mut id = [0; 16];
        id[..6].copy_from_slice(&at.to_be_bytes()[2..]);
        id[6..].copy_from_slice(&series[..10]);
        EventId(id)
    }
}

fn parsed<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: FromStr<Err: Display>,
{
    String::deserialize(deserializer)?.parse().map(Some).map_err(D::Error::custom)
}

fn time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Millis>, D::Error> {
    let text = String::deserialize(deserializer)?;
    rfc3339::parse_ms(&text).map(Some).ok_or_else(|| D::Error::custom("invalid time"))
}
