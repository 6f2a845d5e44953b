//! An upstream's `audit_arguments`, which cover every tool that declares one of them.

use std::{cmp::Reverse, collections::BTreeMap};

use authrai_core::{
    limits::{ARGUMENT_NAME_MAX_BYTES, AUDITED_ARGUMENTS_MAX},
    protected_resource::{PATH_SEPARATOR, Property, Signature, Type},
};
use authrai_gateway::DeclaredTool;

/// Returns those of an upstream's `paths` that `tool` declares.
pub fn declared_by<'a>(tool: &DeclaredTool, paths: &'a [String]) -> Vec<&'a String> {
    let Some(signature) = signature_of(tool) else { return Vec::new() };
    let declared = arguments("", signature.arguments());
    paths.iter().filter(|path| declared.contains_key(*path)).collect()
}

/// Suggests the required strings and numbers that several tools share, most common first. If the
/// tools share none, suggests those of single tools.
pub fn suggest(tools: &[DeclaredTool]) -> Vec<String> {
    let mut counts = BTreeMap::<String, usize>::new();
    for signature in tools.iter().filter_map(signature_of) {
        for (path, property) in arguments("", signature.arguments()) {
            let is_scalar = matches!(property.ty(), Type::String | Type::Integer | Type::Number);
            if is_scalar && property.is_required() && path.len() <= ARGUMENT_NAME_MAX_BYTES {
                *counts.entry(path).or_default() += 1;
            }
        }
    }
    if counts.values().any(|count| *count > 1) {
        counts.retain(|_, count| *count > 1);
    }

    let mut paths: Vec<_> = counts.keys().cloned().collect();
    paths.sort_by_key(|path| Reverse(counts[path]));
    paths.truncate(AUDITED_ARGUMENTS_MAX);
    paths
}

fn signature_of(tool: &DeclaredTool) -> Option<Signature> {
    Signature::from_schema(tool.input_schema.as_ref()?).ok()
}

/// Returns the arguments within `parent` that a path can refer to. Each path starts with `prefix`.
fn arguments<'a>(prefix: &str, parent: Property<'a>) -> BTreeMap<String, Property<'a>> {
    let mut found = BTreeMap::new();
    let Type::Object(object) = parent.ty() else { return found };
    for (name, property) in object.properties() {
        if !name.is_empty() && !name.contains(PATH_SEPARATOR) {
            found.extend(arguments(&format!("{prefix}{name}{PATH_SEPARATOR}"), property));
            found.insert(format!("{prefix}{name}"), property);
        }
    }
    found
}
