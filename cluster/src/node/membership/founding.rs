//! Founds a cluster from empty nodes, without an operator.
//!
//! 1. Once every listed node reports that it is empty, the voter with the lowest id proposes a
//!    *roster* of the voters' data directories.
//! 2. A directory durably *pledges* itself to the first roster that it hears of, and never to
//!    another.
//! 3. Once every listed voter is pledged to the same roster, the directories in it start Raft with
//!    the roster as the first membership.
//!
//! A cluster therefore exists only after every founder's disk has recorded it, and any one of those
//! disks prevents a second cluster. A wiped node has a new directory that is not in the roster, so
//! it cannot vote until an operator replaces the member.
//!
//! Learners are not trusted. Their reports can hold up the proposal, but never supply or confirm a
//! roster.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::base::environment::network::CallError;
use crate::base::error::Fatal;
use crate::base::limits::{JOIN_PAUSE, JOIN_REMINDER, STATUS_TIMEOUT};
use crate::base::machine::Machine;
use crate::base::roster::Roster;
use crate::base::types::Member;
use crate::node::core::Core;
use crate::peer::config::ListedNode;
use crate::peer::link::{ConnectionKind, Target};
use crate::peer::wire::Rpc;
use crate::peer::wire::founding::{FoundingReport, FoundingRequest};
use crate::store::pledge;

const OTHER_SETTINGS: &str = "has other voters in founding.members, or another founding.key_file \
                              or founding.operator_key_hash_file. Give all voters the same";
const OTHER_ROSTER: &str = "is bound to other founders, because a disk was replaced during the \
                            founding. If no node has ever served a request, stop all voters, and \
                            empty their data directories";
const NOT_EMPTY: &str = "belongs to an existing cluster. Start its other voters. If they have all \
                         lost their disks, see docs/runbooks/restore.md, or empty that node's \
                         data directory if the cluster never served a request";

const START_OVER: &str = "stop ALL nodes, then empty ALL their data directories, even those that \
                          were just emptied, and only then start them";

/// A listed node's report, or the reason why there is none.
#[derive(Debug, Clone)]
struct Polled {
    node: u64,
    voter: bool,
    report: Result<FoundingReport, String>,
}

impl Polled {
    /// Returns whether the node responded that it has no pledge.
    fn is_unpledged(&self) -> bool {
        self.report.as_ref().is_ok_and(|report| report.pledge.is_none())
    }

    /// Returns whether the node responded that its directory is neither a member nor a founder.
    fn is_empty(&self) -> bool {
        let Ok(report) = &self.report else { return false };
        let is_founder = report
            .pledge
            .as_ref()
            .is_some_and(|roster| roster.contains(self.node, report.directory));
        !report.has_joined && !is_founder
    }
}

/// What an empty node does next.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    /// Poll again. The string says what is missing.
    Wait(String),
    Pledge(Roster),
    /// Start Raft with this roster.
    Found(Roster),
}

/// Runs the founding protocol until this node becomes a member or learns that it is not a founder.
pub(crate) async fn found<M: Machine>(core: Arc<Core<M>>) {
    let mut next_reminder = Instant::now() + JOIN_REMINDER / 5;
    while core.may_found() && !core.has_joined() {
        let polled = join_all(core.listed.all().map(|node| poll(&core, node))).await;
        match next_step(core.identity.node, &polled, core.wall_clock.now_ms()) {
            Step::Wait(why) if Instant::now() >= next_reminder => {
                tracing::warn!("waiting to found the cluster: {why}");
                next_reminder = Instant::now() + JOIN_REMINDER;
            }
            Step::Wait(_) => {}
            Step::Pledge(roster) => {
                if let Err(fatal) = write_pledge(&core, roster).await {
                    core.fatal.fail(fatal);
                    return;
                }
                continue;
            }
            Step::Found(roster) => initialize(&core, &roster).await,
        }
        sleep(JOIN_PAUSE).await;
    }
}

async fn poll<M: Machine>(core: &Core<M>, listed: &ListedNode) -> Polled {
    let ListedNode { id: node, address, voter, .. } = listed.clone();
    let target = Target { node, address, directory: None };
    let report = match &core.links {
        Some(links) if node != core.identity.node => {
            let kind = ConnectionKind::Founding;
            links.ask(&target, kind, Rpc::Founding, &FoundingRequest {}, STATUS_TIMEOUT).await
        }
        Some(_) | None => Ok(core.founding_report()),
    };

    let report = report.map_err(|error| match error {
        CallError::NotSent(cause) => format!("at {}: {cause}", target.address),
        CallError::NoResponse(_) => {
            "rejects this node. Check that its founding.members has this node's certificate".into()
        }
        CallError::TimedOut | CallError::Removed => format!("at {}: {error}", target.address),
    });
    Polled { node, voter, report }
}

/// Decides the next step of node `own`, whose own report is among those `polled`.
fn next_step(own: u64, polled: &[Polled], now_ms: u64) -> Step {
    let reports: Vec<(u64, &FoundingReport)> = polled
        .iter()
        .filter(|peer| peer.voter)
        .filter_map(|voter| Some((voter.node, voter.report.as_ref().ok()?)))
        .collect();
    let Some((_, local)) = reports.iter().find(|(node, _)| *node == own) else {
        return Step::Wait("this node is not in founding.members".into());
    };

    match &local.pledge {
        None => {
            if let Some(roster) = reports.iter().find_map(|(_, report)| report.pledge.clone()) {
                return Step::Pledge(roster);
            }
        }
        Some(roster) if roster.settings != local.settings => {
            let why = "this node's [founding] settings changed during the founding. Restore them";
            return Step::Wait(why.into());
        }
        Some(roster) => {
            // A node joins only after all founders have pledged, so if one has joined, there is no
            // need to wait for the rest.
            if reports.iter().any(|(_, report)| report.has_joined && report.pledge == local.pledge)
            {
                return Step::Found(roster.clone());
            }
        }
    }

    // Before pledging, also wait for any learner that has not confirmed that it is empty. It may
    // have the only surviving disk of an earlier cluster.
    let missing: Vec<String> = polled
        .iter()
        .filter(|peer| peer.voter || (local.pledge.is_none() && !peer.is_unpledged()))
        .filter_map(|peer| describe_obstacle(local, peer))
        .collect();
    if !missing.is_empty() {
        return Step::Wait(missing.join("; "));
    }
    if let Some(roster) = &local.pledge {
        return Step::Found(roster.clone());
    }

    // Only the lowest id proposes, so a second roster can arise only if that node loses its disk
    // mid-proposal.
    let proposer = polled.iter().filter(|peer| peer.voter).map(|voter| voter.node).min();
    if let Some(proposer) = proposer
        && proposer != own
    {
        return Step::Wait(format!("node {proposer} has not begun. Check its log"));
    }

    let directories = reports.iter().map(|(node, report)| (*node, report.directory)).collect();
    let version = reports
        .iter()
        .map(|(_, report)| report.newest_version)
        .fold(local.newest_version, u32::min);
    Step::Pledge(Roster { directories, settings: local.settings, at_ms: now_ms, version })
}

/// Returns why the `other` node is holding up the founding, or `None` if it agrees with this node.
fn describe_obstacle(local: &FoundingReport, other: &Polled) -> Option<String> {
    let why = match &other.report {
        Err(cause) => cause,
        Ok(_) if !other.voter => NOT_EMPTY,
        Ok(report) if local.pledge.is_none() && report.settings != local.settings => OTHER_SETTINGS,
        Ok(report) if report.pledge == local.pledge => return None,
        Ok(FoundingReport { pledge: None, .. }) => "has not confirmed yet. Check its log",
        Ok(_) => OTHER_ROSTER,
    };
    Some(format!("node {} {why}", other.node))
}

/// Returns advice for the operator when this node is empty and its existing cluster has no leader.
pub(super) async fn advise<M: Machine>(core: &Core<M>) -> String {
    let voters = core.listed.all().filter(|node| node.voter);
    format_advice(&join_all(voters.map(|node| poll(core, node))).await)
}

fn format_advice(voters: &[Polled]) -> String {
    let empty: Vec<u64> =
        voters.iter().filter(|voter| voter.is_empty()).map(|voter| voter.node).collect();

    if empty.len() * 2 < voters.len() {
        "This node is empty, but its cluster already exists. Start the other voters. If most of \
         them lost their disks, see docs/runbooks/lost-quorum.md"
            .to_owned()
    } else if empty.len() < voters.len() {
        format!(
            "Voters {empty:?} are empty, but their cluster already exists. If they lost their \
             disks, the quorum will not return. To keep the data, stop all nodes, run `authrai \
             backup create FILE --data-dir DIR` on a survivor, and restore it: see \
             docs/runbooks/lost-quorum.md. To discard the data, {START_OVER}"
        )
    } else {
        format!(
            "Every voter is empty, but they remember an earlier cluster and will not found \
             another. Restore a backup (docs/runbooks/restore.md), or start over: {START_OVER}"
        )
    }
}

async fn write_pledge<M: Machine>(core: &Core<M>, roster: Roster) -> Result<(), Fatal> {
    let dir = core.data_dir.clone();
    let to_write = roster.clone();
    core.environment
        .tasks
        .spawn_blocking(move || pledge::write(&dir, &to_write))
        .await
        .unwrap_or_else(|e| Err(std::io::Error::other(e.to_string())))
        .map_err(|error| Fatal::disk("writing the pledge", &error))?;

    core.pledge.get_or_init(|| roster);
    Ok(())
}

async fn initialize<M: Machine>(core: &Core<M>, roster: &Roster) {
    let mut members = BTreeMap::new();
    for node in core.listed.all() {
        if let Some(&directory) = roster.directories.get(&node.id) {
            let member = Member {
                address: node.address.clone(),
                directory,
                founded_ms: roster.at_ms,
                founded_version: roster.version,
            };
            members.insert(node.id, member);
        }
    }

    match core.raft.initialize(members).await {
        Ok(()) => tracing::info!("all founders have confirmed; starting the cluster"),
        // This usually fails because a leader has already sent its log to this node.
        Err(error) => tracing::debug!(%error, "did not write the first membership"),
    }
}

impl<M: Machine> Core<M> {
    /// Returns whether this directory is one of the cluster's founders, or may still become one.
    pub(crate) fn may_found(&self) -> bool {
        self.listed.had_voter(self.identity.node, self.desired.fingerprint)
            && (self.pledge.get().is_none() || self.is_founder())
    }

    /// Returns whether this directory is in the roster that it is pledged to.
    pub(crate) fn is_founder(&self) -> bool {
        self.pledge
            .get()
            .is_some_and(|roster| roster.contains(self.identity.node, self.identity.directory))
    }

    pub(crate) fn founding_report(&self) -> FoundingReport {
        let has_joined = self.has_joined();
        // A node that is catching up has entries before it becomes a member.
        let has_data = has_joined || self.metrics().last_log_index.is_some();

        FoundingReport {
            directory: self.identity.directory,
            settings: self.listed.settings,
            pledge: self.pledge.get().cloned().or_else(|| has_data.then(Roster::default)),
            has_joined,
            newest_version: self.newest_version,
        }
    }
}

#[cfg(test)]
#[path = "founding_tests.rs"]
mod tests;
