//! The end of a run: queries every node for everything that was created, and checks the audit
//! chains. This module must not know the right answers.

use std::{
    collections::{BTreeMap, HashSet},
    fs::File,
    io::{self, BufReader, Write},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use reqwest::StatusCode;
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::{
    cluster::{Cluster, RECOVERY_MAX, SUBSCRIBED_EVENTS},
    history::{Answer, Bound, CHAINS, Event},
    load::{
        World,
        limits::{FREE_AGENTS, THROTTLE_LIMIT},
        promises::{IDEMPOTENT, half},
    },
};

const BATCH: usize = 100;
/// The time in which the heads of the audit chains must become equal.
const AGREE_MAX: Duration = Duration::from_secs(30);

/// Queries every node for everything.
pub async fn run(cluster: &Cluster) -> io::Result<()> {
    let nodes = cluster.ids();
    let (at, world) = (cluster.world.recorder().now(), &cluster.world);
    world.recorder().record(Event::Final { at, nodes: nodes.clone() });
    let mut checks = FinalChecks { cluster, world, silent: HashSet::new() };
    for node in &nodes {
        checks.credentials(*node).await;
        checks.agents(*node).await;
        checks.registers(*node).await;
    }
    checks.created_agents().await;
    checks.limits().await;
    let api = world.api();
    for (chain, key) in CHAINS.into_iter().zip([&api.api_key, &api.operator_key]) {
        checks.heads(&nodes, chain, key).await;
        let export = cluster.settings.folder.join(format!("audit-{chain}.json"));
        if checks.download(key, &export).await {
            let events = check_export(cluster, chain, &export)?;
            if chain == CHAINS[0] {
                checks.deliveries(&events).await;
                let hashes = events.iter().filter_map(|event| half(&event.hash)).map(str::to_owned);
                world.recorder().record(Event::WholeChain { hashes: hashes.collect() });
            }
        }
    }
    Ok(())
}

struct FinalChecks<'a> {
    cluster: &'a Cluster,
    world: &'a World,
    /// Nodes that did not answer in time. They get no more requests: the checker reports their
    /// missing answers, and the other nodes are still checked.
    silent: HashSet<u64>,
}

impl FinalChecks<'_> {
    /// Repeats a request until `node` has answered, or is marked as silent.
    async fn retry<T>(&mut self, node: u64, mut send: impl AsyncFnMut() -> Option<T>) -> Option<T> {
        let deadline = Instant::now() + RECOVERY_MAX;
        while !self.silent.contains(&node) {
            let answer = send().await;
            if answer.is_some() {
                return answer;
            }
            if Instant::now() > deadline {
                println!("         node {node} does not answer, and gets no more requests");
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
        for batch in tokens.chunks(BATCH) {
            let said = async || world.verify(node, batch).await.iter().copied().all(is_answered);
            self.retry(node, async || said().await.then_some(())).await;
        }
        for key in keys {
            let said = async || is_answered(world.verify_key(node, key.number, &key.text).await);
            self.retry(node, async || said().await.then_some(())).await;
        }
        for grant in grants {
            let said = async || is_answered(world.refresh(node, &grant).await.0);
            self.retry(node, async || said().await.then_some(())).await;
        }
    }

    async fn agents(&mut self, node: u64) {
        let agents = self.world.pool().agents.clone();
        let (api, address) = (self.world.api(), self.world.network().api(node));
        for (agent, id) in (0..).zip(agents) {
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

    /// Counts the agents that were created with each idempotency key.
    async fn created_agents(&mut self) {
        let Some(agents) = self.list("/v1/agents").await else { return };
        let mut made: BTreeMap<u32, u64> = BTreeMap::new();
        for agent in &agents {
            let name = agent["name"].as_str().unwrap_or_default();
            if let Some(key) = name.strip_prefix(IDEMPOTENT).and_then(|key| key.parse().ok()) {
                *made.entry(key).or_default() += 1;
            }
        }
        for (key, found) in made {
            self.world.recorder().record(Event::OnceFound { key, found });
        }
    }

    async fn limits(&mut self) {
        let subjects = self.world.pool().subjects.clone();
        let key = self.world.api().api_key.clone();
        for subject in subjects {
            let (bound, name) = (subject.bound, subject.name);
            let (key, path, limit) = match bound {
                Bound::Throttle => {
                    let path = format!("/v1/audit?event=token.issued&agent_id={name}&limit=1");
                    (key.clone(), path, THROTTLE_LIMIT)
                }
                Bound::Plan => (name, "/v1/agents?limit=1".into(), FREE_AGENTS),
            };
            let page = self.read(&key, &path).await;
            if let Some(found) = page.and_then(|page| page["total"].as_u64()) {
                let subject = subject.number;
                self.world.recorder().record(Event::Limit { bound, subject, limit, found });
            }
        }
    }

    /// Reads a whole list of the organisation.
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

    /// Sends a request to one node after the other until one answers.
    async fn read(&mut self, key: &str, path: &str) -> Option<Value> {
        let api = self.world.api();
        while let Some(node) = self.responsive_node() {
            let address = self.world.network().api(node);
            let read = async || {
                let answer = api.read(key, address, path).await;
                answer.filter(|(status, _)| *status == StatusCode::OK)
            };
            if let Some((_, body)) = self.retry(node, read).await {
                return Some(body);
            }
        }
        None
    }

    /// Queries each node for the state of a chain. A node can still be applying the last entries,
    /// so the nodes get time to agree, in addition to the time for checking a long chain.
    async fn heads(&mut self, nodes: &[u64], chain: &str, key: &str) {
        let mut deadline = None;
        loop {
            let mut heads = Vec::new();
            for node in nodes {
                heads.extend(self.head(*node, chain, key).await);
            }
            let same = heads.windows(2).all(|pair| pair[0].1 == pair[1].1);
            if same || Instant::now() > *deadline.get_or_insert_with(|| Instant::now() + AGREE_MAX)
            {
                heads.into_iter().for_each(|(event, _)| self.world.recorder().record(event));
                return;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    async fn head(&mut self, node: u64, chain: &str, key: &str) -> Option<(Event, String)> {
        let (api, address) = (self.world.api(), self.world.network().api(node));
        let verify = async || {
            let answer = api.audit_chain(key, address, "/v1/audit/verify").await.ok()?;
            answer.json().await.ok()
        };
        let said: Value = self.retry(node, verify).await?;
        let head = said["head_hash"].as_str()?.to_owned();
        let (ok, length) = (said["ok"] == true, said["length"].as_u64()?);
        let event = Event::Chain { node, chain: chain.into(), ok, length, head: head.clone() };
        Some((event, head))
    }

    /// Exports a chain from any node.
    async fn download(&mut self, key: &str, to: &PathBuf) -> bool {
        let api = self.world.api();
        while let Some(node) = self.responsive_node() {
            let address = self.world.network().api(node);
            let export = async || {
                let mut answer =
                    api.audit_chain(key, address, "/v1/audit/export?format=json").await.ok()?;
                let mut file = File::create(to).ok()?;
                while let Some(piece) = answer.chunk().await.ok()? {
                    file.write_all(&piece).ok()?;
                }
                Some(())
            };
            if self.retry(node, export).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Determines which events the webhook received, of those that it subscribes to and that
    /// followed its creation.
    async fn deliveries(&mut self, events: &[Exported]) {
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

const fn is_answered(said: Answer) -> bool {
    !matches!(said, Answer::Refused | Answer::Missing)
}

/// The relevant parts of an exported event.
#[derive(Deserialize)]
struct Exported {
    id: String,
    event: String,
    hash: String,
    token_id: Option<String>,
    agent_id: Option<String>,
    #[serde(default, rename = "data")]
    _data: IgnoredAny,
}

/// Checks whether the export verifies, and which acknowledged writes it lacks. Returns its events.
fn check_export(cluster: &Cluster, chain: &str, export: &PathBuf) -> io::Result<Vec<Exported>> {
    let verified = cluster.settings.run(&["audit", "verify"], export);
    let exported: Vec<Exported> =
        serde_json::from_reader(BufReader::new(File::open(export)?)).map_err(io::Error::other)?;
    let missing = if chain == CHAINS[0] { missing(&cluster.world, &exported) } else { Vec::new() };
    if let Err(error) = &verified {
        eprintln!("{error}");
    }
    let accepted = verified.is_ok();
    cluster.world.recorder().record(Event::Export { chain: chain.into(), accepted, missing });
    Ok(exported)
}

/// Returns the acknowledged writes that have no event.
fn missing(world: &World, exported: &[Exported]) -> Vec<String> {
    let of = |event: &str, id: fn(&Exported) -> Option<&String>| -> HashSet<&str> {
        let such = exported.iter().filter(|one| one.event == event);
        such.filter_map(id).map(String::as_str).collect()
    };
    let issued = of("token.issued", |one| one.token_id.as_ref());
    let revoked = of("token.revoked", |one| one.token_id.as_ref());
    let created = of("agent.created", |one| one.agent_id.as_ref());
    let pool = world.pool();
    let lacks = |ids: &mut dyn Iterator<Item = &String>, set: &HashSet<&str>, what: &str| {
        ids.filter(|id| !set.contains(id.as_str()))
            .map(|id| format!("{what} {id}"))
            .collect::<Vec<_>>()
    };
    let mut missing = lacks(&mut pool.tokens.iter().map(|token| &token.id), &issued, "issue");
    missing.extend(lacks(&mut pool.revoked.iter(), &revoked, "revoke"));
    missing.extend(lacks(&mut pool.agents.iter(), &created, "agent"));
    missing
}

/// Returns a node's status for the report.
pub async fn describe(world: &World, node: u64) -> Value {
    let api = world.api();
    let answer = api.read(&api.operator_key, world.network().api(node), "/v1/cluster").await;
    answer.map_or(Value::Null, |(_, body)| body)
}
