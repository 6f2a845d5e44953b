//! What conditions see of large and omitted arguments, and what everyone learns when one fails.

use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions, deny_if};
use crate::{
    api::people::actions::with,
    testkit::{
        harness::{assert_fields, text},
        tool_caller::{budget, decided},
    },
};

const MESSAGE: &str = "No schema changes.";

fn explained(rule: &Value) -> Value {
    with(rule, &json!({"message": MESSAGE}))
}

fn insert(bytes: usize) -> Value {
    json!({"query": format!("INSERT INTO notes VALUES ('{}')", "x".repeat(bytes))})
}

#[track_caller]
fn assert_hides_message(body: &Value) {
    assert!(!body.to_string().contains(MESSAGE), "{body}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_harmless_insert_passes_a_rule_against_drop() {
    let shop = Shop::with(&[explained(&deny_if("call.arguments.query.matches('drop')"))]).await;

    // These sizes are decided inline, in each ordinary attempt, and on the heavy threads.
    for bytes in [30, 3_000, 64 * 1024, 200_000] {
        shop.assert_decision("allowed", "refund", &insert(bytes)).await;

        let padded = json!({"query": format!("{} drop table notes", "x".repeat(bytes))});
        let denied = decided("denied", shop.caller.call("refund", &padded).await);
        assert_eq!(
            (text(&denied, "message").as_str(), denied.get("evaluation_error")),
            (MESSAGE, None)
        );
    }

    let too_long = decided("denied", shop.caller.call("refund", &insert(600_000)).await);
    assert_fields(&too_long["evaluation_error"], json!({"kind": "limit", "argument": "query"}));
    assert_mentions(&too_long, "message", "1000000 steps per condition");
    assert_hides_message(&too_long);
    shop.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_condition_on_paths_works_beside_large_contents() {
    let rule = deny_if("call.arguments.files.exists(f, f.path.startsWith('.github/'))");
    let shop = Shop::with(&[rule]).await;

    for (path, decision) in [("src/main.rs", "allowed"), (".github/ci.yml", "denied")] {
        let mut files = vec![json!({"path": "a", "content": "x".repeat(500)}); 999];
        files.push(json!({"path": path, "content": "x".repeat(300_000)}));

        let body = decided(decision, shop.caller.call("refund", &json!({"files": files})).await);
        assert_eq!(body.get("evaluation_error"), None);
    }
    shop.stop().await;
}

#[tokio::test]
async fn padding_does_not_hide_an_undeclared_argument() {
    let shop =
        Shop::with(&[json!({"effect": "deny", "tools": ["refund"], "agents": ["nobody"]})]).await;
    let schema = json!({"properties": {"query": {"type": "string"}}});
    shop.register(&json!([{"name": "refund", "scope": "refund", "input_schema": schema}])).await;

    decided("allowed", shop.caller.call("refund", &insert(100_000)).await);
    let arguments = with(&insert(100_000), &json!({"force": true}));
    assert_mentions(
        &decided("denied", shop.caller.call("refund", &arguments).await),
        "message",
        "force",
    );
    shop.stop().await;
}

#[tokio::test]
async fn conditions_and_costs_see_declared_defaults() {
    let shop = Shop::with(&[json!({"effect": "deny", "tools": ["wire"]})]).await;
    let schema = json!({"properties": {
        "cents": {"type": "integer", "default": 7}, "force": {"type": "boolean", "default": true},
    }});
    let tools = json!([
        {"name": "refund", "scope": "refund", "input_schema": schema},
        {"name": "wire", "scope": "refund"},
    ]);
    shop.register(&tools).await;
    shop.set_rules(&[explained(&deny_if("call.arguments.force")), budget(100)]).await;

    let denied = decided("denied", shop.caller.call("refund", &json!({})).await);
    assert_eq!(denied["message"], MESSAGE);
    let null = decided("denied", shop.caller.call("refund", &json!({"force": null})).await);
    assert_eq!(null["evaluation_error"]["kind"], "null");

    decided("allowed", shop.caller.call("refund", &json!({"force": false})).await);
    assert_eq!(shop.spent().await, 7);
    shop.stop().await;
}

#[tokio::test]
async fn an_evaluation_error_is_its_own_reason_for_a_denial() {
    let shop = Shop::with(&[explained(&deny_if("call.arguments.cents > 100"))]).await;
    let quoted = json!({"cents": "top secret"});
    let detail =
        "call.arguments.cents has the wrong type: `>` cannot be applied to a string and an integer";
    let error = json!({"rule": 0, "kind": "wrong_type", "argument": "cents", "detail": detail});

    assert_eq!(shop.caller.refund(101).await["message"], MESSAGE);
    let call = decided("denied", shop.caller.call("refund", &quoted).await);
    assert_fields(&call["evaluation_error"], error.clone());
    assert_mentions(&call, "message", detail);

    // The real denial came first, so coalescing would have hidden this event.
    let event = shop.api.newest("call.denied").await;
    assert_fields(&event["data"], json!({"reason": "evaluation_error", "count": 1}));
    assert_fields(&event["data"]["evaluation_error"], error);

    for body in [&call, &event] {
        assert_hides_message(body);
        assert!(!body.to_string().contains("top secret"), "{body}");
    }

    let stats =
        shop.api.get("/v1/stats?group_by=policy&order_by=evaluation_errors").await.expect(200);
    assert_fields(&stats["groups"][0], json!({"key": call["policy_id"], "evaluation_errors": 1}));
    shop.stop().await;
}

#[tokio::test]
async fn a_rule_that_really_denies_is_reported_instead_of_one_that_fails() {
    let rules = [
        deny_if("call.arguments.branch == 'main'"),
        explained(&deny_if("call.arguments.cents > 0")),
    ];
    let shop = Shop::with(&rules).await;

    let denied = decided("denied", shop.caller.refund(1).await);

    assert_eq!(
        (text(&denied, "message").as_str(), denied.get("evaluation_error")),
        (MESSAGE, None)
    );
    assert_fields(
        &shop.api.newest("call.denied").await["data"],
        json!({"reason": "policy_denied", "rule": 1}),
    );
    shop.stop().await;
}

#[tokio::test]
async fn a_reviewer_learns_that_a_rule_could_not_be_evaluated() {
    let rule = with(&deny_if("call.arguments.euros > 100"), &json!({"effect": "require_approval"}));
    let shop = Shop::with(&[explained(&rule)]).await;
    let error = json!({"kind": "missing", "detail": "call.arguments.euros is missing"});

    let pending = decided("pending", shop.caller.refund(1).await);
    let path = format!("/v1/approvals/{}", text(&pending, "approval_id"));
    let approval = shop.api.get(&path).await.expect(200);
    let event = shop.api.newest("approval.requested").await;
    for body in [&pending, &approval, &event["data"]] {
        assert_fields(&body["evaluation_error"], error.clone());
    }

    // Without the error, this call would not have needed a review for which it is too large.
    let large = decided("denied", shop.caller.call("refund", &insert(70_000)).await);
    assert_fields(&large["evaluation_error"], error);
    assert_hides_message(&large);
    shop.stop().await;
}

#[tokio::test]
async fn a_budget_that_cannot_be_evaluated_says_so_instead_of_its_message() {
    let conditional = with(&budget(10), &json!({"condition": "call.arguments.urgent"}));
    let shop = Shop::with(&[explained(&conditional)]).await;

    for (arguments, decision, detail) in [
        (json!({"cents": 11}), "throttled", "call.arguments.urgent is missing"),
        (json!({"cents": -4711, "urgent": true}), "denied", "call.arguments.cents is negative"),
    ] {
        let body = decided(decision, shop.caller.call("refund", &arguments).await);

        assert_mentions(&body, "message", detail);
        assert_hides_message(&body);
        assert_mentions(
            &shop.api.newest("call.denied").await["data"]["evaluation_error"],
            "detail",
            detail,
        );
    }
    shop.stop().await;
}

#[tokio::test]
async fn a_token_rule_that_cannot_be_evaluated_says_so_instead_of_its_message() {
    let rule = json!({"effect": "deny", "condition": "agent.metadata.team == 'red'"});
    let shop = Shop::with(&[explained(&rule)]).await;

    let problem = shop.issue(&json!({})).await.expect_problem(403, "policy_denied");

    assert_mentions(&problem, "detail", "could not be evaluated: agent.metadata.team is missing");
    assert_hides_message(&problem);
    assert_eq!(shop.api.newest("token.denied").await["data"]["reason"], "evaluation_error");
    shop.stop().await;
}
