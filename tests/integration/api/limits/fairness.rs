//! Fair sharing: one organization uses as much of a limited resource as it can, and another is
//! still served.
//!
//! The results do not depend on machine speed. For queues, the tests check response order; for
//! concurrency limits, whether another request gets a slot. `speed` measures latency.

mod speed;

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use authrai_node::{config::SAMPLE_PLANS, limits};
use reqwest::{Client, Method};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{net::TcpListener, task::JoinSet};

use crate::{
    api::limits::hostile::attacks::largest_metadata,
    testkit::{
        dns::DnsServer,
        harness::{Caller, TIMEOUT, TestResponse, text, until_true},
        process::{Node, authrai},
        receiver::{Receiver, register},
    },
};

/// The number of requests that the attacker keeps queued.
const BACKLOG: usize = 48;
/// The number of attacker requests competing for slots, which exceeds the number of slots.
const HOLDERS: usize = limits::WEBHOOK_TESTS.total + 16;
/// The number of requests by the other organization.
const TIMES: usize = 15;
/// The number of the attacker's own requests that are measured.
const TIMES_OWN: usize = 3;

/// The attacked resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Queue {
    Policies,
    Simulations,
    AuditReads,
    AuditScans,
    Rounds,
    WebhookTests,
    Dns,
    Keyless,
}

/// Returns the status of a successful request.
const fn success(queue: Queue) -> u16 {
    match queue {
        Queue::Policies => 201,
        Queue::Rounds => 404,
        _ => 200,
    }
}

/// Returns a policy with `rules` rules that are as expensive to evaluate as possible.
fn costly_policy(rules: usize) -> Value {
    let terms = "s.contains('ab') || ".repeat(13);
    let rule =
        json!({"effect": "deny", "condition": format!("!request.scope.all(s, {terms} true)")});
    json!({"name": "dear", "rules": vec![rule; rules]})
}

/// An organization with an agent, a policy, a webhook and a domain.
#[derive(Clone)]
struct Tenant {
    api: Caller,
    agent: String,
    token: String,
    webhook: String,
    domain: String,
}

impl Tenant {
    async fn new(operator: &Caller, name: &str, plan: &str, hook: &str) -> Self {
        let api = operator.organization(name, plan).await;
        let agent = api.agent("a").await;
        let (token, _) = api.token(&agent, &["a.read"]).await;
        let (webhook, _) = register(&api, hook, &["agent.revoked"]).await;
        let body = json!({"domain": format!("{name}.example")});
        let domain = text(&api.post("/v1/domains", &body).await.expect(201), "id");
        Self { api, agent, token, webhook, domain }
    }

    fn request(&self) -> Value {
        let scope: Vec<_> = (0..60).map(|number| format!("scope-{number}.read")).collect();
        json!({"agent_id": self.agent, "scope": scope})
    }

    async fn ask(&self, queue: Queue) -> TestResponse {
        let api = &self.api;
        let empty = json!({});
        match queue {
            Queue::Policies => api.post("/v1/tokens", &self.request()).await,
            Queue::Simulations => api.post("/v1/policies/simulate", &self.request()).await,
            Queue::AuditReads => {
                // Only a search for a recent, unknown token scans every event.
                let token = self.agent.replace("agent_", "tok_");
                api.get(&format!("/v1/audit?token_id={token}")).await
            }
            Queue::AuditScans => api.get("/v1/audit/verify").await,
            Queue::Rounds => api.get("/v1/agents/agent_01arz3ndektsv4rrffq69g5fav").await,
            Queue::WebhookTests => {
                api.post(&format!("/v1/webhooks/{}/test", self.webhook), &empty).await
            }
            Queue::Dns => api.post(&format!("/v1/domains/{}/verify", self.domain), &empty).await,
            Queue::Keyless => self.verify(&[("AuthRAI-Min-Index", "1")]).await,
        }
    }

    async fn succeed(&self, queue: Queue) {
        let response = self.ask(queue).await;
        assert_eq!(response.status.as_u16(), success(queue), "{queue:?}: {}", response.text);
    }

    /// Verifies the token without a key.
    async fn verify(&self, headers: &[(&str, &str)]) -> TestResponse {
        let body = json!({"token": self.token});
        let nobody = self.api.with_key(None);
        nobody.send_with(Method::POST, "/v1/tokens/verify", Some(&body), headers).await
    }
}

/// A node with an attacking organization and a victim.
struct Setup {
    node: Node,
    attacker: Tenant,
    other: Tenant,
    _folder: TempDir,
    _dns: DnsServer,
    _receiver: Receiver,
    /// Accepts connections, but sends no data. The attacker's webhook uses this address.
    _silent: TcpListener,
}

impl Setup {
    /// `plan` is the attacker's plan. `keyless_per_second` limits unauthenticated requests per
    /// address.
    async fn new(plan: &str, keyless_per_second: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let (dns, receiver) = (DnsServer::start().await, Receiver::start().await);
        dns.silence("_authrai-challenge.attacker.example");
        let mut command = authrai(&["dev", "--data-dir"]);
        command.arg(folder.path()).env("AUTHRAI_DNS__SERVERS", dns.setting());
        command.env("AUTHRAI_RATE_LIMITS__VERIFY_PER_ADDRESS", keyless_per_second);
        command.env("AUTHRAI_PLANS__OFFERED", SAMPLE_PLANS);
        let node = Node::spawn(command).ready().await;
        let operator = node.operator();
        let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let silent_url = format!("http://{}/", silent.local_addr().expect("an address"));
        let mut attacker = Tenant::new(&operator, "attacker", plan, &silent_url).await;
        attacker.api.client = client_at(2);
        let other = Tenant::new(&operator, "other", "unlimited", &receiver.url()).await;
        let plain = json!({"name": "p", "rules": [{"effect": "deny", "scopes": ["never.*"]}]});
        other.api.post("/v1/policies", &plain).await.expect(201);
        let (_folder, _dns, _receiver, _silent) = (folder, dns, receiver, silent);
        Self { node, attacker, other, _folder, _dns, _receiver, _silent }
    }
}

/// Returns a client with its own source address, which the node treats as a different subnet.
fn client_at(last: u8) -> Client {
    authrai_net::install_crypto_provider();
    let address = IpAddr::V4(Ipv4Addr::new(127, 0, 0, last));
    Client::builder().local_address(address).timeout(TIMEOUT).build().expect("one")
}

/// A continuous stream of attacker requests that keeps its share of the queue full.
struct Backlog {
    over: Arc<AtomicBool>,
    served: Arc<AtomicUsize>,
    clients: JoinSet<()>,
}

impl Backlog {
    async fn new(attacker: &Tenant, queue: Queue) -> Self {
        let (over, served) = (Arc::<AtomicBool>::default(), Arc::<AtomicUsize>::default());
        let mut clients = JoinSet::new();
        for _ in 0..BACKLOG {
            let (attacker, over, served) =
                (attacker.clone(), Arc::clone(&over), Arc::clone(&served));
            clients.spawn(async move {
                while !over.load(Ordering::Relaxed) {
                    attacker.succeed(queue).await;
                    served.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        let backlog = Self { over, served, clients };
        // By then, each client has a request in the queue.
        until_true("the attack", async || backlog.served() > BACKLOG / 4).await;
        backlog
    }

    fn served(&self) -> usize {
        self.served.load(Ordering::Relaxed)
    }

    /// Returns how many of these requests are served before a new one from `tenant`, as the median
    /// of several attempts.
    async fn served_before(&self, tenant: &Tenant, queue: Queue, times: usize) -> usize {
        let mut before = Vec::new();
        for _ in 0..times {
            let served = self.served();
            tenant.succeed(queue).await;
            before.push(self.served() - served);
        }
        before.sort_unstable();
        println!("{queue:?}: {before:?}");
        before[times / 2]
    }

    async fn end(mut self) {
        self.over.store(true, Ordering::Relaxed);
        while let Some(ended) = self.clients.join_next().await {
            ended.expect("every request succeeded");
        }
    }
}

/// In a FIFO queue, the other organization's request would wait for the whole backlog, as the
/// attacker's next request does.
#[tier::nightly]
#[tier::alone]
#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_served_before_the_backlog_of_another_organization() {
    let mut setup = Setup::new("unlimited", "0").await;
    let (attacker, other) = (&setup.attacker, &setup.other);
    let metadata = largest_metadata();
    for number in 0..60 {
        let body = json!({"name": format!("a{number}"), "owner": "o", "metadata": metadata});
        attacker.api.post("/v1/agents", &body).await.expect(201);
    }
    attacker.api.post("/v1/policies", &costly_policy(6)).await.expect(201);
    for queue in [Queue::Policies, Queue::Simulations, Queue::AuditReads] {
        let backlog = Backlog::new(attacker, queue).await;
        let before_own = backlog.served_before(attacker, queue, TIMES_OWN).await;
        let before_other = backlog.served_before(other, queue, TIMES).await;
        backlog.end().await;
        assert!(before_own >= BACKLOG / 2, "{queue:?}: a backlog of only {before_own}");
        assert!(before_other <= BACKLOG / 4, "{queue:?}: {before_other} were served first");
    }
    setup.node.stop();
}

/// The attacker's requests wait on servers that never respond, so they hold their slots.
#[tokio::test(flavor = "multi_thread")]
async fn one_organization_cannot_occupy_all_slots() {
    let mut setup = Setup::new("unlimited", "0").await;
    for (queue, share) in [
        (Queue::WebhookTests, limits::WEBHOOK_TESTS.per_key),
        (Queue::Dns, limits::DOMAIN_CHECKS.per_key),
    ] {
        let mut holders = JoinSet::new();
        for _ in 0..HOLDERS {
            let attacker = setup.attacker.clone();
            holders.spawn(async move { attacker.ask(queue).await });
        }
        // Requests that get no slot are rejected.
        while holders.len() > share {
            let rejected = holders.join_next().await.expect("a request").expect("a response");
            rejected.expect_problem(429, "limit_reached");
        }
        setup.other.succeed(queue).await;
        assert_eq!(holders.len(), share, "{queue:?}");
        assert!(holders.try_join_next().is_none(), "{queue:?}: an occupied place was released");
        holders.shutdown().await;
    }
    setup.node.stop();
}
