//! Logging to standard error, so that standard output carries only results.
//!
//! JSON lines include the node, its current term, and the current request. Text lines are for
//! people and include only the request.
//!
//! Logging never blocks or stops a node: a separate thread writes the lines, and drops them if
//! writing fails or its queue is full. A panic is logged as one line and does not abort the
//! process. In a handler it becomes a 500, in an actor a restart, and in the replicated state
//! machine a fatal error that shuts the node down gracefully.

mod paced_writer;
mod traces;

use std::io::{self, IsTerminal};
use std::panic;
use std::sync::atomic::{AtomicU64, Ordering};

use authrai_sys::log_limit::{self, log_limited};
use authrai_sys::output::within_timeout;
use authrai_sys::variables::InvalidVariables;
use json_subscriber::JsonLayer;
use opentelemetry_sdk::trace::SdkTracerProvider;
use tracing::{Level, Subscriber, subscriber::with_default};
use tracing_appender::non_blocking::{NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::time::SystemTime;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt};

use self::paced_writer::PacedWriter;

/// Maximum buffered log lines. Further lines are dropped.
const LOG_LINES_WAITING_MAX: usize = 8_192;

/// This node's current Raft term, for log lines. 0 until known.
static TERM: AtomicU64 = AtomicU64::new(0);

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// Flushes buffered lines and traces on drop, unless stderr or the collector blocks for too long.
pub struct LogGuard(Option<(WorkerGuard, Option<SdkTracerProvider>)>);

impl Drop for LogGuard {
    fn drop(&mut self) {
        let Some((lines, provider)) = self.0.take() else { return };
        log_limit::flush();
        // The collector may be down; the exporter has already logged that.
        within_timeout(move || provider.map(|provider| provider.shutdown()));
        // The worker reports errors on stdout, which may block too.
        within_timeout(move || drop(lines));
    }
}

/// Starts logging. Call this once, before anything is logged. `node` is the node's ID, or `None`
/// for a gateway.
///
/// # Errors
/// If the trace export variables are invalid.
pub fn start(
    node: Option<u64>,
    format: Format,
    level: Level,
) -> Result<LogGuard, InvalidVariables> {
    let queue = NonBlockingBuilder::default()
        .lossy(true)
        .buffered_lines_limit(LOG_LINES_WAITING_MAX)
        .thread_name("log");
    let (writer, guard) = match node {
        Some(_) => queue.finish(io::stderr()),
        None => queue.finish(PacedWriter::new()),
    };

    let filter: Targets = directives(level).parse().expect("the directives are valid");

    // The exporter warns about each value that it ignores, before the real subscriber can exist.
    let early = tracing_subscriber::registry().with(lines(node, format, writer.clone()));
    let provider = with_default(early.with(filter.clone()), || traces::provider(node))?;

    let lines = lines(node, format, writer);
    let registry = tracing_subscriber::registry();
    match &provider {
        Some(provider) => {
            registry.with(lines.with_filter(filter)).with(traces::layer(provider)).init();
        }
        // A filter for one layer is consulted whenever a span is entered. A global one is not.
        None => registry.with(lines).with(filter).init(),
    }

    panic::set_hook(Box::new(|info| {
        let place = info.location().map_or_default(ToString::to_string);
        let message = info.payload_as_str().unwrap_or("no message");
        log_limited!(error, &place, "panic: please report this as a bug", %place, %message);
    }));

    Ok(LogGuard(Some((guard, provider))))
}

/// Returns the layer that writes log lines.
fn lines(
    node: Option<u64>,
    format: Format,
    writer: NonBlocking,
) -> Box<dyn Layer<Registry> + Send + Sync> {
    match format {
        Format::Text => fmt::layer()
            .with_ansi(io::stderr().is_terminal())
            .log_internal_errors(false)
            .with_writer(writer)
            .boxed(),
        Format::Json => json(node, writer).boxed(),
    }
}

/// Returns the layer that writes one JSON object per line, with the event's and request's fields
/// flattened into it.
fn json<S>(node: Option<u64>, lines: NonBlocking) -> JsonLayer<S, NonBlocking>
where
    S: Subscriber + for<'span> LookupSpan<'span>,
{
    let mut layer = JsonLayer::new(lines);
    layer
        .with_timer("timestamp", SystemTime)
        .with_level("level")
        .with_target("target")
        .with_flattened_event()
        .with_top_level_flattened_span_list()
        .with_opentelemetry_ids(true);

    if let Some(node) = node {
        layer.add_static_field("node_id", node.into());
        layer.add_dynamic_field("term", |_, _| Some(TERM.load(Ordering::Relaxed)));
    }
    layer
}

/// Sets the Raft term that later JSON lines include.
pub fn set_term(term: u64) {
    TERM.store(term, Ordering::Relaxed);
}

/// Returns the filter for a level. The Raft library logs every step at `info` and warns about
/// routine elections, which is useful only for debugging it.
const fn directives(level: Level) -> &'static str {
    match level {
        Level::ERROR => "error",
        Level::WARN => "warn,openraft=error",
        Level::INFO => "info,openraft=error,ractor=warn",
        Level::DEBUG => "debug,openraft=info,hyper_util=info,h2=info",
        Level::TRACE => "trace",
    }
}
