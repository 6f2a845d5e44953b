//! Decides when a node that is being rebuilt may vote again.
//!
//! The node keeps its persisted vote, so it never follows a leader from an outdated term. Any
//! leader it does follow has every committed entry that the node ever acknowledged (Raft's Leader
//! Completeness property). But the node has lost its own copies of those entries, so its vote could
//! elect a candidate that lacks one. It therefore rejects vote requests and starts no elections
//! until it has applied the log up to the last index reported by a quorum-confirmed leader.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use crate::base::limits::{REBUILD_ATTEMPT_MAX, RETRY_PAUSE_MAX};
use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::peer::wire::ReadIndexResponse::Confirmed;
use crate::store::rebuild;

/// Enables elections once the membership contains this node's data directory. Campaigning earlier
/// is unsafe: while replaying the start of the log, the node may appear to be the only member, or
/// be mistaken for the member that it replaces.
pub(crate) async fn enable_elections<M: Machine>(core: Arc<Core<M>>) {
    if core.is_rebuilding() {
        finish(&core).await;
    }

    let mut metrics = core.raft.server_metrics();
    if metrics.wait_until(|metrics| core.is_in(&metrics.membership_config)).await.is_ok() {
        core.raft.runtime_config().elect(true);
    }
}

/// Waits until this node has applied every entry that it may have acknowledged, then re-enables
/// voting.
async fn finish<M: Machine>(core: &Core<M>) {
    while !is_complete(core).await {
        sleep(RETRY_PAUSE_MAX).await;
    }
    while let Err(error) = remove_marker(core).await {
        tracing::error!(error, "the rebuild is complete, but its marker cannot be removed");
        sleep(REBUILD_ATTEMPT_MAX).await;
    }

    core.rebuilding.send_replace(false);
    tracing::warn!("this node has been rebuilt and is voting again");
}

async fn is_complete<M: Machine>(core: &Core<M>) -> bool {
    let until = Instant::now() + REBUILD_ATTEMPT_MAX;
    if core.leader_elsewhere().is_none() {
        return false;
    }
    let Ok(Confirmed { last, .. }) = core.read_index(until).await else { return false };

    let mut published = core.progress.subscribe();
    let reached = published.wait_for(|published| *published >= last);
    tokio::time::timeout(REBUILD_ATTEMPT_MAX, reached).await.is_ok_and(|reached| reached.is_ok())
}

async fn remove_marker<M: Machine>(core: &Core<M>) -> Result<(), String> {
    let dir = core.data_dir.clone();
    let ended = core.environment.tasks.spawn_blocking(move || rebuild::end(&dir)).await;
    ended.map_err(|e| e.to_string())?.map_err(|e| e.to_string())
}
