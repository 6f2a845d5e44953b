//! What an agent gets without a rule, per-environment settings, and URL normalization.

use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestNode, TestResponse, assert_fields, text};

async fn new_agent(api: &Caller, allowed_scope: Value) -> Value {
    let agent = json!({"name": "a", "owner": "tests", "allowed_scope": allowed_scope});
    api.post("/v1/agents", &agent).await.expect(201)
}

/// Calls the token endpoint as the agent. Without a `subject_token`, the agent requests its own
/// token.
async fn ask(api: &Caller, agent: &Value, more: &[(&str, &str)]) -> Value {
    let mut form = url::form_urlencoded::Serializer::new(String::new());
    if more.iter().any(|(name, _)| *name == "subject_token") {
        form.append_pair("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange");
        form.append_pair("subject_token_type", "urn:ietf:params:oauth:token-type:access_token");
    } else {
        form.append_pair("grant_type", "client_credentials");
    }
    let request = api.with_key(None).request(Method::POST, "/oauth/token");
    let request = request.basic_auth(text(agent, "id"), Some(text(agent, "secret_key")));
    TestResponse::to(request.body(form.extend_pairs(more).finish()))
        .await
        .expect("a response")
        .json()
}

async fn policy(api: &Caller, rules: Value) -> String {
    text(&api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await.expect(201), "id")
}

#[tokio::test]
async fn an_agent_requesting_its_own_token_gets_only_what_was_granted() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = new_agent(api, Value::Null).await;
    let rejected = ask(api, &agent, &[("scope", "admin.*")]).await;
    assert_eq!(rejected["error"], "access_denied", "{rejected}");
    assert!(text(&rejected, "error_description").contains("--allowed-scope"), "{rejected}");

    // An API key authorized this token, and therefore every narrower one.
    let (token, _) = api.token(&text(&agent, "id"), &["db.*"]).await;
    let narrowed = ask(api, &agent, &[("subject_token", &token), ("scope", "db.read")]).await;
    assert_eq!(narrowed["scope"], "db.read", "{narrowed}");

    policy(
        api,
        json!([
            {"effect": "allow", "scopes": ["files.*"]},
            {"effect": "throttle", "limit": 100, "window_seconds": 60},
            {"effect": "require_approval", "scopes": ["pay"]},
        ]),
    )
    .await;
    for (scope, error) in [
        ("files.read", None),
        ("files.read admin", Some("access_denied")),
        ("*", Some("authorization_pending")),
        ("admin", Some("access_denied")),
    ] {
        assert_eq!(ask(api, &agent, &[("scope", scope)]).await["error"].as_str(), error, "{scope}");
    }

    let bounded = new_agent(api, json!(["mail.read"])).await;
    assert_eq!(ask(api, &bounded, &[("scope", "mail.* admin")]).await["scope"], "mail.read");
    api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);
    assert_eq!(ask(api, &bounded, &[("scope", "mail.read")]).await["error"], "access_denied");
    node.stop().await;
}

#[tokio::test]
async fn each_environment_has_its_own_settings() {
    let node = TestNode::start().await;
    let test = node.key("test", &["policies:read", "policies:write"]).await;
    let strict = json!({
        "default_effect": "deny", "verify_requires_target": true, "registered_resources_only": true,
    });
    let changed = test.patch("/v1/settings", &strict).await.expect(200);
    assert_fields(&changed, strict);
    assert_eq!(test.get("/v1/settings").await.expect(200), changed);
    assert!(text(&changed, "issuer").ends_with("/test"), "{changed}");
    let live = node.api.get("/v1/settings").await.expect(200);
    assert_fields(&live, json!({"environment": "live", "default_effect": "allow"}));

    let agent = new_agent(&node.api, json!(["a"])).await;
    let form = [("scope", "a"), ("resource", "https://a.example")];
    assert_eq!(ask(&node.api, &agent, &form).await["scope"], "a");
    node.api.patch("/v1/settings", &json!({"registered_resources_only": true})).await.expect(200);
    assert_eq!(ask(&node.api, &agent, &form).await["error"], "invalid_target");
    let event = node.api.newest("settings.updated").await;
    let changes = json!({"registered_resources_only": {"from": false, "to": true}});
    assert_eq!(event["data"], json!({"environment": "live", "changes": changes}));
    node.stop().await;
}

const SPELLINGS: [&str; 7] = [
    "https://bank.example/mcp",
    "HTTPS://Bank.example/mcp",
    "https://bank.example:443/mcp",
    "https://bank.example./mcp",
    "https://good.example@bank.example/mcp",
    "https://%62ank.example/%6Dcp",
    "https://bank.example/a/../mcp",
];

#[tokio::test]
async fn no_spelling_of_a_url_evades_a_rule_on_any_path() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = new_agent(api, json!(["*"])).await;
    let (for_any, _) = api.token(&text(&agent, "id"), &["*"]).await;
    let scopes = ["pattern", "spelled", "equal", "listed", "start"];
    let deny = |scope: &str, field: &str, value: Value| json!({"effect": "deny", "scopes": [scope], field: value});
    policy(
        api,
        json!([
            deny("pattern", "target_services", json!(["https://bank.example/*"])),
            deny("spelled", "target_services", json!(["https://BANK.example.:443/%6dcp"])),
            deny(
                "equal",
                "condition",
                json!("request.target_service == 'https://Bank.example/mcp'")
            ),
            deny(
                "listed",
                "condition",
                json!("request.target_service in ['https://bank.example:443/mcp']")
            ),
            deny(
                "start",
                "condition",
                json!("request.target_service.startsWith('https://Bank.example/')")
            ),
        ]),
    )
    .await;
    for url in SPELLINGS {
        let names = scopes.map(|name| json!({"name": name}));
        // Only requests can contain a user name.
        let identifier = url.replace("good.example@", "");
        let resource = json!({"identifier": identifier, "name": "r", "scopes": names});
        let resource = text(&api.post("/v1/resources", &resource).await.expect(201), "id");
        for scope in scopes {
            let body = json!({"agent_id": agent["id"], "scope": [scope], "target_service": url});
            api.post("/v1/tokens", &body).await.expect_problem(403, "policy_denied");
            let simulated = api.post("/v1/policies/simulate", &body).await.expect(200);
            assert_eq!(simulated["decision"], "deny", "{body}");
            for form in [
                &[("scope", scope), ("resource", SPELLINGS[0])][..],
                &[("scope", scope), ("audience", url)],
                &[("scope", scope), ("resource", url), ("subject_token", &for_any)],
            ] {
                assert_eq!(ask(api, &agent, form).await["error"], "access_denied", "{form:?}");
            }
        }
        api.delete(&format!("/v1/resources/{resource}")).await.expect(200);
    }
    for (scope, url, status) in [
        ("pattern", "https://\u{ff22}ank\u{3002}example", 403),
        ("start", "https://bank.example/", 403),
        ("start", "https://bank.example.net/", 201),
        ("equal", "https://bank.example/MCP", 201),
    ] {
        let body = json!({"agent_id": agent["id"], "scope": [scope], "target_service": url});
        api.post("/v1/tokens", &body).await.expect(status);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_wildcard_includes_the_default_port_and_allows_no_other_host() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    node.api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);
    let rows = [
        ("deny", "*://B\u{e4}nk.example./*", "https://b\u{e4}nk.example/x", true),
        ("deny", "*://bank.example:443/*", "https://bank.example:443/x", true),
        ("deny", "https://bank.example:*", "https://bank.example/x", true),
        ("deny", "https://bank.example:*", "https://bank.example.net/x", false),
        ("deny", "https://*bank*", "https://a.example/bank", true),
        ("allow", "https://*.a.example/*", "https://x.a.example", true),
        ("allow", "https://*", "https://b.example/x", true),
        ("allow", "https://*.a.example/*", "https://b.example/.a.example/", false),
        ("allow", "https://*.a.example", "https://b.example?.a.example", false),
        ("allow", "*://a.example/*", "https://b.example/?https://a.example/", false),
    ];
    for (place, (effect, pattern, url, matches)) in rows.into_iter().enumerate() {
        let scope = [place.to_string()];
        let rules = json!([{"effect": effect, "scopes": scope, "target_services": [pattern]}]);
        let id = policy(&node.api, rules).await;
        let body = json!({"agent_id": agent, "scope": scope, "target_service": url});
        let simulated = node.api.post("/v1/policies/simulate", &body).await.expect(200);
        assert_eq!(simulated.to_string().contains(&id), matches, "{effect} {pattern} on {url}");
    }
    node.stop().await;
}

#[tokio::test]
async fn verification_normalizes_urls_like_policies_do() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let request = json!({"agent_id": agent, "scope": ["a"], "target_service": SPELLINGS[1]});
    let issued = node.api.post("/v1/tokens", &request).await.expect(201);
    assert_eq!(issued["target_service"], SPELLINGS[1]);
    for url in SPELLINGS.into_iter().chain(["https://bank.example/MCP", "https://good.example"]) {
        let body = json!({"token": issued["token"], "target_service": url});
        let verdict = node.api.with_key(None).post("/v1/tokens/verify", &body).await.expect(200);
        assert_eq!(verdict["valid"], SPELLINGS.contains(&url), "{url}");
    }
    node.stop().await;
}

#[tokio::test]
async fn asking_for_more_never_evades_a_condition() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = api.agent("hijacked").await;
    for (condition, scope, status) in [
        ("'db.drop' in request.scope", "db.*", 403),
        ("'db.drop' in request.scope", "*", 403),
        ("'db.drop' in request.scope", "mail.*", 201),
        ("request.scope.exists(s, s == 'db.' + 'drop')", "db.*", 403),
        ("request.scope.exists(s, s in ['db.drop'])", "db.*", 403),
        ("request.scope.exists(s, s.startsWith('db.'))", "*", 403),
        ("!request.scope.all(s, s.startsWith('db.'))", "db.*", 201),
        ("request.scope.exists(s, s.endsWith('.drop'))", "db.*", 403),
        ("request.scope.exists(s, s.endsWith('.drop'))", "db.read", 201),
        ("request.scope.exists(s, s.matches('^db.drop'))", "db.*", 403),
        ("!request.scope.exists(s, s.endsWith('*'))", "db.*", 201),
        ("request.target_service == 'pay'", "a", 403),
        ("request.target_service.startsWith('https://pay.example/')", "a", 403),
        ("request.target_service == 'pay' && agent.name == 'other'", "a", 201),
        ("request.target_service != 'any'", "a", 201),
    ] {
        let policy = json!({"name": "p", "rules": [{"effect": "deny", "condition": condition}]});
        let id = text(&api.post("/v1/policies", &policy).await.expect(201), "id");
        let response = api.post("/v1/tokens", &json!({"agent_id": agent, "scope": [scope]})).await;
        assert_eq!(response.status.as_u16(), status, "{condition} for {scope}");
        api.delete(&format!("/v1/policies/{id}")).await.expect(200);
    }
    node.stop().await;
}
