//! `Idempotency-Key`: a create request runs only once. Retries get the same response with the same
//! secrets, even after a restart.

use std::collections::BTreeSet;

use reqwest::Method;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::testkit::{
    harness::{Caller, TestNode, TestResponse, text},
    process::Node,
};

/// Sends a POST with this idempotency key.
async fn post(api: &Caller, path: &str, body: Option<&Value>, name: &str) -> TestResponse {
    api.send_with(Method::POST, path, body, &[("idempotency-key", name)]).await
}

fn an_agent() -> Value {
    json!({"name": "a", "owner": "o"})
}

#[track_caller]
fn assert_replayed(first: &TestResponse, again: &TestResponse) {
    assert!(first.status.is_success(), "{} {}", first.status, first.text);
    assert_eq!(first.header("idempotent-replayed"), None);
    assert_eq!((again.status, &again.text), (first.status, &first.text));
    assert_eq!(again.header("idempotent-replayed"), Some("true"));
}

/// Returns the routes that accept the header according to the OpenAPI document.
async fn documented_routes(api: &Caller) -> BTreeSet<String> {
    let document = api.get("/openapi.json").await.expect(200);
    let mut routes = BTreeSet::new();
    for (path, item) in document["paths"].as_object().expect("paths") {
        let parameters = item["post"]["parameters"].as_array().map(Vec::as_slice);
        let reference = json!({"$ref": "#/components/parameters/IdempotencyKey"});
        if parameters.unwrap_or_default().contains(&reference) {
            routes.insert(path.clone());
        }
    }
    routes
}

/// Returns another valid body for the route.
fn changed(route: &str, mut body: Value) -> Value {
    let (field, value) = match route {
        "/v1/agents/{id}/identities" => ("claims", json!({"sub": "other"})),
        "/v1/domains" => ("domain", json!("b.example")),
        "/v1/resources" => {
            body["name"] = json!("b");
            ("identifier", json!("https://b.example"))
        }
        "/v1/tokens" => ("intent", json!("other")),
        "/v1/trusted-issuers" | "/v1/identity-providers" => ("issuer", json!("https://b.example")),
        "/v1/webhooks" => ("description", json!("other")),
        _ => ("name", json!("other")),
    };
    body[field] = value;
    body
}

/// The routes that require a unique name or URL.
const UNIQUE: [&str; 4] =
    ["/v1/domains", "/v1/identity-providers", "/v1/resources", "/v1/trusted-issuers"];

#[tokio::test]
async fn create_requests_with_the_same_key_run_once_and_get_the_same_response() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let (organization, _) = node.tenant("b", "live").await;
    let key = json!({"name": "k", "environment": "live", "permissions": ["agents:read"]});
    let rotated = text(&node.api.post("/v1/api-keys", &key).await.expect(201), "id");
    let policy = json!({"name": "p", "rules": [{"effect": "allow"}]});
    let token = json!({"agent_id": agent, "scope": ["a"]});
    let hook = json!({"url": "http://127.0.0.1:9/", "events": ["*"], "description": "d"});
    let webhook = text(&node.api.post("/v1/webhooks", &hook).await.expect(201), "id");
    let platform = json!({"name": "p", "kind": "workload", "issuer": "https://p.example"});
    let platform = text(&node.api.post("/v1/trusted-issuers", &platform).await.expect(201), "id");
    let identity = json!({"trusted_issuer_id": platform, "claims": {"sub": "job"}});
    let issuer = json!({"name": "a", "kind": "workload", "issuer": "https://a.example"});
    let resource =
        json!({"name": "a", "identifier": "https://a.example", "scopes": [{"name": "a"}]});
    let provider = json!({"name": "a", "issuer": "https://a.example"});
    let other = json!({"name": "p", "issuer": "https://p.example"});
    let with_scim = text(&node.api.post("/v1/identity-providers", &other).await.expect(201), "id");
    let person = json!({"name": "Sam", "roles": ["member"]});
    let with_link = text(&node.api.post("/v1/people", &person).await.expect(201), "id");
    let proxied =
        json!({"name": "g", "identifier": "https://g.example", "scopes": [{"name": "a"}]});
    let with_gateway = text(&node.api.post("/v1/resources", &proxied).await.expect(201), "id");
    let mut tried = BTreeSet::new();
    for (caller, route, id, body) in [
        (&node.api, "/v1/agents", "", Some(an_agent())),
        (&node.api, "/v1/tokens", "", Some(token)),
        (&node.api, "/v1/policies", "", Some(policy)),
        (&node.api, "/v1/domains", "", Some(json!({"domain": "a.example"}))),
        (&node.api, "/v1/api-keys", "", Some(key.clone())),
        (&node.api, "/v1/webhooks", "", Some(hook)),
        (&node.api, "/v1/resources", "", Some(resource)),
        (&node.api, "/v1/resources/{id}/gateway-secret", with_gateway.as_str(), None),
        (&node.api, "/v1/trusted-issuers", "", Some(issuer)),
        (&node.api, "/v1/identity-providers", "", Some(provider)),
        (&node.api, "/v1/identity-providers/{id}/scim-secret", with_scim.as_str(), None),
        (&node.api, "/v1/people", "", Some(person)),
        (&node.api, "/v1/people/{id}/sign-in-link", with_link.as_str(), None),
        (&node.api, "/v1/agents/{id}/identities", agent.as_str(), Some(identity)),
        (&node.api, "/v1/webhooks/{id}/rotate-secret", webhook.as_str(), None),
        (&node.api, "/v1/agents/{id}/rotate-key", agent.as_str(), None),
        (&node.api, "/v1/api-keys/{id}/rotate", rotated.as_str(), None),
        (&node.operator, "/v1/organizations", "", Some(json!({"name": "c"}))),
        (&node.operator, "/v1/organizations/{id}/api-keys", organization.as_str(), Some(key)),
        (&node.operator, "/v1/cluster/operator-keys", "", Some(json!({"name": "d"}))),
    ] {
        let path = route.replace("{id}", id);
        let first = post(caller, &path, body.as_ref(), "once").await;
        let again = post(caller, &path, body.as_ref(), "once").await;
        assert_replayed(&first, &again);
        let changed = body.clone().map(|body| changed(route, body));
        if changed.is_some() {
            let reused = post(caller, &path, changed.as_ref(), "once").await;
            reused.expect_problem(422, "idempotency_key_reused");
        }
        let body = if UNIQUE.contains(&route) { changed } else { body };
        let other = post(caller, &path, body.as_ref(), "twice").await;
        assert_eq!((other.status, other.header("idempotent-replayed")), (first.status, None));
        assert_ne!(other.text, first.text, "{route}");
        tried.insert(route.to_owned());
    }
    let documented = documented_routes(&node.api).await;
    assert_eq!(tried, documented, "this test must cover every route with the header");
    assert_eq!(node.api.get("/v1/agents").await.expect(200)["total"], 3);
    node.api.delete(&format!("/v1/people/{with_link}")).await.expect(200);
    let of_erased = format!("/v1/people/{with_link}/sign-in-link");
    post(&node.api, &of_erased, None, "once").await.expect_problem(404, "not_found");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_with_the_same_key_run_once() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let token = json!({"agent_id": agent, "scope": ["a"]});
    for (path, body) in [("/v1/agents", an_agent()), ("/v1/tokens", token)] {
        let mut requests = JoinSet::new();
        for _ in 0..20 {
            let (api, body) = (node.api.clone(), body.clone());
            requests.spawn(async move { post(&api, path, Some(&body), "race").await });
        }
        let responses = requests.join_all().await;
        let texts: BTreeSet<&str> =
            responses.iter().map(|response| response.text.as_str()).collect();
        assert_eq!(texts.len(), 1, "{texts:?}");
        assert!(responses.iter().all(|response| response.status == 201));
        let firsts =
            responses.iter().filter(|response| response.header("idempotent-replayed").is_none());
        assert_eq!(firsts.count(), 1);
    }
    for (list, event, count) in [("agents", "agent.created", 2), ("tokens", "token.issued", 1)] {
        assert_eq!(node.api.get(&format!("/v1/{list}")).await.expect(200)["total"], count);
        assert_eq!(node.api.count(event).await, count, "{event}");
    }
    node.stop().await;
}

#[tokio::test]
async fn an_idempotency_key_is_valid_for_one_body_of_one_caller_with_one_secret() {
    let node = TestNode::start().await;
    let first = post(&node.api, "/v1/agents", Some(&an_agent()), "k").await;
    // The order of JSON members does not matter, but their values do.
    let request = node.api.request(Method::POST, "/v1/agents");
    let request = request.header("idempotency-key", "k").header("content-type", "application/json");
    let reordered = TestResponse::to(request.body(r#" {"owner": "o", "name": "a"} "#)).await;
    assert_replayed(&first, &reordered.expect("a response"));
    let other = json!({"name": "b", "owner": "o"});
    let reused = post(&node.api, "/v1/agents", Some(&other), "k").await;
    reused.expect_problem(422, "idempotency_key_reused");
    let colleague = node.key("live", &["agents:write"]).await;
    let theirs = post(&colleague, "/v1/agents", Some(&other), "k").await;
    assert_eq!((theirs.status.as_u16(), theirs.header("idempotent-replayed")), (201, None));

    for name in ["", "with space", &"x".repeat(256)] {
        let response = post(&node.api, "/v1/agents", Some(&other), name).await;
        response.expect_problem(400, "invalid_header");
    }
    assert_eq!(node.api.get("/v1/agents").await.expect(200)["total"], 2);

    // Responses with secrets cannot be replayed after the API key is rotated.
    let body = json!({"name": "k", "environment": "live"});
    let made = node.api.post("/v1/api-keys", &body).await.expect(201);
    let before = node.api.with_key(made["key"].as_str());
    let first = post(&before, "/v1/agents", Some(&an_agent()), "k").await;
    let policy = json!({"name": "p", "rules": [{"effect": "allow"}]});
    let open = post(&before, "/v1/policies", Some(&policy), "k").await;

    let rotate = format!("/v1/api-keys/{}/rotate", text(&made, "id"));
    let grace = json!({"grace_seconds": 600});
    let rotated = node.api.post(&rotate, &grace).await.expect(200);
    let after = node.api.with_key(rotated["key"].as_str());
    let lost = post(&after, "/v1/agents", Some(&an_agent()), "k").await;
    lost.expect_problem(409, "idempotency_unrecoverable");
    assert_replayed(&open, &post(&after, "/v1/policies", Some(&policy), "k").await);
    // During its grace period, the old secret can still decrypt the stored response.
    assert_replayed(&first, &post(&before, "/v1/agents", Some(&an_agent()), "k").await);
    assert_eq!(node.api.get("/v1/agents").await.expect(200)["total"], 3);
    node.stop().await;
}

#[tokio::test]
async fn rejected_requests_can_be_retried_with_the_same_key() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let rule = json!({"name": "p", "rules": [{"effect": "deny"}]});
    let policy = text(&node.api.post("/v1/policies", &rule).await.expect(201), "id");
    let ask = json!({"agent_id": agent, "scope": ["a"]});
    post(&node.api, "/v1/tokens", Some(&ask), "k").await.expect_problem(403, "policy_denied");
    node.api.delete(&format!("/v1/policies/{policy}")).await.expect(200);
    let granted = post(&node.api, "/v1/tokens", Some(&ask), "k").await;
    granted.expect(201);
    // The response is replayed, even if the current policies would deny the request.
    node.api.post("/v1/policies", &rule).await.expect(201);
    assert_replayed(&granted, &post(&node.api, "/v1/tokens", Some(&ask), "k").await);
    node.stop().await;
}

#[tokio::test]
async fn a_request_that_waits_for_an_approval_gets_one_token_under_one_key() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let rule = json!({"name": "p", "rules": [{"effect": "require_approval"}]});
    node.api.post("/v1/policies", &rule).await.expect(201);
    let ask = json!({"agent_id": agent, "scope": ["a"]});
    let pending = post(&node.api, "/v1/tokens", Some(&ask), "k").await;
    let approval = text(&pending.expect(202), "approval_id");
    let approver = node.key("live", &["approvals:write"]).await;
    let path = format!("/v1/approvals/{approval}/approve");
    approver.send(Method::POST, &path, None).await.expect(200);
    let issued = post(&node.api, "/v1/tokens", Some(&ask), "k").await;
    issued.expect(201);
    // An approval can be used once, but the response is replayed any number of times.
    assert_replayed(&issued, &post(&node.api, "/v1/tokens", Some(&ask), "k").await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_responses_survive_a_kill() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let api = node.api();
    let agent = post(&api, "/v1/agents", Some(&an_agent()), "k").await;
    let ask = json!({"agent_id": text(&agent.expect(201), "id"), "scope": ["a"]});
    let token = post(&api, "/v1/tokens", Some(&ask), "k").await;
    node.kill();
    let node = Node::dev(folder.path(), &[]).ready().await;
    let api = Caller { url: node.url(), ..api };
    assert_replayed(&agent, &post(&api, "/v1/agents", Some(&an_agent()), "k").await);
    let again = post(&api, "/v1/tokens", Some(&ask), "k").await;
    assert_replayed(&token, &again);
    assert_eq!(api.verdict(&text(&again.json(), "token")).await, "valid");
    assert_eq!(api.get("/v1/agents").await.expect(200)["total"], 1);
}
