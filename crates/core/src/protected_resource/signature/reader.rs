//! Reads one level of a JSON Schema, with a bounded amount of work.
//!
//! The gateway validates calls against the full schema. A signature must never reject a name that
//! the gateway accepts, so this reader considers the same keywords as the gateway.

use std::{iter, ptr, slice};

use serde_json::{Map, Value};

use super::{
    keywords::{
        ITEMS, REFERENCES, UNLISTED, UNLISTED_DEFAULTS, conditionals, has_default, one_or_many,
        resolve, values_in, width,
    },
    literal,
    node::DeclaredDefault,
    shape::{Openness, Shape, Source, Types},
    unread::DefaultFinder,
};
use crate::{characters, limits};

/// The base step budget per schema. Kept small because one request can contain thousands of
/// schemas.
const BASE_STEPS: usize = 64;
/// The additional steps per JSON value in the schema.
const STEPS_PER_VALUE: usize = 16;
/// The additional steps per reference: enough to reread a definition with a dozen fields.
const STEPS_PER_REFERENCE: usize = 128;
/// Maximum nesting of the references and combinations that describe one value.
const NESTING_MAX: usize = 32;

/// A reference that was followed.
struct Hop<'a> {
    target: &'a Value,
    /// The index of the hop that led to the reference.
    previous: Option<usize>,
}

pub(super) struct Reader<'a> {
    root: &'a Value,
    pub defaults: DefaultFinder<'a>,
    hops: Vec<Hop<'a>>,
    /// The steps left for the whole schema.
    steps: usize,
    /// The steps left for the value that is being read.
    allowance: usize,
    /// Whether the value being read is the top-level arguments object.
    is_root: bool,
}

impl<'a> Reader<'a> {
    pub fn new(root: &'a Value) -> Self {
        let steps = BASE_STEPS + values_in(root).map(steps_for).sum::<usize>();
        Self {
            root,
            defaults: DefaultFinder::new(root, steps),
            hops: vec![Hop { target: root, previous: None }],
            steps,
            allowance: 0,
            is_root: false,
        }
    }

    /// Returns the shape of the arguments object.
    pub fn read_root(&mut self) -> Shape<'a> {
        self.is_root = true;
        let shape = self.read(&Source::Schema { schema: self.root, trail: 0 });
        self.is_root = false;
        Shape { types: Types::OBJECT, default: None, ..shape }
    }

    /// Returns the shape of a value. If the schema is recursive, has an external reference or takes
    /// too much work to read, the returned shape accepts any value.
    pub fn read(&mut self, source: &Source<'a>) -> Shape<'a> {
        // Spend at most half of the remaining steps, so that one expensive property cannot starve
        // its siblings.
        self.allowance = self.steps / 2;
        self.steps -= self.allowance;
        let shape = self.read_source(source, 0);
        self.steps += self.allowance;

        shape.unwrap_or_else(|| {
            let defaults = self.defaults.find([source]);
            Shape {
                default: defaults.own.then_some(DeclaredDefault::Unknown),
                // Misspelled members cannot be detected here, so rules must not rely on a member
                // being absent.
                has_unlisted_defaults: defaults.nested || self.allowance == 0,
                ..Shape::of(Types::ALL)
            }
        })
    }

    fn charge(&mut self, steps: usize) -> Option<()> {
        let is_affordable = steps <= self.allowance;
        self.allowance = self.allowance.saturating_sub(steps);
        is_affordable.then_some(())
    }

    fn read_source(&mut self, source: &Source<'a>, nesting: usize) -> Option<Shape<'a>> {
        if nesting > NESTING_MAX {
            return None;
        }

        let shape = match source {
            Source::Anything | Source::Schema { schema: Value::Bool(true), .. } => {
                Shape::of(Types::ALL)
            }
            Source::Nothing | Source::Schema { schema: Value::Bool(false), .. } => {
                Shape::of(Types::NONE)
            }
            Source::Schema { schema, trail } => self.read_schema(schema, *trail, nesting)?,
            Source::AllOf(sources) => Shape::all_of(self.read_sources(sources, nesting)?),
            Source::AnyOf(sources) => {
                let mut shape = Shape::any_of(self.read_sources(sources, nesting)?);
                // A property's default does not apply to an alternative that lacks the property.
                if matches!(sources.last(), Some(Source::Nothing)) && shape.default.is_some() {
                    shape.default = Some(DeclaredDefault::Unknown);
                }
                shape
            }
        };
        self.charge(shape.steps())?;
        Some(shape)
    }

    fn read_sources(&mut self, sources: &[Source<'a>], nesting: usize) -> Option<Vec<Shape<'a>>> {
        sources.iter().map(|source| self.read_source(source, nesting + 1)).collect()
    }

    fn read_schema(
        &mut self,
        schema: &'a Value,
        trail: usize,
        nesting: usize,
    ) -> Option<Shape<'a>> {
        // Charge up front. Otherwise a schema that fails later could repeat this work for free.
        self.charge(1 + width(schema))?;
        let own_shape = self.read_own_keywords(schema, trail);

        let mut others = Vec::new();
        for reference in REFERENCES.iter().filter_map(|keyword| schema[keyword].as_str()) {
            others.push(self.follow(reference, trail)?);
        }
        others.extend(subschemas(&schema["allOf"], trail));
        for keyword in ["anyOf", "oneOf"] {
            let alternatives: Vec<_> = subschemas(&schema[keyword], trail).collect();
            if !alternatives.is_empty() {
                others.push(Source::AnyOf(alternatives));
            }
        }
        for conditional in conditionals(schema) {
            let conditional = Source::Schema { schema: conditional, trail };
            others.push(Source::AnyOf(vec![conditional, Source::Anything]));
        }
        if others.is_empty() {
            return Some(own_shape);
        }

        // A default declared next to a reference overrides the target's default.
        let own_default = own_shape.default.clone();
        let mut shapes = vec![own_shape];
        shapes.extend(self.read_sources(&others, nesting)?);
        let shape = Shape::all_of(shapes);
        Some(Shape { default: own_default.or(shape.default), ..shape })
    }

    /// Resolves a JSON Pointer into the schema, unless it forms a cycle.
    fn follow(&mut self, reference: &str, trail: usize) -> Option<Source<'a>> {
        let target = resolve(self.root, reference)?;

        let mut earlier = iter::successors(Some(trail), |index| self.hops[*index].previous);
        if earlier.any(|index| ptr::eq(self.hops[index].target, target)) {
            return None;
        }
        self.hops.push(Hop { target, previous: Some(trail) });
        Some(Source::Schema { schema: target, trail: self.hops.len() - 1 })
    }

    /// Reads the schema's own keywords, ignoring references, combinators and conditionals.
    fn read_own_keywords(&mut self, schema: &'a Value, trail: usize) -> Shape<'a> {
        let allowed = enum_values(schema);
        let mut shape = Shape::of(read_types(schema, allowed));
        shape.allowed = allowed.map(|values| values.iter().collect());
        shape.default = read_default(schema);
        shape.item = read_item(schema, trail);
        shape.openness = self.openness(schema);

        let patterns = schema["patternProperties"].as_object().into_iter().flat_map(Map::values);
        let mut unlisted: Vec<_> =
            patterns.chain(UNLISTED.map(|keyword| &schema[keyword])).collect();
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            if is_listable(name) {
                shape.properties.insert(name, Source::Schema { schema: property, trail });
            } else {
                shape.openness = Openness::Open;
                unlisted.push(property);
            }
        }
        shape.has_unlisted_defaults =
            schema[UNLISTED_DEFAULTS] == true || self.defaults.find_in(unlisted).any();

        // A name that is required is allowed, even if `properties` omits it.
        for name in one_or_many(&schema["required"]).iter().filter_map(Value::as_str) {
            if is_listable(name) {
                shape.required.insert(name);
                shape.properties.entry(name).or_insert(Source::Anything);
            } else {
                shape.openness = Openness::Open;
            }
        }
        shape
    }

    fn openness(&self, schema: &Value) -> Openness {
        let unlisted = UNLISTED.map(|keyword| &schema[keyword]);
        let has_patterns =
            schema["patternProperties"].as_object().is_some_and(|map| !map.is_empty());
        if has_patterns || unlisted.iter().any(|value| !value.is_null() && **value != false) {
            return Openness::Open;
        }

        // Some generators describe a free-form nested object with an empty list of properties.
        let properties = schema["properties"].as_object();
        let lists_properties = properties.is_some_and(|map| self.is_root || !map.is_empty());
        if lists_properties || unlisted.iter().any(|value| **value == false) {
            Openness::Closed
        } else {
            Openness::Unstated
        }
    }
}

fn read_default(schema: &Value) -> Option<DeclaredDefault> {
    match literal::text(&schema["default"], limits::ARGUMENT_DEFAULT_MAX_BYTES) {
        Some(json) => Some(DeclaredDefault::Known(json)),
        None => has_default(schema).then_some(DeclaredDefault::Unknown),
    }
}

fn is_listable(name: &str) -> bool {
    name.len() <= limits::PROPERTY_NAME_MAX_BYTES && !name.contains(characters::is_control)
}

/// Returns the declared types, or those that the other keywords imply.
fn read_types(schema: &Value, allowed: Option<&[Value]>) -> Types {
    let names = one_or_many(&schema["type"]);
    if !names.is_empty() {
        names.iter().map(Types::named).fold(Types::NONE, Types::union)
    } else if let Some(values) = allowed {
        values.iter().map(Types::of).fold(Types::NONE, Types::union)
    } else if schema["properties"].is_object() {
        Types::OBJECT
    } else if !schema["items"].is_null() {
        Types::ARRAY
    } else {
        Types::ALL
    }
}

fn enum_values(schema: &Value) -> Option<&[Value]> {
    if let Some(value) = schema.get("const") {
        return Some(slice::from_ref(value));
    }
    let values = schema["enum"].as_array()?;
    (1..=limits::ENUM_VALUES_MAX).contains(&values.len()).then_some(values)
}

/// Returns the schema for an array's items. A tuple becomes a union of its positions.
fn read_item(schema: &Value, trail: usize) -> Option<Source<'_>> {
    let mut alternatives: Vec<_> =
        ITEMS.iter().flat_map(|keyword| subschemas(&schema[keyword], trail)).collect();
    if alternatives.is_empty() {
        return None;
    }

    let rest = if schema["items"].is_array() { "additionalItems" } else { "items" };
    if schema[rest].is_null() {
        alternatives.push(Source::Anything);
    }
    Some(Source::AnyOf(alternatives))
}

fn subschemas(value: &Value, trail: usize) -> impl Iterator<Item = Source<'_>> {
    one_or_many(value).iter().map(move |schema| Source::Schema { schema, trail })
}

/// Returns the steps that one JSON value adds to the budget. A long default adds more, because it
/// takes longer to read.
fn steps_for(value: &Value) -> usize {
    let reference = if value["$ref"].is_string() { STEPS_PER_REFERENCE } else { 0 };
    STEPS_PER_VALUE + reference + value.as_str().map_or(0, str::len) / 2
}
