//! The authorization endpoint: what a person is asked, what they grant, and what crafted links and
//! other sites cannot do.

use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    browser::{Browser, Person},
    harness::{Caller, TestNode, TestResponse, assert_fields, text},
    mcp_host::{self, ConsentForm, Host, REDIRECT, RESOURCE, STATE, returned, shown},
};

const ALL: (&str, &str) = ("scope", "files.* openid offline_access");

/// Asserts that the response is a page with `status` that contains `words` and does not redirect.
#[track_caller]
pub fn assert_error_page(response: &TestResponse, status: u16, words: &str) {
    let page = shown(response);
    assert_eq!((response.status.as_u16(), response.header("location")), (status, None), "{page}");
    assert!(response.header("content-type").is_some_and(|kind| kind.starts_with("text/html")));
    assert!(page.contains(words), "{words:?} is not in: {page}");
}

async fn issuer_of(admin: &Caller) -> String {
    text(&admin.get("/v1/settings").await.expect(200), "issuer")
}

async fn newest_grant(node: &TestNode) -> Value {
    node.api.get("/v1/grants").await.expect(200)["data"][0].clone()
}

#[tokio::test]
async fn a_person_grants_only_the_checked_scopes_that_policies_offer() {
    let node = TestNode::start().await;
    mcp_host::resource(&node.api).await;
    let (host, sam) =
        (Host::register(&node.api).await, Person::new(&node.api, "Sam", &["member"]).await);
    let browser = &sam.browser;

    let form = host.ask(browser, &[]).await;
    for words in
        ["Sam", "Test Host", "name is not verified", "127.0.0.1:3000", RESOURCE, "Read your files"]
    {
        assert!(form.text.contains(words), "{words}: {}", form.text);
    }
    let issuer = issuer_of(&node.api).await;
    let denied = returned(&form.press(browser, "deny").await);
    assert_eq!(json!(denied), json!({"error": "access_denied", "state": STATE, "iss": issuer}));
    assert_eq!(node.api.count("agent.created").await, 0);
    let allowed = returned(&form.press(browser, "allow").await);
    assert_eq!((allowed.len(), &*allowed["state"], &allowed["iss"]), (3, STATE, &issuer));
    assert_eq!(host.redeem(&allowed["code"], &[]).await.expect(200)["scope"], "files.read");

    let mut form = host.ask(browser, &[ALL]).await;
    let shown_before_the_policy = form.clone();
    form.fields.retain(|(_, value)| value != "files.read");
    returned(&form.press(browser, "allow").await);
    assert_eq!(newest_grant(&node).await["scope"], json!(["files.write", "files.delete"]));

    let rules = json!([
        {"effect": "deny", "scopes": ["files.delete"]},
        {"effect": "require_approval", "scopes": ["files.write"]},
    ]);
    node.api.post("/v1/policies", &json!({"name": "Careful", "rules": rules})).await.expect(201);
    let mut form = host.ask(browser, &[ALL]).await;
    for words in ["files.write asks each time", "files.delete unavailable", "Careful denies it"] {
        assert!(form.text.contains(words), "{words}: {}", form.text);
    }
    returned(&shown_before_the_policy.press(browser, "allow").await);
    let expected = json!({"scope": ["files.read"], "on_approval": ["files.write"]});
    assert_fields(&newest_grant(&node).await, expected);

    form.fields.retain(|(_, value)| value != "files.read");
    assert_error_page(&form.press(browser, "allow").await, 422, "Check at least one scope");
    let mut form = host.ask(browser, &[]).await;
    form.fields.push(("scope:files.write".into(), "files.write".into()));
    returned(&form.press(browser, "allow").await);
    assert_eq!(newest_grant(&node).await["on_approval"], json!([]), "it was not requested");

    let nothing = browser.get(&host.authorize_url(&[("scope", "files.delete")])).await;
    assert_error_page(&nothing, 403, "There is nothing to allow");
    assert_error_page(
        &ConsentForm::of(&nothing).press(browser, "allow").await,
        403,
        "nothing to allow",
    );
    assert_eq!(node.api.count("grant.created").await, 4);
    node.stop().await;
}

#[tokio::test]
async fn each_scope_lists_its_tools_and_those_that_may_need_approval() {
    let node = TestNode::start().await;
    let id = text(&mcp_host::resource(&node.api).await, "id");
    let tools = json!([
        {"name": "read_file", "scope": "files.read"},
        {"name": "read_secret", "scope": "files.read", "hidden": true},
        {"name": "append", "scope": "files.write"},
        {"name": "write_file", "scope": "files.write", "title": "Write a file"},
    ]);
    node.api.patch(&format!("/v1/resources/{id}"), &json!({"tools": tools})).await.expect(200);

    let rules = json!([{
        "effect": "require_approval", "resources": [id], "tools": ["write_*"],
        "condition": "call.arguments.size > 1000",
    }]);
    node.api.post("/v1/policies", &json!({"name": "Large", "rules": rules})).await.expect(201);

    let sam = Person::new(&node.api, "Sam", &["member"]).await;
    let page = Host::register(&node.api).await.ask(&sam.browser, &[ALL]).await.text;
    let expected = [
        ["files.read", "Read your files", "1 tool", "read_file"].concat(),
        ["files.write", "Change your files", "2 tools, 1 may need approval"].concat(),
        ["Write a file write_file may need approval", "append", "files.delete"].concat(),
    ];
    assert!(page.contains(&expected.concat()), "{page}");
    node.stop().await;
}

#[tokio::test]
async fn tools_that_may_write_are_shown_and_those_that_read_are_folded() {
    let node = TestNode::start().await;
    let id = text(&mcp_host::resource(&node.api).await, "id");
    let mut tools = vec![json!({"name": "get", "scope": "files.read"})];
    tools.extend((0..20).map(|n| json!({"name": format!("put_{n}"), "scope": "files.write"})));
    node.api.patch(&format!("/v1/resources/{id}"), &json!({"tools": tools})).await.expect(200);

    let sam = Person::new(&node.api, "Sam", &["member"]).await;
    let url = Host::register(&node.api).await.authorize_url(&[ALL]);
    let page = sam.browser.get(&url).await.text;
    assert!(page.contains(r#"<details class="tools"><summary>1 tool<"#), "{page}");
    assert!(page.contains(r#"<details class="tools" open><summary>20 tools<"#), "{page}");
    node.stop().await;
}

#[tokio::test]
async fn an_error_before_the_decision_is_a_page_and_never_a_redirect() {
    let node = TestNode::start().await;
    let (host, sam) =
        (Host::register(&node.api).await, Person::new(&node.api, "Sam", &["member"]).await);
    let browser = &sam.browser;
    assert_error_page(
        &browser.get(&host.authorize_url(&[])).await,
        400,
        "No resource is registered",
    );
    mcp_host::resource(&node.api).await;
    let (padded, long) = (format!("{}=", "A".repeat(43)), "x".repeat(2049));
    for (name, value, words) in [
        ("response_type", "token", "unsupported_response_type"),
        ("response_type", "code id_token", "unsupported_response_type"),
        ("response_mode", "fragment", "response_mode"),
        ("code_challenge", "", "PKCE is required"),
        ("code_challenge_method", "", "PKCE is required"),
        ("code_challenge_method", "plain", "PKCE is required"),
        ("code_challenge", "short", "43 characters"),
        ("code_challenge", &padded, "43 characters"),
        ("client_id", "", "client_id is missing"),
        ("client_id", "agent_01j1qz4zk8e6m2v7x9c3b5n0ah", "client_id is unknown"),
        ("client_id", &host.client_id.replacen("dcr_V", "dcr_W", 1), "client_id is unknown"),
        ("client_id", "javascript:alert(1)", "must be an https URL"),
        ("redirect_uri", "", "redirect_uri is missing"),
        ("redirect_uri", "https://evil.example/callback", "not registered for this application"),
        ("redirect_uri", "http://127.0.0.1:3000@evil.example/callback", "not registered for"),
        ("redirect_uri", "http://127.0.0.1:3000/callback/../x", "not registered for"),
        ("redirect_uri", "http://127.0.0.1:3000/callback?x=<script>", "not registered for"),
        ("resource", "https://other.example/mcp", "authrai resource create"),
        ("resource", "files", "absolute URI"),
        ("scope", "openid", "invalid_scope"),
        ("state", &long, "2048 bytes"),
        ("authorization_details", "[]", "authorization_details is not supported"),
        ("request_uri", "http://127.0.0.1:1/", "Request objects"),
    ] {
        let response = browser.get(&host.authorize_url(&[(name, value)])).await;
        assert_error_page(&response, 400, words);
        assert!(!response.text.contains("<script"));
    }

    let posted =
        browser.post_form(&host.authorize_url(&[]), &[("authorization_details", "x")]).await;
    assert_error_page(&posted, 422, "authorization_details is not supported");
    let request = browser.request(reqwest::Method::POST, "/oauth/register?authorization_details=x");
    let registered = browser.send(request.json(&json!({"redirect_uris": [REDIRECT]}))).await;
    assert_eq!(registered.expect(400)["error"], "invalid_client_metadata");

    let twice = format!("{}&redirect_uri={REDIRECT}", host.authorize_url(&[]));
    assert_error_page(&browser.get(&twice).await, 400, "more than once");

    let other = json!({"identifier": "https://b.example", "name": "B", "scopes": [{"name": "b"}], "allowed_people": "everyone"});
    node.api.post("/v1/resources", &other).await.expect(201);
    assert_error_page(&browser.get(&host.authorize_url(&[])).await, 400, "several resources");
    let without_default = host.authorize_url(&[("resource", "https://b.example/")]);
    assert_error_page(&browser.get(&without_default).await, 400, "--default-scope");
    let at_another_port = Host { redirect_uri: "http://127.0.0.1:49152/callback".into(), ..host };
    at_another_port.connect(browser, &[("resource", RESOURCE)]).await;
    node.stop().await;
}

#[tokio::test]
async fn a_form_works_only_for_its_session_its_request_and_its_tenant() {
    let node = TestNode::start().await;
    mcp_host::resource(&node.api).await;
    let (host, sam) =
        (Host::register(&node.api).await, Person::new(&node.api, "Sam", &["member"]).await);
    let browser = &sam.browser;
    let page = browser.get(&host.authorize_url(&[])).await;
    let policy = page.header("content-security-policy").expect("a policy");
    assert!(policy.contains("frame-ancestors 'none'") && !policy.contains("form-action"));
    assert_eq!(page.header("x-frame-options"), Some("DENY"));
    assert_eq!(page.header("access-control-allow-origin"), None);
    assert!(!page.text.contains("<script"));

    let form = ConsentForm::of(&page);
    let foreign = "another session, the request has changed";
    assert_error_page(
        &form.press(&sam.another_browser(&node.api).await, "allow").await,
        403,
        foreign,
    );
    let without_token = ConsentForm { fields: form.fields[1..].to_vec(), ..form.clone() };
    assert_error_page(&without_token.press(browser, "deny").await, 403, foreign);
    let challenge = "A".repeat(43);
    for change in [
        ("redirect_uri", "http://127.0.0.1:6666/callback"),
        ("code_challenge", &challenge),
        ("state", "other"),
        ("scope", "files.read files.delete"),
        ("client_id", "https://evil.example/client.json"),
    ] {
        let changed = ConsentForm { action: host.authorize_url(&[change]), ..form.clone() };
        assert_error_page(&changed.press(browser, "allow").await, 403, foreign);
    }
    let body = format!("decision=allow&scope:files.read=1&form_token={}", form.fields[0].1);
    let by_link = browser.get(&format!("{}&{body}", form.action)).await;
    assert_eq!(by_link.status, 200);
    let request =
        browser.request(Method::POST, &form.action).header("origin", "https://evil.example");
    assert_error_page(&browser.send(request.body(body)).await, 403, "cross_site_request");
    assert_eq!(node.api.count("grant.created").await, 0);

    let test = node.key("test", &["resources:write", "policies:read", "policies:write"]).await;
    mcp_host::resource(&test).await;
    let body = json!({"name": "app", "owner": "o", "redirect_uris": [REDIRECT]});
    let agent = text(&node.api.post("/v1/agents", &body).await.expect(201), "id");
    for id in [&host.client_id, &agent] {
        let elsewhere = Host::with_id(&test, id).await;
        assert_error_page(
            &browser.get(&elsewhere.authorize_url(&[])).await,
            400,
            "client_id is unknown",
        );
    }
    let of_test = Host::register(&test).await;
    let response = returned(&of_test.ask(browser, &[]).await.press(browser, "allow").await);
    assert_eq!(response["iss"], issuer_of(&test).await);

    let (org, other) = node.tenant("Other", "live").await;
    let of_other = Host::register(&other).await;
    let root = text(&node.api.get("/v1/session").await.expect(200), "organization_id");
    for (browser, host, path) in [
        (browser, &of_other, format!("/sign-in/{org}?")),
        (&Browser::new(&host.url), &host, format!("/sign-in/{root}?")),
    ] {
        let url = host.authorize_url(&[]);
        for response in
            [browser.get(&url).await, browser.post_form(&url, &[("decision", "allow")]).await]
        {
            assert!(
                response.header("location").is_some_and(|to| to.starts_with(&path)),
                "{response:?}"
            );
        }
    }
    node.stop().await;
}
