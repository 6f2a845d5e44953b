//! Logs and metrics, as an operator's tools read them.

use std::collections::BTreeSet;

use authrai_api::route_table;
use authrai_secrets::{KeyKind, Secret};
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    harness::text,
    process::{Node, authrai},
    receiver::{Receiver, register},
};

/// Uses a separate process, because in-process nodes share their counters.
#[tokio::test]
async fn every_series_exists_from_the_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let node = Node::dev(&folder.path().join("data"), &[]).ready().await;
    let page = node.api().request(Method::GET, "/metrics").send().await.expect("a response");
    let page = page.text().await.expect("text");
    for route in route_table() {
        for status in &route.statuses {
            let series = format!(
                r#"authrai_http_requests_total{{method="{}",route="{}",status="{status}"}}"#,
                route.method, route.path
            );
            assert!(page.contains(&series), "{series}");
        }
    }
    let documented = include_str!("../../../docs/observability.md");
    // This node has no peers and no certificate.
    let without = ["authrai_peer_messages_total", "authrai_certificate_expiry_timestamp_seconds"];
    let rows = documented.lines().filter(|line| line.starts_with('|'));
    let names = rows.flat_map(|row| row.split('`')).filter(|word| word.starts_with("authrai_"));
    for name in names.filter(|name| !without.contains(name)) {
        assert!(page.contains(&format!("# TYPE {name} ")), "{name} has no series");
    }
    for series in [
        r#"authrai_verdicts_total{verdict="revoked"} 0"#,
        r#"authrai_connections_shed_total{reason="stalled"} 0"#,
        r#"authrai_webhook_attempts_total{outcome="delivered"} 0"#,
        r#"authrai_lease_rejections_total{reason="diverged"} 0"#,
        "authrai_snapshots_rejected_total 0",
        "authrai_revoke_wait_seconds_count ",
    ] {
        assert!(page.contains(series), "{series}");
    }
}

/// Every secret that the node receives or generates is a canary: none may appear in the log, even
/// at `trace` level.
#[tokio::test]
async fn log_lines_name_node_term_and_request_and_contain_no_secret() {
    let folder = tempfile::tempdir().expect("a folder");
    let key = Secret::mint(KeyKind::ApiLive);
    let mut dev = authrai(&["dev", "--api-key", key.expose(), "--data-dir"]);
    dev.arg(folder.path().join("data"));
    dev.env("AUTHRAI_LOG__LEVEL", "trace").env("AUTHRAI_LOG__FORMAT", "json");
    let mut node = Node::spawn(dev).ready().await;
    let (api, operator) = (node.caller(key.expose()), node.operator());
    let mut secrets = BTreeSet::from([key.expose().to_owned()]);
    secrets.extend(operator.key.clone());

    let (token, id) = api.token(&api.agent("canary").await, &["db.read"]).await;
    let other = api
        .post("/v1/api-keys", &json!({"name": "other", "environment": "live"}))
        .await
        .expect(201);
    let receiver = Receiver::start().await;
    let (_, webhook_secret) = register(&api, &receiver.url(), &["*"]).await;
    let session = api.send(Method::POST, "/v1/session", None).await;
    let cookie = session.header("set-cookie").expect("a cookie").to_owned();
    let cookie = cookie.split(['=', ';']).nth(1).expect("a value").to_owned();
    secrets.extend([token.clone(), text(&other, "key"), webhook_secret, cookie]);
    assert_eq!(api.verdict(&token).await, "valid");
    let revoked = api.post("/v1/tokens/revoke", &json!({"token_id": id})).await;
    let request = revoked.header("x-request-id").expect("an id").to_owned();
    revoked.expect(200);
    node.stop();

    let log = node.log();
    for secret in &secrets {
        assert!(secret.len() > 20, "{secret} is no secret");
        // Even a partial leak lets an attacker guess the rest.
        assert!(!log.contains(&secret[secret.len() - 16..]), "the log contains {secret}");
    }
    let lines: Vec<Value> =
        log.lines().map(|line| serde_json::from_str(line).expect("a JSON object")).collect();
    let of_request = |line: &&Value| line["request_id"] == request.as_str();
    let about: Vec<_> = lines.iter().filter(of_request).collect();
    assert!(about.iter().any(|line| line["message"] == "request"), "{request} in\n{log}");
    for line in about {
        assert_eq!(line["node_id"], 1, "{line}");
        assert!(line["term"].as_u64().is_some_and(|term| term > 0), "{line}");
        for member in ["timestamp", "level", "target", "message"] {
            assert!(line[member].is_string(), "{member} of {line}");
        }
    }
}
