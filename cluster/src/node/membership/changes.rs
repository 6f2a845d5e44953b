//! Membership changes: admitting, promoting and removing nodes, and transferring leadership.
//!
//! Only the leader changes the membership, one change at a time. A node retries its join request
//! until an operator admits it. It joins as a learner, and keeps retrying until it has caught up
//! and is promoted as the operator approved. Admissions are log entries, so a new leader picks up
//! where its predecessor left off. Nothing is retried here: each response tells the sender whether
//! to retry.
//!
//! A node that replaces a member is admitted in the same way. The old member is evicted first, so
//! nothing that it acknowledged is credited to the new data directory. The replacement keeps the
//! member's role, so that a learner cannot get a vote by claiming to have lost its disk.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use authrai_sys::log_limit::log_limited;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, ServerState};
use tokio::time::timeout;

use crate::base::cluster_state::ClusterState;
use crate::base::ids::Fingerprint;
use crate::base::limits::{ADMITTED_MAX_NODES, CHANGE_MAX, MEMBER_ADDRESS_MAX_BYTES};
use crate::base::machine::Machine;
use crate::base::types::{Admit, Admitted, Member, Metrics, Proposed};
use crate::node::core::Core;
use crate::node::leadership::{can_lead, is_caught_up, is_responsive, last_replicated};
use crate::peer::link::Target;
use crate::peer::wire::members::{
    Admission, AdmitRequest, Change, ChangeResponse, Join, JoinResponse, Rejection, WaitingNode,
};

/// The change did not complete, and the membership has not changed permanently.
struct ChangeFailed;

impl<M: Machine> Core<M> {
    /// Handles a node's request to join or be promoted. `fingerprint` identifies its certificate.
    /// The membership changes only if an operator or the configuration has admitted the node.
    pub(crate) async fn handle_join(&self, join: &Join, fingerprint: Fingerprint) -> JoinResponse {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader {
            let elsewhere = self.leader_elsewhere();
            return JoinResponse::NotLeader(elsewhere.map(|leader| (leader.node, leader.address)));
        }

        // Without a quorum, no operator could admit a new node. An existing member may proceed,
        // because its new address might restore the quorum.
        let member = metrics.membership_config.membership().get_node(&join.node);
        if member.is_none_or(|member| member.directory != join.directory) && self.lacks_quorum() {
            return JoinResponse::NotLeader(None);
        }

        let Ok(_guard) = self.changes.try_lock() else { return JoinResponse::Busy };
        if !has_applied_earlier_terms(&metrics) {
            return JoinResponse::Busy;
        }

        let cluster = self.members.state();
        if let Err(rejection) = self.check_join(&cluster, join) {
            return JoinResponse::Rejected(rejection);
        }

        let step = match member {
            None => self.join_as_new(&cluster, join, fingerprint).await,
            Some(member) if member.directory != join.directory => {
                self.join_as_replacement(&metrics, &cluster, join, fingerprint).await
            }
            Some(member) if member.address != join.address => self.update_address(join).await,
            Some(_) => self.promote(&metrics, &cluster, join, fingerprint).await,
        };
        step.unwrap_or(JoinResponse::Busy)
    }

    /// Validates a join request. These checks apply whether or not the node has been admitted.
    fn check_join(&self, cluster: &ClusterState, join: &Join) -> Result<(), Rejection> {
        if !is_address(&join.address) {
            return Err(Rejection::InvalidAddress);
        }
        if self.links.is_none() {
            return Err(Rejection::NoPeers);
        }
        if cluster.removed.contains(&join.node) {
            return Err(Rejection::Removed);
        }
        if join.version < cluster.version {
            return Err(Rejection::TooOld);
        }
        if !cluster.allows_role(join.node, join.directory, join.voter) {
            return Err(Rejection::OtherRole);
        }
        Ok(())
    }

    /// Takes the next step for a node whose id is not in the membership.
    async fn join_as_new(
        &self,
        cluster: &ClusterState,
        join: &Join,
        fingerprint: Fingerprint,
    ) -> Result<JoinResponse, ChangeFailed> {
        if admission_of(cluster, join, fingerprint).is_some() {
            self.waiting.remove(join.node, fingerprint);
            let member = Member::new(join.address.clone(), join.directory);
            let change = ChangeMembers::AddNodes(BTreeMap::from([(join.node, member)]));
            self.commit(change, format!("add node {} as a learner", join.node)).await?;
            return Ok(JoinResponse::Learner);
        }

        // A node listed in the configuration is admitted automatically. This can happen only once:
        // from then on, its id has a pending admission, belongs to a member, or is retired.
        if let Some(listed) = self.listed.find(join.node, fingerprint)
            && !cluster.admitted.contains_key(&join.node)
        {
            let admitted = Admitted { fingerprint, directory: join.directory, voter: listed.voter };
            return to_join_response(
                self.write_admission(join.node, Some(admitted), String::new()).await,
            );
        }

        self.waiting.add(waiting_node(join, fingerprint));
        Ok(JoinResponse::Waiting)
    }

    /// Evicts the member that has this node's id, once an operator has admitted the replacement.
    async fn join_as_replacement(
        &self,
        metrics: &Metrics,
        cluster: &ClusterState,
        join: &Join,
        fingerprint: Fingerprint,
    ) -> Result<JoinResponse, ChangeFailed> {
        if admission_of(cluster, join, fingerprint).is_none() {
            self.waiting.add(WaitingNode { replaces: true, ..waiting_node(join, fingerprint) });
            return Ok(JoinResponse::WaitingToReplace);
        }

        // The old member is back online, so `withdraw_replacements` is about to cancel the
        // admission.
        if is_responsive(metrics, join.node) {
            return Ok(JoinResponse::Busy);
        }
        to_join_response(self.evict(metrics, join.node).await)
    }

    /// Stores a member's new address. The response tells the member to send its request again.
    async fn update_address(&self, join: &Join) -> Result<JoinResponse, ChangeFailed> {
        if self.waiting.try_move(join.node) {
            let member = Member::new(join.address.clone(), join.directory);
            let change = ChangeMembers::SetNodes(BTreeMap::from([(join.node, member)]));
            self.commit(change, format!("update node {}", join.node)).await?;
        }
        Ok(JoinResponse::Busy)
    }

    /// Promotes a learner once it has requested promotion, been admitted as a voter, and caught up.
    async fn promote(
        &self,
        metrics: &Metrics,
        cluster: &ClusterState,
        join: &Join,
        fingerprint: Fingerprint,
    ) -> Result<JoinResponse, ChangeFailed> {
        if metrics.membership_config.membership().voter_ids().any(|voter| voter == join.node) {
            return Ok(JoinResponse::Voter);
        }
        if !join.voter {
            return Ok(JoinResponse::Learner);
        }
        if !admission_of(cluster, join, fingerprint).is_some_and(|admitted| admitted.voter) {
            self.waiting.add(waiting_node(join, fingerprint));
            return Ok(JoinResponse::Learner);
        }
        if !is_promotable(metrics, join.node) {
            return Ok(JoinResponse::Learner);
        }

        self.waiting.remove(join.node, fingerprint);
        let change = ChangeMembers::AddVoterIds(BTreeSet::from([join.node]));
        self.commit(change, format!("make node {} a voter", join.node)).await?;
        Ok(JoinResponse::Voter)
    }

    /// Writes an operator's admission to the log. The node joins or is promoted on its next
    /// request.
    pub(crate) async fn admit(&self, admit: &AdmitRequest) -> ChangeResponse {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader || !has_applied_earlier_terms(&metrics) {
            return ChangeResponse::Retry;
        }
        let Ok(_guard) = self.changes.try_lock() else { return ChangeResponse::Retry };

        let Admission { node, fingerprint, directory, voter } = admit.admission;
        if self.links.is_none() {
            return ChangeResponse::Rejected(Rejection::NoPeers);
        }
        let cluster = self.members.state();
        if cluster.removed.contains(&node) {
            return ChangeResponse::Rejected(Rejection::Removed);
        }

        let membership = metrics.membership_config.membership();
        let member = membership.get_node(&node);
        let is_voter = membership.voter_ids().any(|id| id == node);
        match member {
            Some(member) if member.directory == directory && (is_voter || !voter) => {
                return ChangeResponse::Done;
            }
            Some(member) if member.directory != directory => {
                if !admit.replace {
                    return ChangeResponse::Rejected(Rejection::IdTaken);
                }
                if voter != cluster.is_or_will_be_voter(node) {
                    return ChangeResponse::Rejected(Rejection::OtherRole);
                }
                if node == metrics.id
                    || self.ask_status(&Target::member(node, member)).await.is_ok()
                {
                    return ChangeResponse::Rejected(Rejection::StillRunning);
                }
            }
            Some(_) | None => {}
        }

        let waiting = self.waiting.with_id(node);
        let request = waiting
            .iter()
            .find(|request| request.fingerprint == fingerprint && request.directory == directory);
        match request {
            Some(request) if voter != request.voter => {
                return ChangeResponse::Rejected(Rejection::OtherRole);
            }
            None if !waiting.is_empty() => return ChangeResponse::Rejected(Rejection::OtherNode),
            Some(_) | None => {}
        }

        let admitted = Admitted { fingerprint, directory, voter };
        if cluster.admitted.get(&node) == Some(&admitted) {
            return ChangeResponse::Done;
        }
        let is_full = cluster.admitted.len() >= ADMITTED_MAX_NODES;
        if is_full && !cluster.admitted.contains_key(&node) {
            return ChangeResponse::Rejected(Rejection::TooManyAdmitted);
        }
        let adds_voter = voter && !cluster.is_or_will_be_voter(node);
        if adds_voter && self.could_strand_a_voter(&metrics, node).await {
            return ChangeResponse::Rejected(Rejection::VoterAbsent);
        }

        self.write_admission(node, Some(admitted), admit.by.clone()).await
    }

    /// Writes the admission of `node` to the log; `None` withdraws it.
    pub(super) async fn write_admission(
        &self,
        node: u64,
        admitted: Option<Admitted>,
        by: String,
    ) -> ChangeResponse {
        let Ok(at_ms) = self.timestamps.stamp(self.progress.newest_ms()) else {
            return ChangeResponse::Retry;
        };

        let proposed = Proposed::Admit(Admit { node, admitted, by, at_ms });
        match timeout(CHANGE_MAX, self.raft.client_write(proposed)).await {
            Ok(Ok(_)) => {
                tracing::info!(
                    node,
                    admitted = admitted.is_some(),
                    "a node's admission has changed"
                );
                ChangeResponse::Done
            }
            Ok(Err(error)) => {
                log_limited!(
                    warn, node = node,
                    "a node's admission was not written to the log",
                    %error
                );
                ChangeResponse::Retry
            }
            Err(_) => ChangeResponse::Retry,
        }
    }

    /// Commits one change and waits until it is applied locally. `description` appears in log
    /// messages.
    ///
    /// A change must add or remove at most one voter. The engine writes that as a single entry, so
    /// an interruption never leaves the cluster in a joint configuration.
    async fn commit(
        &self,
        change: ChangeMembers<u64, Member>,
        description: String,
    ) -> Result<(), ChangeFailed> {
        let retain_as_learner = false;
        match timeout(CHANGE_MAX, self.raft.change_membership(change, retain_as_learner)).await {
            Ok(Ok(_)) => {
                tracing::info!(change = description, "the membership has changed");
                return Ok(());
            }
            Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                error @ ChangeMembershipError::InProgress(_),
            )))) => {
                tracing::debug!(%error, change = description, "another change is in progress");
            }
            Ok(Err(error)) => {
                log_limited!(
                    warn, &description,
                    "the membership change failed",
                    %error, change = description
                );
            }
            Err(_) => log_limited!(
                warn,
                &description,
                "the membership change timed out",
                change = description
            ),
        }
        Err(ChangeFailed)
    }

    /// Executes a change that an operator requested.
    pub(crate) async fn change(&self, change: Change) -> ChangeResponse {
        let Ok(_guard) = self.changes.try_lock() else { return ChangeResponse::Retry };
        let is_needed = |voter: &u64| match change {
            Change::Remove(node) => *voter != node,
            Change::Transfer(node) => *voter == node,
            Change::ActivateVersion => false,
        };
        self.wait_for_voters(is_needed).await;

        let metrics = self.metrics();
        if metrics.state != ServerState::Leader || !has_applied_earlier_terms(&metrics) {
            return ChangeResponse::Retry;
        }

        match change {
            Change::Remove(node) => self.remove(&metrics, node).await,
            Change::Transfer(node) => self.transfer(&metrics, node).await,
            Change::ActivateVersion => self.activate_newest_version().await,
        }
    }

    /// Removes `node` and retires its id.
    async fn remove(&self, metrics: &Metrics, node: u64) -> ChangeResponse {
        let cluster = self.members.state();
        let is_member = metrics.membership_config.membership().get_node(&node).is_some();

        if is_member && cluster.is_being_replaced(node) {
            // Withdraw the admission first, or the replacement would inherit the id.
            self.write_admission(node, None, String::new()).await;
            ChangeResponse::Retry
        } else if is_member {
            self.evict(metrics, node).await
        } else if cluster.member(node).is_some() {
            // The node has just joined or left, and the metrics and the applied state disagree.
            ChangeResponse::Retry
        } else if cluster.removed.contains(&node) {
            ChangeResponse::Done
        } else if cluster.admitted.contains_key(&node) {
            self.write_admission(node, None, String::new()).await
        } else {
            ChangeResponse::Rejected(Rejection::NoMember)
        }
    }

    /// Removes `node` from the membership, provided that a quorum remains.
    async fn evict(&self, metrics: &Metrics, node: u64) -> ChangeResponse {
        let membership = metrics.membership_config.membership();
        let remaining: BTreeSet<u64> =
            membership.voter_ids().filter(|voter| *voter != node).collect();
        if remaining.is_empty() {
            return ChangeResponse::Rejected(Rejection::LastVoter);
        }

        let mut available = 0;
        for voter in remaining.iter().filter(|voter| is_responsive(metrics, **voter)) {
            // A voter that is being rebuilt does not vote.
            if *voter == metrics.id || self.is_being_rebuilt(*voter).await != Some(true) {
                available += 1;
            }
        }
        if available * 2 <= remaining.len() {
            return ChangeResponse::Rejected(Rejection::QuorumLost);
        }

        let cluster = self.members.state();
        let drops_voter = cluster.is_voter(node) && !cluster.is_being_replaced(node);
        if drops_voter && self.could_strand_a_voter(metrics, node).await {
            return ChangeResponse::Rejected(Rejection::VoterAbsent);
        }

        if node == self.identity.node {
            // A leader does not remove itself. The next leader does.
            let next = remaining.iter().copied().find(|voter| can_lead(metrics, *voter));
            if let Some(next) = next {
                self.transfer_to(next).await;
            }
            return ChangeResponse::Retry;
        }

        let ids = BTreeSet::from([node]);
        let change = if membership.voter_ids().any(|voter| voter == node) {
            ChangeMembers::RemoveVoters(ids)
        } else {
            ChangeMembers::RemoveNodes(ids)
        };
        match self.commit(change, format!("remove node {node}")).await {
            Ok(()) => ChangeResponse::Done,
            Err(ChangeFailed) => ChangeResponse::Retry,
        }
    }

    async fn transfer(&self, metrics: &Metrics, node: u64) -> ChangeResponse {
        if node == self.identity.node {
            return ChangeResponse::Done;
        }
        if metrics.membership_config.membership().get_node(&node).is_none() {
            return ChangeResponse::Rejected(Rejection::NoMember);
        }
        if !can_lead(metrics, node) {
            return ChangeResponse::Rejected(Rejection::CannotLead);
        }

        if self.transfer_to(node).await { ChangeResponse::Done } else { ChangeResponse::Retry }
    }
}

/// Returns the admission that matches the joining node's certificate and data directory.
fn admission_of(cluster: &ClusterState, join: &Join, fingerprint: Fingerprint) -> Option<Admitted> {
    let admitted = *cluster.admitted.get(&join.node)?;
    (admitted.fingerprint == fingerprint && admitted.directory == join.directory)
        .then_some(admitted)
}

fn waiting_node(join: &Join, fingerprint: Fingerprint) -> WaitingNode {
    WaitingNode {
        id: join.node,
        address: join.address.clone(),
        directory: join.directory,
        fingerprint,
        voter: join.voter,
        replaces: false,
    }
}

/// Maps the outcome of a preparatory admission or eviction to a join response.
fn to_join_response(response: ChangeResponse) -> Result<JoinResponse, ChangeFailed> {
    if response == ChangeResponse::Done { Ok(JoinResponse::Admitted) } else { Err(ChangeFailed) }
}

/// Returns whether `text` is a valid peer address: `host:port`, with no terminal control
/// characters.
fn is_address(text: &str) -> bool {
    if text.len() > MEMBER_ADDRESS_MAX_BYTES {
        return false;
    }
    if text.parse::<SocketAddr>().is_ok() {
        return true;
    }

    let Some((host, port)) = text.rsplit_once(':') else { return false };
    !host.is_empty()
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
        && port.bytes().all(|byte| byte.is_ascii_digit())
        && port.parse::<u16>().is_ok()
}

/// Returns whether this leader has applied all entries from earlier terms, and so knows every
/// admission and removal.
pub(super) fn has_applied_earlier_terms(metrics: &Metrics) -> bool {
    let applied = metrics.last_applied.as_ref().map(|id| id.committed_leader_id().term);
    applied == Some(metrics.current_term)
}

/// Returns whether `node` can be promoted. A small lag is not enough: the node must also have
/// replicated the current membership. Otherwise it would reject every candidate in an election, and
/// its vote may be needed after a full cluster restart.
fn is_promotable(metrics: &Metrics, node: u64) -> bool {
    last_replicated(metrics, node) >= *metrics.membership_config.log_id()
        && is_caught_up(metrics, node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_a_host_a_port_and_no_control_characters() {
        for good in
            ["10.0.0.1:7600", "node-1:1", "a.b_c.internal:65535", "[fd00::1]:7600", "[fe80::1%3]:1"]
        {
            assert!(is_address(good), "{good}");
        }
        let long = format!("{}:1", "a".repeat(MEMBER_ADDRESS_MAX_BYTES - 1));
        for bad in [
            "",
            "a",
            ":1",
            "a:",
            "a:+1",
            "a:65536",
            "a b:1",
            "a\u{1b}[2J:1",
            "a\n:1",
            "\u{202e}a:1",
            "a:1\r",
            "fd00::1:1",
            "[a]:1",
            &long,
        ] {
            assert!(!is_address(bad), "{bad:?}");
        }
    }
}
