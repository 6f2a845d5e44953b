//! A replay gives no verdict about a changed rule that it could not evaluate.

use authrai_core::id::ResourceId;
use serde_json::{Value, json};

use super::shop::{Shop, deny_if};
use crate::{
    api::people::actions::with,
    testkit::tool_caller::{PAY, approval_above, budget, decided},
};

/// Returns a shop that audits `cents`, has an unchanged budget, and has decided two refunds.
async fn shop() -> (Shop, String) {
    let shop = Shop::with(&[approval_above(100), budget(1_000)]).await;
    let tools = json!([{"name": "refund", "scope": "refund", "audit_arguments": ["cents"]}]);
    let resource = shop.register(&tools).await;

    decided("allowed", shop.caller.call("refund", &json!({"cents": 5, "note": "a"})).await);
    decided("pending", shop.caller.call("refund", &json!({"cents": 500, "note": "a"})).await);
    (shop, resource)
}

/// Replays a new policy with `rule`, and returns the verdict and the reasons for skipping its rules.
async fn verdict(shop: &Shop, rule: &Value, more: &Value) -> Value {
    let create = json!({"action": "create", "policy": {"name": "new", "rules": [rule]}});
    let body = with(&json!({"changes": [create]}), more);
    let replay = shop.api.post("/v1/policies/replay", &body).await.expect(200);

    let skipped = replay["skipped_rules"].as_array().expect("rules");
    assert!(skipped.iter().all(|rule| rule["policy_name"] == "new"), "{replay}");
    let reasons = skipped.iter().map(|rule| rule["reason"].clone());
    [replay["verdict"].clone()].into_iter().chain(reasons).collect()
}

#[tokio::test]
async fn a_replay_names_each_changed_rule_that_it_could_not_evaluate() {
    let (shop, _) = shop().await;
    let by_dba = json!({"effect": "require_approval", "approvers": {"groups": ["dba"]}});
    let unknown = json!({"resources": [ResourceId::from_ulid(1).to_string()]});

    for (rule, expected) in [
        (deny_if("call.arguments.cents > 900"), json!(["unchanged"])),
        (deny_if("call.arguments.cents > 1"), json!(["changed"])),
        (budget(1), json!(["incomplete", "throttle"])),
        (deny_if("call.arguments.note == 'a'"), json!(["incomplete", "unrecorded_argument"])),
        (with(&approval_above(100), &by_dba), json!(["incomplete", "approvers"])),
        (
            with(&deny_if("call.arguments.cents > 100 && call.arguments.note == 'a'"), &by_dba),
            json!(["incomplete", "unrecorded_argument"]),
        ),
        (with(&deny_if("true"), &unknown), json!(["incomplete", "resource"])),
    ] {
        assert_eq!(verdict(&shop, &rule, &json!({})).await, expected, "{rule}");
    }
    shop.stop().await;
}

#[tokio::test]
async fn a_replay_gives_no_verdict_for_a_changing_resource_and_follows_a_moved_one() {
    let (shop, path) = shop().await;
    let rule = with(&deny_if("call.arguments.cents > 1"), &json!({"resources": ["Payments"]}));
    let no_verdict = json!(["incomplete", "resource"]);

    let changing = json!({"changed_resources": [path.rsplit('/').next()]});
    assert_eq!(verdict(&shop, &rule, &changing).await, no_verdict);

    shop.api.patch(&path, &json!({"identifier": "https://pay.example/v2"})).await.expect(200);
    let successor = json!({"identifier": PAY, "name": "Successor", "scopes": [{"name": "refund"}]});
    shop.api.post("/v1/resources", &successor).await.expect(201);
    assert_eq!(verdict(&shop, &rule, &json!({})).await, json!(["changed"]));

    let rule = with(&deny_if("true"), &json!({"resources": ["Successor"]}));
    assert_eq!(verdict(&shop, &rule, &json!({})).await, json!(["unchanged"]));
    shop.stop().await;
}
