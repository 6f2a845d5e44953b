//! The JSON Schema keywords that bring in other schemas or declare defaults.

use std::{iter, slice};

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

/// Keywords that allow unlisted names, unless they are `false`.
pub(super) const UNLISTED: [&str; 2] = ["additionalProperties", "unevaluatedProperties"];
/// Keywords that describe an array's items.
pub(super) const ITEMS: [&str; 4] = ["items", "prefixItems", "additionalItems", "unevaluatedItems"];
pub(super) const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];
const REFERENCE_MAX_BYTES: usize = 512;

/// Our keyword for [`super::DeclaredDefault::Unknown`].
pub(super) const UNKNOWN_DEFAULT: &str = "x-unknown-default";
/// Our keyword for [`super::Property::has_unlisted_defaults`].
pub(super) const UNLISTED_DEFAULTS: &str = "x-unlisted-defaults";

/// Resolves a reference that is a JSON Pointer into `root`.
pub(super) fn resolve<'a>(root: &'a Value, reference: &str) -> Option<&'a Value> {
    if reference.len() > REFERENCE_MAX_BYTES {
        return None;
    }
    root.pointer(&percent_decode_str(reference.strip_prefix('#')?).decode_utf8_lossy())
}

pub(super) fn has_default(schema: &Value) -> bool {
    !schema["default"].is_null() || schema[UNKNOWN_DEFAULT] == true
}

/// Returns the subschemas that apply only to some values.
pub(super) fn conditionals(schema: &Value) -> impl Iterator<Item = &Value> {
    let dependent = ["dependentSchemas", "dependencies"]
        .into_iter()
        .filter_map(|keyword| schema[keyword].as_object())
        .flat_map(Map::values);
    [&schema["then"], &schema["else"]]
        .into_iter()
        .chain(dependent)
        .filter(|value| value.is_object())
}

/// Reads a keyword that holds one value or a list. Go servers write an empty list as `null`.
pub(super) fn one_or_many(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(values) => values,
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => {
            slice::from_ref(value)
        }
    }
}

/// Estimates the cost of reading one level of `schema` by counting the entries in its lists and
/// maps.
pub(super) fn width(schema: &Value) -> usize {
    let lists = ["type", "required", "allOf", "anyOf", "oneOf"].into_iter().chain(ITEMS);
    let listed: usize = lists.map(|keyword| one_or_many(&schema[keyword]).len()).sum();

    let maps = ["properties", "patternProperties", "dependentSchemas", "dependencies"].into_iter();
    let mapped: usize = maps.filter_map(|keyword| Some(schema[keyword].as_object()?.len())).sum();
    listed + mapped
}

/// Returns `root` and every value within it.
pub(super) fn values_in(root: &Value) -> impl Iterator<Item = &Value> {
    let mut pending = vec![root];
    iter::from_fn(move || {
        let value = pending.pop()?;
        match value {
            Value::Array(items) => pending.extend(items),
            Value::Object(members) => pending.extend(members.values()),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        Some(value)
    })
}
