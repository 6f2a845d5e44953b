//! Withdraws a replacement's admission when the member returns on its old data directory.
//!
//! The operator approved the replacement believing that the directory was lost. A leftover
//! admission would let the replacement evict a healthy member at any later time.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::ServerState;
use tokio::time::{Instant, sleep};

use super::changes::has_applied_earlier_terms;
use crate::base::limits::HEARTBEAT_INTERVAL;
use crate::base::machine::Machine;
use crate::base::types::Metrics;
use crate::node::core::Core;
use crate::node::leadership::last_ack_age;
use crate::peer::wire::members::ChangeResponse;

/// Watches the members that are being replaced. Only the leader acts.
pub(crate) async fn withdraw_replacements<M: Machine>(core: Arc<Core<M>>) {
    let mut members = core.members.subscribe();
    let mut approved = BTreeMap::new();
    loop {
        let cluster = members.borrow_and_update().clone();
        approved.retain(|node, _| cluster.is_being_replaced(*node));
        for node in cluster.admitted.keys().filter(|node| cluster.is_being_replaced(**node)) {
            let since = *approved.entry(*node).or_insert_with(Instant::now);
            if has_responded(&core.metrics(), *node, since) {
                withdraw(&core, *node).await;
            }
        }

        if !approved.is_empty() {
            sleep(HEARTBEAT_INTERVAL).await;
        } else if members.changed().await.is_err() {
            return;
        }
    }
}

/// Returns whether the member `node` has acknowledged a message that this leader sent after
/// `since`. Messages are addressed to a data directory, so a replacement cannot acknowledge them.
fn has_responded(metrics: &Metrics, node: u64, since: Instant) -> bool {
    node == metrics.id || last_ack_age(metrics, node).is_some_and(|age| age < since.elapsed())
}

async fn withdraw<M: Machine>(core: &Core<M>, node: u64) {
    let _guard = core.changes.lock().await;
    let metrics = core.metrics();
    if metrics.state != ServerState::Leader || !has_applied_earlier_terms(&metrics) {
        return;
    }

    // Do not withdraw the admission while the old member is being evicted. The eviction would still
    // complete, and with no admission pending, the node id would be retired permanently.
    let cluster = core.members.state();
    let is_settled = cluster.membership.log_id() == metrics.membership_config.log_id()
        && cluster.membership.membership().get_joint_config().len() == 1;
    if is_settled
        && cluster.is_being_replaced(node)
        && core.write_admission(node, None, String::new()).await == ChangeResponse::Done
    {
        tracing::warn!(node, "canceled a replacement, because the member returned with its data");
    }
}
