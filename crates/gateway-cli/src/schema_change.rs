//! Detects changes to a tool's arguments that could let a call bypass its rules.

use std::collections::HashSet;

use authrai_core::protected_resource::{ObjectType, Property, Signature, Type};
use authrai_text::untrusted::quoted;
use serde_json::Value;

/// Compares a tool's old and new JSON Schema, and describes the first change that needs another
/// review. Making an argument required or removing an enum value needs no review, because it only
/// narrows what callers can send.
pub fn between(old: &Value, new: &Value) -> Option<String> {
    match (Signature::from_schema(old), Signature::from_schema(new)) {
        // Compare the signatures first, because that gives a clearer description. They omit unions,
        // bounds and deeply nested levels, so compare the raw schemas too.
        (Ok(before), Ok(after)) => compare_types("", before.root(), after.root()).or_else(|| {
            let may_narrow = true;
            let pointer = find_difference(old, new, may_narrow)?;
            Some(format!("its schema changed at {}", quoted(&pointer)))
        }),
        _ => Some("its pinned schema was invalid".to_owned()),
    }
}

/// Returns the path of the first keyword that differs, ignoring annotations.
///
/// If `may_narrow` is set, additions to `required` and removals from `enum` are ignored too. That
/// is unsafe under keywords such as `not` or `oneOf`, where the same changes can make the schema
/// accept more values.
fn find_difference(old: &Value, new: &Value, may_narrow: bool) -> Option<String> {
    if let Value::Array(old) = old
        && let Value::Array(new) = new
        && old.len() == new.len()
    {
        return old.iter().zip(new).enumerate().find_map(|(index, (old, new))| {
            Some(format!("/{index}{}", find_difference(old, new, may_narrow)?))
        });
    }

    compare_members(old, new, |keyword, old, new| match keyword {
        "description" | "title" | "examples" | "deprecated" | "$comment" => None,
        "required" if may_narrow && is_subset(old, new) => None,
        "enum" if may_narrow && new.is_array() && (old.is_null() || is_subset(new, old)) => None,
        "properties" => {
            compare_members(old, new, |_, old, new| find_difference(old, new, may_narrow))
        }
        "patternProperties" | "$defs" | "definitions" => {
            compare_members(old, new, |_, old, new| find_difference(old, new, false))
        }
        "items" => find_difference(old, new, may_narrow),
        "allOf" | "anyOf" | "oneOf" | "prefixItems" | "additionalProperties" => {
            find_difference(old, new, false)
        }
        _ => (old != new).then(String::new),
    })
}

/// Applies `compare` to the members of two objects, and returns the path of the first difference.
fn compare_members(
    old: &Value,
    new: &Value,
    compare: impl Fn(&str, &Value, &Value) -> Option<String>,
) -> Option<String> {
    if !old.is_object() || !new.is_object() {
        return (old != new).then(String::new);
    }
    let before = old.as_object()?;
    let after = new.as_object()?;

    let added = after.keys().filter(|name| !before.contains_key(*name));
    before.keys().chain(added).find_map(|name| {
        // Indexing cannot tell `const: null` from no `const`.
        if before.get(name).xor(after.get(name)) == Some(&Value::Null) && name == "const" {
            return Some(format!("/{name}"));
        }
        Some(format!("/{name}{}", compare(name, &old[name], &new[name])?))
    })
}

fn is_subset(part: &Value, whole: &Value) -> bool {
    let whole: HashSet<_> = whole.as_array().into_iter().flatten().collect();
    part.as_array().into_iter().flatten().all(|item| whole.contains(item))
}

/// Describes the first change to the type at `path` that needs a review. The recursion is bounded,
/// because signatures have a maximum depth.
fn compare_types(path: &str, old: Type<'_>, new: Type<'_>) -> Option<String> {
    match (old, new) {
        (Type::Object(old), Type::Object(new)) => compare_objects(path, old, new),
        (Type::Array(old), Type::Array(new)) => {
            compare_properties(&format!("{path}[]"), old.item(), new.item())
        }
        _ if std::mem::discriminant(&old) == std::mem::discriminant(&new) => None,
        _ => Some(format!("the type of {} changed from {old} to {new}", quoted(path))),
    }
}

fn compare_objects(path: &str, old: ObjectType<'_>, new: ObjectType<'_>) -> Option<String> {
    if old.is_open() != new.is_open() {
        let subject = if path.is_empty() { "it".to_owned() } else { quoted(path) };
        let verb = if new.is_open() { "now accepts" } else { "no longer accepts" };
        return Some(format!("{subject} {verb} unlisted names"));
    }

    if let Some((name, _)) = old.properties().find(|(name, _)| new.get(name).is_none()) {
        return Some(format!("it lost the argument {}", quoted(&join(path, name))));
    }

    new.properties().find_map(|(name, property)| {
        let path = join(path, name);
        match old.get(name) {
            Some(previous) => compare_properties(&path, previous, property),
            None => Some(format!("it has the new argument {}", quoted(&path))),
        }
    })
}

fn compare_properties(path: &str, old: Property<'_>, new: Property<'_>) -> Option<String> {
    if let Some(change) = compare_types(path, old.ty(), new.ty()) {
        return Some(change);
    }

    let allows_more = match (old.allowed(), new.allowed()) {
        (Some(old), Some(new)) => new.iter().any(|value| !old.contains(value)),
        (Some(_), None) => true,
        (None, _) => false,
    };

    if old.default() != new.default() {
        Some(format!("the default of {} changed", quoted(path)))
    } else if allows_more {
        Some(format!("{} allows more values", quoted(path)))
    } else if old.is_required() && !new.is_required() {
        Some(format!("{} is no longer required", quoted(path)))
    } else {
        None
    }
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
