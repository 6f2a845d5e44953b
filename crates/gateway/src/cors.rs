//! Which web pages may call the gateway (the Fetch standard's CORS protocol).

use axum::{
    http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header},
    response::{IntoResponse, Response},
};

use crate::{config::Config, rejection::Rejection};

/// Returns the request's origin, if it has one.
///
/// # Errors
/// If the origin is not allowed. MCP requires this check to prevent DNS rebinding attacks.
pub fn origin(config: &Config, headers: &HeaderMap) -> Result<Option<HeaderValue>, Rejection> {
    if headers.get_all(header::ORIGIN).iter().all(|origin| is_allowed(config, origin)) {
        return Ok(headers.get(header::ORIGIN).cloned());
    }

    let detail = "Pages from this origin cannot call the gateway. Add it to allowed_origins.";
    Err(Rejection::new(StatusCode::FORBIDDEN, "origin_not_allowed", detail))
}

fn is_allowed(config: &Config, origin: &HeaderValue) -> bool {
    *origin == config.public_url || config.allowed_origins.iter().any(|allowed| origin == allowed)
}

/// Responds to a preflight request from an allowed origin. Returns `None` for other requests.
pub fn preflight<B>(request: &Request<B>) -> Option<Response> {
    if request.method() != Method::OPTIONS {
        return None;
    }
    let method = request.headers().get(header::ACCESS_CONTROL_REQUEST_METHOD)?;

    let mut headers = HeaderMap::new();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, method.clone());
    if let Some(names) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, 600.into());
    Some((StatusCode::NO_CONTENT, headers).into_response())
}

/// Lets pages from `origin` read a response.
pub fn allow(response: &mut Response, origin: HeaderValue) {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
}
