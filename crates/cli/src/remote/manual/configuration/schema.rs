//! `authrai docs schema`: the JSON Schema of a configuration file, taken from the OpenAPI document.

use serde_json::{Map, Value, json};

use crate::{Failure, output::print, remote::api::document::DOCUMENT};

/// Runs `authrai docs schema`. The OpenAPI document does not describe the `tests` section, so the
/// caller passes that section's schema in `tests`, and the schemas it references in `schemas`.
///
/// # Errors
/// If standard output cannot be written.
pub fn run(tests: Value, mut schemas: Map<String, Value>) -> Result<(), Failure> {
    schemas.extend(DOCUMENT["components"]["schemas"].as_object().cloned().unwrap_or_default());

    let mut root = schemas.get("Configuration").cloned().unwrap_or_default();
    root["properties"]["tests"] = tests;

    let mut definitions = Map::new();
    detach(&mut root, &schemas, &mut definitions);
    root["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    root["title"] = json!("AuthRAI configuration");
    root["properties"]["$schema"] = json!({"type": "string"});
    root["$defs"] = definitions.into();
    print(&format!("{root:#}\n"))
}

/// Moves everything that `schema` refers to into `definitions`, and removes OpenAPI's own keywords.
fn detach(schema: &mut Value, schemas: &Map<String, Value>, definitions: &mut Map<String, Value>) {
    let name = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()).map(str::to_owned);
    if let Some(name) = name {
        schema["$ref"] = json!(format!("#/$defs/{name}"));
        if !definitions.contains_key(&name) {
            let mut definition = schemas.get(&name).cloned().unwrap_or_default();
            detach(&mut definition, schemas, definitions);
            definitions.insert(name, definition);
        }
    }

    match schema {
        Value::Object(members) => {
            members.retain(|keyword, _| keyword != "discriminator" && !keyword.starts_with("x-"));
            for member in members.values_mut() {
                detach(member, schemas, definitions);
            }
        }
        Value::Array(items) => {
            for item in items {
                detach(item, schemas, definitions);
            }
        }
        _ => {}
    }
}
