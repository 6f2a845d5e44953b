//! Refuses every query parameter on the routes that have none, and every field on the writing routes
//! that take no body.
//!
//! A route with parameters or a body reads them with an extractor, which refuses unknown names. The
//! others ignore both, so a misspelt or misplaced input would have no effect. The OpenAPI document
//! lists the routes, so no handler needs a check of its own. This module must not know the names of
//! parameters.

use std::{collections::HashMap, sync::Arc};

use axum::{
    body::{Body, HttpBody},
    extract::{MatchedPath, Request},
    http::Method,
};

use super::{
    body::{read, receive},
    fields::{Fields, FromFields},
    query,
};
use crate::api::{openapi::route::Route, problem::Problem};

/// Longest body whose fields a refusal names. The caller is not known yet, so no more is parsed.
const NAMED_MAX_BYTES: usize = 1_024;

/// The API's routes, to find those without query parameters or a body, by path. Clones share them.
#[derive(Debug, Clone)]
pub struct Parameterless(Arc<HashMap<String, Vec<Route>>>);

/// A body without fields.
struct NoFields;

impl FromFields for NoFields {
    fn read(_: &mut Fields) -> Option<Self> {
        Some(Self)
    }
}

impl Parameterless {
    /// Selects the routes below `/v1`.
    pub fn of(routes: Vec<Route>) -> Self {
        let mut by_path = HashMap::<_, Vec<_>>::new();
        for route in routes.into_iter().filter(|route| route.path.starts_with("/v1/")) {
            by_path.entry(route.path.clone()).or_default().push(route);
        }
        Self(Arc::new(by_path))
    }

    fn route(&self, request: &Request) -> Option<&Route> {
        let path = request.extensions().get::<MatchedPath>()?;
        let method = match request.method() {
            &Method::HEAD => &Method::GET,
            other => other,
        };
        self.0.get(path.as_str())?.iter().find(|route| route.method == method.as_str())
    }

    /// Returns the request, unless it has a body with fields and its route takes none.
    ///
    /// # Errors
    ///
    /// A 422 that names each field, or the errors of a body that cannot be read.
    pub async fn check_body(&self, request: Request) -> Result<Request, Problem> {
        let is_empty = request.method().is_safe() || request.body().is_end_stream();
        if is_empty || self.route(&request).is_none_or(|route| route.has_body) {
            return Ok(request);
        }
        let (parts, body) = request.into_parts();
        let bytes = receive(&parts, body).await?;
        if bytes.len() > NAMED_MAX_BYTES {
            return Err(Problem::invalid_field("body", "must be empty: this route takes none"));
        }
        if !matches!(bytes.trim_ascii(), b"" | b"{}") {
            read::<NoFields>(&parts, bytes, false).await?;
        }
        Ok(Request::from_parts(parts, Body::empty()))
    }

    /// Checks the query string of a request.
    ///
    /// # Errors
    ///
    /// A 422 that names each parameter, if the route has none.
    pub fn check(&self, request: &Request) -> Result<(), Problem> {
        let Some(given) = request.uri().query().filter(|it| !it.is_empty()) else { return Ok(()) };
        match self.route(request).is_some_and(|route| !route.has_query) {
            true => query::read::<()>(given),
            false => Ok(()),
        }
    }
}
