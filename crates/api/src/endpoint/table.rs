//! Looks up a route's declaration.

use std::collections::HashMap;

use authrai_api_base::request::route::has_query;
use axum::http::Method;
use serde_json::Value;

use super::declaration::Endpoint;

/// The declarations of all routes, by path pattern.
#[derive(Debug, Default)]
pub struct Endpoints {
    by_path: HashMap<String, Vec<Entry>>,
}

#[derive(Debug)]
struct Entry {
    /// `None` matches every method.
    method: Option<Method>,
    endpoint: Endpoint,
}

impl Endpoints {
    /// Returns the declaration for `method` and a pattern such as `/v1/agents/{id}`. Like the
    /// router, this treats HEAD as GET.
    pub fn get(&self, method: &Method, path: &str) -> Option<&Endpoint> {
        let method = if method == Method::HEAD { &Method::GET } else { method };
        let entries = self.by_path.get(path)?;
        let entry = entries
            .iter()
            .find(|entry| entry.method.as_ref() == Some(method))
            .or_else(|| entries.iter().find(|entry| entry.method.is_none()))?;
        Some(&entry.endpoint)
    }

    /// Returns the first declaration at `path` that is not for GET.
    pub(crate) fn first_non_get(&self, path: &str) -> Option<&Endpoint> {
        let entry =
            self.by_path.get(path)?.iter().find(|entry| entry.method != Some(Method::GET))?;
        Some(&entry.endpoint)
    }

    /// Completes each declaration with the input that the OpenAPI `document` describes.
    pub(crate) fn fit_to_document(&mut self, document: &Value) {
        for (path, entries) in &mut self.by_path {
            for Entry { method, endpoint } in entries {
                let Some(method) = method else { continue };
                let operation = &document["paths"][path][method.as_str().to_lowercase()];
                endpoint.body_limit.fit_to_schema(document, operation);
                if path.starts_with("/v1/") && !operation.is_null() {
                    endpoint.takes_query = has_query(operation);
                    endpoint.takes_body = !operation["requestBody"].is_null();
                }
            }
        }
    }

    pub(super) fn insert(&mut self, method: Option<Method>, path: &str, endpoint: Endpoint) {
        self.by_path.entry(path.to_owned()).or_default().push(Entry { method, endpoint });
    }

    pub(super) fn merge(&mut self, other: Self) {
        for (path, entries) in other.by_path {
            self.by_path.entry(path).or_default().extend(entries);
        }
    }

    /// Returns each route's method (`*` for any), path and declaration, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str, &Endpoint)> {
        self.by_path.iter().flat_map(|(path, entries)| {
            entries.iter().map(move |Entry { method, endpoint }| {
                (method.as_ref().map_or("*", Method::as_str), path.as_str(), endpoint)
            })
        })
    }
}
