//! Why a rule could not be evaluated.
//!
//! If a restricting rule cannot be evaluated, it counts as a match. The rule's `message` would be
//! misleading in that case, so callers, reviewers and events get the evaluation error instead.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::RuleRef;
use crate::{codec::stored_tags, limits};

stored_tags! {
    /// The class of an evaluation error.
    pub enum EvaluationErrorKind {
        /// A name or list item that the rule reads is absent.
        1 => Missing = "missing",
        /// The value is `null`.
        2 => Null = "null",
        /// The value has a type that the operation does not accept.
        3 => WrongType = "wrong_type",
        /// The name that the rule reads is present, but spelled differently.
        4 => Spelling = "spelling",
        /// The operation has no result for this value, as in a division by zero or a negative cost.
        5 => InvalidValue = "invalid_value",
        /// The expression or the call has run out of steps.
        6 => Limit = "limit",
        /// A requested wildcard may or may not include what the rule tests for.
        7 => Wildcard = "wildcard",
        /// The person's groups are not known.
        8 => UnknownGroups = "unknown_groups",
        /// The audit log did not record the argument. This only occurs during a replay.
        9 => NotRecorded = "not_recorded",
        /// This version of the node cannot run the expression.
        10 => Internal = "internal",
    }
}

/// Why a rule's condition, cost or `groups` could not be evaluated.
///
/// The strings are built from the rule's own text and from type names, never from a value or name
/// that the caller sent. They are therefore safe to log, and a caller cannot vary them to split
/// repeated denials into many separate series.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvaluationError {
    pub rule: RuleRef,
    pub kind: EvaluationErrorKind,
    /// The argument as the rule spells it, such as `files[].path`. `None` if no single argument is
    /// the cause.
    pub argument: Option<String>,
    /// A clause that names the value and the cause, such as `call.arguments.branch is missing`.
    pub detail: String,
}

impl EvaluationError {
    /// Whether the strings are within [`limits::EVALUATION_ERROR_MAX_BYTES`].
    pub(crate) fn is_bounded(&self) -> bool {
        let mut texts = self.argument.iter().chain([&self.detail]);
        texts.all(|text| text.len() <= limits::EVALUATION_ERROR_MAX_BYTES)
    }

    /// Returns the field `evaluation_error` of an event.
    pub(crate) fn event_field(&self) -> Value {
        json!({
            "policy_id": self.rule.policy.to_string(),
            "rule": self.rule.rule,
            "kind": self.kind.as_str(),
            "argument": self.argument,
            "detail": self.detail,
        })
    }
}
