//! What a tool declares: its arguments, their units, and whether it is hidden.

use reqwest::Method;
use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions, deny_if, invalid};
use crate::testkit::{
    harness::{TestResponse, assert_fields, text},
    tool_caller::{PAY, approval_above, budget, budgets, decided},
};

fn refund() -> Value {
    let line = json!({"properties": {"sku": {"type": "string"}}});
    json!({
        "name": "refund", "scope": "refund", "title": "Refund an order",
        "input_schema": {
            "properties": {
                "cents": {"type": "integer", "description": "Not stored."},
                "notify": {"type": "boolean", "default": true},
                "lines": {"type": "array", "items": line},
                "payee": {"properties": {"country": {"type": "string"}, "iban": {"type": "string"}}},
            },
            "required": ["cents"],
        },
        "units": {"cents": "EUR/100"},
        "audit_arguments": ["payee.country"],
    })
}

async fn simulate(shop: &Shop, arguments: &Value) -> Value {
    let body = json!({
        "agent_id": shop.bot.id, "scope": ["refund"], "target_service": PAY,
        "call": {"tool": "refund", "arguments": arguments},
    });
    shop.api.post("/v1/policies/simulate", &body).await.expect(200)
}

/// Asserts that a call and its simulation deny the refund with `words`, and that the denial is
/// recorded with `reason`.
async fn assert_ruled_out(shop: &Shop, arguments: &Value, words: &str, reason: &str) {
    let denied = decided("denied", shop.caller.call("refund", arguments).await);
    assert_mentions(&denied, "message", words);
    assert_fields(&shop.api.newest("call.denied").await["data"], json!({"reason": reason}));

    let expected = json!({"decision": "deny", "message": denied["message"]});
    assert_fields(&simulate(shop, arguments).await, expected);
}

#[tokio::test]
async fn an_undeclared_argument_is_denied_and_costs_nothing_until_it_is_declared() {
    let shop = Shop::with(&[budget(1_000)]).await;
    let path = shop.register(&json!([refund()])).await;
    let mut lines = vec![json!({"sku": "a"}); 2];
    lines.push(json!({"skus": "b".repeat(100_000)}));
    let nested = json!({"cents": 5, "lines": lines});
    let words = r#""lines[2].skus". Did you mean "sku"?"#;
    assert_ruled_out(&shop, &nested, words, "argument_name_not_allowed").await;
    assert_eq!(shop.spent().await, 0);

    let mut tool = refund();
    tool["input_schema"]["properties"]["lines"]["items"]["additionalProperties"] = true.into();
    shop.api.patch(&path, &json!({"tools": [tool]})).await.expect(200);
    shop.assert_decision("allowed", "refund", &nested).await;
    shop.stop().await;
}

#[tokio::test]
async fn a_hidden_tool_cannot_be_called_even_with_an_earlier_approval() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let path = shop.register(&json!([refund()])).await;
    shop.approve(&decided("pending", shop.caller.refund(5).await)).await;

    let mut tool = refund();
    tool["hidden"] = true.into();
    shop.api.patch(&path, &json!({"tools": [tool]})).await.expect(200);
    assert_ruled_out(&shop, &json!({"cents": 5}), "refund is hidden", "tool_not_allowed").await;
    shop.stop().await;
}

#[tokio::test]
async fn approvals_budgets_and_denials_show_amounts_in_their_unit() {
    let shop = Shop::with(&[approval_above(10_000), budget(20_000)]).await;
    shop.register(&json!([refund()])).await;

    let pending = decided("pending", shop.caller.refund(14_900).await);
    let path = format!("/v1/approvals/{}", text(&pending, "approval_id"));
    let approval = shop.api.get(&path).await.expect(200);
    assert_eq!(approval["summary"][0], json!({"kind": "text", "text": "Refund an order"}));
    let sent = json!({"path": "cents", "text": "14900", "amount": "149.00 EUR", "assumed": false});
    assert_fields(&approval["arguments"][0], sent);
    assert_fields(&approval["arguments"][1], json!({"path": "notify", "assumed": true}));
    assert_fields(&approval, json!({"tool_title": "Refund an order", "argument_count": 1}));
    assert_eq!(
        approval["budgets"][0]["text"],
        "Costs 149.00 EUR. 0.00 EUR of 200.00 EUR is spent."
    );

    decided("allowed", shop.caller.refund(9_950).await);
    let throttled = decided("throttled", shop.caller.refund(14_901).await);
    let words = "costs 149.01 EUR, but the budget daily-refunds has 100.50 EUR left";
    assert_mentions(&throttled, "message", words);
    let usage = budgets(&shop.api, &shop.policy).await;
    assert_fields(&usage["data"][0], json!({"spent": 9_950, "unit": "EUR/100"}));
    shop.stop().await;
}

#[tokio::test]
async fn a_nested_argument_is_audited_alone_and_can_be_replayed() {
    let shop = Shop::with(&[budget(1_000)]).await;
    shop.register(&json!([refund()])).await;
    let arguments = json!({"cents": 5, "payee": {"country": "DE", "iban": "DE89"}});
    decided("allowed", shop.caller.call("refund", &arguments).await);
    let event = shop.api.newest("call.allowed").await;
    assert_eq!(event["data"]["arguments"], json!({"payee.country": "DE"}));

    let policy =
        json!({"name": "embargo", "rules": [deny_if("call.arguments.payee.country == 'DE'")]});
    let body = json!({"changes": [{"action": "create", "policy": policy}]});
    let replay = shop.api.post("/v1/policies/replay", &body).await.expect(200);
    assert_eq!(replay["changed"], 1, "{replay}");
    shop.stop().await;
}

#[tokio::test]
async fn a_summary_cannot_name_an_undeclared_argument_or_divide() {
    let shop = Shop::with(&[budget(1_000)]).await;
    let path = shop.register(&json!([refund()])).await;
    for (summary, words) in [("{cnets}", "did you mean cents?"), ("{cents/100} EUR", "units")] {
        let mut tool = refund();
        tool["summary"] = summary.into();
        let response = shop.api.patch(&path, &json!({"tools": [tool]})).await;
        assert!(invalid(&response, "tools[0].summary").contains(words), "{}", response.text);
    }
    shop.stop().await;
}

#[tier::extended]
#[tokio::test]
async fn a_large_server_with_deep_schemas_registers_and_its_export_changes_nothing() {
    let mut body = json!({"type": "string", "description": "x".repeat(10_000)});
    for _ in 0..10 {
        let object = json!({"properties": {"inner": body, "id": {}, "description": {}}});
        body = json!({"anyOf": [object, {"type": "null"}]});
    }
    let schema = json!({"properties": {"first": body, "second": body}});
    let tools: Value = (0..150)
        .map(|n| json!({"name": format!("tool_{n}"), "scope": "a", "input_schema": schema}))
        .collect();
    let resource = json!({
        "identifier": "https://large.example", "name": "Large", "scopes": [{"name": "a"}], "tools": tools,
    });

    let shop = Shop::with(&[budget(1_000)]).await;
    let request = shop.api.request(Method::POST, "/v1/resources").body(resource.to_string());
    let request =
        request.header("content-type", "application/json").header("idempotency-key", "large");
    let created = TestResponse::to(request).await.expect("a response").expect(201);

    let path = format!("/v1/resources/{}", text(&created, "id"));
    let updated = shop.api.patch(&path, &json!({"tools": created["tools"]})).await.expect(200);
    assert_eq!(updated, created);
    shop.stop().await;
}
