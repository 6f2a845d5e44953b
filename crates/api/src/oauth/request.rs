//! An OAuth request: its form and the relevant HTTP parts.

use authrai_api_base::{
    admission::{auth_failures::Proof, notes::Notes, purpose::Purpose},
    app::App,
    problem::{Code, Problem},
    request::client::{Client, RateLimitKey},
};
use authrai_protocol::oauth::{Form, unsupported_restriction};
use axum::http::{Extensions, HeaderMap, header, request::Parts};

use super::{error::invalid_request, server::Server};
use crate::limits;

/// A request to an authorization server.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub app: &'a App,
    /// The authorization server.
    pub server: &'a Server,
    pub headers: &'a HeaderMap,
    /// The request extensions, which hold the client's address.
    pub extensions: &'a Extensions,
    pub form: &'a Form,
}

impl<'a> Request<'a> {
    /// Borrows the headers and extensions from `parts`.
    pub const fn new(app: &'a App, server: &'a Server, parts: &'a Parts, form: &'a Form) -> Self {
        Self { app, server, headers: &parts.headers, extensions: &parts.extensions, form }
    }

    /// Returns the client to charge for this request.
    pub fn client(&self) -> Client {
        Client::anonymous(self.extensions)
    }

    /// Returns whether the request has a bearer credential, such as an API key.
    pub fn has_bearer(&self) -> bool {
        self.headers
            .get(header::AUTHORIZATION)
            .and_then(|value| value.as_bytes().first_chunk::<7>())
            .is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"bearer "))
    }

    /// Returns the key that credential checks are charged to.
    pub fn limit_key(&self) -> RateLimitKey {
        let is_urgent = Purpose::of(self.extensions) == Purpose::Urgent;
        RateLimitKey { client: self.client(), server: Some(self.server.tenant), is_urgent }
    }

    /// Rejects a request that needs a signature check, if too many from its address have failed.
    pub fn limit_signature_checks(&self) -> Result<(), Problem> {
        self.app.auth_failures.admit(self.limit_key(), Proof::of(self.headers, self.form))
    }

    /// Passes through an authentication result, counting it if the credentials were wrong.
    pub fn count_failure<T>(&self, attempt: Result<T, Problem>) -> Result<T, Problem> {
        if let Err(problem) = &attempt
            && (problem.code.status == 401 || problem.code == Code::ASSERTION_REJECTED)
        {
            let _ = Notes::of(self.extensions).failure.set(());
            self.app.auth_failures.fail(self.limit_key(), Proof::of(self.headers, self.form))?;
        }
        attempt
    }
}

/// The parameters that the endpoints read or reject.
const PARAMETERS: &[&str] = &[
    "grant_type",
    "scope",
    "resource",
    "audience",
    "ttl",
    "intent",
    "may_act",
    "approval_id",
    "code",
    "code_verifier",
    "redirect_uri",
    "refresh_token",
    "assertion",
    "subject_token",
    "subject_token_type",
    "actor_token",
    "actor_token_type",
    "requested_token_type",
    "authorization_details",
    "target_service",
    "token",
    "client_id",
    "client_secret",
    "client_assertion",
    "client_assertion_type",
];

/// Why `authorization_details` (RFC 9396) is rejected.
pub(super) const NOT_SUPPORTED: &str = "is not supported, because a token works for any number of \
    calls. Omit it, and have the resource decide each call with POST /v1/calls";

/// Parses a request's form body.
///
/// # Errors
///
/// If part of the request would be ignored: a known parameter in the query, a duplicate parameter,
/// an unsupported restriction, or a second `Authorization` header. The token could then grant more
/// access than the client asked for.
pub fn read_form(parts: &Parts, body: &[u8]) -> Result<Form, Problem> {
    let query = url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
    for (name, value) in query {
        if !value.is_empty() && PARAMETERS.contains(&&*name) {
            return Err(invalid_request(format!(
                "{name} must be in the form body, not in the URL."
            )));
        }
    }
    if parts.headers.get_all(header::AUTHORIZATION).iter().nth(1).is_some() {
        return Err(invalid_request(
            "The request has more than one Authorization header. Send only one.",
        ));
    }

    let max = limits::FORM_MAX_BYTES;
    if body.len() > max {
        return Err(invalid_request(format!("The form exceeds {max} bytes.")));
    }
    if let Some(why) = why_not_form(body) {
        return Err(invalid_request(format!(
            "The body is not a form: {why}. Send application/x-www-form-urlencoded in UTF-8."
        )));
    }
    let max = authrai_protocol::limits::PARAMETERS_MAX;
    if str::from_utf8(body).is_ok_and(|text| text.split('&').nth(max).is_some()) {
        return Err(invalid_request(format!("The form has more than {max} parameters.")));
    }

    let form = Form::read(body).map_err(|name| match name.as_str() {
        // The RFCs allow repeating both (RFC 8707, section 2; RFC 8693, section 2.1), but our
        // tokens have one target.
        "resource" | "audience" => Problem::invalid_field(name, "can specify only one resource"),
        // Echo the name only if it looks like a parameter name. Anything else could be a misplaced
        // secret.
        _ if name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_') => {
            invalid_request(format!("{name} occurs more than once."))
        }
        _ => invalid_request("A parameter occurs more than once."),
    })?;

    check_restrictions(|name| form.get(name).is_some())?;
    Ok(form)
}

/// Rejects a request that `carries` an unsupported restriction.
pub(super) fn check_restrictions(carries: impl Fn(&str) -> bool) -> Result<(), Problem> {
    match unsupported_restriction(carries) {
        Some(name) => Err(Problem::invalid_field(name, NOT_SUPPORTED)),
        None => Ok(()),
    }
}

/// Detects a body in another format, which would otherwise parse as a form with missing parameters.
fn why_not_form(body: &[u8]) -> Option<&'static str> {
    match body.trim_ascii_start() {
        [] => None,
        [b'{', ..] => Some("it is JSON"),
        [b'-', b'-', ..] => Some("it is multipart/form-data"),
        _ => authrai_json::other_format(body),
    }
}
