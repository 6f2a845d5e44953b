//! Schedules the leader's jobs round-robin across audit chains.
//!
//! Chains take turns. A turn is a bounded unit of work on one chain, and a few turns run
//! concurrently. After its turn, a chain goes to the back of the queue, and backs off if the turn
//! failed. So neither a huge chain nor a failing one can starve the others. Each round scans a
//! bounded number of chains for new work.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use authrai_core::{Millis, State, id::Tenant};
use authrai_scheduling::RoundRobin;
use authrai_sys::clock::{Instant, sleep, timeout_at};
use metrics::counter;
use tokio::task::{JoinError, JoinSet};
use tracing::{debug, error, info};

use super::{report::ARCHIVE_FAILURES_METRIC, scan::ChainScan};
use crate::{
    actors::{CommandError, NodeContext},
    audit::AuditError,
    limits::{ARCHIVE_PAUSE_MAX_S, CHAINS_AT_ONCE_MAX},
};

/// Returns the backoff after this many consecutive failures (at least 1).
pub(super) fn pause_after(failures: u32) -> Duration {
    Duration::from_secs(2_u64.saturating_pow(failures.saturating_sub(1)).min(ARCHIVE_PAUSE_MAX_S))
}

/// A job that the leader runs for every chain.
pub(super) trait LeaderJob: Clone + Send + Sync + 'static {
    /// Per-chain state carried over between turns.
    type ChainProgress: Default + Copy + Send + Sync + 'static;

    /// Returns whether a chain needs a turn. Called frequently, so it must not read from disk.
    fn is_due(
        &self,
        state: &State,
        tenant: Tenant,
        progress: &Self::ChainProgress,
        now: Millis,
    ) -> bool;

    /// Runs one turn.
    fn turn(
        &self,
        node: &NodeContext,
        tenant: Tenant,
        progress: &mut Self::ChainProgress,
    ) -> impl Future<Output = Result<(), TurnError>> + Send;
}

/// Why a turn failed.
#[derive(Debug)]
pub(super) enum TurnError {
    /// A transient failure: the cluster changed or is busy. No action is needed.
    Transient(String),
    /// An operator must intervene. The message gives the cause and the fix.
    NeedsOperator(String),
}

impl From<CommandError> for TurnError {
    fn from(error: CommandError) -> Self {
        Self::Transient(error.to_string())
    }
}

impl From<AuditError> for TurnError {
    fn from(error: AuditError) -> Self {
        match error {
            AuditError::Damaged { .. } | AuditError::Lost(_) | AuditError::Disk(_) => {
                Self::NeedsOperator(format!(
                    "{error}. Transfer leadership to another node, and see \
                 docs/runbooks/damaged-store.md"
                ))
            }
            _ => Self::Transient(error.to_string()),
        }
    }
}

/// Scheduling state for one chain.
#[derive(Default)]
struct Chain<P> {
    progress: P,
    has_turn: bool,
    /// The number of consecutive failed turns.
    failures: u32,
    pauses_until: Option<Instant>,
    error: Option<String>,
}

/// The scheduler for one job. Dropping it cancels running turns.
pub(super) struct JobScheduler<J: LeaderJob> {
    node: Arc<NodeContext>,
    job: J,
    chains: BTreeMap<Tenant, Chain<J::ChainProgress>>,
    queue: RoundRobin<Tenant, ()>,
    scan: ChainScan,
    /// How many removed organizations have already been purged from `chains`.
    removed: u64,
    running: JoinSet<(Tenant, J::ChainProgress, Result<(), TurnError>)>,
}

impl<J: LeaderJob> JobScheduler<J> {
    pub fn new(node: Arc<NodeContext>, job: J) -> Self {
        Self {
            node,
            job,
            chains: BTreeMap::new(),
            queue: RoundRobin::default(),
            scan: ChainScan::default(),
            removed: 0,
            running: JoinSet::new(),
        }
    }

    /// Starts turns until `end`, or until none is due or running. Running turns continue after this
    /// returns.
    ///
    /// # Errors
    ///
    /// Fails if a turn panicked.
    pub async fn work_until(&mut self, end: Instant) -> Result<(), JoinError> {
        self.forget_removed();
        self.scan();

        while Instant::now() < end {
            while self.running.len() < CHAINS_AT_ONCE_MAX
                && let Some(tenant) = self.next_due()
            {
                self.start(tenant);
            }

            let Some(Some(ended)) = timeout_at(end, self.running.join_next()).await else { break };
            let (tenant, progress, result) = ended?;
            self.record(tenant, progress, result);
            self.queue.push_if_idle(tenant, ());
        }
        Ok(())
    }

    /// Returns the progress of each chain that has had a turn.
    pub fn progress(&self) -> impl Iterator<Item = (Tenant, &J::ChainProgress)> {
        self.chains.iter().map(|(tenant, chain)| (*tenant, &chain.progress))
    }

    /// Returns the error of a chain that still has pending work.
    pub fn failure(&self, state: &State, now: Millis) -> Option<String> {
        self.chains.iter().find_map(|(tenant, chain)| {
            let error = chain.error.as_ref()?;
            self.job.is_due(state, *tenant, &chain.progress, now).then(|| error.clone())
        })
    }

    fn forget_removed(&mut self) {
        let state = &self.node.views.load().state;
        let removed = state.organizations.deletions.removed_count();
        if self.removed != removed {
            self.removed = removed;
            self.chains.retain(|tenant, _| state.chains.contains_key(tenant));
        }
    }

    fn scan(&mut self) {
        let view = self.node.views.load();
        let now = self.node.proposals.now_ms();
        for tenant in self.scan.next_round(&view.state) {
            if self.can_start(&view.state, tenant, now) {
                self.queue.push_if_idle(tenant, ());
            }
        }
    }

    fn next_due(&mut self) -> Option<Tenant> {
        let view = self.node.views.load();
        let now = self.node.proposals.now_ms();
        loop {
            let (tenant, ()) = self.queue.pop()?;
            if view.state.chains.contains_key(&tenant) && self.can_start(&view.state, tenant, now) {
                return Some(tenant);
            }
        }
    }

    fn can_start(&self, state: &State, tenant: Tenant, now: Millis) -> bool {
        let unknown = Chain::default();
        let chain = self.chains.get(&tenant).unwrap_or(&unknown);
        !chain.has_turn
            && chain.pauses_until.is_none_or(|until| until <= Instant::now())
            && self.job.is_due(state, tenant, &chain.progress, now)
    }

    fn start(&mut self, tenant: Tenant) {
        let chain = self.chains.entry(tenant).or_default();
        chain.has_turn = true;

        let node = Arc::clone(&self.node);
        let job = self.job.clone();
        let mut progress = chain.progress;
        self.running.spawn(async move {
            let result = job.turn(&node, tenant, &mut progress).await;
            // Hold the slot for a moment after a failure. This bounds the overall retry rate when
            // thousands of chains are failing.
            if result.is_err() {
                sleep(pause_after(1)).await;
            }
            (tenant, progress, result)
        });
    }

    fn record(
        &mut self,
        tenant: Tenant,
        progress: J::ChainProgress,
        result: Result<(), TurnError>,
    ) {
        // A turn fails if its chain is removed concurrently. That is not an error.
        if !self.node.views.load().state.chains.contains_key(&tenant) {
            self.chains.remove(&tenant);
            return;
        }

        let chain = self.chains.entry(tenant).or_default();
        chain.progress = progress;
        chain.has_turn = false;
        chain.failures = if result.is_ok() { 0 } else { chain.failures.saturating_add(1) };
        chain.pauses_until = result.is_err().then(|| Instant::now() + pause_after(chain.failures));

        let org = tenant.org;
        let environment = tenant.environment.as_str();
        match result {
            Ok(()) => {
                if chain.error.take().is_some() {
                    info!(%org, environment, "archiving or pruning of audit events has recovered");
                }
            }
            Err(TurnError::Transient(why)) => {
                debug!(%org, environment, why, "archiving or pruning will be retried");
            }
            Err(TurnError::NeedsOperator(error)) => {
                counter!(ARCHIVE_FAILURES_METRIC).increment(1);
                if chain.error.is_none() {
                    error!(%org, environment, error, "failed to archive or prune audit events; they remain on the nodes");
                }
                chain.error = Some(error);
            }
        }
    }
}
