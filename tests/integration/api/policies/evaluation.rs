//! Policies: grants, denials, throttles and approvals.

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::testkit::{
    clock::{Clock, HOUR},
    harness::{Caller, TestNode, TestResponse, assert_fields, text, until, until_true},
};

async fn policy(api: &Caller, rule: Value) -> String {
    let body = json!({"name": "p", "rules": [rule]});
    text(&api.post("/v1/policies", &body).await.expect(201), "id")
}

async fn ask(api: &Caller, agent: &str, scope: &str) -> TestResponse {
    api.post("/v1/tokens", &json!({"agent_id": agent, "scope": [scope]})).await
}

/// Requests a token, and retries while the node is overloaded.
async fn ask_until_decided(api: &Caller, agent: &str, scope: &str) -> TestResponse {
    until("a decision", || async {
        let response = ask(api, agent, scope).await;
        if response.status != 503 && response.json()["code"] != "limit_reached" {
            return Some(response);
        }
        assert_ne!(response.json()["code"], "outcome_unknown", "{}", response.text);
        assert!(response.header("retry-after").is_some(), "{}", response.text);
        None
    })
    .await
}

#[tokio::test]
async fn a_policy_denies_the_agents_of_one_owner_with_a_reason() {
    let node = TestNode::start().await;
    let body = json!({"name": "x", "owner": "sales"});
    let sales = text(&node.api.post("/v1/agents", &body).await.expect(201), "id");
    let engineering = node.api.agent("y").await;
    let rule = json!({"effect": "deny", "owners": ["sales"], "scopes": ["db.write"]});
    let id = policy(&node.api, rule.clone()).await;
    let denied = ask(&node.api, &sales, "db.write").await.expect_problem(403, "policy_denied");
    assert_eq!(denied["policy_id"], id);
    ask(&node.api, &sales, "db.*").await.expect_problem(403, "policy_denied");
    ask(&node.api, &sales, "db.read").await.expect(201);
    ask(&node.api, &engineering, "db.write").await.expect(201);
    let recorded = node.api.events("token.denied").await;
    assert_eq!(recorded.len(), 2);
    assert_eq!(recorded[0]["data"]["reason"], "policy_denied");
    assert_fields(&recorded[0], json!({"policy_id": id, "agent_id": sales}));

    let path = format!("/v1/policies/{id}");
    let stored = node.api.get(&path).await.expect(200);
    assert_fields(&stored, json!({"rules": [rule], "priority": 100, "is_active": true}));
    node.api.patch(&path, &json!({"is_active": false})).await.expect(200);
    ask(&node.api, &sales, "db.write").await.expect(201);
    node.api.patch(&path, &json!({"is_active": true, "name": "q"})).await.expect(200);
    ask(&node.api, &sales, "db.write").await.expect_problem(403, "policy_denied");
    node.api.delete(&path).await.expect(200);
    node.api.delete(&path).await.expect_problem(404, "not_found");
    ask(&node.api, &sales, "db.write").await.expect(201);
    // Deleting an active policy deactivates it first.
    let events = ["created", "deactivated", "updated", "activated", "deactivated", "deleted"];
    let page = node.api.get("/v1/audit?limit=100").await.expect(200);
    let recorded = page["data"].as_array().expect("a list").iter();
    let recorded = recorded.filter_map(|event| event["event"].as_str()?.strip_prefix("policy."));
    assert_eq!(recorded.collect::<Vec<_>>(), events);
    node.stop().await;
}

#[tokio::test]
async fn an_invalid_condition_is_a_422_with_its_position() {
    let node = TestNode::start().await;
    for (condition, message) in [
        ("agent.nmae == 'x'", "line 1, column 6"),
        ("agent.owner ==", "line 1, column 15"),
        ("request.ttl", "bool"),
    ] {
        let rules = json!([{"effect": "deny"}, {"effect": "deny", "condition": condition}]);
        let body = json!({"name": "p", "rules": rules});
        let problem = node.api.post("/v1/policies", &body).await;
        let problem = problem.expect_problem(422, "validation_failed");
        assert_eq!(problem["errors"][0]["field"], "rules[1].condition", "{problem}");
        assert!(text(&problem["errors"][0], "message").contains(message), "{problem}");
    }
    let deep = format!("{}true{}", "(".repeat(400), ")".repeat(400));
    let body = json!({"name": "p", "rules": [{"effect": "deny", "condition": deep}]});
    node.api.post("/v1/policies", &body).await.expect_problem(422, "validation_failed");
    let agent = node.api.agent("x").await;
    policy(&node.api, json!({"effect": "deny", "condition": "request.ttl > 300"})).await;
    ask(&node.api, &agent, "a").await.expect(201);
    let long = json!({"agent_id": agent, "scope": ["a"], "ttl": 301});
    node.api.post("/v1/tokens", &long).await.expect_problem(403, "policy_denied");
    node.stop().await;
}

#[tokio::test]
async fn a_simulation_explains_the_decision_and_changes_nothing() {
    let node = TestNode::start().await;
    let agent = node.api.agent("x").await;
    let throttle = json!({"effect": "throttle", "limit": 1, "window_seconds": 3600});
    let throttle = policy(&node.api, throttle).await;
    let rules = json!([{"effect": "deny", "scopes": ["b"]}]);
    let denies = json!({"name": "low", "priority": 1, "rules": rules});
    let deny = text(&node.api.post("/v1/policies", &denies).await.expect(201), "id");
    let simulate = async |scope: &str| {
        let body = json!({"agent_id": agent, "scope": [scope], "signed": false});
        node.api.post("/v1/policies/simulate", &body).await.expect(200)
    };
    for _ in 0..3 {
        let result = simulate("b").await;
        assert_fields(&result, json!({"decision": "deny", "policy_id": deny}));
        assert_eq!(result["matched"].as_array().map(Vec::len), Some(2), "{result}");
        assert_fields(&simulate("a").await, json!({"decision": "allow", "policy_id": null}));
    }
    ask(&node.api, &agent, "a").await.expect(201);
    assert_fields(&simulate("a").await, json!({"decision": "throttle", "policy_id": throttle}));
    assert_eq!(node.api.count("token.denied").await, 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_throttle_is_exact_under_concurrent_requests() {
    let node = TestNode::start().await;
    let agent = node.api.agent("busy").await;
    let rule = json!({"effect": "throttle", "limit": 100, "window_seconds": 3600});
    let id = policy(&node.api, rule).await;
    let clients: Vec<_> = (0..50)
        .map(|_| {
            let api = Caller { client: crate::testkit::harness::client(), ..node.api.clone() };
            let agent = agent.clone();
            tokio::spawn(async move {
                let requests = (0..20).map(|_| ask_until_decided(&api, &agent, "db.read"));
                // With more concurrency, a busy node would shed requests faster than it evaluates
                // them.
                stream::iter(requests).buffer_unordered(4).collect::<Vec<_>>().await
            })
        })
        .collect();
    let mut statuses: BTreeMap<u16, usize> = BTreeMap::new();
    for client in clients {
        for response in client.await.expect("a client") {
            *statuses.entry(response.status.as_u16()).or_default() += 1;
            if response.status == 429 {
                let problem = response.expect_problem(429, "policy_throttled");
                assert_eq!(problem["policy_id"], id);
                let wait = response.header("retry-after").and_then(|s| s.parse().ok());
                assert!(wait.is_some_and(|s: u64| (3_000..=3_600).contains(&s)), "{wait:?}");
            }
        }
    }
    assert_eq!(statuses, BTreeMap::from([(201, 100), (429, 900)]));
    assert_eq!(node.api.count("token.issued").await, 100);
    assert_eq!(node.api.get("/v1/stats").await.expect(200)["totals"]["denied"], 900);
    node.stop().await;
}

/// The number of policy changes made while tokens are being requested.
const CHANGES: usize = 40;

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn no_token_is_issued_under_old_policies_after_a_change_is_acknowledged() {
    let node = TestNode::start().await;
    let agent = node.api.agent("racer").await;
    let done = CancellationToken::new();
    let clients: Vec<_> = (0..8)
        .map(|_| {
            let (api, agent, done) = (node.api.clone(), agent.clone(), done.clone());
            tokio::spawn(async move {
                while !done.is_cancelled() {
                    let status = ask(&api, &agent, "db.write").await.status.as_u16();
                    assert!([201, 403].contains(&status), "{status}");
                }
            })
        })
        .collect();
    let rule = json!({"effect": "deny", "scopes": ["db.write"]});
    for _ in 0..CHANGES {
        let id = policy(&node.api, rule.clone()).await;
        ask(&node.api, &agent, "db.write").await.expect_problem(403, "policy_denied");
        node.api.delete(&format!("/v1/policies/{id}")).await.expect(200);
        ask(&node.api, &agent, "db.write").await.expect(201);
    }
    done.cancel();
    for client in clients {
        client.await.expect("a client failed");
    }
    // The chain contains all events in their true order.
    let (mut is_denied, mut issued, mut denied) = (false, 0, 0);
    let chain = node.api.get("/v1/audit/export?format=json").await.expect(200);
    for event in chain.as_array().expect("a list") {
        match event["event"].as_str().expect("a name") {
            "policy.created" => is_denied = true,
            "policy.deleted" => is_denied = false,
            "token.issued" => {
                assert!(!is_denied, "issued under the old policies: {event}");
                issued += 1;
            }
            // Repeated denials are written later, but name the policy from the first denial.
            "token.denied" if event["data"]["repeat_of"].is_null() => {
                assert!(is_denied, "denied under the old policies: {event}");
                denied += 1;
            }
            _ => {}
        }
    }
    assert_eq!(denied, CHANGES, "one first denial per policy");
    let totals = node.api.get("/v1/stats").await.expect(200)["totals"].clone();
    let denied = totals["denied"].as_u64().expect("a count") as usize;
    assert!(issued > 2 * CHANGES && denied > 2 * CHANGES, "too few: {issued}, {denied}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_needs_another_key_and_can_be_used_once() {
    let node = TestNode::start().await;
    let agent = node.api.agent("careful").await;
    let rule = json!({"effect": "require_approval", "scopes": ["db.write"]});
    let id = policy(&node.api, rule).await;
    ask(&node.api, &agent, "db.read").await.expect(201);
    let pending = ask(&node.api, &agent, "db.write").await.expect(202);
    assert_eq!(pending["status"], "pending_approval");
    let approval = text(&pending, "approval_id");
    let again = ask(&node.api, &agent, "db.write").await.expect(202);
    assert_eq!(again["approval_id"], approval, "an equal request must get the same approval");

    let path = format!("/v1/approvals/{approval}");
    let shown = node.api.get(&path).await.expect(200);
    assert_fields(&shown["request"], json!({"agent_id": agent, "scope": ["db.write"]}));
    assert_eq!(shown["status"], "pending");
    node.api.post(&format!("{path}/approve"), &json!({})).await.expect_problem(403, "forbidden");
    let collect = json!({"agent_id": agent, "scope": ["db.write"], "approval_id": approval});
    let early = node.api.post("/v1/tokens", &collect).await.expect(202);
    assert_eq!(early["approval_id"], approval);

    let approver = node.key("live", &["approvals:read", "approvals:write"]).await;
    let approved = approver.post(&format!("{path}/approve"), &json!({})).await.expect(200);
    assert_eq!(approved["status"], "approved");
    let mut other = collect.clone();
    other["ttl"] = json!(9);
    node.api.post("/v1/tokens", &other).await.expect_problem(422, "validation_failed");
    let racing = (0..10).map(|_| node.api.post("/v1/tokens", &collect));
    let responses = futures_util::future::join_all(racing).await;
    let issued: Vec<_> = responses.iter().filter(|response| response.status == 201).collect();
    assert_eq!(issued.len(), 1);
    for late in responses.iter().filter(|response| response.status != 201) {
        late.expect_problem(409, "approval_consumed");
    }
    let token = issued[0].json();
    assert_eq!(node.api.verdict(&text(&token, "token")).await, "valid");
    let shown = approver.get(&path).await.expect(200);
    assert_fields(&shown, json!({"status": "consumed", "token_id": token["token_id"]}));
    let list = approver.get("/v1/approvals?status=consumed").await.expect(200);
    assert_eq!(list["total"], 1);
    let recorded = node.api.events("approval.requested").await;
    assert_eq!((recorded.len(), &recorded[0]["policy_id"]), (1, &json!(id)));
    assert_eq!(node.api.count("approval.approved").await, 1);
    assert_eq!(node.api.count("approval.consumed").await, 1);
    node.stop().await;
}

#[tokio::test]
async fn approvals_show_the_current_agent_and_go_stale_when_it_changes() {
    let node = TestNode::start().await;
    let body = json!({"name": "payer", "owner": "sales", "model_provider": "anthropic"});
    let agent = text(&node.api.post("/v1/agents", &body).await.expect(201), "id");
    policy(&node.api, json!({"effect": "require_approval"})).await;
    let approval = text(&ask(&node.api, &agent, "pay").await.expect(202), "approval_id");
    let permissions = ["approvals:read", "approvals:write", "tokens:issue"];
    let approver = node.key("live", &permissions).await;
    let path = format!("/v1/approvals/{approval}");
    let shown = approver.get(&path).await.expect(200);
    let seen = json!({
        "name": "payer", "owner": "sales", "model_provider": "anthropic", "model_name": null,
    });
    assert_fields(&shown, json!({"agent": seen, "status": "pending"}));

    let renamed = json!({"name": "helper"});
    node.api.patch(&format!("/v1/agents/{agent}"), &renamed).await.expect(200);
    let list = approver.get("/v1/approvals").await.expect(200);
    assert_eq!(list["data"][0]["agent"]["name"], "helper");
    assert_eq!(list["data"][0]["status"], "stale");
    let approve = format!("{path}/approve");
    approver.post(&approve, &json!({})).await.expect_problem(409, "approval_stale");

    // The same key cannot both approve the request and get the token.
    let approval = text(&ask(&node.api, &agent, "pay").await.expect(202), "approval_id");
    approver.post(&format!("/v1/approvals/{approval}/approve"), &json!({})).await.expect(200);
    let collect = json!({"agent_id": agent, "scope": ["pay"], "approval_id": approval});
    approver.post("/v1/tokens", &collect).await.expect_problem(403, "forbidden");
    node.api.post("/v1/tokens", &collect).await.expect(201);
    node.stop().await;
}

#[tokio::test]
async fn an_approval_expires_and_is_voided_when_its_rule_changes() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let agent = node.api.agent("careful").await;
    let approver = node.key("live", &["approvals:read", "approvals:write"]).await;
    let rule = json!({"effect": "require_approval", "approval_ttl": 600});
    let id = policy(&node.api, rule).await;
    let approval = text(&ask(&node.api, &agent, "a").await.expect(202), "approval_id");
    let path = format!("/v1/approvals/{approval}");
    approver.post(&format!("{path}/approve"), &json!({})).await.expect(200);
    let collect = json!({"agent_id": agent, "scope": ["a"], "approval_id": approval});
    let policy_path = format!("/v1/policies/{id}");
    let changed = json!({"rules": [{"effect": "require_approval", "approval_ttl": 1800}]});
    node.api.patch(&policy_path, &changed).await.expect(200);
    node.api.post("/v1/tokens", &collect).await.expect_problem(409, "approval_stale");
    let denies = json!({"rules": [{"effect": "deny"}]});
    node.api.patch(&policy_path, &denies).await.expect(200);
    node.api.post("/v1/tokens", &collect).await.expect_problem(403, "policy_denied");
    node.api.patch(&policy_path, &changed).await.expect(200);
    let short = text(&ask(&node.api, &agent, "a").await.expect(202), "approval_id");
    let short = format!("/v1/approvals/{short}");
    assert_eq!(approver.get(&short).await.expect(200)["status"], "pending");
    clock.advance(HOUR);
    assert_eq!(approver.get(&short).await.expect(200)["status"], "expired");
    let late = approver.post(&format!("{short}/approve"), &json!({})).await;
    late.expect_problem(409, "approval_expired");
    let long = json!({"rules": [{"effect": "require_approval"}]});
    node.api.patch(&policy_path, &long).await.expect(200);
    let denied = text(&ask(&node.api, &agent, "b").await.expect(202), "approval_id");
    approver.post(&format!("/v1/approvals/{denied}/deny"), &json!({})).await.expect(200);
    let collect = json!({"agent_id": agent, "scope": ["b"], "approval_id": denied});
    node.api.post("/v1/tokens", &collect).await.expect_problem(409, "approval_denied");
    ask(&node.api, &agent, "b").await.expect_problem(409, "approval_denied");
    let test_key = node.key("test", &["approvals:read"]).await;
    test_key.get(&path).await.expect_problem(404, "not_found");
    node.stop().await;
}

#[tokio::test]
async fn policies_and_their_counters_survive_a_restart_and_a_killed_actor() {
    let node = TestNode::start().await;
    let agent = node.api.agent("x").await;
    let rule = json!({"effect": "throttle", "limit": 2, "window_seconds": 3600,
                      "condition": "agent.owner == 'engineering'"});
    policy(&node.api, rule).await;
    ask(&node.api, &agent, "a").await.expect(201);
    let node = node.restart().await;
    node.server().supervisor().kill_policies();
    until_true("the policies actor", async || {
        let response = ask(&node.api, &agent, "a").await;
        assert!(matches!(response.status.as_u16(), 201 | 503), "{}", response.text);
        response.status == 201
    })
    .await;
    ask(&node.api, &agent, "a").await.expect_problem(429, "policy_throttled");
    node.stop().await;
}

#[tokio::test]
async fn the_environments_default_effect_applies_without_a_matching_rule() {
    let node = TestNode::start().await;
    let (_, api) = node.tenant("Strict", "live").await;
    let agent = api.agent("x").await;
    ask(&api, &agent, "a").await.expect(201);
    api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);
    let problem = ask(&api, &agent, "a").await.expect_problem(403, "policy_denied");
    assert_eq!(problem["policy_id"], Value::Null);
    policy(&api, json!({"effect": "allow", "scopes": ["a"], "max_ttl": 300})).await;
    ask(&api, &agent, "a").await.expect(201);
    ask(&api, &agent, "*").await.expect_problem(403, "policy_denied");
    let long = json!({"agent_id": agent, "scope": ["a"], "ttl": 301});
    api.post("/v1/tokens", &long).await.expect_problem(403, "policy_denied");
    node.stop().await;
}

#[tokio::test]
async fn a_simulation_denies_scopes_beyond_the_allowed_scope() {
    let node = TestNode::start().await;
    let (api, agent) = (&node.api, node.api.agent("bot").await);
    let limit = json!({"allowed_scope": ["db.read"]});
    api.patch(&format!("/v1/agents/{agent}"), &limit).await.expect(200);
    let policy = json!({"name": "All", "rules": [{"effect": "allow"}]});
    api.post("/v1/policies", &policy).await.expect(201);
    for (scope, status, decision) in
        [("db.read", 201, "allow"), ("db.write", 422, "deny"), ("db.*", 422, "deny")]
    {
        let body = json!({"agent_id": agent, "scope": [scope]});
        api.post("/v1/tokens", &body).await.expect(status);
        let simulated = api.post("/v1/policies/simulate", &body).await.expect(200);
        assert_eq!(simulated["decision"], decision, "{scope}");
        assert_eq!(simulated["message"].to_string().contains("allowed_scope"), status == 422);
    }
    node.stop().await;
}
