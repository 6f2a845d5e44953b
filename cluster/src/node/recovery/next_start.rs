//! Persists what the next startup needs: the commit index, the other voters, the removed nodes and
//! the clock record.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::{Instant, sleep};

use crate::base::limits::{
    CLOCK_RECORD_INTERVAL, COMMIT_RECORD_DELAY_MAX, COMMIT_RECORD_PAUSE, QUIET_MAX_ENTRIES,
};
use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::store::log::writer::{Job, WriterHandle};

/// Persists the commit index whenever writes pause, and periodically under light load.
///
/// Startup applies the log up to the persisted commit index, and only a leader can advance it
/// further. A node that restarts after a crash and finds no quorum therefore sees only the entries
/// up to that index. Under heavy load, the writer updates the index on its own, without a sync.
pub(crate) async fn keep_commit<M: Machine>(core: Arc<Core<M>>, writer: WriterHandle) {
    let mut applied = core.progress.subscribe();
    while applied.changed().await.is_ok() {
        let first = core.progress.published();
        let until = Instant::now() + COMMIT_RECORD_DELAY_MAX;
        let mut has_paused = false;
        while !has_paused && Instant::now() < until {
            sleep(COMMIT_RECORD_PAUSE).await;
            has_paused = !applied.borrow_and_update().has_changed();
        }

        if !has_paused && core.progress.published().saturating_sub(first) > QUIET_MAX_ENTRIES {
            applied.mark_changed();
        } else if writer.execute(Job::Barrier).await.is_err() {
            // The writer has reported its error, which stops the node.
            return;
        }
    }
}

/// Writes the other voters and the removed nodes to files outside the store on every membership
/// change. If this node's store is corrupted, it is rebuilt from these voters, and must not follow
/// a removed node in the meantime.
pub(crate) async fn keep_voters<M: Machine>(core: Arc<Core<M>>, writer: WriterHandle) {
    let mut members = core.members.subscribe();
    let mut rebuilding = core.rebuilding.subscribe();
    let mut written = None;
    let mut removed = BTreeSet::new();

    loop {
        let cluster = members.borrow_and_update().clone();
        rebuilding.mark_unchanged();

        // During a rebuild, the applied membership may be older than the files.
        let is_current = !core.is_rebuilding() && cluster.member(core.identity.node).is_some();
        let others: Vec<_> = cluster
            .membership
            .membership()
            .nodes()
            .filter(|(id, _)| cluster.is_voter(**id) && **id != core.identity.node)
            .map(|(id, member)| (*id, member.address.clone()))
            .collect();
        if is_current && written.as_ref() != Some(&others) {
            written = Some(others.clone());
            writer.send(Job::Others(others));
        }
        if is_current && removed != cluster.removed {
            removed.clone_from(&cluster.removed);
            writer.send(Job::Removed(removed.clone()));
        }

        let changed = tokio::select! {
            changed = members.changed() => changed,
            changed = rebuilding.changed() => changed,
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Periodically writes the clock record.
pub(crate) async fn keep_clock<M: Machine>(core: Arc<Core<M>>) {
    loop {
        sleep(CLOCK_RECORD_INTERVAL).await;
        core.write_clock_record().await;
    }
}
