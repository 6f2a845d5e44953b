//! The Merkle tree of a chain, and its proofs (RFC 9162 section 2.1).
//!
//! The leaf at index `seq` − 1 is the hash of event `seq`. Proofs are built from the roots of
//! perfect subtrees, which the caller supplies: at most two per tree level.

use std::ops::Range;

use authrai_codec::Sha256;

use crate::Hash;

/// A perfect subtree: the `index`th run of 2<sup>`level`</sup> leaves. A leaf has level 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subtree {
    pub level: u32,
    pub index: u64,
}

impl Subtree {
    /// Returns the size of the smallest tree that contains the subtree, which is also the `seq` of
    /// the event that completes it.
    pub const fn end(self) -> u64 {
        (self.index + 1) << self.level
    }

    /// Returns the left and the right half; `None` for a leaf.
    pub fn halves(self) -> Option<[Self; 2]> {
        let level = self.level.checked_sub(1)?;
        Some([0, 1].map(|half| Self { level, index: 2 * self.index + half }))
    }
}

/// Returns the leaf hash of the event with this hash.
pub fn leaf(event_hash: &Hash) -> Hash {
    Sha256::new().chain_update([0]).chain_update(event_hash).finalize()
}

/// Returns the hash of the node with these children.
pub fn node(left: &Hash, right: &Hash) -> Hash {
    Sha256::new().chain_update([1]).chain_update(left).chain_update(right).finalize()
}

/// Returns the root of the empty tree.
pub fn empty_root() -> Hash {
    Sha256::digest([])
}

/// Returns the first index of the right child of the node over `leaves`. Requires at least two
/// leaves.
fn middle(leaves: &Range<u64>) -> u64 {
    leaves.start + (1 << (leaves.end - leaves.start - 1).ilog2())
}

/// Hashes the node over `leaves`, which must not be empty.
fn hash_of<E>(
    leaves: Range<u64>,
    read: &mut impl FnMut(Subtree) -> Result<Hash, E>,
) -> Result<Hash, E> {
    let count = leaves.end - leaves.start;
    if count.is_power_of_two() {
        return read(Subtree { level: count.ilog2(), index: leaves.start / count });
    }

    let middle = middle(&leaves);
    Ok(node(&hash_of(leaves.start..middle, read)?, &hash_of(middle..leaves.end, read)?))
}

/// Returns the root of the tree with `size` leaves.
pub fn root<E>(size: u64, mut read: impl FnMut(Subtree) -> Result<Hash, E>) -> Result<Hash, E> {
    if size == 0 { Ok(empty_root()) } else { hash_of(0..size, &mut read) }
}

/// Narrows `leaves` to the child that has the leaf at `index`, and returns the other child.
fn descend(leaves: &mut Range<u64>, index: u64) -> Range<u64> {
    let middle = middle(leaves);
    if index < middle {
        let right = middle..leaves.end;
        leaves.end = middle;
        right
    } else {
        let left = leaves.start..middle;
        leaves.start = middle;
        left
    }
}

/// Returns the inclusion proof nodes for the leaf at `index`, from the leaf up, or `None` if the
/// tree has no such leaf.
pub(super) fn inclusion_path(index: u64, size: u64) -> Option<Vec<Range<u64>>> {
    let mut leaves = 0..size;
    if !leaves.contains(&index) {
        return None;
    }

    let mut path = Vec::new();
    while leaves.end - leaves.start > 1 {
        path.push(descend(&mut leaves, index));
    }
    path.reverse();
    Some(path)
}

/// Returns the largest subtree of the newer tree that ends where the older tree does, and its
/// siblings up to the root. `from` must be in `1..=to`.
fn consistency_path(from: u64, to: u64) -> (Range<u64>, Vec<Range<u64>>) {
    let mut leaves = 0..to;
    let mut path = Vec::new();
    while leaves.end != from {
        path.push(descend(&mut leaves, from - 1));
    }
    path.reverse();
    (leaves, path)
}

/// Returns the inclusion proof of the leaf at `index` in the tree with `size` leaves (section
/// 2.1.3.1). It is empty if the tree has no such leaf.
pub fn inclusion_proof<E>(
    index: u64,
    size: u64,
    mut read: impl FnMut(Subtree) -> Result<Hash, E>,
) -> Result<Vec<Hash>, E> {
    let path = inclusion_path(index, size).unwrap_or_default();
    path.into_iter().map(|leaves| hash_of(leaves, &mut read)).collect()
}

/// Returns the proof that the tree with `from` leaves is a prefix of that with `to` leaves (section
/// 2.1.4.1). It is empty unless 0 < `from` < `to`.
pub fn consistency_proof<E>(
    from: u64,
    to: u64,
    mut read: impl FnMut(Subtree) -> Result<Hash, E>,
) -> Result<Vec<Hash>, E> {
    if !(1..to).contains(&from) {
        return Ok(Vec::new());
    }

    let (shared, path) = consistency_path(from, to);
    // If the shared subtree is the whole older tree, omit it. The verifier already knows that root.
    let shared = Some(shared).filter(|leaves| leaves.start > 0);
    shared.into_iter().chain(path).map(|leaves| hash_of(leaves, &mut read)).collect()
}

/// Verifies that `leaf` is at `index` in the tree with this `size` and `root`.
pub fn proves_inclusion(leaf: Hash, index: u64, size: u64, proof: &[Hash], root: &Hash) -> bool {
    let Some(path) = inclusion_path(index, size) else { return false };
    if path.len() != proof.len() {
        return false;
    }

    let mut hash = leaf;
    for (leaves, sibling) in path.iter().zip(proof) {
        hash = if leaves.start < index { node(sibling, &hash) } else { node(&hash, sibling) };
    }
    hash == *root
}

/// Verifies that the `older` tree is a prefix of the `newer` one. Each is given as (size, root).
pub fn proves_consistency(older: (u64, &Hash), newer: (u64, &Hash), proof: &[Hash]) -> bool {
    let (from, old_root) = older;
    let (to, new_root) = newer;
    if from == 0 {
        return proof.is_empty() && *old_root == empty_root() && (to > 0 || new_root == old_root);
    }
    if from > to {
        return false;
    }

    let (shared, path) = consistency_path(from, to);
    let start = if shared.start == 0 { Some((old_root, proof)) } else { proof.split_first() };
    let Some((shared, siblings)) = start else { return false };
    if path.len() != siblings.len() {
        return false;
    }

    let mut old = *shared;
    let mut new = *shared;
    for (leaves, sibling) in path.iter().zip(siblings) {
        if leaves.start < from {
            old = node(sibling, &old);
            new = node(sibling, &new);
        } else {
            new = node(&new, sibling);
        }
    }
    old == *old_root && new == *new_root
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, convert::Infallible};

    use super::*;
    use crate::Head;

    const SIZE: u64 = 70;

    fn event(index: u64) -> Hash {
        Sha256::digest(index.to_be_bytes())
    }

    /// A literal implementation of `MTH` from section 2.1.1.
    fn defined_root(events: &[Hash]) -> Hash {
        match events {
            [] => Sha256::digest([]),
            [only] => Sha256::digest([&[0], only.as_slice()].concat()),
            _ => {
                let (left, right) = events.split_at(events.len().next_power_of_two() / 2);
                let children = [defined_root(left), defined_root(right)];
                Sha256::digest([&[1], children.as_flattened()].concat())
            }
        }
    }

    /// Returns the head at each size, and a reader of all subtrees.
    fn grown() -> (Vec<Head>, impl Fn(Subtree) -> Result<Hash, Infallible>) {
        let (mut heads, mut roots) = (vec![Head::START], BTreeMap::new());
        for index in 0..SIZE {
            let mut head = heads[index as usize].clone();
            roots.insert(Subtree { level: 0, index }, leaf(&event(index)));
            roots.extend(head.push(event(index)));
            heads.push(head);
        }
        (heads, move |subtree| Ok(roots[&subtree]))
    }

    /// Returns corrupted proofs: one hash changed, the last hash dropped, and an extra hash added.
    fn wrong_forms(proof: &[Hash]) -> Vec<Vec<Hash>> {
        let mut wrong = vec![[proof, &[empty_root()]].concat()];
        for place in 0..proof.len() {
            let mut changed = proof.to_vec();
            changed[place][place] ^= 1;
            wrong.extend([changed, proof[..place].to_vec()]);
        }
        wrong
    }

    #[test]
    fn the_edge_gives_the_root_that_the_rfc_defines() {
        let (heads, read) = grown();
        for head in heads {
            let defined = defined_root(&(0..head.seq).map(event).collect::<Vec<_>>());
            assert_eq!((head.root(), root(head.seq, &read)), (defined, Ok(defined)));
            assert!(head.is_well_formed());
        }
    }

    #[test]
    fn an_inclusion_proof_holds_only_for_its_leaf_and_gives_the_head_before_it() {
        let (heads, read) = grown();
        for (head, index) in heads.iter().flat_map(|it| (0..it.seq).map(move |index| (it, index))) {
            let (own, size, root) = (leaf(&event(index)), head.seq, head.root());
            let Ok(proof) = inclusion_proof(index, size, &read);
            assert!(proves_inclusion(own, index, size, &proof, &root));
            for other in [index + 1, index.wrapping_sub(1), size] {
                assert!(!proves_inclusion(own, other, size, &proof, &root));
            }
            let mut wrong = wrong_forms(&proof).into_iter();
            assert!(!wrong.any(|proof| proves_inclusion(own, index, size, &proof, &root)));
            let before = &heads[index as usize];
            assert_eq!(Head::before(index, before.hash, &proof, size).as_ref(), Some(before));
        }
    }

    #[test]
    fn a_consistency_proof_holds_only_for_a_prefix() {
        let (heads, read) = grown();
        for (old, new) in heads.iter().flat_map(|old| heads.iter().map(move |new| (old, new))) {
            let (older, newer) = ((old.seq, &old.root()), (new.seq, &new.root()));
            let Ok(proof) = consistency_proof(old.seq, new.seq, &read);
            assert_eq!(proves_consistency(older, newer, &proof), old.seq <= new.seq);
            assert!(!proves_consistency((old.seq, &event(0)), newer, &proof));
            let accepts_any_root = old.seq == 0 && new.seq > 0;
            assert_eq!(proves_consistency(older, (new.seq, &event(0)), &proof), accepts_any_root);
            assert!(!wrong_forms(&proof).iter().any(|it| proves_consistency(older, newer, it)));
        }
    }

    #[test]
    fn untrusted_sizes_do_not_panic() {
        let sizes = [0, 1, 2, 1 << 63, (1 << 63) + 1, u64::MAX - 1, u64::MAX];
        for (a, b) in sizes.into_iter().flat_map(|a| sizes.map(|b| (a, b))) {
            for proof in [vec![], vec![event(1); 64]] {
                assert!(!proves_inclusion(event(0), a, b, &proof, &event(2)));
                assert!(!proves_consistency((a, &event(0)), (b, &event(2)), &proof));
                Head::before(a, event(0), &proof, b).map(|mut head| head.push(event(0)));
            }
        }
    }
}
