//! Distributed tracing across nodes.
//!
//! Peer requests carry the current span's context in W3C Trace Context headers, and the peer
//! continues the trace. The application installs the propagator and the exporter; without them,
//! nothing is sent or recorded.

use hyper::{HeaderMap, Request};
use opentelemetry::global;
use opentelemetry_http::{HeaderExtractor, HeaderInjector};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Injects the current span's context into a peer request.
pub(crate) fn send_context<B>(request: &mut Request<B>) {
    let span = Span::current();
    if !span.is_disabled() {
        let headers = &mut HeaderInjector(request.headers_mut());
        global::get_text_map_propagator(|propagator| {
            propagator.inject_context(&span.context(), headers);
        });
    }
}

/// Opens a span for handling a peer request. Records nothing unless the peer sent a context, so
/// heartbeats create no traces.
pub(crate) fn server_span(headers: &HeaderMap, rpc: &'static str) -> Span {
    if !headers.contains_key("traceparent") {
        return Span::none();
    }

    let span = tracing::debug_span!("handle_peer_request", otel.kind = "server", rpc);
    if !span.is_disabled() {
        let context = global::get_text_map_propagator(|propagator| {
            propagator.extract(&HeaderExtractor(headers))
        });
        // Fails only if the OpenTelemetry layer is not installed.
        let _ = span.set_parent(context);
    }
    span
}
