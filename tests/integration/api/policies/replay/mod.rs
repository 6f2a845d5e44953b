//! Replays of past token requests under proposed policies.

mod flows;
mod predictions;

use std::time::{Duration, Instant};

use authrai_core::{id::Tenant, policy::ApplyPolicies};
use authrai_node::actors::replay::{ReplayBounds, StopReason};
use serde_json::{Value, json};

use crate::{
    cli::remote::User,
    testkit::{
        browser::Person,
        clock::{Clock, HOUR, MINUTE},
        harness::{Caller, TestNode, assert_fields, text, until},
        identity_provider::changed,
        mcp_host::{self, Host},
    },
};

fn create(policy: &Value) -> Value {
    json!({"action": "create", "policy": policy})
}

/// Replays with one extra policy that has `rules`. `fields` are added to the body.
pub(super) async fn replay(api: &Caller, rules: Value, fields: Value) -> Value {
    let body = json!({"changes": [create(&json!({"name": "new", "rules": rules}))]});
    api.post("/v1/policies/replay", &changed(body, &fields)).await.expect(200)
}

async fn denying_all(api: &Caller, fields: Value) -> Value {
    replay(api, json!([{"effect": "deny"}]), fields).await
}

/// Issues a token with a later timestamp than the newest one, and returns its event.
async fn later_token(api: &Caller, agent: &str) -> Value {
    let newest = api.newest("token.issued").await["at"].clone();
    let at = authrai_core::rfc3339::parse_ms(newest.as_str().expect("a time")).expect("a time");
    until("the next millisecond", || async { (authrai_sys::clock::now_ms() > at).then_some(()) })
        .await;
    api.token(agent, &["a"]).await;
    api.newest("token.issued").await
}

#[tokio::test]
async fn each_request_keeps_its_own_time_and_a_replay_reports_where_it_stopped() {
    let node = TestNode::start().await;
    let (api, agent) = (&node.api, node.api.agent("mailer").await);
    api.token(&agent, &["a"]).await;
    let (second, third) = (later_token(api, &agent).await, later_token(api, &agent).await);

    let condition = format!("now >= timestamp({})", second["at"]);
    let late = replay(api, json!([{"effect": "deny", "condition": condition}]), json!({})).await;
    assert_fields(&late, json!({"examined": 3, "changed": 2, "stopped": null, "pruned": null}));
    let group = &late["groups"][0];
    assert_fields(group, json!({"agent_name": "mailer", "scope": ["a"], "requests": 2}));
    assert_fields(&group["current"], json!({"decision": "allow", "policy_name": null}));
    assert_fields(&group["proposed"], json!({"decision": "deny", "policy_name": "new", "rule": 0}));
    assert_fields(&group["examples"][0], json!({"seq": third["seq"], "at": third["at"]}));

    let between = denying_all(api, json!({"from": second["at"], "to": third["at"]})).await;
    assert_eq!(between["groups"][0]["examples"], json!([group["examples"][1]]));
    let stopped = json!({"reason": "limit", "at": second["at"]});
    assert_fields(
        &denying_all(api, json!({"limit": 2})).await,
        json!({"changed": 2, "stopped": stopped}),
    );
    assert_fields(
        &denying_all(api, json!({"limit": 3})).await,
        json!({"changed": 3, "stopped": null}),
    );
    let empty = json!({"changes": [], "from": third["at"], "to": second["at"]});
    assert_eq!(
        api.post("/v1/policies/replay", &empty).await.expect(422)["errors"][0]["field"],
        "from"
    );

    let (_, stranger) = node.tenant("Other", "live").await;
    for other in [stranger, node.key("test", &["policies:read", "audit:read"]).await] {
        assert_eq!(denying_all(&other, json!({})).await["examined"], 0);
    }
    assert_eq!(api.get("/v1/policies").await.expect(200)["total"], 0);

    let app = node.server().app();
    let org = text(&api.get("/v1/session").await.expect(200), "organization_id");
    let tenant = Tenant::live(org.parse().expect("an id"));
    let within = async |time| {
        let extent = ReplayBounds {
            from: 0,
            to: u64::MAX,
            requests_max: 9,
            deadline: Instant::now() + time,
        };
        app.policies
            .replay(&app.audit, tenant, ApplyPolicies(Vec::new()), Default::default(), extent)
            .await
            .expect("a result")
    };
    assert!(matches!(within(Duration::ZERO).await.stopped, Some((StopReason::Time, _))));
    assert_eq!(within(Duration::from_secs(600)).await.tally.examined, 3);
    node.stop().await;
}

#[tokio::test]
async fn an_approved_request_counts_once_and_a_throttled_one_counts_too() {
    let node = TestNode::start().await;
    let (api, agent) = (&node.api, node.api.agent("a").await);
    let rules = json!([
        {"effect": "require_approval", "scopes": ["pay"]},
        {"effect": "throttle", "scopes": ["mail"], "limit": 1, "window_seconds": 3600},
    ]);
    let policy =
        api.post("/v1/policies", &json!({"name": "old", "rules": rules})).await.expect(201);
    let ask = async |scope: &str, status| {
        api.post("/v1/tokens", &json!({"agent_id": agent, "scope": [scope]})).await.expect(status)
    };
    ask("pay", 202).await;
    let path = format!("/v1/approvals/{}/approve", text(&ask("pay", 202).await, "approval_id"));
    node.key("live", &["approvals:write"]).await.post(&path, &json!({})).await.expect(200);
    for (scope, status) in [("pay", 201), ("mail", 201), ("mail", 429)] {
        ask(scope, status).await;
    }
    let body = json!({"changes": [{"action": "delete", "id": policy["id"]}]});
    let replayed = api.post("/v1/policies/replay", &body).await.expect(200);
    let skipped = json!([{
        "policy_id": policy["id"], "policy_name": "old", "rule": 1, "reason": "throttle", "is_proposed": false,
    }]);
    assert_fields(&replayed, json!({"examined": 3, "changed": 1, "skipped_rules": skipped}));
    assert_fields(&replayed["changed_to"], json!({"allow": 1, "deny": 0}));
    node.stop().await;
}

#[tokio::test]
async fn a_rule_on_a_shortened_target_makes_only_its_requests_uncertain() {
    let node = TestNode::start().await;
    let (api, agent) = (&node.api, node.api.agent("a").await);
    for target in ["https://a.example/", "https://a.example/?key=secret"] {
        let body = json!({"agent_id": agent, "scope": ["a"], "target_service": target});
        api.post("/v1/tokens", &body).await.expect(201);
    }
    assert_fields(&denying_all(api, json!({})).await, json!({"changed": 2, "uncertain": 0}));
    let by_target = json!([{"effect": "deny", "target_services": ["*key=*"]}]);
    assert_eq!(replay(api, by_target, json!({})).await["uncertain"], 1);
    node.stop().await;
}

#[tokio::test]
async fn a_replay_uses_current_agents_and_people() {
    let node = TestNode::start().await;
    let api = &node.api;
    for change in [
        json!({"owner": "sales"}),
        json!({"status": "paused"}),
        json!({"allowed_scope": ["a"]}),
        json!({"require_signature": true}),
    ] {
        let agent = api.agent("a").await;
        api.token(&agent, &["a", "b"]).await;
        api.patch(&format!("/v1/agents/{agent}"), &change).await.expect(200);
    }
    mcp_host::resource(api).await;
    let (host, sam) = (Host::register(api).await, Person::new(api, "Sam", &["member"]).await);
    host.connect(&sam.browser, &[]).await;
    api.patch(&sam.path(), &json!({"roles": ["auditor"]})).await.expect(200);
    let condition = "agent.owner == 'sales' || 'auditor' in person.roles";
    let rules = json!([{"effect": "deny", "condition": condition}]);
    assert_fields(
        &replay(api, rules.clone(), json!({})).await,
        json!({"examined": 2, "changed": 2}),
    );
    api.patch(&sam.path(), &json!({"status": "suspended"})).await.expect(200);
    let passed =
        json!({"agent_inactive": 1, "agent_restricted": 2, "person_inactive": 1, "summarized": 0});
    assert_fields(
        &replay(api, rules, json!({})).await,
        json!({"examined": 1, "not_replayed": passed}),
    );
    node.stop().await;
}

#[tokio::test]
async fn a_replay_reports_where_pruning_truncated_its_period() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&[("audit.retention", "1h")]).await;
    let api = &node.api;
    api.token(&api.agent("a").await, &["a"]).await;
    assert_eq!(denying_all(api, json!({})).await["examined"], 1);

    clock.advance(HOUR);
    let is_pruned = async || denying_all(api, json!({})).await["examined"] == 0;
    clock.run_until(MINUTE, "the token's event to be pruned", is_pruned).await;
    let replayed = denying_all(api, json!({})).await;
    assert!(replayed["pruned"]["first_seq"].as_u64() > Some(2), "{replayed}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_replays_only_on_request_and_says_why_it_cannot() {
    let node = TestNode::start().await;
    let key = node.key("live", &["policies:read", "policies:write"]).await.key.expect("a key");
    let user = User::log_in(&node.api.url, &key).await;
    let file = user.path("policies.yaml");
    std::fs::write(&file, "{policies: [{name: p, rules: [{effect: deny}]}]}").expect("written");
    for (flags, is_explained) in [(&["--replay=1h"][..], true), (&[], false)] {
        let planned = user.run(&[&["plan", "-f", &file], flags].concat()).await;
        let said = String::from_utf8_lossy(&planned.stdout);
        assert!(
            planned.status.code() == Some(1) && said.starts_with("+ policy p\n"),
            "{planned:?}"
        );
        assert_eq!(said.contains("lacks the permission audit:read"), is_explained, "{said}");
    }

    let as_json = user.run(&["plan", "-f", &file, "--replay", "--json"]).await;
    assert_eq!(as_json.status.code(), Some(64), "{as_json:?}");
    node.stop().await;
}
