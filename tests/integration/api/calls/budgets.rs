//! Budgets: what a call costs, who shares a counter, and when it is charged.

use authrai_core::limits::THROTTLE_LIMIT_MAX;
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions, deny_if};
use crate::{
    api::people::actions::with,
    testkit::{
        clock::{Clock, MINUTE},
        harness::assert_fields,
        mcp_host::open_resource,
        tool_caller::{PAY, ToolCaller, approval_above, budget, budgets, decided},
    },
};

#[tokio::test]
async fn splitting_a_denied_refund_stops_at_the_budget() {
    let unreviewed = with(&budget(2_000), &json!({"condition": "call.arguments.cents <= 1000"}));
    let shop = Shop::with(&[approval_above(1_000), unreviewed]).await;
    shop.deny(&shop.caller.refund(4_900).await, "Too much").await;
    let decisions = join_all((0..49).map(|_| shop.caller.refund(100))).await;
    let count = |wanted: &str| decisions.iter().filter(|it| it["decision"] == wanted).count();
    assert_eq!((count("allowed"), count("throttled")), (20, 29));
    assert_eq!((shop.spent().await, shop.api.count("call.allowed").await), (2_000, 20));
    shop.stop().await;
}

#[tokio::test]
async fn a_call_is_admitted_only_if_all_of_its_cost_fits() {
    let shop = Shop::with(&[budget(100)]).await;
    shop.assert_decision("allowed", "refund", &json!({"cents": 60})).await;
    let throttled = decided("throttled", shop.caller.refund(41).await);
    assert_eq!(throttled["remaining"], 40);
    assert!(throttled["retry_after"].as_u64().is_some_and(|it| (80_000..=86_400).contains(&it)));
    assert_mentions(&throttled, "message", "daily-refunds has 40 left");
    decided("allowed", shop.caller.refund(40).await);
    shop.assert_decision("throttled", "refund", &json!({"cents": 1})).await;
    shop.assert_decision("allowed", "refund", &json!({"cents": 0})).await;

    let usage = budgets(&shop.api, &shop.policy).await;
    let counter = json!({
        "rule": 0, "name": "daily-refunds", "per": "agent", "holder": shop.bot.id, "spent": 100, "limit": 100,
    });
    assert_fields(&usage["data"][0], counter);
    assert!(usage["total"] == 1 && usage["data"][0]["resets_at"].is_string(), "{usage}");
    shop.stop().await;
}

#[tokio::test]
async fn a_budget_that_moves_to_the_calendar_keeps_what_was_spent_and_names_its_reset() {
    let shop = Shop::with(&[budget(100)]).await;
    decided("allowed", shop.caller.refund(60).await);

    // The day must not end during the test, so use a zone in which it is daytime.
    let hour = authrai_sys::clock::now_ms() / 3_600_000 % 24;
    let time_zone = if (3..21).contains(&hour) { "UTC" } else { "Pacific/Honolulu" };
    let mut daily = with(&budget(100), &json!({"period": "day", "time_zone": time_zone}));
    daily.as_object_mut().expect("a rule").remove("window_seconds");
    shop.set_rules(&[daily]).await;

    shop.assert_decision("throttled", "refund", &json!({"cents": 41})).await;
    let throttled = shop.caller.refund(41).await;
    assert_mentions(&throttled, "message", &format!(" 00:00 ({time_zone})."));
    assert_eq!(throttled["remaining"], 40);

    let call = json!({"tool": "refund", "arguments": {"cents": 41}});
    let request =
        json!({"agent_id": shop.bot.id, "scope": ["refund"], "target_service": PAY, "call": call});
    let simulated = shop.api.post("/v1/policies/simulate", &request).await.expect(200);
    assert_mentions(&simulated, "message", " 00:00 (");

    decided("allowed", shop.caller.refund(40).await);
    assert_eq!(shop.spent().await, 100);
    shop.stop().await;
}

#[tokio::test]
async fn a_missing_negative_fractional_or_overflowing_cost_denies_the_call() {
    let shop = Shop::with(&[approval_above(10_000), budget(50_000)]).await;
    let costs = [json!(-99_999), json!(0.5), json!("1"), json!([1]), json!(true), Value::Null];
    let arguments = costs.map(|it| json!({"cents": it}));
    for arguments in arguments.into_iter().chain([json!({}), json!({"Cents": 1})]) {
        shop.assert_decision("denied", "refund", &arguments).await;
    }
    assert_mentions(&shop.caller.refund(-99_999).await, "message", "call.arguments.cents");
    assert_eq!((shop.spent().await, shop.api.count("approval.requested").await), (0, 0));

    let product = json!({"cost": "call.arguments.cents * call.arguments.count"});
    shop.set_rules(&[with(&budget(THROTTLE_LIMIT_MAX), &product)]).await;
    let overflowing = json!({"cents": 1_u64 << 32, "count": 1_u64 << 32});
    shop.assert_decision("denied", "refund", &overflowing).await;
    let all = json!({"cents": THROTTLE_LIMIT_MAX, "count": 1});
    decided("allowed", shop.caller.call("refund", &all).await);
    shop.assert_decision("throttled", "refund", &all).await;
    shop.stop().await;
}

#[tokio::test]
async fn every_budget_is_charged_or_none() {
    let mut two_calls = with(&budget(2), &json!({"name": "calls"}));
    two_calls.as_object_mut().expect("a rule").remove("cost");
    let shop = Shop::with(&[two_calls, budget(100), deny_if("call.arguments.cents == 13")]).await;
    for (cents, decision, spent) in [
        (101, "throttled", 0),
        (13, "denied", 0),
        (10, "allowed", 11),
        (10, "allowed", 22),
        (10, "throttled", 22),
    ] {
        decided(decision, shop.caller.refund(cents).await);
        assert_eq!(shop.spent().await, spent);
    }
    shop.stop().await;
}

#[tokio::test]
async fn an_approval_is_no_way_around_a_budget() {
    let shop = Shop::with(&[approval_above(50), budget(100)]).await;
    shop.assert_decision("throttled", "refund", &json!({"cents": 101})).await;
    assert_eq!(shop.api.count("approval.requested").await, 0);

    let pending = shop.caller.refund(100).await;
    shop.approve(&pending).await;
    decided("allowed", shop.caller.refund(1).await);
    decided("throttled", shop.caller.refund(100).await);
    assert_eq!(shop.caller.held(&pending).await.expect(200)["status"], "approved");
    shop.set_rules(&[approval_above(50), budget(101)]).await;
    decided("allowed", shop.caller.refund(100).await);
    assert_eq!(shop.spent().await, 101);
    shop.stop().await;
}

#[tokio::test]
async fn per_decides_who_shares_a_counter() {
    let shop = Shop::with(&[budget(100)]).await;
    let teammate = shop.api.post("/v1/agents", &json!({"name": "mate", "owner": "support"})).await;
    let teammate = teammate.expect(201);
    let others = [
        shop.holder(&json!({})).await,
        ToolCaller::of(&shop.api, teammate["id"].as_str().expect("an id")).await,
        shop.another_caller("of another owner").await,
    ];
    // Each change of `per` starts from zero.
    for (per, sharing) in [("agent", 1), ("person", 1), ("owner", 2), ("organization", 3)] {
        shop.set_rules(&[with(&budget(100), &json!({"per": per}))]).await;
        decided("allowed", shop.caller.refund(100).await);
        for (place, other) in others.iter().enumerate() {
            let expected = if place < sharing { "throttled" } else { "allowed" };
            assert_eq!(other.refund(1).await["decision"], expected, "per {per}, caller {place}");
        }
    }
    shop.stop().await;
}

#[tokio::test]
async fn edits_keep_what_was_spent_until_the_window_ends() {
    let Some(clock) = Clock::own() else { return };
    let shop = Shop::with(&[budget(100)]).await;
    decided("allowed", shop.caller.refund(100).await);
    let edits = json!({"tools": ["refund*"], "message": "Ask finance for more."});
    shop.set_rules(&[approval_above(500), with(&budget(150), &edits)]).await;
    let expected = json!({"remaining": 50, "message": "Ask finance for more."});
    assert_fields(&shop.caller.refund(51).await, expected);

    shop.set_rules(&[with(&budget(100), &json!({"name": "brief", "window_seconds": 60}))]).await;
    decided("allowed", shop.caller.refund(100).await);
    clock.advance(MINUTE);
    decided("allowed", shop.caller.refund(100).await);
    shop.stop().await;
}

#[tokio::test]
async fn every_spelling_of_the_target_and_no_other_target_spends_a_budget() {
    let shop = Shop::with(&[budget(3)]).await;
    let other = "https://other.example";
    open_resource(&shop.api, other, &["refund"]).await;
    let elsewhere = shop.holder(&json!({"target_service": other})).await;
    decided("allowed", ToolCaller { target: other, ..elsewhere }.refund(3).await);
    assert_eq!(shop.spent().await, 0);

    let odd = "HTTPS://Pay.Example.:443/";
    decided("allowed", shop.holder(&json!({"target_service": odd})).await.refund(1).await);
    decided("allowed", ToolCaller { target: odd, ..shop.caller.clone() }.refund(1).await);
    assert_eq!(shop.spent().await, 2);
    shop.stop().await;
}
