//! A response never claims that something was done, checked or counted when it was not.

use authrai_api::route_table;
use authrai_core::limits::TOKEN_TARGETS_CHECKED_MAX;
use reqwest::Method;
use serde_json::json;

use crate::{
    cli::remote::User,
    testkit::{
        harness::{Caller, TestNode, TestResponse, text},
        tool_caller::payments,
    },
};

/// Sends a form to an OAuth endpoint of the caller's tenant.
async fn oauth(
    api: &Caller,
    sender: &Caller,
    endpoint: &str,
    form: &[(&str, &str)],
) -> TestResponse {
    let issuer = text(&api.get("/v1/session").await.expect(200), "issuer");
    let path = format!("{}/oauth/{endpoint}", issuer.find("/o/").map_or("", |at| &issuer[at..]));
    let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    TestResponse::to(sender.request(Method::POST, &path).body(body)).await.expect("a response")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_works_however_the_token_is_identified() {
    let node = TestNode::start().await;
    let api = &node.api;
    let user = User::log_in(&api.url, api.key.as_deref().expect("a key")).await;
    let agent = api.agent("a").await;
    for way in ["api", "oauth", "command"] {
        for form in 0..4 {
            let (token, id) = api.token(&agent, &["a"]).await;
            let names = [
                id,
                token.replace("rai_live_", ""),
                format!("{token}\n"),
                format!("Bearer {token}"),
            ];
            let name = &names[form];
            match way {
                "api" => {
                    drop(api.post("/v1/tokens/revoke", &json!({"token": name})).await.expect(200));
                }
                "oauth" => {
                    assert_eq!(oauth(api, api, "revoke", &[("token", name)]).await.status, 200);
                }
                _ => drop(user.get(&["token", "revoke", name]).await),
            }
            assert_eq!(api.verdict(&token).await, "revoked", "{way}: {name}");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_token_or_key_is_never_reported_missing_or_invalid_for_being_named_wrongly() {
    let node = TestNode::start().await;
    let key = node.api.key.as_deref().expect("a key");
    let user = User::log_in(&node.api.url, key).await;
    let (token, id) = node.api.token(&node.api.agent("a").await, &["a"]).await;
    assert_eq!(user.run(&["token", "verify", &id]).await.status.code(), Some(64));
    assert_eq!(user.get(&["token", "get", &token, "-q"]).await, id);
    let response = node.api.delete(&format!("/v1/api-keys/{key}")).await;
    let detail = text(&response.expect_problem(404, "not_found"), "detail");
    assert!(detail.contains("not an id of the form key_") && !detail.contains(key), "{detail}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_keeps_its_reason_and_tells_an_oauth_client_what_it_can_do() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = api.post("/v1/agents", &json!({"name": "a", "owner": "o"})).await.expect(201);
    let policy = json!({"name": "p", "rules": [{"effect": "require_approval"}]});
    api.post("/v1/policies", &policy).await.expect(201);
    let (id, secret, nobody) = (text(&agent, "id"), text(&agent, "secret_key"), api.with_key(None));
    let form = [
        ("grant_type", "client_credentials"),
        ("scope", "a"),
        ("client_id", &id),
        ("client_secret", &secret),
    ];
    let pending = oauth(api, &nobody, "token", &form).await.expect(400);
    let path = format!("/v1/approvals/{}", text(&pending, "approval_id"));
    for reason in ["too wide", "a later one"] {
        let denied = api.post(&format!("{path}/deny"), &json!({"reason": reason})).await;
        assert_eq!(denied.expect(200)["reason"], "too wide");
    }
    assert_eq!(api.get(&path).await.expect(200)["reason"], "too wide");
    assert_eq!(api.newest("approval.denied").await["data"]["reason"], "too wide");
    let rejected = oauth(api, &nobody, "token", &form).await.expect(400);
    assert_eq!(rejected["error"], "access_denied");
    assert!(!text(&rejected, "error_description").contains("approval_id"), "{rejected}");
    node.stop().await;
}

#[tokio::test]
async fn no_route_that_writes_drops_a_field() {
    let node = TestNode::start().await;
    let routes = route_table().into_iter().filter(|route| route.method != "GET" && !route.has_body);
    let routes: Vec<_> = routes.collect();
    assert!(routes.len() > 20, "{}", routes.len());
    for route in routes {
        let caller = if route.access.operator { &node.operator } else { &node.api };
        let (method, path) =
            (route.method.parse().expect("a method"), route.path.replace(['{', '}'], ""));
        let response = caller.send(method, &path, Some(&json!({"reason": "x"}))).await;
        let problem = response.expect_problem(422, "validation_failed");
        assert_eq!(problem["errors"][0]["field"], "reason", "{path}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_reports_ok_only_for_what_it_checked() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let shown = user.get(&["cluster", "doctor"]).await;
    assert!(shown.contains("skip   members"), "{shown}");
    let mut with_wrong_key = user.command(&["cluster", "doctor"]);
    with_wrong_key.env("AUTHRAI_OPERATOR_KEY", "rai_op_wrong");
    let output = crate::testkit::process::output_of(with_wrong_key).await;
    assert!(String::from_utf8_lossy(&output.stdout).contains("FAULT  members"), "{output:?}");
    assert_eq!(output.status.code(), Some(1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inactive_descendants_and_revoked_agents_are_not_counted() {
    let node = TestNode::start().await;
    let api = &node.api;
    let bytes = async || api.get("/v1/billing").await.expect(200)["usage"]["state_bytes"].clone();
    let before = bytes().await;
    api.delete(&format!("/v1/agents/{}", api.agent("brief").await)).await.expect(200);
    assert_eq!(bytes().await, before);

    let agent = api.post("/v1/agents", &json!({"name": "a", "owner": "o"})).await.expect(201);
    let (id, secret) = (text(&agent, "id"), text(&agent, "secret_key"));
    let ((_, kept), (root, _)) = (api.token(&id, &["a"]).await, api.token(&id, &["a"]).await);
    let form = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("subject_token", &root),
        ("client_id", &id),
        ("client_secret", &secret),
    ];
    oauth(api, &api.with_key(None), "token", &form).await.expect(200);
    api.post("/v1/tokens/revoke", &json!({"token": root})).await.expect(200);
    let page = api.get("/v1/tokens?limit=1").await.expect(200);
    let found = (&page["data"][0]["token_id"], &page["total"], &page["has_more"]);
    assert_eq!(found, (&json!(kept), &json!(1), &json!(false)));
    assert_eq!(api.delete(&format!("/v1/agents/{id}")).await.expect(200)["tokens_invalidated"], 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_count_that_may_be_wrong_is_null_and_a_quiet_list_is_complete() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = api.agent("a").await;
    let issued = TOKEN_TARGETS_CHECKED_MAX + 1;
    for _ in 0..issued {
        api.token(&agent, &["a"]).await;
    }

    let user = User::log_in(&api.url, api.key.as_deref().expect("a key")).await;
    let listed = user.run(&["token", "list", "-q"]).await;
    assert_eq!(String::from_utf8_lossy(&listed.stdout).lines().count(), issued);

    // Any of the tokens might have been for this resource's URL.
    payments(api).await;
    let revoked = api.delete(&format!("/v1/agents/{agent}")).await.expect(200);
    assert_eq!(revoked.get("tokens_invalidated"), Some(&json!(null)));
    let event = api.newest("agent.revoked").await;
    assert_eq!(event["data"]["tokens_invalidated_max"], issued);
    assert_eq!(api.get("/v1/stats").await.expect(200)["totals"]["revoked"], issued);
    node.stop().await;
}
