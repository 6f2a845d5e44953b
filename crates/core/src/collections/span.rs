//! Cursor pagination.
//!
//! The cursor is an id rather than an item, so it stays valid when other items change or the item
//! itself is deleted. A client that pages by cursor sees each item exactly once, provided that the
//! item stays in the list.

/// A request for one page of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span<Id> {
    /// The cursor to start after, or `None` for the first page.
    pub after: Option<Id>,
    /// How many items to skip after the cursor.
    pub offset: usize,
    /// The maximum number of items.
    pub limit: usize,
}

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found<Id, T> {
    /// The items and their ids, in list order.
    pub page: Vec<(Id, T)>,
    /// The cursor for the next page, or `None` on the last page.
    pub next: Option<Id>,
    /// The number of items across all pages, or `None` if they were not counted.
    pub total: Option<u64>,
}

impl<Id: Clone> Span<Id> {
    /// Creates an offset-based request with no cursor.
    pub const fn new(offset: usize, limit: usize) -> Self {
        Self { after: None, offset, limit }
    }

    /// Takes a page from a list of `total` items. `rest` yields the items after [`Span::after`].
    pub fn cut<T>(&self, rest: impl Iterator<Item = (Id, T)>, total: Option<u64>) -> Found<Id, T> {
        let mut rest = rest.skip(self.offset);
        let page: Vec<_> = rest.by_ref().take(self.limit).collect();
        let has_more = rest.next().is_some();
        let next = if has_more { page.last().map(|(id, _)| id.clone()) } else { None };
        Found { page, next, total }
    }

    /// Takes a page from a short, unsorted list, largest id first.
    pub fn sort<T>(&self, items: impl Iterator<Item = (Id, T)>) -> Found<Id, T>
    where
        Id: Ord,
    {
        let mut items: Vec<_> = items.collect();
        items.sort_unstable_by(|(left, _), (right, _)| right.cmp(left));
        let total = items.len() as u64;

        let rest =
            items.into_iter().filter(|(id, _)| self.after.as_ref().is_none_or(|after| id < after));
        self.cut(rest, Some(total))
    }

    /// Takes a page of the items for which `find` returns `Some`. `candidates` yields the ids after
    /// a given cursor, or all ids if the cursor is `None`.
    ///
    /// Paging through a list examines each candidate about once, but counting examines all of
    /// them. So there is no total after a cursor, or for more than `counted_max` candidates.
    pub fn search<T, I: Iterator<Item = Id>>(
        &self,
        candidates: impl Fn(Option<Id>) -> I,
        counted_max: usize,
        find: impl Fn(&Id) -> Option<T>,
    ) -> Found<Id, T> {
        let is_countable = self.after.is_none() && candidates(None).nth(counted_max).is_none();
        let rest = candidates(self.after.clone()).fuse();
        let mut matches = rest.filter_map(|id| find(&id).map(|item| (id, item)));

        let mut taken = 0;
        let found = self.cut(matches.by_ref().inspect(|_| taken += 1), None);
        Found { total: is_countable.then(|| taken + matches.count() as u64), ..found }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_search_returns_the_right_page_and_an_exact_total_or_none(
            wanted in prop::collection::btree_set(0u8..60, 0..20),
            max in 1usize..70,
            after in prop::option::of(0u8..60),
            offset in 0usize..8,
            limit in 1usize..8,
        ) {
            let candidates = |after: Option<u8>| (0..after.unwrap_or(60)).rev();
            let found = Span { after, offset, limit }.search(candidates, max, |id| wanted.get(id));

            let rest = wanted.range(..after.unwrap_or(60)).rev().skip(offset);
            prop_assert!(found.page.iter().map(|(id, _)| id).eq(rest.clone().take(limit)));
            prop_assert_eq!(found.next.is_some(), rest.count() > limit);
            let is_counted = after.is_none() && max >= 60;
            prop_assert_eq!(found.total, is_counted.then_some(wanted.len() as u64));
        }

        #[test]
        fn a_counted_page_examines_each_candidate_once(every in 1u32..200, offset in 0usize..8) {
            let examined = std::cell::Cell::new(0);
            let found = Span::new(offset, 5).search(|_| 0..100u32, 100, |id| {
                examined.set(examined.get() + 1);
                id.is_multiple_of(every).then_some(())
            });
            prop_assert_eq!(found.total, Some(100u32.div_ceil(every).into()));
            prop_assert_eq!(examined.get(), 100);
        }

        #[test]
        fn a_page_after_a_cursor_examines_only_its_own_rows(after in 10u32..1_000) {
            let examined = std::cell::Cell::new(0);
            let candidates = |after: Option<u32>| {
                (0..after.unwrap_or(1_000)).rev().inspect(|_| examined.set(examined.get() + 1))
            };
            let span = Span { after: Some(after), offset: 0, limit: 5 };
            span.search(candidates, 10_000, |id| Some(*id));
            prop_assert_eq!(examined.get(), 6);
        }
    }
}
