//! Plans and their limits: limits are exact, and errors name a sufficient plan.

use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::testkit::harness::{Caller, TestNode, assert_fields, text, until_true};

/// Small plans with request rates that no test reaches.
const PLANS: &str = "[\
    { name = 'tiny', price = 'Free', self_service = true, agents = 2, tokens_per_month = 3, requests_per_second = 100000 }, \
    { name = 'free', price = 'Free', self_service = true, agents = 25, tokens_per_month = 100, webhooks = 1, requests_per_second = 100000 }, \
    { name = 'team', price = '49 USD a month', self_service = true, agents = 30, tokens_per_month = 1000, requests_per_second = 100000 }]";

#[tokio::test]
async fn only_operators_can_assign_plans_without_self_service() {
    let node = TestNode::start_with(&[("dev.plan", "free")]).await;
    let plans = node.api.get("/v1/billing/plans").await.expect(200);
    let chosen: Vec<_> = plans["data"].as_array().expect("plans").iter().collect();
    let named = |name: &str| chosen.iter().find(|plan| plan["name"] == name).expect("a plan");
    assert_eq!(named("team")["self_service"], true);
    for name in ["enterprise", "unlimited"] {
        assert_eq!(named(name)["self_service"], false, "{name}");
        let rejected = node.api.put("/v1/billing/plan", &json!({"plan": name})).await;
        let problem = rejected.expect_problem(403, "plan_not_self_service");
        assert!(text(&problem, "detail").contains("operator"), "{problem}");
    }
    assert_eq!(node.api.get("/v1/billing").await.expect(200)["plan"], "free");
    node.api.put("/v1/billing/plan", &json!({"plan": "team"})).await.expect(200);

    let id = text(&node.api.get("/v1/billing").await.expect(200), "organization_id");
    let path = format!("/v1/organizations/{id}");
    let given = node.operator.patch(&path, &json!({"plan": "enterprise"})).await.expect(200);
    assert_eq!(given["plan"], "enterprise");
    assert_eq!(node.api.get("/v1/billing").await.expect(200)["plan"], "enterprise");
    let both = node.operator.patch(&path, &json!({"plan": "team", "name": "x"})).await;
    assert_fields(&both.expect(200), json!({"plan": "team", "name": "x"}));
    let node = node.restart().await;
    let again = node.api.put("/v1/billing/plan", &json!({"plan": "unlimited"})).await;
    again.expect_problem(403, "plan_not_self_service");
    node.stop().await;
}

async fn node_on(plan: &str) -> TestNode {
    TestNode::start_with(&[("plans.offered", PLANS), ("dev.plan", plan)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_clients_get_exactly_as_many_agents_as_the_plan_allows() {
    let node = node_on("free").await;
    let mut clients = JoinSet::new();
    for client in 0..50 {
        let api = node.api.clone();
        clients.spawn(async move {
            let mut statuses = Vec::new();
            for number in 0..4 {
                let body = json!({"name": format!("{client}-{number}"), "owner": "o"});
                statuses.push(api.post("/v1/agents", &body).await.status.as_u16());
            }
            statuses
        });
    }
    let statuses: Vec<u16> = clients.join_all().await.concat();
    let of = |status| statuses.iter().filter(|known| **known == status).count();
    assert_eq!((of(201), of(402)), (25, 175));
    assert_eq!(node.api.get("/v1/agents").await.expect(200)["total"], 25);
    assert_eq!(node.api.get("/v1/billing").await.expect(200)["usage"]["agents"], 25);
    assert_eq!(node.api.count("agent.created").await, 25, "a 402 must not create an event");
    node.stop().await;
}

#[tokio::test]
async fn an_exceeded_plan_is_a_402_with_the_limit_the_usage_and_a_sufficient_plan() {
    let node = node_on("tiny").await;
    let test = node.key("test", &["agents:write", "tokens:issue"]).await;
    let first = node.api.agent("live").await;
    test.agent("test").await;
    for api in [&node.api, &test] {
        let over = api.post("/v1/agents", &json!({"name": "x", "owner": "o"})).await;
        let body = over.expect_problem(402, "plan_limit_reached");
        assert_fields(&body, json!({"quota": "agents", "limit": 2, "usage": 2}));
        assert_fields(&body, json!({"plan": "tiny", "upgrade_to": "free"}));
    }
    node.api.delete(&format!("/v1/agents/{first}")).await.expect(200);
    let agent = node.api.agent("replacement").await;
    for _ in 0..3 {
        node.api.token(&agent, &["a"]).await;
    }
    let ask = json!({"agent_id": agent, "scope": ["a"]});
    let body = node.api.post("/v1/tokens", &ask).await.expect_problem(402, "plan_limit_reached");
    let expected = json!({"quota": "tokens_per_month", "limit": 3, "upgrade_to": "free"});
    assert_fields(&body, expected);

    node.api.put("/v1/billing/plan", &json!({"plan": "free"})).await.expect(200);
    node.api.token(&agent, &["a"]).await;
    node.stop().await;
}

#[tokio::test]
async fn keys_of_both_environments_read_the_plan_and_only_live_keys_change_it() {
    let node = node_on("tiny").await;
    let test = node.key("test", &["billing:read", "billing:write"]).await;
    let billing = test.get("/v1/billing").await.expect(200);
    assert_eq!(billing, node.api.get("/v1/billing").await.expect(200));
    assert_fields(&billing, json!({"plan": "tiny", "price": "Free"}));
    let limits = json!({
        "agents": 2, "tokens_per_month": 3, "webhooks": null, "requests_per_second": 100_000,
        // 16 MiB, 8 KiB per agent, 512 bytes per token, 192 KiB for each of 100 webhooks.
        "state_bytes": 16_777_216 + 2 * 8_192 + 3 * 512 + 100 * 196_608,
        // 16 MiB, 2 KiB per token.
        "event_bytes_per_day": 16_777_216 + 3 * 2_048,
    });
    assert_eq!(billing["limits"], limits);
    let usage = &billing["usage"];
    assert_fields(usage, json!({"agents": 0, "tokens_this_month": 0, "webhooks": 0}));
    let bytes = |of: &Value, name: &str| of[name].as_u64().unwrap_or_else(|| panic!("{of}"));
    assert!(bytes(usage, "state_bytes") > 0, "API keys must count: {usage}");
    assert!(bytes(&billing["limits"], "state_bytes") > bytes(usage, "state_bytes"));
    bytes(usage, "event_bytes_today");
    assert!(text(&billing["period"], "starts_at").ends_with("-01T00:00:00Z"), "{billing}");

    let plans = test.get("/v1/billing/plans").await.expect(200);
    let names: Vec<&Value> =
        plans["data"].as_array().expect("plans").iter().map(|plan| &plan["name"]).collect();
    assert_eq!(names, ["tiny", "free", "team"]);
    assert_eq!(plans["total"], 3);
    assert_eq!(plans["data"][2]["price"], "49 USD a month");

    let change = |plan: &str| json!({"plan": plan});
    let rejected = test.put("/v1/billing/plan", &change("team")).await;
    rejected.expect_problem(403, "wrong_kind_of_key");
    let changed = node.api.put("/v1/billing/plan", &change("team")).await.expect(200);
    assert_eq!((&changed["plan"], &changed["limits"]["agents"]), (&json!("team"), &json!(30)));
    node.api.put("/v1/billing/plan", &change("team")).await.expect(200);
    node.api.put("/v1/billing/plan", &change("free")).await.expect(200);
    let unknown = node.api.put("/v1/billing/plan", &change("gold")).await;
    assert_eq!(unknown.expect_problem(422, "validation_failed")["errors"][0]["field"], "plan");
    for (event, from, to) in
        [("billing.plan_upgraded", "tiny", "team"), ("billing.plan_downgraded", "team", "free")]
    {
        let recorded = node.api.events(event).await;
        assert_eq!(recorded.len(), 1, "{event} must occur once in the live chain");
        assert_fields(&recorded[0]["data"], json!({"changes": {"plan": {"from": from, "to": to}}}));
    }
    node.stop().await;
}

#[tokio::test]
async fn a_downgrade_below_the_current_usage_is_rejected_with_the_excess() {
    let node = node_on("free").await;
    let mut agents = Vec::new();
    for name in ["a", "b", "c", "d"] {
        agents.push(node.api.agent(name).await);
    }
    let down = json!({"plan": "tiny"});
    let body = node.api.put("/v1/billing/plan", &down).await.expect_problem(409, "plan_too_small");
    assert_eq!(
        body["errors"],
        json!([{"field": "agents", "message": "the limit for agents is 2, with 4 in use: revoke 2"}])
    );
    for agent in &agents[..2] {
        node.api.delete(&format!("/v1/agents/{agent}")).await.expect(200);
    }
    node.api.put("/v1/billing/plan", &down).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn a_new_organization_gets_the_default_plan_unless_it_names_another() {
    let node = TestNode::start().await;
    let plan = async |operator: &Caller, body: Value| {
        text(&operator.post("/v1/organizations", &body).await.expect(201), "plan")
    };
    assert_eq!(node.api.get("/v1/billing").await.expect(200)["plan"], "unlimited", "`dev`");
    assert_eq!(plan(&node.operator, json!({"name": "a"})).await, "unlimited");
    assert_eq!(plan(&node.operator, json!({"name": "b", "plan": "free"})).await, "free");
    let unknown = json!({"name": "c", "plan": "gold"});
    let unknown = node.operator.post("/v1/organizations", &unknown).await;
    assert_eq!(unknown.expect_problem(422, "validation_failed")["errors"][0]["field"], "plan");

    node.update_settings(json!({"default_plan": "team"})).await;
    assert_eq!(plan(&node.operator, json!({"name": "d"})).await, "team");
    node.stop().await;
}

#[tokio::test]
async fn changed_plans_apply_to_every_organization() {
    let node = node_on("tiny").await;
    node.api.agent("a").await;
    let changed = PLANS.replace("agents = 2,", "agents = 1,");
    node.update_settings(json!({"plans": changed})).await;
    until_true("the new limit", async || {
        node.api.get("/v1/billing").await.expect(200)["limits"]["agents"] == 1
    })
    .await;
    let over = node.api.post("/v1/agents", &json!({"name": "x", "owner": "o"})).await;
    assert_eq!(over.expect_problem(402, "plan_limit_reached")["limit"], 1);

    let without = format!("[{}", PLANS.split_once("}, ").expect("plans").1);
    let no_default = node.operator.patch("/v1/cluster/settings", &json!({"plans": without})).await;
    assert_eq!(no_default.expect(422)["errors"][0]["field"], "default_plan");
    node.update_settings(json!({"plans": without, "default_plan": "free"})).await;
    until_true("the new catalog", async || {
        node.api.get("/v1/billing/plans").await.expect(200)["total"] == 2
    })
    .await;
    let billing = node.api.get("/v1/billing").await.expect(200);
    assert_eq!(billing["plan"], "tiny", "the organization keeps its plan");
    node.stop().await;
}
