//! Which tokens verification accepts when a request leaves out a condition.

use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    api::people::actions::Bot,
    testkit::{
        browser::Person,
        clock::{Clock, SECOND},
        harness::{Caller, TestNode, TestResponse, text},
        identity_provider::changed,
        mcp_host::{Host, RESOURCE, resource},
    },
};

/// Issues a token with every scope to a new agent.
async fn token_for(admin: &Caller, target: &str) -> String {
    let agent = admin.agent("payroll").await;
    let body = json!({"agent_id": agent, "scope": ["*"], "target_service": target});
    text(&admin.post("/v1/tokens", &body).await.expect(201), "token")
}

/// Sends the same conditions to single and batch verification, and to forward auth.
async fn verify_everywhere(at: &Caller, token: &str, conditions: &Value) -> [TestResponse; 4] {
    let anyone = at.with_key(None);
    let request = changed(json!({"token": token}), conditions);

    let mut query = "scope=payroll.write".to_owned();
    for (field, name) in
        [("environment", "env"), ("organization_id", "org"), ("target_service", "target")]
    {
        if let Some(value) = conditions[field].as_str() {
            query += &format!("&{name}={value}");
        }
    }

    let shared = changed(json!({"tokens": [token]}), conditions);
    [
        anyone.post("/v1/tokens/verify", &request).await,
        anyone.post("/v1/tokens/verify/batch", &json!({"tokens": [request]})).await,
        anyone.post("/v1/tokens/verify/batch", &shared).await,
        at.with_key(Some(token)).get(&format!("/v1/forward-auth?{query}")).await,
    ]
}

/// Returns the verdict, after asserting that every endpoint agrees on it.
async fn verdict(at: &Caller, token: &str, conditions: &Value) -> Value {
    let [single, item, shared, proxy] = verify_everywhere(at, token, conditions).await;
    let verdict = single.expect(200);
    assert_eq!(item.expect(200)["results"][0], verdict);
    assert_eq!(shared.expect(200)["results"][0], verdict);

    match verdict["reason"].as_str() {
        None => assert_eq!(proxy.status, 200, "{}", proxy.text),
        Some(reason) => {
            let detail = text(&proxy.expect_problem(401, "invalid_token"), "detail");
            assert!(detail.contains(reason), "{detail}");
            assert_eq!(detail.contains("et "), verdict["detail"].is_string(), "{detail}");
        }
    }
    verdict
}

#[tokio::test]
async fn a_token_that_was_not_meant_for_the_caller_is_rejected_with_the_field_to_send() {
    let node = TestNode::start().await;
    let api = &node.api;
    resource(api).await;
    let (other_id, other) = node.tenant("other", "live").await;
    let test_key = node.key("test", &["*"]).await;

    for target in ["any", "unregistered"] {
        assert_eq!(verdict(api, &token_for(api, target).await, &json!({})).await["valid"], true);
    }

    let agent = api.agent("reader").await;
    let request = json!({"agent_id": agent, "scope": ["files.read"], "target_service": RESOURCE});
    let registered = text(&api.post("/v1/tokens", &request).await.expect(201), "token");
    let rejected = verdict(api, &registered, &json!({})).await;
    assert_eq!(rejected["reason"], "wrong_target");
    assert!(text(&rejected, "detail").contains("target_service"), "{rejected}");
    assert_eq!(api.verdict(&registered).await, "valid");

    for (issuer, reason, field, value) in [
        (&test_key, "wrong_environment", "environment", "test"),
        (&other, "wrong_organization", "organization_id", other_id.as_str()),
    ] {
        let token = token_for(issuer, "any").await;
        let rejected = verdict(api, &token, &json!({})).await;
        assert_eq!(rejected["reason"], reason);
        assert!(text(&rejected, "detail").contains(field), "{rejected}");

        let named = json!({field: value});
        assert_eq!(verdict(api, &token, &named).await["valid"], true);
        let own = verdict(api, &token_for(api, "any").await, &named).await;
        assert_eq!(own, json!({"valid": false, "reason": reason}));
    }
    node.stop().await;
}

#[tokio::test]
async fn only_an_operator_changes_the_default_organization_and_it_never_passes_on_by_itself() {
    let node = TestNode::start().await;
    let (api, none) = (&node.api, json!({}));
    let first = api.get("/v1/session").await.expect(200)["organization_id"].clone();
    let (second_id, second) = node.tenant("second", "live").await;
    let tokens = [token_for(api, "any").await, token_for(&second, "any").await];
    let settings = node.operator.get("/v1/cluster/settings").await.expect(200);
    assert_eq!(settings["default_organization"], first);

    for (default, expected) in [("any", [true, true]), (&second_id, [false, true])] {
        node.update_settings(json!({"default_organization": default})).await;
        for (token, is_valid) in tokens.iter().zip(expected) {
            assert_eq!(verdict(api, token, &none).await["valid"], is_valid, "{default}");
        }
    }
    assert_eq!(node.operator.count("cluster.default_organization_changed").await, 2);

    node.operator.delete(&format!("/v1/organizations/{second_id}")).await.expect(200);
    let node = node.restart().await;
    for response in verify_everywhere(&node.api, &tokens[0], &none).await {
        response.expect_problem(422, "validation_failed");
        assert!(response.text.contains("default organization was deleted"), "{}", response.text);
    }
    let named = json!({"organization_id": first});
    assert_eq!(verdict(&node.api, &tokens[0], &named).await["valid"], true);

    let deleted = json!({"default_organization": second_id});
    node.operator.patch("/v1/cluster/settings", &deleted).await.expect(422);
    node.stop().await;
}

/// Returns the verdict on a token that is or was valid for [`RESOURCE`], with its epoch.
async fn with_epoch(api: &Caller, token: &str) -> Value {
    let body = json!({"token": token, "target_service": RESOURCE, "include_epoch": true});
    api.with_key(None).post("/v1/tokens/verify", &body).await.expect(200)
}

#[tokio::test]
async fn an_expired_token_shows_later_revocations_of_its_agent_person_and_grant() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let api = &node.api;
    let files = format!("/v1/resources/{}", text(&resource(api).await, "id"));
    api.patch(&files, &json!({"token_ttl": 600})).await.expect(200);
    let host = Host::register(api).await;

    let mut cases = Vec::new();
    for (method, action) in [(Method::POST, "/revoke-tokens"), (Method::DELETE, "")] {
        let bot = Bot::new(api, "bot").await;
        let body = json!({"agent_id": bot.id, "scope": ["files.read"], "ttl": 600});
        let token = text(&api.post("/v1/tokens", &body).await.expect(201), "token");
        cases.push((token, method, format!("/v1/agents/{}{action}", bot.id)));
    }
    for action in ["revoke-tokens", "lost-device", "offboard", "grant"] {
        let person = Person::new(api, action, &["member"]).await;
        let token =
            text(&host.connect(&person.browser, &[("resource", RESOURCE)]).await, "access_token");
        let grants = api.get(&format!("/v1/grants?person_id={}", person.id)).await.expect(200);
        cases.push(match action {
            "grant" => {
                (token, Method::DELETE, format!("/v1/grants/{}", text(&grants["data"][0], "id")))
            }
            _ => (token, Method::POST, format!("{}/{action}", person.path())),
        });
    }

    clock.advance(601 * SECOND);
    for (token, method, path) in cases {
        let before = with_epoch(api, &token).await;
        assert!(before["reason"] == "expired" && before["epoch"].is_u64(), "{path}: {before}");

        api.send(method, &path, None).await.expect(200);
        let after = with_epoch(api, &token).await;
        let has_risen = after["epoch"].as_u64() > before["epoch"].as_u64();
        assert!(has_risen || text(&after, "reason").contains("revoked"), "{path}: {after}");
    }
    node.stop().await;
}
