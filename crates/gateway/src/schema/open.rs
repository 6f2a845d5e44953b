//! Reads a schema from an OpenAPI document, which is less exact than the API that it describes.
//!
//! Vendors accept unlisted names, omitted `required` members and other types, and their own clients
//! send them. That evades no rule, because a node fails a rule that reads such a value.

use serde_json::{Map, Value};

use super::{
    Place,
    place::{ITEMS, MORE, type_of},
};

/// Allows unlisted names wherever `schema` does not mention them.
///
/// Only each value's outermost schema is changed. Opening the alternatives of a union would make
/// their members untyped in the signature.
pub fn allow_unlisted(schema: &mut Value) {
    visit(schema, true, &|keywords, is_outermost| {
        if is_outermost && !MORE.iter().any(|keyword| keywords.contains_key(*keyword)) {
            keywords.insert("additionalProperties".to_owned(), Value::Bool(true));
        }
    });
}

/// Makes every member optional.
pub fn remove_required(schema: &mut Value) {
    visit(schema, true, &|keywords, _| {
        keywords.remove("required");
        keywords.remove("dependentRequired");
    });
}

/// Edits each subschema, except for the tests under `if` and `not`.
fn visit(schema: &mut Value, is_outermost: bool, edit: &dyn Fn(&mut Map<String, Value>, bool)) {
    if let Value::Array(schemas) = schema {
        for schema in schemas {
            visit(schema, is_outermost, edit);
        }
    } else if let Value::Object(keywords) = schema {
        edit(keywords, is_outermost);
        for (keyword, value) in keywords {
            match (keyword.as_str(), value) {
                ("allOf" | "anyOf" | "oneOf" | "then" | "else", part) => visit(part, false, edit),
                (
                    "properties" | "patternProperties" | "dependentSchemas" | "$defs",
                    Value::Object(parts),
                ) => {
                    let is_member = matches!(keyword.as_str(), "properties" | "patternProperties");
                    for part in parts.values_mut() {
                        visit(part, is_member, edit);
                    }
                }
                (name, part) if ITEMS.contains(&name) || MORE.contains(&name) => {
                    visit(part, true, edit);
                }
                _ => {}
            }
        }
    }
}

/// Removes the parts of `value` whose type is left to the upstream. Returns `false` if that goes
/// for the value itself. An error starts with a JSON Pointer.
///
/// A signature has no types for a union of types, a map's values, or anything within those. There,
/// `size` could not tell a string from a list that wraps it, so a list or object must match the
/// schema.
pub fn retain_declared_types(
    place: &Place<'_>,
    value: &mut Value,
    is_untyped: bool,
) -> Result<bool, String> {
    let types = place.types();
    if types.is_empty() {
        return Ok(true);
    }

    let is_untyped = is_untyped || types.iter().filter(|name| **name != "null").count() > 1;
    let is_container = value.is_array() || value.is_object();
    let is_integer = value.as_f64().is_some_and(|number| number.fract() == 0.0);
    let is_declared = types.contains(type_of(value)) || (is_integer && types.contains("integer"));
    let must_match = is_declared || (is_untyped && is_container);
    if !must_match {
        return Ok(false);
    }

    // Without `required`, the validator lets an alternative that omits a member vouch for it.
    if (is_container || value.is_string()) && !place.admits(value) {
        return Err(": the value does not match its `type` or `enum`".to_owned());
    }

    if let Value::Object(members) = value {
        for (name, mut member) in std::mem::take(members) {
            let is_untyped = is_untyped || !place.lists(&name);
            let is_kept = retain_declared_types(&place.member(&name), &mut member, is_untyped);
            if is_kept.map_err(|why| format!("/{name}{why}"))? {
                members.insert(name, member);
            }
        }
    } else if let Value::Array(items) = value
        && !items.is_empty()
    {
        let inner = place.item();
        for (index, mut item) in std::mem::take(items).into_iter().enumerate() {
            let is_kept = retain_declared_types(&inner, &mut item, is_untyped);
            if is_kept.map_err(|why| format!("/{index}{why}"))? {
                items.push(item);
            }
        }
        // An emptied list would fail `minItems`.
        return Ok(!items.is_empty());
    }
    Ok(true)
}
