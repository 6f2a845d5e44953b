//! The JSON Schema of the `tests` section. No route accepts that section, so the OpenAPI document
//! does not describe it.

use authrai_api_types::configuration::test_case::{TestRequest, TestSection};
use serde_json::{Map, Value, json};
use utoipa::{PartialSchema, ToSchema};

/// Returns the section's OpenAPI schema as `tests`, and the schemas that it references as
/// `schemas`.
pub fn generate() -> Value {
    let mut referenced = Vec::new();
    TestSection::schemas(&mut referenced);
    TestRequest::schemas(&mut referenced);

    let mut named: Map<String, Value> =
        referenced.into_iter().map(|(name, schema)| (name, json!(schema))).collect();

    // Copy the request's fields into each entry, because `allOf` cannot combine objects that forbid
    // unknown fields.
    let request = json!(TestRequest::schema());
    for entry in ["Test", "EarlierRequest"] {
        for (field, schema) in request["properties"].as_object().into_iter().flatten() {
            named[entry]["properties"][field] = schema.clone();
        }
    }

    let section = json!(TestSection::schema());
    json!({"tests": section["properties"]["tests"], "schemas": named})
}
