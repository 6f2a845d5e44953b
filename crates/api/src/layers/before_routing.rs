//! Responses to requests that are rejected before routing: the node is at capacity or still
//! starting, or the request has too many headers.

use std::time::Duration;

use authrai_api_base::{
    extract::Json,
    metrics,
    problem::{Code, Extension, Problem},
    request::request_id::RequestId,
    schema::STARTING,
};
use authrai_net::limits;
use authrai_net::server::Unserved;
use authrai_scheduling::Full;
use axum::{
    extract::Request,
    http::Method,
    response::{IntoResponse, Response},
};

use super::error_format::ErrorFormat;
use crate::routes::health::Health;

/// The metrics route label for unrouted requests.
const UNMATCHED: &str = "unmatched";

/// Responds to a request that the server did not pass to the API.
pub fn reject(request: &Request, why: Unserved) -> Response {
    match why {
        Unserved::Overloaded(full) => too_many_requests(request, full),
        Unserved::TooManyFields => too_many_fields(request),
        Unserved::Starting => starting(request),
    }
}

/// Rejects a request over the node's or client's concurrency limit.
fn too_many_requests<B>(request: &Request<B>, full: Full) -> Response {
    let detail = match full {
        Full::Node => {
            "This node has reached its limit of concurrent requests. No changes were made. Retry, \
             or use another node."
        }
        Full::Share => {
            "Your address has reached its limit of concurrent requests on this node. No changes \
             were made. Wait for some to complete."
        }
    };
    reject_with(request, Code::OVERLOADED.problem(detail))
}

/// Rejects a request with too many header fields.
fn too_many_fields<B>(request: &Request<B>) -> Response {
    let code = Code { status: 431, ..Code::BAD_REQUEST };
    let limit = limits::HEADER_FIELDS_MAX;
    let detail = format!("The request has more than {limit} header fields. No changes were made.");
    reject_with(request, code.problem(detail))
}

/// Handles a request before the store is open. Only `/healthz` succeeds.
fn starting<B>(request: &Request<B>) -> Response {
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    if is_read && request.uri().path() == "/healthz" {
        return Json(Health { status: "ok" }).into_response();
    }

    let detail = "This node is starting: it is opening its store or waiting for an operator to \
                  admit it to the cluster. Its log shows which. No changes were made. Use \
                  another node in the meantime.";
    let problem = Code::NOT_READY.problem(detail).with(Extension::NotReady(STARTING));
    reject_with(request, problem)
}

/// Renders `problem` and counts the response.
fn reject_with<B>(request: &Request<B>, problem: Problem) -> Response {
    let id = RequestId::from_headers(request.headers());
    let mut response = ErrorFormat::of(request).finish(problem, id.as_str());
    id.write_to(response.headers_mut());
    metrics::request(request.method(), UNMATCHED, response.status(), Duration::ZERO);
    response
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[tokio::test]
    async fn full_or_starting_node_returns_oauth_errors_to_oauth_clients() {
        for (path, expected) in [
            ("/oauth/token", Some("temporarily_unavailable")),
            ("/o/org_1/live/oauth/revoke", Some("temporarily_unavailable")),
            ("/v1/tokens", None),
            ("/v1/forward-auth/oauth/token", None),
        ] {
            let request = Request::post(path).body(()).unwrap();
            for response in [starting(&request), too_many_requests(&request, Full::Node)] {
                assert_eq!(response.status(), 503);
                let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
                let body: Value = serde_json::from_slice(&body).unwrap();
                assert_eq!(body["error"].as_str(), expected, "{path}");
            }
        }
    }

    #[test]
    fn full_or_starting_node_never_returns_5xx_for_metadata() {
        let document = "/.well-known/oauth-authorization-server";
        for (path, status) in [
            (document.to_owned(), 404),
            (format!("{document}/o/org_1/live"), 404),
            (format!("/o/org_1/live{document}"), 404),
            (format!("/v1/forward-auth{document}"), 503),
        ] {
            let request = Request::get(&path).body(()).unwrap();
            for response in [starting(&request), too_many_requests(&request, Full::Node)] {
                assert_eq!(response.status(), status, "{path}");
                assert_eq!(response.headers()["retry-after"], "1");
                assert!(status == 503 || response.headers()["cache-control"] == "no-store");
            }
        }
    }
}
