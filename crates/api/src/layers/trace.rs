//! Request spans for distributed tracing.
//!
//! A span continues the client's trace if it sent a `traceparent` (W3C Trace Context). Attribute
//! names follow OpenTelemetry's semantic conventions. Nothing is recorded unless the node exports
//! traces.

use axum::http::{HeaderMap, Method, StatusCode};
use opentelemetry::global;
use opentelemetry_http::HeaderExtractor;
use tracing::{Level, Span, field::Empty};
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Returns whether tracing is on and the request belongs to a trace. A standalone verification is
/// too short to be worth a span.
pub fn continues_trace(headers: &HeaderMap) -> bool {
    tracing::span_enabled!(Level::DEBUG) && headers.contains_key("traceparent")
}

/// Opens the span of a request.
pub fn of_request(method: &Method, route: &str, headers: &HeaderMap, request_id: &str) -> Span {
    let span = tracing::debug_span!(
        "http",
        otel.name = format!("{method} {route}"),
        otel.kind = "server",
        otel.status_code = Empty,
        http.request.method = %method,
        http.route = route,
        http.response.status_code = Empty,
        authrai.request_id = request_id,
    );

    if !span.is_disabled() {
        let context = global::get_text_map_propagator(|propagator| {
            propagator.extract(&HeaderExtractor(headers))
        });
        // Fails only if the OpenTelemetry layer is not installed.
        let _ = span.set_parent(context);
    }
    span
}

/// Records the response status.
pub fn record_status(span: &Span, status: StatusCode) {
    span.record("http.response.status_code", status.as_u16());
    if status.is_server_error() {
        span.record("otel.status_code", "ERROR");
    }
}
