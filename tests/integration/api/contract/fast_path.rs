//! The fast path must return the same responses as the router.

use std::sync::Arc;

use authrai_api_base::app::Parts;
use axum::{
    Router,
    body::Body,
    http::{Request, StatusCode},
};
use futures_util::FutureExt;
use reqwest::{Method, header};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use tower::ServiceExt;

use crate::testkit::harness::{Caller, TestNode, caller_of, router_of, text};

const JSON: (&str, &str) = ("content-type", "application/json");
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

/// A node with one live and one revoked token, and an unauthenticated client for each path.
struct BothPaths {
    node: TestNode,
    callers: [Caller; 2],
    live: String,
    revoked: String,
}

impl BothPaths {
    async fn start() -> Self {
        let node = TestNode::start().await;
        let agent = node.api.agent("a").await;
        let (live, _) = node.api.token(&agent, &["db.*", "web.read"]).await;
        let (revoked, id) = node.api.token(&agent, &["db.read"]).await;
        node.api.post("/v1/tokens/revoke", &json!({ "token_id": id })).await.expect(200);
        let router = caller_of(&node, Parts::clone(node.server().app())).await;
        Self { callers: [node.api.with_key(None), router.with_key(None)], node, live, revoked }
    }

    /// Sends a request down both paths, asserts that the responses are equal, and returns their
    /// status.
    async fn compare(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> u16 {
        let mut responses = Vec::new();
        for caller in &self.callers {
            let request = caller.request(method.clone(), path).header("x-request-id", "r1");
            let request =
                headers.iter().fold(request, |all, (name, value)| all.header(*name, *value));
            let response = request.body(body.to_owned()).send().await.expect("a response");
            let (status, mut headers) = (response.status().as_u16(), response.headers().clone());
            headers.remove(header::DATE);
            responses.push((status, headers, response.text().await.expect("a body")));
        }
        assert_eq!(responses[0], responses[1], "{method} {path} {headers:?} {body}");
        responses[0].0
    }
}

/// Without this, the comparisons below could be comparing the router with itself.
#[tokio::test]
async fn only_verifications_take_the_fast_path() {
    let node = TestNode::start().await;
    let app = node.server().app().clone();
    let api = tokio::task::spawn_blocking(move || authrai_api::of(&app)).await.expect("an API");
    let api = Arc::new(api.map_router(|_| Router::new().fallback(StatusCode::IM_A_TEAPOT)));
    for (path, is_fast) in [
        ("/v1/tokens/verify", true),
        ("/v1/tokens/verify/batch", true),
        ("/v1/forward-auth", true),
        ("/v1/forward-auth/a/b", true),
        ("/oauth/introspect", true),
        ("/o/x/live/oauth/introspect", true),
        ("/v1/tokens", false),
        ("/v1/tokens/revoke", false),
        ("/oauth/token", false),
        ("/o/x/live/oauth/token", false),
        ("/v1/agents", false),
    ] {
        let request = Request::post(path).body(Body::empty()).expect("a request");
        let status = Arc::clone(&api).handle(request).await.status();
        assert_eq!(status != StatusCode::IM_A_TEAPOT, is_fast, "{path}");
    }
    node.stop().await;
}

#[tokio::test]
async fn both_paths_agree_on_verification() {
    let ways = BothPaths::start().await;
    let live = &ways.live;
    let with = |mut conditions: Value| {
        conditions["token"] = json!(live);
        conditions.to_string()
    };
    let bodies = [
        with(json!({})),
        with(json!({ "required_scope": ["db.write"], "environment": "live" })),
        with(json!({ "required_scope": ["pay.all"] })),
        with(json!({ "required_scope": vec![0; 1_000] })),
        with(json!({ "environment": "test" })),
        with(json!({ "target_service": "billing", "required_scope": null })),
        with(json!({ "environment": "other", "extra": 1 })),
        json!({ "token": ways.revoked }).to_string(),
        json!({ "token": format!("{live}x") }).to_string(),
        json!({ "token": null }).to_string(),
        format!(r#"{{"token":"{live}","token":"{live}"}}"#),
        format!(r#"{{"\u0074oken":"{}"}}"#, live.replacen('r', "\\u0072", 1)),
        format!(r#"{{"token":"{live}"}} x"#),
        String::new(),
    ];
    for body in bodies.iter().chain(&shapes(live)) {
        ways.compare(Method::POST, "/v1/tokens/verify", &[JSON], body).await;
    }
    let session = ways.node.api.send(Method::POST, "/v1/session", None).await;
    let cookie = session.header("set-cookie").and_then(|text| text.split(';').next());
    for (path, extra, status) in [
        ("", ("authrai-min-index", "0"), 200),
        ("", ("content-encoding", "gzip"), 415),
        ("", ("cookie", cookie.expect("a session")), 403),
        ("?token=x", ("accept", "*/*"), 422),
    ] {
        let path = format!("/v1/tokens/verify{path}");
        assert_eq!(ways.compare(Method::POST, &path, &[JSON, extra], &bodies[0]).await, status);
    }
    let tokens = vec![json!({ "token": "x", "required_scope": vec!["a"; 64] }); 100];
    let batch = json!({ "tokens": tokens }).to_string();
    ways.compare(Method::POST, "/v1/tokens/verify/batch", &[JSON], &batch).await;
    ways.node.stop().await;
}

#[tokio::test]
async fn both_paths_agree_on_forward_auth() {
    let ways = BothPaths::start().await;
    let conditions = ("x-authrai-conditions", "scope=db.read");
    for (token, status) in [(&ways.live, 200), (&ways.revoked, 401)] {
        let headers = [("authorization", &*format!("Bearer {token}")), conditions];
        for method in [Method::GET, Method::HEAD, Method::PATCH, Method::OPTIONS] {
            for path in ["", "?scope=db.read", "/", "/a/b?c=d"] {
                let path = format!("/v1/forward-auth{path}");
                assert_eq!(ways.compare(method.clone(), &path, &headers, "").await, status);
            }
        }
        assert_eq!(ways.compare(Method::GET, "/v1/forward-auths", &headers, "").await, 404);
    }
    ways.node.stop().await;
}

#[tokio::test]
async fn both_paths_agree_on_introspection() {
    let ways = BothPaths::start().await;
    let verdict = ways.node.api.post("/v1/tokens/verify", &json!({ "token": ways.live })).await;
    let org = text(&verdict.expect(200), "organization_id");
    let key = format!("Bearer {}", ways.node.api.key.as_ref().expect("a key"));
    for (base, credential, status) in [
        (format!("/o/{org}/live"), &*key, 200),
        (format!("/o/{org}/live"), "Basic YTpi", 401),
        (format!("/o/{org}/test"), &key, 401),
        (format!("/o/{org}/live/x"), &key, 404),
        ("/o/x/live".into(), &key, 404),
    ] {
        for token in [&ways.live, &ways.revoked] {
            let (path, body) = (format!("{base}/oauth/introspect"), format!("token={token}"));
            let headers = [FORM, ("authorization", credential)];
            assert_eq!(ways.compare(Method::POST, &path, &headers, &body).await, status, "{base}");
        }
    }
    ways.node.stop().await;
}

/// Otherwise, a forged token would be scheduled as often as a valid one, while taking much longer
/// each time.
#[tokio::test]
async fn only_a_token_that_needs_a_signature_check_yields() {
    let ways = BothPaths::start().await;
    let router = router_of(ways.node.server().app().clone()).await;
    let is_answered_at_once = |token: &str| {
        let request = Request::post("/v1/tokens/verify").header(JSON.0, JSON.1);
        let request = request.body(Body::from(json!({ "token": token }).to_string()));
        router.clone().oneshot(request.expect("a request")).now_or_never().is_some()
    };
    assert!(is_answered_at_once(&ways.live));
    assert!(!is_answered_at_once(&format!("{}x", ways.live)));
    ways.node.stop().await;
}

/// Returns bodies that nest the token in every JSON shape up to three levels deep, or surround it
/// with other text.
fn shapes(token: &str) -> Vec<String> {
    const AROUND: [(&str, &str); 7] = [
        (r#"{"token":"#, "}"),
        ("[", "]"),
        (r#"["token","#, "]"),
        (r#"{"token":null,"token":"#, "}"),
        (" ", "\n"),
        ("\u{feff}", ""),
        ("", ","),
    ];
    let wrapped = |inner: &Vec<String>| {
        let wrap = |body: &String| AROUND.map(|(before, after)| format!("{before}{body}{after}"));
        Some(inner.iter().flat_map(wrap).collect())
    };
    std::iter::successors(Some(vec![format!("{token:?}")]), wrapped).take(4).flatten().collect()
}

#[tokio::test]
async fn a_body_that_arrives_in_chunks_is_verified() {
    let node = TestNode::start().await;
    let agent = node.api.agent("a").await;
    let (token, _) = node.api.token(&agent, &["db.read"]).await;
    let body = json!({ "token": token }).to_string();
    let (first, second) = body.split_at(body.len() / 2);
    let length = body.len();
    let head = "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n";
    for parts in [
        vec![format!("{head}Content-Length: {length}\r\n\r\n"), body.clone()],
        vec![format!("{head}Content-Length: {length}\r\n\r\n{first}"), second.into()],
        vec![
            format!("{head}Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{first}\r\n", first.len()),
            format!("{:x}\r\n{second}\r\n0\r\n\r\n", second.len()),
        ],
    ] {
        let address = node.server().address();
        let mut stream = TcpStream::connect(address).await.expect("a connection");
        stream.set_nodelay(true).expect("set");
        for part in &parts {
            stream.write_all(part.as_bytes()).await.expect("sent");
            // Let the node read the first chunk before sending the next.
            tokio::task::yield_now().await;
        }
        let mut response = vec![0; 4096];
        let read = stream.read(&mut response).await.expect("a response");
        let response = String::from_utf8_lossy(&response[..read]);
        assert!(
            response.starts_with("HTTP/1.1 200") && response.contains(r#""valid":true"#),
            "{response}"
        );
    }
    node.stop().await;
}
