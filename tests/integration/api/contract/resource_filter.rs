//! Every list resolves `resource` alike, and a resource's history follows its ID.

use serde_json::{Value, json};

use crate::testkit::{
    harness::{Caller, TestNode, text},
    tool_caller::{PAY, ToolCaller, approval_above, budget, decided, payments, policy},
};

const LISTS: [&str; 7] = [
    "/v1/activity?",
    "/v1/approvals?",
    "/v1/audit?event=call.allowed,token.issued,approval.*&",
    "/v1/audit/export?event=call.allowed,token.issued,approval.*&",
    "/v1/budgets?",
    "/v1/stats?group_by=resource&",
    "/v1/tokens?",
];

/// Returns how many results each of the [`LISTS`] has for `resource`.
async fn counts(api: &Caller, resource: &str) -> Vec<usize> {
    let mut counts = Vec::new();
    for list in LISTS {
        let body = api.get(&format!("{list}resource={resource}")).await.expect(200);
        let results = [&body, &body["data"], &body["groups"]].into_iter().find_map(Value::as_array);
        counts.push(results.expect("results").len());
    }
    counts
}

/// Has one call allowed and one held at Payments. Returns the paths of the resource and its policy.
async fn use_payments(api: &Caller) -> (String, String) {
    let policy = policy(api, &[approval_above(100), budget(1_000)]).await;
    let caller = ToolCaller::of(api, &api.agent("bot").await).await;
    decided("allowed", caller.refund(5).await);
    decided("pending", caller.refund(500).await);
    (payments(api).await, policy)
}

#[tokio::test]
async fn every_list_resolves_a_resource_alike() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (path, _) = use_payments(api).await;
    let id = path.trim_start_matches("/v1/resources/");

    for given in [id, "Payments", "payments", PAY, "HTTPS://pay.example:443"] {
        assert_eq!(counts(api, given).await, [2, 1, 3, 3, 1, 1, 1], "{given}");
    }
    assert_eq!(counts(api, "res_01j1qz4zk8e6m2v7x9c3b5n0ah").await, [0; 7]);

    for list in LISTS {
        let response = api.get(&format!("{list}resource=Paymnts")).await;
        let detail = text(&response.expect_problem(404, "not_found"), "detail");
        assert!(detail.contains(r#"Did you mean "Payments"?"#), "{list}: {detail}");
    }

    let auditor = node.key("live", &["audit:read"]).await;
    let response = auditor.get("/v1/audit?resource=Paymnts").await;
    assert!(!text(&response.expect_problem(404, "not_found"), "detail").contains("Payments"));
    node.stop().await;
}

#[tokio::test]
async fn a_resource_keeps_its_history_and_a_successor_at_its_url_inherits_none() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (path, policy) = use_payments(api).await;
    let id = path.trim_start_matches("/v1/resources/");

    // The move revokes the token, and cancels the approval in one more event.
    api.patch(&path, &json!({"identifier": "https://pay.example/v2"})).await.expect(200);
    let successor = json!({"identifier": PAY, "name": "Successor", "scopes": [{"name": "refund"}]});
    api.post("/v1/resources", &successor).await.expect(201);
    assert_eq!(counts(api, id).await, [2, 1, 4, 4, 1, 1, 0]);
    assert_eq!(counts(api, PAY).await, [0; 7]);

    let calls = api.get("/v1/activity").await.expect(200);
    assert_eq!(calls["data"][0]["resource_id"], id);
    let approvals = api.get("/v1/approvals?q=successor").await.expect(200);
    assert_eq!(approvals["total"], 0);

    api.delete(&policy).await.expect(200);
    api.delete(&path).await.expect(200);
    assert_eq!(counts(api, id).await, [2, 1, 4, 4, 0, 1, 0]);
    node.stop().await;
}

#[tokio::test]
async fn a_target_that_spells_a_resources_id_does_not_count_for_it() {
    let node = TestNode::start().await;
    let api = &node.api;
    let path = payments(api).await;
    let id = path.trim_start_matches("/v1/resources/");

    let body = json!({"agent_id": api.agent("bot").await, "scope": ["a"], "target_service": id});
    api.post("/v1/tokens", &body).await.expect(201);
    assert_eq!(counts(api, id).await, [0; 7]);
    node.stop().await;
}
