//! The list of calls: its rows and totals, its reasons, and what a member sees.

use serde_json::{Value, json};

use super::shop::{Shop, deny_if};
use crate::{
    api::contract::pagination::walk,
    testkit::{
        browser::Person,
        clock::{Clock, SECOND},
        harness::{Caller, assert_fields, text},
        mcp_host::{self, Host},
        tool_caller::{PAY, ToolCaller, approval_above, budget, decided},
    },
};

const DECISIONS: [&str; 4] = ["allowed", "denied", "throttled", "pending"];

async fn shop(rules: &[Value]) -> Shop {
    let shop = Shop::with(rules).await;
    let refund = json!({
        "name": "refund", "title": "Refund a payment", "scope": "refund",
        "units": {"cents": "EUR/100"}, "audit_arguments": ["cents", "note"],
    });
    shop.register(&json!([refund])).await;
    shop
}

async fn calls(caller: &Caller, path: &str) -> Vec<Value> {
    caller.get(path).await.expect(200)["data"].as_array().expect("calls").clone()
}

async fn newest(shop: &Shop) -> Value {
    calls(&shop.api, "/v1/activity?limit=1").await.remove(0)
}

async fn get(shop: &Shop, call: &Value) -> Value {
    shop.api.get(&format!("/v1/activity/{}", text(call, "id"))).await.expect(200)
}

/// Returns the totals for a filter, after checking them against each decision's rows.
async fn totals(caller: &Caller, filter: &str) -> [u64; 4] {
    let mut totals = [0; 4];
    for (total, decision) in totals.iter_mut().zip(DECISIONS) {
        let page = caller.get(&format!("/v1/activity?{filter}&decision={decision}")).await;
        let page = page.expect(200);
        let rows = page["data"].as_array().expect("calls");
        assert!(rows.iter().all(|call| call["decision"] == decision), "{page}");

        *total = rows.iter().map(|call| call["count"].as_u64().expect("a count")).sum();
        assert_eq!(page["totals"][decision], *total, "{filter}: {page}");
        assert_eq!(page["total"], rows.len(), "{filter}: {page}");
    }
    totals
}

#[tokio::test]
async fn totals_agree_with_the_rows_for_every_filter() {
    let Some(clock) = Clock::own() else { return };
    let rules = [deny_if("call.arguments.cents == 13"), approval_above(100), budget(1_000)];
    let shop = shop(&rules).await;
    for (decision, cents) in [("allowed", 5), ("denied", 13), ("pending", 101), ("throttled", 999)]
    {
        shop.assert_decision(decision, "refund", &json!({"cents": cents})).await;
    }
    let other = shop.another_caller("other").await;
    decided("denied", other.call("wipe", &json!({})).await);
    for _ in 0..3 {
        decided("denied", shop.caller.refund(13).await);
    }

    let repeats = newest(&shop).await;
    let policy = shop.policy.replace("/v1/policies/", "");
    for (filter, expected) in [
        (String::new(), [1, 5, 1, 1]),
        (format!("agent_id={}", shop.bot.id), [1, 4, 1, 1]),
        (format!("resource={}", text(&repeats, "resource_id")), [1, 5, 1, 1]),
        (format!("resource={}:443&tool=wipe", PAY.to_uppercase()), [0, 1, 0, 0]),
        ("resource=res_01j1qz4zk8e6m2v7x9c3b5n0ah".to_owned(), [0; 4]),
        (format!("policy_id={policy}"), [0, 4, 1, 1]),
        ("to=2020-01-01T00:00:00Z".to_owned(), [0; 4]),
        ("from=2099-01-01T00:00:00Z".to_owned(), [0; 4]),
    ] {
        assert_eq!(totals(&shop.api, &filter).await, expected, "{filter}");
    }

    // Repeats are listed at once, and their ID still works when their event has been written.
    clock
        .run_until(SECOND, "the repeats' event", async || {
            let written = calls(&shop.api, "/v1/audit?event=call.denied&order=desc&limit=1").await;
            written[0]["data"]["repeat_of"].is_u64()
                && written[0]["id"] == newest(&shop).await["id"]
        })
        .await;
    assert_fields(&get(&shop, &repeats).await, json!({"count": repeats["count"], "rule": 0}));
    assert_eq!(totals(&shop.api, "").await, [1, 5, 1, 1]);

    let all = calls(&shop.api, "/v1/activity").await;
    let ids: Vec<_> = all.iter().map(|call| text(call, "id")).collect();
    assert_eq!(walk(&shop.api, "/v1/activity?", async |_| ()).await, ids);
    shop.stop().await;
}

#[tokio::test]
async fn a_held_call_is_listed_once_with_what_became_of_it() {
    let shop = shop(&[approval_above(100)]).await;

    let pending = shop.caller.refund(14_900).await;
    let held = newest(&shop).await;
    assert_fields(
        &held,
        json!({
            "decision": "pending", "tool_title": "Refund a payment", "approval_status": "pending",
            "arguments": [{"path": "cents", "text": "14900", "amount": "149.00 EUR", "is_cut": false}],
            "reason": "The call needs approval because cents is above 1.00 EUR.",
        }),
    );
    shop.approve(&pending).await;
    decided("allowed", shop.caller.refund(14_900).await);
    let allowed = get(&shop, &held).await;
    assert_fields(&allowed, json!({"decision": "allowed", "approval_status": "consumed"}));
    assert_eq!(totals(&shop.api, "").await, [1, 0, 0, 0]);
    assert_eq!(totals(&shop.api, &format!("to={}", text(&allowed, "at"))).await, [0; 4]);

    shop.deny(&shop.caller.refund(200).await, "Not\nthis one").await;
    let denied = newest(&shop).await;
    let reason = r#"A reviewer denied this call: "Not this one""#;
    assert_fields(&denied, json!({"reason": reason, "reviewed_by": allowed["reviewed_by"]}));
    decided("denied", shop.caller.refund(200).await);
    assert_eq!(newest(&shop).await, denied, "a retry is not another call");

    // Naming another call's approval reveals nothing about it.
    shop.caller.send(&shop.caller.resuming(&denied, 201)).await.expect(200);
    assert_fields(&newest(&shop).await, json!({"approval_id": null, "reviewed_by": []}));

    // A reviewer can withdraw an approval until it is used.
    let pending = shop.caller.refund(300).await;
    shop.approve(&pending).await;
    assert_eq!(totals(&shop.api, "").await, [1, 2, 0, 1]);
    shop.deny(&pending, "Withdrawn").await;
    assert_eq!(newest(&shop).await["reason"], r#"A reviewer denied this call: "Withdrawn""#);

    decided("pending", shop.caller.refund(400).await);
    shop.api
        .post(&format!("/v1/agents/{}/revoke-tokens", shop.bot.id), &json!({}))
        .await
        .expect(200);
    assert_eq!(newest(&shop).await["approval_status"], "canceled");
    assert_eq!(totals(&shop.api, "").await, [1, 4, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn a_reason_quotes_the_rule_that_decided_even_after_the_policy_has_changed() {
    let shop = shop(&[deny_if("call.arguments.cents == 13"), budget(100)]).await;
    decided("denied", shop.caller.refund(13).await);
    decided("throttled", shop.caller.refund(101).await);
    decided("denied", shop.caller.refund("\u{202e}").await);
    let before = calls(&shop.api, "/v1/activity").await;
    assert!(text(&before[0], "reason").starts_with("A rule could not be evaluated: "));
    assert_eq!(
        before[0]["arguments"],
        json!([{"path": "cents", "text": r#""\u202e""#, "amount": null, "is_cut": false}])
    );
    let reason = "The call exceeds the budget daily-refunds, whose limit is 1.00 EUR.";
    assert_eq!(before[1]["reason"], reason);
    let reason = "A rule denies this call because cents is 0.13 EUR.";
    assert_fields(&before[2], json!({"reason": reason, "rule_changed": false}));

    shop.api.patch(&shop.policy, &json!({"name": "renamed"})).await.expect(200);
    assert_eq!(calls(&shop.api, "/v1/activity").await, before);

    // These repeats are coalesced, although different rules deny them.
    let deny = |message| json!({"effect": "deny", "tools": ["refund"], "message": message});
    for message in ["Closed today", "Closed for good"] {
        shop.set_rules(&[deny(message), budget(7)]).await;
        decided("denied", shop.caller.refund(13).await);
        let repeats = newest(&shop).await;
        let expected = match repeats["count"].as_u64() {
            Some(1) => message,
            _ => "A policy denied this call. It has changed, and the deciding rule is not known.",
        };
        assert_eq!(repeats["reason"], expected);
    }

    shop.api.delete(&shop.policy).await.expect(200);
    for call in &before {
        let now = get(&shop, call).await;
        let expected =
            json!({"reason": call["reason"], "condition": call["condition"], "rule_changed": true});
        assert_fields(&now, expected);
        assert_eq!(now["names"][text(call, "policy_id")], "renamed");
    }
    shop.stop().await;
}

#[tokio::test]
async fn a_member_sees_only_their_own_calls_and_resources_and_no_policy() {
    let mut lists = budget(0);
    lists["resources"] = json!(["Files"]);
    lists["name"] = json!("listings");
    lists["tools"] = json!(["list"]);
    lists["cost"] = json!("7");
    lists["limit"] = json!(10);
    lists["per"] = json!("person");
    let secret =
        json!({"effect": "deny", "tools": ["read"], "condition": "call.arguments.f == 'hush'"});

    let shop = shop(&[budget(100)]).await;
    let api = &shop.api;
    mcp_host::resource(api).await;
    shop.set_rules(&[secret, lists, budget(100)]).await;
    decided("allowed", shop.caller.refund(60).await);

    let host = Host::register(api).await;
    let mut people = Vec::new();
    for name in ["Dana", "Sam"] {
        let person = Person::new(api, name, &["member"]).await;
        let token = text(
            &host.connect(&person.browser, &[("resource", mcp_host::RESOURCE)]).await,
            "access_token",
        );
        let caller = ToolCaller::new(api, &token);
        let caller = ToolCaller { target: mcp_host::RESOURCE, scope: "files.read", ..caller };
        decided("allowed", caller.call("list", &json!({})).await);
        decided("throttled", caller.call("list", &json!({})).await);
        decided("denied", caller.call("read", &json!({"f": "hush"})).await);
        people.push(person);
    }

    let dana = people[0].browser.caller("live");
    let own = dana.get("/v1/me/activity").await;
    let page = own.expect(200);
    assert_eq!(
        page["totals"],
        json!({"allowed": 1, "denied": 1, "throttled": 1, "pending": 0, "errors": 0})
    );
    assert_eq!(page["data"][1]["reason"], "The call exceeds the budget listings.");
    assert_eq!(page["names"][text(&page["data"][0], "resource_id")], "Files");
    for hidden in ["hush", "pol_", "Sam"] {
        assert!(!own.text.contains(hidden), "{hidden}: {}", own.text);
    }

    let dana_id = text(&page["data"][0], "person_id");
    assert_eq!(totals(api, &format!("person_id={dana_id}")).await, [1, 1, 1, 0]);
    for (call, status) in [(&page["data"][0], 200), (&newest(&shop).await, 404)] {
        let response = dana.get(&format!("/v1/me/activity/{}", text(call, "id"))).await;
        assert!(response.status == status && !response.text.contains("hush"), "{}", response.text);
    }
    dana.get("/v1/activity").await.expect(403);
    dana.get(&format!("/v1/me/activity?person_id={dana_id}")).await.expect(422);

    let resources = calls(&dana, "/v1/me/resources").await;
    assert!(resources.len() == 1 && resources[0]["identifier"] == mcp_host::RESOURCE);

    // Each filter leaves the counters that those calls are charged to, fullest first.
    let host_agent = text(&page["data"][0], "agent_id");
    for (filter, expected) in [
        (String::new(), vec![7, 7, 60]),
        (format!("agent_id={}", shop.bot.id), vec![60, 0]),
        (format!("agent_id={host_agent}"), vec![7, 7, 0]),
        (format!("person_id={dana_id}"), vec![7, 0]),
        (format!("resource={PAY}"), vec![60]),
        ("tool=list&limit=1".to_owned(), vec![7]),
    ] {
        let budgets = calls(api, &format!("/v1/budgets?{filter}")).await;
        let spent: Vec<_> = budgets.iter().map(|budget| budget["spent"].clone()).collect();
        assert_eq!(spent, expected, "{filter}");
    }

    let found = calls(api, "/v1/search?q=payments+refund").await;
    assert_fields(&found[0], json!({"kind": "tool", "name": "refund"}));
    assert!(calls(api, "/v1/search?q=payments&kind=tool").await.is_empty());
    shop.stop().await;
}
