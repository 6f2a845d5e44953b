//! Schemas for a configuration's entries, which extend the bodies of create requests.

use serde_json::{Map, Value};

/// Each entry's schema, and the request whose fields it also has.
const EXTENDED: [(&str, &str); 4] = [
    ("ConfiguredAgent", "CreateAgent"),
    ("ConfiguredResource", "CreateResource"),
    ("ConfiguredPolicy", "CreatePolicy"),
    ("ConfiguredIssuer", "CreateTrustedIssuer"),
];

/// Copies the fields, because `allOf` cannot combine objects that forbid unknown ones.
pub fn extend_entries(schemas: &mut Map<String, Value>) {
    for (name, base) in EXTENDED {
        let base = schemas.get(base).cloned().unwrap_or_default();
        let Some(entry) = schemas.get_mut(name) else { continue };
        for (field, schema) in base["properties"].as_object().into_iter().flatten() {
            entry["properties"][field] = schema.clone();
        }
        entry["required"] = base["required"].clone();
    }
}
