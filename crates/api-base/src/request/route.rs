//! Route metadata that layers and tests read from the OpenAPI document.

use serde_json::Value;

/// The credentials that a route accepts. A route that lists none is public.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Access {
    /// The permissions that an API key needs. Empty if the route accepts no API key.
    pub permissions: Vec<String>,
    /// Whether the route accepts any API key.
    pub any_api_key: bool,
    /// Whether the route accepts an operator key.
    pub operator: bool,
    /// Whether the route accepts any person. Routes that accept API keys also accept people with
    /// the same permissions.
    pub any_person: bool,
    /// Whether the route takes the access token of a tool's caller, and no other credential.
    pub access_token: bool,
    /// Whether the route takes a resource's gateway secret, and no other credential.
    pub gateway_secret: bool,
}

impl Access {
    /// Whether the route needs no key.
    pub fn is_public(&self) -> bool {
        *self == Self::default()
    }
}

/// A route and the keys that it accepts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Route {
    /// `GET`, `POST`, …
    pub method: String,
    /// The pattern, such as `/v1/agents/{id}`.
    pub path: String,
    /// The keys that the route accepts.
    pub access: Access,
    /// Whether the route takes a body.
    pub has_body: bool,
    /// The response statuses that are documented for the route.
    pub statuses: Vec<u16>,
}

/// Returns every route in an OpenAPI document.
pub fn all(document: &Value) -> Vec<Route> {
    let mut table = Vec::new();
    for (path, item) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in item.as_object().into_iter().flatten() {
            table.push(Route {
                method: method.to_uppercase(),
                path: path.clone(),
                access: access(operation),
                has_body: !operation["requestBody"].is_null(),
                statuses: statuses(operation),
            });
        }
    }
    table
}

pub fn access(operation: &Value) -> Access {
    let mut access = Access::default();
    for requirement in operation["security"].as_array().into_iter().flatten() {
        let named = requirement["api_key"].as_array().into_iter().flatten();
        access.permissions.extend(named.filter_map(Value::as_str).map(str::to_owned));
        access.any_api_key |= requirement["api_key"].as_array().is_some_and(Vec::is_empty);
        access.operator |= !requirement["operator_key"].is_null();
        access.any_person |= !requirement["session"].is_null();
        access.access_token |= !requirement["access_token"].is_null();
        access.gateway_secret |= !requirement["gateway_secret"].is_null();
    }
    access
}

fn statuses(operation: &Value) -> Vec<u16> {
    let responses = operation["responses"].as_object().into_iter().flatten();
    responses.filter_map(|(status, _)| status.parse().ok()).collect()
}

pub fn has_query(operation: &Value) -> bool {
    let mut parameters = operation["parameters"].as_array().into_iter().flatten();
    parameters.any(|parameter| parameter["in"] == "query")
}
