//! The OpenAPI document that the commands are generated from.

use std::sync::LazyLock;

use serde_json::Value;

/// The embedded OpenAPI document, which nodes serve too.
pub static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    include_str!("../../../../../docs/reference/openapi.json").parse().expect("the file is JSON")
});

/// Returns the lowercase method, path and definition of the operation with this ID.
pub fn route(id: &str) -> Option<(&'static str, &'static str, &'static Value)> {
    for (path, item) in DOCUMENT["paths"].as_object()? {
        for (method, operation) in item.as_object().into_iter().flatten() {
            if operation["operationId"] == id {
                return Some((method, path, operation));
            }
        }
    }
    None
}

/// Resolves references and unwraps nullable schemas.
pub fn resolved(schema: &Value) -> &Value {
    if let Some(reference) = schema["$ref"].as_str() {
        let target = DOCUMENT.pointer(reference.trim_start_matches('#'));
        return target.map_or(schema, resolved);
    }

    let choices: Vec<_> = schema["oneOf"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|choice| choice["type"] != "null")
        .collect();
    match choices[..] {
        [choice] => resolved(choice),
        _ => schema,
    }
}
