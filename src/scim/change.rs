//! The body of a write as a list of changes: those of a PATCH (RFC 7644, section 3.5.2), or one for each
//! attribute of a whole user.
//!
//! Entra writes `"op":"Replace"` and `"value":"False"`. Okta sends no `path`, but an object as the value. A
//! change that cannot be read stays in the list, so that it cannot hide a deactivation beside it.

use serde_json::Value;

use super::{
    error::ScimError,
    path::{Path, unqualified},
    schema::ACTIVE,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// Differs from a replacement only for a list, which keeps its objects.
    Add,
    /// With null as the value, removes the attribute.
    Replace,
}

/// A change of one attribute.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub operation: Operation,
    pub path: Path,
    pub value: Value,
}

type Read = Result<Change, ScimError>;

/// All changes that a request makes to a user, in their order.
#[derive(Debug, Clone)]
pub struct Changes {
    /// Whether the user loses the attributes that no change names.
    pub(super) is_whole: bool,
    pub(super) list: Vec<Read>,
}

impl Changes {
    /// Reads the body of a POST or a PUT.
    pub fn of_user(body: &Value) -> Self {
        let list = match body {
            Value::Object(_) => at_path(Operation::Replace, "", body),
            _ => vec![Err(malformed("The body must be an object with the attributes of a user."))],
        };
        Self { is_whole: true, list }
    }

    /// Reads the body of a PATCH.
    pub fn of_patch(body: &Value) -> Self {
        let list = match member(body, "Operations").and_then(Value::as_array) {
            Some(operations) if !operations.is_empty() => {
                operations.iter().flat_map(of_operation).collect()
            }
            _ => vec![Err(malformed("The body must have Operations, a list of at least one."))],
        };
        Self { is_whole: false, list }
    }

    /// Returns whether any change sets `active` to false, whatever is wrong with the others.
    pub fn deactivates(&self) -> bool {
        self.list.iter().any(deactivates)
    }
}

fn deactivates(change: &Read) -> bool {
    change
        .as_ref()
        .is_ok_and(|it| it.path.attribute.name == ACTIVE && flag(&it.value) == Some(false))
}

fn of_operation(operation: &Value) -> Vec<Read> {
    let name = member(operation, "op").and_then(Value::as_str).unwrap_or_default();
    let path = match member(operation, "path") {
        None | Some(Value::Null) => "",
        Some(Value::String(path)) => path,
        Some(_) => return vec![Err(ScimError::new("invalidPath", "path must be a text."))],
    };
    let error = match (name.to_ascii_lowercase().as_str(), member(operation, "value")) {
        ("add", Some(value)) => return at_path(Operation::Add, path, value),
        ("replace", Some(value)) => return at_path(Operation::Replace, path, value),
        ("remove", _) if !path.is_empty() => {
            return at_path(Operation::Replace, path, &Value::Null);
        }
        ("remove", _) => ScimError::new("noTarget", "The operation remove needs a path."),
        ("add" | "replace", None) => ScimError::invalid_value("value", "given for add and replace"),
        _ => malformed("Each operation needs an op: add, replace or remove."),
    };
    vec![Err(error)]
}

/// Returns the changes that set `path` to `value`. An empty path stands for the user, and the names in the
/// value are then paths themselves.
fn at_path(operation: Operation, path: &str, value: &Value) -> Vec<Read> {
    if !unqualified(path).is_empty() {
        let change = |path| Change { operation, path, value: value.clone() };
        return Path::read(path).map(|path| path.map(change)).transpose().into_iter().collect();
    }
    let Some(object) = value.as_object() else {
        return vec![Err(ScimError::invalid_value("A value without a path", "an object"))];
    };
    let mut changes: Vec<_> =
        object.iter().flat_map(|(path, value)| at_path(operation, path, value)).collect();
    // An object has no order, and can have `active` in two spellings.
    changes.sort_by_key(deactivates);
    changes
}

fn malformed(detail: &'static str) -> ScimError {
    ScimError::new("invalidSyntax", detail)
}

/// Returns the member of an object with this name, in any case.
pub(super) fn member<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let mut members = object.as_object()?.iter();
    members.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// Reads a boolean, also if it is written as a text.
pub(super) fn flag(value: &Value) -> Option<bool> {
    value.as_bool().or_else(|| value.as_str()?.to_ascii_lowercase().parse().ok())
}
