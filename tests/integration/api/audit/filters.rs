//! The audit filters `resource`, `scope` and `request_id`.

use authrai_core::limits::{REQUEST_ID_MAX_BYTES, SCOPES_MAX};
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    browser::Person,
    clock::{Clock, SECOND},
    harness::{Caller, TestNode, text},
    mcp_host::{Host, RESOURCE, resource},
    process::{authrai, output_of},
};

/// Returns the names of the matching events, after checking that `total` and the export agree.
async fn found(api: &Caller, filter: &str) -> String {
    let page = api.get(&format!("/v1/audit?limit=100&{filter}")).await.expect(200);
    let events = page["data"].as_array().expect("events");
    assert_eq!(page["total"], events.len(), "{filter}");
    assert_eq!(api.get(&format!("/v1/audit/export?{filter}")).await.expect(200), page["data"]);
    Vec::from_iter(events.iter().map(|event| text(event, "event"))).join(" ")
}

async fn request(api: &Caller, agent: &str, scope: Value, target: &str, status: u16) {
    let body = json!({"agent_id": agent, "scope": scope, "target_service": target});
    api.post("/v1/tokens", &body).await.expect(status);
}

#[tokio::test]
async fn a_resource_is_found_by_id_identifier_and_name_even_after_its_deletion() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let api = &node.api;
    let (id, agent) = (text(&resource(api).await, "id"), api.agent("mailer").await);
    let dana = Person::new(api, "Dana", &["admin"]).await;
    Host::register(api).await.connect(&dana.browser, &[]).await;
    let rules = json!([
        {"effect": "deny", "scopes": ["files.delete"]},
        {"effect": "require_approval", "scopes": ["files.write"]},
    ]);
    api.post("/v1/policies", &json!({"name": "Files", "rules": rules})).await.expect(201);
    let respelled = "HTTPS://mcp.example.com:443/mcp";
    request(api, &agent, json!(["files.read"]), respelled, 201).await;
    request(api, &agent, json!(["files.write"]), RESOURCE, 202).await;
    request(api, &agent, json!(["files.delete"]), RESOURCE, 403).await;
    request(api, &agent, json!(["files.read"]), "billing-api", 201).await;
    api.token(&agent, &["files.read"]).await;

    let all =
        "resource.created grant.created token.issued token.issued approval.requested token.denied";
    for (filter, expected) in [
        (format!("resource={id}"), all),
        (format!("resource={RESOURCE}"), all),
        (format!("resource={respelled}"), all),
        (format!("resource={id}&event=token.issued&agent_id={agent}"), "token.issued"),
        (format!("resource={id}&scope=files.read"), "grant.created token.issued token.issued"),
        ("scope=files.write".into(), "approval.requested"),
        ("target_service=billing-api".into(), "token.issued"),
        ("target_service=any".into(), "token.issued"),
    ] {
        assert_eq!(found(api, &filter).await, expected, "{filter}");
    }
    let mut list = authrai(&["audit", "list", "--resource", "Files", "-q", "--url", &api.url]);
    list.env("AUTHRAI_KEY", api.key.as_deref().expect("a key"));
    let listed = output_of(list).await;
    assert_eq!(String::from_utf8_lossy(&listed.stdout).lines().count(), 6, "{listed:?}");

    let (_, other) = node.tenant("other", "live").await;
    request(&other, &other.agent("spy").await, json!(["a"]), RESOURCE, 201).await;
    assert_eq!(found(&other, &format!("resource={id}")).await, "", "another tenant's id");

    api.delete(&format!("/v1/resources/{id}")).await.expect(200);
    let with_deletion = format!("{all} resource.deleted approval.canceled");
    assert_eq!(found(api, &format!("resource={id}")).await, with_deletion);

    // A repeated denial is written later, as a count.
    let id = text(&resource(api).await, "id");
    request(api, &agent, json!(["files.delete"]), RESOURCE, 403).await;
    request(api, &agent, json!(["files.delete"]), RESOURCE, 403).await;
    let denials = format!("/v1/audit?resource={id}&scope=files.delete");
    let is_written = async || api.get(&denials).await.expect(200)["total"] == 2;
    clock.run_until(SECOND, "the count", is_written).await;
    node.stop().await;
}

#[tokio::test]
async fn no_token_is_omitted_for_having_many_long_or_wildcard_scopes() {
    let node = TestNode::start().await;
    let (api, long) = (&node.api, "x".repeat(100));
    let (agent, target) = (api.agent("a").await, format!("https://a.example/{long}"));
    let mut many = Vec::from_iter((1..SCOPES_MAX).map(|n| format!("s{n}")));
    many.push(long.clone());
    request(api, &agent, json!(many), &target, 201).await;
    api.token(&agent, &["db.*", "db.read"]).await;
    api.token(&agent, &["db.read"]).await;
    let count = async |filter: String| found(api, &filter).await.split_whitespace().count();
    for scope in &many {
        assert_eq!(count(format!("scope={scope}")).await, 1, "{scope}");
    }
    assert_eq!(count(format!("target_service={target}")).await, 1);
    for (scope, expected) in [("db.read", 2), ("db.write", 1), ("db.*", 1), ("db", 0), ("*", 0)] {
        assert_eq!(count(format!("scope={scope}")).await, expected, "{scope}");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_request_id_of_any_length_finds_its_events() {
    let node = TestNode::start().await;
    let api = &node.api;
    let body = json!({"agent_id": api.agent("a").await, "scope": ["a"]});
    let longest = "x".repeat(REQUEST_ID_MAX_BYTES);
    for id in ["short", &longest[1..], &longest] {
        let headers = [("X-Request-Id", id)];
        api.send_with(Method::POST, "/v1/tokens", Some(&body), &headers).await.expect(201);
        assert_eq!(found(api, &format!("request_id={id}")).await, "token.issued");
    }
    for (field, value) in [("request_id", "a+b"), ("scope", "a,b"), ("resource", "")] {
        let problem = api.get(&format!("/v1/audit?{field}={value}")).await.expect(422);
        assert_eq!(problem["errors"][0]["field"], field);
    }
    node.stop().await;
}
