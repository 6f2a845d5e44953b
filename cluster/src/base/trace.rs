//! Spans of one request on several nodes.
//!
//! A node sends the context of its current span with a request to a peer, in the headers of W3C
//! Trace Context, and the peer continues that trace. The program that uses this crate installs the
//! propagator and the exporter; without them, nothing is sent or recorded.

use hyper::{HeaderMap, Request};
use opentelemetry::global;
use opentelemetry_http::{HeaderExtractor, HeaderInjector};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Adds the context of the current span to a request for a peer.
pub(crate) fn send_context<B>(request: &mut Request<B>) {
    let span = Span::current();
    if !span.is_disabled() {
        let headers = &mut HeaderInjector(request.headers_mut());
        global::get_text_map_propagator(|it| it.inject_context(&span.context(), headers));
    }
}

/// Opens a span for the answer to a request of a peer. Records nothing unless the peer sent a
/// context, so that heartbeats create no traces.
pub(crate) fn answer_span(headers: &HeaderMap, rpc: &'static str) -> Span {
    if !headers.contains_key("traceparent") {
        return Span::none();
    }
    let span = tracing::debug_span!("answer_peer", otel.kind = "server", rpc);
    if !span.is_disabled() {
        let context = global::get_text_map_propagator(|it| it.extract(&HeaderExtractor(headers)));
        // Fails only if the layer that records spans is missing.
        let _ = span.set_parent(context);
    }
    span
}
