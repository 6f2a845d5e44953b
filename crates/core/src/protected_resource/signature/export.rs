//! Writes a signature as JSON Schema.

use serde_json::{Map, Value};

use super::{
    ObjectType, Property, Type,
    keywords::{UNKNOWN_DEFAULT, UNLISTED_DEFAULTS},
};

/// Returns the shortest schema that reduces to `property`.
pub(super) fn schema(property: Property<'_>) -> Value {
    let mut keywords = Map::new();
    let ty = property.ty();
    if !matches!(ty, Type::Dyn) {
        keywords.insert("type".into(), ty.to_string().into());
    }
    if let Some(default) = property.default() {
        match default.json().and_then(parse) {
            Some(value) => keywords.insert("default".into(), value),
            None => keywords.insert(UNKNOWN_DEFAULT.into(), true.into()),
        };
    }
    if property.has_unlisted_defaults() {
        keywords.insert(UNLISTED_DEFAULTS.into(), true.into());
    }
    if let Some(allowed) = property.allowed() {
        keywords.insert("enum".into(), allowed.iter().filter_map(|json| parse(json)).collect());
    }

    match ty {
        Type::Array(array) if !array.children().is_empty() => {
            keywords.insert("items".into(), schema(array.item()));
        }
        Type::Object(object) => add_properties(&mut keywords, object),
        Type::Dyn | Type::Bool | Type::Integer | Type::Number | Type::String | Type::Array(_) => {}
    }
    keywords.into()
}

fn add_properties(keywords: &mut Map<String, Value>, object: ObjectType<'_>) {
    let mut properties = Map::new();
    let mut required = Vec::new();
    for (name, property) in object.properties() {
        properties.insert(name.into(), schema(property));
        if property.is_required() {
            required.push(name);
        }
    }

    // An object is closed by default if it lists properties, and open if it does not.
    let is_open_by_default = properties.is_empty();
    if object.is_open() != is_open_by_default {
        keywords.insert("additionalProperties".into(), object.is_open().into());
    }
    if !properties.is_empty() {
        keywords.insert("properties".into(), properties.into());
    }
    if !required.is_empty() {
        keywords.insert("required".into(), required.into());
    }
}

fn parse(json: &str) -> Option<Value> {
    serde_json::from_str(json).ok()
}
