//! Checks events against their documented shapes.

use serde_json::{Value, json};

use crate::{
    Fact,
    catalog::{
        EventType, event_type,
        shapes::{Shape, Type, presence},
    },
    rfc3339,
};

/// The fields next to `data` that identify an event's subject.
const SUBJECTS: [&str; 3] = ["agent_id", "token_id", "policy_id"];

/// Asserts that an audited event's data and subjects match their documented shape.
pub fn assert_shape(fact: &Fact) {
    let Some(name) = fact.name() else { return };
    let data: Value = serde_json::from_slice(&fact.data()).expect("JSON");
    let mut event = json!({ "event": name, "data": data });
    let subject = fact.subject();
    let ids = [subject.agent.is_some(), subject.token.is_some(), subject.policy.is_some()];
    for (member, _) in SUBJECTS.into_iter().zip(ids).filter(|(_, is_present)| *is_present) {
        event[member] = "an id".into();
    }
    assert!(has_shape(&event), "this event does not have its shape: {event}");
}

/// Whether an audit log event matches the documented shape for its name.
pub fn has_shape(event: &Value) -> bool {
    let name = event["event"].as_str().unwrap_or_default();
    let Some(EventType { shape, .. }) = event_type(name) else {
        return false;
    };
    let mut data = event["data"].clone();
    for member in SUBJECTS.into_iter().filter(|member| event.get(member).is_some()) {
        data[member] = event[member].clone();
    }
    let mut members = shape.members();
    members.extend(shape.subjects.iter().map(presence));
    has_members(&data, &members)
}

fn has_members(value: &Value, members: &[(&str, Type, bool)]) -> bool {
    let Some(object) = value.as_object() else { return false };

    object.keys().all(|key| members.iter().any(|(name, ..)| name == key))
        && members.iter().all(|(name, kind, is_required)| {
            value.get(name).map_or(!is_required, |member| has_type(member, *kind))
        })
}

fn is_change(change: &Value, field: &str, shape: &Shape) -> bool {
    if *change == json!({}) {
        return true;
    }

    let member = shape.members().into_iter().find(|(name, ..)| *name == field);
    member.is_some_and(|(_, kind, _)| {
        has_members(change, &[("from", kind, true), ("to", kind, true)])
    })
}

fn has_type(value: &Value, kind: Type) -> bool {
    match kind {
        Type::Text => value.is_string(),
        Type::Time => value.as_str().and_then(rfc3339::parse_ms).is_some(),
        Type::Integer => value.is_u64(),
        Type::Boolean => value.is_boolean(),
        Type::Schema("AllowedPeople") => value == "everyone" || value["groups"].is_array(),
        Type::Object | Type::Schema(_) => value.is_object(),
        Type::Record(shape) => has_members(value, &shape.members()),
        Type::Changes(shape) => value.as_object().is_some_and(|changes| {
            changes.iter().all(|(field, change)| is_change(change, field, shape))
        }),
        Type::List(item) => {
            value.as_array().is_some_and(|values| values.iter().all(|value| has_type(value, *item)))
        }
        Type::Nullable(inner) => value.is_null() || has_type(value, *inner),
        Type::Optional(inner) => has_type(value, *inner),
    }
}
