//! Merges sorted lists without collecting them.

use std::{cmp::Reverse, collections::BinaryHeap, iter::Peekable};

/// Merges a few lists. Each list yields its items in falling order of their keys, which are all
/// different, and so does the result.
pub(crate) fn merge<K, V, L>(lists: impl Iterator<Item = L>) -> impl Iterator<Item = (K, V)>
where
    K: Ord + Copy,
    L: Iterator<Item = (K, V)>,
{
    let first_item = |list: L| {
        let mut list = list.peekable();
        Some((list.peek()?.0, list))
    };
    let mut lists: Vec<_> = lists.filter_map(first_item).collect();
    lists.sort_unstable_by_key(|(largest, _)| Reverse(*largest));
    merge_sorted(lists.into_iter())
}

/// Merges many lists as [`merge`] does. Each list comes with its largest key, the lists in falling
/// order of it. A list is opened only when the result reaches it, so an item costs O(log lists
/// opened).
pub(crate) fn merge_sorted<K, V, L>(
    lists: impl Iterator<Item = (K, L)>,
) -> impl Iterator<Item = (K, V)>
where
    K: Ord + Copy,
    L: Iterator<Item = (K, V)>,
{
    let mut closed = lists.peekable();
    let mut open: Vec<Peekable<L>> = Vec::new();
    let mut next: BinaryHeap<(K, usize)> = BinaryHeap::new();
    let items = std::iter::from_fn(move || {
        while let Some((largest, list)) =
            closed.next_if(|(largest, _)| next.peek().is_none_or(|(top, _)| largest > top))
        {
            next.push((largest, open.len()));
            open.push(list.peekable());
        }
        let (_, from) = next.pop()?;
        let item = open[from].next();
        next.extend(open[from].peek().map(|(key, _)| (*key, from)));
        Some(item)
    });
    items.flatten()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn merged_lists_are_the_sorted_union(
            lists in prop::collection::vec(prop::collection::btree_set(0u32..500, 0..20), 0..8),
        ) {
            // The index of its list makes each key unique, as ids are.
            let lists = lists.iter().enumerate();
            let lists: Vec<Vec<((u32, usize), ())>> = lists
                .map(|(list, keys)| keys.iter().rev().map(|key| ((*key, list), ())).collect())
                .collect();
            let mut expected = lists.concat();
            expected.sort_unstable_by_key(|key| Reverse(*key));
            let merged: Vec<_> = merge(lists.iter().map(|list| list.iter().copied())).collect();
            prop_assert_eq!(merged, expected);
        }
    }
}
