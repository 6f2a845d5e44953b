//! Metrics and traces. Labels come only from the configuration, so callers cannot create series.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue};
use metrics::{counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};
use metrics_exporter_prometheus::{BuildError, PrometheusBuilder, PrometheusHandle};
use opentelemetry::global::get_text_map_propagator;
use opentelemetry_http::{HeaderExtractor, HeaderInjector};
use tracing::{Span, debug_span, field};
use tracing_opentelemetry::OpenTelemetrySpanExt;

const REQUESTS: &str = "authrai_gateway_requests_total";
const REQUEST_SECONDS: &str = "authrai_gateway_request_seconds";
const CALLS: &str = "authrai_gateway_calls_total";
const IN_FLIGHT: &str = "authrai_gateway_forwarded_in_flight";
const PROCESSES: &str = "authrai_gateway_processes";
const RELOADS: &str = "authrai_gateway_reloads_total";
const BUCKETS_S: &[f64] = &[0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1.0, 2.5, 10.0, 60.0];
/// How often histogram samples are drained. They would otherwise accumulate in memory.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Installs the process's metrics recorder. Without it, nothing is recorded.
pub fn record_metrics() -> Result<PrometheusHandle, BuildError> {
    let handle = PrometheusBuilder::new().set_buckets(BUCKETS_S)?.install_recorder()?;

    describe_counter!(REQUESTS, "Requests, by upstream and outcome.");
    describe_histogram!(REQUEST_SECONDS, "Time until a response's headers, by upstream.");
    describe_counter!(CALLS, "Requests that name a tool, by upstream, tool and outcome.");
    describe_gauge!(IN_FLIGHT, "Forwarded requests that have not ended, including open streams.");
    describe_gauge!(PROCESSES, "Running stdio servers, by upstream.");
    describe_counter!(RELOADS, "Reloads, by outcome: ok or failed.");
    gauge!(IN_FLIGHT).set(0);

    let upkeep = handle.clone();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(UPKEEP_INTERVAL).await;
            upkeep.run_upkeep();
        }
    });

    Ok(handle)
}

/// Returns a request's span, which continues the caller's trace (W3C Trace Context).
pub fn request_span(upstream: &str, headers: &HeaderMap) -> Span {
    let span = debug_span!("request", otel.kind = "server", upstream, outcome = field::Empty);
    if !span.is_disabled() {
        let parent =
            get_text_map_propagator(|propagator| propagator.extract(&HeaderExtractor(headers)));
        // This fails only if traces are not exported.
        let _ = span.set_parent(parent);
    }
    span
}

/// Returns the `traceparent` header that makes `span` the parent, if traces are exported.
pub fn traceparent(span: &Span) -> Option<HeaderValue> {
    if span.is_disabled() {
        return None;
    }

    let context = span.context();
    let mut headers = HeaderMap::new();
    get_text_map_propagator(|propagator| {
        propagator.inject_context(&context, &mut HeaderInjector(&mut headers));
    });
    headers.remove("traceparent")
}

pub fn record_latency(upstream: &str, latency: Duration) {
    histogram!(REQUEST_SECONDS, "upstream" => upstream.to_owned()).record(latency);
}

pub fn count_request(upstream: &str, outcome: &'static str) {
    counter!(REQUESTS, "upstream" => upstream.to_owned(), "outcome" => outcome).increment(1);
}

pub fn count_call(upstream: &str, tool: String, outcome: &'static str) {
    counter!(CALLS, "upstream" => upstream.to_owned(), "tool" => tool, "outcome" => outcome)
        .increment(1);
}

pub fn count_reload(is_ok: bool) {
    counter!(RELOADS, "outcome" => if is_ok { "ok" } else { "failed" }).increment(1);
}

/// Counts a forwarded request or a process until it is dropped.
pub struct InFlight(metrics::Gauge);

impl InFlight {
    pub fn new() -> Self {
        Self::count(gauge!(IN_FLIGHT))
    }

    pub fn process(upstream: &str) -> Self {
        Self::count(gauge!(PROCESSES, "upstream" => upstream.to_owned()))
    }

    fn count(gauge: metrics::Gauge) -> Self {
        gauge.increment(1);
        Self(gauge)
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
