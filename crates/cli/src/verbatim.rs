//! Preserves the exact JSON of a tool call inside a [`Value`].
//!
//! Parsing the call into a `Value` would sort its members and round its numbers. Instead, its text
//! is stored in a placeholder object, which [`expanded`] replaces with the original JSON.

use authrai_json::verbatim::Verbatim;
use serde_json::{Value, json};

/// The field of an approval's `request` that holds its call.
pub const CALL: &str = "call";
/// The name of a placeholder's only member. Nodes reject member names with this prefix, so an agent
/// cannot forge a placeholder.
const PLACEHOLDER: &str = "$serde_json::private::verbatim";

/// Returns a placeholder for valid JSON.
pub fn wrap(json: &str) -> Value {
    json!({PLACEHOLDER: json})
}

/// Returns the wrapped JSON if `value` is a placeholder.
pub fn unwrapped(value: &Value) -> Option<Verbatim<'_>> {
    Verbatim::parse(value.get(PLACEHOLDER)?.as_str()?)
}

/// Replaces each call in `document` with a placeholder that holds the call's original text from
/// `source`. The document is an approval, or a list of them.
pub fn keep_calls(document: &mut Value, source: &str) {
    if source.contains(CALL)
        && let Some(source) = Verbatim::parse(source)
    {
        keep_calls_of(document, &source);
    }
}

fn keep_calls_of(object: &mut Value, source: &Verbatim<'_>) {
    for (name, original) in source.members() {
        let name: &str = name;
        match (name, object.get_mut(name), original) {
            (CALL, Some(call), Verbatim::Object(_)) => *call = wrap(&original.to_string()),
            ("request", Some(request), _) => keep_calls_of(request, original),
            ("data", Some(Value::Array(items)), Verbatim::Array(originals)) => {
                for (item, original) in items.iter_mut().zip(originals) {
                    keep_calls_of(item, original);
                }
            }
            _ => {}
        }
    }
}

/// Returns `value` with its placeholders replaced.
pub fn expanded(value: &Value) -> Verbatim<'_> {
    match value {
        Value::Null => Verbatim::Null,
        Value::Bool(boolean) => Verbatim::Bool(*boolean),
        Value::Number(number) => Verbatim::Number(number.to_string().into()),
        Value::String(text) => Verbatim::String(text.as_str().into()),
        Value::Array(items) => Verbatim::Array(items.iter().map(expanded).collect()),
        Value::Object(members) => unwrapped(value).unwrap_or_else(|| {
            let mut entries = Vec::new();
            for (name, member) in members {
                entries.push((name.as_str().into(), expanded(member)));
            }
            Verbatim::Object(entries)
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_call_keeps_its_order_and_its_numbers() {
        let call = r#"{"tool":"find","arguments":{"sort":{"z":1.50,"a":18446744073709551617}}}"#;
        let source = r#"{"data":[{"request":{"call":@}}]}"#.replace('@', call);

        let mut page: Value = source.parse().unwrap();
        keep_calls(&mut page, &source);

        assert_eq!(expanded(&page).to_string(), source);
    }
}
