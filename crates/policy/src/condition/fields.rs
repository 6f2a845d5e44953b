//! The variables available to conditions, and their fields' shapes.

use authrai_call::TOOL_MAX_BYTES;
use authrai_core::{Role, limits};
use cel::common::ast::Expr;

use super::shape::Shape;

/// Where an expression is used, which determines its variables and its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The condition of a token rule.
    Token,
    /// The condition of a call rule.
    Call,
    /// The cost of a call.
    Cost,
}

impl Stage {
    /// Rejects a field that is not available at this stage.
    pub(super) fn check_field(self, record: &str, field: &str) -> Result<(), String> {
        match (self, record, field) {
            (Self::Token, "call", _) => {
                Err("`call` is only available to call rules; add `tools` to this rule".to_owned())
            }
            (Self::Call | Self::Cost, "request", "target_service") => Err(
                "`request.target_service` is only available to token rules; select the resource \
                 with this rule's `resources`"
                    .to_owned(),
            ),
            (Self::Call | Self::Cost, "request", "scope") => Err(
                "`request.scope` is only available to token rules; select tools with this rule's \
                 `tools` and `except_scopes`"
                    .to_owned(),
            ),
            (Self::Call | Self::Cost, "request", _) => Err(format!(
                "`request.{field}` is only available to token rules; a rule with `tools` sees \
                 only request.delegation"
            )),
            _ => Ok(()),
        }
    }
}

/// A field of a variable, and its shape.
pub type Field = (&'static str, fn() -> Shape);

const AGENT_FIELDS: &[Field] = &[
    ("id", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
    ("name", || Shape::text_of_chars(limits::NAME_MAX_CHARS)),
    ("owner", || Shape::text_of_chars(limits::NAME_MAX_CHARS)),
    ("description", || Shape::text_of_chars(limits::DESCRIPTION_MAX_CHARS)),
    ("model_provider", || Shape::text_of_chars(limits::DESCRIPTION_MAX_CHARS)),
    ("model_name", || Shape::text_of_chars(limits::DESCRIPTION_MAX_CHARS)),
    ("framework", || Shape::text_of_chars(limits::DESCRIPTION_MAX_CHARS)),
    ("metadata", Shape::metadata),
];

const REQUEST_FIELDS: &[Field] = &[
    ("scope", Shape::scopes),
    ("ttl", || Shape::Int),
    ("target_service", || Shape::text_of_chars(limits::TARGET_SERVICE_MAX_CHARS)),
    ("intent", || Shape::text_of_chars(limits::INTENT_MAX_CHARS)),
    ("signed", || Shape::Bool),
    ("grant_type", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
    ("client_auth", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
    ("trusted_issuer", || Shape::text_of_chars(limits::ISSUER_MAX_CHARS)),
];

const CALL_FIELDS: &[Field] = &[
    ("tool", || Shape::Text(TOOL_MAX_BYTES as u64)),
    ("arguments", || Shape::json(limits::NOMINAL_ARGUMENTS_BYTES)),
];

const PERSON_FIELDS: &[Field] = &[
    ("id", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
    ("roles", || Shape::texts(Role::ALL.len(), limits::NAME_MAX_CHARS as u64)),
    ("groups", || {
        Shape::texts(
            limits::GROUPS_PER_PERSON_MAX,
            Shape::text_of_chars(limits::GROUP_MAX_CHARS).bytes(),
        )
    }),
];

/// The `request` field that has subfields.
pub const DELEGATION: &str = "delegation";

pub const DELEGATION_FIELDS: &[Field] = &[
    ("depth", || Shape::Int),
    ("subject", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
    ("parent_agent", || Shape::Text(limits::NAME_MAX_CHARS as u64)),
];

/// The variables that have fields.
pub const RECORDS: [(&str, &[Field]); 4] = [
    ("agent", AGENT_FIELDS),
    ("person", PERSON_FIELDS),
    ("request", REQUEST_FIELDS),
    ("call", CALL_FIELDS),
];

/// Returns the fields of `agent`, `person`, `request` or `call`; `None` for any other name.
pub fn fields_of(name: &str) -> Option<&'static [Field]> {
    RECORDS.iter().find(|(record, _)| *record == name).map(|(_, fields)| *fields)
}

/// Returns the name and fields of an expression that is a record rather than a value.
pub fn record(part: &Expr) -> Option<(String, &'static [Field])> {
    match part {
        Expr::Ident(name) => Some((name.clone(), fields_of(name)?)),
        Expr::Select(select) if select.field == DELEGATION && !select.test => {
            let is_request = matches!(&select.operand.expr, Expr::Ident(name) if name == "request");
            is_request.then(|| (format!("request.{DELEGATION}"), DELEGATION_FIELDS))
        }
        _ => None,
    }
}

/// Lists `record`'s field names for an error message.
pub fn names(record: &str, fields: &[Field]) -> String {
    let mut names: Vec<_> = fields.iter().map(|(name, _)| *name).collect();
    if record == "request" {
        names.push(DELEGATION);
    }
    names.join(", ")
}
