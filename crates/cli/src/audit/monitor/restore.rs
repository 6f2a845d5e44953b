//! Compares a new origin's log with everything the monitor has seen of the old one.

use authrai_audit::offline::receipt;
use authrai_tlog::{Checkpoint, hash_from_base64};

use super::{
    alarm::Alarm,
    memory::{MonitorState, Signed},
    node::Node,
    prover::{self, Verdict},
};
use crate::model::ClusterRestoredData;

/// How much of the old origin's log the new origin kept.
pub enum Restore {
    /// Every event that the monitor has seen.
    Complete,
    /// The first `kept` events are proved identical. `account` is a message that tells the user
    /// what happened to the later events.
    Lossy { kept: u64, account: String },
    /// The new log claims to contain all the events of the `refuted` checkpoint, but is
    /// inconsistent with that checkpoint.
    Forged { refuted: Signed, proof: Option<String> },
}

/// Returns whether two origins are equal apart from their cluster.
pub fn is_same_tenant(left: &str, right: &str) -> bool {
    match (left.split_once('/'), right.split_once('/')) {
        (Some((_, left)), Some((_, right))) => left == right,
        _ => false,
    }
}

/// Determines how much of the old log is contained in `new`, a checkpoint served by `node`.
pub async fn examine(
    memory: &MonitorState,
    node: &Node,
    new: &Checkpoint,
) -> Result<Restore, Alarm> {
    let mut seen: Vec<_> = memory
        .owed
        .iter()
        .map(|owed| &owed.checkpoint)
        .filter(|signed| signed.tree.size > memory.checkpoint.tree.size)
        .collect();
    seen.sort_by_key(|signed| std::cmp::Reverse(signed.tree.size));
    let newest = seen.first().map_or(memory.checkpoint.tree.size, |signed| signed.tree.size);
    let unsettled = seen.len();
    seen.push(&memory.checkpoint);
    seen.extend(&memory.earlier);

    // Saved checkpoints are ordered largest first, so proving one also proves the rest.
    let mut kept = 0;
    let mut proved = 0;
    let mut refuted = None;
    let mut caveat = String::new();
    for (index, old) in
        seen.into_iter().enumerate().filter(|(_, signed)| signed.tree.size <= new.size)
    {
        match prover::extends(node, &old.tree, new).await {
            Ok(Verdict::Proved) if index < unsettled => proved += 1,
            Ok(Verdict::Proved) if index == unsettled && proved == unsettled => {
                return Ok(Restore::Complete);
            }
            Ok(Verdict::Proved) => {
                kept = old.tree.size;
                break;
            }
            Ok(Verdict::Refuted(proof)) => refuted = Some((old, proof)),
            Err(Alarm::Pruned(why)) => {
                caveat = format!(" ({why})");
                break;
            }
            Err(alarm) => return Err(alarm),
        }
    }

    let claim = match continuation(memory, node, new).await? {
        Some(Checkpoint { origin, size, .. }) if origin == memory.checkpoint.tree.origin => {
            if let Some((old, proof)) = refuted
                && old.tree.size <= size
            {
                return Ok(Restore::Forged { refuted: old.clone(), proof });
            }
            if size < newest {
                format!("says that events {} to {newest} were lost", size + 1)
            } else {
                format!("says that none of the first {newest} events were lost")
            }
        }
        Some(Checkpoint { origin, size, .. }) => {
            format!("names event {size} of a third log, {origin}")
        }
        None => format!("is missing, so any of the first {newest} events may have been lost"),
    };

    let proved = format!("The first {kept} events are proved to be unchanged{caveat}");
    Ok(Restore::Lossy { kept, account: format!("Its cluster.restored event {claim}. {proved}") })
}

/// Returns the tree that `new` continues from, according to its latest `cluster.restored` event.
/// The log must contain both the event and that tree.
async fn continuation(
    memory: &MonitorState,
    node: &Node,
    new: &Checkpoint,
) -> Result<Option<Checkpoint>, Alarm> {
    let Some(seq) = node.newest_restore().await? else { return Ok(None) };

    let what = "its cluster.restored event";
    let receipt = node.receipt(seq).await?;
    let (event, tree) = receipt::check(&receipt, &memory.keys(), &new.origin)
        .map_err(|why| node.invalid(what, &why))?;
    let from = named_tree(&event.text)
        .filter(|from| from.size < event.seq)
        .ok_or_else(|| node.invalid(what, &"it names no earlier tree"))?;

    let (smaller, larger) = if tree.size < new.size { (&tree, new) } else { (new, &tree) };
    for (older, newer) in [(smaller, larger), (&from, &tree)] {
        if let Verdict::Refuted(_) = prover::extends(node, older, newer).await? {
            return Err(node.invalid(what, &"it is inconsistent with the log that contains it"));
        }
    }
    Ok(Some(from))
}

/// Returns the tree that a `cluster.restored` event names.
fn named_tree(json: &str) -> Option<Checkpoint> {
    /// The event in a receipt has no `hash`, so it does not fit the API's type.
    #[derive(serde::Deserialize)]
    struct HashedEvent {
        event: String,
        data: ClusterRestoredData,
    }

    let HashedEvent { event, data } = serde_json::from_str(json).ok()?;
    if event != "cluster.restored" {
        return None;
    }

    Some(Checkpoint { origin: data.origin, size: data.size, root: hash_from_base64(&data.root)? })
}
