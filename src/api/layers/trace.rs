//! The span of a request in a distributed trace.
//!
//! The span continues the trace of the client, if the client sent a `traceparent` (W3C Trace
//! Context). The names of the attributes are those of OpenTelemetry's semantic conventions. Nothing
//! is recorded unless the node exports traces.

use axum::http::{HeaderMap, Method, StatusCode};
use opentelemetry::global;
use opentelemetry_http::HeaderExtractor;
use tracing::{Level, Span, field::Empty};
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Returns whether the node records traces and the request is a part of one. A verification that is
/// not a part of a trace is too short to be worth a span.
pub fn continues_trace(headers: &HeaderMap) -> bool {
    is_recording() && headers.contains_key("traceparent")
}

/// Returns whether the node records traces.
pub fn is_recording() -> bool {
    tracing::span_enabled!(Level::DEBUG)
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
        let context = global::get_text_map_propagator(|it| it.extract(&HeaderExtractor(headers)));
        // Fails only if the layer that records spans is missing.
        let _ = span.set_parent(context);
    }
    span
}

/// Records the status of the answer.
pub fn answered(span: &Span, status: StatusCode) {
    span.record("http.response.status_code", status.as_u16());
    if status.is_server_error() {
        span.record("otel.status_code", "ERROR");
    }
}
