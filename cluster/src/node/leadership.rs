//! Maintains leadership with heartbeats, and transfers it on request, before shutdown, and when
//! this node is unfit to lead.

use std::sync::Arc;
use std::time::Duration;

use authrai_sys::log_limit::log_limited;
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant, ServerState};
use tokio::time::{sleep, timeout};

use super::core::Core;
use crate::base::limits;
use crate::base::machine::Machine;
use crate::base::types::{LogId, Metrics};

impl<M: Machine> Core<M> {
    /// Transfers leadership to `node` and returns whether it took over. This leader accepts no
    /// writes during the transfer, so it starts an election if `node` does not take over in time.
    pub(crate) async fn transfer_to(&self, node: u64) -> bool {
        if self.raft.trigger().transfer_leader(node).await.is_err() {
            return false;
        }

        let mut metrics = self.raft.metrics();
        let taken_over = metrics.wait_until(|metrics| metrics.current_leader == Some(node));
        if matches!(timeout(limits::TRANSFER_MAX, taken_over).await, Ok(Ok(_))) {
            return true;
        }

        // Skip the election if the disk is hanging. The blocked engine may have missed a successful
        // transfer, and would run the election much later and depose the new leader.
        if self.log.writing.hanging_secs().is_none() {
            tracing::warn!(node, "the node did not take over leadership in time");
            let pre_vote = false;
            // An error means that the engine has stopped, which `watch_consensus` handles.
            let _ = self.raft.trigger().elect(pre_vote).await;
        }
        false
    }

    /// On the leader, waits until the voters that `is_needed` selects have caught up, or have had
    /// enough time to. A new leader has not yet heard from the slower voters, and must not mistake
    /// them for unreachable.
    pub(crate) async fn wait_for_voters(&self, is_needed: impl Fn(&u64) -> bool + Sync) {
        let mut metrics = self.raft.metrics();
        let caught_up = metrics.wait_until(|metrics| {
            let mut needed = metrics.membership_config.membership().voter_ids().filter(&is_needed);
            metrics.state != ServerState::Leader || needed.all(|voter| is_caught_up(metrics, voter))
        });
        // The caller decides whether it can do without a voter that stays silent.
        let _ = timeout(limits::MEMBER_SILENCE_MAX, caught_up).await;
    }

    /// Returns whether this node is the leader but has not heard from a quorum recently. A sole
    /// voter always has a quorum.
    pub(crate) fn lacks_quorum(&self) -> bool {
        let metrics = self.metrics();
        let has_other_voters = metrics.membership_config.membership().voter_ids().count() > 1;
        let silent_max = self.timing.election_timeout_max();
        let has_quorum = metrics.last_quorum_acked.is_some_and(|at| at.elapsed() < silent_max);
        metrics.state == ServerState::Leader && has_other_voters && !has_quorum
    }

    /// If this node is the leader, transfers leadership to the voter with the longest log. Only
    /// voters that are responsive and nearly caught up are considered.
    pub(crate) async fn hand_over(&self) {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader {
            return;
        }

        let successor = metrics
            .membership_config
            .membership()
            .voter_ids()
            .filter(|id| *id != self.identity.node && can_lead(&metrics, *id))
            .min_by_key(|id| lag(&metrics, *id));
        if let Some(successor) = successor {
            self.transfer_to(successor).await;
        }
    }

    /// Returns why another voter should take over from this node.
    fn reason_to_hand_over(&self) -> Option<&'static str> {
        if !self.is_leader() || !self.has_other_voters() {
            None
        } else if self.log.writing.hanging_secs().is_some() {
            // With a hanging disk, this node cannot vote. Hand over only if the others can elect a
            // leader without it; otherwise it is better to stay leader and keep granting leases.
            others_form_a_quorum(&self.metrics()).then_some("its disk is hanging")
        } else if *self.unfit.borrow() {
            Some("its clock or state differs from most voters'")
        } else {
            self.journal.damage.get().map(|_| "its store is damaged")
        }
    }
}

/// Sends heartbeats at a fixed interval while this node has followers.
pub(crate) async fn send_heartbeats<M: Machine>(core: Arc<Core<M>>) {
    while core.links.is_some() {
        sleep(limits::HEARTBEAT_INTERVAL).await;
        if core.is_leader() {
            // An error means that the engine has stopped, which `watch_consensus` handles.
            let _ = core.raft.trigger().heartbeat().await;
        }
    }
}

/// Keeps trying to transfer leadership while this node is unfit to lead.
pub(crate) async fn hand_over_while_unfit<M: Machine>(core: Arc<Core<M>>) {
    while core.links.is_some() {
        sleep(limits::HEARTBEAT_INTERVAL).await;
        let Some(why) = core.reason_to_hand_over() else { continue };
        log_limited!(error, why, "this node is transferring leadership", why);
        core.hand_over().await;
    }
}

/// Returns whether `node` is responsive and nearly caught up, as far as the leader knows.
pub(in crate::node) fn is_caught_up(metrics: &Metrics, node: u64) -> bool {
    let is_close = lag(metrics, node) <= limits::PROMOTE_LAG_MAX_ENTRIES;
    node == metrics.id || (is_close && is_responsive(metrics, node))
}

/// Returns how many entries `node` lags behind, as far as the leader knows.
fn lag(metrics: &Metrics, node: u64) -> u64 {
    let next = metrics.last_log_index.map_or(0, |last| last + 1);
    let next_on_node = last_replicated(metrics, node).map_or(0, |id| id.index() + 1);
    next.saturating_sub(next_on_node)
}

/// Returns the last entry known to be replicated to `node`.
pub(in crate::node) fn last_replicated(metrics: &Metrics, node: u64) -> Option<LogId> {
    *metrics.replication.as_ref()?.get(&node)?
}

/// Returns the age of the newest message that `node` has acknowledged to this leader.
pub(in crate::node) fn last_ack_age(metrics: &Metrics, node: u64) -> Option<Duration> {
    let sent_at = metrics.heartbeat.as_ref()?.get(&node)?.as_ref()?;
    Some(sent_at.elapsed())
}

/// Returns whether the responsive voters form a majority without the leader.
fn others_form_a_quorum(metrics: &Metrics) -> bool {
    let membership = metrics.membership_config.membership();
    let others =
        membership.voter_ids().filter(|id| *id != metrics.id && is_responsive(metrics, *id));
    2 * others.count() > membership.voter_ids().count()
}

/// Returns whether `node` has responded to the leader recently.
pub(in crate::node) fn is_responsive(metrics: &Metrics, node: u64) -> bool {
    node == metrics.id
        || last_ack_age(metrics, node).is_some_and(|age| age < limits::MEMBER_SILENCE_MAX)
}

pub(in crate::node) fn can_lead(metrics: &Metrics, node: u64) -> bool {
    let is_voter = metrics.membership_config.membership().voter_ids().any(|voter| voter == node);
    is_voter && is_caught_up(metrics, node)
}
