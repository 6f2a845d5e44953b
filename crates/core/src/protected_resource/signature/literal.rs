//! The JSON text of defaults and enum values.

use std::collections::BTreeSet;

use authrai_json::is_in_exact_range;
use serde_json::Value;

use crate::limits;

/// Maximum nesting of a default, so that an exported schema stays within a request's depth limit.
const DEPTH_MAX: usize = 4;

/// Returns `value` in RFC 8785 form, unless it is `null`, exceeds `max_bytes` or contains a number
/// that is invalid in a call.
pub(super) fn text(value: &Value, max_bytes: usize) -> Option<String> {
    if value.is_null() {
        return None;
    }
    room_after(value, max_bytes, 0)?;
    serde_json_canonicalizer::to_string(value).ok().filter(|json| json.len() <= max_bytes)
}

/// Returns the JSON text of each distinct non-null value. Returns `None` if there are no such
/// values, or if they cannot all be stored.
pub(super) fn enum_texts(values: &[&Value]) -> Option<Vec<String>> {
    let mut room = limits::ENUM_MAX_BYTES;
    let mut seen = BTreeSet::new();
    let mut texts = Vec::new();
    for value in values.iter().filter(|value| !value.is_null()) {
        let json = text(value, limits::ENUM_MAX_BYTES)?;
        if seen.insert(json.clone()) {
            room = room.checked_sub(json.len())?;
            texts.push(json);
        }
    }
    (1..=limits::ENUM_VALUES_MAX).contains(&texts.len()).then_some(texts)
}

/// Subtracts a lower bound on the value's serialized length from `room`. Returns `None` as soon as
/// the room runs out, so that the caller never has to serialize a large value.
fn room_after(value: &Value, room: usize, depth: usize) -> Option<usize> {
    if depth > DEPTH_MAX {
        return None;
    }

    let room = room.checked_sub(1)?;
    match value {
        Value::Null | Value::Bool(_) => Some(room),
        Value::Number(number) => is_in_exact_range(number).then_some(room),
        Value::String(text) => room.checked_sub(text.len()),
        Value::Array(items) => {
            items.iter().try_fold(room, |room, item| room_after(item, room, depth + 1))
        }
        Value::Object(members) => members.iter().try_fold(room, |room, (name, member)| {
            room_after(member, room.checked_sub(name.len())?, depth + 1)
        }),
    }
}
