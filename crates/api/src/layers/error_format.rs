//! Selects a request's error format: problem details (RFC 9457), OAuth errors (RFC 6749, section
//! 5.2) or HTML.
//!
//! The path determines the format, because a node that is starting, at capacity or cut off from the
//! voters rejects requests before any handler runs.

use authrai_api_base::problem::{take_problem, with_converted_problem_body, with_problem_body};
use axum::{
    http::{HeaderValue, Request, header},
    response::{IntoResponse, Response},
};

use crate::oauth::{challenge_for, is_endpoint, is_metadata, oauth_for, without_server_error};
use crate::pages::layout::Page;

/// The error format that a client expects.
#[derive(Clone, Copy)]
pub enum ErrorFormat {
    /// `application/problem+json`.
    Problem,
    /// Problem details for the authorization server metadata routes, which never return a 5xx.
    Metadata,
    /// An HTML page.
    Page,
    /// A SCIM error (RFC 7644, section 3.12).
    Scim,
    /// An object with `error` and `error_description`.
    OAuth {
        /// The `WWW-Authenticate` value for a 401.
        challenge: Option<&'static str>,
    },
}

impl ErrorFormat {
    /// Returns the format that the sender of `request` expects.
    pub fn of<B>(request: &Request<B>) -> Self {
        match request.uri().path() {
            path if path.starts_with("/scim/") => Self::Scim,
            path if is_endpoint(path) => {
                Self::OAuth { challenge: challenge_for(request.headers()) }
            }
            path if is_metadata(path) => Self::Metadata,
            path if is_page(path) => Self::Page,
            _ => Self::Problem,
        }
    }

    /// Renders any error body and adds this format's common headers.
    pub fn finish(self, response: impl IntoResponse, request_id: &str) -> Response {
        let response = response.into_response();
        match self {
            Self::Problem => with_problem_body(response, request_id),
            Self::Page => with_problem_page(response, request_id),
            Self::Scim => crate::scim::error::finish(response, request_id),
            Self::Metadata => with_oauth_headers(with_converted_problem_body(
                response,
                request_id,
                without_server_error,
            )),
            Self::OAuth { challenge } => {
                with_oauth_headers(with_converted_problem_body(response, request_id, |problem| {
                    oauth_for(challenge, problem)
                }))
            }
        }
    }
}

/// Returns whether `path` serves an HTML page.
pub fn is_page(path: &str) -> bool {
    path.starts_with("/sign-in")
        || path.starts_with("/approvals/")
        || path.starts_with("/upstreams/")
        || path == "/oauth/authorize"
        || (path.starts_with("/o/") && path.ends_with("/oauth/authorize"))
}

/// Renders an error response's problem as a page, keeping its other headers.
fn with_problem_page(mut response: Response, request_id: &str) -> Response {
    let Some(problem) = take_problem(&mut response) else { return response };
    let (page, body) = Page::of_problem(&problem, request_id).into_response().into_parts();

    let (mut parts, _) = response.into_parts();
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.extend(page.headers);
    if let Some(seconds) = problem.retry_after_s {
        parts.headers.insert(header::RETRY_AFTER, seconds.into());
    }
    Response::from_parts(parts, body)
}

/// Adds CORS headers, and forbids caching (RFC 6749, section 5.1) unless the response sets its own
/// cache lifetime.
fn with_oauth_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    if !headers.contains_key(header::CACHE_CONTROL) {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert(header::PRAGMA, HeaderValue::from_static("no-cache"));
    }
    response
}

#[cfg(test)]
mod tests {
    use authrai_api_base::problem::{Code, Extension};

    use super::*;

    #[test]
    fn consent_paths_are_pages() {
        assert!(is_page("/oauth/authorize"));
        assert!(is_page("/o/acme/live/oauth/authorize"));
    }

    #[test]
    fn forward_auth_keeps_its_challenge_on_a_subpath_that_resembles_a_page() {
        let request = Request::get("/v1/forward-auth/oauth/authorize").body(()).unwrap();
        let challenge = r#"Bearer realm="authrai", scope="db.read""#;
        let problem = Code::INVALID_TOKEN
            .problem("The token is invalid.")
            .with(Extension::Challenge(challenge.to_owned()));

        let response = ErrorFormat::of(&request).finish(problem, "req_1");

        assert_eq!(response.status().as_u16(), 401);
        assert_eq!(response.headers()[header::CONTENT_TYPE], "application/problem+json");
        assert_eq!(response.headers()[header::WWW_AUTHENTICATE], challenge);
    }
}
