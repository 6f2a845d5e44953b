//! A persistent B-tree map with lookup by position.
//!
//! The state is updated in one clone while readers and snapshots use others, so each write copies
//! the path from the root to a leaf. Nodes are small because copying an inner node also bumps every
//! child's reference count. Unlike [`imbl::OrdMap`], nodes have no spare capacity, and inner nodes
//! track their subtree sizes. The map therefore uses little more memory than its entries, even when
//! there are many small maps, and fetching a page costs the same at any offset.

use std::{fmt, iter, ops::RangeFrom, sync::Arc};

/// Maximum children per inner node.
const BRANCH_MAX: usize = 32;

/// An entry of a [`Tree`]: a bare key, a key and a value, or a record that contains its key.
pub trait Keyed<K>: Clone {
    fn key(&self) -> &K;
}

impl<K: Copy> Keyed<K> for K {
    fn key(&self) -> &K {
        self
    }
}

impl<K: Copy, V: Clone> Keyed<K> for (K, V) {
    fn key(&self) -> &K {
        &self.0
    }
}

/// An ordered map whose entries can also be addressed by zero-based position.
#[derive(Clone)]
pub struct Tree<K, E = K> {
    root: Arc<Node<K, E>>,
}

enum Node<K, E> {
    Leaf(Vec<E>),
    Branch(Vec<Child<K, E>>),
}

/// A child of an inner node. Never empty.
#[derive(Clone)]
struct Child<K, E> {
    /// A lower bound on this node's keys, greater than every key in the previous sibling.
    first: K,
    /// The number of entries in the node.
    len: usize,
    node: Arc<Node<K, E>>,
}

impl<K: Ord + Copy, E: Keyed<K>> Clone for Node<K, E> {
    /// Reserves room for one more entry, if it fits, since nodes are only cloned to be modified.
    fn clone(&self) -> Self {
        fn with_room<T: Clone>(items: &[T], max: usize) -> Vec<T> {
            let mut copy = Vec::with_capacity(max.min(items.len() + 1));
            copy.extend_from_slice(items);
            copy
        }

        match self {
            Self::Leaf(entries) => Self::Leaf(with_room(entries, Self::LEAF_MAX)),
            Self::Branch(children) => Self::Branch(with_room(children, BRANCH_MAX)),
        }
    }
}

impl<K, E> Default for Tree<K, E> {
    fn default() -> Self {
        Self { root: Arc::new(Node::Leaf(Vec::new())) }
    }
}

impl<K: Ord + Copy, E: Keyed<K>> Tree<K, E> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.root.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the entry with this key.
    pub fn get(&self, key: &K) -> Option<&E> {
        let mut node = &self.root;
        loop {
            match &**node {
                Node::Branch(children) => node = &children[child_with(children, key)].node,
                Node::Leaf(entries) => {
                    // Leaves are rarely in the CPU cache. A linear scan beats a binary search here,
                    // because it lets the CPU load all the keys in parallel.
                    let index = entries.iter().filter(|&stored| stored.key() < key).count();
                    return entries.get(index).filter(|&stored| stored.key() == key);
                }
            }
        }
    }

    /// Returns whether there is an entry with this key.
    pub fn contains(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Returns a mutable reference to an entry. Its key must not be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut E> {
        // Check that the key exists first, because the mutable lookup below copies every shared
        // node on its path.
        self.get(key)?;

        let mut node = &mut self.root;
        loop {
            match Arc::make_mut(node) {
                Node::Branch(children) => {
                    let index = child_with(children, key);
                    node = &mut children[index].node;
                }
                Node::Leaf(entries) => {
                    let index = entries.binary_search_by_key(&key, E::key).ok()?;
                    return entries.get_mut(index);
                }
            }
        }
    }

    /// Returns the entry at `position`.
    pub fn nth(&self, position: usize) -> Option<&E> {
        self.leaf_from(position).first()
    }

    /// Returns the entry at `position` and the rest of its leaf.
    fn leaf_from(&self, mut position: usize) -> &[E] {
        let mut node = &self.root;
        loop {
            match &**node {
                Node::Leaf(entries) => return entries.get(position..).unwrap_or_default(),
                Node::Branch(children) => {
                    let Some((child, offset)) = child_at(children, position) else { return &[] };
                    node = &child.node;
                    position = offset;
                }
            }
        }
    }

    /// Returns the number of entries whose keys are less than `key`.
    pub fn rank(&self, key: &K) -> usize {
        let mut node = &self.root;
        let mut before = 0;
        loop {
            match &**node {
                Node::Leaf(entries) => {
                    return before + entries.partition_point(|stored| stored.key() < key);
                }
                Node::Branch(children) => {
                    let index = child_with(children, key);
                    before += children[..index].iter().map(|child| child.len).sum::<usize>();
                    node = &children[index].node;
                }
            }
        }
    }

    /// Iterates in key order, starting at the given position.
    pub fn range(&self, positions: RangeFrom<usize>) -> impl Iterator<Item = &E> {
        let mut next = positions.start;
        let leaves = iter::from_fn(move || {
            let leaf = self.leaf_from(next);
            next += leaf.len();
            (!leaf.is_empty()).then_some(leaf)
        });
        leaves.flatten()
    }

    /// Iterates in key order.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.range(0..)
    }

    /// Inserts an entry, returning the previous one.
    pub fn insert(&mut self, entry: E) -> Option<E> {
        let (old, split) = Node::insert(&mut self.root, entry);
        if let Some(right) = split {
            let left = std::mem::replace(&mut self.root, Arc::new(Node::Leaf(Vec::new())));
            let children = [left, right].into_iter().filter_map(Child::of).collect();
            self.root = Arc::new(Node::Branch(children));
        }
        old
    }

    /// Removes and returns the entry with this key.
    pub fn remove(&mut self, key: &K) -> Option<E> {
        // Avoid copying shared nodes if there is nothing to remove.
        self.get(key)?;
        let old = Node::remove(&mut self.root, key);

        // Drop root nodes that are left with a single child.
        while let Node::Branch(children) = &*self.root {
            let [only] = children.as_slice() else { break };
            self.root = Arc::clone(&only.node);
        }
        old
    }
}

/// Returns the index of the child that would contain `key`.
fn child_with<K: Ord, E>(children: &[Child<K, E>], key: &K) -> usize {
    children.partition_point(|child| child.first <= *key).saturating_sub(1)
}

/// Returns the child that holds the entry at `position`, and the entry's position within it.
fn child_at<K, E>(children: &[Child<K, E>], mut position: usize) -> Option<(&Child<K, E>, usize)> {
    for child in children {
        if position < child.len {
            return Some((child, position));
        }
        position -= child.len;
    }
    None
}

impl<K: Copy, E: Keyed<K>> Child<K, E> {
    fn of(node: Arc<Node<K, E>>) -> Option<Self> {
        let first = match &*node {
            Node::Leaf(entries) => *entries.first()?.key(),
            Node::Branch(children) => children.first()?.first,
        };
        Some(Self { first, len: node.len(), node })
    }
}

impl<K, E> Node<K, E> {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(children) => children.iter().map(|child| child.len).sum(),
        }
    }
}

impl<K: Ord + Copy, E: Keyed<K>> Node<K, E> {
    /// Maximum entries per leaf. The limit is lower for large entries, because each write copies
    /// the leaf. Leaves of large entries are capped at 2 KiB, since the allocator rounds bigger
    /// allocations up by as much as a quarter.
    const LEAF_MAX: usize = if size_of::<E>() > 64 { 2_048 / size_of::<E>() } else { 32 };

    /// Inserts an entry under `node`. Returns the previous one, and the new right sibling if the
    /// node split.
    fn insert(node: &mut Arc<Self>, entry: E) -> (Option<E>, Option<Arc<Self>>) {
        let key = *entry.key();
        match Arc::make_mut(node) {
            Self::Leaf(entries) => match entries.binary_search_by_key(&&key, E::key) {
                Ok(index) => (Some(std::mem::replace(&mut entries[index], entry)), None),
                Err(index) => {
                    let right = insert_at(entries, index, entry, Self::LEAF_MAX);
                    (None, right.map(|right| Arc::new(Self::Leaf(right))))
                }
            },
            Self::Branch(children) => {
                let index = child_with(children, &key);
                let child = &mut children[index];
                let (old, split) = Self::insert(&mut child.node, entry);
                child.first = child.first.min(key);
                let Some(right) = split.and_then(Child::of) else {
                    child.len += usize::from(old.is_none());
                    return (old, None);
                };

                child.len = child.node.len();
                let right = insert_at(children, index + 1, right, BRANCH_MAX);
                (old, right.map(|right| Arc::new(Self::Branch(right))))
            }
        }
    }

    /// Removes the entry for `key`, which must be under `node`.
    fn remove(node: &mut Arc<Self>, key: &K) -> Option<E> {
        match Arc::make_mut(node) {
            Self::Leaf(entries) => {
                let index = entries.binary_search_by_key(&key, E::key).ok()?;
                let old = entries.remove(index);
                if entries.len() < entries.capacity() / 2 {
                    entries.shrink_to_fit();
                }
                Some(old)
            }
            Self::Branch(children) => {
                let index = child_with(children, key);
                let child = &mut children[index];
                let old = Self::remove(&mut child.node, key)?;
                child.len -= 1;
                if child.len == 0 {
                    children.remove(index);
                }
                Some(old)
            }
        }
    }
}

/// Inserts `item` at `index`. If `items` is full, splits it and returns the right half.
///
/// An item that is appended to a full node goes into a new node by itself. Inserting keys in
/// ascending order therefore produces full nodes rather than half-empty ones.
fn insert_at<T>(items: &mut Vec<T>, index: usize, item: T, max: usize) -> Option<Vec<T>> {
    if index == max {
        return Some(vec![item]);
    }

    items.reserve_exact(1);
    items.insert(index, item);
    if items.len() <= max {
        return None;
    }

    // The allocator frees the spare room only because less than half of the items remain.
    let right = items.split_off(max / 2);
    items.shrink_to_fit();
    Some(right)
}

/// Bulk-loads a tree from entries in ascending key order, filling one leaf at a time.
pub(crate) struct TreeBuilder<K, E = K> {
    full: Vec<Child<K, E>>,
    /// The last leaf, which is empty only before the first entry.
    open: Vec<E>,
}

impl<K, E> Default for TreeBuilder<K, E> {
    fn default() -> Self {
        Self { full: Vec::new(), open: Vec::new() }
    }
}

impl<K: Ord + Copy, E: Keyed<K>> TreeBuilder<K, E> {
    /// Adds an entry.
    ///
    /// # Errors
    ///
    /// Returns the entry if its key is not greater than all previous keys.
    #[inline]
    pub(crate) fn push(&mut self, entry: E) -> Result<(), E> {
        if self.open.last().is_some_and(|last| last.key() >= entry.key()) {
            return Err(entry);
        }

        if self.open.len() == Node::<K, E>::LEAF_MAX {
            let leaf =
                std::mem::replace(&mut self.open, Vec::with_capacity(Node::<K, E>::LEAF_MAX));
            self.full.extend(Child::of(Arc::new(Node::Leaf(leaf))));
        }
        self.open.push(entry);
        Ok(())
    }

    /// Returns the tree with all entries.
    pub(crate) fn finish(self) -> Tree<K, E> {
        let Self { full: mut nodes, mut open } = self;
        open.shrink_to_fit();
        nodes.extend(Child::of(Arc::new(Node::Leaf(open))));

        while nodes.len() > 1 {
            nodes = nodes
                .chunks(BRANCH_MAX)
                .filter_map(|children| Child::of(Arc::new(Node::Branch(children.to_vec()))))
                .collect();
        }
        nodes.pop().map_or_else(Tree::default, |root| Tree { root: root.node })
    }
}

impl<K: Ord + Copy, E: Keyed<K>> FromIterator<E> for Tree<K, E> {
    /// Fast if the keys are ascending.
    fn from_iter<I: IntoIterator<Item = E>>(entries: I) -> Self {
        let mut entries = entries.into_iter();
        let mut builder = TreeBuilder::<K, E>::default();
        let unordered = entries.find_map(|entry| builder.push(entry).err());

        let mut tree = builder.finish();
        for entry in unordered.into_iter().chain(entries) {
            tree.insert(entry);
        }
        tree
    }
}

impl<K: Ord + Copy, E: Keyed<K> + PartialEq> PartialEq for Tree<K, E> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<K: Ord + Copy, E: Keyed<K> + Eq> Eq for Tree<K, E> {}

impl<K: Ord + Copy, E: Keyed<K> + fmt::Debug> fmt::Debug for Tree<K, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Compares the tree with a standard library map after every change.
        #[tier::randomized]
        #[test]
        fn a_tree_is_a_sorted_map_with_positions(
            changes in prop::collection::vec((0u16..2_000, 0u8..4), 1..3_000),
        ) {
            let mut tree = Tree::<u16, (u16, u32)>::default();
            let mut map = BTreeMap::<u16, (u16, u32)>::new();
            for (key, kind) in changes {
                match kind {
                    0 => prop_assert_eq!(tree.remove(&key), map.remove(&key)),
                    1 if map.contains_key(&key) => {
                        tree.get_mut(&key).expect("a value").1 += 1;
                        map.get_mut(&key).expect("a value").1 += 1;
                    }
                    _ => prop_assert_eq!(tree.insert((key, 0)), map.insert(key, (key, 0))),
                }
                prop_assert_eq!(tree.len(), map.len());
                prop_assert_eq!(tree.get(&key), map.get(&key));
                prop_assert_eq!(tree.rank(&key), map.range(..key).count());
            }
            prop_assert!(tree.iter().eq(map.values()));
            prop_assert!(tree.range(7..).eq(map.values().skip(7)));
            prop_assert_eq!(tree, map.into_values().collect::<Tree<u16, _>>());
        }
    }

    #[test]
    fn changes_do_not_affect_clones() {
        let first: Tree<u32> = (0..1_000).collect();
        let mut second = first.clone();
        (0..1_000).step_by(2).for_each(|key| assert!(second.remove(&key).is_some()));
        (1_000..2_000).for_each(|key| assert!(second.insert(key).is_none()));
        assert!(first.iter().copied().eq(0..1_000));
        assert_eq!(second.len(), 1_500);
    }

    #[test]
    fn leaves_that_were_copied_or_split_have_no_spare_room() {
        let mut tree = Tree::<u32>::default();
        for key in (0..100).chain(200..300).chain(100..200) {
            let _published = tree.clone();
            tree.insert(key);
        }
        let Node::Branch(children) = &*tree.root else { panic!("one leaf") };
        for child in children {
            let Node::Leaf(entries) = &*child.node else { panic!("three levels") };
            assert_eq!(entries.capacity(), entries.len());
        }
    }

    #[test]
    fn ascending_keys_leave_full_leaves() {
        const LEAF_MAX: usize = Node::<usize, usize>::LEAF_MAX;
        let entries = 0..LEAF_MAX * BRANCH_MAX;
        let mut grown = Tree::<usize>::default();
        entries.clone().for_each(|key| assert!(grown.insert(key).is_none()));
        for tree in [grown, entries.collect()] {
            let Node::Branch(children) = &*tree.root else { panic!("one leaf") };
            assert!(children.iter().all(|child| child.len == LEAF_MAX));
        }
    }
}
