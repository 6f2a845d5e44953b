//! Nobody gets access by default: `allowed_people`, exchanges to a new target, and missing claims.

use serde_json::{Value, json};

use crate::{
    api::tokens::oauth,
    testkit::{
        browser::Browser,
        harness::{TestNode, TestResponse, assert_fields, text},
        identity_provider::{Provider, changed},
        mcp_host::{self, Host, RESOURCE, shown},
    },
};

const HR: &str = "https://hr.example";

/// Two open resources, a provider, a host, and the agent that serves [`RESOURCE`].
struct Fixture {
    node: TestNode,
    provider: Provider,
    host: Host,
    agent: Value,
    /// The API paths of the two resources.
    files: String,
    hr: String,
}

impl Fixture {
    async fn new() -> Self {
        let node = TestNode::start().await;
        let api = &node.api;
        let provider =
            Provider::new(api, json!({"default_role": "member", "accept_id_jag": true})).await;
        provider.script().user_info = json!({"sub": "sam"});
        let agent =
            api.post("/v1/agents", &json!({"name": "files", "owner": "it"})).await.expect(201);
        let files = format!("/v1/resources/{}", text(&mcp_host::resource(api).await, "id"));
        api.patch(&files, &json!({"agent_id": agent["id"]})).await.expect(200);
        let hr = mcp_host::open_resource(api, HR, &["files.read"]).await;
        let host = Host::register(api).await;
        Self { node, provider, host, agent, files, hr }
    }

    async fn sign_in(&self, groups: &Value) -> Browser {
        let browser = Browser::new(&self.node.api.url);
        let page = self.provider.sign_in(&browser, &json!({"groups": groups})).await;
        assert_eq!(page.status, 303, "{}", shown(&page));
        browser
    }

    async fn patch(&self, path: &str, body: Value) {
        self.node.api.patch(path, &body).await.expect(200);
    }

    /// Creates a policy, and returns its API path.
    async fn policy(&self, rules: &Value) -> String {
        let created =
            self.node.api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await;
        format!("/v1/policies/{}", text(&created.expect(201), "id"))
    }

    async fn request(&self, form: &[(&str, &str)]) -> TestResponse {
        let (id, secret) = (text(&self.agent, "id"), text(&self.agent, "secret_key"));
        oauth::post(&self.node.api.with_key(None), "/oauth/token", form, Some((&id, &secret))).await
    }

    async fn id_jag(&self, target: &str, claims: &Value) -> TestResponse {
        let issuer = text(&self.node.api.get("/v1/settings").await.expect(200), "issuer");
        let usual = json!({"aud": issuer, "client_id": self.agent["id"], "scope": "files.read"});
        let assertion =
            self.provider.sign(&json!({"typ": "oauth-id-jag+jwt"}), &changed(usual, claims));
        let grant = ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer");
        self.request(&[grant, ("assertion", &assertion), ("audience", target)]).await
    }

    async fn exchange(&self, token: &str, target: &str) -> TestResponse {
        let grant = ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange");
        let kind = ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token");
        self.request(&[grant, kind, ("subject_token", token), ("audience", target)]).await
    }

    /// Asserts that simulating Sam's request for [`HR`] predicts the `real` response.
    async fn assert_simulated(&self, source: &str, real: &TestResponse) {
        let people = self.node.api.get("/v1/people").await.expect(200);
        let mut people = people["data"].as_array().expect("people").iter();
        let sam = people.find(|person| person["subject"] == "sam").expect("Sam");
        let body = json!({
            "agent_id": self.agent["id"], "scope": ["files.read"], "target_service": HR,
            "source": source, "person": {"id": sam["id"]},
        });
        let expected = match real.json()["error"].as_str() {
            None => json!({"decision": "allow"}),
            Some("authorization_pending") => json!({"decision": "require_approval"}),
            Some(_) => json!({"decision": "deny", "message": real.json()["error_description"]}),
        };
        assert_fields(
            &self.node.api.post("/v1/policies/simulate", &body).await.expect(200),
            expected,
        );
    }
}

#[track_caller]
fn assert_error(response: &TestResponse, error: &str, words: &str) {
    assert!(
        response.json()["error"] == error && response.text.contains(words),
        "{}",
        response.text
    );
}

#[tokio::test]
async fn a_new_resource_is_closed_to_people_and_the_page_says_how_to_open_it() {
    let scene = Fixture::new().await;
    let url = "https://pay.example";
    let body = json!({"identifier": url, "name": "Pay", "scopes": [{"name": "pay.admin"}]});
    let id = text(&scene.node.api.post("/v1/resources", &body).await.expect(201), "id");
    let (sam, wish) =
        (scene.sign_in(&json!([])).await, [("resource", url), ("scope", "pay.admin")]);
    let page = sam.get(&scene.host.authorize_url(&wish)).await;
    assert_eq!(page.status, 403);
    assert!(shown(&page).contains(&format!("authrai resource update {id} --allowed-people")));

    // Neither a consent form nor a code outlives the person's access.
    let path = format!("/v1/resources/{id}");
    scene.patch(&path, json!({"allowed_people": "everyone"})).await;
    let (form, code) = (scene.host.ask(&sam, &wish).await, scene.host.code(&sam, &wish).await);
    scene.patch(&path, json!({"allowed_people": null})).await;
    assert_eq!(form.press(&sam, "allow").await.status, 403);
    assert_error(&scene.host.redeem(&code, &[]).await, "invalid_grant", "closed to people");
}

#[tokio::test]
async fn allowed_people_applies_to_every_token_and_no_rule_overrides_it() {
    let scene = Fixture::new().await;
    scene.policy(&json!([{"effect": "allow"}, {"effect": "allow", "target_services": [HR]}])).await;
    let sam = scene.sign_in(&json!(["hr-eu"])).await;
    let tokens = scene.host.connect(&sam, &[("resource", RESOURCE)]).await;
    for (allowed, groups, denial) in [
        (json!({"groups": ["x", "hr-*"]}), json!(["a", "hr-eu"]), None),
        (json!({"groups": ["hr"]}), json!(["hr-eu"]), Some("not in any of the groups")),
        (json!({"groups": ["*"]}), Value::Null, Some("groups are unknown")),
        (Value::Null, json!(["hr-eu"]), Some("closed to people")),
    ] {
        scene.sign_in(&groups).await;
        for resource in [&scene.files, &scene.hr] {
            scene.patch(resource, json!({"allowed_people": allowed})).await;
        }
        let asserted = scene.id_jag("HTTPS://HR.example:443/", &json!({})).await;
        scene.assert_simulated("assertion", &asserted).await;
        for (response, error) in [
            (asserted, "access_denied"),
            (scene.exchange(&text(&tokens, "access_token"), HR).await, "access_denied"),
            (scene.host.refresh(&text(&tokens, "refresh_token")).await, "invalid_grant"),
        ] {
            match denial {
                Some(words) => assert_error(&response, error, words),
                None => assert_eq!(response.status, 200, "{}", response.text),
            }
        }
    }
    for target in ["", "any", "hr", "https://hr.example/api"] {
        assert_error(
            &scene.id_jag(target, &json!({})).await,
            "invalid_target",
            "registered resource",
        );
    }
}

#[tokio::test]
async fn changing_the_target_in_an_exchange_needs_an_allow_rule_that_names_it() {
    let scene = Fixture::new().await;
    let sam = scene.sign_in(&json!([])).await;
    let token = text(&scene.host.connect(&sam, &[("resource", RESOURCE)]).await, "access_token");
    assert_error(&scene.exchange(&token, HR).await, "access_denied", "target_services");
    let allow = |target: &str| json!({"effect": "allow", "target_services": [target]});
    let approval = json!({"effect": "require_approval", "target_services": [HR]});
    for (rules, error) in [
        (
            json!([{"effect": "allow"}, allow("*"), allow("https://*"), allow("any")]),
            Some("access_denied"),
        ),
        (json!([approval]), Some("access_denied")),
        (json!([approval, allow(HR)]), Some("authorization_pending")),
        (json!([allow(HR)]), None),
    ] {
        let policy = scene.policy(&rules).await;
        let response = scene.exchange(&token, HR).await;
        assert_eq!(response.json()["error"].as_str(), error, "{rules}");
        scene.assert_simulated("exchange_to_new_target", &response).await;
        assert_eq!(scene.exchange(&token, "any").await.json()["error"], "invalid_target");
        scene.node.api.delete(&policy).await.expect(200);
    }
}

#[tokio::test]
async fn missing_groups_never_disable_a_deny_rule() {
    let too_many = Value::from_iter((0..=200).map(|n| format!("team-{n}")));
    for rule in [
        json!({"effect": "deny", "groups": ["contractors-*"]}),
        json!({"effect": "deny", "condition": "has(person.groups) && 'contractors-eu' in person.groups"}),
    ] {
        let scene = Fixture::new().await;
        scene.policy(&json!([rule])).await;
        assert_error(&scene.id_jag(HR, &json!({})).await, "access_denied", "never signed in");
        for (groups, words) in [
            (json!(["contractors-eu"]), "denies this token"),
            (json!([{"name": "contractors-eu"}]), "could not be read"),
            (json!("staff,contractors-eu"), "could not be read"),
            (too_many.clone(), "too many groups"),
            (Value::Null, "no groups claim"),
        ] {
            let sam = scene.sign_in(&groups).await;
            let response = scene.id_jag(HR, &json!({})).await;
            assert_error(&response, "access_denied", words);
            scene.assert_simulated("assertion", &response).await;
            assert_eq!(
                sam.get(&scene.host.authorize_url(&[("resource", RESOURCE)])).await.status,
                403
            );
        }
        scene.patch(&scene.provider.path(), json!({"absent_groups_are_empty": true})).await;
        scene.id_jag(HR, &json!({})).await.expect(200);
        // A provider outage must not be treated as an absent claim.
        scene.provider.script().user_info = Value::Null;
        scene.sign_in(&Value::Null).await;
        assert_error(&scene.id_jag(HR, &json!({})).await, "access_denied", "could not be read");
    }
}

#[tokio::test]
async fn unknown_groups_satisfy_no_rule_that_grants_access() {
    let scene = Fixture::new().await;
    scene.patch("/v1/settings", json!({"default_effect": "deny"})).await;
    for effect in ["allow", "require_approval"] {
        scene.policy(&json!([{"effect": effect, "groups": ["*"]}])).await;
        assert_error(&scene.id_jag(HR, &json!({})).await, "access_denied", "groups are unknown");
    }
}

#[tokio::test]
async fn an_unverified_email_address_counts_as_absent() {
    let scene = Fixture::new().await;
    let (provider, browser) = (&scene.provider, Browser::new(&scene.node.api.url));
    provider.sign_in(&browser, &json!({"email_verified": false})).await;
    assert_eq!(browser.get("/v1/session").await.expect(200)["person"]["email"], Value::Null);

    scene.patch(&provider.path(), json!({"required_claims": {"/email": "*@example.com"}})).await;
    for (flag, statuses) in
        [(json!(false), [403, 400]), (json!("false"), [403, 400]), (json!(true), [303, 200])]
    {
        let claims = json!({"email": "sam@example.com", "email_verified": flag});
        let responses =
            [provider.sign_in(&browser, &claims).await, scene.id_jag(HR, &claims).await];
        assert_eq!(responses.map(|it| it.status.as_u16()), statuses, "{flag}");
    }
    provider.script().user_info = json!({"sub": "sam", "email_verified": false});
    assert_eq!(provider.sign_in(&browser, &json!({})).await.status, 403);
}
