//! Clients that rely on the defaults of RFC 7591 and OAuth 2.1.

use serde_json::{Value, json};

use super::{
    consent::assert_error_page,
    grants::{Fixture, Tokens, assert_error, post},
};
use crate::testkit::{
    harness::{TestResponse, assert_fields, client, text},
    mcp_host::{Host, REDIRECT, returned},
};

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_expects_a_secret_gets_one_and_still_needs_pkce() {
    let scene = Fixture::start().await;
    let mut metadata = json!({"redirect_uris": [REDIRECT]});
    let registered = scene.host.registration(&metadata).await.expect(201);
    let expected =
        json!({"token_endpoint_auth_method": "client_secret_basic", "client_secret_expires_at": 0});
    assert_fields(&registered, expected);
    let host = Host { client_id: text(&registered, "client_id"), ..scene.host.clone() };
    let secret = text(&registered, "client_secret");
    let (code, in_form) =
        (host.code(&scene.person.browser, &[]).await, ("client_secret", &*secret));
    assert_error(
        &host.redeem(&code, &[in_form, ("code_verifier", "")]).await,
        400,
        "invalid_request",
    );
    let tokens = Tokens::of(&host.redeem(&code, &[in_form]).await.expect(200));
    assert_eq!(scene.node.api.newest("token.issued").await["data"]["client_auth"], "none");
    for (password, status) in [(&*secret, 200), ("guess", 401)] {
        let request = client().post(format!("{}/oauth/token", host.url));
        let form = format!("grant_type=refresh_token&refresh_token={}", tokens.refresh);
        let request = request.basic_auth(&host.client_id, Some(password)).body(form);
        TestResponse::to(request).await.expect("a response").expect(status);
    }
    let form = [("client_id", &*host.client_id), in_form, ("token", &tokens.refresh)];
    assert_eq!(post(&scene.node.api.with_key(None), &host, "revoke", &form).await.status, 200);
    scene.assert_ended(&host, &tokens).await;

    for (method, has_secret) in
        [(Value::Null, true), (json!("client_secret_post"), true), (json!("none"), false)]
    {
        metadata["token_endpoint_auth_method"] = method;
        let registered = host.registration(&metadata).await.expect(201);
        assert_eq!(registered["client_secret"].is_string(), has_secret, "{metadata}");
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_can_omit_every_parameter_that_oauth_2_1_makes_optional() {
    let scene = Fixture::start().await;
    let (browser, callback) = (&scene.person.browser, "https://claude.ai/api/mcp/auth_callback");
    let register = async |uris: &[&str]| {
        let client = scene.host.registration(&json!({"redirect_uris": uris})).await.expect(201);
        Host {
            client_id: text(&client, "client_id"),
            redirect_uri: String::new(),
            ..scene.host.clone()
        }
    };
    let host = register(&[callback]).await;
    let allowed = host.ask(browser, &[("state", "")]).await.press(browser, "allow").await;
    assert!(allowed.header("location").is_some_and(|it| it.starts_with(callback)));
    let tokens = Tokens::of(&host.redeem(&returned(&allowed)["code"], &[]).await.expect(200));
    Host { client_id: String::new(), ..host }.refresh(&tokens.refresh).await.expect(200);

    let code = scene.host.code(browser, &[]).await;
    scene.host.redeem(&code, &[("redirect_uri", "")]).await.expect(200);
    let ambiguous = register(&[callback, REDIRECT]).await.authorize_url(&[]);
    assert_error_page(&browser.get(&ambiguous).await, 400, "redirect_uri is missing");
    scene.node.stop().await;
}
