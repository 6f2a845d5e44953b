//! Filters on list endpoints.

use serde_json::{Value, json};

use super::pagination::walk;
use crate::testkit::{
    harness::{Caller, TestNode, text},
    tool_caller::{PAY, ToolCaller, approval_above, policy},
};

/// Returns the names of the items on a page, and the total.
async fn listed(api: &Caller, path: &str) -> (Vec<String>, Value) {
    let page = api.get(path).await.expect(200);
    let items = page["data"].as_array().expect("a list").iter();
    (items.map(|item| text(item, "name")).collect(), page["total"].clone())
}

#[tokio::test]
async fn agents_are_filtered_and_sorted_by_several_fields_together() {
    let node = TestNode::start().await;
    for (name, owner, metadata) in [
        ("crawler-1", "search", json!({"region": "eu", "a.b=c": "x y"})),
        ("crawler-2", "search", json!({"region": "us"})),
        ("mailer", "sales", json!({"region": "eu"})),
        ("crawler-3", "Search", json!({})),
    ] {
        let body = json!({"name": name, "owner": owner, "metadata": metadata});
        let id = text(&node.api.post("/v1/agents", &body).await.expect(201), "id");
        if name == "crawler-1" {
            node.api.token(&id, &["a"]).await;
        }
        if name == "crawler-2" {
            let path = format!("/v1/agents/{id}");
            node.api.patch(&path, &json!({"status": "paused"})).await.expect(200);
        }
    }
    let (_, other) = node.tenant("other", "live").await;
    other.agent("crawler-9").await;
    for (query, names, total) in [
        ("owner=search", &["crawler-3", "crawler-2", "crawler-1"][..], 3),
        ("name=CRAWLER", &["crawler-3", "crawler-2", "crawler-1"], 3),
        ("name=rawler", &[], 0),
        ("metadata.region=eu", &["mailer", "crawler-1"], 2),
        ("metadata.a.b%3Dc=x+y", &["crawler-1"], 1),
        ("metadata.region=eu&metadata.zone=1", &[], 0),
        ("name=crawler&owner=search&status=paused", &["crawler-2"], 1),
        ("name=crawler&limit=1&offset=1", &["crawler-2"], 3),
        ("q=2+RAWL", &["crawler-2"], 1),
        ("q=sales+mail", &["mailer"], 1),
        ("q=sales+crawler", &[], 0),
        ("order=asc", &["crawler-1", "crawler-2", "mailer", "crawler-3"], 4),
        ("sort=name", &["crawler-1", "crawler-2", "crawler-3", "mailer"], 4),
        ("sort=name&order=desc&q=crawler&limit=1&offset=1", &["crawler-2"], 3),
        ("sort=owner", &["mailer", "crawler-1", "crawler-2", "crawler-3"], 4),
        ("sort=status", &["crawler-1", "mailer", "crawler-3", "crawler-2"], 4),
        ("sort=last_token_at", &["crawler-1", "crawler-3", "mailer", "crawler-2"], 4),
    ] {
        let expected = (names.iter().map(|name| (*name).to_owned()).collect(), json!(total));
        assert_eq!(listed(&node.api, &format!("/v1/agents?{query}")).await, expected, "{query}");
    }
    for query in ["owner=", "name=", "metadata.=x", "metadata=x", "owner=a%00", "sort=id"] {
        let response = node.api.get(&format!("/v1/agents?{query}")).await;
        response.expect_problem(422, "validation_failed");
    }
    node.stop().await;
}

#[tokio::test]
async fn policies_are_filtered_by_whether_they_are_active() {
    let node = TestNode::start().await;
    for (name, is_active) in [("a", true), ("b", false), ("c", true)] {
        let rules = json!([{"effect": "deny"}]);
        let body = json!({"name": name, "rules": rules, "is_active": is_active});
        node.api.post("/v1/policies", &body).await.expect(201);
    }
    for (query, names, total) in [
        ("is_active=true", &["c", "a"][..], 2),
        ("is_active=false", &["b"], 1),
        ("is_active=true&limit=1&offset=1", &["a"], 2),
        ("", &["c", "b", "a"], 3),
    ] {
        let expected = (names.iter().map(|name| (*name).to_owned()).collect(), json!(total));
        assert_eq!(listed(&node.api, &format!("/v1/policies?{query}")).await, expected, "{query}");
    }
    let response = node.api.get("/v1/policies?is_active=1").await;
    response.expect_problem(422, "validation_failed");
    node.stop().await;
}

/// Asserts that `path` lists exactly these ids, page by page, and counts them.
async fn assert_lists(api: &Caller, path: &str, expected: &[&str]) {
    assert_eq!(api.get(path).await.expect(200)["total"], expected.len(), "{path}");
    if !expected.is_empty() {
        assert_eq!(walk(api, path, async |_| ()).await, expected, "{path}");
    }
}

/// Registers [`PAY`], and returns its id.
async fn payments(api: &Caller) -> String {
    let scopes = json!([{"name": "refund"}, {"name": "ledger.read"}]);
    let body = json!({"identifier": PAY, "name": "Till", "scopes": scopes});
    text(&api.post("/v1/resources", &body).await.expect(201), "id")
}

#[tokio::test]
async fn approvals_are_filtered_by_agent_resource_tool_and_words() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (resource, cashier) = (payments(api).await, api.agent("Cashier").await);
    policy(api, &[approval_above(0)]).await;
    let call = &*text(&ToolCaller::of(api, &cashier).await.refund(1).await, "approval_id");
    let read = &*api.approval(&json!({"scope": ["ledger.read"], "target_service": PAY})).await;
    let other = &*api.approval(&json!({"target_service": "mail"})).await;
    api.post(&format!("/v1/approvals/{read}/deny"), &json!({})).await.expect(200);
    for (query, expected) in [
        (format!("agent_id={cashier}"), &[call][..]),
        (format!("resource={resource}"), &[read, call]),
        ("resource=HTTPS://pay.example:443&order=asc".into(), &[call, read]),
        (format!("resource={resource}&status=pending"), &[call]),
        ("target_service=mail".into(), &[other]),
        ("tool=refund".into(), &[call]),
        ("tool=refund&target_service=mail".into(), &[]),
        ("q=till+ENGINEERING".into(), &[read, call]),
        ("q=refund+cash".into(), &[call]),
        ("q=ledger+pay.example".into(), &[read]),
        ("q=ledger+cash".into(), &[]),
    ] {
        assert_lists(api, &format!("/v1/approvals?{query}"), expected).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn tokens_are_filtered_by_resource_and_by_the_scopes_that_they_cover() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (resource, agent) = (payments(api).await, api.agent("a").await);
    let issue = async |scope: &str, target: &str| {
        let body = json!({"agent_id": agent, "scope": [scope], "target_service": target});
        text(&api.post("/v1/tokens", &body).await.expect(201), "token_id")
    };
    let refund = &*issue("refund", PAY).await;
    let read = &*issue("ledger.read", PAY).await;
    let wide = &*issue("ledger.*", "any").await;
    for (query, expected) in [
        (format!("resource={resource}"), &[read, refund][..]),
        ("resource=HTTPS://pay.example:443".into(), &[read, refund]),
        ("target_service=any".into(), &[wide]),
        ("scope=ledger.read".into(), &[wide, read]),
        ("scope=ledger.*".into(), &[wide]),
        (format!("scope=ledger.read&resource={resource}&agent_id={agent}"), &[read]),
        ("scope=mail".into(), &[]),
    ] {
        assert_lists(api, &format!("/v1/tokens?{query}"), expected).await;
    }
    api.get("/v1/tokens?scope=a..b").await.expect_problem(422, "validation_failed");
    node.stop().await;
}
