//! Ends a run by querying every node for everything that was created, and collecting the audit
//! chains.

mod audit;

use std::{
    collections::{BTreeMap, HashSet},
    io,
    sync::Arc,
    time::Duration,
};

use reqwest::StatusCode;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use self::audit::Logged;
use crate::{
    cluster::{Cluster, RECOVERY_MAX, SUBSCRIBED_EVENTS},
    history::{Bound, CHAINS, Event, VerifyResult},
    load::{
        Pool, World,
        limits::{FREE_AGENTS, THROTTLE_LIMIT},
        promises::IDEMPOTENT,
    },
    organizations::Organization,
    store::Store,
};

const BATCH: usize = 100;
const PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// Queries every node for everything, and reads the archive.
pub async fn run(cluster: &Cluster, store: &Store) -> io::Result<()> {
    let start = Instant::now();
    let progress =
        |step: &str| println!("{:>5} s  final checks: {step}", start.elapsed().as_secs());

    let nodes = cluster.ids();
    let (at, world) = (cluster.world.recorder().now(), &cluster.world);
    world.recorder().record(Event::Final { at, nodes: nodes.clone() });
    world.recorder().record(Event::Acknowledged { writes: acknowledged(&world.pool()) });
    let mut checks = FinalChecks { cluster, world, store, silent: HashSet::new() };
    let ([live, system], api) = (CHAINS, world.api());
    progress("the audit logs on every node");
    // The archive catches up with these lengths during the other checks.
    let (live_origin, live_length) = checks.held(live, &api.api_key).await?;
    let (system_origin, system_length) = checks.held(system, &api.operator_key).await?;
    let (organizations, mut small) = (world.pool().organizations.clone(), Vec::new());
    progress(&format!("the audit logs of {} small organizations", organizations.len()));
    for Organization { chain, key, .. } in with_progress("organizations", &organizations) {
        small.push((chain, checks.held(chain, key).await?));
    }
    if let Some(keys) = checks.text(&api.api_key, "/.well-known/audit-keys").await {
        world.recorder().record(Event::LogKeys { keys });
    }
    for node in &nodes {
        progress(&format!("the credentials, agents and registers on node {node}"));
        checks.credentials(*node).await;
        checks.agents(*node).await;
        checks.registers(*node).await;
    }
    progress("the idempotency keys");
    checks.created_agents().await;
    progress(&format!("the archive, with {live_length} events in the main log"));
    let deadline = Instant::now() + RECOVERY_MAX;
    checks.archived(system, &system_origin, system_length, deadline).await?;
    let events = checks.archived(live, &live_origin, live_length, deadline).await?;
    for (chain, (origin, length)) in with_progress("organizations", small) {
        checks.archived(chain, &origin, length, deadline).await?;
    }
    progress("the limits, calls and webhook deliveries");
    checks.limits(&events).await;
    checks.calls(&events);
    checks.deliveries(&events).await;
    Ok(())
}

struct FinalChecks<'a> {
    cluster: &'a Cluster,
    world: &'a World,
    store: &'a Store,
    /// Nodes that timed out. They get no more requests: the checker reports their missing
    /// responses, and the other nodes are still checked.
    silent: HashSet<u64>,
}

impl FinalChecks<'_> {
    /// Retries a request until `node` responds or is marked as silent.
    async fn retry<T>(&mut self, node: u64, mut send: impl AsyncFnMut() -> Option<T>) -> Option<T> {
        let deadline = Instant::now() + RECOVERY_MAX;
        while !self.silent.contains(&node) {
            let response = send().await;
            if response.is_some() {
                return response;
            }
            if Instant::now() > deadline {
                println!("         node {node} is not responding and gets no more requests");
                self.silent.insert(node);
            }
            sleep(Duration::from_millis(50)).await;
        }
        None
    }

    /// Returns a node that is not silent.
    fn responsive_node(&self) -> Option<u64> {
        self.cluster.ids().into_iter().find(|node| !self.silent.contains(node))
    }

    async fn credentials(&mut self, node: u64) {
        let (tokens, keys, grants) = {
            let pool = self.world.pool();
            let tokens: Vec<(u32, Arc<str>)> =
                pool.tokens.iter().map(|token| (token.number, token.text.clone())).collect();
            (tokens, pool.keys.clone(), pool.grants.clone())
        };
        let world = self.world;
        for batch in with_progress("token batches", tokens.chunks(BATCH)) {
            let said = async || world.verify(node, batch).await.iter().copied().all(is_answered);
            self.retry(node, async || said().await.then_some(())).await;
        }
        for key in with_progress("keys", keys) {
            let said = async || is_answered(world.verify_key(node, key.number, &key.text).await);
            self.retry(node, async || said().await.then_some(())).await;
        }
        for grant in with_progress("grants", grants) {
            let said = async || is_answered(world.refresh(node, &grant).await.0);
            self.retry(node, async || said().await.then_some(())).await;
        }
    }

    async fn agents(&mut self, node: u64) {
        let agents = self.world.pool().agents.clone();
        let (api, address) = (self.world.api(), self.world.network().api(node));
        for (agent, id) in (0..).zip(with_progress("agents", agents)) {
            let read = async || api.agent_status(address, &id).await;
            if let Some(shown) = self.retry(node, read).await {
                self.world.recorder().record(Event::AgentSeen { node, agent, shown });
            }
        }
    }

    async fn registers(&mut self, node: u64) {
        let registers: Vec<u32> = self.world.pool().registers.keys().copied().collect();
        let world = self.world;
        for register in registers {
            let read = async || world.read_register(node, register).await.then_some(());
            self.retry(node, read).await;
        }
    }

    /// Lists the agents that were created with an idempotency key.
    async fn created_agents(&mut self) {
        let Some(agents) = self.list("/v1/agents").await else { return };
        let keys = agents
            .iter()
            .filter_map(|agent| agent["name"].as_str()?.strip_prefix(IDEMPOTENT)?.parse().ok())
            .collect();
        self.world.recorder().record(Event::OnceFound { keys });
    }

    /// Counts usage against each limit: tokens from their audit events, and agents by asking a
    /// node.
    async fn limits(&mut self, events: &[Logged]) {
        let mut issued: BTreeMap<&str, u64> = BTreeMap::new();
        for event in events.iter().filter(|event| event.event == "token.issued") {
            *issued.entry(event.agent_id.as_deref().unwrap_or_default()).or_default() += 1;
        }
        let subjects = self.world.pool().subjects.clone();
        for subject in subjects {
            let (bound, name) = (subject.bound, subject.name.as_str());
            let (limit, found) = match bound {
                Bound::Throttle => (THROTTLE_LIMIT, Some(issued.get(name).copied().unwrap_or(0))),
                Bound::Plan => {
                    let page = self.read(name, "/v1/agents?limit=1").await;
                    (FREE_AGENTS, page.and_then(|page| page["total"].as_u64()))
                }
            };
            if let Some(found) = found {
                let subject = subject.number;
                self.world.recorder().record(Event::Limit { bound, subject, limit, found });
            }
        }
    }

    /// Reads all pages of one of the organization's lists.
    async fn list(&mut self, path: &str) -> Option<Vec<Value>> {
        let key = self.world.api().api_key.clone();
        let mut listed = Vec::new();
        loop {
            let path = format!("{path}?limit={BATCH}&offset={}", listed.len());
            match self.read(&key, &path).await?["data"].take() {
                Value::Array(mut page) if !page.is_empty() => listed.append(&mut page),
                _ => return Some(listed),
            }
        }
    }

    /// Reads JSON from any node.
    async fn read(&mut self, key: &str, path: &str) -> Option<Value> {
        serde_json::from_str(&self.text(key, path).await?).ok()
    }

    /// Tries each node in turn until one responds.
    async fn text(&mut self, key: &str, path: &str) -> Option<String> {
        while let Some(node) = self.responsive_node() {
            if let Some(text) = self.text_at(node, key, path).await {
                return Some(text);
            }
        }
        None
    }

    async fn text_at(&mut self, node: u64, key: &str, path: &str) -> Option<String> {
        let (api, address) = (self.world.api(), self.world.network().api(node));
        let read = async || {
            let (status, text) = api.read_text(key, address, path, RECOVERY_MAX).await?;
            (status == StatusCode::OK).then_some(text)
        };
        self.retry(node, read).await
    }

    /// Determines which subscribed events the webhook has received since its creation.
    async fn deliveries(&mut self, events: &[Logged]) {
        let since = events.iter().position(|event| event.event == "webhook.created");
        let wanted = events.iter().skip(since.unwrap_or(0));
        let wanted = wanted.filter(|event| SUBSCRIBED_EVENTS.contains(&event.event.as_str()));
        let (all, receiver) = (wanted.clone().count(), &self.cluster.receiver);
        let missing = || wanted.clone().filter(|event| !receiver.has_received(&event.id));
        let deadline = Instant::now() + RECOVERY_MAX;
        while missing().next().is_some() && Instant::now() < deadline {
            sleep(Duration::from_millis(50)).await;
        }
        let missing: Vec<_> =
            missing().map(|event| format!("{} {}", event.event, event.id)).collect();
        let told = (all - missing.len()) as u64;
        self.world.recorder().record(Event::Told { told, missing });
    }
}

/// Yields `items`. While the loop over them lasts, it periodically prints how many are done.
fn with_progress<T>(
    name: &str,
    items: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
) -> impl Iterator<Item = T> {
    let items = items.into_iter();
    let total = items.len();
    let mut printed = Instant::now();
    items.enumerate().map(move |(done, item)| {
        if printed.elapsed() >= PROGRESS_EVERY {
            println!("         {done} of {total} {name}");
            printed = Instant::now();
        }
        item
    })
}

const fn is_answered(said: VerifyResult) -> bool {
    !matches!(said, VerifyResult::Refused | VerifyResult::Missing)
}

/// Returns the acknowledged writes, in the format of [`Event::Acknowledged`].
fn acknowledged(pool: &Pool) -> Vec<String> {
    let issued = pool.tokens.iter().map(|token| &token.id).chain(&pool.short_lived);
    let issued = issued.map(|id| format!("token.issued {id}"));
    let revoked = pool.revoked.iter().map(|id| format!("token.revoked {id}"));
    let created = pool.agents.iter().map(|id| format!("agent.created {id}"));
    issued.chain(revoked).chain(created).collect()
}

/// Returns a node's status for the report.
pub async fn describe(world: &World, node: u64) -> Value {
    let api = world.api();
    let response = api.read(&api.operator_key, world.network().api(node), "/v1/cluster").await;
    response.map_or(Value::Null, |(_, body)| body)
}
