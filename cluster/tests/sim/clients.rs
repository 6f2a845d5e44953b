//! Clients that issue, derive, revoke, prune, verify and read on any node, and record each
//! response.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cluster::Cluster;
use super::runs::Mutant;
use super::vault::{Command, DEPTH_MAX};

const DEADLINE: Duration = Duration::from_secs(3);
/// Verifications choose among this many of the newest keys.
const RECENT: usize = 24;

pub async fn client(cluster: Cluster, until: Instant) {
    while Instant::now() < until {
        let (pause, action, node) = cluster.simulation().chance(|dice| {
            let ids = cluster.ids();
            (dice.below(40), dice.below(200), ids[dice.below(ids.len())])
        });
        sleep(Duration::from_millis(pause as u64)).await;
        match action {
            0..15 => issue(&cluster, node).await,
            15..30 => derive(&cluster, node).await,
            30..50 => revoke(&cluster, node).await,
            50..56 => read(&cluster, node).await,
            56..57 => fill(&cluster, node).await,
            57..58 => prune(&cluster, node).await,
            _ => verify(&cluster, node).await,
        }
    }
}

fn recent_key(cluster: &Cluster) -> Option<u64> {
    let history = cluster.history();
    let recent = &history.issued[history.issued.len().saturating_sub(RECENT)..];
    cluster.simulation().chance(|dice| recent.get(dice.below(recent.len().max(1))).copied())
}

async fn issue(cluster: &Cluster, node: u64) {
    let key = cluster.history().fresh_key();
    let counts = ["issues answered", "issues refused"];
    if write(cluster, node, Command::Issue { key }, false, counts).await.is_some() {
        cluster.history().issued.push(key);
    }
}

async fn derive(cluster: &Cluster, node: u64) {
    // Most children extend the newest chain while it is valid, so that chains grow deep.
    let extends = cluster.simulation().chance(|dice| dice.chance(800));
    let newest = cluster.history().newest_derived();
    let newest = newest.filter(|key| extends && !cluster.history().is_revoked(*key));
    let Some(parent) = newest.or_else(|| recent_key(cluster)) else { return };
    let key = cluster.history().fresh_key();
    let was_revoked = cluster.history().is_revoked(parent);
    let counts = ["derivations answered", "derivations refused"];
    if write(cluster, node, Command::Derive { key, parent }, false, counts).await != Some(true) {
        return;
    }
    let mut history = cluster.history();
    if was_revoked {
        history.violates(format!("key {key} derives from key {parent} after its revoke"));
    }
    if history.derived(key, parent) == DEPTH_MAX {
        history.count("chains of the greatest depth");
    }
}

async fn fill(cluster: &Cluster, node: u64) {
    let counts = ["fills answered", "fills refused"];
    write(cluster, node, Command::Fill { records: 1_000 }, false, counts).await;
}

/// Prunes either so little that the start often falls inside a segment, or so much that a lagging
/// node has a gap.
async fn prune(cluster: &Cluster, node: u64) {
    let keep = cluster.simulation().chance(|dice| [3, 30, 1_000, 5_000][dice.below(4)]);
    let counts = ["prunes answered", "prunes refused"];
    write(cluster, node, Command::Prune { keep }, false, counts).await;
}

async fn revoke(cluster: &Cluster, node: u64) {
    let Some(key) = recent_key(cluster) else { return };
    let everywhere = cluster.mutant() != Some(Mutant::RevokeAcknowledgedEarly);
    let counts = ["revokes answered", "revokes refused"];
    if write(cluster, node, Command::Revoke { key }, everywhere, counts).await.is_some() {
        cluster.history().revoke_acked(key);
    }
}

/// Proposes a command and counts the outcome. Returns the reply if the command was acknowledged.
async fn write(
    cluster: &Cluster,
    node: u64,
    command: Command,
    everywhere: bool,
    [answered, refused]: [&'static str; 2],
) -> Option<bool> {
    let sent = cluster.history().now();
    let work = move |handle: authrai_cluster::Handle<_>, _| async move {
        if everywhere {
            handle.propose_everywhere(command, DEADLINE).await
        } else {
            handle.propose(command, DEADLINE).await
        }
    };
    let answer = cluster.on(node, work).await;
    let mut history = cluster.history();
    history.count(match &answer {
        Some(Ok(_)) => answered,
        Some(Err(_)) => refused,
        None => "calls to a node that was down",
    });
    let committed = answer?.ok()?;
    history.acked(sent, committed.index);
    Some(committed.reply)
}

/// Returns a key whose revocation was just acknowledged or, half the time, one of its descendants.
fn recently_ended_key(cluster: &Cluster) -> Option<u64> {
    let (nth, descends) = cluster.simulation().chance(|dice| (dice.below(4), dice.chance(500)));
    let mut history = cluster.history();
    let revoked = history.recently_revoked(nth)?;
    let Some(below) = history.newest_below(revoked).filter(|_| descends) else {
        return Some(revoked);
    };
    history.count("verifications below a revoked key");
    Some(below)
}

async fn verify(cluster: &Cluster, node: u64) {
    // Half of the verifications target a recent revocation, where bugs are most likely.
    let key = match cluster.simulation().chance(|dice| dice.chance(500)) {
        true => recently_ended_key(cluster),
        false => recent_key(cluster),
    };
    let Some(key) = key else { return };
    let revoked = cluster.history().is_revoked(key);
    let ignores_lease = cluster.mutant() == Some(Mutant::LeaseIgnored);
    let ignores_ancestors = cluster.mutant() == Some(Mutant::AncestorsIgnored);
    let pauses = cluster.simulation().chance(|dice| [dice.below(2), dice.below(2)]);
    let work = move |handle: authrai_cluster::Handle<_>, view: super::vault::View| async move {
        let [before, between] = pauses;
        for _ in 0..before {
            tokio::task::yield_now().await;
        }
        if !ignores_lease && !handle.may_serve() {
            return None;
        }
        // A fault can pause the node here.
        for _ in 0..between {
            tokio::task::yield_now().await;
        }
        let state = view.lock().1.clone();
        Some(if ignores_ancestors { state.is_unrevoked(key) } else { state.is_valid(key) })
    };
    let response = cluster.on(node, work).await;
    let mut history = cluster.history();
    match response {
        Some(Some(valid)) => {
            history.count("verifications answered");
            if valid && revoked {
                history.violates(format!("node {node} calls key {key} valid after its revoke"));
            }
        }
        Some(None) => history.count("verifications refused"),
        None => history.count("calls to a node that was down"),
    }
}

async fn read(cluster: &Cluster, node: u64) {
    let before = cluster.history().highest();
    let work = |handle: authrai_cluster::Handle<_>, view: super::vault::View| async move {
        let index = handle.read_index(DEADLINE).await.ok()?;
        Some((index, view.lock().0))
    };
    let Some(Some((index, seen))) = cluster.on(node, work).await else { return };
    let mut history = cluster.history();
    history.count("reads answered");
    if index < before || seen < index {
        history
            .violates(format!("a read at {index} showed {seen} after {before} was acknowledged"));
    }
}
