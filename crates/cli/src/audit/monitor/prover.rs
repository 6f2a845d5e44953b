//! Checks whether one tree is a prefix of another, using a node's proof. If the node has pruned the
//! end of the smaller tree, the archive bridges the gap. Neither source is trusted: only the hashes
//! count.

use authrai_audit::offline::archived::ArchivedChain;
use authrai_core::{Hash, audit::tree::proves_consistency};
use authrai_tlog::{Checkpoint, hash_from_base64};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde_json::json;

use super::{alarm::Alarm, node::Node};
use crate::limits::MONITOR_ATTEMPTS_MAX;

/// The result of checking a proof.
pub enum Verdict {
    Proved,
    /// The trees are inconsistent. Holds the proof that was served, if one was needed.
    Refuted(Option<String>),
}

/// Requires `node` to prove that `older` is a prefix of `newer`, which must not be smaller.
pub async fn extends(
    node: &Node,
    older: &Checkpoint,
    newer: &Checkpoint,
) -> Result<Verdict, Alarm> {
    let mut size = older.size;
    let mut root = older.root;

    // The node may prune again while the archive is being read.
    for _ in 0..MONITOR_ATTEMPTS_MAX {
        let pruned = match prove_with_node(node, size, &root, newer).await {
            Err(pruned @ Alarm::Pruned(_)) => pruned,
            result => return result,
        };

        let mut chain = archived(node, &newer.origin).await?.ok_or(pruned)?;
        if older.origin != newer.origin {
            chain.restored_from(&older.origin).await.map_err(Alarm::of_archive)?;
        }

        let to = chain.end().clamp(size + 1, newer.size);
        let (hashes, reached) = chain.consistency(size, to).await.map_err(Alarm::of_archive)?;
        if !proves_consistency((size, &root), (to, &reached), &hashes) {
            let hashes: Vec<_> = hashes.iter().map(|hash| STANDARD.encode(hash)).collect();
            let root = STANDARD.encode(reached);
            let proof = json!({"from": size, "to": to, "hashes": hashes, "root": root});
            return Ok(Verdict::Refuted(Some(proof.to_string())));
        }

        size = to;
        root = reached;
    }

    prove_with_node(node, size, &root, newer).await
}

/// Opens the archived log of `origin`, if there is an archive. Uses the keys of `node`, because
/// archived objects may predate the pinned key and their signatures do not matter here.
pub async fn archived(node: &Node, origin: &str) -> Result<Option<ArchivedChain>, Alarm> {
    let Some(archive) = node.archive.clone() else { return Ok(None) };
    let keys = node.keys().await?;
    let chain = ArchivedChain::open(archive, origin, &keys).await.map_err(Alarm::of_archive)?;
    Ok(Some(chain.without_unfinished().await))
}

/// Checks the node's proof that the tree with this `size` and `root` is a prefix of `newer`.
async fn prove_with_node(
    node: &Node,
    size: u64,
    root: &Hash,
    newer: &Checkpoint,
) -> Result<Verdict, Alarm> {
    let needs_proof = (1..newer.size).contains(&size);
    let proof = if needs_proof { Some(node.consistency(size, newer.size).await?) } else { None };
    let hashes = match &proof {
        Some(proof) => hashes_of(proof)
            .ok_or_else(|| node.invalid("a consistency proof", &"it has no hashes"))?,
        None => Vec::new(),
    };

    if proves_consistency((size, root), (newer.size, &newer.root), &hashes) {
        Ok(Verdict::Proved)
    } else {
        Ok(Verdict::Refuted(proof))
    }
}

fn hashes_of(proof: &str) -> Option<Vec<Hash>> {
    #[derive(Deserialize)]
    struct Proof {
        hashes: Vec<String>,
    }

    let Proof { hashes } = serde_json::from_str(proof).ok()?;
    hashes.iter().map(|hash| hash_from_base64(hash)).collect()
}
