//! Rules refer to resources, so no rename, move or misspelling detaches them.

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::shop::{Shop, assert_mentions, invalid};
use crate::{
    api::people::actions::with,
    testkit::{
        harness::{Caller, TestNode, TestResponse, assert_fields, text},
        tool_caller::{PAY, ToolCaller, approval_above, approve, budget, decided, payments},
    },
};

const PRODUCTION: &str = "https://pay.production.example";

fn resource(name: &str, identifier: &str) -> Value {
    json!({"name": name, "identifier": identifier, "scopes": [{"name": "refund"}, {"name": "read"}]})
}

fn deny_at(name: &str) -> Value {
    json!({"effect": "deny", "resources": [name], "tools": ["drop"]})
}

/// Returns a configuration with one resource, whose tool `drop` is denied.
fn files(name: &str, identifier: &str) -> Value {
    json!({"configuration": {
        "resources": [resource(name, identifier)],
        "policies": [{"name": "refunds", "rules": [deny_at(name)]}],
    }})
}

async fn apply(api: &Caller, files: &Value) -> TestResponse {
    api.post("/v1/configuration/apply", files).await
}

/// Applies an export, so that files may change what was set up by hand.
async fn adopt(api: &Caller) {
    let exported = api.get("/v1/configuration").await.expect(200);
    apply(api, &json!({"configuration": exported})).await.expect(200);
}

async fn holder_at(shop: &Shop, target: &'static str) -> ToolCaller {
    ToolCaller { target, ..shop.holder(&json!({"target_service": target})).await }
}

#[tokio::test]
async fn a_call_to_a_name_or_an_unregistered_url_is_an_error_with_the_nearest_resource() {
    let shop = Shop::with(&[approval_above(0), budget(100)]).await;
    for (target, hint) in [
        ("Payments", "use its identifier, https://pay.example"),
        ("payments", "use its identifier, https://pay.example"),
        ("https://pay.exampel", "Did you mean https://pay.example"),
        ("https://unrelated.test", "Register it"),
    ] {
        // A plain token for an unregistered target still works.
        let caller = holder_at(&shop, target).await;
        assert_eq!(shop.api.verdict(caller.token()).await, "valid");

        let call = caller.send(&caller.body("refund", &json!({"cents": 99_999_900}))).await;
        assert_mentions(&call.expect_problem(422, "unknown_resource"), "detail", hint);
    }
    assert_eq!(shop.api.count("call.allowed").await, 0);
    shop.stop().await;
}

#[tokio::test]
async fn a_renamed_or_moved_resource_keeps_its_rules_and_what_was_spent() {
    let shop = Shop::with(&[deny_at("payments"), budget(100)]).await;
    let path = payments(&shop.api).await;
    decided("allowed", shop.caller.refund(60).await);

    shop.api.patch(&path, &json!({"name": "Billing"})).await.expect(200);
    let policy = shop.api.get(&shop.policy).await.expect(200);
    assert_eq!(policy["rules"][0]["resources"], json!(["Billing"]));
    decided("denied", shop.caller.call("drop", &json!({})).await);

    shop.api.patch(&path, &json!({"identifier": PRODUCTION})).await.expect(200);
    let caller = holder_at(&shop, PRODUCTION).await;
    decided("denied", caller.call("drop", &json!({})).await);
    assert_eq!(decided("throttled", caller.refund(60).await)["remaining"], 40);
    shop.stop().await;
}

#[tokio::test]
async fn files_match_a_resource_by_id_then_name_then_identifier() {
    let shop = Shop::with(&[deny_at("Payments")]).await;
    let id = shop.api.get(&payments(&shop.api).await).await.expect(200)["id"].clone();
    adopt(&shop.api).await;
    let mut by_id = files("Store", "https://store.example");
    by_id["configuration"]["resources"][0]["id"] = id.clone();

    for (files, target) in [
        (files("Billing", PAY), PAY),
        (files("Payments", PAY), PAY),
        (files("Payments", PRODUCTION), PRODUCTION),
        (by_id, "https://store.example"),
    ] {
        let applied = apply(&shop.api, &files).await.expect(200);
        assert_fields(&applied["changes"][0], json!({"action": "update", "id": id}));
        assert_eq!(applied["changes"][1], Value::Null, "the policy is unchanged");
        decided("denied", holder_at(&shop, target).await.call("drop", &json!({})).await);
    }

    let replaced = shop.api.post("/v1/configuration/plan", &files("Payments", PAY)).await;
    assert!(
        replaced.expect(200)["coverage"].to_string().contains(r#"loses the resource \"Store\""#)
    );
    shop.stop().await;
}

#[tokio::test]
async fn a_name_resolves_within_the_files_if_they_list_resources() {
    let shop = Shop::with(&[deny_at("Payments")]).await;
    let mut files = files("Store", "https://store.example");
    files["configuration"]["policies"][0]["rules"] = json!([deny_at("Payments")]);
    invalid(&apply(&shop.api, &files).await, "configuration.policies[0].rules[0].resources[0]");

    files["configuration"].as_object_mut().expect("sections").remove("resources");
    apply(&shop.api, &files).await.expect(200);

    for (reference, fix) in [("Paymets", "did you mean"), (PAY, "use its name"), ("*", "omit")] {
        let response = shop.api.patch(&shop.policy, &json!({"rules": [deny_at(reference)]})).await;
        assert!(invalid(&response, "rules[0].resources[0]").contains(fix), "{}", response.text);
    }
    shop.stop().await;
}

#[tokio::test]
async fn a_name_belongs_to_one_resource_and_looks_like_nothing_else() {
    let node = TestNode::start().await;
    let id = payments(&node.api).await.replace("/v1/resources/", "");
    for name in ["PAYMENTS", "payments ", "Any", "*", PAY, "urn:pay", &id] {
        invalid(&node.api.post("/v1/resources", &resource(name, PRODUCTION)).await, "name");
    }

    let in_test = node.key("test", &["resources:write", "policies:write"]).await;
    in_test.post("/v1/resources", &resource("Payments", PAY)).await.expect(201);
    node.stop().await;
}

#[tokio::test]
async fn moving_a_resource_revokes_everything_for_both_identifiers_and_the_plan_counts_it() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let path = payments(&shop.api).await;
    let early = holder_at(&shop, "HTTPS://pay.production.example:443/").await;
    let elsewhere = holder_at(&shop, "https://other.example").await;
    let derived = text(&shop.bot.exchange(shop.caller.token(), &[]).await, "access_token");
    let approved = decided("pending", shop.caller.refund(1).await);
    shop.approve(&approved).await;
    let pending = decided("pending", shop.caller.refund(2).await);

    adopt(&shop.api).await;
    let moved = json!({"configuration": {"resources": [resource("Payments", PRODUCTION)]}});
    let plan = shop.api.post("/v1/configuration/plan", &moved).await.expect(200);
    let revokes = json!({"tokens": 3, "grants": 0, "approvals": 2, "is_complete": true});
    assert_eq!(plan["changes"][0]["revokes"], revokes);
    apply(&shop.api, &moved).await.expect(200);

    // Moving it back revives nothing.
    shop.api.patch(&path, &json!({"identifier": PAY})).await.expect(200);
    for token in [shop.caller.token(), early.token(), &derived] {
        assert_eq!(shop.api.verdict(token).await, "revoked");
    }
    assert_eq!(shop.api.verdict(elsewhere.token()).await, "valid");
    assert_eq!(shop.api.get("/v1/tokens").await.expect(200)["total"], 1);

    assert_eq!(approve(&shop.reviewer, &pending).await.status, 409);
    let caller = holder_at(&shop, PAY).await;
    decided("denied", caller.send(&caller.resuming(&approved, 1)).await.expect(200));
    shop.stop().await;
}

#[tokio::test]
async fn changing_what_rules_refer_to_needs_the_permission_to_change_rules() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let tool = json!({"name": "refund", "scope": "refund"});
    let path = shop.register(&json!([tool])).await;
    let owner = shop.node.key("live", &["resources:write"]).await;

    let hidden = json!({"tools": [with(&tool, &json!({"hidden": true}))]});
    for change in [json!({"token_ttl": 60}), hidden] {
        owner.patch(&path, &change).await.expect(200);
    }
    for change in [
        json!({"name": "Billing"}),
        json!({"identifier": PRODUCTION}),
        json!({"tools": [tool]}),
        json!({"tools": null}),
    ] {
        let response = owner.patch(&path, &change).await;
        assert_mentions(&response.expect(403), "detail", "policies:write");
    }
    owner.post("/v1/resources", &resource("Store", PRODUCTION)).await.expect(403);
    owner.delete(&path).await.expect(403);
    shop.stop().await;
}

#[tokio::test]
async fn a_rule_by_exception_covers_new_and_reclassified_tools() {
    let rule = json!({"effect": "require_approval", "tools": ["*"], "except_scopes": ["read"]});
    let shop = Shop::with(&[rule]).await;
    let caller = shop.holder(&json!({"scope": ["refund", "read"]})).await;
    let reader = ToolCaller { scope: "read", ..caller };

    // Claiming the scope exempts nothing. Only the resource's list can.
    decided("pending", reader.call("lookup", &json!({})).await);
    shop.register(&json!([{"name": "lookup", "scope": "read"}])).await;
    decided("allowed", reader.call("lookup", &json!({})).await);
    shop.register(&json!([{"name": "lookup", "scope": "refund"}])).await;
    decided("pending", reader.call("lookup", &json!({})).await);
    shop.stop().await;
}

#[tokio::test]
async fn a_token_for_any_target_overlaps_a_rules_resources_but_is_not_covered_by_them() {
    let shop = Shop::with(&[json!({"effect": "deny", "resources": ["Payments"]})]).await;
    for (target, status) in
        [(PAY, 403), ("HTTPS://PAY.example/", 403), ("any", 403), ("other", 201)]
    {
        shop.issue(&json!({"target_service": target})).await.expect(status);
    }

    shop.api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);
    shop.set_rules(&[json!({"effect": "allow", "resources": ["Payments"]})]).await;
    for (target, status) in [(PAY, 201), ("any", 403), ("other", 403)] {
        shop.issue(&json!({"target_service": target})).await.expect(status);
    }
    shop.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_checked_writes_at_one_node_all_succeed() {
    let node = TestNode::start().await;
    let bodies: Vec<_> =
        (0..30).map(|n| resource(&format!("r{n}"), &format!("https://r{n}.example"))).collect();
    for created in join_all(bodies.iter().map(|body| node.api.post("/v1/resources", body))).await {
        created.expect(201);
    }
    node.stop().await;
}
