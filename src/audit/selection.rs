//! Selects the events of a chain that can match a filter, from the posting lists alone.
//!
//! Without a condition, the selection is a plain range. A condition is met by any of its keys. The lists of the
//! rarest condition are read, and the others are only searched near those positions, so none is read in full
//! because of another. This module does not know the content of events.

use std::{collections::VecDeque, sync::Arc};

use super::source::{AuditError, Chain};

/// Number of positions that are read from a posting list at a time.
const FETCH: usize = 4_096;

/// The order of events, or of approvals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The oldest comes first.
    Ascending,
    /// The newest comes first.
    Descending,
}

impl Order {
    /// Both orders.
    pub const ALL: [Self; 2] = [Self::Ascending, Self::Descending];

    /// Returns the word for the order in a query.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ascending => "asc",
            Self::Descending => "desc",
        }
    }
}

/// A set of positions in a chain.
#[derive(Debug, Clone)]
pub enum Key {
    /// Those of the records with this tag.
    Tag(Vec<u8>),
    At(u64),
}

impl Key {
    /// Returns the number of its positions after `after`.
    fn count(&self, chain: &Chain, after: u64) -> Result<u64, AuditError> {
        match self {
            Self::Tag(tag) => chain.count(tag, after),
            Self::At(seq) => Ok(u64::from(*seq > after)),
        }
    }

    /// Returns its next [`FETCH`] positions after `after`, without the first `skip`.
    fn seqs(&self, chain: &Chain, after: u64, skip: u64) -> Result<Vec<u64>, AuditError> {
        match self {
            Self::Tag(tag) => chain.seqs(tag, after, skip, FETCH),
            Self::At(seq) => Ok(Vec::from_iter((*seq > after && skip == 0).then_some(*seq))),
        }
    }
}

/// An iterator over positions in one chain.
#[derive(Clone)]
pub struct Selection {
    chain: Chain,
    /// The rarest comes first.
    conditions: Arc<[Vec<Key>]>,
    order: Order,
    /// The positions in `after + 1..=last` were not returned yet, and are not in `buffer`.
    after: u64,
    last: u64,
    buffer: VecDeque<u64>,
}

impl Selection {
    /// Selects the positions in `after + 1..=last` that are in a key of each condition, in ascending order. The keys
    /// of one condition must have no position in common.
    pub fn new(
        chain: Chain,
        mut conditions: Vec<Vec<Key>>,
        after: u64,
        last: u64,
    ) -> Result<Self, AuditError> {
        if conditions.len() > 1 {
            let count = |keys: &Vec<Key>| keys.iter().map(|key| key.count(&chain, after)).sum();
            let counts: Vec<u64> = conditions.iter().map(count).collect::<Result<_, _>>()?;
            let rarest = (0..counts.len()).min_by_key(|nth| counts[*nth]);
            conditions.swap(0, rarest.unwrap_or(0));
        }
        let (conditions, order) = (conditions.into(), Order::Ascending);
        Ok(Self { chain, conditions, order, after, last, buffer: VecDeque::new() })
    }

    /// Sets the order, and leaves out `after` and the positions that precede it in this order. Call
    /// it before the first call of `next`.
    pub fn start(&mut self, order: Order, after: Option<u64>) {
        self.order = order;
        match (order, after) {
            (_, None) => {}
            (Order::Ascending, Some(seq)) => self.after = self.after.max(seq.min(self.last)),
            (Order::Descending, Some(seq)) => self.last = self.last.min(seq.saturating_sub(1)),
        }
    }

    /// Number of selected positions, before the first call of `next`. With several conditions, it is `None`
    /// unless the selection spans the `whole` chain.
    pub fn total(&self, whole: bool) -> Result<Option<u64>, AuditError> {
        match &*self.conditions {
            [] => Ok(Some(self.last.saturating_sub(self.after))),
            [keys] => keys.iter().map(|key| self.within(key)).sum::<Result<_, _>>().map(Some),
            _ if whole => self.clone().count().map(Some),
            _ => Ok(None),
        }
    }

    /// Number of the key's positions in the range.
    fn within(&self, key: &Key) -> Result<u64, AuditError> {
        let (chain, after, last) = (&self.chain, self.after, self.last);
        // This is too little by the records that the journal gets between the two counts.
        let mut total = key.count(chain, after)?.saturating_sub(key.count(chain, last.max(after))?);
        loop {
            let more = key.seqs(chain, after, total)?.partition_point(|seq| *seq <= last);
            total += more as u64;
            if more < FETCH {
                return Ok(total);
            }
        }
    }

    fn count(mut self) -> Result<u64, AuditError> {
        let mut total = 0;
        while self.fetch(0)? {
            total += self.buffer.len() as u64;
            self.buffer.clear();
        }
        Ok(total)
    }

    /// Skips `positions` positions, without reading each where the index allows it.
    pub fn skip(&mut self, positions: u64) -> Result<(), AuditError> {
        match &*self.conditions {
            [] => match self.order {
                Order::Ascending => self.after = self.after.saturating_add(positions),
                Order::Descending => self.last = self.last.saturating_sub(positions),
            },
            [keys] if keys.len() == 1 => {
                let fetched = self.buffer.len() as u64;
                self.buffer.drain(..fetched.min(positions) as usize);
                if positions > fetched {
                    self.fetch(positions - fetched)?;
                }
            }
            _ => {
                let mut left = positions;
                while left > 0 && self.next()?.is_some() {
                    left -= 1;
                }
            }
        }
        Ok(())
    }

    /// Returns the next position.
    pub fn next(&mut self) -> Result<Option<u64>, AuditError> {
        if self.conditions.is_empty() {
            let next = (self.after < self.last).then(|| match self.order {
                Order::Ascending => self.after + 1,
                Order::Descending => self.last,
            });
            self.skip(1)?;
            return Ok(next);
        }
        if self.buffer.is_empty() {
            self.fetch(0)?;
        }
        Ok(self.buffer.pop_front())
    }

    /// Fills the empty buffer. Only a single key can `skip` positions first. Returns false at the end.
    fn fetch(&mut self, skip: u64) -> Result<bool, AuditError> {
        let conditions = Arc::clone(&self.conditions);
        let Some((rarest, others)) = conditions.split_first() else { return Ok(false) };
        while self.buffer.is_empty() && self.after < self.last {
            let mut batch = self.take_batch(rarest, skip)?;
            for keys in others {
                batch = self.common(&batch, keys)?;
            }
            if self.order == Order::Descending {
                batch.reverse();
            }
            self.buffer = batch.into();
        }
        Ok(!self.buffer.is_empty())
    }

    /// Takes the next positions of these keys out of the range. They ascend in either order.
    fn take_batch(&mut self, keys: &[Key], skip: u64) -> Result<Vec<u64>, AuditError> {
        let (after, last, mut found) = (self.after, self.last, Vec::new());
        for key in keys {
            found.extend(self.next_of(key, skip)?);
        }
        found.retain(|seq| after < *seq && *seq <= last);
        found.sort();
        // Beyond its first positions, the batch can lack some of a key that has more.
        let is_all = found.len() < FETCH;
        match self.order {
            Order::Ascending => {
                found.truncate(FETCH);
                self.after = if is_all { last } else { found[FETCH - 1] };
            }
            Order::Descending => {
                found.drain(..found.len().saturating_sub(FETCH));
                self.last = if is_all { after } else { found[0] - 1 };
            }
        }
        Ok(found)
    }

    /// Returns the key's next [`FETCH`] positions in the order of the selection, after `skip` others. They ascend.
    fn next_of(&self, key: &Key, skip: u64) -> Result<Vec<u64>, AuditError> {
        if self.order == Order::Ascending {
            return key.seqs(&self.chain, self.after, skip);
        }
        let end = self.within(key)?.saturating_sub(skip);
        let first = end.saturating_sub(FETCH as u64);
        let mut found = key.seqs(&self.chain, self.after, first)?;
        found.truncate((end - first) as usize);
        Ok(found)
    }

    /// Returns those of the ascending `positions` that one of the keys has.
    fn common(&self, positions: &[u64], keys: &[Key]) -> Result<Vec<u64>, AuditError> {
        let mut common = Vec::new();
        for key in keys {
            let mut rest = positions;
            while let Some(first) = rest.first() {
                let near = key.seqs(&self.chain, first - 1, 0)?;
                let end = near.get(FETCH - 1).unwrap_or(&u64::MAX);
                let (covered, later) = rest.split_at(rest.partition_point(|seq| seq <= end));
                common.extend(covered.iter().filter(|seq| near.binary_search(seq).is_ok()));
                rest = later;
            }
        }
        common.sort();
        Ok(common)
    }
}
