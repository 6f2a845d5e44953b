//! The changes to a resource's tools in a plan, one line per tool and field.

use std::collections::BTreeSet;

use authrai_text::untrusted;
use serde_json::Value;

use super::flow::value;
use crate::{
    model::{self, Tool},
    remote::api::render::items,
    styled::{Look, Text},
};

/// Returns a line for each removed or added tool, and for each changed field of a remaining tool.
pub fn lines(old: &[Value], new: &[Value], room: usize) -> Vec<Text> {
    match (parse(old), parse(new)) {
        (Some(old), Some(new)) => diff(&old, &new, room),
        _ => arrow("tools:", &old.into(), &new.into()).behind(Text::blank(4), room),
    }
}

/// Pairs each tool with its JSON, so that the diff includes fields that this version does not know.
fn parse(tools: &[Value]) -> Option<Vec<(Tool, &Value)>> {
    tools.iter().map(|json| Some((model::parse(json).ok()?, json))).collect()
}

fn diff(old: &[(Tool, &Value)], new: &[(Tool, &Value)], room: usize) -> Vec<Text> {
    let mut lines = Vec::new();
    for (tool, _) in old.iter().filter(|(tool, _)| find(new, &tool.name).is_none()) {
        lines.extend(overview(tool).behind(head(Look::Bad, '-', tool), room));
    }

    for (tool, after) in new {
        let Some(before) = find(old, &tool.name) else {
            lines.extend(overview(tool).behind(head(Look::Good, '+', tool), room));
            continue;
        };
        for difference in differences(before, after) {
            lines.extend(difference.behind(head(Look::Waiting, '~', tool), room));
        }
    }

    if lines.is_empty() {
        lines.push(Text::from("    tools: only their order changes"));
    }
    lines
}

fn find<'a>(tools: &[(Tool, &'a Value)], name: &str) -> Option<&'a Value> {
    tools.iter().find(|(tool, _)| tool.name == name).map(|(_, json)| *json)
}

fn head(look: Look, sign: char, tool: &Tool) -> Text {
    look.of(format!("    {sign} tool {}: ", untrusted::word(&tool.name)))
}

/// Describes a whole tool. Its schema is reduced to the argument names.
fn overview(tool: &Tool) -> Text {
    let mut parts = vec![Text::from("scope ") + value(&tool.scope.as_str().into())];
    if tool.hidden == Some(true) {
        parts.push("hidden".into());
    }
    if let Some(properties) = tool.input_schema["properties"].as_object() {
        let names = properties.keys().map(String::as_str).collect();
        parts.push(Text::from("arguments ") + value(&names));
    }

    if let Some(summary) = &tool.summary {
        parts.push(Text::from("summary ") + value(&summary.as_str().into()));
    }
    if !tool.units.is_null() {
        parts.push(Text::from("units ") + value(&tool.units));
    }
    if let Some(names) = &tool.audit_arguments {
        parts.push(Text::from("audit_arguments ") + value(&names.as_slice().into()));
    }
    Text::join(parts, ", ")
}

fn differences(old: &Value, new: &Value) -> Vec<Text> {
    let mut changes = Vec::new();
    for field in keys(old, new).into_iter().filter(|field| old[field] != new[field]) {
        match field {
            "hidden" if new[field] == true => changes.push("is now hidden".into()),
            "hidden" => changes.push("is no longer hidden".into()),
            "input_schema" => compare_schemas("arguments", &old[field], &new[field], &mut changes),
            _ => changes.push(arrow(field, &old[field], &new[field])),
        }
    }
    changes
}

/// Appends the differences between the old and new schema of `path` to `changes`. The recursion is
/// bounded, because the node limits how deeply schemas can nest.
fn compare_schemas(path: &str, old: &Value, new: &Value, changes: &mut Vec<Text>) {
    if old.is_null() != new.is_null() {
        let change = if old.is_null() { "is now declared" } else { "is no longer declared" };
        changes.push(format!("{path} {change}").into());
        return;
    }

    for keyword in keys(old, new).into_iter().filter(|keyword| old[keyword] != new[keyword]) {
        let before = &old[keyword];
        let after = &new[keyword];
        match keyword {
            "properties" => {
                for name in keys(before, after) {
                    let path = format!("{path}.{}", untrusted::word(name));
                    compare_schemas(&path, &before[name], &after[name], changes);
                }
            }
            "items" => compare_schemas(&format!("{path}[]"), before, after, changes),
            "required" => {
                let before = Value::from(items(before));
                let after = Value::from(items(after));
                changes.push(arrow(&format!("{path} required"), &before, &after));
            }
            _ => changes.push(arrow(&format!("{path} {keyword}"), before, after)),
        }
    }
}

/// Returns the keys of two objects, either of which may be null.
fn keys<'a>(old: &'a Value, new: &'a Value) -> BTreeSet<&'a str> {
    [old, new]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(|object| object.keys().map(String::as_str))
        .collect()
}

fn arrow(label: &str, old: &Value, new: &Value) -> Text {
    Text::from(label) + " " + value(old) + " → " + value(new)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_changes_about_each_tool_is_shown() {
        let same = json!({"name": "same", "scope": "a"});
        let old = [
            same.clone(),
            json!({"name": "gone", "scope": "a"}),
            json!({"name": "put", "scope": "a", "input_schema": {"properties": {"n": {"type": "string"}}}}),
        ];
        let schema = json!({"properties": {"m": {}, "n": {"type": "integer"}}});
        let new = [
            same,
            json!({"name": "new", "scope": "b", "hidden": true, "input_schema": schema}),
            json!({"name": "put", "scope": "b", "hidden": true, "input_schema": schema}),
        ];

        let mut shown: Vec<_> = lines(&old, &new, 200).iter().map(ToString::to_string).collect();
        shown.sort();
        let expected = [
            "    + tool new: scope b, hidden, arguments [m, n]",
            "    - tool gone: scope a",
            "    ~ tool put: arguments.m is now declared",
            "    ~ tool put: arguments.n type string → integer",
            "    ~ tool put: is now hidden",
            "    ~ tool put: scope a → b",
        ];
        assert_eq!(shown, expected);
    }
}
