//! Request smuggling: ambiguous requests that two parties could parse differently, sent over raw
//! sockets.

use std::{net::SocketAddr, time::Duration};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::testkit::{
    harness::{TIMEOUT, TestNode, free_address},
    http2,
};

/// The metrics endpoint rejects the same requests as the API, whether or not it has its own
/// address.
#[tokio::test]
async fn ambiguous_requests_for_metrics_are_rejected() {
    let own = free_address();
    let node = TestNode::start_with(&[("metrics.listen", &own.to_string())]).await;
    let dev = TestNode::start().await;
    let get = "GET /metrics HTTP/1.1\r\nHost: a\r\n";
    for address in [own, dev.server().address()] {
        for (request, status) in [
            (format!("{get}\r\n"), "200"),
            (format!("{get}Host: a\r\n\r\n"), "400"),
            (format!("{get}Host: b\r\n\r\n"), "400"),
            (
                format!("{get}Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
                "400",
            ),
            (format!("{get}Content-Encoding: gzip\r\nContent-Length: 1\r\n\r\nx"), "415"),
            (format!("{get}Content-Encoding: gzip\r\nContent-Length: 0\r\n\r\n"), "200"),
            (format!("{get}Content-Encoding: identity\r\n\r\n"), "200"),
            ("GET /other HTTP/1.1\r\nHost: a\r\n\r\n".to_owned(), "404"),
            ("POST /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n".to_owned(), "405"),
        ] {
            let response = responses(address, &request, 1).await;
            assert_eq!(statuses_in(&response), [status], "{request}\n\n{response}");
            let is_problem = response.contains("application/problem+json");
            assert_eq!(is_problem, status != "200", "{request}\n\n{response}");
        }
    }
    node.stop().await;
    dev.stop().await;
}

/// Returns the statuses of all responses in `response`.
fn statuses_in(response: &str) -> Vec<&str> {
    response.split("HTTP/1.1 ").skip(1).map(|response| &response[..3]).collect()
}

/// Sends a request and reads until the node closes the connection, or goes briefly idle after
/// `expected` responses.
async fn responses(address: SocketAddr, request: &str, expected: usize) -> String {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut read = Vec::new();
    let mut buffer = [0; 4096];
    let mut wait = TIMEOUT;
    while let Ok(Ok(bytes @ 1..)) = timeout(wait, stream.read(&mut buffer)).await {
        read.extend_from_slice(&buffer[..bytes]);
        if String::from_utf8_lossy(&read).matches("HTTP/1.1 ").count() >= expected {
            wait = Duration::from_millis(200);
        }
    }
    String::from_utf8(read).expect("text")
}

#[tokio::test]
async fn ambiguous_http_1_requests_are_rejected() {
    let node = TestNode::start().await;
    let address = node.server().address();
    let fine = "GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n";
    let chunked = "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
                   Transfer-Encoding: chunked\r\n";
    let plain = "{\"token\":\"x\"}";
    let body = format!("d\r\n{plain}\r\n0\r\n\r\n");
    let sized = "POST /v1/tokens/verify HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n";
    let encoded = |encoding: &str| {
        format!("{sized}Content-Encoding: {encoding}\r\nContent-Length: 13\r\n\r\n{plain}")
    };
    // Requests, and the expected statuses of the responses.
    for (request, statuses) in [
        (format!("{chunked}\r\n{body}"), &["200"][..]),
        (format!("{chunked}Content-Length: 13\r\n\r\n{body}{fine}"), &["400"]),
        (
            format!("{fine}{chunked}\r\n{body}{chunked}content-length: 3\r\n\r\n{body}{fine}"),
            &["200", "200", "400"],
        ),
        (
            format!("{sized}Content-Length: 13\r\nTransfer-Encoding: chunked\r\n\r\n{body}"),
            &["400"],
        ),
        (format!("{sized}Content-Length: 13\r\nContent-Length: 12\r\n\r\n{plain}"), &["400"]),
        (format!("{sized}Transfer-Encoding: gzip\r\n\r\n"), &["400"]),
        ("GET /healthz HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n".to_owned(), &["400"]),
        ("GET /healthz HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n".to_owned(), &["400"]),
        (encoded("gzip"), &["415"]),
        (encoded("identity"), &["200"]),
    ] {
        let answer = responses(address, &request, statuses.len()).await;
        assert_eq!(statuses_in(&answer), statuses, "{request}\n\n{answer}");
    }
    // A request whose trailers could hide the next request is rejected, too, even if the trailers
    // arrive later.
    let first = "d\r\n{\"token\":\"x\"}\r\n";
    let trailers = format!("0\r\nA: b\n\r\nX: y\r\n\r\n{fine}");
    let mut stream = TcpStream::connect(node.server().address()).await.expect("a connection");
    let head = format!("{chunked}Expect: 100-continue\r\n\r\n");
    stream.write_all(head.as_bytes()).await.expect("sent");
    let mut go_on = [0; 25];
    stream.read_exact(&mut go_on).await.expect("a 100 Continue");
    stream.write_all(format!("{first}{trailers}").as_bytes()).await.expect("sent");
    let mut later = String::new();
    stream.read_to_string(&mut later).await.expect("text, and an end");
    for answer in [responses(address, &format!("{chunked}\r\n{first}{trailers}"), 1).await, later] {
        assert_eq!(statuses_in(&answer), ["400"], "{answer}");
    }
    let problem =
        responses(address, &format!("{chunked}Content-Length: 13\r\n\r\n{body}"), 1).await;
    assert!(problem.contains("\"code\":\"bad_request\""), "{problem}");
    assert!(problem.to_lowercase().contains("connection: close"), "{problem}");
    node.stop().await;
}

#[tokio::test]
async fn ambiguous_http_2_requests_are_rejected() {
    let node = TestNode::start().await;
    let usual =
        [(":method", "GET"), (":scheme", "http"), (":path", "/healthz"), (":authority", "a")];
    for (more, status) in [
        (&[][..], Some(200)),
        (&[("host", "a")][..], Some(200)),
        (&[("host", "b")][..], Some(400)),
        (&[("host", "a"), ("host", "a")][..], Some(400)),
        // Connection-specific fields are malformed in HTTP/2: the stream is reset.
        (&[("transfer-encoding", "chunked"), ("content-length", "3")][..], None),
    ] {
        let mut stream = TcpStream::connect(node.server().address()).await.expect("a connection");
        let block = http2::headers(&[&usual[..], more].concat());
        let request = [http2::preface(255), http2::frame(1, 0x05, 1, &block)].concat();
        stream.write_all(&request).await.expect("sent");
        let answered = async {
            loop {
                let frame = http2::read(&mut stream).await.expect("a response");
                match frame.kind {
                    1 => return frame.status(),
                    3 | 7 => return None,
                    _ => {}
                }
            }
        };
        let answered = timeout(TIMEOUT, answered).await.expect("in time");
        assert_eq!(answered, status, "{more:?}");
    }
    node.stop().await;
}
