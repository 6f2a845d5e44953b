//! Approvals of calls: what they are bound to, and who can review and use them.

use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions};
use crate::{
    api::people::actions::{Bot, with},
    testkit::{
        browser::Person,
        harness::{assert_fields, text},
        tool_caller::{PAY, ToolCaller, approval_above, approve, assert_same_admission, decided},
    },
};

#[tokio::test]
async fn repeating_an_approved_call_consumes_the_approval() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let caller = &shop.caller;
    let pending = decided("pending", caller.refund(4_900).await);
    let id = text(&pending, "approval_id");
    assert!(text(&pending, "approval_url").ends_with(&format!("/approvals/{id}")));
    assert_eq!(caller.refund(4_900).await, pending);
    assert_eq!(caller.send(&caller.resuming(&pending, 4_900)).await.expect(200), pending);
    let held = json!({
        "status": "pending", "tool": "refund", "arguments": {"cents": 4_900}, "target_service": PAY,
        "required_scope": ["refund"], "expires_at": pending["expires_at"],
    });
    assert_fields(&caller.held(&pending).await.expect(200), held);
    let shown = shop.api.get(&format!("/v1/approvals/{id}")).await.expect(200);
    let call = json!({"tool": "refund", "arguments": {"cents": 4_900}});
    assert_fields(&shown["request"], json!({"call": call, "ttl": null}));

    shop.approve(&pending).await;
    let renewed = shop.holder(&json!({})).await;
    let body = renewed.body("refund", &json!({"cents": 4_900}));
    let allowed = decided("allowed", renewed.send(&body).await.expect(200));
    // A retry needs no second approval.
    assert_same_admission(&allowed, &renewed.send(&body).await.expect(200));
    assert_eq!(caller.held(&pending).await.expect(200)["status"], "consumed");

    let again = caller.send(&caller.resuming(&pending, 4_900)).await.expect(200);
    assert_mentions(&decided("denied", again), "message", "already used");
    assert_eq!(shop.api.count("approval.requested").await, 1);
    assert_ne!(decided("pending", caller.refund(4_900).await)["approval_id"], id);
    shop.stop().await;
}

#[tokio::test]
async fn an_approval_fits_no_other_call_scope_target_caller_or_entry_point() {
    let shop = Shop::with(&[json!({"effect": "require_approval", "tools": ["*"]})]).await;
    let caller = shop.holder(&json!({"scope": ["refund", "read"]})).await;
    let pending = caller.refund(1).await;
    shop.approve(&pending).await;
    for change in [
        json!({"arguments": {"cents": 2}}),
        json!({"arguments": {"cents": 1, "to": "eve"}}),
        json!({"arguments": {"cents": "1"}}),
        json!({"tool": "Refund"}),
        json!({"call_id": "2"}),
        json!({"required_scope": ["refund", "read"]}),
        json!({"approval_id": "apr_01j1qz4zk8e6m2v7x9c3b5n0ah"}),
    ] {
        let changed = with(&caller.resuming(&pending, 1), &change);
        decided("denied", caller.send(&changed).await.expect(200));
    }
    let (target, (_, of_others)) = ("https://other.example", shop.node.tenant("b", "live").await);
    let resource = json!({"identifier": target, "name": "Other", "scopes": [{"name": "refund"}]});
    shop.api.post("/v1/resources", &resource).await.expect(201);
    for other in [
        ToolCaller { target, ..shop.holder(&json!({"target_service": target})).await },
        ToolCaller { scope: "read", ..shop.holder(&json!({"scope": ["read"]})).await },
        shop.another_caller("another").await,
    ] {
        other.held(&pending).await.expect_problem(404, "not_found");
        decided("denied", other.send(&other.resuming(&pending, 1)).await.expect(200));
    }
    let outsider = ToolCaller::of(&of_others, &of_others.agent("outsider").await).await;
    outsider.held(&pending).await.expect_problem(404, "not_found");
    let of_tokens = json!({"name": "tokens", "rules": [{"effect": "require_approval"}]});
    shop.api.post("/v1/policies", &of_tokens).await.expect(201);
    let as_token = json!({"approval_id": pending["approval_id"]});
    shop.issue(&as_token).await.expect_problem(422, "validation_failed");
    assert_eq!(shop.api.count("approval.requested").await, 1, "none of these opens another");

    let of_token = shop.issue(&json!({})).await.expect(202);
    shop.approve(&of_token).await;
    caller.held(&of_token).await.expect_problem(404, "not_found");
    decided("denied", caller.send(&caller.resuming(&of_token, 5)).await.expect(200));
    decided("allowed", caller.send(&caller.resuming(&pending, 1)).await.expect(200));
    shop.stop().await;
}

#[tokio::test]
async fn the_reviewers_reason_reaches_the_caller_of_a_call_and_of_a_token_request() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let (caller, reason) = (&shop.caller, "Order 8 was already refunded");
    let pending = caller.refund(1).await;
    shop.deny(&pending, reason).await;
    for body in [caller.body("refund", &json!({"cents": 1})), caller.resuming(&pending, 1)] {
        assert_mentions(
            &decided("denied", caller.send(&body).await.expect(200)),
            "message",
            reason,
        );
    }
    let held = caller.held(&pending).await.expect(200);
    assert_fields(&held, json!({"status": "denied", "reason": reason}));

    shop.set_rules(&[json!({"effect": "require_approval"})]).await;
    shop.deny(&shop.issue(&json!({})).await.expect(202), reason).await;
    let denied = shop.issue(&json!({})).await;
    assert_mentions(&denied.expect_problem(409, "approval_denied"), "detail", reason);

    let form = [("resource", PAY), ("intent", "another request")];
    shop.deny(&shop.bot.ask(&form).await, reason).await;
    assert_mentions(&shop.bot.ask(&form).await, "error_description", reason);
    shop.stop().await;
}

#[tokio::test]
async fn an_approval_is_void_once_it_is_withdrawn_or_what_was_reviewed_changes() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let caller = &shop.caller;
    let approved = async |cents: u64| {
        let pending = caller.refund(cents).await;
        shop.approve(&pending).await;
        pending
    };
    let assert_void = async |pending: &Value, cents| {
        decided("denied", caller.send(&caller.resuming(pending, cents)).await.expect(200));
        assert_ne!(caller.refund(cents).await["decision"], "allowed");
    };
    let withdrawn = approved(10).await;
    shop.deny(&withdrawn, "A mistake").await;
    assert_void(&withdrawn, 10).await;

    let of_old_rule = approved(20).await;
    shop.set_rules(&[approval_above(1)]).await;
    assert_void(&of_old_rule, 20).await;

    let (of_old_agent, path) = (approved(30).await, format!("/v1/agents/{}", shop.bot.id));
    shop.api.patch(&path, &json!({"name": "renamed"})).await.expect(200);
    assert_void(&of_old_agent, 30).await;

    // Naming an approval asks for that approval, even if the call no longer needs one.
    let needless = approved(40).await;
    shop.set_rules(&[approval_above(100)]).await;
    decided("denied", caller.send(&caller.resuming(&needless, 40)).await.expect(200));
    assert_eq!(shop.api.count("call.allowed").await, 0);
    shop.stop().await;
}

#[tokio::test]
async fn nobody_behind_the_callers_token_or_its_ancestors_can_review_its_call() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let (api, helper) = (&shop.api, Bot::new(&shop.api, "helper").await);
    let eve = Person::new(api, "Eve", &["admin"]).await.browser.caller("live");
    let request = json!({
        "agent_id": shop.bot.id, "scope": ["refund"], "target_service": PAY, "may_act": helper.id,
    });
    let issued = text(&eve.post("/v1/tokens", &request).await.expect(201), "token");
    let derived = text(&helper.exchange(&issued, &[]).await, "access_token");
    let with_her_secret = Bot::new(&eve, "puppet").await.ask(&[("resource", PAY)]).await;
    for token in [&issued, &derived, &text(&with_her_secret, "access_token")] {
        let pending = ToolCaller::new(api, token).refund(1).await;
        let rejection = approve(&eve, &pending).await.expect_problem(403, "forbidden");
        assert_mentions(&rejection, "detail", "is linked to both");
    }

    // Nor can she approve someone else's call, and then make it herself.
    let pending = shop.caller.refund(2).await;
    approve(&eve, &pending).await.expect(200);
    let own = decided("denied", ToolCaller::new(api, &issued).refund(2).await);
    assert_mentions(&own, "message", "reviewer");
    decided("allowed", shop.caller.refund(2).await);
    shop.stop().await;
}

#[tokio::test]
async fn an_approvers_comment_is_stored_with_the_review_and_audited() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let pending = shop.caller.refund(1).await;
    let path = format!("/v1/approvals/{}/approve", text(&pending, "approval_id"));

    let too_long = shop.reviewer.post(&path, &json!({"comment": "x".repeat(1_001)})).await;
    too_long.expect_problem(422, "validation_failed");

    for comment in ["Checked", "Too late"] {
        let approval = shop.reviewer.post(&path, &json!({"comment": comment})).await.expect(200);
        assert_eq!(approval["reviews"][0]["comment"], "Checked");
    }
    assert_eq!(shop.api.newest("approval.approved").await["data"]["comment"], "Checked");
    shop.stop().await;
}
