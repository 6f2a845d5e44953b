//! Selects a chain's candidate events for a filter, using only the posting lists.
//!
//! With no conditions, the selection is a plain range. A condition is a list of keys, and matches a
//! position if any of its keys does. Multiple conditions are intersected with a leapfrog join: each
//! condition skips ahead to the next position that the others might match. Two long lists with
//! little overlap can still take many reads, so every read is charged to a budget.

use std::collections::VecDeque;

use authrai_cluster::Direction;

use super::source::{AuditError, Chain};
use crate::limits::{AUDIT_INDEX_READ_COST, AUDIT_POSITIONS_PER_RECORD, AUDIT_TOTAL_BUDGET};

/// The minimum and maximum number of positions fetched per posting list read.
const FETCH_MIN: usize = 256;
const FETCH_MAX: usize = 4_096;

/// The sort order for events or approvals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Oldest first.
    Ascending,
    /// Newest first.
    Descending,
}

impl Order {
    /// Both orders.
    pub const ALL: [Self; 2] = [Self::Ascending, Self::Descending];

    /// Returns the order's query parameter value.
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
    /// The positions of records with this tag.
    Tag(Vec<u8>),
    At(u64),
}

/// The positions `after + 1..=last` of a chain, consumed from one end.
#[derive(Clone)]
struct Range {
    chain: Chain,
    order: Order,
    after: u64,
    last: u64,
}

impl Range {
    const fn is_empty(&self) -> bool {
        self.after >= self.last
    }

    const fn contains(&self, seq: u64) -> bool {
        self.after < seq && seq <= self.last
    }

    /// Returns the next position.
    const fn front(&self) -> u64 {
        match self.order {
            Order::Ascending => self.after + 1,
            Order::Descending => self.last,
        }
    }

    /// Returns the position just before [`Self::front`].
    const fn passed(&self) -> u64 {
        match self.order {
            Order::Ascending => self.after,
            Order::Descending => self.last + 1,
        }
    }

    const fn skip(&mut self, positions: u64) {
        match self.order {
            Order::Ascending => self.after = self.after.saturating_add(positions),
            Order::Descending => self.last = self.last.saturating_sub(positions),
        }
    }

    /// Advances to `seq`, or empties the range if `None`. Returns whether any position was skipped.
    const fn seek(&mut self, seq: Option<u64>) -> bool {
        let skipped = match seq {
            Some(seq) => seq.abs_diff(self.front()),
            None => u64::MAX,
        };
        self.skip(skipped);
        skipped > 0
    }

    const fn seqs(&self) -> std::ops::Range<u64> {
        self.after.saturating_add(1)..self.last.saturating_add(1)
    }

    /// Counts the key's positions in the range.
    fn count(&self, key: &Key) -> Result<u64, AuditError> {
        match key {
            Key::Tag(tag) => self.chain.count(tag, self.seqs()),
            Key::At(seq) => Ok(u64::from(self.contains(*seq))),
        }
    }

    /// Returns up to `limit` of the key's next positions, after skipping `skip`.
    fn find(
        &self,
        key: &Key,
        skip: u64,
        limit: usize,
        budget: &mut u64,
    ) -> Result<Vec<u64>, AuditError> {
        let direction = match self.order {
            Order::Ascending => Direction::Forward,
            Order::Descending => Direction::Backward,
        };
        let positions = match key {
            Key::Tag(tag) => self.chain.seqs(tag, self.seqs(), direction, skip, limit)?,
            Key::At(seq) if skip == 0 && self.contains(*seq) => vec![*seq],
            Key::At(_) => Vec::new(),
        };

        let cost = AUDIT_INDEX_READ_COST + positions.len() as u64 / AUDIT_POSITIONS_PER_RECORD;
        *budget = budget.saturating_sub(cost);
        Ok(positions)
    }
}

/// A read-ahead cursor over one key's positions.
#[derive(Clone)]
struct Cursor {
    key: Key,
    /// The positions that were read ahead, in the order in which the range is consumed.
    ahead: VecDeque<u64>,
    /// Whether `ahead` holds all remaining positions.
    is_drained: bool,
    /// Lookups since the last read. Reading far ahead only pays off if there were many.
    lookups: usize,
}

impl Cursor {
    const fn new(key: Key) -> Self {
        Self { key, ahead: VecDeque::new(), is_drained: false, lookups: 0 }
    }

    /// Returns the key's next position in `range`, which must not be empty.
    fn peek(&mut self, range: &Range, budget: &mut u64) -> Result<Option<u64>, AuditError> {
        while self.ahead.front().is_some_and(|seq| !range.contains(*seq)) {
            self.ahead.pop_front();
        }
        if self.ahead.is_empty() && !self.is_drained {
            self.read(range, budget)?;
        }

        self.lookups += 1;
        Ok(self.ahead.front().copied())
    }

    fn read(&mut self, range: &Range, budget: &mut u64) -> Result<(), AuditError> {
        let lookups = std::mem::take(&mut self.lookups);
        let limit = lookups.saturating_mul(FETCH_MIN).clamp(FETCH_MIN, FETCH_MAX);
        self.ahead = range.find(&self.key, 0, limit, budget)?.into();
        self.is_drained = self.ahead.len() < limit;
        Ok(())
    }
}

/// The result of [`Selection::next`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The next selected position.
    At(u64),
    /// The budget ran out after scanning through this position without finding a match.
    Paused(u64),
    /// No position is left.
    End,
}

/// An iterator over positions in one chain.
#[derive(Clone)]
pub struct Selection {
    range: Range,
    /// How many positions the most selective condition matched at the start. Without conditions,
    /// this is the size of the range.
    rarest: u64,
    /// Sorted rarest first. Keys with no positions are omitted.
    conditions: Vec<Vec<Cursor>>,
}

impl Selection {
    /// Selects the positions in `after + 1..=last` that satisfy every condition, in ascending
    /// order. The keys within a condition must be disjoint.
    pub fn new(
        chain: Chain,
        conditions: Vec<Vec<Key>>,
        after: u64,
        last: u64,
    ) -> Result<Self, AuditError> {
        let range = Range { chain, order: Order::Ascending, after, last };

        // This runs one count per key, which is cheap because a filter has few keys.
        let mut counted = Vec::new();
        for keys in conditions {
            let mut total = 0;
            let mut cursors = Vec::new();
            for key in keys {
                let count = range.count(&key)?;
                total += count;
                if count > 0 {
                    cursors.push(Cursor::new(key));
                }
            }
            counted.push((total, cursors));
        }

        counted.sort_by_key(|(total, _)| *total);
        let rarest = counted.first().map_or(last.saturating_sub(after), |(total, _)| *total);
        Ok(Self {
            range,
            rarest,
            conditions: counted.into_iter().map(|(_, cursors)| cursors).collect(),
        })
    }

    /// Sets the order and skips everything up to and including `after` in that order. Must be
    /// called before `next`.
    pub fn start(&mut self, order: Order, after: Option<u64>) {
        let range = &mut self.range;
        range.order = order;
        match (order, after) {
            (_, None) => {}
            (Order::Ascending, Some(seq)) => range.after = range.after.max(seq.min(range.last)),
            (Order::Descending, Some(seq)) => range.last = range.last.min(seq.saturating_sub(1)),
        }
    }

    /// Counts the positions. Returns `None` if intersecting the conditions would exceed
    /// [`AUDIT_TOTAL_BUDGET`]. Must be called before `start`.
    pub fn total(&self) -> Result<Option<u64>, AuditError> {
        let mut budget = AUDIT_TOTAL_BUDGET;
        if self.conditions.len() < 2 {
            Ok(Some(self.rarest))
        } else {
            self.clone().count(&mut budget)
        }
    }

    fn count(mut self, budget: &mut u64) -> Result<Option<u64>, AuditError> {
        let mut total = 0;
        while *budget > 0 {
            match self.next(budget)? {
                Step::At(_) => total += 1,
                Step::Paused(_) => break,
                Step::End => return Ok(Some(total)),
            }
        }
        Ok(None)
    }

    /// Skips the given number of positions, without reading them if the index allows. Returns false
    /// if the budget runs out.
    pub fn skip(&mut self, positions: u64, budget: &mut u64) -> Result<bool, AuditError> {
        match self.conditions.as_slice() {
            _ if positions == 0 || self.range.is_empty() => {}
            [] => self.range.skip(positions),
            [cursors] if cursors.len() == 1 => {
                let next = self.range.find(&cursors[0].key, positions, 1, budget)?.pop();
                self.range.seek(next);
            }
            _ => {
                let mut left = positions;
                while left > 0 && *budget > 0 && self.next(budget)? != Step::End {
                    left -= 1;
                }
            }
        }
        Ok(*budget > 0)
    }

    /// Returns the next position. Always makes progress, even with no budget left.
    pub fn next(&mut self, budget: &mut u64) -> Result<Step, AuditError> {
        while !self.range.is_empty() {
            if self.leap(budget)? {
                let seq = self.range.front();
                self.range.skip(1);
                return Ok(Step::At(seq));
            }
            if *budget == 0 && !self.range.is_empty() {
                return Ok(Step::Paused(self.range.passed()));
            }
        }
        Ok(Step::End)
    }

    /// Advances to the rarest condition's next position and returns whether all other conditions
    /// match it. On a mismatch, advances to the next position of the condition that failed.
    fn leap(&mut self, budget: &mut u64) -> Result<bool, AuditError> {
        for (nth, cursors) in self.conditions.iter_mut().enumerate() {
            let front = self.range.front();
            let mut nearest = None;
            for cursor in cursors {
                let next = cursor.peek(&self.range, budget)?;
                nearest = next.into_iter().chain(nearest).min_by_key(|seq| seq.abs_diff(front));
            }

            let has_skipped = self.range.seek(nearest);
            if nearest.is_none() || (has_skipped && nth > 0) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
