//! Periodically polls the voters for their status.
//!
//! The responses give a node its round-trip times and tell it whether the leader is rejecting
//! writes. The requests also keep connections between followers warm, so an election does not start
//! with handshakes.
//!
//! Polling also informs a node that was removed while disconnected, and so never received the log
//! entry for its removal. [`Links`](crate::peer::link::Links) records which voters respond that
//! this node was removed, and `readiness` reports it. The node takes no other action, because a
//! single voter cannot remove a member.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::node::state::not_ready::{NotReady, REJECTS_WRITES};
use crate::peer::link::Target;

/// One voter's response to a poll.
struct Sample {
    node: u64,
    round_trip: Duration,
    /// The voter's [`NotReady`] tag, or 0 if it is ready.
    not_ready: u8,
}

/// Polls each of the other voters once and records the round-trip times. If another node is the
/// leader and is rejecting writes, returns its id and reason.
pub(crate) async fn ask_voters<M: Machine>(core: &Arc<Core<M>>) -> Option<(u64, &'static str)> {
    let mut polls = Vec::new();
    for voter in core.voters() {
        polls.push(core.environment.tasks.spawn(poll_voter(core.clone(), voter)));
    }

    let mut samples = Vec::new();
    for poll in polls {
        if let Ok(Some(sample)) = poll.await {
            samples.push(sample);
        }
    }
    core.round_trips.record(samples.iter().map(|sample| (sample.node, sample.round_trip)));

    let leader = core.leader_elsewhere()?.node;
    let reason = samples.iter().find(|sample| sample.node == leader)?.not_ready;
    if !REJECTS_WRITES.contains(&reason) {
        return None;
    }
    Some((leader, NotReady::name_of(reason)?))
}

async fn poll_voter<M: Machine>(core: Arc<Core<M>>, voter: Target) -> Option<Sample> {
    let node = voter.node;
    let sent = Instant::now();
    match core.ask_status(&voter).await {
        Ok(status) => {
            Some(Sample { node, round_trip: sent.elapsed(), not_ready: status.not_ready })
        }
        Err(error) => {
            tracing::debug!(node, %error, "a voter returned no status");
            None
        }
    }
}
