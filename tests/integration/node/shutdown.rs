//! Graceful shutdown: no request is lost, no connection is reset, and a whole cluster stops in
//! time.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use authrai_net::limits;
use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::testkit::{
    cluster::{Script, caller, has_ended, leader, retry_after, signal},
    harness::{TIMEOUT, text, until, until_true},
    http2,
    process::{Node, authrai},
};

/// Long enough that a test on a busy machine reaches the node while it drains.
const DRAIN: &str = "server.drain_ms=3000";

/// Sends requests back to back on one connection, reconnecting when a response asks it to. Counts
/// completed requests, and returns an error for any failure except a refused connection.
async fn hammer(
    address: String,
    answered: Arc<AtomicUsize>,
    pause: Duration,
) -> Result<(), String> {
    loop {
        let mut stream = match TcpStream::connect(&address).await {
            Ok(stream) => stream,
            // The node has stopped cleanly.
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => return Ok(()),
            Err(error) => return Err(format!("connecting: {error}")),
        };
        loop {
            let request =
                b"POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
                            Content-Length: 13\r\n\r\n{\"token\":\"x\"}";
            stream.write_all(request).await.map_err(|error| format!("sending: {error}"))?;
            let response =
                answer(&mut stream).await.map_err(|error| format!("reading: {error}"))?;
            answered.fetch_add(1, Ordering::Relaxed);
            if response.to_lowercase().contains("connection: close") {
                let ended = stream.read(&mut [0; 1]).await;
                if !matches!(ended, Ok(0)) {
                    return Err(format!("the end of a connection: {ended:?}"));
                }
                break;
            }
            tokio::time::sleep(pause).await;
        }
    }
}

async fn answer(stream: &mut TcpStream) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    loop {
        let text = String::from_utf8_lossy(&bytes).into_owned();
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let length = head.to_lowercase();
            let length = length.lines().find_map(|line| line.strip_prefix("content-length: "));
            if length.and_then(|length| length.parse().ok()) == Some(body.len()) {
                return Ok(head.to_owned());
            }
        }
        if stream.read_buf(&mut bytes).await? == 0 {
            let what = format!("closed after {} bytes", bytes.len());
            return Err(std::io::Error::new(std::io::ErrorKind::UnexpectedEof, what));
        }
    }
}

/// Returns an idle connection that has been used for one request.
async fn idle_connection(node: &Node) -> TcpStream {
    let mut stream = TcpStream::connect(node.address()).await.expect("a connection");
    stream.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.expect("sent");
    answer(&mut stream).await.expect("a response");
    stream
}

/// Waits until the node closes this idle connection.
async fn until_closed(mut idle_connection: TcpStream) {
    let ended = timeout(TIMEOUT, idle_connection.read(&mut [0; 1])).await;
    assert!(matches!(ended, Ok(Ok(0))), "{ended:?}");
}

#[tokio::test]
async fn active_clients_lose_no_request_when_a_node_stops() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &["--set", DRAIN]).ready().await;
    let mut clients = tokio::task::JoinSet::new();
    let answered = Arc::new(AtomicUsize::new(0));
    for number in 0..8 {
        let pause = Duration::from_millis(40 * number);
        clients.spawn(hammer(node.address().to_owned(), Arc::clone(&answered), pause));
    }
    let idle = TcpStream::connect(node.address()).await.expect("a connection");
    let used = idle_connection(&node).await;
    until("some responses", || {
        let enough = answered.load(Ordering::Relaxed) > 100;
        async move { enough.then_some(()) }
    })
    .await;
    let api = node.api();
    node.signal(Signal::TERM);
    // The node reports that it is not ready, but keeps serving.
    until("the start of the shutdown", || async {
        let response = api.get("/readyz").await;
        (response.status == 503 && response.header("connection") == Some("close")).then_some(())
    })
    .await;
    for mut stream in [idle, used] {
        let ended = stream.read(&mut [0; 1]).await;
        assert!(matches!(ended, Ok(0)), "an idle connection ended with {ended:?}");
    }
    while let Some(ended) = clients.join_next().await {
        assert_eq!(ended.expect("no panic"), Ok(()));
    }
    assert!(node.ended().success());
}

#[tokio::test]
async fn the_first_request_on_an_accepted_connection_is_served_during_shutdown() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &["--set", DRAIN]).ready().await;
    let rests = idle_connection(&node).await;
    let before = TcpStream::connect(node.address()).await.expect("a connection");
    let mut in_http2 = TcpStream::connect(node.address()).await.expect("a connection");
    let api = node.api();
    node.signal(Signal::TERM);
    until_true("the start of the shutdown", async || api.get("/readyz").await.status == 503).await;
    let during = TcpStream::connect(node.address()).await.expect("a connection");
    until_closed(rests).await;
    for mut stream in [before, during] {
        stream.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.expect("sent");
        let response = answer(&mut stream).await.expect("a response");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }
    let request = [http2::preface(255), http2::get(1, "/healthz")].concat();
    in_http2.write_all(&request).await.expect("sent");
    while http2::read(&mut in_http2).await.expect("a response").kind != 1 {}
    assert!(node.ended().success());
}

/// Starts a verification with an incomplete chunked body.
async fn upload(address: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    let head = b"POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\
                 Content-Type: application/json\r\n\r\nc\r\n{\"token\":\"x\"\r\n";
    stream.write_all(head).await.expect("sent");
    stream
}

/// Sends the body byte by byte until the connection closes. Returns the error.
async fn trickle(stream: &mut TcpStream) -> std::io::Error {
    loop {
        if let Err(error) = stream.write_all(b"1\r\n \r\n").await {
            return error;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn a_stopping_node_serves_a_request_whose_body_is_still_arriving() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let rests = idle_connection(&node).await;
    let mut slow = upload(node.address()).await;
    node.signal(Signal::TERM);
    tokio::select! {
        () = until_closed(rests) => {}
        error = trickle(&mut slow) => panic!("the upload was aborted: {error}"),
    }
    let longer = 2 * Duration::from_millis(limits::STOP_FOR_CLIENTS_MS);
    let cut_off = timeout(longer, trickle(&mut slow)).await;
    assert!(cut_off.is_err(), "{cut_off:?}");
    slow.write_all(b"1\r\n}\r\n0\r\n\r\n").await.expect("sent");
    let response = answer(&mut slow).await.expect("a response");
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert!(node.ended().success());
}

/// A grace period longer than the test, so that the test times out if a node waits for it.
const LONG_GRACE: (&str, &str) = ("AUTHRAI_SERVER__SHUTDOWN_GRACE_S", "600");

/// Shutdown waits for the node's own work, but not for stalled clients.
#[tokio::test]
async fn stalled_clients_do_not_delay_a_shutdown() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = authrai(&["dev", "--data-dir"]);
    command.arg(folder.path()).envs([LONG_GRACE]);
    let mut node = Node::spawn(command).ready().await;
    let half = b"POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\
                 Content-Type: application/json\r\n\r\n{";
    let mut held = Vec::new();
    for request in [
        half.to_vec(),
        [http2::preface(0), http2::get(1, "/healthz")].concat(),
        [http2::preface(0), http2::get(1, "/openapi.json")].concat(),
        [http2::preface(0), http2::post(1, "/v1/tokens/verify")].concat(),
    ] {
        let mut stream = TcpStream::connect(node.address()).await.expect("a connection");
        stream.write_all(&request).await.expect("sent");
        held.push(stream);
    }
    // A response to a later request shows that these requests have arrived.
    let api = node.api();
    api.get("/healthz").await.expect(200);
    node.signal(Signal::TERM);
    assert!(node.ended().success(), "{}", node.log());
}

/// A follower forwards writes to the leader, which transfers leadership before it stops. A client
/// may get a retryable error, but only if the write was not applied. The transfer has a deadline
/// in real time, which a starved node can miss.
#[tier::extended]
#[tier::alone]
#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_leader_leaves_no_forwarded_write_with_an_unknown_outcome() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = Script::new(folder.path());
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    let leads = until("a leader", || leader(&operator)).await;
    let follower = caller(&info, (leads + 1) % 3, "api_key");
    let running = Arc::new(AtomicBool::new(true));
    let made = Arc::new(AtomicUsize::new(0));
    let mut writers = tokio::task::JoinSet::new();
    for _ in 0..32 {
        let (follower, running, made) = (follower.clone(), running.clone(), made.clone());
        writers.spawn(async move {
            let body = json!({"name": "passed on", "owner": "engineering"});
            while running.load(Ordering::Relaxed) {
                let response = follower.post("/v1/agents", &body).await;
                if response.status == 201 {
                    made.fetch_add(1, Ordering::Relaxed);
                    continue;
                }
                let (code, pause) =
                    (text(&response.json(), "code"), retry_after(&response.headers));
                let is_retryable =
                    response.status == 503 && code != "outcome_unknown" && !pause.is_zero();
                assert!(is_retryable, "{}", response.text);
                tokio::time::sleep(pause).await;
            }
        });
    }
    let more_than = async |before: usize| {
        until_true("more writes", async || made.load(Ordering::Relaxed) > before + 100).await;
    };
    more_than(0).await;
    signal(&info, leads, "-TERM");
    until_true("the end of the leader", async || has_ended(&info, leads)).await;
    more_than(made.load(Ordering::Relaxed)).await;
    running.store(false, Ordering::Relaxed);
    while let Some(ended) = writers.join_next().await {
        ended.expect("every write gets a response");
    }
    let listed = until("a lease of the new leader", || async {
        let listed = follower.get("/v1/agents?limit=1").await;
        (listed.status == 200).then(|| listed.json())
    })
    .await;
    assert_eq!(listed["total"], made.load(Ordering::Relaxed), "a rejected write was applied");
}

/// Three nodes stop at the same time, with concurrent writes and unfinished uploads.
#[tier::extended]
#[tokio::test]
async fn a_whole_cluster_stops_without_waiting_for_the_grace_period() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = Script::new(folder.path()).with(&[LONG_GRACE]);
    let info = script.start();
    let running = Arc::new(AtomicBool::new(true));
    let mut writers = tokio::task::JoinSet::new();
    for node in 0..3 {
        let mut slow = upload(&script.address(node as u16)).await;
        writers.spawn(async move {
            trickle(&mut slow).await;
        });
        let api = caller(&info, node, "api_key");
        for number in 0..4 {
            let (api, running) = (api.clone(), Arc::clone(&running));
            writers.spawn(async move {
                while running.load(Ordering::Relaxed) {
                    let body = json!({"name": format!("{node}.{number}"), "owner": "engineering"});
                    if api.try_send(Method::POST, "/v1/agents", Some(&body), &[]).await.is_err() {
                        return;
                    }
                }
            });
        }
    }
    let api = caller(&info, 0, "api_key");
    until_true("writes in progress", async || api.count("agent.created").await >= 24).await;
    for node in 0..3 {
        signal(&info, node, "-TERM");
    }
    until_true("the end of all nodes", async || (0..3).all(|node| has_ended(&info, node))).await;
    running.store(false, Ordering::Relaxed);
    while writers.join_next().await.is_some() {}
}
