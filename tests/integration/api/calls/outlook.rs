//! An approval says why it is needed, and what would happen to its request now.

use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions, deny_if};
use crate::testkit::{
    harness::{assert_fields, text},
    tool_caller::{approval_above, approve, budget, decided},
};

/// Reads an approval alone and in the list, which must agree.
async fn read(shop: &Shop, pending: &Value) -> Value {
    let id = text(pending, "approval_id");
    let page = shop.api.get("/v1/approvals").await.expect(200);
    let approval = shop.api.get(&format!("/v1/approvals/{id}")).await.expect(200);

    assert!(page["data"].as_array().expect("approvals").contains(&approval), "{page}");
    approval
}

#[tokio::test]
async fn an_approval_has_an_obstacle_exactly_if_its_call_would_be_throttled() {
    let shop = Shop::with(&[approval_above(100), budget(500)]).await;
    let fitting = shop.caller.refund(400).await;
    let too_much = shop.caller.refund(401).await;

    let untouched = json!({"cost": 401, "spent": 0, "limit": 500, "resets_at": null});
    assert_fields(&read(&shop, &too_much).await["budgets"][0], untouched);

    decided("allowed", shop.caller.refund(100).await);
    for (pending, is_exceeded) in [(&fitting, false), (&too_much, true)] {
        let approved = approve(&shop.reviewer, pending).await.expect(200);
        assert_fields(&approved["budgets"][0], json!({"spent": 100, "exceeded": is_exceeded}));
        assert_eq!(approved["obstacle"].is_string(), is_exceeded, "{approved}");
    }
    assert_mentions(&read(&shop, &too_much).await, "obstacle", "exceeds the budget daily-refunds");

    decided("throttled", shop.caller.refund(401).await);
    decided("allowed", shop.caller.refund(400).await);
    assert_fields(&read(&shop, &fitting).await, json!({"budgets": [], "obstacle": null}));
    shop.stop().await;
}

#[tokio::test]
async fn the_reason_follows_its_rule_and_is_never_taken_from_another() {
    let mut rule = approval_above(100);
    rule["message"] = "Large refunds need a second look.".into();
    let shop = Shop::with(&[rule.clone()]).await;
    let pending = shop.caller.refund(400).await;

    shop.set_rules(&[approval_above(9_000), rule.clone()]).await;
    let moved = read(&shop, &pending).await;
    let reason = json!({
        "policy_name": "refunds", "rule": 1, "condition": rule["condition"], "message": rule["message"],
        "condition_words": "cents is above 100",
    });
    assert_fields(&moved["requirements"][0]["rules"][0], reason);
    assert_eq!(moved["obstacle"], Value::Null);

    shop.set_rules(&[approval_above(200)]).await;
    let replaced = read(&shop, &pending).await;
    assert_eq!(replaced["requirements"][0]["rules"][0]["condition"], Value::Null);
    assert_mentions(&replaced, "obstacle", "have changed");

    shop.set_rules(&[rule, deny_if("call.arguments.cents > 300")]).await;
    assert_mentions(&read(&shop, &pending).await, "obstacle", "now denies");

    let agent = format!("/v1/agents/{}", shop.bot.id);
    shop.api.patch(&agent, &json!({"status": "paused"})).await.expect(200);
    assert_mentions(&read(&shop, &pending).await, "obstacle", "paused");
    shop.stop().await;
}

/// Asserts that the API reports this status wherever it shows the only approval.
async fn assert_status(shop: &Shop, pending: &Value, expected: &str) {
    let id = text(pending, "approval_id");
    assert_eq!(read(shop, pending).await["status"], expected);
    assert_eq!(
        shop.caller.http.get(&format!("/v1/calls/{id}")).await.expect(200)["status"],
        expected
    );

    for status in ["pending", "approved", "stale"] {
        let list = shop.api.get(&format!("/v1/approvals?status={status}")).await.expect(200);
        assert_eq!(list["total"], u64::from(status == expected), "{status}");
    }
    let reviewer = shop.node.key("live", &["approvals:read", "approvals:write"]).await;
    let inbox = reviewer.get("/v1/approvals?decidable=true").await.expect(200);
    assert_eq!(inbox["total"], u64::from(expected == "pending"));

    let activity = shop.api.get("/v1/activity").await.expect(200);
    let decision = if expected == "stale" { "denied" } else { "pending" };
    assert_fields(&activity["data"][0], json!({"decision": decision, "approval_status": expected}));
    assert_eq!(activity["totals"][decision], 1);
}

#[tokio::test]
async fn an_approval_is_stale_everywhere_while_other_rules_decide_its_call() {
    let rule = approval_above(100);
    let shop = Shop::with(std::slice::from_ref(&rule)).await;
    let pending = shop.caller.refund(400).await;

    for status in ["pending", "approved"] {
        for (patch, expected) in [
            (json!({"rules": [approval_above(200)]}), "stale"),
            (json!({"rules": [rule, approval_above(200)]}), "stale"),
            (json!({"rules": [rule, deny_if("call.arguments.cents > 300")]}), "stale"),
            (json!({"rules": [rule], "is_active": false}), "stale"),
            (json!({"rules": [approval_above(9_000), rule], "is_active": true}), status),
        ] {
            shop.api.patch(&shop.policy, &patch).await.expect(200);
            assert_status(&shop, &pending, expected).await;
        }
        shop.approve(&pending).await;
    }

    shop.api.delete(&shop.policy).await.expect(200);
    assert_status(&shop, &pending, "stale").await;
    approve(&shop.reviewer, &pending).await.expect_problem(409, "approval_stale");
    shop.stop().await;
}

#[tokio::test]
async fn a_full_backlog_can_be_requested_again_after_a_rule_is_added() {
    let shop = Shop::with(&[approval_above(100)]).await;
    for cents in 400..500 {
        shop.caller.refund(cents).await;
    }

    shop.set_rules(&[approval_above(100), approval_above(200)]).await;

    let again = shop.caller.refund(450).await;
    assert_eq!(read(&shop, &again).await["status"], "pending");
    shop.stop().await;
}

#[tokio::test]
async fn an_added_rule_makes_the_approval_of_a_token_stale() {
    let shop = Shop::with(&[json!({"effect": "require_approval"})]).await;
    let pending = shop.issue(&json!({})).await.expect(202);

    let rules = json!([{"effect": "require_approval", "approvers": {"count": 2}}]);
    shop.api.post("/v1/policies", &json!({"name": "more", "rules": rules})).await.expect(201);

    assert_eq!(read(&shop, &pending).await["status"], "stale");
    let named = json!({"approval_id": pending["approval_id"]});
    shop.issue(&named).await.expect_problem(409, "approval_stale");
    shop.stop().await;
}

#[tokio::test]
async fn a_list_admits_that_it_did_not_evaluate_an_expensive_call() {
    let mut rule = approval_above(0);
    rule["condition"] = "call.arguments.items.all(item, item + item + item >= 0)".into();
    let shop = Shop::with(&[rule, budget(500)]).await;
    let arguments = json!({"cents": 5, "items": vec![1; 7_000]});
    let pending = decided("pending", shop.caller.call("refund", &arguments).await);

    let listed = shop.api.get("/v1/approvals").await.expect(200)["data"][0].take();
    assert_mentions(&listed, "obstacle", "could not be checked");
    assert_fields(&listed, json!({"argument_count": 7_001, "fits_batch": false}));

    let approved = approve(&shop.reviewer, &pending).await.expect(200);
    assert_eq!((&approved["obstacle"], &approved["budgets"][0]["cost"]), (&Value::Null, &json!(5)));
    shop.stop().await;
}
