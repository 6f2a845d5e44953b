//! Creates and monitors a cluster of processes, and changes its membership.

use std::{io, time::Duration};

use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{
    client::{Api, Written},
    history::{Event, Outcome, Recorder},
    load::{
        World, calls,
        limits::{THROTTLE_LIMIT, THROTTLED},
    },
    network::{Link, Network},
    process::{Process, Release, Settings},
    receiver::Receiver,
};

/// How long a cluster may take to become ready after a fault.
pub const RECOVERY_MAX: Duration = Duration::from_secs(60);
/// How long a new node may take to catch up and become a voter.
const JOIN_MAX: Duration = Duration::from_secs(180);
/// The events that the webhook subscribes to.
pub const SUBSCRIBED_EVENTS: [&str; 3] = ["agent.created", "agent.revoked", "api_key.created"];
const POLL_EVERY: Duration = Duration::from_millis(20);

/// The number of nodes in each role.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    pub voters: u64,
    pub learners: u64,
}

pub struct Cluster {
    pub settings: Settings,
    pub nodes: Vec<Process>,
    pub gateways: Vec<Process>,
    pub organization: String,
    pub world: World,
    pub receiver: Receiver,
    /// The server behind the gateways.
    pub upstream: Receiver,
    next_id: u64,
}

impl Cluster {
    /// Creates a cluster of `size`, with an organization and its API key.
    pub async fn create(settings: Settings, size: Size, recorder: Recorder) -> io::Result<Self> {
        let network = settings.network.clone();
        settings.certify(1, true)?;
        let mut first = Process::set_up(&settings, 1, true)?;
        first.release = Release::Old;
        let operator_key = first.init(&settings)?;
        let mut api = Api::new(operator_key).map_err(io::Error::other)?;
        network.serve(1).await?;
        first.start(&settings, None)?;
        ready(&api, &network, &mut [&mut first], RECOVERY_MAX).await.map_err(io::Error::other)?;
        let mut processes = vec![first];
        for id in 2..=size.voters + size.learners {
            settings.certify(id, id <= size.voters)?;
            let mut node = Process::set_up(&settings, id, id <= size.voters)?;
            node.release = Release::Old;
            network.serve(id).await?;
            node.start(&settings, Some(1))?;
            admit(&api, &network, 1, &mut node).await.map_err(io::Error::other)?;
            processes.push(node);
        }
        let organization;
        (organization, api.api_key) = create_organization(&api, &settings, "chaos").await?;
        api.organization.clone_from(&organization);
        create(&api, &network, &api.api_key, "/resources", calls::resource()).await?;
        create_policy(&api, &network).await?;
        let receiver = Receiver::start(network.receiver()).await?;
        let url = format!("http://{}/", network.receiver());
        let body = json!({"url": url, "events": SUBSCRIBED_EVENTS});
        create(&api, &network, &api.api_key, "/webhooks", body).await?;
        let ids: Vec<_> = processes.iter().map(|node| node.id).collect();
        let next_id = ids.len() as u64 + 1;
        let world = World::new(api, recorder, network, ids);
        let upstream = Receiver::start(settings.network.upstream()).await?;
        let (nodes, gateways) = (processes, Vec::new());
        Ok(Self { settings, nodes, gateways, organization, world, receiver, upstream, next_id })
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    pub fn voters(&self) -> Vec<u64> {
        self.nodes.iter().filter(|node| node.voter).map(|node| node.id).collect()
    }

    pub fn gateway_ids(&self) -> Vec<u64> {
        self.gateways.iter().map(|gateway| gateway.id).collect()
    }

    /// Returns a node or a gateway.
    pub fn node(&mut self, id: u64) -> io::Result<&mut Process> {
        let found = self.nodes.iter_mut().chain(&mut self.gateways).find(|node| node.id == id);
        found.ok_or_else(|| io::Error::other(format!("no node {id}")))
    }

    /// Restarts `id` with the same configuration.
    pub fn start(&mut self, id: u64) -> io::Result<()> {
        let found = self.nodes.iter_mut().chain(&mut self.gateways).find(|node| node.id == id);
        let node = found.ok_or_else(|| io::Error::other(format!("no node {id}")))?;
        node.start(&self.settings, None)
    }

    /// Returns the leader that most nodes currently see.
    pub async fn leader(&self) -> io::Result<u64> {
        let deadline = Instant::now() + RECOVERY_MAX;
        while Instant::now() < deadline {
            for id in self.ids() {
                let leader = self.world.api().leader(self.world.network().api(id)).await;
                if let Some(leader) = leader.filter(|leader| self.ids().contains(leader)) {
                    return Ok(leader);
                }
            }
            sleep(POLL_EVERY).await;
        }
        Err(io::Error::other("no leader"))
    }

    /// Waits until every node and gateway is ready. The error names the one that is not ready or
    /// exited unexpectedly.
    pub async fn ready(&mut self) -> Result<(), String> {
        let api = self.world.api().clone();
        let network = self.world.network().clone();
        let mut nodes: Vec<_> = self.nodes.iter_mut().chain(&mut self.gateways).collect();
        ready(&api, &network, &mut nodes, RECOVERY_MAX).await
    }

    /// Records why the cluster did not recover, and restarts nodes that exited unexpectedly.
    pub fn record_failure(&mut self, why: String) -> io::Result<()> {
        let at = self.world.recorder().now();
        self.world.recorder().record(Event::Unwell { at, why });
        for node in self.nodes.iter_mut().chain(&mut self.gateways) {
            if !node.runs() {
                node.start(&self.settings, None)?;
            }
        }
        Ok(())
    }

    /// Sets the state of the outbound and inbound links of `id`.
    pub fn set_links(&self, id: u64, out: Link, back: Link) {
        for other in self.ids().into_iter().filter(|other| *other != id) {
            self.world.network().set(id, other, out);
            self.world.network().set(other, id, back);
        }
    }

    pub fn set_all_links(&self, state: Link) {
        self.ids().into_iter().for_each(|id| self.set_links(id, state, state));
    }

    /// Sends an operator write to any node except `not`, retrying until it succeeds.
    pub async fn write_as_operator(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        not: Option<u64>,
    ) -> io::Result<()> {
        let deadline = Instant::now() + RECOVERY_MAX;
        let mut last = String::new();
        while Instant::now() < deadline {
            for id in self.ids().into_iter().filter(|id| Some(*id) != not) {
                let (api, node) = (self.world.api(), self.world.network().api(id));
                let done = api.write(&api.operator_key, method.clone(), node, path, body).await;
                if done.outcome == Outcome::Done {
                    return Ok(());
                }
                last = done.unexpected.unwrap_or(done.code);
            }
            sleep(POLL_EVERY).await;
        }
        Err(io::Error::other(format!("{method} {path} failed: {last}")))
    }

    /// Removes `id` from the cluster, leaving its process running.
    pub async fn remove(&self, id: u64) -> io::Result<()> {
        // If the response to a successful removal is lost, the retry gets a 404.
        let path = format!("/cluster/nodes/{id}");
        match self.write_as_operator(Method::DELETE, &path, None, Some(id)).await {
            Err(error) if !error.to_string().contains("404") => Err(error),
            _ => Ok(()),
        }
    }

    /// Creates a new node and joins it to the cluster.
    pub async fn join(&mut self, via: u64, voter: bool) -> io::Result<Process> {
        let id = self.next_id;
        self.next_id += 1;
        self.settings.certify(id, voter)?;
        let mut node = Process::set_up(&self.settings, id, voter)?;
        self.world.network().serve(id).await?;
        let from = self.world.recorder().now();
        node.start(&self.settings, Some(via))?;
        let (api, network) = (self.world.api().clone(), self.world.network().clone());
        admit(&api, &network, via, &mut node).await.map_err(io::Error::other)?;
        self.world
            .recorder()
            .record(Event::Joined { node: id, span: self.world.recorder().since(from) });
        Ok(node)
    }

    /// Records each node's and gateway's disk and memory usage.
    pub fn measure(&self) {
        let recorder = self.world.recorder();
        for process in self.nodes.iter().chain(&self.gateways) {
            let Some(footprint) = process.footprint() else { continue };
            recorder.record(Event::Measured { at: recorder.now(), node: process.id, footprint });
        }
    }
}

/// Admits `node` through the node `via`, as an operator would, and waits until it is ready.
async fn admit(api: &Api, network: &Network, via: u64, node: &mut Process) -> Result<(), String> {
    let id = node.id;
    let admitting = async {
        loop {
            if let Some(body) = api.waiting(network.api(via), id).await {
                let (key, to) = (&api.operator_key, network.api(via));
                api.write(key, Method::POST, to, "/cluster/nodes", Some(&body)).await;
            }
            sleep(POLL_EVERY).await;
        }
    };
    let mut nodes = [node];
    tokio::select! {
        ready = ready(api, network, &mut nodes, JOIN_MAX) => ready,
        () = admitting => Ok(()),
    }
}

async fn ready(
    api: &Api,
    network: &Network,
    nodes: &mut [&mut Process],
    most: Duration,
) -> Result<(), String> {
    let deadline = Instant::now() + most;
    for node in nodes {
        while !api.ready(network.api(node.id)).await {
            if !node.runs() {
                let (name, ended) = (node.name(), node.ended());
                return Err(format!("{name} has ended by itself: {ended:?}"));
            }
            if Instant::now() > deadline {
                return Err(format!("{} is not ready after {most:?}", node.name()));
            }
            sleep(POLL_EVERY).await;
        }
    }
    Ok(())
}

/// Creates a resource on the first node.
pub async fn create(
    api: &Api,
    network: &Network,
    key: &str,
    path: &str,
    body: Value,
) -> io::Result<Written> {
    let deadline = Instant::now() + RECOVERY_MAX;
    loop {
        let made = api.write(key, Method::POST, network.api(1), path, Some(&body)).await;
        match made.outcome {
            Outcome::Done => return Ok(made),
            _ if made.unexpected.is_some() || Instant::now() > deadline => {
                let said = made.unexpected.unwrap_or(made.code);
                return Err(io::Error::other(format!("{path}: {said}")));
            }
            Outcome::Refused | Outcome::Unknown => sleep(POLL_EVERY).await,
        }
    }
}

/// Creates an organization, and returns its ID and an API key with every permission.
pub async fn create_organization(
    api: &Api,
    settings: &Settings,
    name: &str,
) -> io::Result<(String, String)> {
    let missing = || io::Error::other("the organization was not created");
    let body = json!({"name": name, "plan": "unlimited"});
    let created = create(api, &settings.network, &api.operator_key, "/organizations", body).await?;
    let organization = created.text("id").ok_or_else(missing)?;

    let key = create_admin_key(api, settings, Release::Old, &organization)?;
    Ok((organization, key["key"].as_str().ok_or_else(missing)?.to_owned()))
}

/// Creates an API key with `--permissions '*'`, as that release's CLI understands it.
pub fn create_admin_key(
    api: &Api,
    settings: &Settings,
    release: Release,
    organization: &str,
) -> io::Result<Value> {
    let mut arguments = vec!["org", "create-key", organization, "--name=admin", "--yes"];
    arguments.extend(["--environment=live", "--permissions=*", "--output=json"]);
    Ok(serde_json::from_str(&settings.operate(release, &api.operator_key, &arguments)?)?)
}

/// Adds a policy that throttles each agent owned by [`THROTTLED`], lets services call each
/// other, and restricts tool calls.
async fn create_policy(api: &Api, network: &Network) -> io::Result<()> {
    let rule = json!({"effect": "throttle", "owners": [THROTTLED], "limit": THROTTLE_LIMIT,
        "window_seconds": 86_400});
    let exchange = json!({"effect": "allow", "agents": ["service"], "target_services": ["https://*.chaos.test/mcp"]});
    let body = json!({"name": "chaos", "rules": ([[rule, exchange], calls::rules()].concat())});
    create(api, network, &api.api_key, "/policies", body).await.map(drop)
}
