//! Denied requests are recorded, but cannot exhaust their organization's quotas.

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::{
    api::{people::actions::Bot, tokens::oauth},
    testkit::{
        clock::{Clock, MINUTE, SECOND},
        cluster::{Script, caller},
        harness::{Caller, TestNode, assert_fields, text, until_true},
    },
};

/// Adds up `count` over a page of `token.denied` events.
pub async fn count_in(api: &Caller, path: &str) -> u64 {
    let page = api.get(path).await.expect(200);
    page["data"]
        .as_array()
        .expect("events")
        .iter()
        .filter_map(|it| it["data"]["count"].as_u64())
        .sum()
}

async fn denied(api: &Caller, agent: &str) -> Value {
    api.get(&format!("/v1/stats?agent_id={agent}")).await.expect(200)["totals"]["denied"].clone()
}

/// Starts a node with the smallest quotas and one rule for the agent `rogue`.
async fn small_node(effect: &str) -> (TestNode, String) {
    let plan = "[{ name = 'small', price = 'Free', agents = 9, tokens_per_month = 100, \
         webhooks = 0, requests_per_second = 100000 }]";
    let settings = [("plans.offered", plan), ("plans.default", "small"), ("dev.plan", "small")];
    let node = TestNode::start_with(&settings).await;
    let rogue = node.api.agent("rogue").await;
    let policy = json!({"name": "p", "rules": [{"effect": effect, "agents": ["rogue"]}]});
    node.api.post("/v1/policies", &policy).await.expect(201);
    (node, rogue)
}

/// Sends 300 distinct large requests, checks that they use at most `max_bytes` of each quota, and
/// returns the statuses.
async fn flood(api: &Caller, agent: &str, max_bytes: u64) -> Vec<u16> {
    let requests = (0..300).map(|n| async move {
        let scope: Vec<_> = (0..40).map(|place| format!("s{place}.{n:0>100}")).collect();
        api.post("/v1/tokens", &json!({"agent_id": agent, "scope": scope})).await.status.as_u16()
    });
    let statuses: Vec<u16> = stream::iter(requests).buffered(4).collect().await;
    let billing = api.get("/v1/billing").await.expect(200);
    for used in ["event_bytes_today", "state_bytes"] {
        assert!(billing["usage"][used].as_u64().expect("bytes") < max_bytes, "{billing}");
    }
    statuses
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_varied_denials_is_counted_without_spending_the_quota() {
    let Some(clock) = Clock::own() else { return };
    let (node, rogue) = small_node("deny").await;
    assert_eq!(flood(&node.api, &rogue, 512 * 1024).await, [403; 300]);
    assert_eq!(denied(&node.api, &rogue).await, 300);
    let node = node.restart().await;
    let (api, path) = (&node.api, "/v1/audit?event=token.denied&limit=100");
    clock
        .run_until(MINUTE, "every denial in the log", async || count_in(api, path).await == 300)
        .await;
    assert_eq!(api.newest("token.denied").await["data"]["reason"], "summarized");
    assert_eq!(denied(api, &rogue).await, 300);
    let replay = replay_allowing_all(api).await;
    let examined = replay["examined"].as_u64().expect("a count");
    assert_eq!(replay["not_replayed"]["summarized"], 300 - examined);
    node.stop().await;
}

async fn replay_allowing_all(api: &Caller) -> Value {
    let policy = json!({"name": "all", "priority": 900, "rules": [{"effect": "allow"}]});
    let body = json!({"changes": [{"action": "create", "policy": policy}]});
    api.post("/v1/policies/replay", &body).await.expect(200)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_counts_repeated_denials_before_and_after_they_are_flushed() {
    let Some(clock) = Clock::own() else { return };
    let (node, rogue) = small_node("deny").await;
    let (api, path) = (&node.api, "/v1/audit?event=token.denied");
    for _ in 0..20 {
        api.post("/v1/tokens", &json!({"agent_id": rogue, "scope": ["a"]})).await.expect(403);
    }
    assert_fields(&replay_allowing_all(api).await, json!({"examined": 20, "changed": 20}));
    clock
        .run_until(SECOND, "the repeats in the log", async || count_in(api, path).await == 20)
        .await;
    assert_fields(&replay_allowing_all(api).await, json!({"examined": 20, "changed": 20}));
    let events = api.events("token.denied").await;
    assert_eq!(events[1]["data"]["repeat_of"], events[0]["seq"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_approval_requests_is_limited_and_ends_with_its_agent() {
    let (node, rogue) = small_node("require_approval").await;
    let api = &node.api;
    let statuses = flood(api, &rogue, 1024 * 1024).await;
    assert_eq!((statuses[0], statuses[299]), (202, 429));
    api.delete(&format!("/v1/agents/{rogue}")).await.expect(200);
    assert_eq!(api.get("/v1/approvals?status=pending").await.expect(200)["total"], 0);
    assert_eq!(api.count("approval.canceled").await, api.count("approval.requested").await);
    node.stop().await;
}

#[tokio::test]
async fn every_request_beyond_an_agents_limits_is_recorded() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (bot, victim) = (Bot::new(api, "bot").await, api.agent("victim").await);
    api.patch(&format!("/v1/agents/{}", bot.id), &json!({"allowed_scope": ["read"]}))
        .await
        .expect(200);
    let own = json!({"agent_id": bot.id, "scope": ["read"], "target_service": "wiki"});
    let own = text(&api.post("/v1/tokens", &own).await.expect(201), "token");
    let (stolen, _) = api.token(&victim, &["read"]).await;
    let assert_recorded = async |reason: &str, scope: &str| {
        let event = api.newest("token.denied").await;
        assert_fields(
            &event["data"],
            json!({"reason": reason, "scope": [scope], "subject": bot.id}),
        );
    };

    api.post("/v1/tokens", &json!({"agent_id": bot.id, "scope": ["admin"]})).await.expect(422);
    assert_recorded("scope_not_allowed", "admin").await;
    assert_eq!(bot.ask(&[("ttl", "never"), ("intent", "\0")]).await["error"], "invalid_scope");
    assert_recorded("scope_not_allowed", "refund").await;
    let mixed = [("grant_type", "client_credentials"), ("scope", "read write")];
    let partial =
        oauth::post(&api.with_key(None), "/oauth/token", &mixed, Some((&bot.id, &bot.secret)))
            .await;
    assert_eq!(partial.expect(200)["scope"], "read");
    assert_recorded("scope_not_allowed", "write").await;
    bot.exchange(&own, &[("scope", "pay")]).await;
    assert_recorded("scope_not_allowed", "pay").await;
    bot.exchange(&own, &[("scope", "read"), ("audience", "hr")]).await;
    assert_recorded("target_not_allowed", "read").await;
    bot.exchange(&stolen, &[("scope", "read")]).await;
    assert_recorded("subject_token_not_allowed", "read").await;
    bot.exchange("forged", &[("scope", "hr")]).await;
    assert_recorded("subject_token_not_allowed", "hr").await;
    assert_eq!(denied(api, &bot.id).await, 7);
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn wrong_secrets_are_counted_across_the_cluster_without_an_event() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let key = json!({"name": "test", "environment": "test"});
    let key = text(&nodes[0].post("/v1/api-keys", &key).await.expect(201), "key");
    let agent = nodes[0].agent("target").await;
    let token = nodes[0].post("/v1/tokens", &json!({"agent_id": agent, "scope": ["a"]})).await;
    let issuer = url::Url::parse(&text(&token.expect(201), "issuer")).expect("a URL");
    let endpoint = format!("{}/oauth/token", issuer.path());
    let events = async || nodes[0].get("/v1/audit").await.expect(200)["total"].clone();
    let (before, form) = (events().await, [("grant_type", "client_credentials"), ("scope", "a")]);
    for node in &nodes {
        oauth::post(&node.with_key(None), &endpoint, &form, Some((&agent, "guess")))
            .await
            .expect(401);
    }
    let report = async || nodes[1].get("/v1/auth-failures").await.expect(200);
    until_true("the sum of all nodes", async || report().await["data"][0]["count"] == 3).await;
    assert_eq!(report().await["names"][&agent], "target");
    assert_eq!(events().await, before);
    let other_tenant = nodes[0].with_key(Some(&key)).get("/v1/auth-failures").await.expect(200);
    assert_eq!(other_tenant["data"], json!([]));
}
