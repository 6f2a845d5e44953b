//! Sign-in through an identity provider, and attacks on it.

use ed25519_dalek::SigningKey;
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    browser::{Browser, Person},
    harness::{TestNode, TestResponse, assert_fields, text},
    identity_provider::{CLIENT_ID, Provider},
};

/// Asserts that the response is a page with `status` that contains `words` and starts no session.
#[track_caller]
fn assert_page(response: &TestResponse, status: u16, words: &str) {
    let shown = response.text.split_once("<main>").expect("a page").1;
    assert!(
        response.status == status && shown.contains(words),
        "{words}: {} {shown}",
        response.status
    );
    assert!(
        response
            .header("content-security-policy")
            .is_some_and(|it| it.contains("frame-ancestors 'none'"))
    );
    assert!(!format!("{:?}", response.headers.get_all("set-cookie")).contains("authrai_person"));
}

async fn me(browser: &Browser) -> Value {
    browser.get("/v1/session").await.expect(200)["person"].clone()
}

#[tokio::test]
async fn an_invalid_provider_response_signs_nobody_in_and_writes_nothing() {
    let node = TestNode::start().await;
    let fields = json!({"default_role": "member", "groups": ["a"], "required_claims": {"iss": "http*", "email": "*"}});
    let provider = Provider::new(&node.api, fields).await;
    let browser = Browser::new(&node.api.url);
    provider.script().user_info = json!({"sub": "sam"});
    let index = node.server().app().handle.last_log_index();
    for (claims, status, words) in [
        (json!({"iss": "https://other.example"}), 400, "iss is"),
        (json!({"aud": "other"}), 400, "aud is"),
        (json!({"aud": [CLIENT_ID, "other"]}), 400, "azp is not"),
        (json!({"azp": "other"}), 400, "azp is not"),
        (json!({"nonce": "other"}), 400, "nonce does not match"),
        (json!({"nonce": null}), 400, "nonce does not match"),
        (json!({"exp": 1}), 400, "exp is"),
        (json!({"iat": null}), 400, "iat is missing"),
        (json!({"sub": null}), 400, "sub is missing"),
        (json!({"sub": "other"}), 400, "sub does not match the ID token"),
        (json!({"email": null}), 403, "required_claims"),
        (json!({"_claim_names": {"groups": "src1"}}), 403, "a link instead of your groups"),
    ] {
        assert_page(&provider.sign_in(&browser, &claims).await, status, words);
    }
    let own = provider.script().key.clone();
    for (header, key, words) in [
        (json!({"alg": "none"}), &own, "alg is none"),
        (json!({"alg": "HS256"}), &own, "alg is HS256"),
        (json!({"typ": "at+jwt"}), &own, "typ is"),
        (
            json!({}),
            &SigningKey::from_bytes(&[7; 32]),
            "it is not signed by any of the issuer's keys",
        ),
    ] {
        let request = provider.start(&browser, "/").await;
        provider.script().key = key.clone();
        let token = provider.sign(&header, &json!({"aud": CLIENT_ID, "nonce": request["nonce"]}));
        provider.script().key = own.clone();
        assert_page(&browser.get(&provider.respond(&request, &token)).await, 400, words);
    }
    provider.script().user_info = Value::Null;
    assert_page(&provider.sign_in(&browser, &json!({})).await, 502, "Try again in a minute");
    assert_eq!(node.server().app().handle.last_log_index(), index);

    // The provider rotates its key, and only the UserInfo endpoint has the person's claims.
    provider.script().key = SigningKey::from_bytes(&[8; 32]);
    provider.script().user_info =
        json!({"sub": "sam", "name": "Sam\nExample", "groups": ["a", "b"]});
    assert_eq!(provider.sign_in(&browser, &json!({"name": null})).await.status, 303);
    assert_fields(&me(&browser).await, json!({"name": "Sam Example", "groups": ["a", "b"]}));
}

#[tokio::test]
async fn a_response_works_once_in_its_own_browser_and_at_its_own_provider() {
    let node = TestNode::start().await;
    let member = json!({"default_role": "member"});
    let (provider, other) =
        (Provider::new(&node.api, member.clone()).await, Provider::new(&node.api, member).await);
    let (browser, victim) = (Browser::new(&node.api.url), Browser::new(&node.api.url));
    let response = async |browser: &Browser, return_to: &str| {
        let request = provider.start(browser, return_to).await;
        provider.respond(&request, &provider.id_token(&request, &json!({})))
    };
    let index = node.server().app().handle.last_log_index();
    let (first, long) =
        (response(&browser, "/first").await, format!("/oauth/authorize?a={}", "x".repeat(2_700)));
    let second = response(&browser, &long).await;
    response(&victim, "/").await;
    assert_page(&victim.get(&first).await, 400, "another browser");
    assert_page(
        &browser.get(&first.replace(&provider.id, &other.id)).await,
        400,
        "another browser",
    );
    let from = |issuer: &str| first.replace(&format!("&iss={}", provider.issuer), issuer);
    assert_page(
        &browser.copy().get(&from(&format!("&iss={}", other.issuer))).await,
        400,
        "iss names another",
    );
    assert_page(&browser.copy().get(&from("")).await, 400, "iss is missing");
    let denied = browser
        .copy()
        .get(&format!("{first}&error=access_denied&error_description=%3Cb%3E%E2%80%AE"))
        .await;
    assert_page(&denied, 403, "&lt;b&gt;\\u202e");
    assert_eq!((provider.script().token_requests, other.script().token_requests), (0, 0));

    for path in [provider.page.as_str(), "/sign-in/link"] {
        let request = victim.request(Method::POST, path).header("origin", "https://evil.example");
        assert_page(
            &victim.send(request.body(format!("provider={}", provider.id))).await,
            403,
            "from another site",
        );
    }
    let invented = authrai_secrets::Secret::mint(authrai_secrets::KeyKind::SignInLink);
    let wrong_link = victim.post_form("/sign-in/link", &[("secret", invented.expose())]).await;
    assert!(wrong_link.status.is_client_error() && wrong_link.text.contains("can be used once"));
    assert_eq!(node.server().app().handle.last_log_index(), index);

    let thief = browser.copy();
    assert_eq!(browser.get(&first).await.header("location"), Some("/first"));
    assert_eq!(browser.get(&second).await.header("location"), Some(long.as_str()));
    assert_page(&browser.get(&first).await, 400, "already completed");
    assert_page(&thief.get(&first).await, 403, "invalid_grant");
    for elsewhere in
        ["//evil.example", "/\\evil.example", "/\t/evil.example", "https://evil.example"]
    {
        let answer = browser.get(&response(&browser, elsewhere).await).await;
        assert_eq!(answer.header("location"), Some("/dashboard"));
    }
}

#[tokio::test]
async fn bogus_codes_neither_flood_a_provider_nor_lock_people_out() {
    let node = TestNode::start().await;
    let provider = Provider::new(&node.api, json!({"default_role": "member"})).await;
    let stranger = Browser::new(&node.api.url);
    let request = provider.start(&stranger, "/").await;
    let invented = provider.respond(&request, "").replace("code=", "code=x");
    let began = std::time::Instant::now();
    for _ in 0..30 {
        assert!(stranger.copy().get(&invented).await.status.is_client_error());
    }
    let requests = provider.script().token_requests;
    assert!(requests as u64 <= began.elapsed().as_secs() + 2, "{requests}");
    assert_eq!(provider.sign_in(&Browser::new(&node.api.url), &json!({})).await.status, 303);
}

#[tokio::test]
async fn a_person_has_the_roles_of_the_latest_sign_in_while_the_provider_is_enabled() {
    let node = TestNode::start().await;
    let (api, new) = (&node.api, || Browser::new(&node.api.url));
    let mappings =
        json!([{"group": "ops", "role": "auditor"}, {"group": "staff", "role": "member"}]);
    let provider = Provider::new(api, json!({"role_mappings": mappings})).await;
    let sign_in = async |browser: &Browser, groups: &[&str]| {
        provider.sign_in(browser, &json!({"groups": groups})).await
    };
    Person::new(api, "Ada Admin", &["admin"]).await;
    let index = node.server().app().handle.last_log_index();
    assert_page(&sign_in(&new(), &["other"]).await, 403, "Ada Admin");
    assert_eq!(node.server().app().handle.last_log_index(), index);

    let first = new();
    assert_eq!(sign_in(&first, &["ops", "staff", "other"]).await.status, 303);
    assert_eq!(me(&first).await["groups"], json!(["ops", "other", "staff"]));
    first.get("/v1/agents").await.expect(200);
    assert_eq!(sign_in(&new(), &["staff"]).await.status, 303);
    first.get("/v1/agents").await.expect(403);
    assert_page(&sign_in(&new(), &[]).await, 403, "no role");
    sign_in(&new(), &["staff"]).await;
    first.get("/v1/session").await.expect(401);

    let (second, waiting) = (new(), new());
    sign_in(&second, &["staff"]).await;
    let path = format!("/v1/people/{}", text(&me(&second).await, "id"));
    let request = provider.start(&waiting, "/").await;
    let response =
        provider.respond(&request, &provider.id_token(&request, &json!({"groups": ["staff"]})));
    api.patch(&provider.path(), &json!({"enabled": false})).await.expect(200);
    second.get("/v1/session").await.expect(401);
    assert_page(&waiting.get(&response).await, 403, "disabled");
    assert_page(&new().get(&provider.page).await, 200, "Paste your sign-in link");
    api.patch(&provider.path(), &json!({"enabled": true})).await.expect(200);
    second.get("/v1/session").await.expect(401);
    assert_page(&new().get(&provider.page).await, 200, "Continue with");

    api.patch(&path, &json!({"status": "suspended"})).await.expect(200);
    assert_page(&sign_in(&new(), &["staff"]).await, 403, "suspended");
    api.delete(&path).await.expect(200);
    assert_page(&sign_in(&new(), &["staff"]).await, 403, "erased");
}

#[tokio::test]
async fn a_pasted_link_leads_back_to_the_page_that_asked_for_the_sign_in() {
    let node = TestNode::start().await;
    let made =
        node.api.post("/v1/people", &json!({"name": "Ada", "roles": ["member"]})).await.expect(201);
    let (browser, link) = (Browser::new(&node.api.url), text(&made, "sign_in_url"));
    assert_page(&browser.get("/sign-in/link").await, 200, "<script>");
    let response = browser
        .post_form("/sign-in/link", &[("secret", &link), ("return_to", "/approvals/1")])
        .await;
    assert_eq!(response.header("location"), Some("/approvals/1"));
    let page = browser
        .get(&format!("/sign-in/{}?return_to=/approvals/1", text(&made, "organization_id")))
        .await;
    assert_page(&page, 200, "href=\"/approvals/1\"");
    assert!(!page.text.contains("<script"));
}
