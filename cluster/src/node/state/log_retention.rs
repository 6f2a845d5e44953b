//! Tracks the log entries that replication still needs, for the [purge policy](crate::node::purge).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::Instant as _;
use parking_lot::Mutex;

use crate::base::limits::{CATCH_UP_SILENCE_MAX, MEMBER_SILENCE_MAX};
use crate::base::types::Metrics;
use crate::store::log::state::next_index;

/// State shared between the purge task and replication.
#[derive(Default)]
pub(crate) struct LogRetention {
    /// The first index to retain.
    pub(in crate::node) keep_from: AtomicU64,
    /// For each member that is catching up, the index following the last snapshot sent to it.
    transfers: Mutex<BTreeMap<u64, u64>>,
}

impl LogRetention {
    /// Returns whether the entry at `index` is due to be purged. The engine postpones a purge while
    /// it is replicating that entry.
    pub(crate) fn has_expired(&self, index: u64) -> bool {
        index < self.keep_from.load(Ordering::Relaxed)
    }

    /// Retains the log from index `next` for `node`, which is receiving the preceding snapshot.
    pub(crate) fn sending_snapshot(&self, node: u64, next: u64) {
        self.transfers.lock().insert(node, next);
    }

    /// Returns the lowest index at or after `first` that a responsive member needs. Members that
    /// need an earlier index are ignored, since they get a snapshot anyway.
    pub(in crate::node) fn needed_from(&self, metrics: &Metrics, first: u64) -> Option<u64> {
        let mut transfers = self.transfers.lock();
        let caught_up = next_index(metrics.snapshot.as_ref());
        transfers
            .retain(|node, _| next_needed(metrics, *node).is_some_and(|next| next < caught_up));

        metrics
            .heartbeat
            .as_ref()?
            .iter()
            .filter_map(|(node, last_ack)| {
                let after_snapshot = transfers.get(node).copied();
                let silence_max = if after_snapshot.is_some() {
                    CATCH_UP_SILENCE_MAX
                } else {
                    MEMBER_SILENCE_MAX
                };
                if last_ack.is_none_or(|at| at.elapsed() >= silence_max) {
                    return None;
                }
                next_needed(metrics, *node).max(after_snapshot)
            })
            .filter(|next| *next >= first)
            .min()
    }
}

/// Returns the first index that `node` lacks, or `None` if this node does not replicate to it.
fn next_needed(metrics: &Metrics, node: u64) -> Option<u64> {
    let matched = metrics.replication.as_ref()?.get(&node)?;
    Some(next_index(matched.as_ref()))
}
