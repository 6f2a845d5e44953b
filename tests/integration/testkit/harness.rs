//! The test harness: real in-process nodes on free ports, and clients for them.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    ops::Range,
    path::Path,
    time::{Duration, Instant},
};

use authrai::server::{BootstrapMode, Server};
use authrai_api_base::app::{App, Parts};
use authrai_node::{
    config::{Config, Flag, Profile, SAMPLE_PLANS, Sources},
    requests::setup::{self, DevSetup},
};
use authrai_secrets::{KeyKind, Secret};
use reqwest::{Client, Method, RequestBuilder, StatusCode, header::HeaderMap};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The timeout for every wait in the tests.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until `ready` returns a value.
pub async fn until<T, F>(what: &str, mut ready: impl FnMut() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(value) = ready().await {
            return value;
        }
        assert!(Instant::now() < deadline, "waited {TIMEOUT:?} for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub async fn until_true(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition().await {
        assert!(Instant::now() < deadline, "waited {TIMEOUT:?} for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Asserts that `value` has these fields.
#[track_caller]
pub fn assert_fields(value: &Value, expected: Value) {
    let Value::Object(expected) = expected else { panic!("{expected} is no object") };
    for (name, expected) in expected {
        assert_eq!(value[&name], expected, "{name} in {value}");
    }
}

/// Returns a client builder without root certificates, since loading the system's is slow.
pub fn client_builder() -> reqwest::ClientBuilder {
    authrai_net::install_crypto_provider();
    Client::builder().timeout(TIMEOUT).tls_certs_only([])
}

/// Returns an HTTP client with the settings of a typical service.
pub fn client() -> Client {
    client_builder().build().expect("a client")
}

/// A fully buffered HTTP response.
#[derive(Debug)]
pub struct TestResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub text: String,
}

impl TestResponse {
    /// Sends a request, and reads the whole response.
    pub async fn to(request: RequestBuilder) -> reqwest::Result<Self> {
        let response = request.send().await?;
        let (status, headers) = (response.status(), response.headers().clone());
        Ok(Self { status, headers, text: response.text().await? })
    }

    pub fn json(&self) -> Value {
        // Unlike `from_str`, `parse` runs code that was compiled with optimizations.
        self.text.parse().unwrap_or_else(|error| panic!("{error}: {} {:?}", self.status, self.text))
    }

    /// Asserts the status, and returns the body.
    #[track_caller]
    pub fn expect(&self, status: u16) -> Value {
        assert_eq!(self.status.as_u16(), status, "{}", self.text);
        self.json()
    }

    /// Asserts the status and the code of a problem document, and returns the body.
    #[track_caller]
    pub fn expect_problem(&self, status: u16, code: &str) -> Value {
        let body = self.expect(status);
        let kind = self.headers.get("content-type").and_then(|kind| kind.to_str().ok());
        assert_eq!(kind, Some("application/problem+json"), "{body}");
        assert_eq!(body["status"], status, "{body}");
        assert_eq!(body["code"], code, "{body}");
        body
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

/// A client for one node, with one API key.
#[derive(Clone)]
pub struct Caller {
    pub client: Client,
    pub url: String,
    pub key: Option<String>,
}

impl Caller {
    /// Sends a request. `path` begins with a slash.
    pub async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> TestResponse {
        self.send_with(method, path, body, &[]).await
    }

    /// Sends a request with additional headers.
    pub async fn send_with(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        headers: &[(&str, &str)],
    ) -> TestResponse {
        self.try_send(method, path, body, headers).await.expect("a response")
    }

    /// Sends a request to a node that may not respond.
    pub async fn try_send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        headers: &[(&str, &str)],
    ) -> reqwest::Result<TestResponse> {
        let mut request = self.request(method, path);
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        if let Some(body) = body {
            request = request.json(body);
        }
        TestResponse::to(request).await
    }

    /// Starts building a request with this client's key.
    pub fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.client.request(method, format!("{}{path}", self.url));
        match &self.key {
            Some(key) => request.bearer_auth(key),
            None => request,
        }
    }

    pub async fn get(&self, path: &str) -> TestResponse {
        self.send(Method::GET, path, None).await
    }

    pub async fn post(&self, path: &str, body: &Value) -> TestResponse {
        self.send(Method::POST, path, Some(body)).await
    }

    pub async fn put(&self, path: &str, body: &Value) -> TestResponse {
        self.send(Method::PUT, path, Some(body)).await
    }

    pub async fn patch(&self, path: &str, body: &Value) -> TestResponse {
        self.send(Method::PATCH, path, Some(body)).await
    }

    pub async fn delete(&self, path: &str) -> TestResponse {
        self.send(Method::DELETE, path, None).await
    }

    /// Returns a client for the same node with another key, or none.
    pub fn with_key(&self, key: Option<&str>) -> Self {
        Self { key: key.map(str::to_owned), ..self.clone() }
    }

    /// Creates an organization on `plan`, and returns a client with its first live key. Requires an
    /// operator key.
    pub async fn organization(&self, name: &str, plan: &str) -> Self {
        let body = json!({"name": name, "plan": plan});
        let made = self.post("/v1/organizations", &body).await.expect(201);
        let path = format!("/v1/organizations/{}/api-keys", text(&made, "id"));
        let body = json!({"name": "first", "environment": "live"});
        self.with_key(Some(&text(&self.post(&path, &body).await.expect(201), "key")))
    }

    /// Registers an agent, and returns its id.
    pub async fn agent(&self, name: &str) -> String {
        let body = json!({"name": name, "owner": "engineering"});
        text(&self.post("/v1/agents", &body).await.expect(201), "id")
    }

    /// Requests a token with these fields for a new agent, subject to approval. Returns the
    /// approval id.
    pub async fn approval(&self, fields: &Value) -> String {
        let agent = self.agent("asks").await;
        let rules = json!([{"effect": "require_approval", "agents": [agent]}]);
        self.post("/v1/policies", &json!({"name": "asks", "rules": rules})).await.expect(201);
        let mut request = json!({"agent_id": agent, "scope": ["a"]});
        for (name, value) in fields.as_object().expect("an object") {
            request[name] = value.clone();
        }
        text(&self.post("/v1/tokens", &request).await.expect(202), "approval_id")
    }

    /// Issues a token to `agent`. Returns the token and its id.
    pub async fn token(&self, agent: &str, scope: &[&str]) -> (String, String) {
        let body = json!({"agent_id": agent, "scope": scope});
        let response = self.post("/v1/tokens", &body).await.expect(201);
        (text(&response, "token"), text(&response, "token_id"))
    }

    /// Returns the value of a series from the node's metrics.
    pub async fn metric(&self, series: &str) -> Option<f64> {
        let shown = self.get("/metrics").await.text;
        let line = shown.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        line.map(|value| value.parse().expect("a number"))
    }

    pub async fn count(&self, event: &str) -> u64 {
        let page = self.get(&format!("/v1/audit?event={event}&limit=1")).await.expect(200);
        page["total"].as_u64().unwrap_or_else(|| panic!("no total in {page}"))
    }

    /// Returns the first 100 events of this type.
    pub async fn events(&self, event: &str) -> Vec<Value> {
        let page = self.get(&format!("/v1/audit?event={event}&limit=100")).await.expect(200);
        page["data"].as_array().cloned().expect("a list")
    }

    pub async fn newest(&self, event: &str) -> Value {
        let offset = self.count(event).await.saturating_sub(1);
        let path = format!("/v1/audit?event={event}&limit=1&offset={offset}");
        self.get(&path).await.expect(200)["data"][0].clone()
    }

    /// Verifies `token` as its own resource would. Returns `valid` or the rejection reason.
    pub async fn verdict(&self, token: &str) -> String {
        let body = as_own_resource(token);
        let response = self.with_key(None).post("/v1/tokens/verify", &body).await.expect(200);
        match response["valid"].as_bool() {
            Some(true) => "valid".to_owned(),
            _ => text(&response, "reason"),
        }
    }
}

/// Returns a token's claims, or null if it has none.
pub fn claims_of(token: &str) -> Value {
    authrai_token::read_claims(token, &mut Vec::new()).unwrap_or_default()
}

/// Returns the request with which a token's own resource would verify it.
pub fn as_own_resource(token: &str) -> Value {
    let claims = claims_of(token);
    json!({
        "token": token, "target_service": claims["aud"], "organization_id": claims["org"],
        "environment": claims["env"],
    })
}

/// Returns the string in `field`.
#[track_caller]
pub fn text(value: &Value, field: &str) -> String {
    value[field].as_str().unwrap_or_else(|| panic!("no text {field} in {value}")).to_owned()
}

/// Returns the query parameters that a route requires, each followed by `&`.
pub fn required_query(path: &str) -> &'static str {
    match path {
        "/v1/audit/proof" => "seq=1&",
        "/v1/audit/consistency" => "from=1&to=1&",
        _ => "",
    }
}

/// An in-process node.
pub struct TestNode {
    server: Server,
    /// A client with the development organization's API key.
    pub api: Caller,
    /// A client with the operator key.
    pub operator: Caller,
    folder: TempDir,
}

impl TestNode {
    pub async fn start() -> Self {
        Self::start_with(&[]).await
    }

    /// Starts a new node with these configuration settings.
    pub async fn start_with(settings: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let (server, config) = open(folder.path(), settings).await;
        let [api_key, operator_key] = [KeyKind::ApiLive, KeyKind::Operator].map(Secret::mint);
        let options = DevSetup {
            organization: "development",
            api_key: Some(("development", &api_key)),
            operator_key: Some(&operator_key),
            seed: config.seed(),
            plan: config.dev.plan.as_ref().map(|name| name.0.as_str()),
        };
        setup::development(&server.app().requests, options).await.expect("set up");
        let [api_key, operator_key] = [api_key, operator_key].map(|key| key.expose().to_owned());
        Self::serve(server, folder, api_key, operator_key).await
    }

    async fn serve(
        mut server: Server,
        folder: TempDir,
        api_key: String,
        operator_key: String,
    ) -> Self {
        server.serve();
        let url = format!("http://{}", server.address());
        let api = Caller { client: client(), url, key: Some(api_key) };
        let operator = api.with_key(Some(&operator_key));
        until_true("readiness", async || api.get("/readyz").await.status == 200).await;
        Self { server, api, operator, folder }
    }

    /// Restarts the node on the same data.
    pub async fn restart(self) -> Self {
        self.restart_with(&[]).await
    }

    /// Restarts the node on the same data with these configuration settings.
    pub async fn restart_with(self, settings: &[(&str, &str)]) -> Self {
        let Self { server, api, operator, folder } = self;
        // Box the large stop and start futures, which would otherwise bloat every test's future.
        Box::pin(server.stop()).await.expect("stopped");
        let (server, _) = open(folder.path(), settings).await;
        let (api_key, operator_key) = (api.key.expect("a key"), operator.key.expect("a key"));
        Self::serve(server, folder, api_key, operator_key).await
    }

    /// Changes cluster-wide settings, and confirms the change.
    pub async fn update_settings(&self, mut changes: Value) {
        changes["confirm"] = true.into();
        self.operator.patch("/v1/cluster/settings", &changes).await.expect(200);
    }

    pub async fn stop(self) {
        self.stop_and_keep_folder().await;
    }

    /// Stops the node, and returns the folder with its data directory `data`.
    pub async fn stop_and_keep_folder(self) -> TempDir {
        self.server.stop().await.expect("stopped");
        self.folder
    }

    pub fn server(&self) -> &Server {
        &self.server
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Creates another organization. Returns its id and a client with its own key.
    pub async fn tenant(&self, name: &str, environment: &str) -> (String, Caller) {
        let made = self.operator.post("/v1/organizations", &json!({"name": name})).await;
        let organization = text(&made.expect(201), "id");
        let path = format!("/v1/organizations/{organization}/api-keys");
        let body = json!({"name": "first", "environment": environment});
        let key = text(&self.operator.post(&path, &body).await.expect(201), "key");
        (organization, self.api.with_key(Some(&key)))
    }

    /// Creates a key with these permissions in the development organization.
    pub async fn key(&self, environment: &str, permissions: &[&str]) -> Caller {
        let body =
            json!({"name": "limited", "environment": environment, "permissions": permissions});
        let key = text(&self.api.post("/v1/api-keys", &body).await.expect(201), "key");
        self.api.with_key(Some(&key))
    }
}

/// Opens a node without serving yet.
pub async fn open(folder: &Path, settings: &[(&str, &str)]) -> (Server, Config) {
    let data_dir = folder.join("data").display().to_string();
    let mut keys = BTreeMap::from([
        ("listen", "127.0.0.1:0"),
        ("data_dir", &data_dir),
        // No client fails over to another node.
        ("server.drain_ms", "0"),
        ("plans.offered", SAMPLE_PLANS),
    ]);
    keys.extend(settings.iter().copied());
    let flags = keys
        .into_iter()
        .map(|(key, value)| Flag { flag: key.into(), key: key.into(), value: value.into() })
        .collect();
    let sources = Sources { profile: Profile::Dev, file: None, env: Vec::new(), flags };
    let config = sources.resolve().expect("a configuration").config;
    (Box::pin(Server::start(&config, BootstrapMode::Allowed)).await.expect("a node"), config)
}

/// Builds a router on another thread. Building is slow enough that a node on this thread could lose
/// its lease.
pub async fn router_of(app: App) -> axum::Router {
    tokio::task::spawn_blocking(move || authrai_api::of(&app).router()).await.expect("a router")
}

/// Serves the API of `node` with substitute `parts`.
pub async fn caller_of(node: &TestNode, parts: Parts) -> Caller {
    let router = router_of(App::from(parts)).await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address: SocketAddr = listener.local_addr().expect("an address");
    tokio::spawn(axum::serve(listener, router).into_future());
    Caller { url: format!("http://{address}"), ..node.api.clone() }
}

/// The port range for [`free_address`]. Cluster ports start above it.
pub const SINGLE_PORTS: Range<u16> = 10_000..20_000;

/// Returns an unused loopback address that no other test will get. The port is below the ephemeral
/// range, and a UDP socket on another address reserves it until this process exits.
pub fn free_address() -> SocketAddr {
    // macOS has only one IPv4 loopback address, and containers may lack IPv6.
    let other = if cfg!(target_os = "linux") { "127.0.0.2" } else { "::1" };
    let reserve = |port| {
        let reserved = std::net::UdpSocket::bind((other, port)).ok()?;
        let address = std::net::TcpListener::bind(("127.0.0.1", port)).ok()?.local_addr().ok()?;
        std::mem::forget(reserved);
        Some(address)
    };
    let first = SINGLE_PORTS.start + (std::process::id() % 500) as u16 * 20;
    (first..SINGLE_PORTS.end).chain(SINGLE_PORTS).find_map(reserve).expect("a free port")
}

/// A command's name, and any request that proposes it.
pub type Prepared = (&'static str, RequestBuilder);
