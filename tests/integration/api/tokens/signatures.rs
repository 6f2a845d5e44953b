//! Signed token requests, created with the shell example in `docs/agent-signatures.md`.

use std::process::Command;

use reqwest::{
    Method,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use serde_json::json;

use crate::{
    docs::pages::blocks,
    testkit::{
        clock::{Clock, SECOND},
        harness::{Caller, TestNode, TestResponse, text},
    },
};

const PAGE: &str = include_str!("../../../../docs/agent-signatures.md");

/// Returns the headers that the shell example creates for `body`, with additional signature
/// parameters in shell syntax.
fn signed(parameters: &str, agent: &str, key: &str, body: &str) -> HeaderMap {
    let (script, _) = blocks(PAGE, "bash")[0];
    let script = script.replace(";nonce=", &format!("{parameters};nonce="));
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("body");
    std::fs::write(&file, body).expect("written");
    let output = Command::new("bash")
        .arg("-c")
        .arg(script)
        .envs([("AGENT_ID", agent), ("AGENT_KEY", key)])
        .env("BODY", &file)
        .output()
        .expect("bash");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout).expect("text");
    let header = |line: &str| {
        let (name, value) = line.split_once(": ").expect("a header");
        let name: HeaderName = name.parse().expect("a name");
        (name, HeaderValue::from_str(value).expect("a value"))
    };
    lines.lines().map(header).collect()
}

async fn send(api: &Caller, headers: HeaderMap, body: &str) -> TestResponse {
    let request = api.request(Method::POST, "/v1/tokens").headers(headers);
    let request = request.header("content-type", "application/json").body(body.to_owned());
    TestResponse::to(request).await.expect("a response")
}

async fn agent(node: &TestNode) -> (String, String) {
    let body = json!({"name": "signer", "owner": "engineering", "require_signature": true});
    let made = node.api.post("/v1/agents", &body).await.expect(201);
    (text(&made, "id"), text(&made, "secret_key"))
}

#[tier::extended]
#[tokio::test]
async fn a_signature_of_the_shell_example_is_accepted_once_and_replayed_only_while_it_is_valid() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let (agent, key) = agent(&node).await;
    let body = json!({"agent_id": agent, "scope": ["db.read"]}).to_string();
    let headers = signed("", &agent, &key, &body);
    let issued = send(&node.api, headers.clone(), &body).await.expect(201);
    assert_eq!(node.api.verdict(&text(&issued, "token")).await, "valid");
    send(&node.api, headers, &body).await.expect_problem(401, "nonce_used");

    // A logged request can be replayed only while its signature is valid.
    let once = |parameters| {
        let mut headers = signed(parameters, &agent, &key, &body);
        headers.insert("idempotency-key", HeaderValue::from_static("once"));
        headers
    };
    let logged = once(";expires=$(($(date +%s) + 30))");
    let issued = send(&node.api, logged.clone(), &body).await;
    issued.expect(201);
    assert_eq!(send(&node.api, logged.clone(), &body).await.text, issued.text);
    clock.advance(31 * SECOND);
    send(&node.api, logged, &body).await.expect_problem(401, "invalid_signature");
    // A new signature makes the replay possible again.
    assert_eq!(send(&node.api, once(""), &body).await.text, issued.text);
    node.stop().await;
}

#[tier::extended]
#[tokio::test]
async fn a_signature_is_valid_for_one_agent_and_body_and_its_nonce_for_one_request() {
    let node = TestNode::start().await;
    let (agent, key) = agent(&node).await;
    let other = node.api.agent("other").await;
    let request = |agent: &str| json!({"agent_id": agent, "scope": ["db.read"]}).to_string();
    let body = request(&agent);
    let fresh = || signed("", &agent, &key, &body);
    send(&node.api, HeaderMap::new(), &body).await.expect_problem(401, "signature_required");
    send(&node.api, fresh(), &request(&other)).await.expect_problem(401, "invalid_signature");
    for claimed in [&other, &agent] {
        let impostor = signed("", claimed, &key, &request(&other));
        let response = send(&node.api, impostor, &request(&other)).await;
        response.expect_problem(401, "invalid_signature");
    }
    let mut cut = fresh();
    cut.remove("signature");
    send(&node.api, cut, &body).await.expect_problem(401, "invalid_signature");

    let deny = json!({"name": "p", "rules": [{"effect": "deny", "signed": true}]});
    let policy = text(&node.api.post("/v1/policies", &deny).await.expect(201), "id");
    let headers = fresh();
    send(&node.api, headers.clone(), &body).await.expect_problem(403, "policy_denied");
    node.api.delete(&format!("/v1/policies/{policy}")).await.expect(200);
    send(&node.api, headers, &body).await.expect_problem(401, "nonce_used");

    let pause = json!({"status": "paused"});
    let path = format!("/v1/agents/{agent}");
    node.api.patch(&path, &pause).await.expect(200);
    let headers = fresh();
    send(&node.api, headers.clone(), &body).await.expect_problem(409, "agent_paused");
    node.api.patch(&path, &json!({"status": "active"})).await.expect(200);
    send(&node.api, headers, &body).await.expect_problem(401, "nonce_used");

    send(&node.api, fresh(), &body).await.expect(201);
    let rotate = format!("{path}/rotate-key");
    node.api.send(Method::POST, &rotate, None).await.expect(200);
    let problem = send(&node.api, fresh(), &body).await.expect_problem(401, "invalid_signature");
    assert!(text(&problem, "detail").contains("does not verify"), "{problem}");
    node.stop().await;
}
