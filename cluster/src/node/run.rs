//! Starts and stops a node.
//!
//! Startup validates the data directory before anything runs. Shutdown syncs all data to disk and
//! unlocks the directory.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;

use super::config::Config;
use super::core::Core;
use super::endpoint::Endpoint;
use super::health::readiness;
use super::leasing::driver;
use super::membership::joining::JoinTarget;
use super::membership::{founding, joining, returned, rolled_back, stale};
use super::network::EngineNetwork;
use super::open::{NewDirectory, Opened, Parts, open};
use super::recovery::{next_start, rebuild, repair};
use super::{journal_upkeep, leadership, purge, snapshots, version};
use crate::base::environment::Environment;
use crate::base::environment::tasks::{Task, Worker};
use crate::base::error::Fatal;
use crate::base::ids::Boot;
use crate::base::limits::HANDOVER_MAX;
use crate::base::machine::Machine;
use crate::base::metrics;
use crate::base::start_error::StartError;
use crate::base::types::{Member, TypeConfig};
use crate::lease::{Holder, Reason};
use crate::node::state::in_flight::InFlightLimit;
use crate::node::state::leasing::Leasing;
use crate::node::state::peer_roles::PeerRoles;
use crate::node::state::round_trips::RoundTrips;
use crate::node::state::stalls::Stalls;
use crate::node::state::timestamps::Timestamps;
use crate::node::state::waiting::WaitingNodes;
use crate::peer::wire::members::WaitingNode;
use crate::store::apply::Apply;
use crate::store::clock_record::BootId;
use crate::store::data_dir::DataDir;
use crate::store::identity;
use crate::store::identity::Identity;
use crate::store::journal::JournalShared;
use crate::store::journal::scrub::Scrub;
use crate::store::log::Log;
use crate::store::log::writer::WriterHandle;

/// A running node. Stop it with [`Node::shutdown`]; if it is merely dropped, it keeps running until
/// the process exits.
pub struct Node<M: Machine> {
    pub(crate) core: Arc<Core<M>>,
    opened: Opened,
    scrub_thread: Worker,
    leasing: Task<()>,
    server: Option<Task<()>>,
    peer_address: Option<SocketAddr>,
    background_tasks: Vec<Task<()>>,
}

impl<M: Machine> fmt::Debug for Node<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("id", &self.core.identity.node).finish_non_exhaustive()
    }
}

impl<M: Machine> Node<M> {
    /// Opens the node in `config.data_dir`. If the directory contains no node and `bootstrap` is
    /// true, bootstraps a new cluster with this node as its only member.
    pub async fn start(config: Config, machine: M, bootstrap: bool) -> Result<Node<M>, StartError> {
        let new_directory = if bootstrap { NewDirectory::Bootstrap } else { NewDirectory::None };
        let environment = Environment::system().map_err(StartError::Fatal)?;
        Node::begin(environment, config, machine, new_directory, Vec::new()).await
    }

    /// Opens a node in `config.data_dir` and joins the cluster that `join_targets` belong to. The
    /// directory may be empty or contain a node. A node that has already joined starts as with
    /// [`Node::start`].
    ///
    /// Returns once the cluster has admitted the node, which then catches up and is promoted in the
    /// background. An operator must admit it; `on_waiting` is called once with the details that the
    /// operator needs. Nodes in [`Config::founding`] need no operator, and bootstrap the cluster if
    /// it does not exist yet.
    pub async fn join(
        config: Config,
        machine: M,
        join_targets: Vec<JoinTarget>,
        on_waiting: impl FnOnce(&WaitingNode) + Send,
    ) -> Result<Node<M>, StartError> {
        let environment = Environment::system().map_err(StartError::Fatal)?;
        Node::join_in(environment, config, machine, join_targets, on_waiting).await
    }

    /// [`Node::join`] in the given environment.
    pub(crate) async fn join_in(
        environment: Environment,
        config: Config,
        machine: M,
        join_targets: Vec<JoinTarget>,
        on_waiting: impl FnOnce(&WaitingNode) + Send,
    ) -> Result<Node<M>, StartError> {
        if config.peers.is_none() {
            let detail = "this node has no certificate and no peer address; configure both".into();
            return Err(StartError::NotAdmitted { detail });
        }

        let targets = join_targets.clone();
        let node = Node::begin(environment, config, machine, NewDirectory::Join, targets).await?;
        let joined = tokio::select! {
            joined = joining::wait_until_member(&node.core, &join_targets, on_waiting) => joined,
            fatal = node.fatal() => Err(node.failure(fatal)),
        };

        if let Err(error) = joined {
            // Report the rejection rather than a shutdown error.
            let _ = node.shutdown().await;
            return Err(error);
        }
        Ok(node)
    }

    /// Starts a node in the given environment.
    pub(crate) async fn begin(
        environment: Environment,
        mut config: Config,
        machine: M,
        new_directory: NewDirectory,
        mut join_targets: Vec<JoinTarget>,
    ) -> Result<Node<M>, StartError> {
        let dir = config.data_dir.clone();
        let endpoint = Endpoint::new(&mut config, &environment).await?;
        let tasks = environment.tasks.clone();
        let boot = Boot(u64::from_le_bytes(identity::random(&dir, &tasks)?));
        let newest_version = machine.newest_version();

        let (opened, parts) =
            open_in_background(&config, &environment, machine, new_directory).await?;
        let Parts { identity, rebuilding, .. } = parts;

        // A node that is being rebuilt has lost its membership, so it contacts the voters from its
        // last run.
        if join_targets.is_empty() && rebuilding {
            join_targets = parts
                .others
                .into_iter()
                .map(|(node, address)| JoinTarget { node, address })
                .collect();
        }
        if !join_targets.is_empty() {
            parts.members.trust_join_targets();
        }

        let network = EngineNetwork {
            tasks: tasks.clone(),
            own: identity.node,
            timing: config.timing,
            links: endpoint.links(identity.directory, &tasks),
            peer_roles: Arc::new(PeerRoles::new(parts.members.clone())),
            journal: parts.journal.clone(),
            log_retention: Arc::default(),
        };
        let EngineNetwork { links, peer_roles, log_retention, .. } = network.clone();

        let log = parts.log.shared.clone();
        let purge_policy = purge::Policy::new(&config);
        let member = Member {
            address: endpoint.address.clone(),
            directory: identity.directory,
            founded_ms: config.wall_clock.now_ms(),
            founded_version: newest_version,
        };
        let founder = (new_directory == NewDirectory::Bootstrap).then_some(member);
        let starting =
            start_raft(&config, identity, rebuilding, founder, network, parts.log, parts.apply);
        let raft = match Box::pin(starting).await {
            Ok(raft) => raft,
            Err(error) => {
                let reason =
                    parts.fatal.get().map_or(error, |fatal| StartError::fatal(&dir, fatal));
                // Report the startup error rather than a close error.
                let _ = opened.close().await;
                return Err(reason);
            }
        };

        let (scrub, scrub_thread) =
            Scrub::spawn(&tasks, &parts.journal, config.scrub_bytes_per_second, config.scrub_pause);
        let timestamps = Timestamps::new(
            environment.clock.clone(),
            config.wall_clock.clone(),
            BootId::read(&environment.files),
            parts.clock_record.as_ref(),
        );
        let holder = Holder::new(config.lease, identity.node, boot);
        let (leasing, lease_events) = Leasing::new(holder.gate());

        let core = Arc::new(Core {
            data_dir: DataDir::new(&dir, &environment.files),
            environment,
            wall_clock: config.wall_clock,
            raft,
            store: opened.store.clone(),
            log,
            journal: parts.journal,
            snapshots: parts.snapshots,
            log_retention,
            backfill: watch::Sender::new(None),
            progress: parts.progress,
            members: parts.members,
            peer_roles,
            scrub,
            fatal: parts.fatal,
            identity,
            newest_version,
            desired: WaitingNode {
                id: identity.node,
                address: endpoint.address.clone(),
                directory: identity.directory,
                fingerprint: endpoint.fingerprint,
                voter: config.voter,
                replaces: false,
            },
            serving: AtomicBool::new(true),
            ready: watch::Sender::new(false),
            unfit: watch::Sender::new(false),
            stopping: watch::Sender::new(false),
            in_flight: InFlightLimit::new(),
            leasing,
            timestamps,
            links,
            application: Mutex::default(),
            clock_file: parts.clock_file,
            stalls: Stalls::default(),
            leader_rejects_writes: watch::Sender::new(None),
            timing: config.timing,
            round_trips: RoundTrips::default(),
            listed: endpoint.listed.clone(),
            pledge: parts.pledge.map_or_else(OnceLock::new, OnceLock::from),
            waiting: WaitingNodes::default(),
            changes: tokio::sync::Mutex::new(()),
            rebuilding: watch::Sender::new(rebuilding),
            rolled_back: watch::Sender::default(),
            certificate_expiries: watch::Sender::default(),
            time_zone_release: OnceLock::new(),
        });

        let leasing =
            tasks.spawn(driver::run(core.clone(), config.lease, boot, holder, lease_events));
        let peer_address = endpoint.bound_address;
        let server = endpoint.serve(&core);
        let background_tasks = spawn_background_tasks(
            &core,
            &opened.writer,
            purge_policy,
            join_targets,
            config.scrub_pause,
        );
        Ok(Node { core, opened, scrub_thread, leasing, server, peer_address, background_tasks })
    }

    /// Returns the address on which the node listens for peers, if it has peers.
    pub fn peer_address(&self) -> Option<SocketAddr> {
        self.peer_address
    }

    /// Resolves after a fatal error. The process should then exit with a non-zero status.
    pub async fn fatal(&self) -> Fatal {
        self.core.fatal.wait().await
    }

    /// Converts the error from [`Node::fatal`] into one that tells the operator what to expect. If
    /// the data is corrupt and there are other voters, the error says that the next startup will
    /// repair it.
    pub fn failure(&self, fatal: Fatal) -> StartError {
        match fatal {
            Fatal::Damaged { .. } if self.core.has_other_voters() => {
                StartError::RebuildsAtNextStart(fatal)
            }
            other => StartError::Fatal(other),
        }
    }

    /// Returns whether the cluster has a voter besides this node.
    pub fn has_other_voters(&self) -> bool {
        self.core.has_other_voters()
    }

    /// Returns whether this data directory founded the cluster through [`Config::founding`].
    pub fn is_founder(&self) -> bool {
        self.core.is_founder()
    }

    /// Stops the node. When this returns, all data is synced to disk and the data directory is
    /// unlocked. A leader first transfers leadership, if another member can take over.
    pub async fn shutdown(self) -> Result<(), Fatal> {
        let core = self.core;

        // Without a quorum, no other node can take over, and no further entry can be committed.
        if !core.lacks_quorum() {
            let was_leader = core.is_leader();
            let _ = timeout(HANDOVER_MAX, core.hand_over()).await;
            if was_leader && core.leader_elsewhere().is_some() {
                // Stay up briefly. Followers keep forwarding writes here until they hear from the
                // new leader, and need to be told that those writes were not appended.
                tokio::time::sleep(core.timing.heartbeat_timeout()).await;
            }

            // Other nodes are still waiting for the outcome of writes that this node appended.
            let last = core.log.last_index();
            let mut applied = core.progress.subscribe();
            let _ = timeout(HANDOVER_MAX, applied.wait_for(|applied| *applied >= last)).await;
        }

        // Stop serving before telling the leader that revocations need not wait for this node.
        core.serving.store(false, Ordering::Release);
        core.leasing.shut_down(self.leasing).await;
        core.shorten_tail().await;
        core.write_clock_record().await;

        core.stopping.send_replace(true);
        for task in &self.background_tasks {
            task.abort();
        }
        if let Some(server) = self.server
            && let Err(error) = server.await
        {
            tracing::error!(%error, "the peer accept task panicked");
        }

        // An error means that the engine's task panicked, in which case it has stopped anyway.
        if let Err(e) = core.raft.shutdown().await {
            tracing::warn!(error = %e, "the consensus engine did not stop cleanly");
        }
        // Drop the query handler to break a reference cycle, since it may hold references to this
        // node.
        core.set_application(None);
        if let Some(links) = &core.links {
            links.close();
        }
        core.scrub.stop();

        // The journal's in-memory tail could be recreated from the log, but once sealed, it also
        // survives log corruption.
        let sealed = core.with_journal(JournalShared::seal_and_close).await;
        let closed = self.opened.close().await;
        self.scrub_thread.join("the journal scrubber").await;

        if let Some(fatal) = core.fatal.get() {
            return Err(fatal);
        }
        closed?;
        sealed
    }
}

fn consensus_error(error: &dyn fmt::Display) -> StartError {
    StartError::Fatal(Fatal::Consensus { detail: error.to_string() })
}

/// Opens the data directory on a blocking thread.
async fn open_in_background<M: Machine>(
    config: &Config,
    environment: &Environment,
    machine: M,
    new_directory: NewDirectory,
) -> Result<(Opened, Parts<M>), StartError> {
    let tasks = &environment.tasks;
    let config = config.clone();
    let environment = environment.clone();

    tasks
        .spawn_blocking(move || open(&config, &environment, machine, new_directory))
        .await
        .map_err(|e| consensus_error(&format!("panicked while opening the store: {e}")))?
}

/// Spawns the tasks that run until a shutdown aborts them.
fn spawn_background_tasks<M: Machine>(
    core: &Arc<Core<M>>,
    writer: &WriterHandle,
    purge_policy: purge::Policy,
    join_targets: Vec<JoinTarget>,
    scrub_pause: Duration,
) -> Vec<Task<()>> {
    let tasks = &core.environment.tasks;
    vec![
        tasks.spawn(stop_serving_on_fatal(core.clone())),
        tasks.spawn(watch_consensus(core.clone())),
        tasks.spawn(snapshots::write_when_due(core.clone())),
        tasks.spawn(snapshots::write_periodically(core.clone(), purge_policy.keep_time)),
        tasks.spawn(purge::purge_log(core.clone(), purge_policy)),
        tasks.spawn(journal_upkeep::seal_when_due(core.clone())),
        tasks.spawn(journal_upkeep::compact_when_due(core.clone())),
        tasks.spawn(snapshots::write_for_removal(core.clone())),
        tasks.spawn(snapshots::write_on_request(core.clone())),
        tasks.spawn(joining::keep_membership(core.clone(), join_targets.clone())),
        tasks.spawn(stale::look_up_voters(core.clone(), join_targets)),
        tasks.spawn(leadership::send_heartbeats(core.clone())),
        tasks.spawn(version::remind_to_raise(core.clone())),
        tasks.spawn(leadership::hand_over_while_unfit(core.clone())),
        tasks.spawn(readiness::watch(core.clone())),
        tasks.spawn(next_start::keep_clock(core.clone())),
        tasks.spawn(next_start::keep_voters(core.clone(), writer.clone())),
        tasks.spawn(next_start::keep_commit(core.clone(), writer.clone())),
        tasks.spawn(rolled_back::watch_logs(core.clone())),
        tasks.spawn(returned::withdraw_replacements(core.clone())),
        tasks.spawn(repair::repair(core.clone())),
        tasks.spawn(repair::repair_journal(core.clone())),
        tasks.spawn(repair::check_snapshots(core.clone(), scrub_pause)),
        tasks.spawn(rebuild::enable_elections(core.clone())),
        tasks.spawn(founding::found(core.clone())),
    ]
}

/// Starts the engine. If the log is empty, bootstraps a cluster with `founder` as its only member.
async fn start_raft<M: Machine>(
    config: &Config,
    identity: Identity,
    rebuilding: bool,
    founder: Option<Member>,
    network: EngineNetwork,
    log: Log,
    apply: Apply<M>,
) -> Result<Raft<TypeConfig, Apply<M>>, StartError> {
    // See `rebuild::enable_elections`.
    let settings = openraft::Config { enable_elect: false, ..config.raft() };
    metrics::register(Reason::ALL.map(Reason::as_str));
    let settings = settings.validate().map_err(|e| consensus_error(&e))?;

    let tasks = network.tasks.clone();
    let peer_roles = network.peer_roles.clone();
    let starting = Raft::new(identity.node, Arc::new(settings), network, log, apply);
    let raft = tasks.scope(starting).await.map_err(|e| consensus_error(&e))?;

    let metrics = raft.server_metrics();
    peer_roles.read_engine(move || {
        let current = metrics.borrow_watched();
        [current.membership_config.clone(), current.committed_membership_config.clone()]
    });

    let started = found_or_elect(&raft, identity, rebuilding, founder, &config.data_dir).await;
    if let Err(error) = started {
        // Report the startup error rather than a shutdown error.
        let _ = raft.shutdown().await;
        return Err(error);
    }
    Ok(raft)
}

async fn found_or_elect<M: Machine>(
    raft: &Raft<TypeConfig, Apply<M>>,
    Identity { node, directory, joined, .. }: Identity,
    rebuilding: bool,
    founder: Option<Member>,
    dir: &Path,
) -> Result<(), StartError> {
    let initialized = raft.is_initialized().await.map_err(|e| consensus_error(&e))?;
    if rebuilding || (joined && !initialized) {
        // The leader sends the log to this node.
        return Ok(());
    }
    if !initialized {
        let member = founder.ok_or_else(|| StartError::NotInitialized { dir: dir.into() })?;
        raft.initialize(BTreeMap::from([(node, member)])).await.map_err(|e| consensus_error(&e))?;
    }

    // A sole voter need not wait for an election timeout.
    let members = raft.server_metrics().borrow_watched().membership_config.clone();
    let is_replacing =
        members.membership().get_node(&node).is_some_and(|member| member.directory != directory);
    if raft.voter_ids().eq([node]) && !is_replacing {
        let pre_vote = false;
        raft.trigger().elect(pre_vote).await.map_err(|e| consensus_error(&e))?;
    }
    Ok(())
}

async fn stop_serving_on_fatal<M: Machine>(core: Arc<Core<M>>) {
    let fatal = core.fatal.wait().await;
    core.serving.store(false, Ordering::Release);
    if core.has_other_voters() {
        core.request_rebuild(&fatal).await;
    }
}

/// Reports a fatal error if the engine stops unexpectedly.
async fn watch_consensus<M: Machine>(core: Arc<Core<M>>) {
    // This channel closes when the engine stops. Unlike the full metrics, it does not fire on every
    // write.
    let mut server = core.raft.server_metrics();
    while server.changed().await.is_ok() {}

    let detail = match core.metrics().running_state {
        Err(error) => error.to_string(),
        Ok(()) => "the engine's task exited".to_owned(),
    };
    if !*core.stopping.borrow() {
        core.fatal.fail(Fatal::Consensus { detail });
    }
}
