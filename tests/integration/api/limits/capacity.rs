//! The cluster's capacity, and an agent's share of it.

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestNode, TestResponse, assert_fields, text};

async fn capacity(node: &TestNode) -> Value {
    node.operator.get("/v1/cluster").await.expect(200)["capacity"].take()
}

/// Requests large tokens until one is rejected, and returns that response.
async fn flood(api: &Caller, agent: &str) -> TestResponse {
    let scope: Vec<_> = (0..64).map(|n| format!("scope{n}")).collect();
    let body = json!({"agent_id": agent, "scope": scope, "intent": "\u{1F600}".repeat(500)});
    for _ in 0..20 {
        let responses = join_all((0..16).map(|_| api.post("/v1/tokens", &body))).await;
        if let Some(rejected) = responses.into_iter().find(|response| response.status != 201) {
            return rejected;
        }
    }
    panic!("every token was issued");
}

#[tokio::test]
async fn an_agent_stops_at_its_share_and_a_full_cluster_still_verifies_and_revokes() {
    let node = TestNode::start().await;
    let api = &node.api;
    let derived = capacity(&node).await;
    assert!(derived["memory_bytes"].as_u64() < derived["voters"][0]["memory_bytes"].as_u64());
    let hostile = api.agent("hostile").await;
    let sibling = api.agent("sibling").await;

    node.update_settings(json!({"memory_capacity": "4MiB"})).await;
    let problem = flood(api, &hostile).await.expect_problem(429, "limit_reached");
    assert!(text(&problem, "detail").starts_with("This agent's share of the cluster's memory"));
    let near = &capacity(&node).await["near_limits"][0];
    assert_fields(near, json!({"limit": "memory", "holder_id": hostile}));
    let (token, token_id) = api.token(&sibling, &["a.read"]).await;

    node.update_settings(json!({"memory_capacity": "1MiB"})).await;
    flood(api, &sibling).await.expect_problem(503, "cluster_full");
    assert_eq!(api.verdict(&token).await, "valid");
    api.post("/v1/tokens/revoke", &json!({"token_id": token_id})).await.expect(200);
    assert_eq!(api.verdict(&token).await, "revoked");

    node.update_settings(json!({"memory_capacity": "auto"})).await;
    assert_eq!(capacity(&node).await["memory_bytes"], derived["memory_bytes"]);
    api.token(&hostile, &["a.read"]).await;
    node.stop().await;
}
