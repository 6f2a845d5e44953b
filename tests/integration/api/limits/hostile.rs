//! A hostile tenant on the free plan sends every kind of request that could fill, slow or stop a
//! node, with and without its API key. Meanwhile, another organization verifies and writes without
//! a single error, and the node's memory stays bounded. Finally, the node is killed and restarts
//! with all its data.
//!
//! A normal run sends about 2,000 requests. To send more: `AUTHRAI_HOSTILE_REQUESTS=20000 cargo
//! nextest run --release -E 'test(hostile::)' --no-capture`.

#[path = "../../../chaos/src/load/attacks.rs"]
pub mod attacks;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use authrai_node::config::SAMPLE_PLANS;
use parking_lot::Mutex;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    task::JoinSet,
    time::timeout,
};

use crate::testkit::{
    dns::DnsServer,
    harness::{Caller, text},
    process::{Node, authrai},
};

use attacks::{
    MALFORMED_BODIES, WRONG_FRAMING, largest_metadata, largest_policy, regular_expressions,
    token_batch, verification,
};

/// The default number of attack requests.
const REQUESTS: usize = 2_000;
/// The attacker's concurrency.
const CLIENTS: usize = 48;
/// The number of consecutive requests of one kind, chosen to exceed the free plan's rate limit.
const BURST: usize = 25;
/// The number of connections with unread responses.
const UNREAD_MAX: usize = 200;
/// How much the node's memory may grow.
const GROWN_MAX_KIB: u64 = 384 * 1024;
/// The attacker's request timeout.
const RESPONSE_MAX: Duration = Duration::from_secs(20);

const KINDS: [&str; 21] = [
    "largest policies",
    "policies of throttles",
    "policies of regular expressions",
    "simulations",
    "token requests",
    "huge pages",
    "exports that are not read",
    "pages that are not read",
    "scans of the audit log",
    "batches of verifications",
    "verifications that wait for an index",
    "webhooks at slow hosts",
    "tests of webhooks at slow hosts",
    "checks of domains without a DNS server",
    "approvals",
    "idempotency keys",
    "unknown ids",
    "malformed bodies",
    "bodies that are too large",
    "new names for the largest policy",
    "wrong framing",
];

struct Attacker {
    api: Caller,
    agent: String,
    token: String,
    webhook: String,
    domain: String,
    /// A policy with the largest number of patterns.
    policy: String,
    slow_url: String,
    /// Open connections with unread responses.
    unread: Mutex<VecDeque<TcpStream>>,
    /// The number of responses by kind and status; 0 stands for no response.
    answers: Mutex<BTreeMap<(usize, u16), usize>>,
}

fn policy(name: &str, rules: &[Value]) -> Value {
    json!({"name": name, "priority": 1, "rules": rules})
}

/// Returns a policy with as many patterns as an environment permits. It is inactive, which leaves
/// the evaluation budget to other policies.
fn most_patterns() -> Value {
    let mut rule = json!({"effect": "deny"});
    for list in ["scopes", "agents", "owners", "target_services", "groups"] {
        rule[list] = json!(vec!["a"; 64]);
    }
    json!({"name": "a", "is_active": false, "rules": vec![rule; 61]})
}

fn throttles() -> Value {
    let rule = |limit| {
        json!({"effect": "throttle", "limit": 1_000_000 + limit, "window_seconds": 60,
               "per": "agent", "target_services": ["throttled"]})
    };
    policy("throttles", &(1..=64).map(rule).collect::<Vec<_>>())
}

impl Attacker {
    async fn new(operator: &Caller, slow_url: String) -> Self {
        let api = operator.organization("attacker", "free").await;
        let metadata = largest_metadata();
        let mut agent = String::new();
        for number in 0..25 {
            let body = json!({"name": format!("a{number}"), "owner": "o", "metadata": metadata});
            agent = text(&create(&api, "/v1/agents", &body).await, "id");
        }
        let body = json!({"agent_id": agent, "scope": ["a.read"]});
        let token = text(&create(&api, "/v1/tokens", &body).await, "token");
        let body = json!({"url": slow_url, "events": ["*"]});
        let webhook = text(&create(&api, "/v1/webhooks", &body).await, "id");
        let body = json!({"domain": "attacker.example"});
        let domain = text(&create(&api, "/v1/domains", &body).await, "id");
        // Require approval for every token for this target.
        let rule = json!({"effect": "require_approval", "target_services": ["vault"]});
        create(&api, "/v1/policies", &policy("asks", &[rule])).await;
        let policy = text(&create(&api, "/v1/policies", &most_patterns()).await, "id");
        let (unread, answers) = (Mutex::default(), Mutex::default());
        Self { api, agent, token, webhook, domain, policy, slow_url, unread, answers }
    }

    fn token_request(&self, number: usize, target: &str) -> Value {
        let scope: Vec<_> = (0..60).map(|place| format!("s{place}.n{number}")).collect();
        let intent = "abcd".repeat(120);
        json!({"agent_id": self.agent, "scope": scope, "target_service": target, "intent": intent})
    }

    /// Sends request `number` and records the response status.
    async fn send(&self, number: usize) {
        let kind = number / BURST % KINDS.len();
        let status = timeout(RESPONSE_MAX, self.ask(kind, number)).await.ok().flatten();
        let mut responses = self.answers.lock();
        *responses.entry((kind, status.unwrap_or_default())).or_default() += 1;
    }

    async fn ask(&self, kind: usize, number: usize) -> Option<u16> {
        let nobody = self.api.with_key(None);
        let (webhook, domain) = (&self.webhook, &self.domain);
        match kind {
            0 => post(&self.api, "/v1/policies", &largest_policy()).await,
            1 => post(&self.api, "/v1/policies", &throttles()).await,
            2 => post(&self.api, "/v1/policies", &regular_expressions()).await,
            3 => {
                let body = self.token_request(number, "any");
                post(&self.api, "/v1/policies/simulate", &body).await
            }
            4 => {
                let target = ["plain", "throttled"][number % 2];
                post(&self.api, "/v1/tokens", &self.token_request(number, target)).await
            }
            5 => get(&self.api, "/v1/agents?limit=100").await,
            6 => self.leave_unread("/v1/audit/export").await,
            7 => self.leave_unread("/v1/agents?limit=100").await,
            8 => get(&self.api, "/v1/audit?actor=setup&limit=100").await,
            9 => post(&nobody, "/v1/tokens/verify/batch", &token_batch(&self.token)).await,
            10 => {
                let body = json!({"token": self.token});
                let index = (number % 1_000).to_string();
                let headers = [("AuthRAI-Min-Index", index.as_str())];
                send(&nobody, Method::POST, "/v1/tokens/verify", Some(&body), &headers).await
            }
            11 => {
                let body = json!({"url": self.slow_url, "events": ["*"]});
                post(&self.api, "/v1/webhooks", &body).await
            }
            12 => post(&self.api, &format!("/v1/webhooks/{webhook}/test"), &json!({})).await,
            13 => post(&self.api, &format!("/v1/domains/{domain}/verify"), &json!({})).await,
            14 => post(&self.api, "/v1/tokens", &self.token_request(number, "vault")).await,
            15 => {
                let id = format!("{number:0>255}");
                let body = self.token_request(number, "plain");
                let headers = [("Idempotency-Key", id.as_str())];
                send(&self.api, Method::POST, "/v1/tokens", Some(&body), &headers).await
            }
            16 => get(&self.api, "/v1/agents/agent_01arz3ndektsv4rrffq69g5fav").await,
            17 => {
                let body = MALFORMED_BODIES[number % MALFORMED_BODIES.len()].repeat(1_000);
                self.send_raw(&verification(body.len(), &body)).await
            }
            18 => {
                let body = " ".repeat(1024 * 1024 + 1);
                self.send_raw(&verification(body.len(), &body)).await
            }
            19 => {
                let (path, name) =
                    (format!("/v1/policies/{}", self.policy), ["a", "b"][number % 2]);
                send(&self.api, Method::PATCH, &path, Some(&json!({"name": name})), &[]).await
            }
            _ => self.send_raw(WRONG_FRAMING[number % WRONG_FRAMING.len()]).await,
        }
    }

    async fn connection(&self, receive_bytes: u32) -> Option<TcpStream> {
        let socket = TcpSocket::new_v4().ok()?;
        socket.set_recv_buffer_size(receive_bytes).ok()?;
        let address = self.api.url.strip_prefix("http://")?.parse().ok()?;
        socket.connect(address).await.ok()
    }

    /// Sends an authenticated request and never reads the response.
    async fn leave_unread(&self, path: &str) -> Option<u16> {
        let mut stream = self.connection(4096).await?;
        let key = self.api.key.as_deref()?;
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {key}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.ok()?;
        let mut unread = self.unread.lock();
        unread.push_back(stream);
        if unread.len() > UNREAD_MAX {
            unread.pop_front();
        }
        None
    }

    /// Sends raw bytes and returns the response status.
    async fn send_raw(&self, request: &str) -> Option<u16> {
        let mut stream = self.connection(64 * 1024).await?;
        // The node may reject the request before receiving all of it.
        let _ = stream.write_all(request.as_bytes()).await;
        let mut start = [0; 12];
        stream.read_exact(&mut start).await.ok()?;
        std::str::from_utf8(start.get(9..)?).ok()?.parse().ok()
    }

    /// Returns the number of responses by status, with one line per kind.
    fn report(&self) -> String {
        let responses = self.answers.lock();
        let line = |(kind, name): (usize, &&str)| {
            let of_kind = responses.iter().filter(|((of, _), _)| *of == kind);
            let counts: Vec<_> =
                of_kind.map(|((_, status), count)| format!("{status}: {count}")).collect();
            format!("{name}: {}", counts.join(", "))
        };
        KINDS.iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
    }
}

async fn send(
    api: &Caller,
    method: Method,
    path: &str,
    body: Option<&Value>,
    headers: &[(&str, &str)],
) -> Option<u16> {
    let response = api.try_send(method, path, body, headers).await.ok()?;
    Some(response.status.as_u16())
}

async fn post(api: &Caller, path: &str, body: &Value) -> Option<u16> {
    send(api, Method::POST, path, Some(body), &[]).await
}

async fn get(api: &Caller, path: &str) -> Option<u16> {
    send(api, Method::GET, path, None, &[]).await
}

/// Creates a resource, retrying while rate-limited.
async fn create(api: &Caller, path: &str, body: &Value) -> Value {
    loop {
        let response = api.post(path, body).await;
        if response.status != 429 {
            return response.expect(201);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// The other organization's latencies and last tokens.
#[derive(Default)]
struct WorkResult {
    verified: Vec<Duration>,
    issued: Vec<Duration>,
    /// The last valid and the last revoked token.
    last: Option<(String, String)>,
}

/// Issues, verifies, lists and revokes tokens until `over`, and asserts every response.
async fn work(api: Caller, agent: String, over: Arc<AtomicBool>) -> WorkResult {
    let mut result = WorkResult::default();
    while !over.load(Ordering::Relaxed) {
        let began = Instant::now();
        let (token, id) = api.token(&agent, &["db.read"]).await;
        result.issued.push(began.elapsed());
        for _ in 0..5 {
            let began = Instant::now();
            assert_eq!(api.verdict(&token).await, "valid");
            result.verified.push(began.elapsed());
        }
        api.get(&format!("/v1/tokens/{id}")).await.expect(200);
        api.get("/v1/audit?limit=5").await.expect(200);
        let (revoked, id) = api.token(&agent, &["db.read"]).await;
        api.post("/v1/tokens/revoke", &json!({"token_id": id})).await.expect(200);
        assert_eq!(api.verdict(&revoked).await, "revoked");
        result.last = Some((token, revoked));
    }
    result
}

fn start(folder: &std::path::Path, dns: &DnsServer) -> Node {
    let mut command = authrai(&["dev", "--data-dir"]);
    command.arg(folder).env("AUTHRAI_DNS__SERVERS", dns.setting());
    command.env("AUTHRAI_PLANS__OFFERED", SAMPLE_PLANS);
    Node::spawn(command)
}

fn summary(mut took: Vec<Duration>) -> String {
    took.sort_unstable();
    let at = |part: usize| took.get(took.len() * part / 100).copied().unwrap_or_default();
    format!("{} requests, p50 {:?}, p99 {:?}", took.len(), at(50), at(99))
}

#[tier::nightly]
#[tier::alone]
#[tokio::test(flavor = "multi_thread")]
async fn a_hostile_tenant_neither_stops_nor_fills_a_node() {
    let requests = std::env::var("AUTHRAI_HOSTILE_REQUESTS");
    let requests = requests.map_or(REQUESTS, |text| text.parse().expect("a number of requests"));
    let folder = tempfile::tempdir().expect("a folder");
    let dns = DnsServer::start().await;
    dns.silence("_authrai-challenge.attacker.example");
    let mut node = start(folder.path(), &dns).ready().await;
    let operator = node.operator();
    // This server accepts connections, but sends no data.
    let slow = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let slow_url = format!("http://{}/", slow.local_addr().expect("an address"));
    let other = operator.organization("other", "unlimited").await;
    let agent = other.agent("worker").await;
    let attacker = Arc::new(Attacker::new(&operator, slow_url).await);
    let before = node.resident_kib();

    let over = Arc::<AtomicBool>::default();
    let working = tokio::spawn(work(other.clone(), agent, Arc::clone(&over)));
    let next = Arc::<AtomicUsize>::default();
    let mut clients = JoinSet::new();
    let began = Instant::now();
    for _ in 0..CLIENTS {
        let (attacker, next) = (Arc::clone(&attacker), Arc::clone(&next));
        clients.spawn(async move {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= requests {
                    return;
                }
                attacker.send(number).await;
            }
        });
    }
    let mut peak = before;
    loop {
        tokio::select! {
            ended = clients.join_next() => match ended {
                Some(ended) => ended.expect("sent"),
                None => break,
            },
            () = tokio::time::sleep(Duration::from_millis(200)) => {
                peak = peak.max(node.resident_kib());
            }
        }
        assert!(!working.is_finished(), "{:?}", working.await.err());
    }
    let took = began.elapsed();
    over.store(true, Ordering::Relaxed);
    let result = working.await.expect("every response was correct");
    let grown = peak.saturating_sub(before);
    println!("{requests} requests in {took:?}; the node grew by {grown} KiB from {before} KiB");
    println!("{}", attacker.report());
    println!("other organization: verifications: {}", summary(result.verified));
    println!("other organization: issued tokens: {}", summary(result.issued));
    let internal = attacker.answers.lock().keys().any(|key| key.1 == 500);
    assert!(!internal, "internal error:\n{}", attacker.report());
    assert!(grown < GROWN_MAX_KIB, "the node grew by {grown} KiB");

    // Killed with many responses unread, the node still has all acknowledged writes.
    node.kill();
    let mut node = start(folder.path(), &dns).ready().await;
    let (valid, revoked) = result.last.expect("the last tokens");
    let other = Caller { url: node.url(), ..other };
    assert_eq!(other.verdict(&valid).await, "valid");
    assert_eq!(other.verdict(&revoked).await, "revoked");
    drop(slow);
    node.stop();
}
