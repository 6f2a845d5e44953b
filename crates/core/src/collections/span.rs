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
    /// The number of items across all pages.
    pub total: u64,
    /// How many items were examined to compute `total`, if the search was cut short.
    pub searched: Option<u64>,
}

impl<Id: Clone> Span<Id> {
    /// Creates an offset-based request with no cursor.
    pub const fn new(offset: usize, limit: usize) -> Self {
        Self { after: None, offset, limit }
    }

    /// Takes a page from a list of `total` items. `rest` yields the items after [`Span::after`].
    pub fn cut<T>(&self, rest: impl Iterator<Item = (Id, T)>, total: u64) -> Found<Id, T> {
        let mut rest = rest.skip(self.offset);
        let page: Vec<_> = rest.by_ref().take(self.limit).collect();
        let has_more = rest.next().is_some();
        let next = if has_more { page.last().map(|(id, _)| id.clone()) } else { None };
        Found { page, next, total, searched: None }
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
        self.cut(rest, total)
    }

    /// Takes a page of the items for which `find` returns `Some`. `rest` yields the candidates
    /// after [`Span::after`], and `total` is the number of matches across all pages. To bound the
    /// cost, the page ends after `max` candidates and the next page resumes there.
    pub fn scan<T>(
        &self,
        mut rest: impl Iterator<Item = Id>,
        max: usize,
        find: impl Fn(&Id) -> Option<T>,
        total: u64,
    ) -> Found<Id, T> {
        let mut last_examined = None;
        let mut matches = 0;
        let items = rest.by_ref().take(max).filter_map(|id| {
            last_examined = Some(id.clone());
            let item = find(&id)?;
            matches += 1;
            Some((id, item))
        });
        let mut page = self.cut(items, total);

        if page.next.is_none() && rest.next().is_some() {
            // Return a cursor only if the offset has been fully skipped. Otherwise the next page
            // would include items that should be skipped.
            if matches >= self.offset {
                page.next = last_examined;
            } else {
                page.searched = Some(max as u64);
            }
        }
        page
    }

    /// Like [`Span::scan`], but also counts the matches among the first `max` candidates.
    /// `candidates` yields the ids after a given cursor, or all ids if the cursor is `None`.
    pub fn search<T, I: Iterator<Item = Id>>(
        &self,
        candidates: impl Fn(Option<Id>) -> I,
        max: usize,
        find: impl Fn(&Id) -> Option<T>,
    ) -> Found<Id, T> {
        let mut all = candidates(None);
        let total = all.by_ref().take(max).filter_map(|id| find(&id)).count() as u64;
        let searched = all.next().map(|_| max as u64);
        Found { searched, ..self.scan(candidates(self.after.clone()), max, find, total) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn paging_finds_every_match_however_small_the_scan_limit(
            wanted in prop::collection::btree_set(0u8..60, 0..20),
            max in 1usize..70,
            limit in 1usize..8,
        ) {
            let candidates = |after: Option<u8>| (0..after.unwrap_or(60)).rev();
            let (mut span, mut seen) = (Span::new(0, limit), Vec::new());
            loop {
                let found = span.search(candidates, max, |id| wanted.get(id));
                seen.extend(found.ids().0);
                prop_assert_eq!(found.searched.is_some(), max < 60);
                let Some(next) = found.next else { break };
                span.after = Some(next);
            }
            prop_assert!(seen.iter().eq(wanted.iter().rev()));
        }
    }

    #[test]
    fn offset_paging_ends_at_the_scan_limit() {
        let found = Span::new(5, 2).scan((0..60u8).rev(), 4, |_| Some(()), 60);
        assert_eq!((found.page.len(), found.next, found.searched), (0, None, Some(4)));
    }
}
