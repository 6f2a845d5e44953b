//! The three kinds of client (agents, metadata documents and dynamic registrations), and the
//! setting that allows them.

use std::{
    future::IntoFuture,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use axum::{
    Json, Router,
    extract::Path,
    http::StatusCode,
    response::{IntoResponse, Redirect},
    routing::get,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::consent::assert_error_page;
use crate::testkit::{
    browser::{Browser, Person},
    harness::{Caller, TestNode, TestResponse, assert_fields, text},
    mcp_host::{self, Host, REDIRECT, shown},
};

/// Serves client metadata documents, each named after its defect.
struct Documents {
    url: String,
    fetches: Arc<AtomicUsize>,
    _server: AbortOnDropHandle<std::io::Result<()>>,
}

impl Documents {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let fetches = Arc::new(AtomicUsize::new(0));
        let (base, count) = (url.clone(), Arc::clone(&fetches));
        let serve = move |Path(name): Path<String>| async move {
            count.fetch_add(1, SeqCst);
            let mut document = json!({
                "client_id": format!("{base}/{name}"), "client_name": "Docs\u{202e} <b>Host</b>",
                "logo_uri": format!("{base}/logo"), "redirect_uris": ["http://127.0.0.1/callback"],
            });
            match name.as_str() {
                "moved" => return Redirect::temporary("/good").into_response(),
                "down" => return StatusCode::BAD_GATEWAY.into_response(),
                "large" => document["padding"] = "x".repeat(5 * 1024).into(),
                "borrowed" => document["client_id"] = format!("{base}/good").into(),
                _ => {}
            }
            Json(document).into_response()
        };
        let server = axum::serve(listener, Router::new().route("/{name}", get(serve)));
        Self { url, fetches, _server: AbortOnDropHandle::new(tokio::spawn(server.into_future())) }
    }

    async fn host(&self, admin: &Caller, name: &str) -> Host {
        Host::with_id(admin, &format!("{}/{name}", self.url)).await
    }
}

async fn set_clients(admin: &Caller, clients: Value) -> TestResponse {
    admin.patch("/v1/settings", &json!({"clients": clients})).await
}

/// Returns the `--clients` value from the command that a page suggests.
fn advised(page: &TestResponse) -> Value {
    let page = shown(page);
    let (_, rest) = page.split_once("authrai org settings update --clients '").expect("a command");
    serde_json::from_str(rest.split_once('\'').expect("a quote").0).expect("JSON")
}

#[tokio::test]
async fn a_document_is_fetched_for_people_only_and_its_host_gets_one_agent() {
    let (node, documents) = (TestNode::start().await, Documents::start().await);
    let (admin, fetches) = (&node.api, || documents.fetches.load(SeqCst));
    mcp_host::resource(admin).await;
    let (host, browser) = (
        documents.host(admin, "good").await,
        &Person::new(admin, "Sam", &["member"]).await.browser,
    );
    assert_eq!(Browser::new(&admin.url).get(&host.authorize_url(&[])).await.status, 303);
    assert!(host.redeem("rai_ac_x", &[]).await.status.is_client_error());
    set_clients(admin, json!({"documents": [format!("{}/go", documents.url)]})).await.expect(200);
    let rejected = browser.get(&host.authorize_url(&[])).await;
    assert_error_page(&rejected, 403, "does not allow this application");
    assert_eq!(fetches(), 0);

    set_clients(admin, advised(&rejected)).await.expect(200);
    let page = host.ask(browser, &[]).await.text;
    assert!(page.contains("Docs\\u202e &lt;b&gt;Host&lt;/b&gt;from 127.0.0.1:"), "{page}");
    host.connect(browser, &[]).await;
    let token = text(&host.connect(browser, &[]).await, "access_token");
    let agents = admin.get("/v1/agents").await.expect(200);
    assert_eq!((fetches(), &agents["total"]), (1, &json!(1)));
    let expected = json!({"name": "127.0.0.1", "owner": "hosts", "client_metadata_url": host.client_id, "is_host": true});
    assert_fields(&agents["data"][0], expected);

    admin.delete(&format!("/v1/agents/{}", text(&agents["data"][0], "id"))).await.expect(200);
    assert_ne!(admin.verdict(&token).await, "valid");
    assert_error_page(&browser.get(&host.authorize_url(&[])).await, 403, "--client-metadata-url");
    let renamed = documents.host(admin, "good?again").await.authorize_url(&[]);
    assert_error_page(&browser.get(&renamed).await, 403, "--client-metadata-url");
    let registered = Host::register(admin).await.authorize_url(&[]);
    assert_error_page(&browser.get(&registered).await, 403, "is revoked");

    let mut agent =
        json!({"name": "again", "owner": "hosts", "client_metadata_url": host.client_id});
    admin.post("/v1/agents", &agent).await.expect(201);
    host.connect(browser, &[]).await;

    let pinned = documents.host(admin, "down").await;
    agent["client_metadata_url"] = pinned.client_id.clone().into();
    agent["redirect_uris"] = json!([REDIRECT]);
    admin.post("/v1/agents", &agent).await.expect(201);
    pinned.connect(browser, &[]).await;
    assert_eq!(fetches(), 1);

    set_clients(admin, json!({"documents": null})).await.expect(200);
    let browser = &Person::new(admin, "Kim", &["member"]).await.browser;
    for (name, words) in
        [("moved", "a redirect"), ("large", "too large"), ("borrowed", "its own URL")]
    {
        let url = documents.host(admin, name).await.authorize_url(&[]);
        assert_error_page(&browser.get(&url).await, 400, words);
    }
    let url = documents.host(admin, "moved").await.authorize_url(&[]);
    let mut attempts = 0;
    while browser.get(&url).await.status != 429 {
        attempts += 1;
        assert!(attempts < 200, "the fetches of one person have no limit");
    }
    assert_eq!(fetches(), 4 + attempts, "no error is cached");
    node.stop().await;
}

#[tokio::test]
async fn outside_development_only_known_hosts_and_public_addresses_are_fetched() {
    let node = TestNode::start_with(&[
        ("oauth.private_hosts", ""),
        ("oauth.any_client_document", "false"),
    ])
    .await;
    let admin = &node.api;
    mcp_host::resource(admin).await;
    let browser = &Person::new(admin, "Sam", &["member"]).await.browser;
    let visit =
        async |id: &str| browser.get(&Host::with_id(admin, id).await.authorize_url(&[])).await;
    let known = admin.get("/v1/settings").await.expect(200)["clients"]["documents"].clone();
    assert_eq!(known[0], "https://claude.ai/oauth/mcp-oauth-client-metadata");
    assert_error_page(
        &visit("https://claude.ai.evil.example/oauth/x").await,
        403,
        "does not allow",
    );
    assert_error_page(&visit("https://chatgpt.com/oauth/../share/x").await, 400, "segments");

    set_clients(admin, json!({"documents": ["*"]})).await.expect(200);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    for (origin, words) in [
        ("http://127.0.0.1", "must be an https URL"),
        ("https://127.0.0.1", "private address"),
        ("https://localhost", "private address"),
        ("https://0x7f.1", "canonical form"),
    ] {
        assert_error_page(&visit(&format!("{origin}:{port}/client.json")).await, 400, words);
    }
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err(), "the guard let a connection through");

    for wrong in
        [json!({"redirects": ["*"]}), json!({"documents": ["claude.ai"]}), json!({"other": 1})]
    {
        set_clients(admin, wrong).await.expect_problem(422, "validation_failed");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_registration_writes_nothing_and_the_settings_apply_at_each_consent() {
    let node = TestNode::start().await;
    let admin = &node.api;
    mcp_host::resource(admin).await;
    let browser = &Person::new(admin, "Sam", &["member"]).await.browser;
    let events = async || admin.get("/v1/audit?limit=1").await.expect(200)["total"].clone();
    let (before, host) = (events().await, Host::register(admin).await);
    let cursor = "cursor://anysphere.cursor-mcp/oauth/callback";
    let metadata = |port: u16| {
        let uris = json!([cursor, "https://evil.example/", format!("http://localhost:{port}/cb")]);
        json!({"client_name": "Cursor", "redirect_uris": uris, "token_endpoint_auth_method": "client_secret_post"})
    };
    let response = host.registration(&metadata(1)).await;
    assert_eq!(response.header("access-control-allow-origin"), Some("*"));
    let client = response.expect(201);
    let uris = [cursor, "http://localhost:1/cb"];
    assert_fields(
        &client,
        json!({"redirect_uris": uris, "token_endpoint_auth_method": "client_secret_post"}),
    );
    assert_eq!(host.registration(&metadata(2)).await.expect(201)["client_id"], client["client_id"]);
    for (wrong, error) in [
        (
            json!({"redirect_uris": ["https://evil.example/", "javascript:alert(1)"]}),
            "invalid_redirect_uri",
        ),
        (
            json!({"redirect_uris": [REDIRECT], "padding": "x".repeat(9000)}),
            "invalid_client_metadata",
        ),
        (json!([REDIRECT]), "invalid_client_metadata"),
        (
            json!({"redirect_uris": [REDIRECT], "authorization_details": []}),
            "invalid_client_metadata",
        ),
    ] {
        assert_eq!(host.registration(&wrong).await.expect(400)["error"], error);
    }
    assert_eq!(events().await, before);

    let other =
        Host { client_id: text(&client, "client_id"), redirect_uri: cursor.into(), ..host.clone() };
    other.connect(browser, &[]).await;
    host.connect(browser, &[]).await;
    let agents = admin.get("/v1/agents").await.expect(200);
    assert_eq!((&agents["total"], &agents["data"][0]["name"]), (&json!(1), &json!("unverified")));

    let metadata = async || admin.get("/.well-known/oauth-authorization-server").await.expect(200);
    let found = metadata().await;
    assert_eq!(found["registration_endpoint"], text(&found, "issuer") + "/oauth/register");
    for stricter in [json!({"redirects": []}), json!({"dynamic_registration": false})] {
        set_clients(admin, stricter).await.expect(200);
        let rejected = browser.get(&host.authorize_url(&[])).await;
        assert_error_page(&rejected, 403, "Your organization");
        assert!(
            host.registration(&json!({"redirect_uris": [REDIRECT]})).await.status.is_client_error()
        );
        set_clients(admin, advised(&rejected)).await.expect(200);
        host.ask(browser, &[]).await;
    }
    set_clients(admin, json!({"dynamic_registration": false})).await.expect(200);
    assert_eq!(metadata().await["registration_endpoint"], Value::Null);

    own_agent_needs_its_credential_unless_it_is_public(admin, browser).await;
    node.stop().await;
}

async fn own_agent_needs_its_credential_unless_it_is_public(admin: &Caller, browser: &Browser) {
    let mut body =
        json!({"name": "Reports", "owner": "o", "redirect_uris": ["http://app.example/cb"]});
    admin.post("/v1/agents", &body).await.expect_problem(422, "validation_failed");
    body["redirect_uris"] = json!(["https://app.example/cb?team=1"]);
    let agent = admin.post("/v1/agents", &body).await.expect(201);
    let host = Host::with_id(admin, &text(&agent, "id")).await;
    let host = Host { redirect_uri: "https://app.example/cb?team=1".into(), ..host };
    let code = host.code(browser, &[]).await;
    host.redeem(&code, &[]).await.expect(401);
    host.redeem(&code, &[("client_secret", &text(&agent, "secret_key"))]).await.expect(200);

    let path = format!("/v1/agents/{}", host.client_id);
    admin
        .patch(&path, &json!({"public_client": true, "allowed_scope": ["files.write"]}))
        .await
        .expect(200);
    assert_eq!(host.connect(browser, &[("scope", "files.*")]).await["scope"], "files.write");
    admin.patch(&path, &json!({"status": "paused"})).await.expect(200);
    assert_error_page(&browser.get(&host.authorize_url(&[])).await, 403, "--status active");
}
