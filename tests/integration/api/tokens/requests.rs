//! Token requests: batching, token size, and the characters allowed in scopes.

use std::collections::BTreeSet;

use authrai_core::limits::TOKEN_MAX_BYTES;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::testkit::harness::{TestNode, assert_fields, text};

/// Returns a request with `length` characters in 64 scopes.
fn request(agent: &str, length: usize) -> Value {
    let scope = |n: usize| {
        let fill = (length - 64 * 2) / 64 + usize::from(n < (length - 64 * 2) % 64);
        format!("{}{}", n + 10, "s".repeat(fill))
    };
    let scope: Vec<_> = (0..64).map(scope).collect();
    json!({"agent_id": agent, "scope": scope, "intent": "größe \"1\""})
}

#[tokio::test]
async fn concurrent_requests_share_log_entries_and_each_gets_its_own_response() {
    let node = TestNode::start().await;
    let (active, paused) = (node.api.agent("active").await, node.api.agent("paused").await);
    node.api.patch(&format!("/v1/agents/{paused}"), &json!({"status": "paused"})).await.expect(200);
    let is_refused = |number: usize| number.is_multiple_of(5);
    let bodies: Vec<_> = (0..100)
        .map(|n| json!({"agent_id": if is_refused(n) { &paused } else { &active }, "scope": [format!("s{n}")]}))
        .collect();
    let responses = join_all(bodies.iter().map(|body| node.api.post("/v1/tokens", body))).await;
    let mut entries = BTreeSet::new();
    for (number, answer) in responses.iter().enumerate() {
        if is_refused(number) {
            answer.expect_problem(409, "agent_paused");
            continue;
        }
        let issued = answer.expect(201);
        let verify = json!({"token": issued["token"], "required_scope": [format!("s{number}")]});
        let verdict = node.api.post("/v1/tokens/verify", &verify).await.expect(200);
        assert_fields(&verdict, json!({"valid": true, "token_id": issued["token_id"]}));
        entries.insert(answer.header("authrai-log-index").expect("an index").to_owned());
    }
    assert!(entries.len() < 80, "each token has an entry of its own");
    assert_eq!(node.api.count("token.issued").await, 80);
    node.stop().await;
}

#[tokio::test]
async fn a_token_over_8_kib_is_rejected_before_anything_is_recorded() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let small = node.api.post("/v1/tokens", &request(&agent, 1_000)).await.expect(201);
    let small = text(&small, "token");
    let claims = small.split('.').nth(1).expect("claims");
    let room = TOKEN_MAX_BYTES - (small.len() - claims.len());
    let claims = URL_SAFE_NO_PAD.decode(claims).expect("base64url").len();
    let longest = 1_000 + room * 3 / 4 - claims;

    let largest = node.api.post("/v1/tokens", &request(&agent, longest)).await.expect(201);
    let largest = text(&largest, "token");
    assert!((TOKEN_MAX_BYTES - 3..=TOKEN_MAX_BYTES).contains(&largest.len()), "{}", largest.len());
    assert_eq!(node.api.verdict(&largest).await, "valid");
    node.api.post("/v1/policies/simulate", &request(&agent, longest)).await.expect(200);

    let rules = json!([{"effect": "require_approval"}]);
    let policy = json!({"name": "p", "rules": rules});
    for policies in 0..2 {
        for path in ["/v1/tokens", "/v1/policies/simulate"] {
            let rejected = node.api.post(path, &request(&agent, longest + 1)).await;
            let rejected = rejected.expect_problem(422, "validation_failed");
            assert_eq!(rejected["errors"][0]["field"], "scope", "{path}, {policies} policies");
        }
        node.api.post("/v1/policies", &policy).await.expect(201);
    }
    assert_eq!(node.api.get("/v1/approvals").await.expect(200)["total"], 0);
    assert_eq!(node.api.count("token.issued").await, 2);
    node.stop().await;
}

#[tokio::test]
async fn oauth_scopes_are_valid_in_requests_policies_and_verifications() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let drive = "https://www.googleapis.com/auth/drive";
    let scope = json!(["repo/read", drive, "user@host", "!#$%&'()+-/:;<=>?@[]^_`{|}~.*"]);
    let body = json!({"agent_id": agent, "scope": scope});
    let issued = node.api.post("/v1/tokens", &body).await.expect(201);
    assert_eq!(issued["scope"], scope);
    for (required, valid) in [
        (json!(["repo/read", drive, "user@host"]), true),
        (json!(["!#$%&'()+-/:;<=>?@[]^_`{|}~.a/b"]), true),
        (json!(["repo/write"]), false),
    ] {
        let body = json!({"token": issued["token"], "required_scope": required});
        let verdict = node.api.post("/v1/tokens/verify", &body).await.expect(200);
        assert_eq!(verdict["valid"], valid, "{required}");
    }
    let claims = text(&issued, "token").split('.').nth(1).map(|part| URL_SAFE_NO_PAD.decode(part));
    let claims: Value = serde_json::from_slice(&claims.expect("claims").expect("base64url"))
        .expect("a JSON object");
    let joined: Vec<_> = scope.as_array().expect("a list").iter().flat_map(Value::as_str).collect();
    assert_eq!(claims["scope"], joined.join(" "));

    let rules = json!([{"effect": "deny", "scopes": ["repo/*", "*@host"]}]);
    node.api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await.expect(201);
    for (scope, decision) in [("repo/read", "deny"), ("user@host", "deny"), (drive, "allow")] {
        let body = json!({"agent_id": agent, "scope": [scope]});
        let simulated = node.api.post("/v1/policies/simulate", &body).await.expect(200);
        assert_fields(&simulated, json!({"decision": decision}));
    }
    for scope in ["a,b", "a b", "a\"b", "a\\b", "a*", "*.a", "a..b", "é", "a\n"] {
        let body = json!({"agent_id": agent, "scope": [scope]});
        let rejected = node.api.post("/v1/tokens", &body).await;
        let rejected = rejected.expect_problem(422, "validation_failed");
        assert_eq!(rejected["errors"][0]["field"], "scope[0]", "{scope}");
    }
    node.stop().await;
}
