//! Formats a single response value: IDs as names, times as relative, and statuses in color.
//!
//! The field name determines the formatting, so new API fields need no code here.

use authrai_core::policy::rule_number;
use authrai_core::rfc3339;
use authrai_sys::clock;
use authrai_text::{units, untrusted};
use indicatif::HumanBytes;
use serde_json::Value;

use crate::{
    remote::api::{nouns::ID_FIELDS, render::text},
    styled::{Look, Text},
};

/// Free-text fields set by an agent or tenant. Their values are never treated as IDs.
const FREE_TEXT: [&str; 8] =
    ["name", "owner", "description", "detail", "email", "identifier", "url", "response_body"];

/// Fields whose keys are chosen by an agent, tenant or platform.
pub const FREE_MEMBERS: [&str; 5] = ["metadata", "claims", "required_claims", "call", "jwks"];

/// Formats the values of one response.
pub struct Reader<'a> {
    /// Names by ID, as in an API page.
    pub names: &'a Value,
    now_ms: u64,
}

impl<'a> Reader<'a> {
    /// Formats times relative to now.
    pub fn new(names: &'a Value) -> Self {
        Self { names, now_ms: clock::now_ms() }
    }

    /// Returns a field value's short form, which is empty if there is nothing to show.
    pub fn value(&self, field: &str, value: &Value) -> Text {
        match value {
            Value::Null if is_never(field) => Look::Faint.of("never"),
            Value::Null => Text::default(),
            Value::Bool(flag) => Text::from(if *flag { "yes" } else { "no" }),
            Value::Number(number) => match number.as_u64() {
                Some(index) if matches!(field, "rule" | "rule_index") => {
                    rule_number(index).to_string().into()
                }
                Some(number) => quantity(field, number).into(),
                None => number.to_string().into(),
            },
            Value::String(word) => self.text(field, word),
            Value::Array(items) => {
                Text::join(items.iter().map(|item| self.value(field, item)), ", ")
            }
            Value::Object(members) if members.values().all(Value::is_string) => {
                let pairs = members.iter().map(|(name, value)| {
                    Text::from(format!("{}={}", untrusted::word(name), text(value)))
                });
                Text::join(pairs, ", ")
            }
            Value::Object(_) => text(value).into(),
        }
    }

    /// Returns a field value's long form, in which a name is followed by its ID and a relative time
    /// by the exact timestamp.
    pub fn detailed(&self, field: &str, value: &Value) -> Text {
        match value {
            Value::Array(items) => {
                Text::join(items.iter().map(|item| self.detailed(field, item)), ", ")
            }
            Value::String(word) if self.name(field, word).or(self.time(field, word)).is_some() => {
                self.text(field, word) + " " + Look::Faint.of(format!("({})", text(value)))
            }
            _ => self.value(field, value),
        }
    }

    /// Like [`Self::value`], for a list of strings.
    pub fn list(&self, field: &str, items: &[String]) -> Text {
        Text::join(items.iter().map(|item| self.text(field, item)), ", ")
    }

    /// Like [`Self::detailed`], for a string.
    pub fn detailed_text(&self, field: &str, text: &str) -> Text {
        self.detailed(field, &text.into())
    }

    /// Returns whether a date such as `2026-07-01` is today in UTC.
    pub fn is_today(&self, day: &str) -> bool {
        rfc3339::millis(self.now_ms).starts_with(day)
    }

    /// Like [`Self::value`], for a string.
    pub fn text(&self, field: &str, word: &str) -> Text {
        if let Some(readable) = self.name(field, word).or_else(|| self.time(field, word)) {
            return readable.into();
        }

        match field {
            _ if word.is_empty() => Text::default(),
            "status" | "decision" | "effect" => look_of(word).of(word.replace('_', " ")),
            "target_service" if word == "any" => Look::Faint.of("any resource"),
            "kind" => word.replace('_', " ").into(),
            "intent" | "reason" => untrusted::quoted(word).into(),
            "name" => Look::Strong.of(untrusted::word(word)),
            _ if is_own_id(field) => Look::Faint.of(word),
            _ if field.contains("scope") => Look::Code.of(untrusted::word(word)),
            _ => untrusted::word(word).into(),
        }
    }

    fn name(&self, field: &str, id: &str) -> Option<String> {
        if !can_refer(field) {
            return None;
        }
        self.names[id].as_str().map(untrusted::word)
    }

    fn time(&self, field: &str, text: &str) -> Option<String> {
        if !is_time(field) {
            return None;
        }
        let at_ms = rfc3339::parse_ms(text)?;
        Some(units::relative(at_ms, self.now_ms))
    }
}

/// Returns a field's heading or label: `last token` for `last_token_at`.
pub fn label(field: &str) -> String {
    let words = match field {
        "at" => "when",
        "is_active" => "active",
        "target_service" => "resource",
        "rule_index" => "#",
        "event_id" => "event id",
        "response_status" => "response",
        "subject" => "on behalf of",
        "token_id" | "kid" => "id",
        _ => {
            let ends = ["_at", "_id", "_seconds", "_ms", "_bytes"];
            ends.iter().find_map(|end| field.strip_suffix(end)).unwrap_or(field)
        }
    };
    words.replace('_', " ")
}

/// Returns whether a field holds the object's own ID, which follow-up commands need.
pub fn is_own_id(field: &str) -> bool {
    ID_FIELDS.contains(&field)
}

/// Returns whether a field holds a timestamp.
pub fn is_time(field: &str) -> bool {
    ["at", "from", "to"].contains(&field)
        || ["_at", "_since", "_until"].iter().any(|end| field.ends_with(end))
}

/// Returns whether a field's value may refer to another object.
pub fn can_refer(field: &str) -> bool {
    !is_own_id(field)
        && !FREE_TEXT.contains(&field)
        && !FREE_MEMBERS.contains(&field)
        && !["intent", "reason"].contains(&field)
        && !field.ends_with("_name")
        && !field.contains("scope")
}

/// Returns whether null means "never" in a field.
fn is_never(field: &str) -> bool {
    let is_last = field.starts_with("last_") && field.ends_with("_at");
    field == "expires_at" || (is_last && !field.ends_with("_expires_at"))
}

/// Formats a number in the unit that its field's name implies.
pub fn quantity(field: &str, number: u64) -> String {
    match field {
        _ if field.ends_with("ttl") || field.ends_with("_seconds") => units::duration(number),
        _ if field.ends_with("_ms") => format!("{} ms", units::number(number)),
        _ if field.contains("bytes") => HumanBytes(number).to_string(),
        // No thousands separators here, because people copy these numbers into commands.
        _ if field.ends_with("seq") || field.ends_with("_id") => number.to_string(),
        _ => units::number(number),
    }
}

fn look_of(status: &str) -> Look {
    match status {
        "active" | "valid" | "enabled" | "verified" | "approved" | "delivered" | "allow" => {
            Look::Good
        }
        "revoked" | "denied" | "deny" | "failed" | "failing" | "suspended" | "disabled"
        | "blocked" => Look::Bad,
        "pending" | "pending_approval" | "paused" | "throttle" | "require_approval" => {
            Look::Waiting
        }
        _ => Look::Faint,
    }
}
