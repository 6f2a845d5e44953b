//! A server that accepts most requests and rejects some, and records the `id` in each body. One
//! receives the webhook, and another is the gateways' upstream.

use std::{collections::HashMap, io, net::SocketAddr, sync::Arc};

use parking_lot::{Mutex, MutexGuard};
use reqwest::StatusCode;
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};

/// The maximum body size.
const BODY_MAX_BYTES: usize = 1024 * 1024;
/// One in this many requests is rejected.
const REJECT_ONE_IN: u32 = 8;

/// The requests by id.
#[derive(Clone, Default)]
pub struct Receiver(Arc<Mutex<HashMap<String, Vec<Received>>>>);

/// A request, and the status of its response.
#[derive(Clone)]
pub struct Received {
    /// The `Authorization` header.
    pub credential: Option<String>,
    pub status: StatusCode,
}

impl Receiver {
    /// Listens on `address` until the runtime shuts down.
    pub async fn start(address: SocketAddr) -> io::Result<Self> {
        let (listener, receiver) = (TcpListener::bind(address).await?, Self::default());
        let server = receiver.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = server.clone();
                tokio::spawn(async move { server.serve(stream).await });
            }
        });
        Ok(receiver)
    }

    pub fn has_received(&self, event: &str) -> bool {
        let received = self.received();
        received.get(event).into_iter().flatten().any(|request| request.status.is_success())
    }

    /// Returns each request's id and record, whether or not it was accepted.
    pub fn arrivals(&self) -> Vec<(String, Received)> {
        let mut arrivals = Vec::new();
        for (id, requests) in self.received().iter() {
            arrivals.extend(requests.iter().map(|request| (id.clone(), request.clone())));
        }
        arrivals
    }

    fn received(&self) -> MutexGuard<'_, HashMap<String, Vec<Received>>> {
        self.0.lock()
    }

    async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let mut length = 0;
            let mut credential = None;
            let mut line = String::new();
            loop {
                line.clear();
                if stream.read_line(&mut line).await? == 0 {
                    return Ok(());
                }
                let header = line.trim_end();
                if header.is_empty() {
                    break;
                }
                let Some((name, value)) = header.split_once(':') else { continue };
                if name.eq_ignore_ascii_case("content-length") {
                    length = value.trim().parse().unwrap_or(0);
                } else if name.eq_ignore_ascii_case("authorization") {
                    credential = Some(value.trim().to_owned());
                }
            }
            let mut body = vec![0; length.min(BODY_MAX_BYTES)];
            stream.read_exact(&mut body).await?;
            let rejected = fastrand::u32(0..REJECT_ONE_IN) == 0;
            let status =
                if rejected { StatusCode::INTERNAL_SERVER_ERROR } else { StatusCode::NO_CONTENT };
            self.record(&body, Received { credential, status });
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n");
            // RFC 9110: a 204 has no Content-Length.
            let answer =
                if rejected { answer } else { answer.replace("Content-Length: 0\r\n", "") };
            stream.get_mut().write_all(answer.as_bytes()).await?;
        }
    }

    fn record(&self, body: &[u8], request: Received) {
        let body: Value = serde_json::from_slice(body).unwrap_or(Value::Null);
        let id = body["id"].as_str().unwrap_or_default();
        self.received().entry(id.into()).or_default().push(request);
    }
}
