//! Selects and formats the call arguments that are recorded in audit events.
//!
//! Arguments may be personal data and audit events cannot be edited, so only those that the
//! resource lists in `audit_arguments` are recorded. A URL loses its user info, query and fragment,
//! which often hold secrets.

use std::collections::BTreeMap;

use authrai_call::arguments::{canonical_number, folds_to};
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use crate::{
    Data, Gate, Version, audited::Canonical, characters, codec::stored_tags, fields::Fields,
    limits, protected_resource::PATH_SEPARATOR, without_secrets,
};

/// Stands for the part of a value that was cut.
const CUT: char = '…';

stored_tags! {
    /// How an event shows an argument.
    pub enum ArgumentForm {
        /// A string, recorded unchanged.
        1 => Text = "text",
        /// An integer, a boolean or null, recorded unchanged.
        2 => Literal = "literal",
        /// Any other number, an array or an object, recorded as a string that contains its JSON.
        /// The only numbers allowed in events are integers below 2^53, because verifiers could
        /// otherwise compute different hashes.
        3 => Encoded = "encoded",
        /// A string or JSON with `…` in place of what was cut: the end of a long value, or the secret
        /// parts of a URL.
        4 => Truncated = "truncated",
    }
}

/// An argument, as recorded in events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditedArgument {
    /// The argument's path, as the caller spelled it.
    pub name: String,
    pub form: ArgumentForm,
    /// At most [`limits::AUDITED_ARGUMENT_V2_MAX_BYTES`], not counting the `…`.
    pub text: String,
}

impl AuditedArgument {
    /// Picks the arguments at these `paths` from a compact JSON object.
    ///
    /// Names are compared case-insensitively, because some tools do the same. Otherwise a caller
    /// could keep an argument out of the audit log by changing the case of its name.
    pub(super) fn pick(arguments: &str, paths: &[&str], version: Version) -> Vec<Self> {
        let mut picked = Self::pick_within(arguments, "", paths);
        // Only a rejected call can spell one name in several ways.
        picked.truncate(limits::AUDITED_ARGUMENTS_MAX);

        // Serve the shortest values first, so that a long one cannot crowd out an ID.
        let mut by_length: Vec<_> = picked.iter_mut().collect();
        by_length.sort_by_key(|argument| argument.text.len());
        let count = by_length.len();
        let mut room = limits::AUDITED_TOTAL_MAX_BYTES;
        for (index, argument) in by_length.into_iter().enumerate() {
            let share = max_bytes(version).min(room / (count - index));
            room -= argument.text.len().min(share);
            argument.cut_to(share);
        }
        picked
    }

    /// Picks arguments from a nested object. `parents` is its path with a trailing separator, or
    /// empty at the top level.
    fn pick_within(object: &str, parents: &str, paths: &[&str]) -> Vec<Self> {
        let mut picked = Vec::new();
        if paths.is_empty() {
            return picked;
        }

        let members: BTreeMap<String, &RawValue> = serde_json::from_str(object).unwrap_or_default();
        for (name, json) in members {
            let mut is_listed = false;
            let mut inner = Vec::new();
            for path in paths {
                match path.split_once(PATH_SEPARATOR) {
                    Some((first, rest)) if folds_to(first, &name) => inner.push(rest),
                    Some(_) => {}
                    None => is_listed |= folds_to(path, &name),
                }
            }

            if is_listed {
                picked.push(Self::new(&format!("{parents}{name}"), json.get()));
            }
            if !inner.is_empty() {
                let parents = format!("{parents}{name}{PATH_SEPARATOR}");
                picked.extend(Self::pick_within(json.get(), &parents, &inner));
            }
        }
        picked
    }

    fn new(name: &str, json: &str) -> Self {
        let is_number = json.starts_with(|first: char| first == '-' || first.is_ascii_digit());
        let canonical = is_number.then(|| canonical_number(json));
        let json = canonical.as_deref().unwrap_or(json);

        let (form, text) = match (without_url_secrets(json), serde_json::from_str(json)) {
            (Some(Value::String(text)), _) => (ArgumentForm::Truncated, text),
            (Some(value), _) => (ArgumentForm::Truncated, value.to_string()),
            (None, Ok(text)) => (ArgumentForm::Text, text),
            (None, Err(_)) if parse_literal(json).is_some() => {
                (ArgumentForm::Literal, json.to_owned())
            }
            (None, Err(_)) => (ArgumentForm::Encoded, json.to_owned()),
        };
        Self { name: name.to_owned(), form, text }
    }

    fn cut_to(&mut self, max_bytes: usize) {
        if self.text.len() > max_bytes {
            let end = self.text.floor_char_boundary(max_bytes);
            self.form = ArgumentForm::Truncated;
            self.text = format!("{}{CUT}", &self.text[..end]);
        }
    }

    pub(super) fn are_bounded(arguments: &[Self], version: Version) -> bool {
        let total: usize = arguments.iter().map(|argument| argument.text.len()).sum();
        arguments.len() <= limits::AUDITED_ARGUMENTS_MAX
            && total <= limits::AUDITED_TOTAL_MAX_BYTES + arguments.len() * CUT.len_utf8()
            && arguments.iter().all(|argument| {
                argument.name.len() <= limits::ARGUMENT_NAME_MAX_BYTES
                    && argument.text.len() <= max_bytes(version) + CUT.len_utf8()
            })
    }

    /// Sets the event fields `arguments`, `encoded_arguments` and `truncated_arguments`. Empty ones
    /// are omitted.
    pub(super) fn add_to(arguments: &[Self], data: &mut Fields) {
        if arguments.is_empty() {
            return;
        }

        let values = arguments.iter().map(|argument| (argument.name.clone(), argument.value()));
        data.set_json("arguments", &values.collect::<Data>().canonical());

        for (field, form) in [
            ("encoded_arguments", ArgumentForm::Encoded),
            ("truncated_arguments", ArgumentForm::Truncated),
        ] {
            let names: Vec<_> = arguments
                .iter()
                .filter(|argument| argument.form == form)
                .map(|argument| argument.name.as_str())
                .collect();
            data.set_some(field, (!names.is_empty()).then_some(names));
        }
    }

    fn value(&self) -> Value {
        if self.form == ArgumentForm::Literal
            && let Some(literal) = parse_literal(&self.text)
        {
            return literal;
        }
        self.text.as_str().into()
    }
}

fn max_bytes(version: Version) -> usize {
    if Gate::LongAuditedArguments.is_open(version) {
        limits::AUDITED_ARGUMENT_V2_MAX_BYTES
    } else {
        limits::AUDITED_ARGUMENT_MAX_BYTES
    }
}

/// Returns `json` without the secret parts of its URLs, or `None` if it has no such parts.
fn without_url_secrets(json: &str) -> Option<Value> {
    if !json.contains("://") {
        return None;
    }

    let mut value = serde_json::from_str(json).ok()?;
    cut_urls(&mut value).then_some(value)
}

/// Cuts every string in `value` that is a URL, and returns whether that changed one.
fn cut_urls(value: &mut Value) -> bool {
    match value {
        Value::String(text) => {
            let is_url = characters::trim(text).split_once("://").is_some_and(|(scheme, _)| {
                scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.:".contains(c))
            });
            if !is_url {
                return false;
            }

            let kept = without_secrets(text);
            let is_cut = kept != *text;
            if is_cut {
                *text = format!("{kept}{CUT}");
            }
            is_cut
        }
        Value::Array(items) => items.iter_mut().fold(false, |any, item| any | cut_urls(item)),
        Value::Object(members) => {
            members.values_mut().fold(false, |any, item| any | cut_urls(item))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn parse_literal(json: &str) -> Option<Value> {
    match json {
        "null" => Some(Value::Null),
        "true" => Some(Value::Bool(true)),
        "false" => Some(Value::Bool(false)),
        _ => {
            let integer: i64 = json.parse().ok()?;
            (integer.unsigned_abs() <= limits::JSON_INTEGER_MAX).then(|| integer.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn data_of(arguments: &[AuditedArgument]) -> Value {
        let mut data = Fields::new();
        AuditedArgument::add_to(arguments, &mut data);
        serde_json::from_slice(&data.into_json()).expect("JSON")
    }

    #[test]
    fn only_listed_arguments_are_recorded_and_never_in_full_if_long() {
        let long = "€".repeat(683);
        let arguments = json!({"n": -5, "s": "5", "f": 1.5, "l": [1], "long": long, "iban": "x"});
        let names = ["n", "s", "f", "l", "long", "absent"];
        let data = data_of(&AuditedArgument::pick(&arguments.to_string(), &names, Version(2)));
        let expected = json!({
            "arguments": {"n": -5, "s": "5", "f": "1.5", "l": "[1]", "long": "€".repeat(682) + "…"},
            "encoded_arguments": ["f", "l"],
            "truncated_arguments": ["long"],
        });
        assert_eq!(data, expected);
        assert_eq!(data_of(&[]), json!({}));
    }

    #[test]
    fn long_values_share_what_the_short_ones_leave() {
        for (version, lengths, expected) in [
            (Version::FIRST, vec![128, 129], vec![128, 128]),
            (Version(2), vec![2_048, 2_048], vec![2_048, 2_048]),
            (Version(2), vec![9_000, 96, 9_000], vec![2_000, 96, 2_000]),
            (Version(2), vec![9_000; 8], vec![512; 8]),
        ] {
            let names = &["a", "b", "c", "d", "e", "f", "g", "h"][..lengths.len()];
            let values = lengths.iter().map(|length| "x".repeat(*length));
            let arguments: BTreeMap<_, _> = names.iter().zip(values).collect();

            let picked = AuditedArgument::pick(&json!(arguments).to_string(), names, version);
            let kept: Vec<_> = picked.iter().map(|kept| kept.text.matches('x').count()).collect();
            assert_eq!(kept, expected);
            assert!(AuditedArgument::are_bounded(&picked, version));
            assert_eq!(AuditedArgument::are_bounded(&picked, Version::FIRST), kept[0] == 128);
        }
    }

    #[test]
    fn a_url_is_recorded_without_its_secrets_and_says_so() {
        use ArgumentForm::{Encoded, Text, Truncated};
        for (value, form, text) in [
            (json!("https://a.example/b"), Text, "https://a.example/b"),
            (json!("https://a.example/b?key=s e#t"), Truncated, "https://a.example/b…"),
            (json!(" jdbc:mysql://me:s@db/crm"), Truncated, " jdbc:mysql://db/crm…"),
            (json!(["x", {"u": "s3://k@b/o"}]), Truncated, r#"["x",{"u":"s3://b/o…"}]"#),
            (json!(["https://a.example/@b"]), Encoded, r#"["https://a.example/@b"]"#),
            (json!("select 'a://b' where c = ?"), Text, "select 'a://b' where c = ?"),
            (json!("notes/a#1?.md"), Text, "notes/a#1?.md"),
        ] {
            let recorded = AuditedArgument::new("a", &value.to_string());
            assert_eq!((recorded.form, recorded.text.as_str()), (form, text));
        }
    }

    #[test]
    fn a_path_picks_a_nested_argument_and_never_a_name_with_a_dot() {
        let arguments = r#"{"Body":{"amount":5,"iban":"x"},"body.amount":1,"to":3}"#;
        let picked = AuditedArgument::pick(arguments, &["body.amount", "to.name"], Version(2));
        assert_eq!(picked, [AuditedArgument::new("Body.amount", "5")]);
    }

    #[test]
    fn an_argument_in_another_case_is_recorded_as_it_was_spelled() {
        let picked = AuditedArgument::pick(r#"{"CENTſ":5}"#, &["cents", "Cents"], Version(2));
        assert_eq!(picked, [AuditedArgument::new("CENTſ", "5")]);
    }

    #[test]
    fn a_whole_number_is_an_integer_and_a_large_one_keeps_its_digits() {
        for (json, recorded) in [
            ("5.0", json!(5)),
            ("1e2", json!(100)),
            ("-0", json!(0)),
            ("18446744073709551617", json!("18446744073709551617")),
        ] {
            assert_eq!(AuditedArgument::new("n", json).value(), recorded, "{json}");
        }
    }
}
