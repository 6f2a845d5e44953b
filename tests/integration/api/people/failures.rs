//! Failed sign-ins and SCIM requests name their cause, and the provider's check lists them.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::scim::Scim;
use crate::testkit::{
    browser::Browser,
    cluster::{Script, caller},
    harness::{Caller, TestNode, assert_fields, text},
    identity_provider::{CLIENT_SECRET, Provider},
};

async fn check(api: &Caller, provider: &str) -> Value {
    api.send(Method::POST, &format!("/v1/identity-providers/{provider}/check"), None)
        .await
        .expect(200)
}

#[tokio::test]
async fn a_wrong_client_secret_is_named_in_every_dialect() {
    let node = TestNode::start().await;
    for (status, error, description, checks_code_first) in [
        (StatusCode::UNAUTHORIZED, "access_denied", "Unauthorized", false),
        (StatusCode::BAD_REQUEST, "invalid_request", "client_secret is invalid", false),
        (StatusCode::OK, "bad_client_secret", "", false),
        (StatusCode::UNAUTHORIZED, "invalid_client", "AADSTS7000215", true),
    ] {
        let provider =
            Provider::new(&node.api, json!({"default_role": "member", "client_secret": "wrong"}))
                .await;
        provider.script().client_error =
            (status, json!({"error": error, "error_description": description}));
        provider.script().checks_code_first = checks_code_first;
        assert_eq!(check(&node.api, &provider.id).await["ok"], checks_code_first, "{error}");
        let page = provider.sign_in(&Browser::new(&node.api.url), &json!({})).await;
        let found = check(&node.api, &provider.id).await;
        for shown in
            [page.text, found["problems"].to_string(), found["recent_failures"].to_string()]
        {
            assert!(shown.contains("client ID or secret is wrong"), "{error}: {shown}");
        }
        node.api
            .patch(&provider.path(), &json!({"client_secret": CLIENT_SECRET}))
            .await
            .expect(200);
        assert_eq!(check(&node.api, &provider.id).await["ok"], true, "{error}");
    }
}

#[tokio::test]
async fn a_key_listed_only_under_appid_signs_people_in() {
    let node = TestNode::start().await;
    let provider = Provider::new(&node.api, json!({"default_role": "member"})).await;
    provider.script().has_application_key = true;
    assert_eq!(provider.sign_in(&Browser::new(&node.api.url), &json!({})).await.status, 303);
}

#[tokio::test]
async fn the_check_lists_why_sign_ins_failed_without_personal_data() {
    let node = TestNode::start().await;
    let provider =
        Provider::new(&node.api, json!({"required_claims": {"email": "*"}, "role_mappings": [{"group": "a", "role": "member"}]}))
            .await;
    provider.script().user_info = json!({"sub": "sam"});
    let browser = Browser::new(&node.api.url);
    for claims in [
        json!({}),
        json!({"groups": ["b"]}),
        json!({"aud": "other"}),
        json!({"email_verified": false}),
    ] {
        provider.sign_in(&browser, &claims).await;
    }
    let (callback, request) =
        (format!("/sign-in/callback/{}", provider.id), provider.start(&browser, "/").await);
    let error = "error=access_denied&error_description=AADSTS50105:+sam@example.com";
    browser.get(&format!("{callback}?state={}&{error}", request["state"])).await;
    browser.get(&callback).await;
    let listed = check(&node.api, &provider.id).await["recent_failures"].to_string();
    for cause in [
        "no usable groups claim",
        "is in role_mappings",
        "aud is",
        "AADSTS50105",
        "no state",
        "unverified",
    ] {
        assert!(listed.contains(cause), "{cause}: {listed}");
    }
    assert!(!listed.contains("sam@"), "{listed}");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn the_check_lists_the_scim_failures_of_every_voter() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 3");
    let nodes = [0, 1, 2].map(|n| caller(&info, n, "api_key"));
    let new = json!({"name": "n", "issuer": "https://login.example"});
    let id = text(&nodes[0].post("/v1/identity-providers", &new).await.expect(201), "id");
    Scim::of(&nodes[0], &id).await;
    for node in &nodes {
        node.get(&format!("/scim/v2/{id}/Users")).await.expect(401);
    }
    let failure = &check(&nodes[1], &id).await["recent_failures"][0];
    assert_fields(failure, json!({"kind": "scim", "count": 3}));
    assert!(text(failure, "cause").contains("API keys"), "{failure}");
}
