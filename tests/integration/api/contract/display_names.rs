//! The display names included in pages and streams are current, and limited to what the caller may
//! read.

use serde_json::json;

use crate::{
    api::{audit::log::Stream, people::grants::Fixture},
    testkit::{
        browser::Person,
        harness::{TestNode, assert_fields, text},
        mcp_host::{self, RESOURCE},
    },
};

#[tokio::test]
async fn pages_and_the_stream_have_the_current_names_that_the_caller_can_read() {
    let node = TestNode::start().await;
    let (api, stranger) = (&node.api, node.operator.organization("other", "free").await);
    let (foreign, resource) = (stranger.agent("secret").await, mcp_host::resource(api).await);
    let of_tests = node.key("test", &["agents:write"]).await.agent("of tests").await;
    let auditor = node.key("live", &["audit:read"]).await;
    let agent = api.agent("old name").await;
    api.patch(&format!("/v1/agents/{agent}"), &json!({"name": "mailer"})).await.expect(200);
    let mut streams = [Stream::open(api, "", None).await, Stream::open(&auditor, "", None).await];
    let spelled = "https://MCP.example.com:443/mcp";
    let request = json!({
        "agent_id": agent, "scope": ["files.read"], "target_service": spelled,
        "intent": format!("{foreign} {of_tests}"),
    });
    let target = text(&api.post("/v1/tokens", &request).await.expect(201), "target_service");

    let tokens = api.get("/v1/tokens").await.expect(200);
    assert_fields(&tokens["names"], json!({&agent: "mailer", &target: resource["name"]}));
    let audit = api.get("/v1/audit?event=token.issued").await.expect(200);
    let key = text(&audit["data"][0]["actor"], "id");
    let name = &api.get(&format!("/v1/api-keys/{key}")).await.expect(200)["name"];
    assert_fields(&audit["names"], json!({&agent: "mailer", &target: "Files", &key: name}));
    for names in [&tokens["names"], &audit["names"]] {
        assert!(names[&foreign].is_null() && names[&of_tests].is_null(), "{names}");
    }
    let limited = auditor.get("/v1/audit?event=token.issued").await.expect(200);
    assert_eq!(limited["data"], audit["data"], "events stay as they were hashed");
    assert!([&agent, &target, &key].iter().all(|id| limited["names"][id].is_null()), "{limited}");

    for (stream, expected) in streams.iter_mut().zip([json!("mailer"), json!(null)]) {
        assert_eq!(stream.event().await.expect("an event").2, audit["data"][0]);
        assert_eq!(stream.names[&agent], expected);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_member_and_an_approver_get_the_names_that_their_pages_show_and_no_others() {
    let scene = Fixture::start().await;
    let api = &scene.node.api;
    scene.connect().await;
    let page = scene.person.browser.get("/v1/me/grants").await.expect(200);
    let [agent, resource] = ["agent_id", "resource_id"].map(|field| text(&page["data"][0], field));
    let host = &api.get(&format!("/v1/agents/{agent}")).await.expect(200)["name"];
    assert_eq!(page["names"], json!({agent: host, resource: "Files", &scene.person.id: "Ada"}));

    let approver = Person::new(api, "Grace", &["approver"]).await;
    let ada = &scene.person.id;
    api.approval(&json!({"target_service": RESOURCE, "scope": ["files.read"]})).await;
    api.approval(&json!({"target_service": ada, "intent": ada})).await;
    let queue = approver.browser.get("/v1/approvals").await.expect(200);
    let (approval, names) = (&queue["data"][1], &queue["names"]);
    let (agent, policy) = (text(&approval["request"], "agent_id"), text(approval, "policy_id"));
    assert_fields(names, json!({agent: "asks", policy: "asks", RESOURCE: "Files"}));
    assert!(names[ada].is_null(), "an agent cannot make the queue name a person: {names}");
    let found = api.get("/v1/search?kind=approval&q=ASKS").await.expect(200);
    assert_eq!(found["data"][1]["id"], approval["id"]);
    let oldest = api.get("/v1/approvals?order=asc&limit=1").await.expect(200);
    let rest = format!("/v1/approvals?order=asc&starting_after={}", text(approval, "id"));
    assert_eq!((&oldest["data"][0]["id"], &oldest["has_more"]), (&approval["id"], &json!(true)));
    assert_eq!(api.get(&rest).await.expect(200)["data"][0]["id"], queue["data"][0]["id"]);
    scene.node.stop().await;
}

#[tokio::test]
async fn an_agents_rules_are_those_that_can_match_it_in_evaluation_order() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (agent, other) = (api.agent("mailer").await, api.agent("other").await);
    let policy = async |name: &str, priority: u16, is_active: bool, rules| {
        let body =
            json!({"name": name, "priority": priority, "is_active": is_active, "rules": rules});
        text(&api.post("/v1/policies", &body).await.expect(201), "id")
    };
    let rules = json!([
        {"effect": "allow", "agents": ["mail*"]},
        {"effect": "deny", "agents": [other]},
        {"effect": "deny", "owners": ["sales"]},
        {"effect": "deny", "owners": ["eng*"], "condition": "request.ttl > 60"},
    ]);
    let low = policy("low", 1, true, rules).await;
    let high = policy("high", 2, true, json!([{"effect": "allow", "agents": [agent]}])).await;
    policy("off", 3, false, json!([{"effect": "deny"}])).await;

    let page = api.get(&format!("/v1/agents/{agent}/rules")).await.expect(200);
    let rules = page["data"].as_array().expect("rules").iter();
    let places: Vec<_> = rules.map(|it| json!([it["policy_id"], it["rule_index"]])).collect();
    assert_eq!(json!(places), json!([[high, 0], [low, 3], [low, 0]]));
    assert_eq!(page["data"][1]["rule"]["condition"], "request.ttl > 60");
    assert_eq!(page["names"], json!({high: "high", low: "low", agent: "mailer"}));
    node.stop().await;
}
