//! Per-route JSON body limits, derived from the OpenAPI schemas.
//!
//! The schemas bound every array and object, so new routes need no explicit limits. Any body that
//! matches its schema fits the derived limits, except on unauthenticated routes, which have a lower
//! cap.

use std::{collections::HashMap, sync::Arc};

use authrai_token::json::{Limits, OBJECT_VALUES};
use axum::http::Method;
use serde_json::Value;

use crate::limits::{BODY_JSON, BODY_JSON_MARGIN, CONFIGURATION_JSON, OPEN_BODY_VALUES_MAX};

/// Body limits by path and method. Cheap to clone.
#[derive(Debug, Clone)]
pub struct BodyLimits(Arc<HashMap<String, Vec<(String, Limits)>>>);

impl BodyLimits {
    /// Derives the limits from the OpenAPI document.
    pub fn of(document: &Value) -> Self {
        let of_operation = |(method, operation): (&String, &Value)| {
            let schema = operation["requestBody"]["content"]["application/json"].get("schema")?;
            if matches!(operation["tags"][0].as_str(), Some("Configuration" | "Resources")) {
                return Some((method.to_uppercase(), CONFIGURATION_JSON));
            }

            let Limits { values, depth } = largest(document, schema);
            let most = if is_open(operation) { OPEN_BODY_VALUES_MAX } else { BODY_JSON.values };
            let values = (2 * values + BODY_JSON_MARGIN.values).min(most);
            let depth = (depth + BODY_JSON_MARGIN.depth).min(BODY_JSON.depth);
            Some((method.to_uppercase(), Limits { values, depth }))
        };
        let of_path = |(path, item): (&String, &Value)| {
            (path.clone(), members(item).filter_map(of_operation).collect())
        };
        Self(Arc::new(members(&document["paths"]).map(of_path).collect()))
    }

    /// Returns the route's limits, if it accepts JSON.
    pub fn get(&self, method: &Method, route: &str) -> Option<Limits> {
        let found = self.0.get(route)?.iter().find(|(known, _)| known == method.as_str());
        found.map(|(_, limits)| *limits)
    }
}

/// Returns whether the operation needs no credential.
fn is_open(operation: &Value) -> bool {
    let mut ways = operation["security"].as_array().into_iter().flatten();
    ways.any(|way| members(way).next().is_none())
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// Returns the size of the largest value that `schema` permits, up to [`BODY_JSON`].
fn largest(document: &Value, schema: &Value) -> Limits {
    let reference = schema["$ref"].as_str().map(|text| text.trim_start_matches('#'));
    if let Some(target) = reference.and_then(|pointer| document.pointer(pointer)) {
        return largest(document, target);
    }
    if schema["additionalProperties"] == true {
        return BODY_JSON;
    }
    let of = |schema: &Value| largest(document, schema);
    let listed = |name: &str| schema[name].as_array().into_iter().flatten().map(of);
    let repeated = |name: &str, bound: &str| {
        let one = of(schema.get(name).filter(|inner| inner.is_object())?);
        let times = schema[bound].as_f64().map_or(BODY_JSON.values, |times| times as usize);
        Some(Limits { values: one.values.saturating_mul(times).min(BODY_JSON.values), ..one })
    };
    let around =
        |own: usize, inner: Limits| Limits { values: own + inner.values, depth: inner.depth + 1 };
    let properties = members(&schema["properties"]).map(|(_, property)| of(property));
    let object = properties.chain(repeated("additionalProperties", "maxProperties")).reduce(both);
    let forms = [
        object.map(|inner| around(OBJECT_VALUES, inner)),
        repeated("items", "maxItems").map(|inner| around(1, inner)),
        listed("allOf").reduce(both),
    ];
    let forms = forms.into_iter().flatten().chain(listed("oneOf")).chain(listed("anyOf"));
    forms.fold(Limits { values: 1, depth: 0 }, either)
}

fn both(one: Limits, other: Limits) -> Limits {
    Limits { values: one.values + other.values, depth: one.depth.max(other.depth) }
}

fn either(one: Limits, other: Limits) -> Limits {
    Limits { values: one.values.max(other.values), depth: one.depth.max(other.depth) }
}
