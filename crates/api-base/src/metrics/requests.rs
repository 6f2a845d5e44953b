//! Per-request metrics: response counts, latencies and verdicts.
//!
//! These are counted [per thread](super::per_thread), which the recorder does not support, so this
//! module renders the Prometheus text format itself.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    fmt::{self, Write},
    iter,
    time::Duration,
};

use authrai_core::verify::Reason;
use axum::http::{Method, StatusCode};

use super::per_thread::{Counters, LocalCounters};
use crate::request::route::Route;

pub(super) const REQUESTS: &str = "authrai_http_requests_total";
pub(super) const REQUEST_SECONDS: &str = "authrai_http_request_seconds";
pub(super) const VERDICTS: &str = "authrai_verdicts_total";

/// Upper bounds of the latency buckets, in microseconds. A final bucket is unbounded.
const BOUNDS_US: [u64; 14] = [
    50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 500_000, 1_000_000,
    5_000_000,
];
/// The index of the latency sum (in microseconds), which follows the bucket counts.
const SUM: usize = BOUNDS_US.len() + 1;

/// The labels of a response. Series sort by route, then method, then status.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Labels {
    route: String,
    method: &'static str,
    status: StatusCode,
}

/// Latency buckets and their sum, per set of labels.
static RESPONSES: Counters<Labels, { SUM + 1 }> = Counters::new();
/// One counter for valid tokens, followed by one for each reason that a token can be invalid.
static BY_VERDICT: Counters<(), { 1 + Reason::ALL.len() }> = Counters::new();

/// Registers the series for `routes` and for verdicts.
///
/// Prometheus computes rates from differences between samples. If a series first appeared with its
/// first event, that event would be missing from every rate and trigger no alert. Statuses that the
/// OpenAPI document does not list for a route are registered on first use.
pub fn register(routes: &[Route]) {
    for route in routes {
        let Ok(method) = route.method.parse::<Method>() else { continue };
        for status in route.statuses.iter().filter_map(|code| StatusCode::from_u16(*code).ok()) {
            RESPONSES.own(Labels {
                route: route.path.clone(),
                method: method_label(&method),
                status,
            });
        }
    }
    BY_VERDICT.own(());
}

/// Counts a completed request. `route` is the path pattern.
pub fn request(method: &Method, route: &str, status: StatusCode, took: Duration) {
    type RouteCounters = BTreeMap<(StatusCode, &'static str), LocalCounters<{ SUM + 1 }>>;
    type ByRoute = HashMap<String, RouteCounters, foldhash::fast::RandomState>;
    thread_local!(static LOCAL: RefCell<ByRoute> = RefCell::default());

    let method = method_label(method);
    let took_us = (took.as_nanos() as u64 + 500) / 1_000;
    let bucket = BOUNDS_US.iter().take_while(|bound| **bound < took_us).count();

    LOCAL.with_borrow_mut(|routes| {
        let by_status = match routes.get_mut(route) {
            Some(by_status) => by_status,
            None => routes.entry(route.to_owned()).or_default(),
        };
        let counters = by_status
            .entry((status, method))
            .or_insert_with(|| RESPONSES.own(Labels { route: route.to_owned(), method, status }));
        counters.add(bucket, 1);
        counters.add(SUM, took_us);
    });
}

/// Counts a verdict. `None` means valid.
pub fn verdict(reason: Option<Reason>) {
    type VerdictCounters = LocalCounters<{ 1 + Reason::ALL.len() }>;
    thread_local!(static LOCAL: RefCell<VerdictCounters> = RefCell::new(BY_VERDICT.own(())));

    let index = reason.map_or(0, |reason| reason as usize + 1);
    LOCAL.with_borrow_mut(|counters| counters.add(index, 1));
}

/// Maps a method to a bounded set of labels, since clients can send any token as a method.
fn method_label(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        Method::HEAD => "HEAD",
        Method::OPTIONS => "OPTIONS",
        _ => "other",
    }
}

/// Appends these metrics to `text`. No label needs escaping.
pub(super) fn render(text: &mut String) -> fmt::Result {
    let responses = RESPONSES.sums();
    describe(text, REQUESTS, "counter", "Completed requests, by route and status.")?;
    for (Labels { route, method, status }, counts) in &responses {
        let status = status.as_u16();
        let count: u64 = counts[..SUM].iter().sum();
        writeln!(
            text,
            r#"{REQUESTS}{{method="{method}",route="{route}",status="{status}"}} {count}"#
        )?;
    }

    describe(text, REQUEST_SECONDS, "histogram", "Request latency, in seconds.")?;
    for series in responses.chunk_by(|(a, _), (b, _)| a.route == b.route && a.method == b.method) {
        let (Labels { route, method, .. }, _) = &series[0];
        let labels = format!(r#"method="{method}",route="{route}""#);
        render_histogram(text, &labels, |index| {
            series.iter().map(|(_, counts)| counts[index]).sum()
        })?;
    }

    describe(text, VERDICTS, "counter", "Tokens verified, by verdict: valid, or the reason.")?;
    let verdicts = iter::once("valid").chain(Reason::ALL.iter().map(|reason| reason.as_str()));
    let counts = BY_VERDICT.sums().into_iter().flat_map(|((), counts)| counts);
    for (verdict, count) in verdicts.zip(counts) {
        writeln!(text, r#"{VERDICTS}{{verdict="{verdict}"}} {count}"#)?;
    }
    Ok(())
}

fn describe(text: &mut String, name: &str, kind: &str, help: &str) -> fmt::Result {
    writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}")
}

/// Appends one latency histogram. `counted` returns the counter at an index.
fn render_histogram(
    text: &mut String,
    labels: &str,
    counted: impl Fn(usize) -> u64,
) -> fmt::Result {
    let bounds = BOUNDS_US.iter().map(|us| seconds(*us).to_string()).chain(["+Inf".to_owned()]);
    let mut count = 0;
    for (index, bound) in bounds.enumerate() {
        count += counted(index);
        writeln!(text, r#"{REQUEST_SECONDS}_bucket{{{labels},le="{bound}"}} {count}"#)?;
    }

    writeln!(text, "{REQUEST_SECONDS}_sum{{{labels}}} {}", seconds(counted(SUM)))?;
    writeln!(text, "{REQUEST_SECONDS}_count{{{labels}}} {count}")
}

fn seconds(us: u64) -> f64 {
    us as f64 / 1e6
}
