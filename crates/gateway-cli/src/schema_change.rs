//! Detects changes to a tool's arguments that could let a call bypass its rules.

use std::collections::BTreeSet;

use authrai_core::{
    limits::NAME_MAX_CHARS,
    protected_resource::{DeclaredDefault, ObjectType, Property, Signature, Type},
};
use authrai_gateway::{Place, Schema};
use authrai_text::untrusted::{line, quoted, shortened};
use serde_json::{Map, Value};

/// Keywords that constrain no value.
const ANNOTATIONS: &str =
    "description title examples deprecated $comment $schema $id $defs definitions";
/// Keywords that are compared through the signature, or through the subschemas that they lead to.
const STRUCTURE: &str = "type nullable properties required additionalProperties \
    unevaluatedProperties items prefixItems additionalItems unevaluatedItems allOf anyOf oneOf \
    $ref";

/// How a tool's JSON Schema has changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SchemaChange {
    /// Why the tool needs another review: its signature changed, or a part that the signature
    /// leaves open. Requiring an argument or removing an enum value only narrows the signature.
    pub risk: Option<String>,
    /// The changed bounds, patterns and other constraints that rules do not depend on.
    pub bounds: Vec<String>,
}

impl SchemaChange {
    pub fn between(old: &Value, new: &Value) -> Self {
        Self::of_valid(old, new).unwrap_or_else(|| Self {
            risk: Some("its pinned schema was invalid".to_owned()),
            bounds: Vec::new(),
        })
    }

    fn of_valid(old: &Value, new: &Value) -> Option<Self> {
        let before = Signature::from_schema(old).ok()?;
        let after = Signature::from_schema(new).ok()?;
        let old = Schema::new(old.clone()).ok()?;
        let new = Schema::new(new.clone()).ok()?;

        let risk = compare_types("", before.root(), after.root());
        let mut change = Self { risk, bounds: Vec::new() };
        change.compare("", after.arguments(), &old.place(), &new.place());
        Some(change)
    }

    /// Compares what the signature omits about the value at `path`. The recursion is bounded,
    /// because signatures have a maximum depth.
    fn compare(&mut self, path: &str, property: Property<'_>, old: &Place<'_>, new: &Place<'_>) {
        match property.ty() {
            Type::Dyn => {
                if part(old, old.schemas()) != part(new, new.schemas()) {
                    self.flag_open_part(path);
                }
                return;
            }
            Type::Object(object) => {
                if part(old, old.unlisted()) != part(new, new.unlisted()) {
                    self.flag_open_part(&join(path, "*"));
                }
                for name in old.names().chain(new.names()).collect::<BTreeSet<_>>() {
                    let path = join(path, name);
                    if old.lists(name) && new.lists(name) {
                        let member = property.member(name);
                        self.compare(&path, member, &old.member(name), &new.member(name));
                    }

                    let is_same = old.lists(name) == new.lists(name)
                        && old.may_require(name) == new.may_require(name);
                    if object.get(name).is_none() && !is_same {
                        self.flag_open_part(&path);
                    }
                }
            }
            Type::Array(array) => {
                self.compare(&format!("{path}[]"), array.item(), &old.item(), &new.item());
            }
            Type::Bool | Type::Integer | Type::Number | Type::String => {}
        }

        let keywords: BTreeSet<_> = old.schemas().chain(new.schemas()).flat_map(keywords).collect();
        for keyword in keywords.into_iter().filter(|keyword| !is_among(STRUCTURE, keyword)) {
            let before = values_of(old, keyword);
            let after = values_of(new, keyword);
            if before == after {
                continue;
            }

            match keyword {
                "default" if property.default() != Some(&DeclaredDefault::Unknown) => {}
                "default" | "patternProperties" => self.flag_open_part(path),
                "enum" | "const" if property.allowed().is_none() => self.flag_open_part(path),
                _ => self.bounds.push(line(&format!(
                    "{keyword} of {}: {} → {}",
                    subject(path),
                    show(&before),
                    show(&after)
                ))),
            }
        }
    }

    fn flag_open_part(&mut self, path: &str) {
        self.risk.get_or_insert_with(|| {
            format!("the schema of {} changed where rules cannot be checked", subject(path))
        });
    }
}

/// Returns those of `schemas` that constrain a value, and all that they refer to.
fn part<'a>(place: &Place<'a>, schemas: impl Iterator<Item = &'a Value>) -> Vec<Value> {
    let constraining = schemas.filter(|schema| **schema == false || keywords(schema).count() > 0);
    place.with_references(constraining.collect()).into_iter().map(bare).collect()
}

fn values_of(place: &Place<'_>, keyword: &str) -> Vec<Value> {
    place.schemas().filter_map(|schema| Some(bare_value(keyword, schema.get(keyword)?))).collect()
}

/// Removes the annotations from a schema or a list of schemas.
fn bare(schema: &Value) -> Value {
    match schema {
        Value::Array(schemas) => schemas.iter().map(bare).collect(),
        Value::Object(_) => {
            keywords(schema).map(|name| (name, bare_value(name, &schema[name]))).collect()
        }
        _ => schema.clone(),
    }
}

fn bare_value(keyword: &str, value: &Value) -> Value {
    match (keyword, value) {
        ("properties" | "patternProperties", Value::Object(members)) => {
            members.iter().map(|(name, schema)| (name, bare(schema))).collect()
        }
        _ if is_among(STRUCTURE, keyword) => bare(value),
        _ => value.clone(),
    }
}

/// Returns a schema's keywords, except for its annotations.
fn keywords(schema: &Value) -> impl Iterator<Item = &str> {
    let all = schema.as_object().into_iter().flat_map(Map::keys).map(String::as_str);
    all.filter(|keyword| !is_among(ANNOTATIONS, keyword))
}

fn is_among(keywords: &str, keyword: &str) -> bool {
    keywords.split(' ').any(|listed| listed == keyword)
}

fn subject(path: &str) -> String {
    if path.is_empty() { "the arguments".to_owned() } else { quoted(path) }
}

fn show(values: &[Value]) -> String {
    let values: Vec<_> = values.iter().map(ToString::to_string).collect();
    if values.is_empty() {
        "(not set)".to_owned()
    } else {
        shortened(&values.join(", "), NAME_MAX_CHARS)
    }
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
