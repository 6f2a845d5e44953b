//! An in-process cluster of real nodes, connected over real TLS.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use authrai_cluster::{
    ClusterId, Config, Handle, JoinTarget, Node, PeerConfig, ProposeError, Role, StartError,
    WallClock,
};
use tempfile::TempDir;
use tokio::sync::watch;

use crate::cluster::certs::Ca;
use crate::cluster::links::{Links, address_of};
pub use crate::support::{DEADLINE, admission, admit, until, waiting};
use crate::toy::{Counter, add};

pub const CLUSTER: ClusterId = [0xc1; 16];

/// A slot for one node, running or not.
pub struct NodeSlot {
    pub address: SocketAddr,
    listens: watch::Sender<Option<SocketAddr>>,
    pub node: Option<Node<Counter>>,
    pub machine: Counter,
}

pub struct Cluster {
    pub dir: TempDir,
    pub ca: Ca,
    pub links: Links,
    pub places: BTreeMap<u64, NodeSlot>,
    /// Each node's wall clock offset from the system clock, in milliseconds.
    pub ahead_ms: BTreeMap<u64, Arc<AtomicI64>>,
    /// The number of entries between snapshots. The log keeps a tenth of them.
    pub snapshot_every: Option<u64>,
}

impl Cluster {
    /// Starts nodes 1 to `size`, all of them voters.
    pub async fn start(size: u64) -> Cluster {
        Cluster::start_with(size, None).await
    }

    /// Like `start`, with the given number of entries between snapshots.
    pub async fn start_with(size: u64, snapshot_every: Option<u64>) -> Cluster {
        let mut cluster = Cluster { snapshot_every, ..Cluster::new() };
        cluster.found(1).await;
        for id in 2..=size {
            cluster.join(id, |_| {}).await.expect("joins");
        }
        for id in 1..=size {
            cluster.ready(id).await;
        }
        cluster.voters(size as usize).await;
        cluster
    }

    /// Starts voters 1 to 3, and learners numbered from 4.
    pub async fn with_learners(learners: u64) -> Cluster {
        let mut cluster = Cluster::start(3).await;
        for id in 4..4 + learners {
            cluster.join(id, |config| config.voter = false).await.expect("joins");
            cluster.ready(id).await;
        }
        // A new leader's first revocation waits for leases from earlier epochs.
        revoke(&cluster.handle(cluster.leader().await), 1_000).await;
        cluster
    }

    pub fn new() -> Cluster {
        let dir = tempfile::tempdir().expect("a directory");
        let ca = Ca::new(dir.path(), "ca");
        Cluster {
            dir,
            ca,
            links: Links::new(),
            places: BTreeMap::new(),
            ahead_ms: (1..=9).map(|id| (id, Arc::default())).collect(),
            snapshot_every: None,
        }
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    /// Returns the configuration of a node that its peers reach at `address`.
    pub fn config(&self, id: u64, address: SocketAddr) -> Config {
        let files = self.ca.issue(self.dir.path(), &CLUSTER, id);
        let defaults = Config::new(self.data_dir(id));
        let every = self.snapshot_every;
        let ahead_ms = self.ahead_ms.get(&id).cloned().unwrap_or_default();
        let wall_clock = move || now_ms().saturating_add_signed(ahead_ms.load(Ordering::SeqCst));
        Config {
            node_id: id,
            wall_clock: WallClock::new(wall_clock),
            snapshot_every_entries: every.unwrap_or(defaults.snapshot_every_entries),
            log_keep_entries: every.map_or(defaults.log_keep_entries, |every| every / 10),
            peers: Some(PeerConfig {
                listen: (address_of(id), 0).into(),
                advertise: address.to_string(),
                connect_from: Some(address_of(id)),
                ca: self.ca.path.clone(),
                certificate: files.certificate,
                key: files.key,
            }),
            ..defaults
        }
    }

    /// Replaces the voter's certificate from [`Cluster::config`] if `config` is for a learner.
    pub fn certify(&self, config: &Config) {
        if !config.voter {
            self.ca.issue_as(self.dir.path(), &CLUSTER, config.node_id, false);
        }
    }

    async fn place(&mut self, id: u64) -> SocketAddr {
        let (address, listens) = self.links.proxy_for(id).await;
        let place = NodeSlot { address, listens, node: None, machine: Counter::default() };
        self.places.entry(id).or_insert(place).address
    }

    pub fn set_running(&mut self, id: u64, node: Node<Counter>, machine: Counter) {
        let place = self.places.get_mut(&id).expect("placed");
        place.listens.send_replace(node.peer_address());
        place.node = Some(node);
        place.machine = machine;
    }

    pub async fn found(&mut self, id: u64) {
        let address = self.place(id).await;
        let machine = Counter::default();
        let node = Node::start(self.config(id, address), machine.clone(), true).await;
        self.set_running(id, node.expect("founds"), machine);
    }

    /// Starts `id` as a new node.
    pub async fn join(
        &mut self,
        id: u64,
        change: impl FnOnce(&mut Config),
    ) -> Result<(), StartError> {
        let targets = self.places.iter().filter(|(_, place)| place.node.is_some());
        let targets =
            targets.map(|(id, p)| JoinTarget { node: *id, address: p.address.to_string() });
        let targets = targets.collect();
        let address = self.place(id).await;
        let mut config = self.config(id, address);
        change(&mut config);
        self.certify(&config);
        let machine = Counter::default();
        let through = self.running().first().map(|id| self.handle(*id));
        let admitting = through.map(|handle| tokio::spawn(admit(handle, id)));
        let node = Box::pin(Node::join(config, machine.clone(), targets, |_| {})).await;
        let node =
            node.inspect_err(|_| admitting.iter().for_each(tokio::task::JoinHandle::abort))?;
        self.set_running(id, node, machine);
        Ok(())
    }

    pub async fn restart(&mut self, id: u64) {
        self.restart_with(id, self.config(id, self.places[&id].address)).await;
    }

    /// Restarts a stopped node with `config`.
    pub async fn restart_with(&mut self, id: u64, config: Config) {
        self.restart_on(id, config, Counter::default()).await.expect("starts");
    }

    /// Restarts a stopped node with `machine`, which simulates a different build.
    pub async fn restart_on(
        &mut self,
        id: u64,
        config: Config,
        machine: Counter,
    ) -> Result<(), StartError> {
        self.certify(&config);
        let node = Node::start(config, machine.clone(), false).await?;
        self.set_running(id, node, machine);
        Ok(())
    }

    pub async fn stop(&mut self, id: u64) {
        let node = self.places.get_mut(&id).and_then(|place| place.node.take());
        node.expect("running").shutdown().await.expect("stops");
    }

    pub async fn stop_all(&mut self) {
        let nodes = self.places.values_mut().filter_map(|place| place.node.take());
        let stopping = nodes.map(|node| tokio::spawn(node.shutdown())).collect::<Vec<_>>();
        for stopped in stopping {
            stopped.await.expect("ends").expect("stops");
        }
    }

    pub fn handle(&self, id: u64) -> Handle<Counter> {
        self.places[&id].node.as_ref().expect("running").handle()
    }

    pub fn running(&self) -> Vec<u64> {
        self.places.iter().filter(|(_, place)| place.node.is_some()).map(|(id, _)| *id).collect()
    }

    pub async fn ready(&self, id: u64) {
        let handle = self.handle(id);
        let ready = tokio::time::timeout(DEADLINE, handle.ready()).await;
        assert!(ready.is_ok(), "node {id} is not ready in time: {:?}", handle.status());
    }

    /// Waits until every running node has applied a membership with `count` voters.
    pub async fn voters(&self, count: usize) {
        for id in self.running() {
            let handle = self.handle(id);
            until_async(&format!("node {id} sees {count} voters"), async || {
                handle.members().await.iter().filter(|m| m.voter).count() == count
            })
            .await;
        }
    }

    /// Waits for a leader among `ids`, and returns its id.
    pub async fn leader_among(&self, ids: &[u64]) -> u64 {
        let mut leader = None;
        until("a leader", || {
            leader = ids.iter().copied().find(|id| self.handle(*id).status().role == Role::Leader);
            leader.is_some()
        })
        .await;
        leader.expect("found")
    }

    pub async fn leader(&self) -> u64 {
        self.leader_among(&self.running()).await
    }

    /// Verifies on node `id`. Returns the index of the view that was served, or `None` if the node
    /// was unavailable.
    pub fn verify(&self, id: u64) -> Option<u64> {
        let place = &self.places[&id];
        let serves = place.node.as_ref().expect("running").handle().may_serve();
        serves.then(|| place.machine.published.load(Ordering::SeqCst))
    }
}

pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
    since.as_millis() as u64
}

/// Waits until the async `condition` is true, or the deadline passes.
pub async fn until_async(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let end = Instant::now() + DEADLINE;
    while !condition().await {
        assert!(Instant::now() < end, "timed out waiting for: {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Proposes a command, and returns its log index.
pub async fn propose(handle: &Handle<Counter>, id: u64) -> u64 {
    handle.propose(add(1, id), DEADLINE).await.expect("commits").index
}

/// Proposes a command like a client that retries when it gets no response.
pub async fn propose_retrying(handle: &Handle<Counter>, id: u64) -> u64 {
    let end = Instant::now() + DEADLINE;
    loop {
        match handle.propose(add(1, id), DEADLINE).await {
            Ok(committed) => return committed.index,
            Err(ProposeError::OutcomeUnknown | ProposeError::NoQuorum) => {
                assert!(Instant::now() < end, "a timely response");
            }
            Err(error) => panic!("{error}"),
        }
    }
}

/// Proposes a command that every node must see, and returns its log index.
pub async fn revoke(handle: &Handle<Counter>, id: u64) -> u64 {
    handle.propose_everywhere(add(1, id), DEADLINE).await.expect("commits").index
}
