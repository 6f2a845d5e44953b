//! Looks for defaults in the parts of a schema that its signature leaves out.
//!
//! Ignoring such a default would be unsafe. Suppose that `force` defaults to `true` and a call
//! omits it. The condition `has(force) && force` would be false, yet the tool would run with
//! `force` enabled.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{
    keywords::{
        ITEMS, REFERENCES, UNLISTED, UNLISTED_DEFAULTS, conditionals, has_default, one_or_many,
        resolve, values_in, width,
    },
    shape::Source,
};

/// Where a value's schemas may have defaults.
#[derive(Clone, Copy, Default)]
pub(super) struct DefaultLocations {
    pub own: bool,
    /// Whether a member at any depth may have a default.
    pub nested: bool,
}

impl DefaultLocations {
    const ANYWHERE: Self = Self { own: true, nested: true };

    pub const fn any(self) -> bool {
        self.own || self.nested
    }
}

/// Searches a schema for defaults, with a bounded amount of work. If the search cannot finish, it
/// assumes that there is a default.
pub(super) struct DefaultFinder<'a> {
    root: &'a Value,
    root_has_defaults: bool,
    steps: usize,
}

impl<'a> DefaultFinder<'a> {
    pub fn new(root: &'a Value, steps: usize) -> Self {
        let root_has_defaults =
            values_in(root).any(|value| has_default(value) || value[UNLISTED_DEFAULTS] == true);
        Self { root, root_has_defaults, steps }
    }

    pub fn find<'s>(
        &mut self,
        sources: impl IntoIterator<Item = &'s Source<'a>>,
    ) -> DefaultLocations
    where
        'a: 's,
    {
        let mut pending: Vec<_> = sources.into_iter().collect();
        let mut schemas = Vec::new();
        while let Some(source) = pending.pop() {
            match source {
                Source::Schema { schema, .. } => schemas.push(*schema),
                Source::AllOf(sources) | Source::AnyOf(sources) => pending.extend(sources),
                Source::Anything | Source::Nothing => {}
            }
        }
        self.find_in(schemas)
    }

    pub fn find_in(&mut self, schemas: Vec<&'a Value>) -> DefaultLocations {
        if !self.root_has_defaults {
            return DefaultLocations::default();
        }
        self.search(schemas).unwrap_or(DefaultLocations::ANYWHERE)
    }

    /// Returns `None` if the steps run out, or a reference cannot be followed.
    fn search(&mut self, schemas: Vec<&'a Value>) -> Option<DefaultLocations> {
        let mut locations = DefaultLocations::default();
        let mut followed = BTreeSet::new();
        let mut pending: Vec<_> = schemas.into_iter().map(|schema| (schema, false)).collect();

        while let Some((schema, is_nested)) = pending.pop() {
            if !schema.is_object() || (is_nested && locations.nested) {
                continue;
            }
            self.steps = self.steps.checked_sub(1 + width(schema))?;

            locations.own |= !is_nested && has_default(schema);
            locations.nested |=
                (is_nested && has_default(schema)) || schema[UNLISTED_DEFAULTS] == true;

            for reference in REFERENCES.iter().filter_map(|keyword| schema[keyword].as_str()) {
                let target = resolve(self.root, reference)?;
                if followed.insert((reference, is_nested)) {
                    pending.push((target, is_nested));
                }
            }
            pending.extend(same_value_subschemas(schema).map(|other| (other, is_nested)));
            pending.extend(member_subschemas(schema).map(|member| (member, true)));
        }
        Some(locations)
    }
}

/// Returns the subschemas that describe the same value as `schema`.
fn same_value_subschemas(schema: &Value) -> impl Iterator<Item = &Value> {
    let keywords = ["allOf", "anyOf", "oneOf"].into_iter();
    keywords.flat_map(|keyword| one_or_many(&schema[keyword])).chain(conditionals(schema))
}

/// Returns the subschemas that describe members and items.
fn member_subschemas(schema: &Value) -> impl Iterator<Item = &Value> {
    let named = ["properties", "patternProperties"].map(|keyword| schema[keyword].as_object());
    let others =
        ITEMS.into_iter().chain(UNLISTED).flat_map(|keyword| one_or_many(&schema[keyword]));
    named.into_iter().flatten().flat_map(Map::values).chain(others)
}
