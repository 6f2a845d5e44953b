//! Lets a node vote after it has missed membership changes.
//!
//! Raft expects a node to vote for candidates that it has never heard of, but that would let any
//! certificate holder take over. Instead, the node asks its known voters for the current voter
//! list, and accepts candidates on that list. This works without a leader, as long as one known
//! voter is running and up to date. The leader rejects any change that could leave a quorum without
//! such a voter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use authrai_sys::log_limit::log_limited;
use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use super::joining::{JoinTarget, target_of};
use crate::base::limits::{LEADER_QUERY_PAUSE, STATUS_TIMEOUT};
use crate::base::machine::Machine;
use crate::base::types::{LogId, Member, Metrics, StoredMembership};
use crate::node::core::Core;
use crate::node::leadership::last_replicated;
use crate::peer::link::Target;
use crate::peer::wire::Rpc;
use crate::peer::wire::members::{VotersRequest, VotersResponse};

/// Asks for the current voters whenever an unknown node campaigns or claims to lead.
pub(crate) async fn look_up_voters<M: Machine>(core: Arc<Core<M>>, join_targets: Vec<JoinTarget>) {
    loop {
        core.peer_roles.unknown_leader.notified().await;

        // A node with a lease knows the current membership.
        if !core.has_lease() {
            let voters = trusted_voters(&core, &join_targets);
            let responded = join_all(voters.iter().map(|voter| ask(&core, voter))).await;
            if !responded.contains(&true) && !core.has_lease() && core.has_joined() {
                log_limited!(
                    warn,
                    "voters",
                    "an unknown node is campaigning or leading, and no known voter responds. If \
                     the voters have changed, run `authrai cluster join` with a current voter",
                    queried = voters.len()
                );
            }
        }
        sleep(LEADER_QUERY_PAUSE).await;
    }
}

/// Returns the nodes that the log or an operator has named as voters. They are addressed without a
/// data directory, so that a replacement can respond under the same certified id.
fn trusted_voters<M: Machine>(core: &Core<M>, join_targets: &[JoinTarget]) -> Vec<Target> {
    let cluster = core.members.state();
    let newest = core.metrics().membership_config;
    let members = cluster.membership.membership().nodes().chain(newest.membership().nodes());
    let mut voters: BTreeSet<(u64, &str)> = members
        .filter(|(id, _)| core.peer_roles.has_vote(**id) || cluster.is_or_will_be_voter(**id))
        .map(|(id, member)| (*id, member.address.as_str()))
        .collect();

    let listed = core.listed.all().filter(|node| node.voter);
    voters.extend(listed.map(|node| (node.id, node.address.as_str())));
    if core.members.trusts_join_targets() {
        voters.extend(join_targets.iter().map(|target| (target.node, target.address.as_str())));
    }

    voters.retain(|(id, _)| *id != core.identity.node && !core.members.was_removed(*id));
    voters.into_iter().map(|(id, address)| target_of(id, address)).collect()
}

/// Accepts the voters that `voter` reports, and returns whether it responded.
async fn ask<M: Machine>(core: &Core<M>, voter: &Target) -> bool {
    let committed = core.raft.server_metrics().borrow_watched().committed_membership_config.clone();
    let request = VotersRequest { after: index_of(&committed) };
    let until = Instant::now() + STATUS_TIMEOUT;
    let Ok(VotersResponse { voters }) = core.ask(voter, Rpc::Voters, &request, until).await else {
        return false;
    };

    if !core.has_lease() {
        for (id, member) in voters {
            core.members.note_named_leader(id, Some(member.directory));
        }
    }
    true
}

fn index_of(membership: &StoredMembership) -> Option<u64> {
    membership.log_id().as_ref().map(LogId::index)
}

fn voters_in(stored: &StoredMembership) -> BTreeMap<u64, Member> {
    let membership = stored.membership();
    membership.voter_ids().filter_map(|id| Some((id, membership.get_node(&id)?.clone()))).collect()
}

impl<M: Machine> Core<M> {
    /// Returns the voters from memberships newer than the sender's. Older ones are omitted, so that
    /// a stale node never vouches for a data directory that has since been replaced.
    pub(crate) fn report_voters(&self, request: VotersRequest) -> VotersResponse {
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let mut voters = BTreeMap::new();
        for membership in [&metrics.committed_membership_config, &metrics.membership_config] {
            if index_of(membership) > request.after {
                voters.extend(voters_in(membership));
            }
        }
        VotersResponse { voters }
    }

    /// Returns whether adding or removing the voter `node` could let the absent voters form a
    /// quorum with voters that they have never heard of.
    ///
    /// A voter is absent if it lacks the current membership and does not respond. Together, the
    /// absent voters and the voters unknown to them must make up at most half of all voters. With
    /// an odd voter count, that group is less than half, so any single change is safe. With an even
    /// count and any voter absent, the only safe change is to remove an absent voter. Replacements
    /// do not count, because they keep their ids.
    pub(super) async fn could_strand_a_voter(&self, metrics: &Metrics, node: u64) -> bool {
        let membership = &metrics.membership_config;
        let voters = voters_in(membership);
        if !voters.len().is_multiple_of(2) {
            return false;
        }

        let mut absent = BTreeSet::new();
        for (id, member) in voters {
            let is_current =
                id == metrics.id || last_replicated(metrics, id) >= *membership.log_id();
            if !is_current && self.ask_status(&Target::member(id, &member)).await.is_err() {
                absent.insert(id);
            }
        }
        !absent.is_empty() && !absent.contains(&node)
    }
}
