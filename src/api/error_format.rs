//! The format of a request's errors: problems (RFC 9457), or the errors of OAuth (RFC 6749, section 5.2).
//!
//! The path decides, and not the handler, because a node that starts, is full or cannot reach a voter
//! refuses a request before any handler runs. Must not know the cause of an error.

use axum::{
    http::{HeaderValue, Request, header},
    response::{IntoResponse, Response},
};

use super::{
    oauth::{challenge_for, is_endpoint, oauth_for},
    problem::{with_converted_problem_body, with_problem_body},
};

/// The errors that a client can read.
#[derive(Clone, Copy)]
pub enum ErrorFormat {
    /// `application/problem+json`.
    Problem,
    /// An object with `error` and `error_description`.
    OAuth {
        /// The `WWW-Authenticate` of a 401.
        challenge: Option<&'static str>,
    },
}

impl ErrorFormat {
    /// Returns the format that the sender of `request` expects.
    pub fn of<B>(request: &Request<B>) -> Self {
        match is_endpoint(request.uri().path()) {
            true => Self::OAuth { challenge: challenge_for(request.headers()) },
            false => Self::Problem,
        }
    }

    /// Writes the body of an error. Adds the headers that every answer of an OAuth endpoint has: no cache
    /// keeps it (RFC 6749, section 5.1), and programs in browsers can read it.
    pub fn finish(self, answer: impl IntoResponse, request_id: &str) -> Response {
        let response = answer.into_response();
        let Self::OAuth { challenge } = self else {
            return with_problem_body(response, request_id);
        };
        let convert = |problem| oauth_for(challenge, problem);
        let mut response = with_converted_problem_body(response, request_id, convert);
        for (name, value) in [
            (header::CACHE_CONTROL, "no-store"),
            (header::PRAGMA, "no-cache"),
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        ] {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}
