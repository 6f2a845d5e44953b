//! Converts an audit event to the documented webhook format.
//!
//! The conversion is deterministic, so every attempt sends the same bytes.

use authrai_core::{
    id::{EventId, Tenant},
    rfc3339,
    webhook::{CHECKPOINT_NAME, QueuedCheckpoint},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The message type for webhook tests. It is not an audit event.
pub const TEST_NAME: &str = "webhook.test";

/// A webhook payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// The event's id.
    pub event: EventId,
    /// The event's name.
    pub name: String,
    /// The JSON payload.
    pub body: Vec<u8>,
}

/// The input is not a valid event. The message says why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("this is not an event: {0}")]
pub struct NotAnEvent(String);

fn not_an_event(error: impl std::fmt::Display) -> NotAnEvent {
    NotAnEvent(error.to_string())
}

/// The audit event fields included in webhooks.
#[derive(Deserialize)]
struct AuditEvent {
    id: String,
    event: String,
    at: String,
    agent_id: Option<String>,
    token_id: Option<String>,
    policy_id: Option<String>,
    data: Map<String, Value>,
}

impl Message {
    /// Converts one of `tenant`'s audit events from JSON. The agent, token and policy ids, which
    /// are top-level fields in the audit log, move into the data.
    ///
    /// # Errors
    ///
    /// Fails if the input is not a valid event.
    pub fn of(tenant: Tenant, event: &str) -> Result<Self, NotAnEvent> {
        let parsed: AuditEvent = serde_json::from_str(event).map_err(not_an_event)?;

        let mut data = parsed.data;
        let subjects = [
            ("agent_id", parsed.agent_id),
            ("token_id", parsed.token_id),
            ("policy_id", parsed.policy_id),
        ];
        for (name, id) in subjects {
            if let Some(id) = id {
                data.insert(name.to_owned(), id.into());
            }
        }

        let event = parsed.id.parse::<EventId>().map_err(not_an_event)?;
        Ok(Self::new(tenant, event, parsed.event, &parsed.at, data))
    }

    /// Creates the message for one of `tenant`'s checkpoints, with its signed `note`.
    pub fn of_checkpoint(tenant: Tenant, checkpoint: &QueuedCheckpoint, note: String) -> Self {
        let mut data = Map::new();
        data.insert("checkpoint".into(), note.into());
        data.insert("size".into(), checkpoint.head.seq.into());

        let at = rfc3339::millis(checkpoint.at);
        Self::new(tenant, checkpoint.id(), CHECKPOINT_NAME.into(), &at, data)
    }

    /// Creates a message for an event that happened at `at` (RFC 3339).
    pub fn new(
        tenant: Tenant,
        event: EventId,
        name: String,
        at: &str,
        data: Map<String, Value>,
    ) -> Self {
        let mut body = json!({
            "id": event.to_string(),
            "type": name,
            "timestamp": at,
            "organization_id": tenant.org.to_string(),
            "environment": tenant.environment.as_str(),
        });
        body["data"] = data.into();
        Self { event, name, body: body.to_string().into_bytes() }
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::id::OrgId;

    use super::*;

    #[test]
    fn a_message_has_the_documented_members_and_the_ids_of_its_subjects() {
        let tenant = Tenant::live(OrgId::from_ulid(1));
        let event = json!({
            "seq": 7, "id": EventId::from_ulid(9).to_string(), "event": "token.denied",
            "at": "2026-07-01T14:00:00.123Z", "actor": {"type": "api_key", "id": "key_1"},
            "agent_id": "agent_2", "policy_id": "pol_3", "request_id": "r",
            "data": {"reason": "policy_denied", "ttl": 300},
        })
        .to_string();
        let message = Message::of(tenant, &event).expect("an event");
        assert_eq!((message.event, message.name.as_str()), (EventId::from_ulid(9), "token.denied"));
        let body: Value = serde_json::from_slice(&message.body).expect("JSON");
        assert_eq!(
            body,
            json!({
                "id": EventId::from_ulid(9).to_string(),
                "type": "token.denied",
                "timestamp": "2026-07-01T14:00:00.123Z",
                "organization_id": tenant.org.to_string(),
                "environment": "live",
                "data": {
                    "reason": "policy_denied", "ttl": 300,
                    "agent_id": "agent_2", "policy_id": "pol_3",
                },
            })
        );
        assert_eq!(Message::of(tenant, &event).expect("an event").body, message.body);
    }

    #[test]
    fn invalid_event_is_rejected() {
        for text in ["", "{}", r#"{"id":"evt_x","event":"a","at":"b","data":{}}"#] {
            assert!(Message::of(Tenant::SYSTEM, text).is_err(), "{text}");
        }
    }
}
