//! Determines whether this node is ready and, if not, the most severe reason.
//!
//! If a node would reject writes, it reports this without waiting for a client to attempt one.
//! Other components detect the conditions; this module ranks them.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use super::survey;
use crate::base::clock::ClockError;
use crate::base::error::Fatal;
use crate::base::limits::READINESS_CHECK_INTERVAL;
use crate::base::machine::Machine;
use crate::lease::Reason;
use crate::node::core::Core;
use crate::node::state::not_ready::{Backfill, NotReady};

/// The independent conditions from which the reasons are derived.
#[derive(Debug, Clone, Default)]
struct Conditions {
    stopping: bool,
    fatal: Option<Fatal>,
    damage: Option<String>,
    removed: bool,
    removed_by: Option<u64>,
    diverged: bool,
    disk_hangs: Option<u64>,
    clock: Option<ClockError>,
    has_leader: bool,
    has_lease: bool,
    snapshot_rejected: Option<String>,
    stuck: Option<(u64, u64)>,
    backfill: Option<Backfill>,
    rebuilding: bool,
    leader_rejects_writes: Option<(u64, &'static str)>,
    paused_ms: Option<u64>,
}

/// Returns the reasons implied by `node`'s conditions, most severe first.
fn reasons(mut node: Conditions) -> impl Iterator<Item = NotReady> {
    // The following conditions only serve to explain why a node has no lease, so ignore them if it
    // has one. That includes a single voter's report that this node was removed, because the lease
    // was confirmed by a quorum.
    if node.has_lease {
        node.removed_by = None;
        node.diverged = false;
        node.snapshot_rejected = None;
        node.stuck = None;
        node.backfill = None;
    }

    let reasons = [
        node.stopping.then_some(NotReady::Stopping),
        node.fatal.map(NotReady::Failed),
        node.damage.map(NotReady::Damaged),
        node.removed.then_some(NotReady::Removed),
        node.removed_by.map(|by| NotReady::ReportedRemoved { by }),
        node.diverged.then_some(NotReady::Diverged),
        node.disk_hangs.map(|seconds| NotReady::DiskHangs { seconds }),
        node.clock.map(NotReady::Clock),
        node.rebuilding.then_some(NotReady::Rebuilding),
        (!node.has_leader).then_some(NotReady::NoLeader),
        node.snapshot_rejected.map(NotReady::SnapshotRejected),
        node.stuck.map(|(applied_index, seconds)| NotReady::Stuck { applied_index, seconds }),
        node.backfill.map(NotReady::Backfilling),
        (!node.has_lease).then_some(NotReady::CatchingUp),
        node.leader_rejects_writes
            .map(|(leader, reason)| NotReady::LeaderRejectsWrites { leader, reason }),
        node.paused_ms.map(|ms| NotReady::ClusterTimePaused { ms }),
    ];
    reasons.into_iter().flatten()
}

impl<M: Machine> Core<M> {
    /// Returns all reasons why this node is not ready, most severe first.
    pub(crate) fn reasons_not_ready(&self) -> impl Iterator<Item = NotReady> {
        reasons(self.conditions())
    }

    fn conditions(&self) -> Conditions {
        let cluster = self.members.state();
        let leader = self.leader();
        let is_leader = self.is_leader();
        let has_lease = self.has_lease();

        let clock = if is_leader {
            let error = self.timestamps.stamp(self.progress.newest_ms()).err();
            // Without a lease, `Skewed` may just mean that the other voters are unreachable.
            error.filter(|error| has_lease || *error != ClockError::Skewed)
        } else if has_lease {
            self.timestamps.follower_error(self.time_bounds())
        } else {
            // Without a lease, there is nothing to compare the clock with.
            None
        };
        let damage = self.journal.damage.with_remedy(|| self.has_other_voters());

        Conditions {
            stopping: *self.stopping.borrow(),
            fatal: self.fatal.get(),
            damage: damage.map(|damage| damage.to_string()),
            removed: cluster.removed.contains(&self.identity.node),
            removed_by: self.removed_by(),
            diverged: self.leasing.rejected() == Some(Reason::Diverged),
            disk_hangs: self.log.writing.hanging_secs(),
            clock,
            has_leader: leader.is_some() && (has_lease || !self.leasing.found_no_leader()),
            has_lease,
            snapshot_rejected: self.snapshots.rejected_received(),
            stuck: self.stalls.stuck(Instant::now()),
            backfill: *self.backfill.borrow(),
            rebuilding: self.is_rebuilding(),
            leader_rejects_writes: self
                .leader_rejects_writes
                .borrow()
                .filter(|(node, _)| leader == Some(*node)),
            paused_ms: self.timestamps.paused_ms(),
        }
    }

    /// Returns a voter that reports this node as removed. Only voters in a membership known to this
    /// node are trusted, and only for readiness.
    pub(crate) fn removed_by(&self) -> Option<u64> {
        let reported_by = self.links.as_ref()?.removed_by();
        reported_by.into_iter().find(|node| self.peer_roles.has_vote(*node))
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().current_leader
    }
}

/// Checks readiness every second, and logs when a reason appears or clears.
pub(crate) async fn watch<M: Machine>(core: Arc<Core<M>>) {
    let mut logged = None;
    let mut last_rejection = None;
    loop {
        let ((), rejection) =
            tokio::join!(sleep(READINESS_CHECK_INTERVAL), survey::ask_voters(&core));

        // A single report may be stale, so require two in a row.
        let confirmed = if rejection == last_rejection { rejection } else { None };
        core.leader_rejects_writes.send_replace(confirmed);
        last_rejection = rejection;

        // A penalized or backfilling node is not stuck: it regains a lease without a restart.
        let has_penalty = core.leasing.rejected() == Some(Reason::Slow);
        let is_busy = has_penalty || core.backfill.borrow().is_some();
        let is_waiting = core.leader().is_some() && !core.has_lease() && !is_busy;
        core.stalls.note(Instant::now(), core.progress.published(), is_waiting);

        let reason = core.reasons_not_ready().next();
        let name = reason.as_ref().map(NotReady::name);
        if name != logged {
            log_readiness(&core, reason.as_ref());
            logged = name;
        }
    }
}

fn log_readiness<M: Machine>(core: &Core<M>, reason: Option<&NotReady>) {
    match reason {
        // A joining node knows no voters, so it cannot tell whether they are down.
        Some(NotReady::NoLeader) if core.members.state().member(core.identity.node).is_none() => {
            let address = &core.desired.address;
            tracing::info!(
                "not ready: this node is not a member yet; the other nodes must be able to reach \
                 it at {address}"
            );
        }
        Some(reason) => tracing::warn!(reason = reason.name(), "not ready: {reason}"),
        None => tracing::info!("ready"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_reasons_are_reported_most_severe_first() {
        let full = Fatal::Disk { doing: "syncing".into(), detail: "no space".into(), full: true };
        let backfill = Backfill::new(10, 40, std::time::Duration::from_secs(2));
        assert_eq!(backfill.to_string(), "fetched 10 of 40 audit events, about 6 s left");
        let mut conditions = Conditions {
            stopping: true,
            fatal: Some(full.clone()),
            damage: Some("row 7".into()),
            removed: true,
            removed_by: Some(2),
            diverged: true,
            disk_hangs: Some(9),
            clock: Some(ClockError::Skewed),
            has_leader: false,
            has_lease: false,
            snapshot_rejected: Some("record 3".into()),
            stuck: Some((9, 20)),
            backfill: Some(backfill),
            rebuilding: true,
            leader_rejects_writes: Some((2, "damaged")),
            paused_ms: Some(90_000),
        };
        let rejection = NotReady::LeaderRejectsWrites { leader: 2, reason: "damaged" };
        type Fix = fn(&mut Conditions);
        let in_order: [(NotReady, Fix); 16] = [
            (NotReady::Stopping, |c| c.stopping = false),
            (NotReady::Failed(full), |c| c.fatal = None),
            (NotReady::Damaged("row 7".into()), |c| c.damage = None),
            (NotReady::Removed, |c| c.removed = false),
            (NotReady::ReportedRemoved { by: 2 }, |c| c.removed_by = None),
            (NotReady::Diverged, |c| c.diverged = false),
            (NotReady::DiskHangs { seconds: 9 }, |c| c.disk_hangs = None),
            (NotReady::Clock(ClockError::Skewed), |c| c.clock = None),
            (NotReady::Rebuilding, |c| c.rebuilding = false),
            (NotReady::NoLeader, |c| c.has_leader = true),
            (NotReady::SnapshotRejected("record 3".into()), |c| c.snapshot_rejected = None),
            (NotReady::Stuck { applied_index: 9, seconds: 20 }, |c| c.stuck = None),
            (NotReady::Backfilling(backfill), |c| c.backfill = None),
            (NotReady::CatchingUp, |c| c.has_lease = true),
            (rejection, |c| c.leader_rejects_writes = None),
            (NotReady::ClusterTimePaused { ms: 90_000 }, |c| c.paused_ms = None),
        ];
        let mut expected: Vec<_> = in_order.iter().map(|(reason, _)| reason.clone()).collect();
        for (_, fix) in in_order {
            assert_eq!(reasons(conditions.clone()).collect::<Vec<_>>(), expected);
            fix(&mut conditions);
            expected.remove(0);
        }
        assert_eq!(reasons(conditions.clone()).next(), None);
        // A lease proves that the node is neither behind nor stuck, and that its state agrees with
        // the leader's.
        let snapshot_rejected = Some("record 3".into());
        let leased = Conditions {
            removed_by: Some(2),
            diverged: true,
            snapshot_rejected,
            stuck: Some((9, 20)),
            ..conditions
        };
        assert_eq!(reasons(leased).next(), None);
    }
}
