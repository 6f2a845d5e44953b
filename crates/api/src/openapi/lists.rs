//! Schemas for list pages. utoipa names a page of agents `List_Agent` and inlines the agent schema,
//! which would give generated clients a second agent type. This module renames the page to
//! `AgentList` and makes it reference `Agent`.

use serde_json::{Value, json};

const SCHEMAS: &str = "#/components/schemas/";
const GENERIC: &str = "List_";

/// Renames each page schema and replaces its inlined items with a reference.
pub fn refer_to_items(document: &mut Value) {
    let Some(schemas) = document["components"]["schemas"].as_object_mut() else { return };
    let items: Vec<_> =
        schemas.keys().filter_map(|name| name.strip_prefix(GENERIC)).map(str::to_owned).collect();

    for item in items {
        let mut page = schemas.remove(&format!("{GENERIC}{item}")).unwrap_or_default();
        let reference = json!({"$ref": format!("{SCHEMAS}{item}")});
        let copy = std::mem::replace(&mut page["properties"]["data"]["items"], reference);
        schemas.insert(format!("{item}List"), page);
        schemas.entry(item).or_insert(copy);
    }

    rename_references(&mut document["paths"]);
}

fn rename_references(value: &mut Value) {
    match value {
        Value::Object(members) => {
            for member in members.values_mut() {
                rename_references(member);
            }
        }
        Value::String(text) => {
            if let Some(item) =
                text.strip_prefix(SCHEMAS).and_then(|name| name.strip_prefix(GENERIC))
            {
                *text = format!("{SCHEMAS}{item}List");
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => {}
    }
}
