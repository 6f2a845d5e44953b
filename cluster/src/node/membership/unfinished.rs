//! Finishes interrupted changes of the voters.
//!
//! Such a change consists of two log entries. Between them, a decision needs a majority of the old
//! voters and a majority of the new ones (joint consensus, Raft paper, section 6). Normally the
//! leader that starts a change writes both entries. If that leader fails in between, or the change
//! is cancelled, the second entry is missing, and the cluster tolerates fewer failures. So the
//! current leader writes the missing entry. This module must not know why a change was started.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use tokio::time::sleep;

use crate::base::limits::RETRY_PAUSE_MAX;
use crate::base::machine::Machine;
use crate::node::core::Core;

/// While this node leads, finishes changes that an earlier leader started or that were cancelled.
pub(crate) async fn finish_changes<M: Machine>(core: Arc<Core<M>>) {
    let mut metrics = core.raft.server_metrics();
    loop {
        let now = metrics.borrow_and_update().membership_config.clone();
        let is_unfinished = now.membership().get_joint_config().len() > 1;
        if is_unfinished && core.is_leader() {
            // If the lock is taken, another task is changing the membership.
            if let Ok(_turn) = core.changes.try_lock() {
                // Adding no voters makes the engine commit the new configuration on its own.
                let _ = core.commit(ChangeMembers::AddVoterIds(BTreeSet::new())).await;
            }
            sleep(RETRY_PAUSE_MAX).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}
