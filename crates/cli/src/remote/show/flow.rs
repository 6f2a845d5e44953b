//! JSON values on one line, in YAML's flow style.

use authrai_text::untrusted;
use serde_json::Value;

use crate::{
    remote::api::render::text,
    styled::{Look, Text},
};

/// Formats a value, quoting strings that could be mistaken for structure.
pub fn value(shown: &Value) -> Text {
    match shown {
        Value::Null => Look::Faint.of("(not set)"),
        Value::Array(items) => Text::from("[") + Text::join(items.iter().map(value), ", ") + "]",
        Value::Object(members) => {
            let members = members
                .iter()
                .map(|(name, member)| Text::from(untrusted::word(name)) + ": " + value(member));
            Text::from("{") + Text::join(members, ", ") + "}"
        }
        Value::String(string)
            if string.is_empty() || string.contains([',', '→', '[', ']', '{', '}']) =>
        {
            untrusted::quoted(string).into()
        }
        other => text(other).into(),
    }
}
