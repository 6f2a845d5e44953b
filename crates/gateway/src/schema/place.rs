//! Walks a JSON Schema alongside a value.

use std::collections::{BTreeSet, HashSet};

use serde_json::{Map, Value};

/// Keywords whose subschemas describe an array's items.
pub const ITEMS: [&str; 4] = ["items", "prefixItems", "additionalItems", "unevaluatedItems"];
/// Keywords that allow unlisted names, unless they are `false`.
pub const MORE: [&str; 2] = ["additionalProperties", "unevaluatedProperties"];

pub const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// The schema that admits every value.
static ANYTHING: Value = Value::Bool(true);

/// The subschemas that may apply to one value.
pub struct Place<'a> {
    root: &'a Value,
    /// The subschemas that the value's parent gives it.
    direct: Vec<&'a Value>,
    /// The direct subschemas, plus everything that they reference or combine.
    all: Vec<&'a Value>,
    is_root: bool,
}

/// A step from a value to a part of it.
#[derive(Clone, Copy)]
enum Step<'a> {
    Member(&'a str),
    Item,
}

impl<'a> Place<'a> {
    pub(super) fn root(root: &'a Value) -> Self {
        Self { is_root: true, ..Self::new(root, vec![root]) }
    }

    fn new(root: &'a Value, direct: Vec<&'a Value>) -> Self {
        let mut all: Vec<&Value> = Vec::new();
        let mut pending = direct.clone();
        while let Some(schema) = pending.pop() {
            if !all.iter().any(|visited| std::ptr::eq(*visited, schema)) {
                all.push(schema);
                pending.extend(in_place(root, schema));
            }
        }
        Self { root, direct, all, is_root: false }
    }

    /// Returns every subschema that may apply to the value.
    pub fn schemas(&self) -> impl Iterator<Item = &'a Value> {
        self.all.iter().copied()
    }

    /// Returns `schemas`, followed by all that they refer to at any depth.
    pub fn with_references(&self, mut schemas: Vec<&'a Value>) -> Vec<&'a Value> {
        let mut followed = HashSet::new();
        let mut index = 0;
        while let Some(&schema) = schemas.get(index) {
            let values = all_values(schema);
            let uris = subschemas(&values, &REFERENCES).filter_map(Value::as_str);
            schemas.extend(
                uris.filter(|uri| followed.insert(*uri)).map(|uri| resolve(self.root, uri)),
            );
            index += 1;
        }
        schemas
    }

    /// Returns the names of the listed properties.
    pub fn names(&self) -> impl Iterator<Item = &'a String> {
        self.maps("properties").flat_map(Map::keys)
    }

    /// Returns whether any alternative lists the property.
    pub fn lists(&self, name: &str) -> bool {
        self.maps("properties").any(|properties| properties.contains_key(name))
    }

    /// Returns whether any alternative requires the member.
    pub fn may_require(&self, name: &str) -> bool {
        subschemas(&self.all, &["required"]).any(|required| required == name)
    }

    /// Returns whether the caller may choose a member's value. If the schema fixes or forbids the
    /// member, sending `null` must not bypass that.
    pub fn is_choice(&self, name: &str) -> bool {
        let mut schemas = self.maps("properties").filter_map(|properties| properties.get(name));
        self.lists(name)
            && !schemas.any(|schema| self.is_fixed(schema))
            && subschemas(&self.all, &["not"]).next().is_none()
    }

    fn is_fixed(&self, schema: &'a Value) -> bool {
        *schema == false
            || ["const", "not"].iter().any(|keyword| schema.get(keyword).is_some())
            || schema["enum"].as_array().is_some_and(|values| values.len() < 2)
            || conjuncts(self.root, schema).into_iter().any(|part| self.is_fixed(part))
    }

    /// Returns whether an object can have a member that is not listed.
    pub fn admits_unlisted(&self, name: &str) -> bool {
        !self.all.iter().any(|schema| self.has_list(schema))
            || self.unlisted().next().is_some()
            || self.may_require(name)
            || self.is_open(Step::Member(name))
    }

    /// Returns whether any alternative states this `type`, or implies it.
    pub fn has_type(&self, name: &str) -> bool {
        self.types().contains(name)
            || (name == "object" && subschemas(&self.all, &["additionalProperties"]).count() > 0)
    }

    /// Returns the types that the alternatives state or imply.
    pub(crate) fn types(&self) -> BTreeSet<&'a str> {
        let mut types = BTreeSet::new();
        for &schema in &self.all {
            let alone = [schema];
            types.extend(subschemas(&alone, &["type"]).filter_map(Value::as_str));
            if schema["type"].is_null() {
                types.extend(subschemas(&alone, &["enum", "const"]).map(type_of));
                types.extend(schema.get("properties").map(|_| "object"));
                types.extend(schema.get("items").map(|_| "array"));
            }
        }
        types
    }

    pub(crate) fn has_nonempty_default(&self) -> bool {
        subschemas(&self.all, &["default"]).any(|default| default != "")
    }

    /// Returns whether the schema says nothing about the value's type.
    pub fn is_untyped(&self) -> bool {
        subschemas(&self.all, &["type", "properties", "items"]).next().is_none()
    }

    /// Returns the place of an object's member.
    #[must_use]
    pub fn member(&self, name: &str) -> Self {
        let mut direct: Vec<_> =
            self.maps("properties").filter_map(|properties| properties.get(name)).collect();
        if direct.is_empty() {
            direct.extend(self.unlisted());
        }
        self.enter(direct, Step::Member(name))
    }

    /// Returns the place of an array's items.
    #[must_use]
    pub fn item(&self) -> Self {
        self.enter(subschemas(&self.all, &ITEMS).collect(), Step::Item)
    }

    fn enter(&self, mut direct: Vec<&'a Value>, step: Step<'_>) -> Self {
        if self.is_open(step) {
            direct.push(&ANYTHING);
        }
        Self::new(self.root, direct)
    }

    /// Returns whether some alternative admits a string, list or object, judging only by its `type`
    /// and `enum`. An alternative of the parent counts only if it lists the value or is free-form.
    pub(super) fn admits(&self, value: &Value) -> bool {
        self.some_alternative(&|schema| {
            let alone = [schema];
            let mut allowed = subschemas(&alone, &["enum", "const"]).peekable();
            admits_type(schema, type_of(value))
                && (allowed.peek().is_none() || allowed.any(|allowed| allowed == value))
        })
    }

    /// Returns whether some alternative leaves the value at `step` unconstrained.
    fn is_open(&self, step: Step<'_>) -> bool {
        self.some_alternative(&|schema| self.leaves_open(schema, step))
    }

    /// Returns whether all the subschemas of some alternative pass `test`.
    fn some_alternative(&self, test: &impl Fn(&Value) -> bool) -> bool {
        self.direct.iter().any(|schema| passes(self.root, schema, test))
    }

    /// Returns whether the schema's own keywords leave the value at `step` unconstrained.
    fn leaves_open(&self, schema: &Value, step: Step<'_>) -> bool {
        let alone = [schema];
        let (container, keywords) = match step {
            Step::Member(name) if schema["properties"].get(name).is_some() => return false,
            Step::Member(_) if schema.get("patternProperties").is_some() => return false,
            Step::Member(_) => ("object", MORE.as_slice()),
            Step::Item => ("array", ITEMS.as_slice()),
        };

        let mut parts = subschemas(&alone, keywords).peekable();
        admits_type(schema, container)
            && subschemas(&alone, &["enum", "const"]).next().is_none()
            && (parts.peek().is_some() || !self.has_list(schema))
            && parts.all(|part| *part == true || part.as_object().is_some_and(Map::is_empty))
    }

    /// Returns whether `schema` lists properties. An empty list counts only at the root, because
    /// some generators use one for free-form nested objects.
    fn has_list(&self, schema: &Value) -> bool {
        schema["properties"].as_object().is_some_and(|list| self.is_root || !list.is_empty())
    }

    /// Returns the subschemas of members that are not listed.
    pub fn unlisted(&self) -> impl Iterator<Item = &'a Value> {
        let patterns = self.maps("patternProperties").flat_map(Map::values);
        subschemas(&self.all, &MORE).filter(|schema| **schema != false).chain(patterns)
    }

    fn maps(&self, keyword: &str) -> impl Iterator<Item = &'a Map<String, Value>> {
        self.all.iter().filter_map(move |schema| schema.get(keyword)?.as_object())
    }
}

/// The recursion is bounded by `check_chains`, which runs when the schema is compiled.
fn passes(root: &Value, schema: &Value, test: &impl Fn(&Value) -> bool) -> bool {
    let mut unions = ["anyOf", "oneOf"].into_iter().filter_map(|name| schema[name].as_array());
    test(schema)
        && unions.all(|union| union.iter().any(|branch| passes(root, branch, test)))
        && conjuncts(root, schema).into_iter().all(|part| passes(root, part, test))
}

fn admits_type(schema: &Value, name: &str) -> bool {
    *schema != false
        && (schema["type"].is_null()
            || subschemas(&[schema], &["type"]).any(|declared| declared == name))
}

/// Returns the JSON Schema type of a value. An integer is a `number`.
pub fn type_of(value: &Value) -> &str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Returns the direct subschemas that describe the same value as `schema`. A reference that cannot
/// be followed becomes null.
pub fn in_place<'a>(root: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let mut all = conjuncts(root, schema);
    all.extend(subschemas(&[schema], &["anyOf", "oneOf"]));
    all
}

/// Like [`in_place`], but without the `anyOf` and `oneOf` alternatives.
fn conjuncts<'a>(root: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let mut all = Vec::new();
    for (keyword, value) in schema.as_object().into_iter().flatten() {
        match (keyword.as_str(), value) {
            ("allOf", Value::Array(parts)) => all.extend(parts),
            ("then" | "else", _) => all.push(value),
            ("dependentSchemas" | "dependencies", Value::Object(parts)) => {
                all.extend(parts.values());
            }
            (keyword, Value::String(uri)) if REFERENCES.contains(&keyword) => {
                all.push(resolve(root, uri));
            }
            _ => {}
        }
    }
    all
}

fn resolve<'a>(root: &'a Value, uri: &str) -> &'a Value {
    let uri = percent_encoding::percent_decode_str(uri).decode_utf8_lossy();
    uri.strip_prefix('#').and_then(|pointer| root.pointer(pointer)).unwrap_or(&Value::Null)
}

/// Returns the subschemas under `keywords`. Each keyword can hold one subschema or a list of them.
pub fn subschemas<'a>(schemas: &[&'a Value], keywords: &[&str]) -> impl Iterator<Item = &'a Value> {
    schemas
        .iter()
        .flat_map(|schema| keywords.iter().filter_map(|keyword| schema.get(keyword)))
        .flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice))
}

/// Returns `root` and every value nested in it, breadth first.
pub fn all_values(root: &Value) -> Vec<&Value> {
    let mut values = vec![root];
    let mut index = 0;
    while let Some(&value) = values.get(index) {
        values.extend(value.as_object().into_iter().flat_map(Map::values));
        values.extend(value.as_array().into_iter().flatten());
        index += 1;
    }
    values
}
