//! Grants after consent: codes, refresh tokens, what a resource learns, and revocation.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use url::form_urlencoded::Serializer;

use crate::testkit::{
    browser::{Browser, Person},
    harness::{Caller, TestNode, TestResponse, assert_fields, text, until_true},
    mcp_host::{self, Host, RESOURCE, VERIFIER},
};

const ALL_SCOPES: (&str, &str) = ("scope", "files.read files.write files.delete");

/// A node with a resource, a registered host, and a person.
pub struct Fixture {
    pub node: TestNode,
    /// The resource's API path.
    pub resource: String,
    pub host: Host,
    pub person: Person,
}

/// The token endpoint's response for a grant.
pub struct Tokens {
    pub access: String,
    pub refresh: String,
    pub claims: Value,
}

impl Tokens {
    pub fn of(body: &Value) -> Self {
        let access = text(body, "access_token");
        let payload = URL_SAFE_NO_PAD.decode(access.split('.').nth(1).expect("a JWT"));
        let claims = serde_json::from_slice(&payload.expect("base64url")).expect("JSON");
        Self { access, refresh: text(body, "refresh_token"), claims }
    }

    pub fn grant_path(&self) -> String {
        format!("/v1/grants/{}", text(&self.claims, "grant_id"))
    }
}

impl Fixture {
    pub async fn start() -> Self {
        let node = TestNode::start().await;
        let resource =
            format!("/v1/resources/{}", text(&mcp_host::resource(&node.api).await, "id"));
        let host = Host::register(&node.api).await;
        let person = Person::new(&node.api, "Ada", &["member"]).await;
        Self { node, resource, host, person }
    }

    /// Has the person grant all scopes to the host.
    pub async fn connect(&self) -> Tokens {
        Tokens::of(&self.host.connect(&self.person.browser, &[ALL_SCOPES]).await)
    }

    /// Returns the length of the log.
    pub fn log_index(&self) -> u64 {
        self.node.server().app().handle.last_log_index()
    }

    /// Asserts that the grant issues no more tokens and that its token is invalid.
    pub async fn assert_ended(&self, host: &Host, tokens: &Tokens) {
        assert_ne!(self.node.api.verdict(&tokens.access).await, "valid");
        assert_error(&host.refresh(&tokens.refresh).await, 400, "invalid_grant");
        self.node.api.get(&tokens.grant_path()).await.expect_problem(404, "not_found");
    }
}

#[track_caller]
pub fn assert_error(response: &TestResponse, status: u16, error: &str) {
    assert_eq!(response.expect(status)["error"], error, "{}", response.text);
}

/// Returns a new person's grant for a resource with the scope `a`. `admin` creates the person, and
/// `api` selects the environment.
pub async fn any_grant(admin: &Caller, api: &Caller, resource: &str) -> Tokens {
    let (host, person) = (Host::register(api).await, Person::new(admin, "Eve", &["member"]).await);
    Tokens::of(&host.connect(&person.browser, &[("resource", resource), ("scope", "a")]).await)
}

/// Returns a request for each grant command that every node must see.
pub async fn requests_for_every_node(api: &Caller) -> Vec<(&'static str, RequestBuilder)> {
    mcp_host::resource(api).await;
    let (host, person) = (Host::register(api).await, Person::new(api, "Eve", &["member"]).await);
    let (browser, service) = (&person.browser, [("resource", RESOURCE)]);
    let connect = async || Tokens::of(&host.connect(browser, &service).await);
    let form = |url: &str, fields: &[(&str, &str)]| {
        let body = Serializer::new(String::new()).extend_pairs(fields).finish();
        browser
            .request(Method::POST, url)
            .header("content-type", "application/x-www-form-urlencoded")
            .body(body)
    };
    let as_host = |endpoint: &str, fields: &[(&str, &str)]| {
        let fields = [&[("client_id", host.client_id.as_str())], fields].concat();
        form(&format!("{}/oauth/{endpoint}", host.url), &fields)
    };
    let (page, code) = (host.ask(browser, &service).await, host.code(browser, &service).await);
    let fields = page.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let allow: Vec<_> = fields.chain([("decision", "allow")]).collect();
    host.redeem(&code, &[]).await.expect(200);
    let again = [
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", &host.redirect_uri),
        ("code_verifier", VERIFIER),
    ];
    vec![
        ("Consent", form(&page.action, &allow)),
        ("EndGrant", api.request(Method::DELETE, &connect().await.grant_path())),
        ("RevokeRefreshToken", as_host("revoke", &[("token", &connect().await.refresh)])),
        ("ReportReuse", as_host("token", &again)),
    ]
}

/// Posts a form to an endpoint of the host's authorization server, with `caller`'s key if it has
/// one.
pub async fn post(
    caller: &Caller,
    host: &Host,
    endpoint: &str,
    form: &[(&str, &str)],
) -> TestResponse {
    let path = format!("{}/oauth/{endpoint}", host.url.trim_start_matches(&caller.url));
    let body = Serializer::new(String::new()).extend_pairs(form).finish();
    TestResponse::to(caller.request(Method::POST, &path).body(body)).await.expect("a response")
}

/// Retries a request until the log does not grow, since the node makes occasional writes of its
/// own.
pub async fn assert_no_write(scene: &Fixture, request: impl AsyncFn()) {
    for _ in 0..5 {
        let before = scene.log_index();
        request().await;
        if scene.log_index() == before {
            return;
        }
    }
    panic!("the request writes to the log");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_is_bound_to_its_request_and_reuse_revokes_the_grant() {
    let scene = Fixture::start().await;
    let Fixture { node, host, person, .. } = &scene;
    let code = host.code(&person.browser, &[]).await;
    let other_verifier = VERIFIER.replace('d', "e");
    for (change, status, error) in [
        (("code_verifier", other_verifier.as_str()), 400, "invalid_grant"),
        (("redirect_uri", "http://127.0.0.1:3001/callback"), 400, "invalid_grant"),
        (("client_id", "https://other.example/client"), 400, "invalid_grant"),
        (("code", "rai_ac_AAAA"), 400, "invalid_grant"),
        (("code_verifier", ""), 400, "invalid_request"),
        (("client_id", ""), 401, "invalid_client"),
        (("client_secret", "guess"), 401, "invalid_client"),
    ] {
        let rejected = async || assert_error(&host.redeem(&code, &[change]).await, status, error);
        assert_no_write(&scene, rejected).await;
    }
    // The client has authenticated here, so the node records the denial.
    let elsewhere = host.redeem(&code, &[("resource", "https://other.example/mcp")]).await;
    assert_error(&elsewhere, 400, "invalid_target");
    assert_error(&host.refresh(&code).await, 400, "invalid_grant");

    let body = host.redeem(&code, &[("resource", RESOURCE)]).await.expect(200);
    assert_fields(&body, json!({"expires_in": 900, "scope": "files.read"}));
    let tokens = Tokens::of(&body);
    let agent = &tokens.claims["client_id"];
    assert_fields(
        &tokens.claims,
        json!({"sub": person.id, "aud": RESOURCE, "act": {"sub": agent}}),
    );
    let wrong = host.redeem(&code, &[("code_verifier", &other_verifier)]).await;
    assert_error(&wrong, 400, "invalid_grant");
    assert_eq!(node.api.verdict(&tokens.access).await, "valid");

    assert_error(&host.redeem(&code, &[]).await, 400, "invalid_grant");
    assert_no_write(&scene, async || scene.assert_ended(host, &tokens).await).await;

    let code = host.code(&person.browser, &[]).await;
    let responses = join_all((0..4).map(|_| host.redeem(&code, &[]))).await;
    let (won, lost): (Vec<_>, Vec<_>) = responses.iter().partition(|it| it.status == 200);
    assert_eq!(won.len(), 1);
    for response in lost {
        assert_error(response, 400, "invalid_grant");
    }
    scene.assert_ended(host, &Tokens::of(&won[0].json())).await;
    assert_eq!(node.api.count("grant.reuse_detected").await, 2);
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refreshes_can_race_and_give_only_what_is_still_allowed() {
    let scene = Fixture::start().await;
    let Fixture { node, host, resource, .. } = &scene;
    let first = scene.connect().await;
    for response in join_all((0..8).map(|_| host.refresh(&first.refresh))).await {
        assert_eq!(Tokens::of(&response.expect(200)).refresh, first.refresh);
    }
    assert_eq!(node.api.verdict(&first.access).await, "valid");

    let refresh = async |more: &[(&str, &str)]| {
        let usual = [("grant_type", "refresh_token"), ("refresh_token", first.refresh.as_str())];
        host.token(&[&usual, more].concat()).await
    };
    let scope = async |more: &[(&str, &str)]| text(&refresh(more).await.expect(200), "scope");
    assert_eq!(scope(&[("scope", "files.write mail.send offline_access")]).await, "files.write");
    assert_error(&refresh(&[("scope", "mail.send")]).await, 400, "invalid_scope");
    assert_error(&refresh(&[("resource", "https://other.example")]).await, 400, "invalid_target");
    assert_error(&refresh(&[("client_id", "dcr_other")]).await, 400, "invalid_grant");

    let scopes = json!([{"name": "files.read"}, {"name": "files.write"}, {"name": "files.share"}]);
    node.api.patch(resource, &json!({"scopes": scopes, "token_ttl": 60})).await.expect(200);
    let longer = refresh(&[("ttl", "3600")]).await.expect(200);
    assert_fields(&longer, json!({"expires_in": 60, "scope": "files.read files.write"}));
    let restrict = async |effect: &str, scope: &str| {
        let policy = json!({"name": effect, "rules": [{"effect": effect, "scopes": [scope]}]});
        format!(
            "/v1/policies/{}",
            text(&node.api.post("/v1/policies", &policy).await.expect(201), "id")
        )
    };
    restrict("require_approval", "files.write").await;
    assert_eq!(scope(&[]).await, "files.read");
    let denial = restrict("deny", "files.read").await;
    assert_error(&refresh(&[]).await, 400, "invalid_scope");
    node.api.delete(&denial).await.expect(200);
    assert_eq!(scope(&[]).await, "files.read");

    node.api.delete(resource).await.expect(200);
    assert_error(&refresh(&[]).await, 400, "invalid_grant");
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_revocation_waits_for_every_node_and_a_bogus_one_writes_nothing() {
    let scene = Fixture::start().await;
    let (tokens, stranger) = (scene.connect().await, scene.node.api.with_key(None));
    let revoke = async |token: &str| {
        let form = [("client_id", scene.host.client_id.as_str()), ("token", token)];
        assert_eq!(post(&stranger, &scene.host, "revoke", &form).await.status, 200);
    };
    revoke(&tokens.refresh).await;
    scene.assert_ended(&scene.host, &tokens).await;
    let length = scene.log_index();
    revoke(&tokens.refresh).await;
    assert!(scene.log_index() > length);
    assert_no_write(&scene, async || revoke("rai_rt_AAAA").await).await;
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_per_grant_are_rate_limited() {
    let scene = Fixture::start().await;
    let (greedy, other) = (scene.connect().await, scene.connect().await);
    until_true("a refresh is rejected", async || {
        let responses = join_all((0..20).map(|_| scene.host.refresh(&greedy.refresh))).await;
        responses.iter().any(|it| it.status == 429 && it.text.contains("requests for one grant"))
    })
    .await;
    until_true("the other grant works", async || {
        scene.host.refresh(&other.refresh).await.status == 200
    })
    .await;
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resource_learns_only_its_configured_claims_about_a_person() {
    let scene = Fixture::start().await;
    let Fixture { node, host, resource, .. } = &scene;
    let name = "Zoë, 100%";
    let body = json!({"name": name, "email": "zoe+ai@example.com", "roles": ["member"]});
    let link = text(&node.api.post("/v1/people", &body).await.expect(201), "sign_in_url");
    let browser = Browser::new(&node.api.url);
    browser.open_link(&link).await;
    let gate =
        format!("/v1/forward-auth?resource={}", resource.trim_start_matches("/v1/resources/"));
    for (claims, shown, headers) in [
        (json!([]), json!([null, null]), ["", ""]),
        (json!(["name"]), json!([name, null]), ["Zo%C3%AB%2C%20100%25", ""]),
        (json!(["email"]), json!([null, "zoe+ai@example.com"]), ["", "zoe%2Bai@example.com"]),
    ] {
        node.api.patch(resource, &json!({"person_claims": claims})).await.expect(200);
        let tokens = Tokens::of(&host.connect(&browser, &[]).await);
        let inspect = async |token| post(&node.api, host, "introspect", &[("token", token)]).await;
        let found = inspect(&tokens.access).await.expect(200);
        for body in [&tokens.claims, &found] {
            assert_eq!(json!([body["name"], body["email"]]), shown);
        }
        assert_eq!(inspect(&tokens.refresh).await.expect(200), json!({"active": false}));
        let passed = node.api.with_key(Some(&tokens.access)).get(&gate).await;
        assert_eq!(
            ["x-authrai-name", "x-authrai-email"].map(|it| passed.header(it)),
            headers.map(Some)
        );
        assert_eq!(passed.header("x-authrai-grant"), found["grant_id"].as_str());
        assert_eq!(found["grant_id"], tokens.claims["grant_id"]);
    }
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_is_listed_until_it_is_revoked_with_all_its_descendants() {
    let scene = Fixture::start().await;
    let Fixture { node: TestNode { api, .. }, host, person, resource } = &scene;
    let service =
        api.post("/v1/agents", &json!({"name": "files", "owner": "it"})).await.expect(201);
    api.patch(resource, &json!({"agent_id": service["id"]})).await.expect(200);
    let (ended, kept) = (scene.connect().await, scene.connect().await);
    let colleague = Person::new(api, "Bob", &["member"]).await;
    let of_colleague = Tokens::of(&host.connect(&colleague.browser, &[]).await);
    let (id, secret) = (text(&service, "id"), text(&service, "secret_key"));
    mcp_host::open_resource(api, "https://storage.example.com", &["files.read"]).await;
    let rules = json!([{"effect": "allow", "target_services": ["https://storage.example.com"]}]);
    api.post("/v1/policies", &json!({"name": "Storage", "rules": rules})).await.expect(201);
    let exchange = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("subject_token", &ended.access),
        ("resource", "https://storage.example.com"),
        ("client_id", &id),
        ("client_secret", &secret),
    ];
    let derived = text(&host.token(&exchange).await.expect(200), "access_token");

    let names = json!({"person_name": "Ada", "client_name": "Test Host", "resource_name": "Files"});
    assert_fields(&api.get(&ended.grant_path()).await.expect(200), names);
    let total = async |path: String| api.get(&path).await.expect(200)["total"].clone();
    let (grant, agent) = (text(&ended.claims, "grant_id"), text(&ended.claims, "client_id"));
    assert_eq!(total(format!("/v1/grants?agent_id={agent}")).await, 3);
    assert_eq!(total(format!("/v1/grants?agent_id={id}")).await, 0);
    assert_eq!(total(format!("/v1/grants?person_id={}", person.id)).await, 2);
    let of_resource = resource.replace("/v1/resources/", "/v1/grants?resource_id=");
    assert_eq!(total(of_resource).await, 3);
    assert_eq!(total(format!("/v1/grants?resource_id={}", grant.replace("grt_", "res_"))).await, 0);
    assert_eq!(total(format!("/v1/tokens?grant_id={grant}")).await, 2);
    let of_test = scene.node.key("test", &["grants:read", "grants:write"]).await;
    let listed = of_test.get(&format!("/v1/grants?person_id={}", person.id)).await;
    assert_eq!(listed.expect(200)["total"], 0);
    of_test.delete(&ended.grant_path()).await.expect_problem(404, "not_found");

    let own = format!("/v1/me/grants/{grant}");
    colleague.browser.delete(&own).await.expect_problem(404, "not_found");
    person.browser.delete(&own).await.expect(200);
    scene.assert_ended(host, &ended).await;
    assert_eq!(api.verdict(&derived).await, "origin_revoked");
    assert_eq!(api.verdict(&kept.access).await, "valid");

    api.patch(&person.path(), &json!({"status": "suspended"})).await.expect(200);
    api.patch(&person.path(), &json!({"status": "active"})).await.expect(200);
    scene.assert_ended(host, &kept).await;
    assert_eq!(total("/v1/grants".into()).await, 1);
    api.delete(&format!("/v1/agents/{agent}")).await.expect(200);
    scene.assert_ended(host, &of_colleague).await;
    scene.node.stop().await;
}
