//! A chain head: the O(log n) hashes needed to extend a chain and its Merkle tree.

use serde::{Deserialize, Serialize};

use super::tree::{self, Subtree};
use crate::Hash;

/// The end of a chain, or of a prefix of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Sequence number of the last event, which is the size of the tree.
    pub seq: u64,
    /// Hash of the last event; zeros if there is none.
    pub hash: Hash,
    /// The tree's right edge: one perfect-subtree root per set bit in `seq`, largest first.
    pub edge: Vec<Hash>,
}

impl Head {
    /// The head of an empty chain.
    pub const START: Self = Self { seq: 0, hash: [0; 32], edge: Vec::new() };

    /// Reconstructs the head preceding the event at `index` from the previous hash and the event's
    /// inclusion proof in a tree of `size` leaves. Returns `None` if the proof has the wrong
    /// length.
    pub fn before(index: u64, prev_hash: Hash, proof: &[Hash], size: u64) -> Option<Self> {
        let path = tree::inclusion_path(index, size).filter(|path| path.len() == proof.len())?;
        let left = path.iter().zip(proof).filter(|(leaves, _)| leaves.start < index);
        let edge = left.map(|(_, hash)| *hash).rev().collect();
        Some(Self { seq: index, hash: prev_hash, edge })
    }

    /// Whether `edge` has the right number of roots for a tree of `seq` leaves.
    pub fn is_well_formed(&self) -> bool {
        self.edge.len() == self.seq.count_ones() as usize
    }

    /// Appends an event hash. Returns the non-leaf subtrees it completes and their roots, smallest
    /// first.
    pub fn push(&mut self, event_hash: Hash) -> Vec<(Subtree, Hash)> {
        let index = self.seq;
        let mut root = tree::leaf(&event_hash);
        let mut completed = Vec::new();
        for level in 1..=index.trailing_ones().min(u64::BITS - 1) {
            root = tree::node(&self.edge.pop().unwrap_or_default(), &root);
            completed.push((Subtree { level, index: index >> level }, root));
        }

        self.edge.push(root);
        self.seq = index.saturating_add(1);
        self.hash = event_hash;
        completed
    }

    /// Returns the root of the tree.
    pub fn root(&self) -> Hash {
        let upwards = self.edge.iter().rev().copied();
        upwards.reduce(|right, left| tree::node(&left, &right)).unwrap_or_else(tree::empty_root)
    }

    /// Returns the root of `subtree` if it is on the edge.
    pub fn subtree(&self, subtree: Subtree) -> Option<Hash> {
        let runs = self.seq.checked_shr(subtree.level)?;
        let is_on_edge = runs % 2 == 1 && runs - 1 == subtree.index;
        if !is_on_edge {
            return None;
        }
        self.edge.get((runs / 2).count_ones() as usize).copied()
    }
}
