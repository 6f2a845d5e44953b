//! `max_staleness`: a node without a lease serves only the requests that opt in to stale verdicts.
//! The nodes are real processes.

use std::time::Instant;

use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    clock::{Clock, MINUTE},
    cluster::{Script, caller, has_ended, signal},
    harness::{Caller, TestNode, TestResponse, assert_fields, text, until, until_true},
    process::{Node, authrai},
};

const STALE_SECONDS: &str = "x-authrai-stale-seconds";

async fn verify(node: &Caller, token: &str, max_staleness: u64) -> TestResponse {
    node.post("/v1/tokens/verify", &json!({"token": token, "max_staleness": max_staleness})).await
}

async fn forward_auth(
    node: &Caller,
    token: &str,
    rest: &str,
    headers: &[(&str, &str)],
) -> TestResponse {
    let path = format!("/v1/forward-auth{rest}");
    node.with_key(Some(token)).send_with(Method::GET, &path, None, headers).await
}

#[track_caller]
fn assert_unavailable(response: &TestResponse) {
    response.expect_problem(503, "verification_unavailable");
}

#[track_caller]
fn stale_seconds(verdict: &Value) -> u64 {
    verdict["stale_seconds"].as_u64().expect("a stale verdict")
}

#[tokio::test]
async fn a_node_with_a_lease_gives_the_same_verdict_with_max_staleness_and_checks_its_range() {
    let node = TestNode::start().await;
    let (token, _) = node.api.token(&node.api.agent("a").await, &["db.read"]).await;
    let service = node.api.with_key(None);
    let plain = service.post("/v1/tokens/verify", &json!({"token": token})).await.expect(200);
    assert_eq!(verify(&service, &token, 3_600).await.expect(200), plain);
    let passed = forward_auth(&service, &token, "?max_staleness=3600", &[]).await;
    assert_eq!((passed.status.as_u16(), passed.header(STALE_SECONDS)), (200, None));
    let batch = json!({"tokens": [token], "max_staleness": 3_601});
    for rejected in [
        verify(&service, &token, 3_601).await,
        service.post("/v1/tokens/verify/batch", &batch).await,
        forward_auth(&service, &token, "?max_staleness=3601", &[]).await,
    ] {
        assert_eq!(rejected.expect(422)["errors"][0]["field"], "max_staleness");
    }
    node.stop().await;
}

/// Checks batches at a node without a lease.
async fn check_batches(node: &Caller, live: &str, revoked: &str) {
    let batch = async |body: Value| node.post("/v1/tokens/verify/batch", &body).await;
    let response = batch(json!({"tokens": [live, revoked, "x"], "max_staleness": 60})).await;
    let results = response.expect(200)["results"].take();
    let expected =
        [json!({"valid": true}), json!({"reason": "revoked"}), json!({"reason": "malformed"})];
    for (position, expected) in expected.into_iter().enumerate() {
        assert_fields(&results[position], expected);
        assert!(stale_seconds(&results[position]) > 0);
    }
    let item = |seconds: u64| json!({"token": live, "max_staleness": seconds});
    batch(json!({"tokens": [item(60)]})).await.expect(200);
    assert_unavailable(&batch(json!({"tokens": [item(60), live]})).await);
    assert_unavailable(&batch(json!({"tokens": [item(0)], "max_staleness": 60})).await);
    assert_unavailable(&batch(json!({"tokens": [item(60)], "max_staleness": 0})).await);
}

/// Checks forward auth at a node without a lease.
async fn check_forward_auth(node: &Caller, live: &str, revoked: &str) {
    let conditions = |text| [("x-authrai-conditions", text)];
    for (status, answer) in [
        (200, forward_auth(node, live, "?max_staleness=60", &[]).await),
        (200, forward_auth(node, live, "/report", &conditions("max_staleness=60")).await),
        (401, forward_auth(node, revoked, "?max_staleness=60", &[]).await),
        (403, forward_auth(node, live, "?max_staleness=60&scope=other", &[]).await),
    ] {
        assert_eq!(answer.status, status, "{}", answer.text);
        assert!(answer.header(STALE_SECONDS).is_some(), "{status}");
    }
    // The proxy's client controls the header in the first case, and the query in the second.
    assert_unavailable(&forward_auth(node, live, "", &conditions("max_staleness=60")).await);
    let below = "/report?max_staleness=60";
    assert_unavailable(&forward_auth(node, live, below, &conditions("scope=db.read")).await);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_lease_is_only_as_stale_as_the_request_allows() {
    let Some(clock) = Clock::own() else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let cluster = script.start();
    let api: Vec<_> = (0..3).map(|node| caller(&cluster, node, "api_key")).collect();
    let agent = api[0].agent("a").await;
    let (live, _) = api[0].token(&agent, &["db.read"]).await;
    let (revoked, id) = api[0].token(&agent, &["db.read"]).await;
    api[0].post("/v1/tokens/revoke", &json!({"token_id": id})).await.expect(200);
    let (service, last) = (api[2].with_key(None), 2);
    let short = json!({"agent_id": agent, "scope": ["db.read"], "ttl": 120});
    let short = text(&api[last].post("/v1/tokens", &short).await.expect(201), "token");
    assert_eq!(service.verdict(&short).await, "valid");

    (0..last).for_each(|node| signal(&cluster, node, "-9"));
    let killed = Instant::now();
    until_true("the end of the lease", async || verify(&service, &live, 0).await.status == 503)
        .await;
    assert_unavailable(&service.post("/v1/tokens/verify", &json!({"token": live})).await);
    for node in [&service, &api[last]] {
        let verdict = verify(node, &live, 60).await.expect(200);
        assert_fields(&verdict, json!({"valid": true, "agent_id": agent}));
        assert!((1..=killed.elapsed().as_secs() + 1).contains(&stale_seconds(&verdict)));
    }
    check_batches(&service, &live, &revoked).await;
    check_forward_auth(&service, &live, &revoked).await;
    assert_unavailable(&api[last].get("/v1/agents").await);

    // A token with an unknown signing key may be newer than the node's view.
    let elsewhere = TestNode::start().await;
    let (foreign, _) = elsewhere.api.token(&elsewhere.api.agent("b").await, &["db.read"]).await;
    elsewhere.stop().await;
    assert_unavailable(&verify(&service, &foreign, 60).await);

    assert_eq!(verify(&service, &short, 60).await.expect(200)["valid"], true);
    clock.advance(2 * MINUTE);
    assert_eq!(verify(&service, &short, 60).await.expect(200)["reason"], "expired");
    until_true("an age of two seconds", async || {
        stale_seconds(&verify(&service, &live, 60).await.expect(200)) >= 2
    })
    .await;
    assert_unavailable(&verify(&service, &live, 1).await);

    signal(&cluster, last, "-9");
    until_true("the end of the node", async || has_ended(&cluster, last)).await;
    let mut serve = authrai(&["serve", "--config"]);
    serve.arg(dir.path().join("node-3.toml"));
    let _restarted = Node::spawn_as_configured(serve, &script.address(2));
    let body = json!({"token": live, "max_staleness": 3_600});
    let response = until("the restart", || async {
        let response = service.try_send(Method::POST, "/v1/tokens/verify", Some(&body), &[]).await;
        response.ok().filter(|response| response.json()["code"] != "not_ready")
    });
    assert_unavailable(&response.await);
}
