//! Detects changes to a tool's arguments that could let a call bypass its rules.

use std::collections::HashSet;

use authrai_core::protected_resource::{ObjectType, Property, Signature, Type};
use authrai_sys::untrusted::quoted;
use serde_json::Value;

/// Describes the first change between two JSON Schemas after which a tool needs another review.
/// Requiring an argument, or removing a value from an enum, only narrows what callers can send.
pub fn between(old: &Value, new: &Value) -> Option<String> {
    match (Signature::from_schema(old), Signature::from_schema(new)) {
        // Signatures give the better description, but omit unions, bounds and the deepest levels.
        (Ok(before), Ok(after)) => of_type("", before.root(), after.root()).or_else(|| {
            let pointer = difference(old, new, true)?;
            Some(format!("its schema changed at {}", quoted(&pointer)))
        }),
        _ => Some("its pinned schema was invalid".to_owned()),
    }
}

/// Returns the path of the first keyword that differs, other than annotations. If `may_narrow`, a
/// longer `required` and a shorter `enum` do not count. Under `not` or `oneOf`, they could widen.
fn difference(old: &Value, new: &Value, may_narrow: bool) -> Option<String> {
    if let Value::Array(old) = old
        && let Value::Array(new) = new
        && old.len() == new.len()
    {
        return old.iter().zip(new).enumerate().find_map(|(index, (old, new))| {
            Some(format!("/{index}{}", difference(old, new, may_narrow)?))
        });
    }

    among_members(old, new, |keyword, old, new| match keyword {
        "description" | "title" | "examples" | "deprecated" | "$comment" => None,
        "required" if may_narrow && is_subset(old, new) => None,
        "enum" if may_narrow && new.is_array() && (old.is_null() || is_subset(new, old)) => None,
        "properties" => among_members(old, new, |_, old, new| difference(old, new, may_narrow)),
        "patternProperties" | "$defs" | "definitions" => {
            among_members(old, new, |_, old, new| difference(old, new, false))
        }
        "items" => difference(old, new, may_narrow),
        "allOf" | "anyOf" | "oneOf" | "prefixItems" | "additionalProperties" => {
            difference(old, new, false)
        }
        _ => (old != new).then(String::new),
    })
}

/// Applies `compare` to the members of two objects, and returns the path of the first difference.
fn among_members(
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

/// Recursion is bounded by the depth of a signature.
fn of_type(path: &str, old: Type<'_>, new: Type<'_>) -> Option<String> {
    match (old, new) {
        (Type::Object(old), Type::Object(new)) => of_object(path, old, new),
        (Type::Array(old), Type::Array(new)) => {
            of_property(&format!("{path}[]"), old.item(), new.item())
        }
        _ if std::mem::discriminant(&old) == std::mem::discriminant(&new) => None,
        _ => Some(format!("the type of {} changed from {old} to {new}", quoted(path))),
    }
}

fn of_object(path: &str, old: ObjectType<'_>, new: ObjectType<'_>) -> Option<String> {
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
            Some(previous) => of_property(&path, previous, property),
            None => Some(format!("it has the new argument {}", quoted(&path))),
        }
    })
}

fn of_property(path: &str, old: Property<'_>, new: Property<'_>) -> Option<String> {
    if let Some(change) = of_type(path, old.ty(), new.ty()) {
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
