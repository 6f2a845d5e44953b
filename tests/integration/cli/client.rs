//! Tests the `authrai-client` crate, and the CLI built on it, against real nodes.
//!
//! `tests/e2e/sdks/test_sdk_scenarios.py` has the scenarios that all SDKs share.

use std::{sync::Arc, time::Duration};

use authrai_client::{
    Agent, Call, Caller as Verified, Decision, Environment, ErrorKind, Identity, Options, Request,
    Token, Transport, Verifier,
};
use axum::{
    Extension, Router,
    body::Body,
    extract::Request as HttpRequest,
    http::{HeaderMap, Response},
    response::Redirect,
    routing::get,
};
use futures_util::{FutureExt, future::join_all};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    net::TcpListener,
    sync::{Semaphore, mpsc},
};
use tower::ServiceExt;

use crate::testkit::{
    cluster::{Script, caller, signal},
    harness::{Caller, TIMEOUT, TestNode, free_address, text, until_true},
    process::{Node, authrai, output_of, word_in},
};

const SERVICE: &str = "https://reports.example";

/// Returns a transport whose timeout is long enough to avoid spurious retries on a busy machine.
fn transport(urls: &str) -> Transport {
    Transport::new(urls, Options { timeout: Some(10 * TIMEOUT), ..Options::default() }).unwrap()
}

/// Registers an agent that may request scopes under `reports`. Also returns its id.
async fn agent(api: &Caller, urls: &str) -> (Agent, String) {
    let body = json!({"name": "a", "owner": "o", "allowed_scope": ["reports.*"]});
    let made = api.post("/v1/agents", &body).await.expect(201);
    let identity = Identity::secret_key(&text(&made, "id"), &text(&made, "secret_key")).unwrap();
    let issuer = text(&api.get("/v1/session").await.expect(200), "issuer");
    (Agent::new(transport(urls), &issuer, identity).unwrap(), text(&made, "id"))
}

async fn verifier(api: &Caller, transport: Transport, service: &str) -> Verifier {
    let organization = text(&api.get("/v1/session").await.expect(200), "organization_id");
    Verifier::new(transport, service, &organization).unwrap()
}

/// Returns `valid`, or the reason why the token does not allow `reports.read`.
async fn verdict(verifier: &Verifier, token: &str) -> String {
    let verdict = verifier.verify(token, "reports.read").await;
    verdict.map_or_else(|error| error.code().expect("a reason").into(), |_| "valid".into())
}

async fn read_token(agent: &Agent) -> Token {
    agent.token("reports.read").resource(SERVICE).await.unwrap()
}

fn serve(listener: TcpListener, router: Router) -> String {
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

async fn listener() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

/// A proxy to a node that records request headers and holds each response until it gets a permit.
struct Relay {
    url: String,
    answered: Arc<Mutex<Vec<HeaderMap>>>,
    permits: Arc<Semaphore>,
}

impl Relay {
    async fn to(api: &Caller, permits: usize) -> Self {
        let (answered, permits) =
            (Arc::<Mutex<Vec<_>>>::default(), Arc::new(Semaphore::new(permits)));
        let (node, seen, gate) = (api.with_key(None), answered.clone(), permits.clone());
        let pass = async move |request: HttpRequest| {
            let (parts, body) = request.into_parts();
            let sent = node.request(parts.method, parts.uri.path()).headers(parts.headers.clone());
            let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
            let response = sent.body(body).send().await.unwrap();
            seen.lock().push(parts.headers);
            gate.acquire().await.unwrap().forget();
            Response::from(response)
        };
        Self { url: serve(listener().await, Router::new().fallback(pass)), answered, permits }
    }

    fn header(&self, name: &str) -> Vec<Option<String>> {
        let value = |headers: &HeaderMap| Some(headers.get(name)?.to_str().ok()?.to_owned());
        self.answered.lock().iter().map(value).collect()
    }

    fn requests(&self) -> usize {
        self.answered.lock().len()
    }
}

async fn register_service(admin: &Caller) {
    let scopes = json!([{"name": "reports.read"}, {"name": "reports.delete"}]);
    let resource = json!({"identifier": SERVICE, "name": "Reports", "scopes": scopes});
    admin.post("/v1/resources", &resource).await.expect(201);
}

#[tokio::test]
async fn verifications_are_batched_but_never_join_a_request_in_flight() {
    let node = TestNode::start().await;
    let (agent, _) = agent(&node.api, &node.api.url).await;
    let relay = Relay::to(&node.api, 0).await;
    let verifier = verifier(&node.api, transport(&relay.url), SERVICE).await;
    let token = read_token(&agent).await;

    let mut early = Box::pin(verdict(&verifier, token.expose()));
    assert!((&mut early).now_or_never().is_none());
    until_true("the early verdict", async || relay.requests() == 1).await;
    agent.revoke(token.expose()).await.unwrap();
    let mut late = Box::pin(verdict(&verifier, token.expose()));
    assert!((&mut late).now_or_never().is_none());
    relay.permits.add_permits(100);
    assert_eq!([early.await, late.await], ["valid", "revoked"]);

    let (token, before) = (read_token(&agent).await, relay.requests());
    assert!(verdict(&verifier, token.expose()).now_or_never().is_none(), "the first caller leaves");
    let verdicts = join_all((0..150).map(|_| verdict(&verifier, token.expose()))).await;
    assert_eq!((verdicts, relay.requests() - before), (vec!["valid".to_owned(); 150], 2));

    let (longest, longer) = ("x".repeat(8_192), "x".repeat(8_193));
    let tokens = [token.expose(), &longest, &longer, "\0"].repeat(50);
    let verdicts = join_all(tokens.iter().map(|token| verdict(&verifier, token))).await;
    assert_eq!(verdicts, ["valid", "malformed", "malformed", "malformed"].repeat(50));
    node.stop().await;
}

#[tokio::test]
async fn the_layer_returns_401_403_and_503_and_accepts_only_its_own_tokens() {
    let node = TestNode::start().await;
    let (agent, id) = agent(&node.api, &node.api.url).await;
    let up = verifier(&node.api, transport(&node.api.url), SERVICE).await;
    let fail_fast = Options { fail_fast: true, ..Options::default() };
    let nowhere = Transport::new(&format!("http://{}", free_address()), fail_fast).unwrap();
    let down = verifier(&node.api, nowhere, SERVICE).await;
    let call = async |verifier: &Verifier, scope, credentials: &[&str]| {
        let handler = async |Extension(caller): Extension<Verified>| [("agent", caller.agent_id)];
        let router = Router::new().route("/", get(handler)).layer(verifier.require(scope).unwrap());
        let add =
            |request: axum::http::request::Builder, it: &&str| request.header("authorization", *it);
        let request = credentials.iter().fold(HttpRequest::builder(), add).body(Body::empty());
        let response = router.oneshot(request.unwrap()).await.unwrap();
        let shown =
            ["www-authenticate", "retry-after", "agent"].map(|it| response.headers().get(it));
        let shown = shown.into_iter().flatten().next().unwrap().to_str().unwrap();
        format!("{} {shown}", response.status().as_u16())
    };
    let token = read_token(&agent).await;
    let good = &*format!("bearer {}", token.expose());
    let invalid = r#"401 Bearer error="invalid_token", scope="reports.read""#;
    assert_eq!(call(&up, "reports.read", &[good]).await, format!("200 {id}"));
    assert_eq!(call(&up, "reports.read", &[]).await, r#"401 Bearer scope="reports.read""#);
    assert_eq!(call(&up, "reports.read", &["Bearer a"]).await, invalid);
    assert_eq!(call(&up, "reports.read", &[good, "Bearer a"]).await, invalid);
    let insufficient = r#"403 Bearer error="insufficient_scope", scope="b reports.read""#;
    assert_eq!(call(&up, "reports.read b", &[good]).await, insufficient);
    assert_eq!(call(&down, "reports.read", &[good]).await, "503 1");

    let (_, stranger) = node.tenant("stranger", "live").await;
    for (verifier, reason) in [
        (verifier(&node.api, transport(&node.api.url), "other").await, "wrong_target"),
        (verifier(&stranger, transport(&node.api.url), SERVICE).await, "wrong_organization"),
        (up.clone().environment(Environment::Test), "wrong_environment"),
        (up.clone().max_staleness(Duration::MAX), "valid"),
    ] {
        assert_eq!(verdict(&verifier, token.expose()).await, reason);
    }
    let caller = up.verify(token.expose(), "reports.read").await.unwrap();
    let acting = agent.acting_for(caller.expose_token());
    let shown = format!("{token:?} {caller:?} {acting:?} {:?}", acting.token("a"));
    assert!(!shown.contains(&token.expose()[..20]) && shown.contains(token.id()), "{shown}");
    node.stop().await;
}

#[tokio::test]
async fn a_token_goes_only_to_its_resource_and_is_replaced_once_after_a_401() {
    let node = TestNode::start().await;
    let relay = Relay::to(&node.api, 100).await;
    let (agent, _) = agent(&node.api, &relay.url).await;
    let socket = listener().await;
    let resource = format!("http://{}/api", socket.local_addr().unwrap());
    let verifier = verifier(&node.api, transport(&relay.url), &resource).await;
    let router = Router::new()
        .route("/api/reports", get("3").layer(verifier.require("reports.read").unwrap()))
        .route("/api/moved", get(Redirect::temporary("/other")))
        .route("/api/closed", get(axum::http::StatusCode::UNAUTHORIZED));
    let origin = serve(socket, router);
    let fetch = async |path: &str| {
        let response =
            agent.fetch("reports.read", &resource, |http| http.get(format!("{origin}{path}")));
        response.await.map(|it| it.status().as_u16()).map_err(|error| error.kind())
    };

    let trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let traced = authrai_client::with_traceparent(trace.parse().ok(), fetch("/api/reports"));
    assert_eq!(traced.await, Ok(200));
    assert_eq!(relay.header("traceparent"), vec![Some(trace.to_owned()); 2], "agent and service");

    let token = agent.token("reports.read").resource(&resource).await.unwrap();
    node.api.post("/v1/tokens/revoke", &json!({"token": token.expose()})).await.expect(200);
    assert_eq!(fetch("/api/reports").await, Ok(200));
    assert_eq!(fetch("/api/moved").await, Ok(307));
    assert_eq!(fetch("/api/../other").await, Err(ErrorKind::Configuration));
    assert_eq!(node.api.count("token.issued").await, 2);
    assert_eq!(fetch("/api/closed").await, Ok(401));
    assert_eq!(node.api.count("token.issued").await, 3);
    node.stop().await;
}

#[tokio::test]
async fn a_helper_gets_narrower_access_and_is_revoked_with_the_delegated_token() {
    let node = TestNode::start().await;
    register_service(&node.api).await;
    let (planner, planner_id) = agent(&node.api, &node.api.url).await;
    let (helper, helper_id) = agent(&node.api, &node.api.url).await;
    let verifier = verifier(&node.api, transport(&node.api.url), SERVICE).await;
    let delegated = planner.delegate("reports.read files.read", &helper_id).await.unwrap();
    assert_eq!(delegated.missing_scope(), ["files.read"]);

    let own = read_token(&helper).await;
    let acting = helper.acting_for(delegated.expose());
    let token = read_token(&acting).await;
    let caller = verifier.verify(token.expose(), "reports.read").await.unwrap();
    assert_eq!((caller.agent_id, caller.subject), (helper_id, Some(planner_id)));
    let more = acting.token("reports.delete").await.unwrap_err();
    assert_eq!(more.kind(), ErrorKind::Denied, "{more}");
    assert!(more.code().is_some() && more.request_id().is_some(), "{more:?}");

    planner.revoke(delegated.expose()).await.unwrap();
    assert_eq!(verdict(&verifier, token.expose()).await, "origin_revoked");
    assert_eq!(verdict(&verifier, own.expose()).await, "valid");
    node.stop().await;
}

#[tokio::test]
async fn a_call_gets_a_typed_decision_and_a_rejected_token_gets_a_challenge() {
    let node = TestNode::start().await;
    register_service(&node.api).await;
    let rules = json!([
        {"effect": "deny", "tools": ["erase"], "message": "Reports are kept."},
        {"effect": "require_approval", "tools": ["publish"]},
        {"effect": "throttle", "tools": ["print"], "name": "paper", "resources": ["Reports"],
            "per": "agent", "cost": "call.arguments.pages", "limit": 10, "window_seconds": 3600},
    ]);
    node.api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await.expect(201);
    let (agent, agent_id) = agent(&node.api, &node.api.url).await;
    let verifier = verifier(&node.api, transport(&node.api.url), SERVICE).await;
    let (token, pages) = (read_token(&agent).await, json!({"pages": 6}));
    let call = |tool| Call::new(tool, &pages);
    let decide = async |call| verifier.decide(token.expose(), "reports.read", call).await;

    let Ok(Decision::Allowed { caller, seq, .. }) = decide(call("print")).await else { panic!() };
    assert_eq!(caller.agent_id, agent_id);
    assert_eq!(node.api.newest("call.allowed").await["seq"], seq);
    assert!(matches!(decide(call("print")).await, Ok(Decision::Throttled { remaining: 4, .. })));
    let Ok(Decision::Denied { message, .. }) = decide(call("erase")).await else { panic!() };
    assert_eq!(message, "Reports are kept.");

    let publish = call("publish").call_id("1");
    let Ok(Decision::Pending { approval_id, .. }) = decide(publish).await else { panic!() };
    let approver = node.key("live", &["approvals:write"]).await;
    approver.post(&format!("/v1/approvals/{approval_id}/approve"), &json!({})).await.expect(200);
    assert!(matches!(decide(publish.call_id("2")).await, Ok(Decision::Pending { .. })));
    let approved = publish.approval_id(&approval_id);
    assert!(matches!(decide(approved).await, Ok(Decision::Allowed { .. })));
    assert!(matches!(decide(approved).await, Ok(Decision::Denied { .. })));

    assert_eq!(decide(call("no tool")).await.unwrap_err().kind(), ErrorKind::InvalidRequest);
    let narrow = verifier.decide(token.expose(), "reports.write", call("read")).await;
    assert_eq!(narrow.unwrap_err().to_response::<String>().status(), 403);
    agent.revoke(token.expose()).await.unwrap();
    assert_eq!(decide(call("read")).await.unwrap_err().to_response::<String>().status(), 401);
    node.stop().await;
}

#[tokio::test]
async fn a_call_whose_response_was_lost_is_admitted_once() {
    let node = TestNode::start().await;
    register_service(&node.api).await;
    let token = read_token(&agent(&node.api, &node.api.url).await.0).await;
    let (silent, next) = (Relay::to(&node.api, 0).await, Relay::to(&node.api, 100).await);
    let nodes = Transport::new(&format!("{},{}", silent.url, next.url), Options::default());
    let (verifier, arguments) = (verifier(&node.api, nodes.unwrap(), SERVICE).await, json!({}));
    for executions in 1..=2 {
        let decision = verifier.decide(token.expose(), "reports.read", Call::new("a", &arguments));
        assert!(matches!(decision.await, Ok(Decision::Allowed { .. })));
        until_true("the first attempt", async || silent.requests() > 0).await;
        assert_eq!(node.api.count("call.allowed").await, executions);
    }
    node.stop().await;
}

#[tokio::test]
async fn concurrent_callers_share_one_approval() {
    let node = TestNode::start().await;
    let policy = json!({"name": "p", "rules": [{"effect": "require_approval"}]});
    node.api.post("/v1/policies", &policy).await.expect(201);
    let (report, mut reported) = mpsc::unbounded_channel();
    let (agent, _) = agent(&node.api, &node.api.url).await;
    let agent = agent.on_approval(move |approval| report.send(approval.id.clone()).unwrap());
    let waiting = [(); 3].map(|()| tokio::spawn(agent.token("reports.read").into_future()));
    let id = reported.recv().await.unwrap();
    let impatient = agent.token("reports.read").wait(false).await.unwrap_err();
    assert_eq!(impatient.approval().unwrap().id, id);

    let approver = node.key("live", &["approvals:write"]).await;
    approver.post(&format!("/v1/approvals/{id}/approve"), &json!({})).await.expect(200);
    for token in join_all(waiting).await {
        assert_eq!(node.api.verdict(token.unwrap().unwrap().expose()).await, "valid");
    }
    assert_eq!((node.api.count("token.issued").await, reported.len()), (1, 0));
    node.stop().await;
}

#[tokio::test]
async fn a_create_on_an_unresponsive_node_runs_once_and_is_readable_afterward() {
    let node = TestNode::start().await;
    let (silent, next) = (Relay::to(&node.api, 0).await, Relay::to(&node.api, 100).await);
    let nodes =
        Transport::new(&format!("{},{}", silent.url, next.url), Options::default()).unwrap();
    let create = || {
        let request = Request::post("/v1/agents", &json!({"name": "a", "owner": "o"}));
        request.key(node.api.key.as_deref().unwrap())
    };
    nodes.call(create()).await.unwrap();
    until_true("the first attempt", async || silent.requests() > 0).await;
    assert_eq!(node.api.count("agent.created").await, 1);
    nodes.call(create()).await.unwrap();
    assert_eq!(node.api.count("agent.created").await, 2);
    assert!(next.header("authrai-min-index").pop().flatten().is_some());
    node.stop().await;
}

#[tokio::test]
async fn a_certificate_is_trusted_only_with_its_ca_file() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Node::dev(folder.path(), &["--tls"]);
    until_true("the welcome", async || node.printed().contains("Register an agent")).await;
    let printed = node.printed();
    let variable =
        |name| printed.split_whitespace().find_map(|word| word.strip_prefix(name)).unwrap();
    let health = async |ca_file| {
        let options = Options { ca_file, fail_fast: true, ..Options::default() };
        let nodes = Transport::new(variable("AUTHRAI_URL="), options)?;
        nodes.call(Request::new(reqwest::Method::GET, "/healthz")).await
    };
    health(Some(variable("AUTHRAI_CA_FILE=").into())).await.unwrap();
    let rejected = health(None).await.unwrap_err().to_string();
    assert!(rejected.contains("AUTHRAI_CA_FILE"), "{rejected}");
    node.stop();
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_works_while_the_leader_hangs_and_after_it_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    let script = Script::new(dir.path());
    let info = script.start();
    let runtime_dir = tempfile::tempdir().unwrap();
    let run = async |variables: &[(String, String)], words: &[&str]| {
        let mut command = authrai(words);
        command.envs(variables.iter().cloned()).env("XDG_RUNTIME_DIR", runtime_dir.path());
        let output = output_of(command).await;
        assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    // The issuer URL also points to the first node.
    let operator = caller(&info, 0, "operator_key");
    until_true("the first node as the leader", async || {
        operator.post("/v1/cluster/leader", &json!({"node_id": 1})).await.status == 200
    })
    .await;
    let urls = [0, 1, 2].map(|node| text(&info["nodes"][node], "url")).join(",");
    let admin = [("AUTHRAI_URL".into(), urls), ("AUTHRAI_KEY".into(), text(&info, "api_key"))];
    let create = ["agent", "create", "a", "--owner", "o", "--allowed-scope", "a,b"];
    let created = run(&admin, &create).await;
    let pairs = created.split("export ").skip(1).flat_map(str::split_whitespace);
    let secret = ("AUTHRAI_CLIENT_SECRET", created.lines().last().expect("a secret key"));
    let pairs = pairs.filter_map(|pair| pair.split_once('=')).chain([secret]);
    let variables: Vec<_> = pairs.map(|(name, value)| (name.into(), value.into())).collect();
    assert!(variables.contains(&("AUTHRAI_ISSUER".into(), text(&info, "issuer"))), "{created}");

    signal(&info, 0, "-STOP");
    let token = std::panic::AssertUnwindSafe(run(&variables, &["token", "--scope", "a,b"]));
    let token = token.catch_unwind().await;
    signal(&info, 0, "-KILL");
    let token = token.expect("a token");
    assert_eq!(run(&variables, &["token", "--scope", "a,b"]).await, token, "the token is kept");
    let less =
        run(&variables, &["token", "delegate", "--subject-token", &token, "--scope", "a"]).await;
    let verdict = run(&admin, &["token", "verify", &less, "-o", "json"]).await;
    let verdict: Value = serde_json::from_str(&verdict).unwrap();
    assert_eq!(verdict["scope"], json!(["a"]));
    assert_eq!(verdict["agent_id"], word_in(&created, "agent_"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_audit_check_is_reported_and_not_started_again() {
    use std::io::{Read, Write};

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // A second attempt would find the port closed, and report that instead.
    let node = std::thread::spawn(move || {
        let (mut client, _) = listener.accept().unwrap();
        assert!(client.read(&mut [0; 4096]).unwrap() > 0);
        client.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n  \n").unwrap();
    });

    let key = output_of(authrai(&["key", "generate"])).await.stdout;
    let mut command = authrai(&["audit", "check", "--url", &url]);
    command.env("AUTHRAI_KEY", String::from_utf8(key).unwrap().trim());
    let message = String::from_utf8(output_of(command).await.stderr).unwrap();
    assert!(message.contains("interrupted before its verdict"), "{message}");
    node.join().unwrap();
}
