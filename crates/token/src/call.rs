//! Tool calls: a tool name and a JSON object of arguments.
//!
//! Rules, reviewers and the tool itself must all see the same values. Arguments are therefore
//! I-JSON (RFC 7493) in canonical form (RFC 8785), and anything that two parsers could read
//! differently is rejected.

use std::{collections::BTreeSet, sync::Arc};

use serde_json::{Map, Number, Value, json};
use sha2::{Digest, Sha256};
use unicase::UniCase;

use crate::{json::JSON_INTEGER_MAX, visible::Visible};

/// Maximum length of a tool name.
pub const TOOL_MAX_BYTES: usize = 128;
/// Maximum length of a `call_id`.
pub const CALL_ID_MAX_BYTES: usize = 200;
/// Maximum nesting depth of the arguments, counting the object itself.
pub const ARGUMENTS_DEPTH_MAX: usize = 24;
/// How much of a name an error shows.
const NAME_SHOWN_MAX_CHARS: usize = 40;

/// A validated tool call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ToolCall {
    pub tool: String,
    /// Distinguishes calls that are otherwise identical, so that each needs its own approval.
    pub call_id: Option<String>,
    /// A JSON object in RFC 8785 form.
    pub arguments: Arc<str>,
    /// The arguments as conditions read them.
    pub visible: Arc<Visible>,
    /// SHA-256 of the RFC 8785 form of `[tool, call_id, arguments]`.
    pub digest: [u8; 32],
}

/// Why a call is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {message}")]
pub struct CallError {
    /// The path of the invalid value, such as `arguments.items[2].cents`.
    pub field: String,
    /// Continues a sentence that starts with the field.
    pub message: String,
}

impl CallError {
    fn new(field: &str, message: impl Into<String>) -> Self {
        Self { field: field.to_owned(), message: message.into() }
    }

    fn under(self, parent: &str) -> Self {
        Self { field: format!("{parent}{}", self.field), ..self }
    }
}

/// Checks that `name` matches `[A-Za-z0-9_./-]{1,128}`.
///
/// # Errors
///
/// The rule, as the continuation of a sentence.
pub fn check_tool_name(name: &str) -> Result<(), String> {
    if (1..=TOOL_MAX_BYTES).contains(&name.len()) && name.chars().all(is_tool_char) {
        return Ok(());
    }
    Err(format!("must be 1 to {TOOL_MAX_BYTES} ASCII letters, digits or characters from _ . / -"))
}

/// Whether a tool name may contain this character.
pub fn is_tool_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "_./-".contains(c)
}

/// Whether two names are equal under Unicode case folding. Some decoders, such as Go's, treat them
/// as one.
pub fn folds_to(one: &str, other: &str) -> bool {
    UniCase::new(one) == UniCase::new(other)
}

/// Returns the form that all names share which [`folds_to`] considers equal.
pub fn folded(name: &str) -> String {
    UniCase::new(name).to_folded_case()
}

impl ToolCall {
    /// Validates and digests a call.
    ///
    /// # Errors
    ///
    /// The first invalid value, under `tool`, `call_id` or `arguments`.
    pub fn new(
        tool: String,
        mut arguments: Value,
        call_id: Option<String>,
    ) -> Result<Self, CallError> {
        check_tool_name(&tool).map_err(|rule| CallError::new("tool", rule))?;
        let is_call_id = |id: &String| {
            (1..=CALL_ID_MAX_BYTES).contains(&id.len()) && !id.contains(char::is_control)
        };
        if !call_id.iter().all(is_call_id) {
            let rule = format!("must be 1 to {CALL_ID_MAX_BYTES} bytes without control characters");
            return Err(CallError::new("call_id", rule));
        }
        let json = match normalize_arguments(&mut arguments)? {
            true => serde_json::to_string(&arguments),
            false => serde_json_canonicalizer::to_string(&arguments),
        };
        let json: Arc<str> =
            json.map_err(|why| CallError::new("arguments", why.to_string()))?.into();
        let start = format!("[\"{tool}\",{},", json!(call_id));
        let digest = Sha256::new().chain_update(start).chain_update(&*json).chain_update("]");
        Ok(Self {
            tool,
            call_id,
            visible: Arc::new(Visible::of(arguments, &json)),
            arguments: json,
            digest: digest.finalize().into(),
        })
    }

    /// Reads a call from `authorization_details` (RFC 9396), which must hold exactly one object.
    /// Its `type` is the tool. Its `arguments` member holds the arguments.
    ///
    /// # Errors
    ///
    /// The first invalid value, with a path such as `[0].type`.
    pub fn from_details(details: Value) -> Result<Self, CallError> {
        let items = if let Value::Array(items) = details { items } else { Vec::new() };
        let Ok([Value::Object(mut members)]) = <[Value; 1]>::try_from(items) else {
            return Err(CallError::new("", "must be an array of exactly one object"));
        };
        let Some(Value::String(tool)) = members.remove("type") else {
            return Err(CallError::new("[0].type", "must be a string that names the tool"));
        };
        check_tool_name(&tool).map_err(|rule| CallError::new("[0].type", rule))?;
        let Some(arguments) = members.remove("arguments") else {
            let rule = "is required; put the call's arguments in this object, as in \
                        {\"type\": \"refund\", \"arguments\": {\"cents\": 5}}";
            return Err(CallError::new("[0].arguments", rule));
        };
        let call_id = match members.remove("call_id") {
            None => None,
            Some(Value::String(id)) => Some(id),
            Some(_) => return Err(CallError::new("[0].call_id", "must be a string")),
        };
        if let Some(name) = members.keys().next() {
            let rule = "is not allowed next to arguments; only type and call_id are";
            return Err(CallError::new(&member(name), rule).under("[0]"));
        }
        Self::new(tool, arguments, call_id).map_err(|error| error.under("[0]."))
    }
}

/// Validates a call's arguments, and rewrites numbers such as `5.0` as integers. Returns whether
/// they have only ASCII names and integers, in which case `serde_json` already writes the canonical
/// form.
///
/// # Errors
///
/// The first invalid value, under `arguments`.
pub fn normalize_arguments(arguments: &mut Value) -> Result<bool, CallError> {
    if !arguments.is_object() {
        return Err(CallError::new("arguments", "must be an object"));
    }
    normalize(arguments, 1).map_err(|error| error.under("arguments"))
}

fn normalize(value: &mut Value, depth: usize) -> Result<bool, CallError> {
    match value {
        Value::Array(_) | Value::Object(_) if depth > ARGUMENTS_DEPTH_MAX => Err(CallError::new(
            "",
            format!("is nested more than {ARGUMENTS_DEPTH_MAX} levels deep"),
        )),
        Value::Array(items) => items.iter_mut().zip(0..).try_fold(true, |all, (item, index)| {
            let one = normalize(item, depth + 1).map_err(|it| it.under(&format!("[{index}]")))?;
            Ok(all && one)
        }),
        Value::Object(members) => {
            check_names(members)?;
            members.iter_mut().try_fold(true, |all, (name, value)| {
                let one = normalize(value, depth + 1).map_err(|it| it.under(&member(name)))?;
                Ok(all && one && name.is_ascii())
            })
        }
        Value::Number(number) => normalize_number(number),
        Value::Null | Value::Bool(_) | Value::String(_) => Ok(true),
    }
}

fn normalize_number(number: &mut Number) -> Result<bool, CallError> {
    let Some(value) = number.as_f64().filter(|it| it.abs() <= JSON_INTEGER_MAX as f64) else {
        let rule = format!(
            "must be between -{JSON_INTEGER_MAX} and {JSON_INTEGER_MAX}; send larger numbers as \
             strings"
        );
        return Err(CallError::new("", rule));
    };
    let is_integer = value.fract() == 0.0;
    if is_integer {
        *number = (value as i64).into();
    }
    Ok(is_integer)
}

fn check_names(members: &Map<String, Value>) -> Result<(), CallError> {
    // Fold each name once. Comparing `UniCase`s would fold a common prefix again every time.
    let mut seen = BTreeSet::new();
    match members.keys().find(|name| !seen.insert(folded(name))) {
        Some(name) => Err(CallError::new(&member(name), "differs from another name only by case")),
        None => Ok(()),
    }
}

/// Returns a path segment that is short and safe to display.
fn member(name: &str) -> String {
    format!(".{}", shown_name(name))
}

/// Escapes and truncates an argument's name for an error message.
pub fn shown_name(name: &str) -> String {
    let shown = name.chars().take(NAME_SHOWN_MAX_CHARS).flat_map(char::escape_default);
    let ellipsis = name.chars().nth(NAME_SHOWN_MAX_CHARS).map(|_| '…');
    shown.chain(ellipsis).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(arguments: &str) -> Result<ToolCall, CallError> {
        ToolCall::new("refund".into(), serde_json::from_str(arguments).expect("JSON"), None)
    }

    #[test]
    fn every_spelling_of_a_call_has_one_digest() {
        for (spellings, canonical) in [
            ([r#"{"b":5.0,"a":-0.0}"#, r#"{ "a": 0, "b": 0.5e1 }"#], r#"{"a":0,"b":5}"#),
            ([r#"{"a":1e-07}"#, r#"{"\u0061":0.0000001}"#], r#"{"a":1e-7}"#),
            ([r#"{"ﬁ":1,"😀":2}"#, r#"{"😀":2,"ﬁ":1}"#], r#"{"😀":2,"ﬁ":1}"#),
        ] {
            let digest = Sha256::digest(format!(r#"["refund",null,{canonical}]"#));
            for one in spellings.map(|it| call(it).expect("valid")) {
                assert_eq!((&*one.arguments, one.digest), (canonical, digest.into()));
            }
        }
    }

    #[test]
    fn arguments_that_parsers_read_differently_are_rejected() {
        let deep = format!(r#"{{"a":{}{}}}"#, "[".repeat(24), "]".repeat(24));
        for (arguments, error) in [
            (r#"{"a":[{"n":9007199254740992}]}"#, "arguments.a[0].n must be between"),
            (r#"{"n":-1e300}"#, "arguments.n must be between"),
            (r#"{"to":1,"To":2}"#, "arguments.to differs from another name only by case"),
            (r#"{"a":{"kind":1,"\u212aind":2}}"#, r"arguments.a.\u{212a}ind differs"),
            (r#"{"cents":1,"cent\u017f":2}"#, r"arguments.cent\u{17f} differs"),
            ("[]", "arguments must be an object"),
            (&deep, "[0][0] is nested more than 24 levels deep"),
        ] {
            let got = call(arguments).expect_err(arguments).to_string();
            assert!(got.contains(error), "{arguments}: {got}");
        }
        assert!(call(r#"{"n":9007199254740991}"#).is_ok());
    }

    #[test]
    fn details_hold_exactly_one_call() {
        let expected = call(r#"{"cents":5}"#).map(|it| it.digest);
        let details = json!([{"type": "refund", "arguments": {"cents": 5}}]);
        assert_eq!(ToolCall::from_details(details).map(|call| call.digest), expected);
        let with_id = json!([{"type": "refund", "arguments": {"cents": 5}, "call_id": "1"}]);
        assert_ne!(ToolCall::from_details(with_id).map(|it| it.digest), expected);
        for (details, field) in [
            (json!([]), ""),
            (json!([{"type": "a"}, {"type": "b"}]), ""),
            (json!([{"type": "a b"}]), "[0].type"),
            (json!([{"type": "a", "arguments": {}, "cents": 5}]), "[0].cents"),
            (json!([{"type": "a", "arguments": 5}]), "[0].arguments"),
            (json!([{"type": "a", "arguments": {"n": 1e99}}]), "[0].arguments.n"),
            (json!([{"type": "a", "cents": 5}]), "[0].arguments"),
            (json!([{"type": "a", "Arguments": {}}]), "[0].arguments"),
        ] {
            assert_eq!(ToolCall::from_details(details).map_err(|it| it.field), Err(field.into()));
        }
    }
}
