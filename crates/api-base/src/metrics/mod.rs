//! Node metrics in the Prometheus text format.
//!
//! The process has one recorder. Routes are labeled by pattern, never by request path, so clients
//! cannot create series. Gauges are sampled at scrape time.

mod per_thread;
mod requests;

use std::{collections::BTreeMap, sync::LazyLock, time::Duration};

use authrai_cluster::{
    Handle, LEASE_REJECTIONS_METRIC, NotReady, REVOKE_WAIT_SECONDS_METRIC, Role,
    SNAPSHOTS_REJECTED_METRIC,
};
use authrai_core::{
    Version,
    capacity::{LimitUsage, ShareOwner},
    webhook::DisabledReason,
};
use authrai_net::server::shed::{CONNECTIONS_SHED, ShedReason};
use authrai_node::{
    actors::{
        ARCHIVE_FAILURES_METRIC, ATTEMPT_SECONDS_METRIC, ATTEMPTS_METRIC, OPEN_RETRIES_METRIC,
    },
    audit::Gap,
    host::{CAPACITY_REJECTIONS_METRIC, HostStatus},
    machine::AuthMachine,
};
use authrai_policy::time_zones;
use authrai_sys::clock;
use axum::{
    Router,
    extract::{Request, State},
    http::header,
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use metrics::{counter, describe_gauge, gauge};
use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusHandle};

use super::{
    admission::budget::{self, Budgets},
    app::App,
    problem::with_problem_body,
};
use crate::{
    limits,
    request::{client::Client, malformed, request_id::RequestId, route::Route},
};

pub use requests::{request, verdict};

const UNAVAILABLE: &str = "authrai_verification_unavailable_total";
const MAY_SERVE: &str = "authrai_may_serve";
const LEASE_LEFT: &str = "authrai_lease_left_seconds";
const AUDIT_LOST: &str = "authrai_audit_lost_events";
const AUDIT_REPAIRING: &str = "authrai_audit_repairing";
const READY: &str = "authrai_ready";
const NOT_READY: &str = "authrai_not_ready";
const LEADS: &str = "authrai_leads";
const VOTER: &str = "authrai_voter";
const APPLIED: &str = "authrai_applied_index";
const LOG_END: &str = "authrai_last_log_index";
const ACTIVE_VERSION: &str = "authrai_active_version";
const SUPPORTED_VERSION: &str = "authrai_supported_version";
const TIME_ZONES: &str = "authrai_time_zones_info";
const MESSAGES: &str = "authrai_peer_messages_total";
const DISK_FREE: &str = "authrai_disk_free_bytes";
const DISK_TOTAL: &str = "authrai_disk_total_bytes";
const CERTIFICATE_END: &str = "authrai_certificate_expiry_timestamp_seconds";
const ARCHIVE_FAILING: &str = "authrai_archive_failing";
const ARCHIVE_BACKLOG: &str = "authrai_archive_backlog_events";
const BACKLOG_AGE: &str = "authrai_archive_backlog_age_seconds";
const HELD_AGE: &str = "authrai_retention_held_age_seconds";
const FAILING_AGE: &str = "authrai_webhook_failing_age_seconds";
const LIMIT_USED: &str = "authrai_limit_used_ratio";

/// The help text of each metric, except those that [`requests`] renders itself.
const DESCRIPTIONS: &[(&str, &str)] = &[
    (CONNECTIONS_SHED, "Connections rejected or closed by the node, by reason."),
    (ATTEMPTS_METRIC, "Webhook delivery attempts, by outcome: delivered, or the kind of failure."),
    (ATTEMPT_SECONDS_METRIC, "Duration of webhook delivery attempts, in seconds."),
    (OPEN_RETRIES_METRIC, "Webhook deliveries waiting for a retry."),
    (FAILING_AGE, "The longest time for which any webhook has only failed, in seconds."),
    (
        REVOKE_WAIT_SECONDS_METRIC,
        "Time from committing a revocation until no node can serve an older view, in seconds. \
         Leader only.",
    ),
    (LEASE_REJECTIONS_METRIC, "This node's rejected lease requests, by reason."),
    (
        SNAPSHOTS_REJECTED_METRIC,
        "Snapshots that failed read-back verification, so the previous one was kept.",
    ),
    (UNAVAILABLE, "Responses with 503 verification_unavailable."),
    (MAY_SERVE, "1 while this node holds a lease and can verify."),
    (LEASE_LEFT, "Time remaining on this node's lease, in seconds."),
    (AUDIT_LOST, "Audit events that this node lost to disk damage."),
    (AUDIT_REPAIRING, "1 while this node is repairing damaged audit events."),
    (READY, "1 while this node verifies and accepts writes."),
    (NOT_READY, "1 for the reason why this node is not ready."),
    (LEADS, "1 while this node is the leader."),
    (VOTER, "1 for each member that this node knows as a voter, and 0 once it is removed."),
    (APPLIED, "Index of the last log entry that this node has applied."),
    (LOG_END, "Index of the last entry in this node's log."),
    (ACTIVE_VERSION, "The state machine version in effect."),
    (SUPPORTED_VERSION, "The newest state machine version that this node supports."),
    (TIME_ZONES, "1 for the release of the time zone database that this node uses."),
    (MESSAGES, "Messages sent to other nodes, by kind."),
    (DISK_FREE, "Free space on the data directory's disk, in bytes."),
    (DISK_TOTAL, "Size of the data directory's disk, in bytes."),
    (CERTIFICATE_END, "Expiry of the API or peer certificate in use, as Unix time."),
    (ARCHIVE_FAILURES_METRIC, "Failed archive checks, uploads and pruning runs."),
    (ARCHIVE_FAILING, "1 while this node cannot archive or prune audit events."),
    (ARCHIVE_BACKLOG, "Audit events waiting to be archived."),
    (BACKLOG_AGE, "Age of the oldest unarchived audit event, in seconds. Leader only."),
    (
        HELD_AGE,
        "Age of the oldest event that a webhook holds past its retention, in seconds. Leader only.",
    ),
    (LIMIT_USED, "The highest fraction of each limit that anyone uses."),
    (CAPACITY_REJECTIONS_METRIC, "Writes that did not fit, by whose limit it was."),
];

/// Buckets for revocation latency, in seconds. A revocation may wait for a single message, for a
/// failed round to be retried, or for a lease to expire, and the buckets cover all three.
const REVOKE_WAIT_BUCKETS_S: &[f64] =
    &[0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1.0, 2.1, 5.0, 30.0];

/// Buckets for webhook delivery duration, in seconds.
const DELIVERY_BUCKETS_S: &[f64] =
    &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0];

/// The global recorder, installed on first use. `None` if another recorder is already installed.
static RECORDER: LazyLock<Option<PrometheusHandle>> = LazyLock::new(install_recorder);

fn recorder_builder() -> Result<PrometheusBuilder, BuildError> {
    PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Full(ATTEMPT_SECONDS_METRIC.into()), DELIVERY_BUCKETS_S)?
        .set_buckets_for_metric(
            Matcher::Full(REVOKE_WAIT_SECONDS_METRIC.into()),
            REVOKE_WAIT_BUCKETS_S,
        )
}

fn install_recorder() -> Option<PrometheusHandle> {
    let handle = recorder_builder()
        .and_then(PrometheusBuilder::install_recorder)
        .inspect_err(|error| tracing::warn!(%error, "no metrics: another recorder is installed"))
        .ok()?;

    for &(name, help) in DESCRIPTIONS {
        // The exporter stores descriptions by name alone, whatever the metric's kind.
        describe_gauge!(name, help);
    }

    start_upkeep(handle.clone());
    Some(handle)
}

/// Starts a thread that drains samples into the histograms. The recorder buffers every sample, so
/// it would otherwise grow until the next scrape.
fn start_upkeep(recorder: PrometheusHandle) {
    let interval = Duration::from_secs(limits::METRICS_UPKEEP_EVERY_S);
    let spawned = std::thread::Builder::new().name("metrics".into()).spawn(move || {
        loop {
            std::thread::sleep(interval);
            recorder.run_upkeep();
        }
    });

    if let Err(error) = spawned {
        tracing::error!(
            %error,
            "cannot start the metrics thread, so memory grows between scrapes: scrape /metrics \
             often, or restart the node"
        );
    }
}

/// Installs the recorder. Nothing is recorded before this.
pub fn install() {
    LazyLock::force(&RECORDER);
}

/// Returns the `/metrics` router, for the API address or a dedicated one. Unread responses are
/// charged to `budgets`.
pub fn metrics_router(app: &App, budgets: Budgets) -> Router {
    Router::new()
        .route("/metrics", get(render))
        .layer(middleware::from_fn_with_state(budgets, layer))
        .with_state(app.clone())
}

/// A subset of the API's middleware: checks the request, renders problems and charges the response.
async fn layer(State(budgets): State<Budgets>, request: Request, next: Next) -> Response {
    let id = RequestId::from_headers(request.headers());
    let method = request.method().clone();
    let client = Client::anonymous(request.extensions());
    let response = match malformed::check(&request) {
        Err(problem) => problem.into_response(),
        Ok(()) => next.run(request).await,
    };

    let response = with_problem_body(response, id.as_str());
    let charged = budget::charged(&budgets, client, &method, response);
    charged.unwrap_or_else(|problem| with_problem_body(problem.into_response(), id.as_str()))
}

/// Updates the gauges from the node's current status.
fn measure(handle: &Handle<AuthMachine>) {
    let status = handle.status();
    let node = status.node_id.to_string();
    let set = |name, value: f64| gauge!(name, "node" => node.clone()).set(value);
    set(MAY_SERVE, f64::from(u8::from(handle.may_serve())));
    set(LEASE_LEFT, Duration::from_millis(status.lease_left_ms).as_secs_f64());

    let journal = handle.journal();
    set(AUDIT_LOST, Gap::all(&journal.gaps()).map(|gap| gap.events()).sum::<u64>() as f64);
    set(AUDIT_REPAIRING, f64::from(u8::from(journal.is_repairing())));
    set(LEADS, f64::from(u8::from(status.role == Role::Leader)));
    set(APPLIED, status.applied_index as f64);
    set(LOG_END, status.last_log_index as f64);
    set(ACTIVE_VERSION, status.version.into());
    set(SUPPORTED_VERSION, Version::NEWEST.0.into());
    gauge!(TIME_ZONES, "release" => time_zones::release()).set(1);

    for member in handle.voter_ids() {
        gauge!(VOTER, "member" => member.to_string()).set(1);
    }
    // The recorder never drops a series.
    for member in &status.removed {
        gauge!(VOTER, "member" => member.to_string()).set(0);
    }

    let unready = handle.not_ready().filter(|reason| !reason.is_warning());
    set(READY, f64::from(u8::from(unready.is_none())));
    let current = unready.as_ref().map(NotReady::name);
    for reason in NotReady::names() {
        let holds = f64::from(u8::from(current == Some(reason)));
        gauge!(NOT_READY, "node" => node.clone(), "reason" => reason).set(holds);
    }

    for (kind, count) in handle.messages_sent() {
        counter!(MESSAGES, "node" => node.clone(), "kind" => kind).absolute(count);
    }
}

/// Updates the host gauges.
fn measure_host(host: &HostStatus) {
    gauge!(DISK_FREE).set(host.disk_free_bytes as f64);
    gauge!(DISK_TOTAL).set(host.disk_total_bytes as f64);
    for certificate in &host.certificates {
        gauge!(CERTIFICATE_END, "of" => certificate.of).set(certificate.expires_at_s as f64);
    }
}

/// Updates the archive gauges from this node's latest report.
fn measure_archive(app: &App) {
    let report = app.archive.newest();
    gauge!(ARCHIVE_FAILING).set(u8::from(report.failure.is_some()));
    gauge!(ARCHIVE_BACKLOG).set(app.views.without_lease().state.archive_backlog() as f64);
    gauge!(BACKLOG_AGE).set(age_s(report.backlog_since) as f64);
    gauge!(HELD_AGE).set(age_s(report.holds.first().map(|hold| hold.oldest_at)) as f64);
}

/// Updates the age of the longest run of failed webhook deliveries. It comes from the replicated
/// state, so it depends neither on the traffic nor on which node made the attempts.
fn measure_webhooks(app: &App) {
    let view = app.views.without_lease();
    let webhooks = &view.state.webhooks;
    let failing_since = webhooks.outboxes.iter().filter_map(|(id, outbox)| {
        let since = outbox.progress.failing_since?;
        // A webhook that its own failures disabled still counts, because it keeps missing events.
        let is_paused = matches!(
            webhooks.get(id)?.disabled,
            Some((DisabledReason::Requested | DisabledReason::Restored, _))
        );
        (!is_paused).then_some(since)
    });

    gauge!(FAILING_AGE).set(age_s(failing_since.min()) as f64);
}

/// Returns the seconds since `at_ms`, or 0 if there is no such time.
fn age_s(at_ms: Option<u64>) -> u64 {
    at_ms.map_or(0, |at_ms| clock::now_ms().saturating_sub(at_ms) / 1_000)
}

/// Returns the highest usage of each limit, by name. Empty if the node is shutting down.
pub async fn fullest_limits(app: &App) -> BTreeMap<&'static str, LimitUsage> {
    let state = app.views.without_lease().state.clone();
    let measure = move || state.fullest_limits(clock::now_ms());
    tokio::task::spawn_blocking(measure).await.unwrap_or_default()
}

async fn render(State(app): State<App>) -> impl IntoResponse {
    measure(&app.handle);
    measure_archive(&app);
    measure_webhooks(&app);
    for (limit, usage) in fullest_limits(&app).await {
        gauge!(LIMIT_USED, "limit" => limit).set(usage.percent as f64 / 100.0);
    }
    measure_host(&app.host.status());

    let mut text = RECORDER.as_ref().map_or_default(PrometheusHandle::render);
    // Writing to a string cannot fail.
    let _ = requests::render(&mut text);
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text)
}

/// Initializes every series with known labels to zero. See `requests::register` for the reason.
pub fn register(routes: &[Route]) {
    requests::register(routes);
    for reason in ShedReason::ALL {
        counter!(CONNECTIONS_SHED, "reason" => reason.as_str()).increment(0);
    }
    for owner in ShareOwner::ALL {
        counter!(CAPACITY_REJECTIONS_METRIC, "limit" => owner.as_str()).increment(0);
    }
    counter!(ARCHIVE_FAILURES_METRIC).increment(0);
    counter!(UNAVAILABLE).increment(0);
}

/// Counts a 503 caused by a missing lease or quorum.
pub fn unavailable() {
    counter!(UNAVAILABLE).increment(1);
}

#[cfg(test)]
mod tests {
    use authrai_core::verify::Reason;
    use axum::{
        body::Body,
        http::{Method, StatusCode},
    };
    use tower::ServiceExt;

    use super::*;
    use crate::limits;

    #[test]
    fn the_documentation_lists_every_metric() {
        let page = include_str!("../../../../docs/observability.md");
        let rows = page.lines().filter(|line| line.starts_with('|'));
        let named: std::collections::BTreeSet<_> = rows
            .flat_map(|row| row.split('`'))
            .filter(|word| word.starts_with("authrai_"))
            .collect();
        let per_request = [requests::REQUESTS, requests::REQUEST_SECONDS, requests::VERDICTS];
        assert_eq!(named, DESCRIPTIONS.iter().map(|(name, _)| *name).chain(per_request).collect());
    }

    #[tokio::test]
    async fn unread_scrapes_are_charged_to_the_anonymous_budget() {
        let page = || async { vec![0; limits::ANONYMOUS_RESPONSE_BYTES.per_key / 2] };
        let layer = middleware::from_fn_with_state(Budgets::default(), layer);
        let router = Router::new().route("/metrics", get(page)).layer(layer);
        let mut held = Vec::new();
        for _ in 0..3 {
            let request = Request::get("/metrics").body(Body::empty()).unwrap();
            held.push(router.clone().oneshot(request).await.unwrap());
        }
        let statuses: Vec<_> = held.iter().map(|response| response.status().as_u16()).collect();
        assert_eq!(statuses, [200, 200, 429]);
    }

    #[test]
    fn counted_values_are_rendered() {
        register(&[]);
        request(&Method::GET, "/v1/agents/{id}", StatusCode::OK, Duration::from_millis(1));
        request(
            &Method::from_bytes(b"BREW").unwrap(),
            "unmatched",
            StatusCode::NOT_FOUND,
            Duration::ZERO,
        );
        verdict(None);
        verdict(Some(Reason::InsufficientScope));
        let mut text = String::new();
        requests::render(&mut text).unwrap();
        for line in [
            r#"authrai_http_requests_total{method="GET",route="/v1/agents/{id}",status="200"} "#,
            r#"authrai_http_requests_total{method="other",route="unmatched",status="404"} "#,
            r#"authrai_verdicts_total{verdict="valid"} "#,
            r#"authrai_verdicts_total{verdict="insufficient_scope"} "#,
            r#"authrai_http_request_seconds_bucket{method="GET",route="/v1/agents/{id}",le="0.001"} "#,
        ] {
            assert!(text.contains(line), "{line} in\n{text}");
        }
    }
}
