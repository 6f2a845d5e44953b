//! Every node asks the voters for their status at intervals.
//!
//! The answers tell a node its round trips, and whether the leader rejects writes. The requests
//! keep the connections between followers open, so that an election does not begin with handshakes.
//!
//! They also reach a node that was removed while it was disconnected, and so never receives the
//! log entry of its removal. [`Links`](crate::peer::link::Links) records the voters whose answer is
//! that this node was removed, and `readiness` reports the removal. The node takes no other action,
//! because a single voter cannot remove a member.

use std::sync::Arc;

use tokio::time::Instant;

use super::not_ready::{NotReady, REFUSES_WRITES};
use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::peer::link::Target;

/// Asks every other voter once, and records the round trips. Returns the leader and the name of its
/// reason, if it is another node and reports that it rejects writes.
pub(crate) async fn ask_voters<M: Machine>(core: &Arc<Core<M>>) -> Option<(u64, &'static str)> {
    let ask = |target: Target| {
        let asking = core.clone();
        core.environment.tasks.spawn(async move {
            let sent = Instant::now();
            let status = asking.ask_status(&target).await.inspect_err(|error| {
                tracing::debug!(node = target.node, %error, "a voter returned no status");
            });
            Some((target.node, sent.elapsed(), status.ok()?.not_ready))
        })
    };
    let asking: Vec<_> = core.voters().into_iter().map(ask).collect();
    let mut answers = Vec::new();
    for asked in asking {
        answers.extend(asked.await.ok().flatten());
    }
    core.round_trips.record(answers.iter().map(|(node, took, _)| (*node, *took)));
    let leader = core.leader_elsewhere()?.node;
    let (_, _, reason) = answers.into_iter().find(|(node, ..)| *node == leader)?;
    REFUSES_WRITES.contains(&reason).then_some((leader, NotReady::name_of(reason)?))
}
