//! Starts a run's nodes, and restarts them when they exit.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use authrai_cluster::{
    Admission, ClusterId, Config, Fatal, Founding, Handle, JoinTarget, ListedNode, Node,
    PeerConfig, StartError, Timing, WaitingNode,
};

use super::clocks::{Clocks, RATE_ERROR_MAX_PPM};
use super::disk::{Disk, data_dir};
use super::environment::{environment, wall_clock};
use super::executor::{OUTSIDE, Simulation};
use super::history::History;
use super::runs::Mutant;
use super::tasks::spawn_on;
use super::vault::{Vault, View};
use crate::lease::Params;
use crate::node::open::NewDirectory;

const CLUSTER: ClusterId = [0x51; 16];

/// The state of one node.
#[derive(Default)]
pub struct NodeSlot {
    pub handle: Option<Handle<Vault>>,
    pub view: View,
    stop: Option<oneshot::Sender<()>>,
    /// An injected disk fault is active, so the node is allowed to stop.
    pub faulted: bool,
    /// Corruption injected while the node was down. The node must not start without repairing it.
    pub damaged: Option<String>,
    /// The node correctly refused to start because of the damage.
    pub refused: bool,
    /// Whether the node is down and its restart is scheduled.
    pub restarting: bool,
    /// Whether the node's restart is postponed.
    pub held: bool,
    /// Whether every configuration lists the node as a founder.
    pub listed: bool,
    /// Whether the node restarts with join targets, as it must on an empty disk.
    pub joins: bool,
}

enum Notice {
    Running(u64, Handle<Vault>, View, oneshot::Sender<()>),
    NotStarted(u64, StartError),
    Ended(u64, Option<Fatal>),
}

#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

struct Inner {
    simulation: Arc<Simulation>,
    places: Mutex<BTreeMap<u64, NodeSlot>>,
    history: Mutex<History>,
    notices: Mutex<VecDeque<Notice>>,
    pub mutant: Option<Mutant>,
    timing: Timing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StartMode {
    Found,
    Join,
    Restart,
}

impl Cluster {
    pub fn new(simulation: Arc<Simulation>, mutant: Option<Mutant>, timing: Timing) -> Cluster {
        Cluster(Arc::new(Inner {
            simulation,
            places: Mutex::default(),
            history: Mutex::default(),
            notices: Mutex::default(),
            mutant,
            timing,
        }))
    }

    pub fn simulation(&self) -> &Simulation {
        &self.0.simulation
    }

    pub fn mutant(&self) -> Option<Mutant> {
        self.0.mutant
    }

    pub fn history(&self) -> MutexGuard<'_, History> {
        self.0.history.lock()
    }

    pub fn places(&self) -> MutexGuard<'_, BTreeMap<u64, NodeSlot>> {
        self.0.places.lock()
    }

    pub fn disk(&self, node: u64) -> Disk {
        self.simulation().world.disk(node)
    }

    pub fn ids(&self) -> Vec<u64> {
        self.places().keys().copied().collect()
    }

    pub fn is_up(&self, node: u64) -> bool {
        self.places().get(&node).is_some_and(|place| place.handle.is_some())
    }

    /// Bootstraps a cluster of `size` voters, and waits until all of them are serving.
    pub async fn found(&self, size: u64) {
        if let Some(Mutant::WithoutRule(rule)) = self.mutant() {
            self.simulation().world.without(rule);
        }
        spawn_on(OUTSIDE, self.clone().supervise());
        for node in 1..=size {
            if node == 1 {
                self.provision(node, NodeSlot::default());
                self.start(node, StartMode::Found);
            } else {
                self.add(node);
            }
            self.until("a node serves", |cluster| {
                let places = cluster.places();
                places[&node].handle.as_ref().is_some_and(|handle| handle.applied_index() > 0)
            })
            .await;
        }
        self.until("all vote and hold a lease", |cluster| {
            cluster.places().iter().all(|(id, place)| {
                let Some(handle) = &place.handle else { return false };
                handle.is_voter(*id) && handle.may_serve()
            })
        })
        .await;
        if self.mutant() == Some(Mutant::SyncsDoNothing) {
            self.ids().iter().for_each(|node| self.disk(*node).set(|faults| faults.no_sync = true));
        }
    }

    /// Starts `size` listed voters at random times, and leaves the founding to them.
    pub fn start_founders(&self, size: u64) {
        spawn_on(OUTSIDE, self.clone().supervise());
        for node in 1..=size {
            self.provision(node, NodeSlot { listed: true, joins: true, ..NodeSlot::default() });
            self.restart_later(node);
        }
    }

    /// Starts a new voter, and admits it through node 1.
    pub fn add(&self, node: u64) {
        self.provision(node, NodeSlot::default());
        self.start(node, StartMode::Join);
        spawn_on(1, self.clone().admit(node));
    }

    fn provision(&self, node: u64, slot: NodeSlot) {
        let clocks = self.simulation().chance(|dice| {
            let mut rate = || {
                1_000_000 - RATE_ERROR_MAX_PPM
                    + dice.below(2 * RATE_ERROR_MAX_PPM as usize + 1) as u64
            };
            let boottime_ppm = rate();
            let raw_ppm = rate();
            let origin_ns = dice.below(1_000_000_000) as u64;
            Clocks { boottime_ppm, raw_ppm, origin_ns, wall_ahead_ms: dice.below(500) as u64 }
        });
        self.simulation().set_clocks(node, clocks);
        self.places().insert(node, slot);
    }

    /// Admits `node` with the role that it requests, as an operator would.
    async fn admit(self, node: u64) {
        let end = Instant::now() + Duration::from_secs(60);
        while Instant::now() < end {
            let handle = self.places()[&1].handle.clone();
            if let Some(handle) = handle {
                if handle.is_voter(node) {
                    return;
                }
                let waiting = handle.waiting().await;
                if let Some(waiting) = waiting.into_iter().find(|waiting| waiting.id == node) {
                    let WaitingNode { fingerprint, directory, voter, .. } = waiting;
                    let admission = Admission { node, fingerprint, directory, voter };
                    // The result is irrelevant: the next iteration checks whether the node is a
                    // voter.
                    let _ =
                        handle.admit_member(admission, "operator", Duration::from_secs(5)).await;
                }
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until `condition` is true, and records a violation after a minute.
    pub async fn until(&self, what: &str, condition: impl Fn(&Cluster) -> bool) {
        let end = Instant::now() + Duration::from_secs(60);
        while !condition(self) {
            if Instant::now() >= end {
                self.history().violates(format!("not within a minute: {what}"));
                return;
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    fn config(&self, node: u64) -> Config {
        let unused = || "unused".into();
        let mut founding = Founding::default();
        for (&id, _) in self.places().iter().filter(|(_, place)| place.listed) {
            let address = format!("node-{id}:1");
            founding.nodes.push(ListedNode { id, address, certificate: unused(), voter: true });
        }

        Config {
            founding,
            node_id: node,
            cluster_id: Some(CLUSTER),
            snapshot_every_entries: 60,
            log_keep_entries: 10,
            journal_tail_bytes: 128 * 1024,
            timing: self.0.timing,
            wall_clock: wall_clock(node),
            lease: Params::default().with_rules(self.simulation().world.rules()),
            peers: Some(PeerConfig {
                listen: ([127, 0, 0, 1], 0).into(),
                advertise: format!("node-{node}:1"),
                connect_from: None,
                ca: unused(),
                certificate: unused(),
                key: unused(),
            }),
            ..Config::new(data_dir(node))
        }
    }

    fn start(&self, node: u64, begin: StartMode) {
        self.simulation().note(format_args!("start {node}"));
        let (cluster, config) = (self.clone(), self.config(node));
        let targets = self.ids().into_iter().filter(|id| *id != node);
        let targets: Vec<JoinTarget> =
            targets.map(|id| JoinTarget { node: id, address: format!("node-{id}:1") }).collect();
        spawn_on(node, async move {
            let (vault, inside) = (Vault::default(), environment(node));
            let view = vault.view.clone();
            let started = match begin {
                StartMode::Found => {
                    Node::begin(inside, config, vault, NewDirectory::Bootstrap, vec![]).await
                }
                StartMode::Join => Node::join_in(inside, config, vault, targets, |_| {}).await,
                StartMode::Restart => {
                    Node::begin(inside, config, vault, NewDirectory::None, vec![]).await
                }
            };
            let running = match started {
                Ok(running) => running,
                Err(error) => return cluster.notice(Notice::NotStarted(node, error)),
            };
            let (stop, stopped) = oneshot::channel();
            cluster.notice(Notice::Running(node, running.handle(), view, stop));
            let fatal = tokio::select! {
                biased;
                fatal = running.fatal() => Some(fatal),
                _ = stopped => running.shutdown().await.err(),
            };
            cluster.notice(Notice::Ended(node, fatal));
        });
    }

    fn notice(&self, notice: Notice) {
        self.0.notices.lock().push_back(notice);
        self.simulation().world.news.notify_one();
    }

    /// Handles node starts and exits for the whole run.
    async fn supervise(self) {
        loop {
            for node in self.simulation().world.take_crashed() {
                self.history().count("died during a disk operation");
                self.restart_later(node);
            }
            loop {
                let notice = self.0.notices.lock().pop_front();
                let Some(notice) = notice else { break };
                self.process(notice);
            }
            self.simulation().world.news.notified().await;
        }
    }

    fn process(&self, notice: Notice) {
        match notice {
            Notice::Running(node, handle, view, stop) => {
                let mut places = self.places();
                let place = places.entry(node).or_default();
                (place.handle, place.view, place.stop) = (Some(handle), view, Some(stop));
                if place.damaged.is_some() && self.disk(node).is_repaired() {
                    place.damaged = None;
                    self.history().count("damage repaired at a start");
                }
                let unnoticed = place.damaged.clone();
                drop(places);
                if let Some(what) = unnoticed {
                    self.history().violates(format!("node {node} starts on damaged data: {what}"));
                }
            }
            Notice::NotStarted(node, error) => {
                self.simulation().note(format_args!("{node} does not start: {error}"));
                let (faulted, damaged) = {
                    let places = self.places();
                    (places[&node].faulted, places[&node].damaged.is_some())
                };
                if damaged {
                    self.history().count("damage that prevented a start");
                    self.places().entry(node).or_default().refused = true;
                    self.simulation().kill(node);
                    return;
                }
                if !faulted {
                    self.history().violates(format!("node {node} does not start: {error}"));
                }
                self.restart_later(node);
            }
            Notice::Ended(node, fatal) => {
                if let Some(fatal) = fatal {
                    self.simulation().note(format_args!("{node} stops: {fatal}"));
                    self.history().count("stopped by a disk error");
                    if !self.places()[&node].faulted {
                        self.history().violates(format!("node {node} stops: {fatal}"));
                    }
                }
                self.restart_later(node);
            }
        }
    }

    /// Kills `node`, which loses its unsynced data.
    pub fn kill(&self, node: u64) {
        self.simulation().note(format_args!("kill {node}"));
        self.simulation().kill(node);
        self.restart_later(node);
    }

    /// Shuts `node` down gracefully, as an operator would.
    pub fn stop(&self, node: u64) {
        let stop = self.places().get_mut(&node).and_then(|place| place.stop.take());
        if let Some(stop) = stop {
            // The node may have exited already.
            let _ = stop.send(());
        }
    }

    /// Cleans up after a node that exited, and schedules its restart.
    fn restart_later(&self, node: u64) {
        self.simulation().kill(node);
        let closed = self.simulation().world.links().close(node);
        drop(closed);
        let handle = {
            let mut places = self.places();
            let place = places.entry(node).or_default();
            place.stop = None;
            place.handle.take()
        };
        drop(handle);
        let disk = self.disk(node);
        self.simulation().chance(|dice| disk.crash(dice));
        let already =
            std::mem::replace(&mut self.places().entry(node).or_default().restarting, true);
        if already {
            return;
        }
        let cluster = self.clone();
        let ms = self.simulation().chance(|dice| dice.below(1_500)) as u64;
        spawn_on(OUTSIDE, async move {
            sleep(Duration::from_millis(ms)).await;
            while cluster.places()[&node].held {
                sleep(Duration::from_millis(100)).await;
            }
            cluster.disk(node).set(|faults| faults.full = false);
            {
                let mut places = cluster.places();
                let place = places.entry(node).or_default();
                (place.restarting, place.faulted) = (false, false);
            }
            let joins = cluster.places()[&node].joins;
            cluster.start(node, if joins { StartMode::Join } else { StartMode::Restart });
        });
    }

    /// Flips a bit on the disk of `node`, which must be down.
    pub fn damage(&self, node: u64) {
        let disk = self.disk(node);
        if let Some(what) = self.simulation().chance(|dice| disk.damage(dice)) {
            self.simulation().note(format_args!("damage {node} {what}"));
            self.places().entry(node).or_default().damaged = Some(what);
        }
    }

    /// Runs `work` as a task on `node`. Returns `None` if the node is down or dies in the meantime.
    pub async fn on<T, F>(
        &self,
        node: u64,
        work: impl FnOnce(Handle<Vault>, View) -> F,
    ) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let (handle, view) = {
            let places = self.places();
            let place = places.get(&node)?;
            (place.handle.clone()?, place.view.clone())
        };
        spawn_on(node, work(handle, view)).await.ok()
    }
}
