//! Problem details, the body of every error response (RFC 9457, `application/problem+json`).
//!
//! A [`Problem`] travels through axum as an extension on an empty response. The request layer
//! renders the body, because only it knows the request ID. We define our own types so that the
//! OpenAPI schemas can be derived from them. Never put a secret in a problem.

mod code;
mod conversions;
pub mod denial;
pub mod error;
pub mod unknown_resource;

use std::borrow::Cow;

use authrai_core::policy::path_in_words;
use authrai_core::{id::PolicyId, limits};
use authrai_scheduling::Full;
use authrai_sys::log_limit::log_limited;
use axum::{
    body::Body,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;

pub use code::Code;

use crate::schema;

/// The media type of every error.
pub const MEDIA_TYPE: &str = "application/problem+json";

/// The result of a handler.
pub type ApiResult<T> = Result<T, Problem>;

/// A validation error for one field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct FieldError {
    /// The invalid body field (such as `scope[2]`), query parameter or header.
    #[schema(examples("ttl"))]
    pub field: String,
    /// What is wrong, and which values are allowed.
    #[schema(examples("must be between 1 and 86400 seconds; got 86401"))]
    pub message: String,
}

/// An API error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The kind of error.
    pub code: Code,
    /// A human-readable explanation of the error and how to fix it.
    pub detail: Cow<'static, str>,
    /// The invalid fields, for a 422 or a 400.
    pub errors: Vec<FieldError>,
    /// Members specific to some error codes.
    pub extension: Option<Box<Extension>>,
    /// Seconds to wait before retrying.
    pub retry_after_s: Option<u32>,
    /// The `WWW-Authenticate` header for a 401.
    pub challenge: Option<&'static str>,
}

/// Problem members specific to some error codes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extension {
    /// The policy that denied the request.
    Policy(PolicyId),
    /// The webhook receiver's response.
    Target(TargetResponse),
    /// The plan limit that was reached.
    PlanLimit(PlanLimit),
    /// Why the node is not ready.
    NotReady(&'static str),
    /// The oldest audit event that the nodes still retain.
    FirstSeq(u64),
    /// All failed checks, most serious first.
    FailedChecks(Vec<Check>),
    /// An OAuth error, which has a different response format.
    OAuth(OAuthError),
    /// The `WWW-Authenticate` header, if it depends on the request.
    Challenge(String),
    /// The `scimType` of a SCIM error.
    ScimType(&'static str),
    /// The detail without the sentence "No changes were made." See [`Code::unchanged`].
    Explanation(String),
}

/// An OAuth error (RFC 6749, section 5.2).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OAuthError {
    /// The kind of error.
    pub error: &'static str,
    /// The pending approval: its ID, its URL, the polling interval in seconds, and the seconds
    /// until it expires.
    pub approval: Option<(String, String, u64, u64)>,
}

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Check {
    /// A stable, machine-readable code for the failure.
    #[schema(value_type = schema::NotReady)]
    pub code: &'static str,
    /// What went wrong and how to fix it.
    pub detail: Cow<'static, str>,
}

/// The receiver's response to a failed webhook test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct TargetResponse {
    /// The HTTP status, or null if there was no response.
    #[schema(required, minimum = 100, maximum = 999)]
    pub response_status: Option<u16>,
    /// The time until the response arrived or the attempt failed, in milliseconds.
    pub latency_ms: u32,
    /// The first KiB of the body, or null if there was no response.
    #[schema(required)]
    pub response_body: Option<String>,
    /// Why the test failed.
    #[schema(value_type = schema::DeliveryError)]
    pub error: &'static str,
}

/// The plan limit that was reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct PlanLimit {
    /// The exhausted quota: `agents`, `tokens_per_month`, `webhooks` or `state_bytes`.
    #[schema(examples("agents"))]
    pub quota: &'static str,
    /// The maximum that the plan allows for `quota`.
    #[schema(examples(25))]
    pub limit: u64,
    /// The current usage.
    #[schema(examples(25))]
    pub usage: u64,
    /// The organization's plan.
    #[schema(examples("free"))]
    pub plan: String,
    /// The smallest plan that would allow the request, or null if there is none.
    #[schema(required, examples("team"))]
    pub upgrade_to: Option<String>,
}

/// The body of an error response.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Problem)]
pub struct ProblemBody<'a> {
    /// The problem type as a URN: `urn:authrai:problem:` followed by the code.
    #[serde(rename = "type")]
    #[schema(examples("urn:authrai:problem:validation_failed"))]
    pub kind: String,
    /// A short summary of the problem type, the same for every occurrence.
    pub title: &'a str,
    /// The HTTP status code.
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    /// A human-readable explanation of the error and how to fix it.
    pub detail: &'a str,
    /// A stable, machine-readable error code.
    pub code: &'a str,
    /// The response's `X-Request-Id`. It also appears in any audit events that the request caused.
    pub request_id: &'a str,
    /// The request's invalid fields.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub errors: &'a [FieldError],
    /// The policy that denied the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schema::PolicyId, required = false)]
    pub policy_id: Option<String>,
    /// The receiver's response, if a webhook test failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = TargetResponse, required = false)]
    pub target: Option<&'a TargetResponse>,
    /// Why the node is not ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schema::NotReady, required = false)]
    pub reason: Option<&'static str>,
    /// The oldest event that the nodes still retain, if the request asked for pruned events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub first_seq: Option<u64>,
    /// For `/readyz`: all failed checks. The first matches `reason`.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub failed_checks: &'a [Check],
    /// Present only in a 402.
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    pub plan_limit: Option<&'a PlanLimit>,
}

impl Code {
    /// Creates a problem with this code and its default headers.
    pub fn problem(self, detail: impl Into<Cow<'static, str>>) -> Problem {
        Problem {
            code: self,
            detail: detail.into(),
            errors: Vec::new(),
            extension: None,
            retry_after_s: matches!(self.status, 429 | 503).then_some(1),
            challenge: (self.status == 401).then_some("Bearer realm=\"authrai\""),
        }
    }

    /// Creates the problem for a command that had no effect. The detail is `cause`, then "No
    /// changes were made.", then `advice`, which may be empty.
    pub fn unchanged(self, cause: &str, advice: &str) -> Problem {
        let space = if advice.is_empty() { "" } else { " " };
        self.problem(format!("{cause} No changes were made.{space}{advice}"))
            .with(Extension::Explanation(format!("{cause}{space}{advice}")))
    }
}

impl Problem {
    /// Explains a failed command without claiming that nothing changed. Use this instead of the
    /// detail if the request's earlier commands succeeded.
    pub fn explanation(&self) -> &str {
        match self.extension.as_deref() {
            Some(Extension::Explanation(explanation)) => explanation,
            _ => &self.detail,
        }
    }

    /// Adapts the problem to a repeatable request that has already committed a command. Clients
    /// take every 429 and 503 except `outcome_unknown` to mean that nothing changed.
    #[must_use]
    pub fn after_write(self) -> Self {
        const TOOK_EFFECT: &str = "Some or all of the changes were made before the request failed.";

        if matches!(self.code.status, 429 | 503) {
            let cause = self.code.title;
            return Code::OUTCOME_UNKNOWN
                .problem(format!("{TOOK_EFFECT} {cause}. Repeat the request."));
        }
        Self { detail: format!("{TOOK_EFFECT} {}", self.explanation()).into(), ..self }
    }

    /// Returns the 422 for a request with these invalid fields.
    pub fn invalid(errors: Vec<FieldError>) -> Self {
        let detail = match errors.as_slice() {
            [only] => {
                let period = if only.message.ends_with('?') { "" } else { "." };
                format!("{} {}{period}", path_in_words(&only.field), only.message)
            }
            many if many.len() >= limits::FIELD_ERRORS_MAX => {
                format!(
                    "{} or more fields are not valid; see errors for the first ones.",
                    many.len()
                )
            }
            many => format!("{} fields are not valid; see errors.", many.len()),
        };
        Self { errors, ..Code::VALIDATION_FAILED.problem(detail) }
    }

    /// Returns the 422 for a request with one invalid field.
    pub fn invalid_field(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::invalid(vec![FieldError { field: field.into(), message: message.into() }])
    }

    /// Returns the error for an exhausted limit. Uses the `node` message if the whole node is at
    /// its limit, and the `client` message if only the client's share is.
    pub fn limit_reached(full: Full, node: &'static str, client: &'static str) -> Self {
        match full {
            Full::Node => Code::OVERLOADED.problem(node),
            Full::Share => Code::LIMIT_REACHED.problem(client),
        }
    }

    /// Sets the code-specific members.
    #[must_use]
    pub fn with(self, extension: impl Into<Option<Extension>>) -> Self {
        Self { extension: extension.into().map(Box::new), ..self }
    }

    /// Sets the seconds to wait before retrying. `None` means that waiting does not help.
    #[must_use]
    pub fn retry_after(self, seconds: impl Into<Option<u64>>) -> Self {
        let retry_after_s =
            seconds.into().map(|seconds| u32::try_from(seconds).unwrap_or(u32::MAX));
        Self { retry_after_s, ..self }
    }

    fn body(&self, request_id: &str) -> Vec<u8> {
        let mut body = ProblemBody {
            kind: format!("urn:authrai:problem:{}", self.code.name),
            title: self.code.title,
            status: self.code.status,
            detail: &self.detail,
            code: self.code.name,
            request_id,
            errors: &self.errors,
            policy_id: None,
            target: None,
            reason: None,
            first_seq: None,
            failed_checks: &[],
            plan_limit: None,
        };

        match self.extension.as_deref() {
            Some(Extension::Policy(id)) => body.policy_id = Some(id.to_string()),
            Some(Extension::Target(response)) => body.target = Some(response),
            Some(Extension::PlanLimit(limit)) => body.plan_limit = Some(limit),
            Some(Extension::NotReady(why)) => body.reason = Some(*why),
            Some(Extension::FirstSeq(seq)) => body.first_seq = Some(*seq),
            Some(Extension::FailedChecks(checks)) => {
                body.reason = checks.first().map(|check| check.code);
                body.failed_checks = checks;
            }
            Some(Extension::OAuth(error)) => return self.oauth_body(error, request_id),
            Some(Extension::Challenge(_) | Extension::ScimType(_) | Extension::Explanation(_))
            | None => {}
        }

        serde_json::to_vec(&body).unwrap_or_default()
    }

    fn oauth_body(&self, error: &OAuthError, request_id: &str) -> Vec<u8> {
        // Keep only the characters that RFC 6749 allows in a description.
        let description: String = self
            .detail
            .chars()
            .filter(|c| matches!(c, ' '..='~') && !matches!(c, '"' | '\\'))
            .collect();
        let mut body = json!({
            "error": error.error,
            "error_description": description,
            "code": self.code.name,
            "request_id": request_id,
        });

        // The detail may quote a reviewer or a rule in any language. If the filter above dropped
        // non-ASCII characters, also send the full text.
        if !self.detail.is_ascii() {
            body["detail"] = json!(self.detail);
        }
        if let Some((id, url, interval_s, expires_in_s)) = &error.approval {
            body["approval_id"] = json!(id);
            body["approval_url"] = json!(url);
            body["interval"] = json!(interval_s);
            body["approval_expires_in"] = json!(expires_in_s);
        }
        body.to_string().into_bytes()
    }

    /// Replaces the status and body of `response`, keeping its other headers.
    pub fn write_to(&self, response: Response, request_id: &str) -> Response {
        let (mut parts, _) = response.into_parts();
        parts.status = self.status();
        parts.headers.remove(header::CONTENT_LENGTH);

        let is_oauth = matches!(self.extension.as_deref(), Some(Extension::OAuth(_)));
        let media_type = if is_oauth { "application/json" } else { MEDIA_TYPE };
        parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
        if let Some(seconds) = self.retry_after_s {
            parts.headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }

        let challenge = match self.extension.as_deref() {
            Some(Extension::Challenge(challenge)) => HeaderValue::from_str(challenge).ok(),
            _ => self.challenge.map(HeaderValue::from_static),
        };
        if let Some(challenge) = challenge {
            parts.headers.insert(header::WWW_AUTHENTICATE, challenge);
        }

        Response::from_parts(parts, Body::from(self.body(request_id)))
    }

    fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.code.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = self.status().into_response();
        response.extensions_mut().insert(self);
        response
    }
}

/// Logs that a response could not be serialized, and returns the error to send instead.
pub(crate) fn unserializable(error: &serde_json::Error) -> Problem {
    log_limited!(
        error, error,
        "cannot serialize a response to JSON: this is a bug in AuthRAI",
        %error
    );
    internal_error()
}

/// Returns the 500 for a bug in AuthRAI.
pub fn internal_error() -> Problem {
    Code::INTERNAL_ERROR.problem(
        "This is a bug in AuthRAI, not a problem with your request. Please report it with the \
         request_id.",
    )
}

/// Renders an error response's body from its attached problem, or from its status if axum produced
/// the error. HTML pages are left unchanged.
pub fn with_problem_body(response: Response, request_id: &str) -> Response {
    with_converted_problem_body(response, request_id, std::convert::identity)
}

/// Like [`with_problem_body`], but applies `convert` to the problem first.
pub fn with_converted_problem_body(
    mut response: Response,
    request_id: &str,
    convert: impl FnOnce(Problem) -> Problem,
) -> Response {
    match take_problem(&mut response) {
        Some(problem) => convert(problem).write_to(response, request_id),
        None => response,
    }
}

/// Takes the problem from an error response whose body is not yet rendered.
pub fn take_problem(response: &mut Response) -> Option<Problem> {
    if let Some(problem) = response.extensions_mut().remove::<Problem>() {
        return Some(problem);
    }

    let status = response.status();
    let is_error = status.is_client_error() || status.is_server_error();
    let content_type = response.headers().get(header::CONTENT_TYPE);
    let is_page = content_type.is_some_and(|value| value.as_bytes().starts_with(b"text/html"));
    if !is_error || is_page {
        return None;
    }

    Some(match status {
        StatusCode::METHOD_NOT_ALLOWED => Code::METHOD_NOT_ALLOWED.problem(
            "This method is not allowed for this path. See the Allow header for the supported \
             methods.",
        ),
        StatusCode::NOT_FOUND => no_such_route(),
        status if status.is_client_error() => {
            let code = Code { status: status.as_u16(), ..Code::BAD_REQUEST };
            code.problem("The request is malformed.")
        }
        _ => internal_error(),
    })
}

/// Returns the 404 for a path without a route.
pub fn no_such_route() -> Problem {
    Code::NO_SUCH_ROUTE.problem(
        "No route matches this path. API routes start with /v1; see /docs for the full list.",
    )
}

#[cfg(test)]
mod tests;
