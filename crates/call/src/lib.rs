//! Tool calls: a tool name and a JSON object of arguments.

pub mod arguments;
pub mod visible;

use std::sync::Arc;

use authrai_codec::Sha256;
use serde_json::Value;

pub use crate::arguments::{ARGUMENTS_DEPTH_MAX, CallError, folded, folds_to, shown_name};
use crate::{
    arguments::{Arguments, ORDER_ID_PREFIX},
    visible::Visible,
};

/// Maximum length of a tool name.
pub const TOOL_MAX_BYTES: usize = 128;
/// Maximum length of a `call_id`.
pub const CALL_ID_MAX_BYTES: usize = 200;

/// A validated tool call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ToolCall {
    pub tool: String,
    /// Distinguishes calls that are otherwise identical, so that each needs its own approval.
    pub call_id: Option<String>,
    /// A compact JSON object, with the caller's member order and number literals.
    pub arguments: Arc<str>,
    /// The arguments as conditions read them.
    pub visible: Arc<Visible>,
    /// SHA-256 of the RFC 8785 form of `[tool, call_id, arguments]`, in which numbers beyond 2^53
    /// stay as written.
    pub digest: [u8; 32],
}

/// Checks that `name` matches `[A-Za-z0-9_./-]{1,128}`.
///
/// # Errors
///
/// A description of the valid format, worded to follow a field name ("must be …").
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

impl ToolCall {
    /// Validates and digests a call. `arguments` is JSON that has passed
    /// [`authrai_json::parse`].
    ///
    /// # Errors
    ///
    /// Describes the first invalid value. Its path starts with `tool`, `call_id` or `arguments`.
    pub fn new(tool: String, arguments: &str, call_id: Option<String>) -> Result<Self, CallError> {
        Self::with_value(tool, arguments, serde_json::from_str(arguments).ok(), call_id)
    }

    /// Like [`Self::new`], given the result of parsing `arguments`.
    pub fn with_value(
        tool: String,
        arguments: &str,
        value: Option<Value>,
        call_id: Option<String>,
    ) -> Result<Self, CallError> {
        check_tool_name(&tool).map_err(|rule| CallError::new("tool", rule))?;
        let arguments = Arguments::parse(arguments)?;
        if let Some(id) = &call_id {
            check_call_id(id, &arguments).map_err(|rule| CallError::new("call_id", rule))?;
        }

        let json: Arc<str> = arguments.to_string().into();
        let visible = Arc::new(Visible::of(&json, value, arguments.values()));
        let canonical = serde_json::to_vec(&(&tool, &call_id, arguments.into_canonical()));
        let digest = Sha256::digest(canonical.expect("parsed JSON can be written"));
        Ok(Self { tool, call_id, arguments: json, visible, digest })
    }
}

fn check_call_id(id: &str, arguments: &Arguments<'_>) -> Result<(), String> {
    if !(1..=CALL_ID_MAX_BYTES).contains(&id.len()) || id.contains(char::is_control) {
        return Err(format!("must be 1 to {CALL_ID_MAX_BYTES} bytes without control characters"));
    }

    // An order id must match the arguments. Otherwise an agent could show the reviewer one member
    // order, and then use the approval at the gateway with a different order.
    if id.starts_with(ORDER_ID_PREFIX) && arguments.order_id().as_deref() != Some(id) {
        return Err(format!(
            "starts with {ORDER_ID_PREFIX} but belongs to other arguments; send them in \
             their original order and with their original numbers, or use another ID"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(arguments: &str) -> Result<ToolCall, CallError> {
        ToolCall::new("refund".into(), arguments, None)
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
                assert_eq!(one.digest, digest, "{canonical}");
            }
        }
    }

    #[test]
    fn the_digest_covers_the_escaped_call_id() {
        let call = ToolCall::new("a/b".into(), "{}", Some("\"é".into())).unwrap();
        assert_eq!(call.digest, Sha256::digest(r#"["a/b","\"é",{}]"#));
    }

    #[test]
    fn integers_that_round_to_the_same_double_have_different_digests() {
        for start in ["900719925474099", "123456789012345678901234567"] {
            let [one, other] =
                [2, 3].map(|end| call(&format!(r#"{{"id":{start}{end}}}"#)).unwrap());
            assert_ne!(one.digest, other.digest);
        }
    }

    #[test]
    fn an_order_id_fits_only_its_own_order() {
        let shown = r#"{"sort":{"b":1.0,"a":1}}"#;
        let id = Arguments::parse(shown).unwrap().order_id();
        assert_eq!(&*ToolCall::new("find".into(), shown, id.clone()).unwrap().arguments, shown);

        let error = ToolCall::new("find".into(), r#"{"sort":{"a":1,"b":1.0}}"#, id).unwrap_err();
        assert_eq!(error.field, "call_id");
    }

    /// Approvals store digests. JavaScript's `JSON.stringify` wrote the text that this one hashes.
    #[test]
    fn the_escapes_in_a_digest_never_change() {
        let arguments = r#"{"s":"\u0000\b\t\n\u000B\f\r\u001F\"\\\/\u007f\u2028","\n":1.50}"#;
        let canonical = concat!(
            r#"["refund",null,{"\n":1.5,"s":"\u0000\b\t\n\u000b\f\r\u001f\"\\/"#,
            "\u{7f}\u{2028}\"}]",
        );
        assert_eq!(call(arguments).unwrap().digest, Sha256::digest(canonical));
    }
}
