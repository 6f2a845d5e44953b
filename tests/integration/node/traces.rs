//! Traces, as an OpenTelemetry collector receives them.

use std::{collections::BTreeSet, io::Read, net::SocketAddr, sync::Arc};

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, StatusCode},
    routing::post,
};
use flate2::read::GzDecoder;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse},
    common::v1::{KeyValue, any_value::Value},
    trace::v1::Span,
};
use parking_lot::Mutex;
use prost::Message;
use reqwest::Method;
use serde_json::json;
use tokio::net::TcpListener;

use crate::testkit::{
    cluster::{Script, caller, leader},
    harness::{until, until_true},
    process::{Node, authrai},
};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const CALLER: &str = "00f067aa0ba902b7";

/// A span with the id of the node that sent it.
#[derive(Clone)]
struct Received {
    node: String,
    is_gzipped: bool,
    span: Span,
}

impl Received {
    fn attribute(&self, name: &str) -> Option<String> {
        value(&self.span.attributes, name)
    }
}

fn value(attributes: &[KeyValue], name: &str) -> Option<String> {
    let found = attributes.iter().find(|attribute| attribute.key == name)?;
    match found.value.as_ref()?.value.as_ref()? {
        Value::StringValue(text) => Some(text.clone()),
        Value::IntValue(number) => Some(number.to_string()),
        _ => None,
    }
}

/// A collector that speaks binary OTLP over HTTP, as the standard requires.
#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<Received>>>);

impl Collector {
    async fn start() -> (SocketAddr, Self) {
        let collector = Self::default();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let own = collector.clone();
        let receive = async move |headers: HeaderMap, body: Bytes| own.receive(&headers, body);
        let router = Router::new().route("/v1/traces", post(receive));
        tokio::spawn(async move { axum::serve(listener, router).await });
        (address, collector)
    }

    fn receive(&self, headers: &HeaderMap, mut body: Bytes) -> (StatusCode, Vec<u8>) {
        assert_eq!(headers["content-type"], "application/x-protobuf");
        let is_gzipped = headers.get("content-encoding").is_some_and(|name| name == "gzip");
        if is_gzipped {
            let mut plain = Vec::new();
            GzDecoder::new(&*body).read_to_end(&mut plain).expect("gzip");
            body = plain.into();
        }
        let request = ExportTraceServiceRequest::decode(body).expect("a request of OTLP");
        let mut received = self.0.lock();
        for of_resource in request.resource_spans {
            let resource = of_resource.resource.expect("a resource");
            assert_eq!(value(&resource.attributes, "service.name").as_deref(), Some("authrai"));
            let node = value(&resource.attributes, "service.instance.id").expect("a node");
            let spans = of_resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            received.extend(spans.map(|span| Received { node: node.clone(), is_gzipped, span }));
        }
        (StatusCode::OK, ExportTraceServiceResponse::default().encode_to_vec())
    }

    /// Returns the spans of the trace [`TRACE`].
    fn trace(&self) -> Vec<Received> {
        let received = self.0.lock();
        let of_trace = |it: &&Received| hex::encode(&it.span.trace_id) == TRACE;
        received.iter().filter(of_trace).cloned().collect()
    }
}

/// The revocation starts on a follower, so its trace spans two nodes.
#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_trace_shows_proposal_sync_commit_and_lease_wait_on_every_node() {
    let (address, collector) = Collector::start().await;
    let endpoint = format!("http://{address}");
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path())
        .with(&[("OTEL_EXPORTER_OTLP_ENDPOINT", &endpoint), ("OTEL_BSP_SCHEDULE_DELAY", "100")]);
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    let leading = until("a leader", async || leader(&operator).await).await;
    let follower = (leading + 1) % 3;
    let api = caller(&info, follower, "api_key");
    let (_, id) = api.token(&api.agent("traced").await, &["db.read"]).await;

    let parent = format!("00-{TRACE}-{CALLER}-01");
    let (path, body) = ("/v1/tokens/revoke", json!({"token_id": id}));
    let response =
        api.send_with(Method::POST, path, Some(&body), &[("traceparent", &parent)]).await;
    response.expect(200);
    let request = response.header("x-request-id").expect("an id").to_owned();

    let names =
        || -> BTreeSet<_> { collector.trace().into_iter().map(|it| it.span.name).collect() };
    let expected = ["handle_peer_request", "commit", "lease_wait", "propose", "sync"];
    until_true("the spans of both nodes", async || {
        expected.iter().all(|name| names().contains(*name)) && names().len() > expected.len()
    })
    .await;

    let spans = collector.trace();
    let named = |name: &str| spans.iter().find(|it| it.span.name == name).expect("a span");
    let http = named("POST /v1/tokens/revoke");
    assert_eq!(hex::encode(&http.span.parent_span_id), CALLER);
    assert_eq!(http.attribute("http.response.status_code").as_deref(), Some("200"));
    assert_eq!(http.attribute("authrai.request_id"), Some(request));
    for (name, parent, node) in [
        ("propose", "POST /v1/tokens/revoke", follower),
        ("handle_peer_request", "propose", leading),
        ("commit", "handle_peer_request", leading),
        ("sync", "commit", leading),
        ("lease_wait", "handle_peer_request", leading),
    ] {
        let (found, parent) = (named(name), named(parent));
        assert_eq!(found.span.parent_span_id, parent.span.span_id, "the parent of {name}");
        assert_eq!(found.node, (node + 1).to_string(), "the node of {name}");
        assert!(found.span.start_time_unix_nano >= parent.span.start_time_unix_nano, "{name}");
        assert!(found.span.end_time_unix_nano > found.span.start_time_unix_nano, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verification_is_recorded_only_as_part_of_a_trace() {
    let (address, collector) = Collector::start().await;
    let folder = tempfile::tempdir().expect("a folder");
    let mut dev = authrai(&["dev", "--data-dir"]);
    dev.arg(folder.path().join("data")).env("OTEL_BSP_SCHEDULE_DELAY", "100");
    dev.env("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", format!("http://{address}/v1/traces"));
    let mut node = Node::spawn(dev).ready().await;
    let api = node.api();
    let (token, _) = api.token(&api.agent("traced").await, &["db.read"]).await;
    let body = json!({"token": token});
    let parent = format!("00-{TRACE}-{CALLER}-01");
    for headers in [&[][..], &[("traceparent", parent.as_str())]] {
        let response = api.with_key(None);
        let response =
            response.send_with(Method::POST, "/v1/tokens/verify", Some(&body), headers).await;
        assert_eq!(response.expect(200)["valid"], true);
    }
    // A stopping node flushes its remaining spans first.
    node.stop();
    let all = collector.0.lock().clone();
    let verifications = all.iter().filter(|it| it.span.name == "POST /v1/tokens/verify").count();
    assert_eq!((verifications, collector.trace().len()), (1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn traces_are_exported_with_every_standard_compression_and_an_ignored_value_is_logged() {
    for (name, value, is_ignored) in [
        ("OTEL_EXPORTER_OTLP_COMPRESSION", "none", false),
        ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip", false),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", true),
    ] {
        let (address, collector) = Collector::start().await;
        let folder = tempfile::tempdir().expect("a folder");
        let mut dev = authrai(&["dev", "--data-dir"]);
        dev.arg(folder.path().join("data")).env(name, value);
        dev.env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{address}"));
        let mut node = Node::spawn(dev).ready().await;
        node.api().agent("traced").await;
        node.stop();

        let all = collector.0.lock().clone();
        assert_eq!(all.first().map(|span| span.is_gzipped), Some(value == "gzip"), "{value}");
        assert_eq!(node.log().contains(name), is_ignored, "{}", node.log());
    }
}
