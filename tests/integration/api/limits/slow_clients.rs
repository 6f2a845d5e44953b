//! Clients that do not read their responses, and request bodies that never end.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use authrai_node::limits;
use serde_json::json;
use tokio::{io::AsyncWriteExt, net::TcpStream, task::JoinSet, time::timeout};

use crate::{
    api::limits::hostile::attacks::largest_metadata,
    testkit::{
        harness::{Caller, TIMEOUT, TestNode, text, until_true},
        http2,
        process::Node,
    },
};

/// How much the node's memory may grow.
const GROWN_MAX_KIB: u64 = 100 * 1024;

/// How long to request large pages: several lease durations.
const LARGE_PAGES_FOR: Duration = Duration::from_secs(8);

/// Requests `path` on a connection with a small receive window, and does not read the response.
async fn request_without_reading(api: &Caller, path: &str) -> TcpStream {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.set_recv_buffer_size(4096).expect("a buffer");
    let address = api.url.strip_prefix("http://").expect("a URL").parse().expect("an address");
    let mut stream = socket.connect(address).await.expect("a connection");
    let key = api.key.as_deref().unwrap_or_default();
    let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {key}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("sent");
    stream
}

/// Creates agents so large that a page of 100 exceeds 1 MiB.
async fn large_agents(api: &Caller, count: usize) {
    let mut body = json!({"owner": "engineering", "metadata": largest_metadata()});
    body["description"] = "d".repeat(1000).into();
    for number in 0..count {
        body["name"] = format!("agent {number}").into();
        api.post("/v1/agents", &body).await.expect(201);
    }
}

#[tier::nightly]
#[tokio::test]
async fn pages_are_bounded_and_complete_and_a_stream_without_a_window_is_closed() {
    let node = TestNode::start().await;
    large_agents(&node.api, 120).await;
    let (mut seen, mut offset) = (std::collections::BTreeSet::new(), 0);
    let mut pages = 0;
    loop {
        let response = node.api.get(&format!("/v1/agents?limit=100&offset={offset}")).await;
        assert!(response.text.len() < limits::PAGE_MAX_BYTES + 1024, "{}", response.text.len());
        let page = response.expect(200);
        let data = page["data"].as_array().expect("a list");
        assert_eq!(page["limit"].as_u64().map(|limit| limit >= data.len() as u64), Some(true));
        seen.extend(data.iter().map(|agent| text(agent, "id")));
        pages += 1;
        offset += page["limit"].as_u64().expect("a number");
        if page["has_more"] == false {
            break;
        }
    }
    assert_eq!(seen.len(), 120);
    assert!(pages > 2, "100 agents do not fit into one page");

    // In HTTP/2, a client can stall a response without filling the socket, by never opening its
    // flow-control window.
    let mut stream = TcpStream::connect(node.server().address()).await.expect("a connection");
    let key = node.api.key.as_deref().expect("a key");
    let request = http2::get_with_key("/v1/agents?limit=100", key);
    stream.write_all(&[http2::preface(1), request].concat()).await.expect("sent");
    let most = Duration::from_secs(authrai_net::limits::READ_PROGRESS_TIMEOUT_S) + TIMEOUT;
    // The client acknowledges pings and reads all other frames.
    let served = http2::read_until_closed(&mut stream);
    let frames = timeout(most, served).await.expect("the connection is cut off");
    assert!(frames.iter().any(|frame| frame.kind == 1), "no response headers");
    node.stop().await;
}

/// One tenant requests large pages on sixty connections and reads nothing. The connections use
/// bounded memory and are closed.
#[tier::nightly]
#[tier::alone]
#[tokio::test]
async fn clients_that_read_nothing_use_bounded_memory_and_are_disconnected() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let api = node.api();
    large_agents(&api, 100).await;
    api.get("/v1/agents?limit=100").await.expect(200);
    let before = node.resident_kib();
    let open_files =
        || std::fs::read_dir(format!("/proc/{}/fd", node.id())).expect("a node").count();
    // Leave a margin for the store's files.
    let open_files_max = open_files() + 5;
    let mut held = Vec::new();
    for _ in 0..60 {
        let mut stream = request_without_reading(&api, "/v1/agents?limit=100").await;
        let key = api.key.as_deref().unwrap_or_default();
        // Pipeline more requests of the same kind.
        for path in ["/v1/agents?limit=99", "/v1/audit/export", "/v1/audit?limit=100"] {
            let more =
                format!("GET {path} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {key}\r\n\r\n");
            stream.write_all(more.as_bytes()).await.expect("sent");
        }
        // Otherwise a connection that got only short 429s would stay open as an idle one.
        let last = b"GET /healthz HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
        stream.write_all(last).await.expect("sent");
        held.push(stream);
    }
    for stream in &held {
        stream.readable().await.expect("the start of a response");
    }
    // A client that reads gets at most a 429, and is served after the other connections are closed.
    let most = Duration::from_secs(authrai_net::limits::READ_PROGRESS_TIMEOUT_S) + TIMEOUT;
    let mut grown = 0;
    let served = async {
        loop {
            grown = grown.max(node.resident_kib().saturating_sub(before));
            let response = api.get("/v1/agents?limit=100").await;
            match response.status.as_u16() {
                200 if open_files() <= open_files_max => break,
                200 => {}
                429 => assert!(response.header("retry-after").is_some()),
                _ => panic!("{}", response.text),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(most, served).await.expect("the connections are cut off");
    assert!(grown < GROWN_MAX_KIB, "{grown} KiB more");
    node.stop();
}

/// Large pages are CPU-intensive. Sixty clients of one organization reading them in a tight loop
/// must not starve the node's own tasks, such as lease renewal.
#[tier::nightly]
#[tier::alone]
#[tokio::test(flavor = "multi_thread")]
async fn constant_requests_for_large_pages_do_not_cost_the_node_its_lease() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let operator = node.operator();
    let [attacker, other] = [
        operator.organization("attacker", "unlimited").await,
        operator.organization("other", "unlimited").await,
    ];
    large_agents(&attacker, 100).await;
    let agent = other.agent("worker").await;
    let (token, _) = other.token(&agent, &["db.read"]).await;
    let over = Arc::<AtomicBool>::default();
    let mut clients = JoinSet::new();
    for number in 0..60 {
        let (attacker, over) = (attacker.clone(), Arc::clone(&over));
        let path = ["/v1/agents?limit=100", "/v1/audit?limit=100"][number % 2];
        clients.spawn(async move {
            let (mut served, mut rejected) = (0_usize, 0_usize);
            while !over.load(Ordering::Relaxed) {
                match attacker.get(path).await.status.as_u16() {
                    200 => served += 1,
                    429 => rejected += 1,
                    status => panic!("{path}: {status}"),
                }
            }
            (served, rejected)
        });
    }
    let end = Instant::now() + LARGE_PAGES_FOR;
    let mut verified = 0;
    while Instant::now() < end {
        assert_eq!(other.verdict(&token).await, "valid", "after {verified} verifications");
        verified += 1;
        other.get(&format!("/v1/agents/{agent}")).await.expect(200);
    }
    over.store(true, Ordering::Relaxed);
    let (mut served, mut rejected) = (0, 0);
    for (s, r) in clients.join_all().await {
        (served, rejected) = (served + s, rejected + r);
    }
    println!("{verified} verifications during {served} pages; {rejected} pages rejected");
    assert!(served > 0 && verified > 0);
    node.stop();
}

/// Unfinished request bodies are bounded in total and per address.
#[tokio::test]
async fn unfinished_bodies_use_bounded_memory() {
    let node = TestNode::start().await;
    let large = vec![b' '; limits::BODY_MAX_BYTES - 1];
    let head = format!(
        "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n",
        limits::BODY_MAX_BYTES
    );
    let most = authrai_api_base::limits::REQUEST_BYTES.per_key / limits::BODY_MAX_BYTES;
    let mut held = Vec::new();
    for _ in 0..most + 4 {
        let mut stream = TcpStream::connect(node.server().address()).await.expect("a connection");
        stream.write_all(head.as_bytes()).await.expect("sent");
        // The node may reject the request before receiving the whole body.
        let _ = stream.write_all(&large).await;
        held.push(stream);
    }
    // Requests over the limit are rejected with a reason. The node interleaves reading the bodies,
    // so any of them may be the one that exceeds it.
    let mut rejected = 0;
    until_true("the rejections", async || {
        for stream in &held {
            let mut bytes = [0; 4096];
            if let Ok(read @ 1..) = stream.try_read(&mut bytes) {
                let response = String::from_utf8_lossy(&bytes[..read]).to_lowercase();
                assert!(
                    response.starts_with("http/1.1 429") && response.contains("retry-after"),
                    "{response}"
                );
                rejected += 1;
            }
        }
        rejected >= 3
    })
    .await;
    drop(held);
    let body = json!({"token": "x".repeat(100_000)});
    until_true("the release of the memory", async || {
        node.api.with_key(None).post("/v1/tokens/verify", &body).await.status == 200
    })
    .await;
    node.stop().await;
}
