//! Shapes: the constraints that one or more schemas place on a single value.
//!
//! A shape covers one level. The schemas of properties and items stay unread until there is room
//! for them, so a schema that expands exponentially is never expanded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::node::{DeclaredDefault, Kind};

/// Schemas that describe one value, and have not been read yet.
pub(super) enum Source<'a> {
    /// `trail` identifies the references that led to the schema.
    Schema {
        schema: &'a Value,
        trail: usize,
    },
    AllOf(Vec<Self>),
    AnyOf(Vec<Self>),
    Anything,
    Nothing,
}

/// A set of JSON types. `null` is left out, because every argument may be `null`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Types(u8);

impl Types {
    pub const NONE: Self = Self(0);
    const BOOL: Self = Self(1);
    const INTEGER: Self = Self(2);
    /// Includes the integers.
    const NUMBER: Self = Self(2 | 4);
    const STRING: Self = Self(8);
    pub const ARRAY: Self = Self(16);
    pub const OBJECT: Self = Self(32);
    pub const ALL: Self = Self(63);

    /// Reads one name from the `type` keyword.
    pub fn named(name: &Value) -> Self {
        match name.as_str() {
            Some("null") => Self::NONE,
            Some("boolean") => Self::BOOL,
            Some("integer") => Self::INTEGER,
            Some("number") => Self::NUMBER,
            Some("string") => Self::STRING,
            Some("array") => Self::ARRAY,
            Some("object") => Self::OBJECT,
            _ => Self::ALL,
        }
    }

    pub fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::NONE,
            Value::Bool(_) => Self::BOOL,
            Value::Number(number) if number.is_f64() => Self::NUMBER,
            Value::Number(_) => Self::INTEGER,
            Value::String(_) => Self::STRING,
            Value::Array(_) => Self::ARRAY,
            Value::Object(_) => Self::OBJECT,
        }
    }

    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    fn contains(self, other: Self) -> bool {
        self.intersection(other) == other
    }
}

/// Whether a schema allows unlisted names. If several schemas apply, a later variant takes
/// precedence over an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Openness {
    /// Open, unless another schema for the same value closes it.
    Unstated,
    Closed,
    Open,
}

/// One level of a schema, with its references and combinations resolved.
pub(super) struct Shape<'a> {
    pub types: Types,
    pub default: Option<DeclaredDefault>,
    /// Whether a member that is not in `properties` may have a default, at any depth.
    pub has_unlisted_defaults: bool,
    pub allowed: Option<Vec<&'a Value>>,
    pub properties: BTreeMap<&'a str, Source<'a>>,
    pub required: BTreeSet<&'a str>,
    pub openness: Openness,
    pub item: Option<Source<'a>>,
}

impl<'a> Shape<'a> {
    /// Returns the shape of any value of these types.
    pub const fn of(types: Types) -> Self {
        Self {
            types,
            default: None,
            has_unlisted_defaults: false,
            allowed: None,
            properties: BTreeMap::new(),
            required: BTreeSet::new(),
            openness: Openness::Unstated,
            item: None,
        }
    }

    pub fn kind(&self) -> Kind {
        match self.types {
            Types::BOOL => Kind::Bool,
            Types::INTEGER => Kind::Integer,
            Types::NUMBER => Kind::Number,
            Types::STRING => Kind::String,
            Types::ARRAY => Kind::Array,
            Types::OBJECT if self.openness == Openness::Closed => Kind::ClosedObject,
            Types::OBJECT => Kind::OpenObject,
            _ => Kind::Dyn,
        }
    }

    /// Returns the cost of building or combining this shape, in steps.
    pub fn steps(&self) -> usize {
        let default = self.default.as_ref().and_then(DeclaredDefault::json).map_or(0, str::len);
        let allowed = self.allowed.as_ref().map_or(0, Vec::len);
        1 + self.properties.len() + self.required.len() + default / 16 + allowed / 8
    }

    /// Returns the schemas of the properties and the item.
    pub fn children(&self) -> impl Iterator<Item = &Source<'a>> {
        self.properties.values().chain(&self.item)
    }

    /// Combines shapes that must all hold. If several have an enum, only the first enum is kept.
    pub fn all_of(shapes: Vec<Self>) -> Self {
        let mut all = Self::of(Types::ALL);
        let mut properties: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut items = Vec::new();
        for shape in shapes {
            all.types = all.types.intersection(shape.types);
            all.default = match (all.default, shape.default) {
                (Some(earlier), Some(later)) if earlier != later => Some(DeclaredDefault::Unknown),
                (earlier, later) => earlier.or(later),
            };
            all.has_unlisted_defaults |= shape.has_unlisted_defaults;
            all.allowed = all.allowed.or(shape.allowed);
            all.openness = all.openness.max(shape.openness);
            all.required.extend(shape.required);
            items.extend(shape.item);
            for (name, source) in shape.properties {
                properties.entry(name).or_default().push(source);
            }
        }

        for (name, sources) in properties {
            all.properties.insert(name, Source::AllOf(sources));
        }
        all.item = (!items.is_empty()).then_some(Source::AllOf(items));
        all
    }

    /// Combines alternatives. The result admits whatever one of them admits.
    pub fn any_of(mut shapes: Vec<Self>) -> Self {
        shapes.retain(|shape| shape.types != Types::NONE);
        let mut any =
            Self::of(shapes.iter().map(|shape| shape.types).fold(Types::NONE, Types::union));

        let default = shapes.first().and_then(|shape| shape.default.clone());
        if shapes.iter().all(|shape| shape.default == default) {
            any.default = default;
        } else {
            any.default = Some(DeclaredDefault::Unknown);
        }
        any.has_unlisted_defaults = shapes.iter().any(|shape| shape.has_unlisted_defaults);

        let enums: Option<Vec<_>> = shapes.iter_mut().map(|shape| shape.allowed.take()).collect();
        any.allowed = enums.map(|enums| enums.concat());

        if shapes.iter().any(|shape| shape.item.is_some()) {
            let arrays = shapes.iter_mut().filter(|shape| shape.types.contains(Types::ARRAY));
            let items = arrays.map(|array| array.item.take().unwrap_or(Source::Anything));
            any.item = Some(Source::AnyOf(items.collect()));
        }

        shapes.retain(|shape| shape.types.contains(Types::OBJECT));
        any.unite_objects(shapes);
        any
    }

    fn unite_objects(&mut self, objects: Vec<Self>) {
        let Some(first) = objects.first() else { return };
        self.required = first.required.clone();

        let total = objects.len();
        let unclosed = objects.iter().filter(|object| object.openness != Openness::Closed).count();
        if unclosed == 0 {
            self.openness = Openness::Closed;
        } else if objects.iter().any(|object| object.openness == Openness::Open) {
            self.openness = Openness::Open;
        }

        let mut properties: BTreeMap<_, Alternatives<'a>> = BTreeMap::new();
        for object in objects {
            self.required.retain(|name| object.required.contains(name));
            for (name, source) in object.properties {
                let alternatives = properties.entry(name).or_default();
                alternatives.sources.push(source);
                alternatives.unclosed += usize::from(object.openness != Openness::Closed);
            }
        }

        for (name, alternatives) in properties {
            let mut sources = alternatives.sources;
            if alternatives.unclosed < unclosed {
                // Some alternative allows this name without declaring it, so any value is valid.
                sources.push(Source::Anything);
            } else if sources.len() < total {
                sources.push(Source::Nothing);
            }
            self.properties.insert(name, Source::AnyOf(sources));
        }
    }
}

/// One property's schemas across the alternatives of a union.
#[derive(Default)]
struct Alternatives<'a> {
    sources: Vec<Source<'a>>,
    /// How many of `sources` come from an alternative that is not a closed object.
    unclosed: usize,
}
