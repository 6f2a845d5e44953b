//! A handle to a running node: waits, reads, readiness and snapshots.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::base::error::Unavailable;
use crate::base::limits::{RETRY_PAUSE, RETRY_PAUSE_MAX};
use crate::base::machine::Machine;
use crate::lease::{Staleness, TimeBounds};
use crate::node::core::Core;
use crate::node::run::Node;
use crate::node::state::not_ready::NotReady;
use crate::peer::wire::ReadIndexResponse::{Confirmed, NoQuorum, NotLeader};
use crate::store::journal::reader::Journal;

/// A handle to a running node. Clones refer to the same node and do not keep it running.
pub struct Handle<M: Machine> {
    pub(crate) core: Arc<Core<M>>,
}

impl<M: Machine> Clone for Handle<M> {
    fn clone(&self) -> Self {
        Handle { core: self.core.clone() }
    }
}

impl<M: Machine> fmt::Debug for Handle<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").field("node", &self.core.identity.node).finish_non_exhaustive()
    }
}

impl<M: Machine> Node<M> {
    /// Returns a handle to the running node.
    pub fn handle(&self) -> Handle<M> {
        Handle { core: self.core.clone() }
    }
}

impl<M: Machine> Handle<M> {
    /// Obtains a log index that covers everything committed before the call, waits until this node
    /// has applied it, and returns it.
    pub async fn read_index(&self, deadline: Duration) -> Result<u64, Unavailable> {
        let until = Instant::now() + deadline;
        let mut retry = Retry::new(&self.core);
        loop {
            self.core.check_running()?;
            match self.core.read_index(until).await? {
                Confirmed { index, .. } => {
                    self.wait_until(index, until).await?;
                    return Ok(index);
                }
                NotLeader if retry.wait(until).await => {}
                NotLeader | NoQuorum => return Err(Unavailable::NoQuorum),
            }
        }
    }

    /// Waits until this node has applied and published `index`. Returns [`Unavailable::Beyond`]
    /// only if the leader's log also ends before `index`.
    pub async fn wait_applied(&self, index: u64, deadline: Duration) -> Result<(), Unavailable> {
        if self.applied_index() >= index {
            return Ok(());
        }

        let until = Instant::now() + deadline;
        if index > self.last_log_index()
            && let Some(last) = self.leader_last_index(until).await
            && index > last
        {
            return Err(Unavailable::Beyond { last });
        }
        self.wait_until(index, until).await
    }

    /// Returns the last index of the leader's log, or `None` if no leader responds.
    async fn leader_last_index(&self, until: Instant) -> Option<u64> {
        if self.core.leader_elsewhere().is_none() {
            return self.core.is_leader().then(|| self.last_log_index());
        }

        match self.core.read_index(until).await {
            Ok(Confirmed { last, .. }) => Some(last),
            _ => None,
        }
    }

    pub(crate) async fn wait_until(&self, index: u64, until: Instant) -> Result<(), Unavailable> {
        if self.applied_index() >= index {
            return Ok(());
        }

        let mut applied = self.applied_watch();
        let mut stopping = self.core.stopping.subscribe();
        tokio::select! {
            biased;
            result = timeout_at(until, applied.wait_for(|applied| *applied >= index)) => {
                result.map(|_| ()).map_err(|_| Unavailable::Timeout)
            }
            fatal = self.core.fatal.wait() => Err(Unavailable::Fatal(fatal)),
            _ = stopping.wait_for(|stopping| *stopping) => Err(Unavailable::ShuttingDown),
        }
    }

    /// Returns the last log index that this node has applied and published.
    pub fn applied_index(&self) -> u64 {
        self.core.progress.published()
    }

    /// Returns the last index of this node's log, committed or not.
    pub fn last_log_index(&self) -> u64 {
        self.core.log.last_index()
    }

    /// Returns whether readers may rely on this node's state. This requires a lease, which
    /// guarantees that the node has applied every acknowledged revocation. Load the view after this
    /// call, never before.
    ///
    /// Returns `false` if the leader has been unreachable for longer than a lease, during shutdown,
    /// and after a fatal error. Costs two clock reads and a few atomic loads.
    pub fn may_serve(&self) -> bool {
        self.core.serving.load(Ordering::Acquire) && self.core.has_lease()
    }

    /// Returns the cluster time for expiry checks, or `None` if [`Handle::may_serve`] is false.
    /// Anything that expires at or before `earliest_ms` has expired on every node. Anything that
    /// expires after `latest_ms` has not expired on any node.
    pub fn time_bounds(&self) -> Option<TimeBounds> {
        let now = self.core.now();
        let gate = &self.core.leasing.gate;
        // The bounds are only valid during their lease, so read them before checking the lease.
        let mut bounds = gate.time_bounds(now);
        let advanced_ms = authrai_sys::clock::advanced_ms();
        bounds.earliest_ms += advanced_ms;
        bounds.latest_ms += advanced_ms;

        (self.core.serving.load(Ordering::Acquire) && gate.usable(now)).then_some(bounds)
    }

    /// Returns a bound on the staleness of a node without a lease, for readers that accept stale
    /// reads. Load the view after this call, never before. Returns `None` if the node must not
    /// serve at all: it has had no lease since startup, is shutting down, was removed, or has
    /// diverged.
    pub fn staleness(&self) -> Option<Staleness> {
        let core = &self.core;
        let mut staleness = core.leasing.gate.staleness(core.now())?;
        staleness.latest_ms += authrai_sys::clock::advanced_ms();

        let is_removed = core.members.state().removed.contains(&core.identity.node)
            || core.removed_by().is_some();
        (core.serving.load(Ordering::Acquire) && !is_removed).then_some(staleness)
    }

    /// Returns whether this node believes it is the leader and can serve. Use it to run
    /// cluster-wide jobs on one node. Two nodes may both return `true`, for at most one lease
    /// length.
    pub fn leads(&self) -> bool {
        self.core.is_leader() && self.may_serve()
    }

    /// Waits until this node's Raft term differs from `known`, and returns the new term. Never
    /// returns once the node has stopped.
    pub async fn term_after(&self, known: u64) -> u64 {
        let mut metrics = self.core.raft.server_metrics();
        let changed = Box::pin(async move {
            metrics.wait_until(|metrics| metrics.vote.leader_id().term != known).await
        });

        // Every append changes a follower's metrics, which would wake the caller's thread.
        match self.core.environment.tasks.run(changed).await {
            Ok(metrics) => metrics.vote.leader_id().term,
            Err(_) => std::future::pending().await,
        }
    }

    /// Returns whether `node` is a voter in the applied membership.
    pub fn is_voter(&self, node: u64) -> bool {
        let cluster = self.core.members.state();
        cluster.is_voter(node)
            && (node != self.core.identity.node || self.core.is_in(&cluster.membership))
    }

    /// Returns the ids of the voters, as far as this node knows. Contacts no peer.
    pub fn voter_ids(&self) -> Vec<u64> {
        self.core.members.state().membership.membership().voter_ids().collect()
    }

    /// Waits until [`Handle::may_serve`] first becomes true. Never returns if the node fails first,
    /// so also wait for [`crate::Node::fatal`].
    pub async fn ready(&self) {
        // The core owns the sender, so this cannot fail.
        let _ = self.core.ready.subscribe().wait_for(|ready| *ready).await;
    }

    /// Accepts this node's wall clock as correct despite a jump. Only an operator can make that
    /// decision.
    pub async fn confirm_clock(&self) {
        self.core.timestamps.confirm(self.core.progress.newest_ms());
        self.core.write_clock_record().await;
    }

    /// Returns the most severe reason why this node is not ready, or `None` if it serves
    /// verifications and accepts writes.
    pub fn not_ready(&self) -> Option<NotReady> {
        self.core.reasons_not_ready().next()
    }

    /// Returns all reasons why this node is not ready, most severe first.
    pub fn reasons_not_ready(&self) -> Vec<NotReady> {
        self.core.reasons_not_ready().collect()
    }

    /// Returns why the newest snapshot was rejected, or `None` if it was accepted. This covers both
    /// snapshots written locally and those received from a peer.
    pub fn snapshot_rejected(&self) -> Option<String> {
        self.core.snapshots.rejected()
    }

    /// Returns a journal reader.
    pub fn journal(&self) -> Journal {
        Journal { shared: self.core.journal.clone() }
    }

    /// Returns a receiver that yields the applied index whenever it advances.
    pub fn applied_watch(&self) -> watch::Receiver<u64> {
        self.core.progress.subscribe()
    }

    /// Writes a snapshot that contains at least every entry applied before the call.
    pub async fn snapshot_now(&self) -> Result<(), Unavailable> {
        self.core.write_snapshot().await
    }
}

/// Backoff between attempts that found no leader. Each delay is longer than the last, and ends
/// early on a leader change.
pub(crate) struct Retry<'a, M: Machine> {
    core: &'a Core<M>,
    pause: Duration,
}

impl<'a, M: Machine> Retry<'a, M> {
    pub(crate) fn new(core: &'a Core<M>) -> Self {
        Retry { core, pause: RETRY_PAUSE }
    }

    /// Waits before the next attempt. Returns `false` if the deadline leaves no time for one.
    pub(crate) async fn wait(&mut self, until: Instant) -> bool {
        let next = Instant::now() + self.pause;
        if next >= until {
            return false;
        }

        self.pause = (self.pause * 2).min(RETRY_PAUSE_MAX);
        let mut metrics = self.core.raft.server_metrics();
        let leader = metrics.borrow_watched().current_leader;
        let changed = metrics.wait_until(|metrics| metrics.current_leader != leader);

        // Rate-limits attempts that fail immediately.
        tokio::time::sleep(RETRY_PAUSE).await;
        // Retry either way, whether the leader changed or the delay elapsed.
        let _ = timeout_at(next, changed).await;
        true
    }
}
