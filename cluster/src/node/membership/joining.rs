//! This node's membership requests: to join, to be promoted, and to change its address.
//!
//! The node keeps sending its request to the current leader until the applied membership reflects
//! it. The request has no effect until an operator admits the node. Until its first lease, the node
//! trusts the operator's join targets to tell it who the leader is, so join targets must present
//! voters' certificates.

use std::sync::Arc;

use tokio::time::{Instant, sleep, timeout};

use super::founding;
use crate::base::environment::network::CallError;
use crate::base::limits::{CHANGE_MAX, JOIN_MAX, JOIN_PAUSE, JOIN_REMINDER};
use crate::base::machine::Machine;
use crate::base::start_error::StartError;
use crate::node::core::Core;
use crate::peer::link::{NOT_A_VOTER, Target};
use crate::peer::wire::Rpc;
use crate::peer::wire::members::{Join, JoinResponse, Rejection, WaitingNode};

const NO_LEADER: &str =
    "it does not know of a leader. Check that a majority of the voters is running";
const BUSY: &str =
    "the leader cannot change the membership right now. Check `authrai cluster status`";

/// A cluster member that a new node sends its join request to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinTarget {
    /// The member's id, which must match its certificate.
    pub node: u64,
    /// The member's peer address, as `host:port`.
    pub address: String,
}

/// Sends join requests until the node is admitted, or has founded the cluster. `on_waiting` is
/// called once if an operator has to admit it. A node that has already joined returns immediately,
/// without needing a leader.
pub(crate) async fn wait_until_member<M: Machine>(
    core: &Arc<Core<M>>,
    join_targets: &[JoinTarget],
    on_waiting: impl FnOnce(&WaitingNode),
) -> Result<(), StartError> {
    let mut on_waiting = Some(on_waiting);
    let mut last_response = Instant::now();
    let mut last_warning = None::<Instant>;
    let mut last_advice = None;

    while !core.has_joined() {
        match send_join(core, join_targets).await {
            Ok(JoinResponse::Learner | JoinResponse::Voter) => break,
            Ok(JoinResponse::Rejected(rejection)) => {
                return Err(StartError::NotAdmitted { detail: rejection.to_string() });
            }
            // There is no timeout on waiting for an operator.
            Ok(response @ (JoinResponse::Waiting | JoinResponse::WaitingToReplace)) => {
                last_response = Instant::now();
                if let Some(on_waiting) = on_waiting.take() {
                    let replaces = response == JoinResponse::WaitingToReplace;
                    on_waiting(&WaitingNode { replaces, ..core.desired.clone() });
                }
            }
            Ok(JoinResponse::Admitted) => last_response = Instant::now(),
            // The cluster may not exist yet. The `founding` task logs what it is waiting for.
            Ok(JoinResponse::NotLeader(_) | JoinResponse::Busy) | Err(_) if core.may_found() => {}
            failed @ (Ok(JoinResponse::NotLeader(_) | JoinResponse::Busy) | Err(_)) => {
                let detail = failed.err().unwrap_or_else(|| BUSY.to_owned());
                // Keep retrying for a while, because DNS names and peers may come up a little
                // later, for example when containers start together. If the configuration lists the
                // nodes, never give up, because they may start in any order.
                if last_response.elapsed() > JOIN_MAX && core.listed.all().next().is_none() {
                    return Err(StartError::NotAdmitted { detail });
                }

                // Every membership change makes the leader briefly busy, so do not warn right away.
                let is_brief = detail == BUSY && last_response.elapsed() < JOIN_REMINDER;
                if !is_brief && last_warning.is_none_or(|at| at.elapsed() > JOIN_REMINDER) {
                    tracing::warn!("cannot join yet; retrying: {detail}");
                    last_warning = Some(Instant::now());
                    last_advice = None;
                }

                if core.pledge.get().is_some() && detail != BUSY {
                    let advice = founding::advise(core).await;
                    if last_advice.as_ref() != Some(&advice) {
                        tracing::warn!("{advice}");
                        last_advice = Some(advice);
                    }
                }
            }
        }
        sleep(JOIN_PAUSE).await;
    }
    Ok(())
}

/// Sends requests until the membership lists this node with its desired address and role.
pub(crate) async fn keep_membership<M: Machine>(core: Arc<Core<M>>, join_targets: Vec<JoinTarget>) {
    if core.links.is_none() {
        return;
    }

    let mut members = core.members.subscribe();
    let mut has_warned = false;
    loop {
        let cluster = members.borrow_and_update().clone();
        let member = cluster.member(core.identity.node);
        let is_as_desired = core.is_in(&cluster.membership)
            && member.is_some_and(|member| member.address == core.desired.address)
            && cluster.is_voter(core.identity.node) == core.desired.voter;
        if is_as_desired {
            return;
        }

        if let Ok(JoinResponse::Rejected(rejection)) = send_join(&core, &join_targets).await
            && !has_warned
        {
            tracing::warn!(%rejection, "the cluster rejected a membership request");
            has_warned = true;
        }

        // Check a new membership immediately; otherwise retry after a pause.
        let changed = timeout(JOIN_PAUSE, members.changed()).await;
        if matches!(changed, Ok(Err(_))) {
            return;
        }
    }
}

/// Returns the nodes to contact, in order. A member tries the known voters first.
fn request_targets<M: Machine>(core: &Core<M>, join_targets: &[JoinTarget]) -> Vec<Target> {
    let join_targets = if core.members.trusts_join_targets() { join_targets } else { &[] };
    let join_targets = join_targets.iter().map(|target| target_of(target.node, &target.address));
    if core.members.state().member(core.identity.node).is_some() {
        return core.voters().into_iter().chain(join_targets).collect();
    }
    core.leader_elsewhere().into_iter().chain(join_targets).chain(core.voters()).collect()
}

/// Sends the join request to the leader, or to nodes that can redirect to it. If no leader
/// responds, the error lists the cause for each node.
async fn send_join<M: Machine>(
    core: &Core<M>,
    join_targets: &[JoinTarget],
) -> Result<JoinResponse, String> {
    let WaitingNode { id: node, directory, address, fingerprint, voter, .. } = core.desired.clone();
    let join = Join { node, directory, address, voter, version: core.newest_version };
    if core.is_leader() {
        return Ok(core.handle_join(&join, fingerprint).await);
    }

    let mut causes = Vec::new();
    let mut learners = 0;
    for mut target in request_targets(core, join_targets) {
        let mut response = send_to(core, &target, &join).await;
        if let Ok(JoinResponse::NotLeader(Some((leader, address)))) = &response
            && *leader != core.identity.node
        {
            target = target_of(*leader, address);
            response = send_to(core, &target, &join).await;
        }

        let cause = match response {
            Ok(JoinResponse::NotLeader(_)) => NO_LEADER.to_owned(),
            Ok(response) => return Ok(response),
            Err(CallError::NotSent(cause) | CallError::NoResponse(cause)) => cause,
            Err(error @ (CallError::TimedOut | CallError::Removed)) => error.to_string(),
        };
        if cause == NOT_A_VOTER {
            learners += 1;
        }
        causes.push(format!("node {} at {}: {cause}", target.node, target.address));
    }

    if learners > 0 && learners == causes.len() {
        return Ok(JoinResponse::Rejected(Rejection::ThroughLearner));
    }
    Err(causes.join("; "))
}

pub(super) fn target_of(node: u64, address: &str) -> Target {
    Target { node, address: address.to_owned(), directory: None }
}

async fn send_to<M: Machine>(
    core: &Core<M>,
    target: &Target,
    join: &Join,
) -> Result<JoinResponse, CallError> {
    // A change takes time to commit. The request is retried after a timeout.
    let until = Instant::now() + CHANGE_MAX;
    let response = core.ask(target, Rpc::Join, join, until).await;
    if let Err(error) = &response {
        tracing::debug!(node = target.node, %error, "joining");
    }

    // The peer is authenticated by its certificate, so this response can be trusted.
    if matches!(response, Err(CallError::Removed)) {
        return Ok(JoinResponse::Rejected(Rejection::Removed));
    }
    // A node with a lease knows the current membership, so it does not record reported leaders.
    if core.has_lease() {
        return response;
    }

    // Requests only go to join targets, voters and the leaders they reported, so responses are
    // trusted.
    match &response {
        Ok(JoinResponse::NotLeader(Some((leader, _)))) => {
            core.members.note_named_leader(*leader, None);
        }
        Ok(JoinResponse::NotLeader(None)) | Err(_) => {}
        // Only a leader sends these responses, and only from the directory that was addressed.
        Ok(_) => core.members.note_named_leader(target.node, target.directory),
    }
    response
}
