//! A grant's client: how it authenticates, and what it may revoke.

use axum::{Json, Router};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signer, SigningKey};
use serde_json::{Value, json};

use super::grants::{Fixture, Tokens, assert_error, assert_no_write, post};
use crate::testkit::{
    harness::{TestResponse, client, text},
    mcp_host::{Host, REDIRECT},
};

const ASSERTION_TYPE: (&str, &str) =
    ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");

fn jwks(seed: u8) -> Value {
    let public = SigningKey::from_bytes(&[seed; 32]).verifying_key();
    json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": URL_SAFE_NO_PAD.encode(public.as_bytes())}]})
}

/// Returns a fresh assertion by `subject` for `issuer`, signed with the key derived from `seed`.
fn assertion(issuer: &str, subject: &str, seed: u8) -> String {
    let (exp, jti) = (authrai_sys::clock::now_ms() / 1000 + 60, authrai_sys::mint::ulid());
    let claims =
        json!({"iss": subject, "sub": subject, "aud": issuer, "exp": exp, "jti": jti.to_string()});
    let signed = [json!({"alg": "EdDSA"}), claims]
        .map(|it| URL_SAFE_NO_PAD.encode(it.to_string()))
        .join(".");
    let signature = SigningKey::from_bytes(&[seed; 32]).sign(signed.as_bytes());
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.to_bytes()))
}

async fn refresh(host: &Host, tokens: &Tokens, proof: &[(&str, &str)]) -> TestResponse {
    let grant = [("grant_type", "refresh_token"), ("refresh_token", tokens.refresh.as_str())];
    host.token(&[&grant, proof].concat()).await
}

/// Creates an agent with the extra fields in `body`. Returns it as a client, along with its record.
async fn own_agent(scene: &Fixture, mut body: Value) -> (Host, Value) {
    (body["name"], body["owner"], body["redirect_uris"]) =
        ("app".into(), "it".into(), json!([REDIRECT]));
    let agent = scene.node.api.post("/v1/agents", &body).await.expect(201);
    (Host { client_id: text(&agent, "id"), ..scene.host.clone() }, agent)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_needs_its_credential_for_a_grant_unless_it_is_still_a_public_client() {
    let scene = Fixture::start().await;
    let browser = &scene.person.browser;
    let (secretive, agent) = own_agent(&scene, json!({})).await;
    let (public, other) = own_agent(&scene, json!({"public_client": true})).await;
    let (secret, other_secret) = (text(&agent, "secret_key"), text(&other, "secret_key"));
    let as_other = [("client_id", public.client_id.as_str()), ("client_secret", &other_secret)];

    let code = secretive.code(browser, &[]).await;
    assert_error(&secretive.redeem(&code, &[]).await, 401, "invalid_client");
    let tokens =
        Tokens::of(&secretive.redeem(&code, &[("client_secret", &secret)]).await.expect(200));
    // Without the secret, a copy of the code cannot revoke the grant.
    assert_error(&secretive.redeem(&code, &[]).await, 401, "invalid_client");
    assert_error(&secretive.refresh(&tokens.refresh).await, 401, "invalid_client");
    assert_error(&refresh(&secretive, &tokens, &as_other).await, 400, "invalid_grant");
    refresh(&secretive, &tokens, &[("client_secret", &secret)]).await.expect(200);

    let tokens = Tokens::of(&public.connect(browser, &[]).await);
    let basic = client()
        .post(format!("{}/oauth/token", public.url))
        .basic_auth(&public.client_id, Some(""));
    let form = format!("grant_type=refresh_token&refresh_token={}", tokens.refresh);
    TestResponse::to(basic.body(form)).await.expect("a response").expect(200);
    let for_itself = [("grant_type", "client_credentials"), ("scope", "files.read")];
    assert_error(&public.token(&for_itself).await, 401, "invalid_client");
    let path = format!("/v1/agents/{}", public.client_id);
    scene.node.api.patch(&path, &json!({"public_client": false})).await.expect(200);
    assert_error(&public.refresh(&tokens.refresh).await, 401, "invalid_client");
    refresh(&public, &tokens, &as_other).await.expect(200);
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_keys_signs_each_request_once() {
    let scene = Fixture::start().await;
    let issuer = text(&scene.node.api.get("/v1/settings").await.expect(200), "issuer");
    // The same document is the client's metadata and its key set.
    let site = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}/client.json", site.local_addr().expect("an address"));
    let document = json!({
        "client_id": url, "client_name": "Signer", "redirect_uris": [REDIRECT], "keys": jwks(1)["keys"],
        "token_endpoint_auth_method": "private_key_jwt", "jwks_uri": url,
    });
    let routes = Router::new().fallback(async move || Json(document));
    tokio::spawn(axum::serve(site, routes).into_future());
    let pinned_url = "https://pinned.example/client.json";
    let (_, pinned) =
        own_agent(&scene, json!({"client_metadata_url": pinned_url, "jwks": jwks(1)})).await;

    let mut last = None;
    for id in [url.as_str(), pinned_url] {
        let host = Host { client_id: id.into(), ..scene.host.clone() };
        let code = host.code(&scene.person.browser, &[]).await;
        assert_error(&host.redeem(&code, &[]).await, 401, "invalid_client");
        for wrong in [assertion(&issuer, id, 2), assertion(&issuer, "https://other.example/a", 1)] {
            let rejected =
                host.redeem(&code, &[ASSERTION_TYPE, ("client_assertion", &wrong)]).await;
            assert_error(&rejected, 401, "invalid_client");
        }
        let signed = assertion(&issuer, id, 1);
        let proof = [ASSERTION_TYPE, ("client_assertion", &signed), ("client_id", "")];
        let tokens = Tokens::of(&host.redeem(&code, &proof).await.expect(200));
        assert_error(&refresh(&host, &tokens, &proof).await, 401, "invalid_client");
        let signed = assertion(&issuer, id, 1);
        refresh(&host, &tokens, &[ASSERTION_TYPE, ("client_assertion", &signed)]).await.expect(200);
        last = Some((host, tokens));
    }

    let (host, tokens) = last.expect("the pinned client");
    let path = format!("/v1/agents/{}", text(&pinned, "id"));
    scene.node.api.patch(&path, &json!({"jwks": jwks(2)})).await.expect(200);
    for (seed, status) in [(1, 401), (2, 200)] {
        let signed = assertion(&issuer, pinned_url, seed);
        refresh(&host, &tokens, &[ASSERTION_TYPE, ("client_assertion", &signed)])
            .await
            .expect(status);
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_client_revokes_only_its_own_grants_tokens() {
    let scene = Fixture::start().await;
    let (api, host) = (&scene.node.api, &scene.host);
    let nobody = api.with_key(None);
    let revoke = async |client: &str, token: &str| {
        post(&nobody, host, "revoke", &[("client_id", client), ("token", token)]).await
    };
    let (tokens, own) = (scene.connect().await, host.client_id.as_str());
    let (of_agent, _) = api.token(&api.agent("worker").await, &["a"]).await;
    for (client, token) in
        [("dcr_other", &tokens.access), ("dcr_other", &tokens.refresh), (own, &of_agent)]
    {
        assert_error(&revoke(client, token).await, 400, "invalid_grant");
    }
    for no_token in ["nonsense", &text(&tokens.claims, "jti")] {
        assert_no_write(&scene, async || assert_eq!(revoke(own, no_token).await.status, 200)).await;
    }
    assert_eq!([api.verdict(&tokens.access).await, api.verdict(&of_agent).await], ["valid"; 2]);

    assert_eq!(revoke(own, &tokens.access).await.status, 200);
    assert_eq!(api.verdict(&tokens.access).await, "revoked");
    let next = Tokens::of(&host.refresh(&tokens.refresh).await.expect(200));
    for token in [&next.refresh, &next.refresh, &next.access] {
        assert_eq!(revoke(own, token).await.status, 200);
    }
    scene.assert_ended(host, &next).await;

    let tokens = scene.connect().await;
    assert_eq!(post(api, host, "revoke", &[("token", &tokens.refresh)]).await.status, 200);
    scene.assert_ended(host, &tokens).await;
    assert_eq!(api.count("grant.revoked").await, 2);
    scene.node.stop().await;
}
