//! The clients, which concurrently issue, revoke and verify on every node and record the responses.
//!
//! Immediately after a revocation is acknowledged, they verify on every node to catch verdicts from
//! a stale view.

mod accounts;
mod attacks;
mod auditing;
pub mod calls;
mod deriving;
mod gateways;
mod grants;
mod hostile;
pub mod limits;
mod people;
mod pool;
pub mod promises;
mod races;
mod small;
mod steady;
mod verifying;
mod writing;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard, RwLock};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::{sync::Semaphore, task::JoinSet, time::sleep};

pub use pool::Pool;

use crate::{
    client::{Api, Extra, Written},
    gateways::Gateways,
    history::{Bound, Event, Outcome, Recorder, VerifyResult, gateways::Upstream},
    network::Network,
};

/// Writing clients per node.
const WRITERS: usize = 2;
/// Verifying clients per node.
const VERIFIERS: usize = 2;
/// Clients that read their own writes.
const REGISTERS: u32 = 3;
/// The hostile tenant's clients.
const ATTACKERS: usize = 2;
/// Concurrent callers of the stdio server, and people with accounts, whom a gateway could mix up.
const RIVALS: usize = 2;
/// The delay before retrying a failed create.
const AGAIN: Duration = Duration::from_millis(100);
/// The maximum number of concurrent post-revocation probes.
const PROBES_MAX: usize = 64;

/// The shared state of all clients.
#[derive(Clone)]
pub struct World(Arc<Shared>);

struct Shared {
    api: Api,
    recorder: Recorder,
    network: Network,
    /// The nodes in use. Each client is pinned to one slot.
    nodes: RwLock<Vec<u64>>,
    pool: Mutex<Pool>,
    probes: Arc<Semaphore>,
    stop: AtomicBool,
}

impl World {
    pub fn new(api: Api, recorder: Recorder, network: Network, nodes: Vec<u64>) -> Self {
        Self(Arc::new(Shared {
            api,
            recorder,
            network,
            nodes: RwLock::new(nodes),
            pool: Mutex::default(),
            probes: Arc::new(Semaphore::new(PROBES_MAX)),
            stop: AtomicBool::new(false),
        }))
    }

    pub fn api(&self) -> &Api {
        &self.0.api
    }

    pub fn recorder(&self) -> &Recorder {
        &self.0.recorder
    }

    pub fn network(&self) -> &Network {
        &self.0.network
    }

    pub fn pool(&self) -> MutexGuard<'_, Pool> {
        self.0.pool.lock()
    }

    pub fn nodes(&self) -> Vec<u64> {
        self.0.nodes.read().clone()
    }

    /// Moves the clients of `old` to `new`.
    pub fn replace_node(&self, old: u64, new: u64) {
        let mut nodes = self.0.nodes.write();
        nodes.iter_mut().filter(|node| **node == old).for_each(|node| *node = new);
    }

    fn node(&self, place: usize) -> u64 {
        self.0.nodes.read()[place]
    }

    fn any_node(&self, rng: &mut fastrand::Rng) -> u64 {
        rng.choice(self.nodes().iter()).copied().unwrap_or(1)
    }

    fn stopped(&self) -> bool {
        self.0.stop.load(Ordering::Relaxed)
    }

    /// Starts the clients. With a `rate`, the load is steady: that many short-lived tokens per
    /// second replace the clients whose records would pile up on the nodes.
    pub fn start(&self, seed: u64, rate: Option<u64>, gateways: Option<&Gateways>) -> Load {
        let mut clients = JoinSet::new();
        let mut number = seed;
        let mut rng = || {
            number = number.wrapping_add(1);
            fastrand::Rng::with_seed(number)
        };
        clients.spawn(auditing::audit(self.clone(), rng()));
        clients.spawn(small::issue(self.clone(), rng()));
        clients.spawn(calls::race(self.clone(), rng()));
        if let Some(Gateways { shared, personal, voters, .. }) = gateways {
            clients.spawn(gateways::call(self.clone(), Upstream::Http, shared.clone(), rng()));
            for _ in 0..RIVALS {
                clients.spawn(gateways::call(self.clone(), Upstream::Stdio, shared.clone(), rng()));
                clients.spawn(accounts::call(self.clone(), personal.clone(), *voters, rng()));
            }
        }
        if let Some(rate) = rate {
            clients.spawn(steady::issue(self.clone(), rate, rng()));
            let (grants, pause) = (people::GRANTS[1], people::STEADY_PAUSE);
            clients.spawn(people::come_and_leave(self.clone(), grants, pause, rng()));
            for place in 0..self.nodes().len() {
                clients.spawn(verifying::verify(self.clone(), place, rng()));
            }
            return Load { world: self.clone(), clients };
        }
        for place in 0..self.nodes().len() {
            for _ in 0..WRITERS {
                clients.spawn(writing::write(self.clone(), place, rng()));
            }
            clients.spawn(deriving::derive(self.clone(), place, rng()));
            for _ in 0..VERIFIERS {
                clients.spawn(verifying::verify(self.clone(), place, rng()));
            }
        }
        clients.spawn(promises::repeat_creations(self.clone(), rng()));
        for bound in [Bound::Throttle, Bound::Plan] {
            clients.spawn(limits::reach_limits(self.clone(), bound, rng()));
        }
        for register in 0..REGISTERS {
            clients.spawn(promises::read_back(self.clone(), register, rng()));
        }
        for grants in people::GRANTS {
            clients.spawn(people::come_and_leave(self.clone(), grants, people::PAUSE, rng()));
        }
        clients.spawn(races::race(self.clone(), rng()));
        clients.spawn(hostile::attack(self.clone(), ATTACKERS, rng()));
        Load { world: self.clone(), clients }
    }

    /// Verifies numbered tokens on `node` in one request, and records the verdicts.
    pub async fn verify(&self, node: u64, tokens: &[(u32, Arc<str>)]) -> Vec<VerifyResult> {
        if tokens.is_empty() {
            return Vec::new();
        }
        let texts: Vec<&str> = tokens.iter().map(|(_, text)| text.as_ref()).collect();
        let from = self.recorder().now();
        let (said, unexpected) = self.api().verify(self.network().api(node), &texts).await;
        let numbers = tokens.iter().map(|(number, _)| *number).collect();
        self.record_verdicts(node, from, numbers, &said, unexpected);
        said
    }

    /// Like [`Self::verify`], for an API key.
    pub async fn verify_key(&self, node: u64, number: u32, key: &str) -> VerifyResult {
        let from = self.recorder().now();
        let (said, unexpected) = self.api().verify_key(self.network().api(node), key).await;
        self.record_verdicts(node, from, vec![number], &[said], unexpected);
        said
    }

    /// Sends a POST with `key` to `node`, recording any contract violation.
    async fn post(&self, key: &str, node: u64, path: &str, body: &Value, extra: &Extra) -> Written {
        let address = self.network().api(node);
        let call = self.api().write_with(key, Method::POST, address, path, Some(body), extra);
        let written = call.await;
        self.record_unexpected(node, &written);
        written
    }

    /// Records the response if it violates the API contract.
    fn record_unexpected(&self, node: u64, written: &Written) {
        if let Some(answer) = written.unexpected.clone() {
            let at = self.recorder().now();
            self.recorder().record(Event::Unclassifiable { at, node, answer });
        }
    }

    /// Creates a resource on any node, retrying as needed. Returns `None` if the load stops first.
    async fn create(
        &self,
        key: &str,
        path: &str,
        body: &Value,
        rng: &mut fastrand::Rng,
    ) -> Option<Written> {
        let extra = Extra::for_post(path);
        while !self.stopped() {
            let written = self.post(key, self.any_node(rng), path, body, &extra).await;
            if written.outcome == Outcome::Done {
                return Some(written);
            }
            sleep(AGAIN).await;
        }
        None
    }

    /// Creates an organization on the `free` plan and returns its API key.
    async fn free_organization(&self, name: &str, rng: &mut fastrand::Rng) -> Option<String> {
        let operator = &self.api().operator_key;
        let body = json!({"name": name, "plan": "free"});
        let organization = self.create(operator, "/organizations", &body, rng).await?.text("id")?;
        let path = format!("/organizations/{organization}/api-keys");
        let body = json!({"name": "first", "environment": "live"});
        self.create(operator, &path, &body, rng).await?.text("key")
    }

    fn record_verdicts(
        &self,
        node: u64,
        from: u64,
        credentials: Vec<u32>,
        said: &[VerifyResult],
        unexpected: Option<String>,
    ) {
        let recorder = self.recorder();
        let span = recorder.since(from);
        let said = said.iter().map(|said| said.letter()).collect();
        recorder.record(Event::Verified { node, span, credentials, said });
        if let Some(answer) = unexpected {
            recorder.record(Event::Unclassifiable { at: span.to, node, answer });
        }
    }

    /// Verifies a revocation's target on every node, in the background. If too many probes are in
    /// flight, this is left to the regular verifying clients.
    fn probe(&self, tokens: &[(u32, Arc<str>)], key: Option<&(u32, Arc<str>)>) {
        for node in self.nodes() {
            let Ok(permit) = self.0.probes.clone().try_acquire_owned() else { return };
            let (world, tokens, key) = (self.clone(), tokens.to_vec(), key.cloned());
            tokio::spawn(async move {
                world.verify(node, &tokens).await;
                if let Some((number, key)) = key {
                    world.verify_key(node, number, &key).await;
                }
                drop(permit);
            });
        }
    }
}

/// The running clients.
pub struct Load {
    world: World,
    clients: JoinSet<()>,
}

impl Load {
    /// Waits until every client has finished its current request.
    pub async fn stop(mut self) {
        self.world.0.stop.store(true, Ordering::Relaxed);
        while self.clients.join_next().await.is_some() {}
        // Wait for the remaining post-revocation probes.
        let all = u32::try_from(PROBES_MAX).unwrap_or(u32::MAX);
        let _ = self.world.0.probes.acquire_many(all).await;
    }
}
