//! Merges sorted lists without collecting them.

use std::collections::BinaryHeap;

/// Merges a small number of lists, each sorted by descending key, into one. Keys must be unique
/// across lists.
pub(crate) fn merge<K, V, L>(lists: impl Iterator<Item = L>) -> impl Iterator<Item = (K, V)>
where
    K: Ord + Copy,
    L: Iterator<Item = (K, V)>,
{
    let mut lists: Vec<_> = lists.map(Iterator::peekable).collect();

    // Each list's next key, paired with the list's index.
    let mut next = BinaryHeap::new();
    for (index, list) in lists.iter_mut().enumerate() {
        if let Some((key, _)) = list.peek() {
            next.push((*key, index));
        }
    }

    std::iter::from_fn(move || {
        let (_, index) = next.pop()?;
        let item = lists[index].next();
        if let Some((key, _)) = lists[index].peek() {
            next.push((*key, index));
        }
        item
    })
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;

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
