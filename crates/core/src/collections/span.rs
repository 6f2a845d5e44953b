//! The part of a list that a reader wants, and the page that results.
//!
//! A span begins after an id, and not after an item. So its place in the list does not depend on
//! other items, nor on whether the item with this id is still there: a reader who walks a list from
//! id to id sees every item that stays in it exactly once. This module must not know the items of a
//! list.

/// The part of a list that a reader wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span<Id> {
    /// The span begins after the place of this id; `None` for the start of the list.
    pub after: Option<Id>,
    /// The number of items to skip from there.
    pub offset: usize,
    /// The maximum number of items.
    pub limit: usize,
}

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found<Id, T> {
    /// The items with their ids, in the order of the list.
    pub page: Vec<(Id, T)>,
    /// The id after which the next page begins; `None` on the last page.
    pub next: Option<Id>,
    /// The number of items on all pages.
    pub total: u64,
    /// The number of items that were examined for `total`, if there are more.
    pub searched: Option<u64>,
}

impl<Id: Clone> Span<Id> {
    /// Returns a span that is counted from the start of the list.
    pub const fn new(offset: usize, limit: usize) -> Self {
        Self { after: None, offset, limit }
    }

    /// Returns the page of a list of `total` items. `rest` has those that follow [`Span::after`].
    pub fn cut<T>(&self, rest: impl Iterator<Item = (Id, T)>, total: u64) -> Found<Id, T> {
        let mut rest = rest.skip(self.offset);
        let page: Vec<_> = rest.by_ref().take(self.limit).collect();
        let next = rest.next().and(page.last()).map(|(id, _)| id.clone());
        Found { page, next, total, searched: None }
    }

    /// Returns the page of a short list whose items are in any order, the largest id first.
    pub fn sort<T>(&self, items: impl Iterator<Item = (Id, T)>) -> Found<Id, T>
    where
        Id: Ord,
    {
        let mut items: Vec<_> = items.collect();
        items.sort_unstable_by(|(one, _), (other, _)| other.cmp(one));
        let total = items.len() as u64;
        let follows = |id: &Id| self.after.as_ref().is_none_or(|after| id < after);
        self.cut(items.into_iter().filter(|(id, _)| follows(id)), total)
    }

    /// Returns the page of a list that has the `total` items which `find` returns. `rest` has the
    /// candidates that follow [`Span::after`]. The page ends early after `most` of them, so that its
    /// cost is bounded, and the next one continues there.
    pub fn scan<T>(
        &self,
        mut rest: impl Iterator<Item = Id>,
        most: usize,
        find: impl Fn(&Id) -> Option<T>,
        total: u64,
    ) -> Found<Id, T> {
        let (mut last, mut matches) = (None, 0);
        let examined = rest.by_ref().take(most).inspect(|id| last = Some(id.clone()));
        let items = examined.filter_map(|id| find(&id).map(|item| (id, item)));
        let mut found = self.cut(items.inspect(|_| matches += 1), total);
        if found.next.is_none() && rest.next().is_some() {
            // A page after the last examined id would have items that the offset skips.
            match matches >= self.offset {
                true => found.next = last,
                false => found.searched = Some(most as u64),
            }
        }
        found
    }

    /// Does the same as [`Span::scan`], and counts the items among the first `most` candidates.
    /// `candidates` returns those that follow an id, or all.
    pub fn search<T, I: Iterator<Item = Id>>(
        &self,
        candidates: impl Fn(Option<Id>) -> I,
        most: usize,
        find: impl Fn(&Id) -> Option<T>,
    ) -> Found<Id, T> {
        let mut all = candidates(None);
        let total = all.by_ref().take(most).filter_map(|id| find(&id)).count() as u64;
        let searched = all.next().map(|_| most as u64);
        Found { searched, ..self.scan(candidates(self.after.clone()), most, find, total) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_walk_finds_every_match_however_few_candidates_a_page_examines(
            wanted in prop::collection::btree_set(0u8..60, 0..20),
            most in 1usize..70,
            limit in 1usize..8,
        ) {
            let candidates = |after: Option<u8>| (0..after.unwrap_or(60)).rev();
            let (mut span, mut seen) = (Span::new(0, limit), Vec::new());
            loop {
                let found = span.search(candidates, most, |id| wanted.get(id));
                seen.extend(found.ids().0);
                prop_assert_eq!(found.searched.is_some(), most < 60);
                let Some(next) = found.next else { break };
                span.after = Some(next);
            }
            prop_assert!(seen.iter().eq(wanted.iter().rev()));
        }
    }

    #[test]
    fn a_walk_by_offset_ends_where_the_search_does() {
        let found = Span::new(5, 2).scan((0..60u8).rev(), 4, |_| Some(()), 60);
        assert_eq!((found.page.len(), found.next, found.searched), (0, None, Some(4)));
    }
}
