//! Revoking a host's access must also block every means of renewing it.

use serde_json::json;

use super::{
    consent::assert_error_page,
    grants::{Fixture, Tokens, assert_error, post},
};
use crate::testkit::{
    harness::{Caller, assert_fields, text},
    mcp_host::Host,
};

#[tokio::test(flavor = "multi_thread")]
async fn revoking_an_agents_tokens_revokes_its_refresh_tokens_and_codes() {
    let scene = Fixture::start().await;
    let (api, host) = (&scene.node.api, &scene.host);
    for has_live_token in [true, false] {
        let (tokens, code) = (scene.connect().await, host.code(&scene.person.browser, &[]).await);
        if !has_live_token {
            let form = [("client_id", host.client_id.as_str()), ("token", &tokens.access)];
            assert_eq!(post(&api.with_key(None), host, "revoke", &form).await.status, 200);
            assert_eq!(api.verdict(&tokens.access).await, "revoked");
            api.get(&format!("/v1/grants/{}", text(&tokens.claims, "grant_id"))).await.expect(200);
        }
        let path = format!("/v1/agents/{}/revoke-tokens", text(&tokens.claims, "client_id"));
        api.post(&path, &json!({})).await.expect(200);
        scene.assert_ended(host, &tokens).await;
        assert_error(&host.redeem(&code, &[]).await, 400, "invalid_grant");
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_cannot_refresh_an_access_token_that_an_administrator_revoked() {
    let scene = Fixture::start().await;
    let tokens = scene.connect().await;
    let revoked = scene.node.api.post("/v1/tokens/revoke", &json!({"token": tokens.access})).await;
    assert_error(&scene.host.refresh(&tokens.refresh).await, 400, "invalid_grant");
    assert_eq!(revoked.expect(200)["grant_id"], tokens.claims["grant_id"]);
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_revokes_a_refresh_token_or_a_code_with_its_grant() {
    let scene = Fixture::start().await;
    let (api, host) = (&scene.node.api, &scene.host);
    let revoke = async |caller: &Caller, token: &str| {
        caller.post("/v1/tokens/revoke", &json!({"token": token})).await
    };
    let (tokens, code) = (scene.connect().await, host.code(&scene.person.browser, &[]).await);
    let of_test = scene.node.key("test", &["tokens:revoke"]).await;
    revoke(&of_test, &tokens.refresh).await.expect_problem(404, "not_found");
    for pasted in [format!(" \"{}\"\n", tokens.refresh), tokens.refresh.clone()] {
        let expected = json!({"revoked": true, "grant_id": tokens.claims["grant_id"]});
        assert_fields(&revoke(api, &pasted).await.expect(200), expected);
        scene.assert_ended(host, &tokens).await;
    }
    revoke(api, &code).await.expect(200);
    assert_error(&host.redeem(&code, &[]).await, 400, "invalid_grant");
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_host_cannot_return_as_a_registered_client() {
    let scene = Fixture::start().await;
    let (api, browser) = (&scene.node.api, &scene.person.browser);
    let chatgpt = "https://chatgpt.com/connector_platform_oauth_redirect";
    for (document, pinned, redirect) in [
        ("https://a.example/c", json!([chatgpt]), "https://ChatGPT.com:443/connector/oauth/a1"),
        ("https://b.example/c", json!(["http://localhost/cb"]), "http://localhost:7/cb/?a=b"),
        ("https://claude.ai/oauth/c", json!([]), "https://claude.ai/api/mcp/auth_callback"),
    ] {
        let agent = json!({"name": "host", "owner": "hosts", "client_metadata_url": document, "redirect_uris": pinned});
        let id = text(&api.post("/v1/agents", &agent).await.expect(201), "id");
        let client =
            scene.host.registration(&json!({"redirect_uris": [redirect]})).await.expect(201);
        let alias = Host {
            client_id: text(&client, "client_id"),
            redirect_uri: redirect.into(),
            ..scene.host.clone()
        };
        let (earlier, path) =
            (Tokens::of(&alias.connect(browser, &[]).await), format!("/v1/agents/{id}"));

        api.patch(&path, &json!({"status": "paused"})).await.expect(200);
        assert_error_page(&browser.get(&alias.authorize_url(&[])).await, 403, "is paused");
        assert_error(&alias.refresh(&earlier.refresh).await, 400, "unauthorized_client");
        api.delete(&path).await.expect(200);
        assert_error_page(&browser.get(&alias.authorize_url(&[])).await, 403, "is revoked");
        assert_error(&alias.refresh(&earlier.refresh).await, 400, "invalid_grant");
        scene.host.ask(browser, &[]).await;

        api.post("/v1/agents", &agent).await.expect(201);
        alias.ask(browser, &[]).await;
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_the_settings_no_longer_allow_cannot_refresh() {
    let scene = Fixture::start().await;
    let tokens = scene.connect().await;
    for (clients, status) in [
        (json!({"redirects": []}), 400),
        (json!({"redirects": null}), 200),
        (json!({"dynamic_registration": false}), 400),
    ] {
        scene.node.api.patch("/v1/settings", &json!({"clients": clients})).await.expect(200);
        scene.host.refresh(&tokens.refresh).await.expect(status);
    }
    scene.node.stop().await;
}
