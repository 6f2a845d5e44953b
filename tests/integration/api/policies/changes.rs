//! Policy changes that are conditional, replayed or simulated.

use authrai_core::limits;
use serde_json::{Value, json};

use crate::testkit::harness::{TestNode, assert_fields, text};

fn denying(scope: &str) -> Value {
    json!({"name": scope, "rules": [{"effect": "deny", "scopes": [scope]}]})
}

fn create(policy: &Value) -> Value {
    json!({"action": "create", "policy": policy})
}

#[tokio::test]
async fn an_update_fails_if_the_policy_has_left_its_revision() {
    let node = TestNode::start().await;
    let created = node.api.post("/v1/policies", &denying("a")).await.expect(201);
    let path = format!("/v1/policies/{}", text(&created, "id"));
    let update = json!({"priority": 7, "revision": 1});

    assert_eq!(node.api.patch(&path, &update).await.expect(200)["revision"], 2);
    let outdated = node.api.patch(&path, &json!({"priority": 8, "revision": 1})).await;
    outdated.expect_problem(409, "policy_changed");

    assert_fields(&node.api.get(&path).await.expect(200), json!({"priority": 7, "revision": 2}));
    node.stop().await;
}

#[tokio::test]
async fn an_error_reports_its_index_among_changes_checked_in_batches() {
    let node = TestNode::start().await;
    let with = |condition: &str| {
        let rule = json!({"effect": "deny", "condition": condition});
        create(&json!({"name": "c", "rules": [rule]}))
    };
    let mut changes = vec![create(&denying("a")); 250];
    changes[120] = with("request.ttl > 5");
    changes[230] = with("request.ttl >");

    let rejected = node.api.post("/v1/policies/replay", &json!({"changes": changes})).await;
    assert_eq!(
        rejected.expect(422)["errors"][0]["field"],
        "changes[230].policy.rules[0].condition"
    );

    changes.remove(230);
    node.api.post("/v1/policies/replay", &json!({"changes": changes})).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn a_simulation_decides_with_changes_that_no_other_request_sees() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let id = text(&node.api.post("/v1/policies", &denying("a")).await.expect(201), "id");
    let reader = node.key("live", &["policies:read"]).await;
    let update = json!({"action": "update", "id": id, "policy": denying("b")});
    for (scope, changes, decision, name) in [
        ("a", json!([]), "deny", Some("a")),
        ("a", json!([{"action": "delete", "id": id}]), "allow", None),
        ("a", json!([update]), "allow", None),
        ("b", json!([update]), "deny", Some("b")),
        ("c", json!([create(&denying("c"))]), "deny", Some("c")),
        ("c", json!([]), "allow", None),
    ] {
        let body = json!({"agent_id": agent, "scope": [scope], "changes": changes});
        let shown = reader.post("/v1/policies/simulate", &body).await.expect(200);
        assert_eq!(shown["decision"], decision, "{body}");
        assert_eq!(shown["matched"][0]["policy_name"].as_str(), name, "{body}");
    }
    let denied = node.api.post("/v1/tokens", &json!({"agent_id": agent, "scope": ["a"]})).await;
    denied.expect_problem(403, "policy_denied");
    node.stop().await;
}

#[tokio::test]
async fn an_unconditional_denial_can_be_saved_at_the_limit_of_policies() {
    let node = TestNode::start().await;
    let policies: Vec<_> =
        (0..limits::POLICIES_PER_TENANT_MAX).map(|n| denying(&format!("s{n}"))).collect();
    let files = json!({"configuration": {"policies": policies}});
    node.api.post("/v1/configuration/apply", &files).await.expect(200);

    let conditional = json!({"effect": "deny", "condition": "request.ttl > 5"});
    for (rule, status) in [
        (conditional, 429),
        (json!({"effect": "allow"}), 429),
        (json!({"effect": "deny", "agents": ["rogue"]}), 201),
        (json!({"effect": "deny", "tools": ["*"]}), 201),
    ] {
        node.api
            .post("/v1/policies", &json!({"name": "stop", "rules": [rule]}))
            .await
            .expect(status);
    }
    node.stop().await;
}
