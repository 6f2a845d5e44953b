//! The OpenAPI document that the commands are generated from.

use std::sync::LazyLock;

use serde_json::Value;

/// The embedded OpenAPI document. A test checks that it matches the server's.
pub static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    include_str!("../../../../../docs/reference/openapi.json").parse().expect("the file is JSON")
});

/// Returns the lowercase method, path and definition of the operation with this ID.
pub fn route(id: &str) -> Option<(&'static str, &'static str, &'static Value)> {
    let mut all = DOCUMENT["paths"].as_object()?.iter().flat_map(|(path, item)| {
        let methods = item.as_object().into_iter().flatten();
        methods.map(move |(method, operation)| (method.as_str(), path.as_str(), operation))
    });
    all.find(|(_, _, operation)| operation["operationId"] == id)
}

/// Resolves references and unwraps nullable schemas.
pub fn resolved(schema: &Value) -> &Value {
    if let Some(reference) = schema["$ref"].as_str() {
        let found = DOCUMENT.pointer(reference.trim_start_matches('#'));
        return found.map_or(schema, resolved);
    }
    let choices = schema["oneOf"].as_array().into_iter().flatten();
    let choices: Vec<_> = choices.filter(|choice| choice["type"] != "null").collect();
    match choices[..] {
        [choice] => resolved(choice),
        _ => schema,
    }
}
