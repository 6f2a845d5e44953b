//! Merges sorted lists without collecting them.

use std::collections::BinaryHeap;

/// Merges a small number of lists, each sorted by descending key, into one. Keys must be unique
/// across lists.
pub(crate) fn merge<K: Ord, L: Iterator<Item = K>>(
    lists: impl Iterator<Item = L>,
) -> impl Iterator<Item = K> {
    let mut lists: Vec<_> = lists.collect();

    // Each list's next key, paired with the list's index.
    let mut next: BinaryHeap<(K, usize)> = BinaryHeap::new();
    for (index, list) in lists.iter_mut().enumerate() {
        next.extend(list.next().map(|key| (key, index)));
    }

    std::iter::from_fn(move || {
        let (largest, index) = next.pop()?;
        next.extend(lists[index].next().map(|key| (key, index)));
        Some(largest)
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
            let lists: Vec<Vec<(u32, usize)>> = lists
                .map(|(list, keys)| keys.iter().rev().map(|key| (*key, list)).collect())
                .collect();
            let mut expected = lists.concat();
            expected.sort_unstable_by_key(|key| Reverse(*key));
            let merged: Vec<_> = merge(lists.iter().map(|list| list.iter().copied())).collect();
            prop_assert_eq!(merged, expected);
        }
    }
}
