//! Rejects query parameters on routes that take none, and body fields on write routes that take no
//! body.
//!
//! Routes with parameters or a body use extractors that reject unknown names. Other routes would
//! silently ignore misspelled or misplaced input. The routes come from the OpenAPI document, so
//! handlers need no check of their own.

use std::mem;

use axum::{
    body::{Body, HttpBody},
    extract::Request,
};

use super::{
    body::{read, receive},
    fields::{Fields, FromFields},
    query,
};
use crate::problem::{ApiResult, Problem};

/// An unexpected body up to this size is parsed, so that the error can list its fields. The limit
/// is small because the caller is not yet authenticated.
const NAMED_MAX_BYTES: usize = 1_024;

/// A body without fields.
struct NoFields;

impl FromFields for NoFields {
    fn read(_: &mut Fields) -> Option<Self> {
        Some(Self)
    }
}

/// Rejects the request's query parameters unless its route `takes_query`, and its body fields unless
/// the route `takes_body`.
///
/// # Errors
///
/// A 422 that lists each parameter or field, or an error if the body cannot be read.
pub async fn check(request: &mut Request, takes_query: bool, takes_body: bool) -> ApiResult<()> {
    if !takes_query && let Some(query) = request.uri().query() {
        query::read::<()>(query)?;
    }

    if takes_body || request.method().is_safe() || request.body().is_end_stream() {
        return Ok(());
    }
    // Boxed, so that the futures of all other requests stay small.
    Box::pin(expect_no_fields(request)).await
}

async fn expect_no_fields(request: &mut Request) -> ApiResult<()> {
    let (parts, body) = mem::take(request).into_parts();
    let bytes = receive(&parts, body).await?;

    if bytes.len() > NAMED_MAX_BYTES {
        return Err(Problem::invalid_field("body", "must be empty: this route takes no body"));
    }
    if !matches!(bytes.trim_ascii(), b"" | b"{}") {
        let is_signed = false;
        read::<NoFields>(&parts, bytes, is_signed).await?;
    }
    *request = Request::from_parts(parts, Body::empty());
    Ok(())
}
