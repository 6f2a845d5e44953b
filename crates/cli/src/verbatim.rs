//! Preserves the exact JSON of a tool call inside a [`Value`].
//!
//! Parsing the call into a `Value` would sort its members and round its numbers. Instead, its text
//! is stored in a placeholder object, which [`expanded`] replaces with the original JSON.

use authrai_call::arguments::ORDER_ID_PREFIX;
use authrai_json::verbatim::Verbatim;
use serde_json::{Value, json};

/// The field that holds a call.
pub const DETAILS: &str = "authorization_details";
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
/// `source`. The document is a token, an approval, or a list of either.
pub fn keep_calls(document: &mut Value, source: &str) {
    if source.contains(DETAILS)
        && let Some(source) = Verbatim::parse(source)
    {
        keep_calls_of(document, &source);
    }
}

fn keep_calls_of(object: &mut Value, source: &Verbatim<'_>) {
    for (name, original) in source.members() {
        let name: &str = name;
        match (name, object.get_mut(name), original) {
            (DETAILS, Some(details), Verbatim::Array(_)) => *details = wrap(&original.to_string()),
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

/// Returns the JSON of the call in `details`. Omits the `call_id` if it was generated only to bind
/// the order of the call's members.
pub fn for_reviewer(details: &Value) -> String {
    let mut details = expanded(details);
    if let Verbatim::Array(calls) = &mut details
        && let [Verbatim::Object(members)] = calls.as_mut_slice()
    {
        members.retain(
            |(_, value)| !matches!(value, Verbatim::String(id) if id.starts_with(ORDER_ID_PREFIX)),
        );
        return Verbatim::Object(std::mem::take(members)).to_string();
    }
    details.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_call_keeps_its_order_and_its_numbers() {
        let call = r#"{"type":"find","arguments":{"sort":{"z":1.50,"a":18446744073709551617}}}"#;
        let sent = call.replacen(',', r#","call_id":"member-order:x","#, 1);
        let source = r#"{"data":[{"request":{"authorization_details":[@]}}]}"#.replace('@', &sent);

        let mut page: Value = source.parse().unwrap();
        keep_calls(&mut page, &source);

        assert_eq!(expanded(&page).to_string(), source);
        assert_eq!(for_reviewer(&page["data"][0]["request"][DETAILS]), call);
    }
}
