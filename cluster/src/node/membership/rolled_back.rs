//! Detects members running on an older copy of their data directory.
//!
//! Such a member is missing log entries that it acknowledged. A member that is being rebuilt after
//! store corruption is also missing entries, but it is not flagged, because its status reports the
//! rebuild.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;

use crate::base::machine::Machine;
use crate::base::types::StoredMembership;
use crate::node::core::Core;
use crate::node::state::not_ready::NotReady;
use crate::peer::link::Target;

/// While this node is the leader, detects members that have lost acknowledged entries.
pub(crate) async fn watch_logs<M: Machine>(core: Arc<Core<M>>) {
    let mut metrics = core.raft.metrics();
    let mut server = core.raft.server_metrics();
    let mut last_term = 0;
    let mut log_lengths = BTreeMap::new();
    // Members with a truncated log that have not yet reported whether they are being rebuilt.
    let mut suspects = BTreeSet::new();
    let mut members = metrics.borrow_watched().membership_config.clone();

    loop {
        let previous = members;
        let (term, replication) = {
            let metrics = metrics.borrow_and_update();
            members = metrics.membership_config.clone();
            (metrics.current_term, metrics.replication.clone())
        };

        // Lost entries can be detected only in the term in which they were acknowledged. Keep
        // reporting the member across terms, until it is removed or replaced.
        log_lengths.retain(|node, _| keeps_directory(&previous, &members, *node));
        suspects.retain(|node| keeps_directory(&previous, &members, *node));
        core.rolled_back.send_if_modified(|nodes| {
            let before = nodes.len();
            nodes.retain(|node| keeps_directory(&previous, &members, *node));
            nodes.len() < before
        });

        if term != last_term {
            last_term = term;
            log_lengths.clear();
            suspects.clear();
        }
        for (node, matched) in replication.unwrap_or_default() {
            let length = matched.map_or(0, |id| id.index() + 1);
            let previous_length = log_lengths.insert(node, length).unwrap_or(0);
            if length < previous_length {
                suspects.insert(node);
            }
        }

        for node in suspects.clone() {
            let Some(rebuilding) = core.is_being_rebuilt(node).await else { continue };
            suspects.remove(&node);
            record_result(&core, node, rebuilding);
        }

        // The full metrics change several times per entry, but matter only while replicating.
        let is_replicating = core.links.is_some() && server.borrow_watched().state.is_leader();
        let changed = if is_replicating { metrics.changed().await } else { server.changed().await };
        if changed.is_err() {
            return;
        }
    }
}

/// Returns whether `node` is in both memberships, with the same data directory.
fn keeps_directory(old: &StoredMembership, new: &StoredMembership, node: u64) -> bool {
    match (old.membership().get_node(&node), new.membership().get_node(&node)) {
        (Some(old), Some(new)) => old.directory == new.directory,
        _ => false,
    }
}

/// Records that `node` has lost entries, unless it is being rebuilt.
fn record_result<M: Machine>(core: &Core<M>, node: u64, rebuilding: bool) {
    if rebuilding {
        core.rolled_back.send_if_modified(|nodes| nodes.remove(&node));
        return;
    }

    let is_new = core.rolled_back.send_if_modified(|nodes| nodes.insert(node));
    if is_new {
        tracing::error!(
            node,
            "a member has lost entries that it had acknowledged, because its data directory is an \
             older copy: restart it with an empty data directory, and run `authrai cluster replace`"
        );
    }
}

impl<M: Machine> Core<M> {
    /// Returns whether `node` is being rebuilt, or `None` if it does not respond.
    pub(crate) async fn is_being_rebuilt(&self, node: u64) -> Option<bool> {
        let cluster = self.members.state();
        let target = Target::member(node, cluster.member(node)?);
        let status = self.ask_status(&target).await.ok()?;
        Some(status.not_ready == NotReady::REBUILDING)
    }
}
