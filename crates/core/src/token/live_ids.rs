//! A set of live token ids with lookup by position.
//!
//! Revoking an agent invalidates all its tokens at once, and must be cheap no matter how many there
//! are. The agent's token ids therefore stay in the tenant's set as tombstones, and lookups by
//! position skip them. Each later change to the set removes a few tombstones.

use crate::{
    collections::{Tree, merge},
    id::TokenId,
};

/// How many tombstoned ids each change removes.
const REMOVED_PER_CHANGE: usize = 64;

/// A set of ids.
#[derive(Debug, Clone, Default)]
pub struct LiveIds {
    ids: Tree<TokenId>,
    /// Tombstoned subsets of `ids`.
    ended: Vec<Tree<TokenId>>,
}

impl LiveIds {
    /// Returns the number of live ids.
    pub fn len(&self) -> usize {
        self.ids.len() - self.ended.iter().map(Tree::len).sum::<usize>()
    }

    pub(super) fn contains(&self, id: &TokenId) -> bool {
        self.ids.contains(id) && !self.ended.iter().any(|ended| ended.contains(id))
    }

    /// Iterates over live ids, oldest first.
    pub(super) fn iter(&self) -> impl Iterator<Item = TokenId> {
        let ids = self.ids.iter().copied();
        ids.filter(|id| !self.ended.iter().any(|ended| ended.contains(id)))
    }

    pub(super) fn insert(&mut self, id: TokenId) {
        self.ids.insert(id);
        self.remove_ended();
    }

    pub(super) fn remove(&mut self, id: &TokenId) {
        self.ids.remove(id);
        self.remove_ended();
    }

    /// Removes `ended`, which must be a subset of the live ids.
    pub(super) fn remove_all(&mut self, ended: Self) {
        self.ended.push(ended.ids);
        self.remove_ended();
    }

    fn remove_ended(&mut self) {
        for _ in 0..REMOVED_PER_CHANGE {
            let Some(ended) = self.ended.last_mut() else { return };
            if let Some(id) = ended.nth(0).copied() {
                ended.remove(&id);
                self.ids.remove(&id);
            }
            if ended.is_empty() {
                self.ended.pop();
            }
        }
    }

    /// Returns the number of live ids below `id`.
    fn rank(&self, id: &TokenId) -> usize {
        self.ids.rank(id) - self.ended.iter().map(|ended| ended.rank(id)).sum::<usize>()
    }

    /// Returns the id at `index`, whether it is live or tombstoned.
    fn id_at(&self, index: usize) -> Option<TokenId> {
        self.ids.nth(index).copied()
    }

    /// Returns the live id at `position`, counted from the oldest.
    fn nth(&self, position: usize) -> Option<TokenId> {
        if self.ended.is_empty() {
            return self.id_at(position);
        }
        if position >= self.len() {
            return None;
        }

        // Find the last index with exactly `position` live ids below it.
        let mut low = position;
        let mut high = self.ids.len() - 1;
        while low < high {
            let middle = low + (high - low).div_ceil(2);
            if self.rank(&self.id_at(middle)?) <= position {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        self.id_at(low)
    }
}

impl From<Tree<TokenId>> for LiveIds {
    fn from(ids: Tree<TokenId>) -> Self {
        Self { ids, ended: Vec::new() }
    }
}

impl PartialEq for LiveIds {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for LiveIds {}

/// Returns the ids from several sets that are older than `after`, newest first, skipping `offset`.
/// The cost does not grow with `offset`.
pub(super) fn newest(
    sets: Vec<&LiveIds>,
    after: Option<TokenId>,
    offset: usize,
) -> impl Iterator<Item = TokenId> {
    let candidates: usize = match after {
        Some(after) => sets.iter().map(|set| set.rank(&after)).sum(),
        None => sets.iter().map(|set| set.len()).sum(),
    };
    let older = candidates.saturating_sub(offset);

    // How many ids in each set remain to be skipped or returned.
    let remaining: Vec<usize> = match sets[..] {
        [_] => vec![older],
        _ => {
            let end = bound_for_rank(&sets, older);
            sets.iter().map(|set| set.rank(&end)).collect()
        }
    };

    let lists = sets.into_iter().zip(remaining);
    merge(lists.map(|(set, count)| (0..count).rev().map_while(move |position| set.nth(position))))
}

/// Returns the largest id such that all the sets together contain at most `number` smaller ids.
fn bound_for_rank(sets: &[&LiveIds], number: usize) -> TokenId {
    let mut bound = 0_u128;
    for bit in (0..u128::BITS).rev() {
        let higher = TokenId((bound | 1 << bit).to_be_bytes());
        if sets.iter().map(|set| set.rank(&higher)).sum::<usize>() <= number {
            bound |= 1 << bit;
        }
    }
    TokenId(bound.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn a_page_has_the_newest_live_ids_after_the_offset(
            ids in vec((0u8..3, 0u8..4, any::<u128>()), 0..400),
            ended in 0u8..4,
            changes in 0usize..4,
            offset in 0usize..420,
            after in prop::option::of(any::<u128>().prop_map(TokenId::from_ulid)),
        ) {
            let mut sets = [LiveIds::default(), LiveIds::default(), LiveIds::default()];
            let mut live = BTreeSet::new();
            for (set, part, id) in &ids {
                sets[usize::from(*set)].insert(TokenId::from_ulid(*id));
                if *part != ended {
                    live.insert(TokenId::from_ulid(*id));
                }
            }
            for (number, set) in (0u8..).zip(&mut sets) {
                let mut part = LiveIds::default();
                let of_part = ids.iter().filter(|(of, part, _)| (*of, *part) == (number, ended));
                of_part.for_each(|(_, _, id)| part.insert(TokenId::from_ulid(*id)));
                set.ended.push(part.ids);
                (0..changes).for_each(|_| set.remove_ended());
            }
            let older = live.iter().rev().filter(|id| after.is_none_or(|after| **id < after));
            let expected: Vec<_> = older.skip(offset).take(20).copied().collect();
            let page: Vec<_> = newest(sets.iter().collect(), after, offset).take(20).collect();
            prop_assert_eq!(page, expected);
            prop_assert_eq!(sets.iter().map(LiveIds::len).sum::<usize>(), live.len());
        }
    }
}
