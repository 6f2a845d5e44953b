//! Sends traces to an OpenTelemetry collector.
//!
//! The standard environment variables configure the export. Nothing is recorded unless
//! `OTEL_EXPORTER_OTLP_ENDPOINT` or its traces variant is set. If the collector is slow or down,
//! spans are dropped; requests are never delayed.

use authrai_sys::variables::{self, InvalidVariables};
use opentelemetry::{KeyValue, global, trace::TracerProvider};
use opentelemetry_otlp::SpanExporter;
use opentelemetry_sdk::{
    Resource,
    propagation::TraceContextPropagator,
    resource::{EnvResourceDetector, ResourceDetector},
    trace::SdkTracerProvider,
};
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::{Layer, filter::filter_fn, registry::LookupSpan};

/// The variables that name a collector.
const ENDPOINTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];

/// Sets up trace export, if it is configured. `node` is the node's ID, or `None` for a gateway.
///
/// # Errors
/// If the exporter rejects a variable's value.
pub fn provider(node: Option<u64>) -> Result<Option<SdkTracerProvider>, InvalidVariables> {
    // The library does not read these two switches, and would default to a collector on localhost.
    let is_off = env_or_empty("OTEL_SDK_DISABLED").eq_ignore_ascii_case("true")
        || env_or_empty("OTEL_TRACES_EXPORTER").eq_ignore_ascii_case("none")
        || ENDPOINTS.iter().all(|name| env_or_empty(name).is_empty());
    if is_off {
        return Ok(None);
    }

    variables::check(variables::PROXIES)?;
    let exporter = SpanExporter::builder().with_http().build().map_err(|error| {
        InvalidVariables(format!(
            "cannot export traces: {error}. Check the OTEL_EXPORTER_OTLP_* variables"
        ))
    })?;
    let provider = SdkTracerProvider::builder()
        .with_batch_exporter(exporter)
        .with_resource(resource(node))
        .build();

    global::set_text_map_propagator(TraceContextPropagator::new());
    Ok(Some(provider))
}

fn env_or_empty(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}

/// Returns the layer that records spans.
pub fn layer<S>(provider: &SdkTracerProvider) -> impl Layer<S> + use<S>
where
    S: Subscriber + for<'span> LookupSpan<'span>,
{
    tracing_opentelemetry::layer()
        .with_tracer(provider.tracer("authrai"))
        .with_location(false)
        .with_threads(false)
        .with_target(false)
        .with_filter(filter_fn(is_step))
}

/// Returns whether a span is a request step. Steps are `DEBUG` spans, so they stay out of log lines
/// at the default level.
fn is_step(metadata: &Metadata<'_>) -> bool {
    metadata.is_span()
        && *metadata.level() == Level::DEBUG
        && metadata.target().starts_with("authrai")
}

/// Describes this process. The variables `OTEL_SERVICE_NAME` and `OTEL_RESOURCE_ATTRIBUTES` take
/// precedence.
fn resource(node: Option<u64>) -> Resource {
    let defaults = [
        KeyValue::new("service.name", if node.is_some() { "authrai" } else { "authrai-gateway" }),
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
    ];
    let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
    let detected = EnvResourceDetector::new().detect();
    let overrides = detected.iter().map(|(key, value)| KeyValue::new(key.clone(), value.clone()));

    Resource::builder_empty()
        .with_attributes(defaults)
        .with_attributes(node.map(|node| KeyValue::new("service.instance.id", node.to_string())))
        .with_attributes(overrides)
        .with_attributes(name.map(|name| KeyValue::new("service.name", name)))
        .build()
}
