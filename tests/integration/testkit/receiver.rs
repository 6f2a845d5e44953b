//! A webhook receiver with configurable responses, which verifies signatures according to Standard
//! Webhooks.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use axum::{
    Router,
    body::Bytes,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use serde_json::{Value, json};
use sha2::Sha256;
use tokio::{net::TcpListener, task::JoinHandle};

use crate::testkit::harness::{Caller, text, until};

/// A received message.
#[derive(Debug, Clone)]
pub struct Arrived {
    pub id: String,
    pub timestamp: String,
    pub signatures: Vec<String>,
    pub raw: Vec<u8>,
}

impl Arrived {
    pub fn body(&self) -> Value {
        serde_json::from_slice(&self.raw).expect("a JSON body")
    }

    pub fn kind(&self) -> String {
        text(&self.body(), "type")
    }

    /// Returns whether one of the signatures was created with `secret`.
    pub fn is_signed_with(&self, secret: &str) -> bool {
        let key = secret.strip_prefix("whsec_").expect("a webhook secret");
        let key = STANDARD.decode(key).expect("base64");
        let mut mac = Hmac::<Sha256>::new_from_slice(&key).expect("a key");
        mac.update(format!("{}.{}.", self.id, self.timestamp).as_bytes());
        mac.update(&self.raw);
        let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
        self.signatures.contains(&expected)
    }
}

/// The receiver's configured response.
#[derive(Debug, Clone)]
pub struct Reply {
    pub status: u16,
    pub delay: Duration,
    pub body: String,
    pub headers: HeaderMap,
}

impl Reply {
    pub fn status(status: u16) -> Self {
        Self { status, delay: Duration::ZERO, body: String::new(), headers: HeaderMap::new() }
    }
}

#[derive(Clone)]
struct Shared {
    arrived: Arc<Mutex<Vec<Arrived>>>,
    reply: Arc<Mutex<Reply>>,
}

pub struct Receiver {
    pub address: SocketAddr,
    shared: Shared,
    serving: JoinHandle<()>,
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl Receiver {
    /// Starts a receiver on a free loopback port that responds with 204.
    pub async fn start() -> Self {
        Self::start_at("127.0.0.1:0".parse().expect("an address")).await
    }

    pub async fn start_at(address: SocketAddr) -> Self {
        let listener = TcpListener::bind(address).await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let shared =
            Shared { arrived: Arc::default(), reply: Arc::new(Mutex::new(Reply::status(204))) };
        let router = Router::new().fallback(handle).with_state(shared.clone());
        let serving = tokio::spawn(async move {
            axum::serve(listener, router).await.expect("served");
        });
        Self { address, shared, serving }
    }

    pub fn url(&self) -> String {
        format!("http://{}/hook", self.address)
    }

    pub fn answer_with(&self, reply: Reply) {
        *self.shared.reply.lock() = reply;
    }

    pub fn arrived(&self) -> Vec<Arrived> {
        self.shared.arrived.lock().clone()
    }

    /// Returns how often each message id has arrived.
    pub fn ids(&self) -> BTreeMap<String, usize> {
        let mut ids = BTreeMap::new();
        for arrived in self.shared.arrived.lock().iter() {
            *ids.entry(arrived.id.clone()).or_default() += 1;
        }
        ids
    }

    /// Waits until `number` distinct messages have arrived.
    pub async fn until_arrived(&self, number: usize) -> Vec<Arrived> {
        until(&format!("{number} messages"), || async {
            let ids: BTreeSet<_> = self.arrived().into_iter().map(|one| one.id).collect();
            (ids.len() >= number).then_some(())
        })
        .await;
        self.arrived()
    }
}

async fn handle(
    State(shared): State<Shared>,
    headers: HeaderMap,
    raw: Bytes,
) -> (StatusCode, HeaderMap, String) {
    let header = |name: &str| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_else(|| panic!("no {name}")).to_owned()
    };
    assert_eq!(header("content-type"), "application/json");
    let reply = shared.reply.lock().clone();
    shared.arrived.lock().push(Arrived {
        id: header("webhook-id"),
        timestamp: header("webhook-timestamp"),
        signatures: header("webhook-signature").split(' ').map(str::to_owned).collect(),
        raw: raw.to_vec(),
    });
    tokio::time::sleep(reply.delay).await;
    (StatusCode::from_u16(reply.status).expect("a status"), reply.headers, reply.body)
}

/// Registers an endpoint. Returns its id and its secret.
pub async fn register(api: &Caller, url: &str, events: &[&str]) -> (String, String) {
    let body = json!({"url": url, "events": events});
    let made = api.post("/v1/webhooks", &body).await.expect(201);
    (text(&made, "id"), text(&made, "secret"))
}

/// Returns an endpoint's deliveries, newest first.
pub async fn deliveries(api: &Caller, webhook: &str) -> Vec<Value> {
    let page = api.get(&format!("/v1/webhooks/{webhook}/deliveries?limit=100")).await.expect(200);
    page["data"].as_array().cloned().expect("a list")
}
