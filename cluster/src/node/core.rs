//! The shared state of a running node.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::base::clock::{LeaseClock, Reading, WallClock};
use crate::base::environment::Environment;
use crate::base::error::Unavailable;
use crate::base::fatal::FatalCell;
use crate::base::machine::Machine;
use crate::base::roster::Roster;
use crate::base::types::{StoredMembership, TypeConfig};
use crate::lease::TimeBounds;
use crate::node::state::in_flight::InFlightLimit;
use crate::node::state::leasing::Leasing;
use crate::node::state::listed::ListedNodes;
use crate::node::state::log_retention::LogRetention;
use crate::node::state::members::Members;
use crate::node::state::not_ready::Backfill;
use crate::node::state::peer_roles::PeerRoles;
use crate::node::state::round_trips::RoundTrips;
use crate::node::state::stalls::Stalls;
use crate::node::state::timestamps::Timestamps;
use crate::node::state::timing::Timing;
use crate::node::state::waiting::WaitingNodes;
use crate::peer::link::Links;
use crate::peer::wire::members::{CertificateExpiries, WaitingNode};
use crate::store::apply::Apply;
use crate::store::clock_record::ClockFile;
use crate::store::data_dir::DataDir;
use crate::store::database::Store;
use crate::store::identity::Identity;
use crate::store::journal::JournalShared;
use crate::store::journal::scrub::Scrub;
use crate::store::log::state::LogShared;
use crate::store::progress::Progress;
use crate::store::snapshot::Snapshots;

/// A pending query response. Resolves to `None` if the query was not processed, so the sender may
/// try another node.
pub type QueryFuture = Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>>;

/// Handles application queries from other nodes.
pub trait QueryHandler: Send + Sync + 'static {
    /// Handles a query from the member `from`, whose certificate and membership have been verified.
    fn respond(&self, from: u64, query: Vec<u8>) -> QueryFuture;
}

/// The application's [`QueryHandler`], and the runtime that it runs on.
#[derive(Clone)]
pub(crate) struct Application {
    pub handler: Arc<dyn QueryHandler>,
    pub runtime: tokio::runtime::Handle,
}

/// The shared state of a running node.
pub(crate) struct Core<M: Machine> {
    pub environment: Environment,
    pub wall_clock: WallClock,
    pub raft: Raft<TypeConfig, Apply<M>>,
    pub store: Arc<Store>,
    pub log: Arc<LogShared>,
    pub journal: Arc<JournalShared>,
    pub snapshots: Arc<Snapshots>,
    pub log_retention: Arc<LogRetention>,
    /// The progress of the current backfill.
    pub backfill: watch::Sender<Option<Backfill>>,
    pub progress: Arc<Progress>,
    pub members: Arc<Members>,
    pub peer_roles: Arc<PeerRoles>,
    pub scrub: Arc<Scrub>,
    pub fatal: FatalCell,
    pub identity: Identity,
    /// The newest state machine version that this build supports.
    pub newest_version: u32,
    /// The membership that this node requests, and the details that an operator needs to admit it.
    /// Without peers, the address is empty and the fingerprint is all zeros.
    pub desired: WaitingNode,
    /// True until a shutdown begins or a fatal error occurs.
    pub serving: AtomicBool,
    /// Becomes true with the first lease.
    pub ready: watch::Sender<bool>,
    /// Whether this node is the leader but should hand over.
    pub unfit: watch::Sender<bool>,
    pub stopping: watch::Sender<bool>,
    pub in_flight: InFlightLimit,
    pub leasing: Leasing,
    pub timestamps: Timestamps,
    /// `None` for a node without peers.
    pub links: Option<Links>,
    /// Handles queries from other nodes.
    pub application: Mutex<Option<Application>>,
    pub listed: ListedNodes,
    /// The list of founders that this data directory has durably agreed to. See
    /// `membership::founding`.
    pub pledge: OnceLock<Roster>,
    /// Nodes awaiting admission by an operator.
    pub waiting: WaitingNodes,
    /// Held during a membership change.
    pub changes: tokio::sync::Mutex<()>,
    pub clock_file: ClockFile,
    pub stalls: Stalls,
    /// If the leader is rejecting writes, its id and the name of its reason.
    pub leader_rejects_writes: watch::Sender<Option<(u64, &'static str)>>,
    pub timing: Timing,
    pub round_trips: RoundTrips,
    pub data_dir: DataDir,
    /// Whether this node is being rebuilt from the other members.
    pub rebuilding: watch::Sender<bool>,
    /// Members that have lost log entries that they acknowledged to this leader.
    pub rolled_back: watch::Sender<BTreeSet<u64>>,
    pub certificate_expiries: watch::Sender<CertificateExpiries>,
    pub time_zone_release: OnceLock<String>,
}

impl<M: Machine> Core<M> {
    /// Returns an error after a fatal error or once a shutdown has begun.
    pub(crate) fn check_running(&self) -> Result<(), Unavailable> {
        if let Some(fatal) = self.fatal.get() {
            return Err(Unavailable::Fatal(fatal));
        }
        if *self.stopping.borrow() {
            return Err(Unavailable::ShuttingDown);
        }
        Ok(())
    }

    /// Reads the lease clocks.
    pub(crate) fn now(&self) -> Reading {
        self.environment.clock.read()
    }

    /// Returns whether this node holds a lease.
    pub(crate) fn has_lease(&self) -> bool {
        self.leasing.gate.usable(self.now())
    }

    /// Returns this node's bounds on cluster time.
    pub(crate) fn time_bounds(&self) -> TimeBounds {
        self.leasing.gate.time_bounds(self.now())
    }

    /// Persists the clock record for the next startup.
    pub(crate) async fn write_clock_record(self: &Arc<Self>) {
        let record = self.timestamps.record(self.time_bounds());
        let core = self.clone();
        let written = self.environment.tasks.spawn_blocking(move || core.clock_file.write(&record));
        if let Ok(Err(error)) = written.await {
            tracing::warn!(%error, "cannot write the clock record");
        }
    }

    /// Checks that this node can accept client writes, which requires a store with no known
    /// corruption.
    pub(crate) fn check_writable(&self) -> Result<(), Unavailable> {
        self.check_running()?;
        match self.journal.damage.get() {
            Some(damage) => Err(Unavailable::Fatal(damage)),
            None => Ok(()),
        }
    }

    pub(crate) fn is_rebuilding(&self) -> bool {
        *self.rebuilding.borrow()
    }

    /// Returns whether `membership` contains this node's id and data directory. The id alone is not
    /// enough: in older entries, it may refer to the member that this node replaced.
    pub(crate) fn is_in(&self, membership: &StoredMembership) -> bool {
        let member = membership.membership().get_node(&self.identity.node);
        member.is_some_and(|member| member.directory == self.identity.directory)
    }

    /// Returns whether the data directory belongs to a current or former member. The applied
    /// membership alone cannot tell, because it is lost in a rebuild and may lag the log after a
    /// crash.
    pub(crate) fn has_joined(&self) -> bool {
        self.is_rebuilding()
            || self.members.was_removed(self.identity.node)
            || self.is_in(&self.members.state().membership)
            || self.is_in(&self.raft.metrics().borrow_watched().membership_config)
    }
}
