//! Rejects query parameters on routes that take none, and body fields on write routes that take no
//! body.
//!
//! Routes with parameters or a body use extractors that reject unknown names. Other routes would
//! silently ignore misspelled or misplaced input. The routes come from the OpenAPI document, so
//! handlers need no check of their own.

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
use crate::{problem::Problem, request::route::Route};

/// An unexpected body up to this size is parsed, so that the error can list its fields. The limit
/// is small because the caller is not yet authenticated.
const NAMED_MAX_BYTES: usize = 1_024;

/// The API's routes by path, used to find those without query parameters or a body. Cheap to clone.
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
    /// Selects the routes under `/v1`.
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

    /// Rejects a request that has body fields on a route that takes none.
    ///
    /// # Errors
    ///
    /// A 422 that lists each field, or an error if the body cannot be read.
    pub async fn check_body(&self, request: Request) -> Result<Request, Problem> {
        let is_empty = request.method().is_safe() || request.body().is_end_stream();
        if is_empty || self.route(&request).is_none_or(|route| route.has_body) {
            return Ok(request);
        }
        // Boxed, so that the futures of all other requests stay small.
        Box::pin(expect_no_fields(request)).await
    }

    /// Checks the query string of a request.
    ///
    /// # Errors
    ///
    /// A 422 that lists each parameter, if the route takes none.
    pub fn check(&self, request: &Request) -> Result<(), Problem> {
        let query = request.uri().query().unwrap_or_default();
        if query.is_empty() || self.route(request).is_none_or(|route| route.has_query) {
            return Ok(());
        }
        query::read::<()>(query)
    }
}

async fn expect_no_fields(request: Request) -> Result<Request, Problem> {
    let (parts, body) = request.into_parts();
    let bytes = receive(&parts, body).await?;

    if bytes.len() > NAMED_MAX_BYTES {
        return Err(Problem::invalid_field("body", "must be empty: this route takes no body"));
    }
    if !matches!(bytes.trim_ascii(), b"" | b"{}") {
        let is_signed = false;
        read::<NoFields>(&parts, bytes, is_signed).await?;
    }
    Ok(Request::from_parts(parts, Body::empty()))
}
