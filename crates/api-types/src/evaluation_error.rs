//! The DTO for a rule that could not be evaluated.

use serde::Serialize;
use utoipa::ToSchema;

use crate::schema;

/// Why a rule could not be evaluated, and therefore matched. It contains no value from the request.
#[derive(Debug, Serialize, ToSchema)]
pub struct EvaluationError {
    /// The ID of the rule's policy.
    pub policy_id: schema::PolicyId,
    /// The zero-based index of the rule in that policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// The class of the error. `not_recorded` is reserved for replays.
    pub kind: schema::EvaluationErrorKind,
    /// The argument as the rule spells it, or null if the cause is not an argument.
    #[schema(required, examples("files[].path"))]
    pub argument: Option<String>,
    /// What could not be evaluated, and why.
    #[schema(examples("call.arguments.branch is missing"))]
    pub detail: String,
}

impl From<&authrai_core::policy::EvaluationError> for EvaluationError {
    fn from(error: &authrai_core::policy::EvaluationError) -> Self {
        Self {
            policy_id: schema::PolicyId(error.rule.policy.to_string()),
            rule: error.rule.rule,
            kind: schema::EvaluationErrorKind(error.kind.as_str()),
            argument: error.argument.clone(),
            detail: error.detail.clone(),
        }
    }
}
