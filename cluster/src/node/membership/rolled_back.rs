//! Detects members running on an older copy of their data directory.
//!
//! Such a member is missing log entries that it acknowledged. So is a member that is being rebuilt
//! after store corruption, but its status reports the rebuild.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;

use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::node::state::not_ready::NotReady;
use crate::peer::link::Target;

/// While this node is the leader, detects members that have lost acknowledged entries.
pub(crate) async fn watch_logs<M: Machine>(core: Arc<Core<M>>) {
    let mut metrics = core.raft.metrics();
    let mut matched_logs = (0, BTreeMap::new());
    // Members with a truncated log that have not yet reported whether they are being rebuilt.
    let mut suspects = BTreeSet::new();
    let mut members = metrics.borrow_watched().membership_config.clone();
    loop {
        let (term, replication, before) = {
            let now = metrics.borrow_and_update();
            let before = std::mem::replace(&mut members, now.membership_config.clone());
            (now.current_term, now.replication.clone(), before)
        };
        // Another leader could not detect a loss again, so keep reporting it until the member is
        // removed or replaced.
        let remains = |node: &u64| {
            let [old, new] = [&before, &members].map(|it| it.membership().get_node(node));
            old.zip(new).is_some_and(|(old, new)| old.directory == new.directory)
        };
        matched_logs.1.retain(|node, _| remains(node));
        suspects.retain(remains);
        core.rolled_back.send_if_modified(|nodes| {
            let before = nodes.len();
            nodes.retain(remains);
            nodes.len() < before
        });
        if matched_logs.0 != term {
            matched_logs = (term, BTreeMap::new());
            suspects.clear();
        }
        for (node, matched) in replication.into_iter().flatten() {
            let next = matched.map_or(0, |id| id.index() + 1);
            if next < matched_logs.1.insert(node, next).unwrap_or(0) {
                suspects.insert(node);
            }
        }
        for node in suspects.clone() {
            let Some(rebuilding) = core.is_being_rebuilt(node).await else { continue };
            suspects.remove(&node);
            record_result(&core, node, rebuilding);
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

/// Records that `node` has lost entries, unless it is being rebuilt.
fn record_result<M: Machine>(core: &Core<M>, node: u64, rebuilding: bool) {
    let changed = core.rolled_back.send_if_modified(|nodes| match rebuilding {
        true => nodes.remove(&node),
        false => nodes.insert(node),
    });
    if changed && !rebuilding {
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
