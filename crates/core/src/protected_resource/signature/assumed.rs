//! Finds the declared defaults that apply to a call.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{DeclaredDefault, ObjectType, Signature, Type};

/// The declared default of an argument that a call omits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssumedDefault<'a> {
    /// The argument's path, such as `body.currency`. A path like `items[].count` means that at
    /// least one item omits `count`.
    pub path: String,
    /// JSON text.
    pub value: &'a str,
}

impl Signature {
    /// Returns the defaults of the arguments that a call omits, sorted by path. Each property is
    /// listed at most once, however many items omit it.
    pub fn assumed_defaults(&self, arguments: &Value) -> Vec<AssumedDefault<'_>> {
        let mut defaults = Vec::new();
        collect(self.root(), "", &[arguments], &mut defaults);
        defaults
    }
}

/// Collects the defaults below `path`. `values` holds every value that the call has at that path.
fn collect<'a>(
    ty: Type<'a>,
    path: &str,
    values: &[&Value],
    defaults: &mut Vec<AssumedDefault<'a>>,
) {
    match ty {
        Type::Object(object) => {
            let instances: Vec<_> = values.iter().filter_map(|value| value.as_object()).collect();
            collect_properties(object, path, &instances, defaults);
        }
        Type::Array(array) => {
            let items: Vec<_> =
                values.iter().filter_map(|value| value.as_array()).flatten().collect();
            collect(array.item().ty(), &format!("{path}[]"), &items, defaults);
        }
        Type::Dyn | Type::Bool | Type::Integer | Type::Number | Type::String => {}
    }
}

fn collect_properties<'a>(
    object: ObjectType<'a>,
    parent: &str,
    instances: &[&Map<String, Value>],
    defaults: &mut Vec<AssumedDefault<'a>>,
) {
    if instances.is_empty() {
        return;
    }

    let mut sent: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for (name, value) in instances.iter().copied().flatten() {
        sent.entry(name).or_default().push(value);
    }

    for (name, property) in object.properties() {
        let path = if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") };
        let values = sent.remove(name).unwrap_or_default();
        if let Some(value) = property.default().and_then(DeclaredDefault::json)
            && values.len() < instances.len()
        {
            defaults.push(AssumedDefault { path: path.clone(), value });
        }
        collect(property.ty(), &path, &values, defaults);
    }
}
