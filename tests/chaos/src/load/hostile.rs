//! A hostile tenant on the `free` plan. It continuously sends expensive or malformed requests, with
//! and without its API key, so that they overlap with faults. Any harm shows up in the other
//! clients' responses.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use parking_lot::Mutex;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{
    World,
    attacks::{
        MALFORMED_BODIES, WRONG_FRAMING, largest_metadata, largest_policy, regular_expressions,
        token_batch, verification,
    },
};
use crate::history::Event;

const KINDS: [&str; 11] = [
    "the largest policies",
    "policies of regular expressions",
    "token requests that all policies evaluate",
    "simulations",
    "batches of forged tokens",
    "scans of the audit log",
    "exports that are not read",
    "bodies that are never finished",
    "bodies that are too large",
    "malformed bodies",
    "wrong framing",
];
/// The number of policies to keep. Each of the tenant's requests evaluates them all.
const POLICIES_KEPT: usize = 8;
/// The number of connections that stay open.
const LEFT_OPEN_MAX: usize = 50;
/// The pause after a request, as a multiple of its latency. This leaves most of a small machine's
/// CPU to the nodes, since the test is about fairness rather than speed.
const REST: u32 = 4;
const REST_MAX: Duration = Duration::from_secs(1);
const PAUSE_MS: std::ops::Range<u64> = 20..100;
/// The response timeout for malformed requests.
const RESPONSE_MAX: Duration = Duration::from_secs(3);

struct Attacker {
    world: World,
    key: String,
    agent: String,
    token: String,
    policies: Mutex<VecDeque<String>>,
    left_open: Mutex<VecDeque<TcpStream>>,
}

/// Attacks all nodes with `clients` clients until the load stops.
pub async fn attack(world: World, clients: usize, mut rng: fastrand::Rng) {
    let Some(attacker) = Attacker::new(world, &mut rng).await else { return };
    let attacker = Arc::new(attacker);
    let mut attacking = JoinSet::new();
    for _ in 0..clients {
        let (attacker, mut rng) = (attacker.clone(), rng.fork());
        attacking.spawn(async move {
            while !attacker.world.stopped() {
                let rest = attacker.attack_once(&mut rng).await;
                sleep(rest + Duration::from_millis(rng.u64(PAUSE_MS))).await;
            }
        });
    }
    while attacking.join_next().await.is_some() {}
}

impl Attacker {
    async fn new(world: World, rng: &mut fastrand::Rng) -> Option<Self> {
        let key = world.free_organization("hostile", rng).await?;
        let body = json!({"name": "hostile", "owner": "o", "metadata": largest_metadata()});
        let agent = world.create(&key, "/agents", &body, rng).await?.text("id")?;
        let body = json!({"agent_id": agent, "scope": ["a.b"], "ttl": 86_400});
        let token = world.create(&key, "/tokens", &body, rng).await?.text("token")?;
        let (policies, left_open) = (Mutex::default(), Mutex::default());
        Some(Self { world, key, agent, token, policies, left_open })
    }

    /// Sends an attack to any node, records the response, and returns how long to pause.
    async fn attack_once(&self, rng: &mut fastrand::Rng) -> Duration {
        let (node, kind) = (self.world.any_node(rng), rng.usize(..KINDS.len()));
        let start = Instant::now();
        let status = self.send(node, kind, rng).await;
        let what = KINDS[kind].into();
        self.world.recorder().record(Event::Hostile { node, what, status });
        (start.elapsed() * REST).min(REST_MAX)
    }

    async fn send(&self, node: u64, kind: usize, rng: &mut fastrand::Rng) -> Option<u16> {
        match kind {
            0 => self.add_policy(node, &largest_policy()).await,
            1 => self.add_policy(node, &regular_expressions()).await,
            2 => self.post(node, "/tokens", &self.token_request(rng)).await,
            3 => self.post(node, "/policies/simulate", &self.token_request(rng)).await,
            4 => {
                let body = token_batch(&self.token);
                self.request(None, Method::POST, node, "/tokens/verify/batch", Some(&body)).await
            }
            5 => {
                let path = "/audit?actor=nobody&limit=100";
                self.request(Some(&self.key), Method::GET, node, path, None).await
            }
            6 => {
                let head = "GET /v1/audit/export HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer";
                self.leave_open(node, &format!("{head} {}\r\n\r\n", self.key)).await
            }
            7 => self.leave_open(node, &verification(1024 * 1024, &" ".repeat(512 * 1024))).await,
            8 => {
                let body = " ".repeat(1024 * 1024 + 1);
                self.send_raw(node, &verification(body.len(), &body)).await
            }
            9 => {
                let bad = MALFORMED_BODIES[rng.usize(..MALFORMED_BODIES.len())];
                let body = bad.repeat(1_000);
                self.send_raw(node, &verification(body.len(), &body)).await
            }
            _ => self.send_raw(node, WRONG_FRAMING[rng.usize(..WRONG_FRAMING.len())]).await,
        }
    }

    fn token_request(&self, rng: &mut fastrand::Rng) -> Value {
        let number = rng.u32(..);
        let scope: Vec<_> = (0..60).map(|place| format!("s{place}.n{number}")).collect();
        json!({"agent_id": self.agent, "scope": scope, "intent": "abcd".repeat(120), "ttl": 60})
    }

    /// Adds a policy, and deletes the oldest one if there are many.
    async fn add_policy(&self, node: u64, policy: &Value) -> Option<u16> {
        let (key, address) = (Some(self.key.as_str()), self.world.network().api(node));
        let response =
            self.world.api().attack(key, Method::POST, address, "/policies", Some(policy));
        let (status, body) = response.await?;
        self.policies.lock().extend(body["id"].as_str().map(str::to_owned));
        while let Some(old) = self.surplus() {
            let path = format!("/policies/{old}");
            let deleted = self.request(key, Method::DELETE, node, &path, None).await;
            if !matches!(deleted, Some(200 | 404)) {
                self.policies.lock().push_back(old);
                break;
            }
        }
        Some(status.as_u16())
    }

    /// Returns the oldest policy if there are more than needed.
    fn surplus(&self) -> Option<String> {
        let mut policies = self.policies.lock();
        if policies.len() > POLICIES_KEPT { policies.pop_front() } else { None }
    }

    async fn post(&self, node: u64, path: &str, body: &Value) -> Option<u16> {
        self.request(Some(&self.key), Method::POST, node, path, Some(body)).await
    }

    async fn request(
        &self,
        key: Option<&str>,
        method: Method,
        node: u64,
        path: &str,
        body: Option<&Value>,
    ) -> Option<u16> {
        let address = self.world.network().api(node);
        let response = self.world.api().attack(key, method, address, path, body).await;
        response.map(|(status, _)| status.as_u16())
    }

    /// Sends raw bytes and returns the response status.
    async fn send_raw(&self, node: u64, request: &str) -> Option<u16> {
        let mut stream = TcpStream::connect(self.world.network().api(node)).await.ok()?;
        let mut start = [0; 12];
        let exchange = async {
            // The node may reject the request before it is fully sent.
            let _ = stream.write_all(request.as_bytes()).await;
            stream.read_exact(&mut start).await
        };
        timeout(RESPONSE_MAX, exchange).await.ok()?.ok()?;
        std::str::from_utf8(start.get(9..)?).ok()?.parse().ok()
    }

    /// Sends raw bytes and leaves the connection open without reading.
    async fn leave_open(&self, node: u64, request: &str) -> Option<u16> {
        let mut stream = TcpStream::connect(self.world.network().api(node)).await.ok()?;
        timeout(RESPONSE_MAX, stream.write_all(request.as_bytes())).await.ok()?.ok()?;
        let mut left_open = self.left_open.lock();
        left_open.push_back(stream);
        if left_open.len() > LEFT_OPEN_MAX {
            left_open.pop_front();
        }
        None
    }
}
