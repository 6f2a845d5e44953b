//! Renders problems as SCIM errors (RFC 7644, section 3.12).

use authrai_api_base::problem::{Code, Extension, Problem, take_problem};
use axum::{
    body::Body,
    http::{HeaderValue, header},
    response::Response,
};
use serde_json::json;

/// Renders any error body and sets the SCIM content type. Caching is forbidden because users are
/// personal data.
pub fn finish(mut response: Response, request_id: &str) -> Response {
    if let Some(mut problem) = take_problem(&mut response) {
        let kind = scim_type(&problem);
        if problem.code.status == 422 {
            problem.code.status = 400;
        }

        let mut body = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"],
            "status": problem.code.status.to_string(),
            "detail": problem.detail,
        });
        if let Some(kind) = kind {
            body["scimType"] = json!(kind);
        }
        response = problem.write_to(response, request_id).map(|_| Body::from(body.to_string()));
    }

    let headers = response.headers_mut();
    if let Some(kind) = headers.get_mut(header::CONTENT_TYPE) {
        *kind = HeaderValue::from_static("application/scim+json");
    }
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

fn scim_type(problem: &Problem) -> Option<&'static str> {
    match (problem.extension.as_deref(), problem.code) {
        (Some(Extension::ScimType(kind)), _) => Some(kind),
        (_, Code::INVALID_JSON) => Some("invalidSyntax"),
        (_, Code::VALIDATION_FAILED) => Some("invalidValue"),
        (_, Code::ALREADY_EXISTS) => Some("uniqueness"),
        _ => None,
    }
}
