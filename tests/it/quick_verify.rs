//! The short way of a verification gives the same answers as the general way.

use reqwest::{Method, header};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{
    harness::{Caller, TestNode, text},
    process::Node,
};

/// Returns the number of verifications that have taken the short way.
async fn short_ways(node: &Caller) -> f64 {
    node.metric("authrai_quick_verifications_total").await.expect("a number")
}

/// Sends a verification, and returns the status, the headers and the body of the answer.
async fn answer(anyone: &Caller, body: &str, extra: &[(&str, &str)]) -> (u16, Vec<String>, String) {
    let mut request = anyone.request(Method::POST, "/v1/tokens/verify").body(body.to_owned());
    for (name, value) in [("content-type", "application/json"), ("x-request-id", "r1")] {
        if !extra.iter().any(|(other, _)| *other == name) {
            request = request.header(name, value);
        }
    }
    for (name, value) in extra {
        request = request.header(*name, *value);
    }
    let response = request.send().await.expect("an answer");
    let headers = response.headers().iter().filter(|(name, _)| **name != header::DATE);
    let mut headers: Vec<_> = headers.map(|(name, value)| format!("{name}: {value:?}")).collect();
    headers.sort_unstable();
    let status = response.status().as_u16();
    (status, headers, response.text().await.expect("a body"))
}

#[tokio::test]
async fn both_ways_of_a_verification_give_the_same_answer() {
    // A process of its own, because the nodes of one process share their metrics.
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let api = node.api();
    let agent = api.agent("a").await;
    let (live, _) = api.token(&agent, &["db.*", "web.read"]).await;
    let (revoked, id) = api.token(&agent, &["db.read"]).await;
    api.post("/v1/tokens/revoke", &json!({ "token_id": id })).await.expect(200);
    let session = api.send(Method::POST, "/v1/session", None).await;
    let cookie = session.header("set-cookie").and_then(|text| text.split(';').next());
    let cookie = cookie.expect("a session");
    let anyone = api.with_key(None);
    let with = |conditions: Value| {
        let mut body = json!({ "token": live });
        body.as_object_mut()
            .expect("an object")
            .extend(conditions.as_object().expect("one").clone());
        body.to_string()
    };
    let bodies = [
        with(json!({})),
        with(json!({ "required_scope": ["db.write"], "environment": "live" })),
        with(json!({ "required_scope": ["pay.all"] })),
        with(json!({ "environment": "test" })),
        with(json!({ "target_service": "billing", "required_scope": null })),
        with(json!({ "environment": "other", "extra": 1 })),
        json!({ "token": revoked }).to_string(),
        json!({ "token": format!("{live}x") }).to_string(),
        json!({ "token": "x" }).to_string(),
        json!({ "token": null }).to_string(),
        format!(r#"{{"token":"{live}","token":"{live}"}}"#),
        format!(r#"{{"\u0074oken":"{}"}}"#, live.replacen('r', "\\u0072", 1)),
        format!(r#"{{"token":"{live}"}} x"#),
        r#"{"token":"#.into(),
        "[]".into(),
        String::new(),
    ];
    // Returns whether the short way has answered.
    let compare = async |body: &str, extra: &[(&str, &str)]| {
        let before = short_ways(&anyone).await;
        // A request with this header takes the general way.
        let general = answer(&anyone, body, &[extra, &[("authrai-min-index", "0")]].concat()).await;
        let unchanged = short_ways(&anyone).await == before;
        assert!(unchanged, "the general way was not taken");
        assert_eq!(answer(&anyone, body, extra).await, general, "{body} {extra:?}");
        short_ways(&anyone).await > before
    };
    for body in &bodies[..5] {
        assert!(compare(body, &[]).await, "the short way was not taken for {body}");
    }
    for extra in [
        ("content-type", "application/json; charset=utf-8"),
        ("content-type", "text/plain"),
        ("content-encoding", "gzip"),
        ("cookie", cookie),
    ] {
        compare(&bodies[0], &[extra]).await;
    }
    for body in bodies[5..].iter().chain(&shapes(&live)) {
        let general = answer(&anyone, body, &[("authrai-min-index", "0")]).await;
        assert_eq!(answer(&anyone, body, &[]).await, general, "{body}");
    }
    let verdict = anyone.post("/v1/tokens/verify", &json!({ "token": live })).await.expect(200);
    assert_eq!((&verdict["valid"], text(&verdict, "agent_id")), (&json!(true), agent));
    node.stop();
}

/// Returns bodies with the token in every shape of up to three levels, and with other text around it.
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
async fn a_body_that_arrives_in_parts_is_verified() {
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
            // The node reads the first part before the next one is sent.
            tokio::task::yield_now().await;
        }
        let mut answer = vec![0; 4096];
        let read = stream.read(&mut answer).await.expect("an answer");
        let answer = String::from_utf8_lossy(&answer[..read]);
        assert!(
            answer.starts_with("HTTP/1.1 200") && answer.contains(r#""valid":true"#),
            "{answer}"
        );
    }
    node.stop().await;
}
