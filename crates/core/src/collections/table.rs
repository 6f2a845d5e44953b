//! A table of records keyed by id, with common indexes: pagination lists, due times, secret hashes
//! and per-organization byte counts.

use std::{cmp::Reverse, fmt::Debug, ops::Bound, sync::Arc};

use imbl::{OrdMap, OrdSet};

use super::{Counts, Found, Span, merge};
use crate::{
    Hash, Millis,
    id::{OrgId, RawId, Tenant},
    limits,
};

/// A record in a [`Table`].
pub trait Record {
    /// The id type. Ids sort by creation time.
    type Id: Ord + Copy + Debug + From<RawId> + Into<RawId>;
    /// Identifies a paginated list, such as one tenant's agents with a given status.
    type List: Ord + Copy + Debug;

    /// Returns the record's list and id.
    fn place(&self) -> (Self::List, Self::Id);

    /// Returns when the record is next due for a tick or lookup, if ever.
    fn due_at(&self) -> Option<Millis> {
        None
    }

    /// Returns the hashes of the record's secrets.
    fn secrets(&self) -> [Option<Hash>; 2] {
        [None; 2]
    }

    /// Returns the organization charged for the record, and the bytes charged.
    fn quota(&self) -> (OrgId, u64) {
        (OrgId::SYSTEM, 0)
    }
}

/// Records by id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table<R: Record> {
    records: OrdMap<R::Id, Arc<R>>,
    lists: OrdMap<R::List, OrdSet<RawId>>,
    due: OrdSet<(Millis, RawId)>,
    by_secret: OrdMap<Hash, RawId>,
    bytes: Counts<OrgId>,
}

/// Gives read-only access to a wrapper's `table` field. Writes must go through the wrapper, which
/// maintains additional indexes.
macro_rules! deref_to_table {
    ($part:ty, $record:ty) => {
        impl std::ops::Deref for $part {
            type Target = Table<$record>;

            fn deref(&self) -> &Table<$record> {
                &self.table
            }
        }
    };
}

pub(crate) use deref_to_table;

impl<R: Record> Default for Table<R> {
    fn default() -> Self {
        Self {
            records: OrdMap::new(),
            lists: OrdMap::new(),
            due: OrdSet::new(),
            by_secret: OrdMap::new(),
            bytes: Counts::default(),
        }
    }
}

impl<R: Record> Table<R> {
    /// Returns the record with this id.
    pub fn get(&self, id: &R::Id) -> Option<&Arc<R>> {
        self.records.get(id)
    }

    fn get_raw(&self, id: RawId) -> Option<&Arc<R>> {
        self.get(&id.into())
    }

    /// Looks up a record by id within `list`.
    pub fn find(&self, list: R::List, id: R::Id) -> Option<&Arc<R>> {
        let record = self.get(&id)?;
        let (record_list, _) = record.place();
        (record_list == list).then_some(record)
    }

    /// Looks up a record by secret hash.
    pub fn by_secret(&self, hash: &Hash) -> Option<&Arc<R>> {
        self.get_raw(*self.by_secret.get(hash)?)
    }

    /// Returns whether there is a record with this id.
    pub fn contains(&self, id: &R::Id) -> bool {
        self.records.contains_key(id)
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Iterates over all records, oldest first.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &Arc<R>> {
        self.records.values()
    }

    /// Returns the bytes charged to `org`'s quota.
    pub fn bytes_of(&self, org: OrgId) -> u64 {
        self.bytes.get(&org)
    }

    /// Returns the bytes charged to each organization's quota.
    pub(crate) fn bytes_per_org(&self) -> &Counts<OrgId> {
        &self.bytes
    }

    /// Returns the number of records in `list`.
    pub fn count(&self, list: &R::List) -> usize {
        self.lists.get(list).map_or(0, OrdSet::len)
    }

    /// Iterates over the records in `list`, oldest first.
    pub fn list<'a>(
        &'a self,
        list: &R::List,
    ) -> impl DoubleEndedIterator<Item = &'a Arc<R>> + use<'a, R> {
        let ids = self.lists.get(list).into_iter().flat_map(OrdSet::iter);
        ids.filter_map(|id| self.get_raw(*id))
    }

    /// Returns a page from the union of `lists`, newest first.
    pub fn page(&self, lists: &[R::List], span: Span<R::Id>) -> Found<R::Id, Arc<R>> {
        let ids = self.ids_newest_first(lists, span.after);
        let total = lists.iter().map(|list| self.count(list) as u64).sum();
        let records = ids.skip(span.offset).filter_map(|id| Some((id, Arc::clone(self.get(&id)?))));
        Span { offset: 0, ..span }.cut(records, Some(total))
    }

    /// Returns a page of matching records from the union of `lists`, newest first.
    pub fn search(
        &self,
        lists: &[R::List],
        span: Span<R::Id>,
        is_match: impl Fn(&R) -> bool,
    ) -> Found<R::Id, Arc<R>> {
        span.search(
            |after| self.ids_newest_first(lists, after),
            limits::SEARCHED_MAX_ITEMS,
            |id| self.get(id).filter(|record| is_match(record)).cloned(),
        )
    }

    /// Like [`Table::search`], but oldest first.
    pub fn search_from_oldest(
        &self,
        lists: &[R::List],
        span: Span<R::Id>,
        is_match: impl Fn(&R) -> bool,
    ) -> Found<R::Id, Arc<R>> {
        span.search(
            |after| self.ids_oldest_first(lists, after),
            limits::SEARCHED_MAX_ITEMS,
            |id| self.get(id).filter(|record| is_match(record)).cloned(),
        )
    }

    /// Returns the ids in the union of `lists` that are newer than `after`, oldest first.
    fn ids_oldest_first(
        &self,
        lists: &[R::List],
        after: Option<R::Id>,
    ) -> impl Iterator<Item = R::Id> {
        let after = after.map(R::Id::into);
        let newer = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let lists = lists
            .iter()
            .filter_map(|list| self.lists.get(list))
            .map(move |ids| ids.range::<_, RawId>(newer).copied().map(Reverse));
        merge(lists).map(|Reverse(id)| id.into())
    }

    /// Returns the ids in the union of `lists` that are older than `after`, newest first.
    fn ids_newest_first(
        &self,
        lists: &[R::List],
        after: Option<R::Id>,
    ) -> impl Iterator<Item = R::Id> {
        let after = after.map(R::Id::into);
        let older = (Bound::Unbounded, after.map_or(Bound::Unbounded, Bound::Excluded));
        let lists = lists
            .iter()
            .filter_map(|list| self.lists.get(list))
            .map(move |ids| ids.range::<_, RawId>(older).rev().copied());
        merge(lists).map(R::Id::from)
    }

    /// Returns the due times and ids that follow `start`, earliest first.
    pub(crate) fn schedule(
        &self,
        start: Bound<(Millis, R::Id)>,
    ) -> impl Iterator<Item = (Millis, R::Id)> {
        let start = start.map(|(due_at, id)| (due_at, id.into()));
        let entries = self.due.range::<_, (Millis, RawId)>((start, Bound::Unbounded));
        entries.map(|&(due_at, id)| (due_at, id.into()))
    }

    /// Returns the records due at `at`, earliest first.
    pub(crate) fn due(&self, at: Millis) -> impl Iterator<Item = &Arc<R>> {
        let due = self.due.iter().take_while(move |(due_at, _)| *due_at <= at);
        due.filter_map(|(_, id)| self.get_raw(*id))
    }

    /// Inserts a record, returning the previous one.
    pub(crate) fn insert(&mut self, record: Arc<R>) -> Option<Arc<R>> {
        let (list, id) = record.place();
        let old = self.remove(&id);

        self.lists.entry(list).or_default().insert(id.into());
        if let Some(due_at) = record.due_at() {
            self.due.insert((due_at, id.into()));
        }
        for secret in record.secrets().into_iter().flatten() {
            self.by_secret.insert(secret, id.into());
        }

        let (org, bytes) = record.quota();
        self.bytes.add(org, bytes);
        self.records.insert(id, record);
        old
    }

    /// Changes a record in place. The change must not affect the indexes.
    pub(crate) fn amend(&mut self, id: &R::Id, change: impl FnOnce(&mut R))
    where
        R: Clone,
    {
        if let Some(record) = self.records.get_mut(id) {
            change(Arc::make_mut(record));
        }
    }

    /// Removes and returns the record with this id.
    pub(crate) fn remove(&mut self, id: &R::Id) -> Option<Arc<R>> {
        let old = self.records.remove(id)?;
        let id: RawId = (*id).into();

        let (list, _) = old.place();
        if let Some(ids) = self.lists.get_mut(&list) {
            ids.remove(&id);
            if ids.is_empty() {
                self.lists.remove(&list);
            }
        }
        if let Some(due_at) = old.due_at() {
            self.due.remove(&(due_at, id));
        }
        for secret in old.secrets().iter().flatten() {
            self.by_secret.remove(secret);
        }

        let (org, bytes) = old.quota();
        self.bytes.subtract(&org, bytes);
        Some(old)
    }
}

impl<R: Record<List = Tenant>> Table<R> {
    /// Counts `org`'s records across both environments.
    pub(crate) fn count_of(&self, org: OrgId) -> usize {
        org.tenants().iter().map(|tenant| self.count(tenant)).sum()
    }
}

#[cfg(test)]
impl<R: Record> Table<R> {
    /// Lists many ids that have no record.
    pub(crate) fn fill_list(&mut self, list: R::List, ids: impl Iterator<Item = R::Id>) {
        self.lists.entry(list).or_default().extend(ids.map(Into::<RawId>::into));
    }
}
