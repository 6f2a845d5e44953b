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
                    for part in parts.values_mut() {
                        visit(
                            part,
                            matches!(keyword.as_str(), "properties" | "patternProperties"),
                            edit,
                        );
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
/// for the value itself.
pub fn retain_declared_types(place: &Place<'_>, value: &mut Value) -> bool {
    let types = place.types();
    let is_integer = value.as_f64().is_some_and(|number| number.fract() == 0.0);
    let is_declared = types.contains(type_of(value)) || (is_integer && types.contains("integer"));
    if !is_declared && !types.is_empty() {
        // A signature does not keep a union's types, so `size` could not tell a string from a list
        // that wraps it. Such a value must still match the schema.
        let is_union = types.iter().filter(|name| **name != "null").count() > 1;
        return is_union && (value.is_array() || value.is_object());
    }

    if let Value::Object(members) = value {
        members.retain(|name, member| retain_declared_types(&place.member(name), member));
    } else if let Value::Array(items) = value {
        let inner = place.item();
        items.retain_mut(|item| retain_declared_types(&inner, item));
    }
    true
}
