//! Parses a write request into a list of changes: a PATCH's operations (RFC 7644, section 3.5.2),
//! or one change per attribute of a full user.
//!
//! Entra sends `"op":"Replace"` and `"value":"False"`. Okta omits `path` and sends an object as the
//! value. An unparsable change stays in the list as an error, so that it cannot mask a deactivation
//! in the same request.

use serde_json::Value;

use super::{
    error::ScimError,
    path::Path,
    schema::{ACTIVE, EXTERNAL_ID, member, unqualified},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// Like `Replace`, except that a list keeps its existing items.
    Add,
    /// Overwrites the attribute, or removes it if the value is null.
    Replace,
}

/// A change to one attribute.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub operation: Operation,
    pub path: Path,
    pub value: Value,
}

type ParsedChange = Result<Change, ScimError>;

/// All changes that a request makes to a user, in order.
#[derive(Debug, Clone)]
pub struct Changes {
    /// Whether the request replaces the whole user. If so, any attribute that it omits is cleared.
    pub(super) is_whole: bool,
    pub(super) list: Vec<ParsedChange>,
}

impl Changes {
    /// Parses a POST or PUT body.
    pub fn of_user(body: &Value) -> Self {
        let list = match body {
            Value::Object(_) => at_path(Operation::Replace, "", body),
            _ => vec![Err(malformed("The body must be an object with the attributes of a user."))],
        };
        Self { is_whole: true, list }
    }

    /// Parses a PATCH body.
    pub fn of_patch(body: &Value) -> Self {
        let list = match member(body, "Operations") {
            Some(Value::Array(operations)) => operations.iter().flat_map(of_operation).collect(),
            Some(operation) => of_operation(operation),
            // SCIM 1.1 sends the changed attributes directly.
            None => match at_path(Operation::Replace, "", body) {
                changes if body.is_object() && !changes.is_empty() => changes,
                _ => vec![Err(malformed("The body must have a list named Operations."))],
            },
        };
        Self { is_whole: false, list }
    }

    /// Returns whether any change sets `active` to false, even if other changes are invalid.
    pub fn deactivates(&self) -> bool {
        self.list.iter().any(deactivates)
    }

    /// Returns the `externalId` that the request sets, even if other changes are invalid.
    pub fn external_id(&self) -> Option<String> {
        let change =
            self.list.iter().flatten().rfind(|change| change.path.attribute.name == EXTERNAL_ID)?;
        text(&change.value).filter(|id| !id.is_empty())
    }
}

fn deactivates(change: &ParsedChange) -> bool {
    let Ok(change) = change else { return false };
    change.path.attribute.name == ACTIVE && flag(&change.value) == Some(false)
}

fn of_operation(operation: &Value) -> Vec<ParsedChange> {
    let name = member(operation, "op").and_then(Value::as_str).unwrap_or_default();
    let path = match member(operation, "path") {
        None | Some(Value::Null) => "",
        Some(Value::String(path)) => path,
        Some(_) => return vec![Err(ScimError::new("invalidPath", "path must be a string."))],
    };

    let error = match (name.to_ascii_lowercase().as_str(), member(operation, "value")) {
        ("add", Some(value)) => return at_path(Operation::Add, path, value),
        ("replace", Some(value)) => return at_path(Operation::Replace, path, value),
        ("remove", _) if !path.is_empty() => {
            return at_path(Operation::Replace, path, &Value::Null);
        }
        // A missing value clears the attribute, because some serializers omit nulls.
        ("add" | "replace", None)
            if !path.is_empty() && !unqualified(path).eq_ignore_ascii_case(ACTIVE) =>
        {
            return at_path(Operation::Add, path, &Value::Null);
        }
        ("remove", _) => ScimError::new("noTarget", "The remove operation needs a path."),
        ("add" | "replace", None) => ScimError::invalid_value("value", "given for add and replace"),
        _ => malformed("Each operation needs an op: add, replace or remove."),
    };
    vec![Err(error)]
}

/// Returns the changes that set `path` to `value`. An empty path means the whole user, in which
/// case the value's keys are themselves paths.
fn at_path(operation: Operation, path: &str, value: &Value) -> Vec<ParsedChange> {
    if !unqualified(path).is_empty() {
        return match Path::read(path) {
            Ok(Some(path)) => vec![Ok(Change { operation, path, value: value.clone() })],
            Ok(None) => Vec::new(),
            Err(error) => vec![Err(error)],
        };
    }
    let Some(object) = value.as_object() else {
        return vec![Err(ScimError::invalid_value("A value without a path", "an object"))];
    };

    let mut changes: Vec<_> =
        object.iter().flat_map(|(path, value)| at_path(operation, path, value)).collect();
    // An object is unordered and may contain `active` in two spellings. Apply deactivations last so
    // that they win.
    changes.sort_by_key(deactivates);
    changes
}

fn malformed(detail: &'static str) -> ScimError {
    ScimError::new("invalidSyntax", detail)
}

/// Unwraps `[{"value": …}]`, which Entra's older provisioning jobs use for single values.
fn unwrap_single_value(value: &Value) -> &Value {
    match value.as_array().map(Vec::as_slice) {
        Some([only]) => member(only, "value").unwrap_or(only),
        _ => value,
    }
}

/// Parses a string. Some providers send ids as numbers.
pub(super) fn text(value: &Value) -> Option<String> {
    let value = unwrap_single_value(value);
    value.as_str().map(str::to_owned).or_else(|| value.as_number().map(ToString::to_string))
}

/// Parses a boolean, which may also be a string, 0 or 1.
pub(super) fn flag(value: &Value) -> Option<bool> {
    if let Some(flag) = unwrap_single_value(value).as_bool() {
        return Some(flag);
    }

    match text(value)?.trim().to_ascii_lowercase().as_str() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}
