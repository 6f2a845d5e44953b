//! Parses rules and policies, and adds a suggested fix to common errors.

use authrai_api_base::extract::{
    Checked, FromFields,
    fields::{self, FieldErrors},
};
use authrai_core::policy::Period;
use serde_json::Value;

/// Reads a rule.
pub(super) fn rule<T: FromFields>(value: Value) -> Checked<T> {
    let is_fragment = value.get("effect").is_none() && value.get("condition").is_some();
    let mut fixes = fixes_for(&value, in_rule);
    if is_fragment {
        fixes.push((".effect".into(), "Add it or, if this continues the rule above, remove the -"));
    }
    read(value, &fixes)
}

/// Reads a policy in a configuration file.
pub(crate) fn policy<T: FromFields>(value: Value) -> Checked<T> {
    let fixes = fixes_for(&value, in_policy);
    read(value, &fixes)
}

fn in_rule(field: &str, value: &Value) -> Option<&'static str> {
    Some(match (field, value) {
        ("window_seconds", Value::String(word))
            if Period::ALL.iter().any(|period| period.as_str() == word) =>
        {
            "To follow the calendar, use period"
        }
        ("window_seconds" | "approval_ttl" | "max_ttl", Value::String(_)) => {
            "Write seconds without a unit, such as 3600 for an hour"
        }
        ("period", Value::Number(_)) => "For a number of seconds, use window_seconds",
        ("limit", Value::String(_)) => "Write a bare number in the unit of the cost, such as cents",
        ("cost", Value::Number(_)) => "It is an expression, so put it in quotes",
        ("approvers", Value::Null) => "If groups or count follow, indent them below approvers",
        ("approvers", Value::Array(_) | Value::String(_)) => {
            "Write {groups: [NAME]} or {subject: true}"
        }
        ("tools", Value::Array(tools)) if tools.is_empty() => r#"For all tools, write ["*"]"#,
        ("priority" | "is_active" | "description", _) => "Move it to the policy",
        _ => return None,
    })
}

fn in_policy(field: &str, _value: &Value) -> Option<&'static str> {
    match field {
        "effect" | "condition" | "tools" | "resources" | "scopes" | "approvers" | "message" => {
            Some("Indent it into one of the rules")
        }
        _ => None,
    }
}

/// Returns the path and the fix of each field that has one.
fn fixes_for(
    object: &Value,
    fix_for: fn(&str, &Value) -> Option<&'static str>,
) -> Vec<(String, &'static str)> {
    object
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(field, value)| fix_for(field, value).map(|fix| (format!(".{field}"), fix)))
        .collect()
}

fn read<T: FromFields>(value: Value, fixes: &[(String, &str)]) -> Checked<T> {
    fields::object(value).map_err(|FieldErrors(mut errors)| {
        for (path, message) in &mut errors {
            if let Some((_, fix)) = fixes.iter().find(|(field, _)| field == path) {
                let stop = if message.ends_with('?') { "" } else { "." };
                *message = format!("{message}{stop} {fix}");
            }
        }
        FieldErrors(errors)
    })
}
