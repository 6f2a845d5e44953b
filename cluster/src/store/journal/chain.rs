//! A chain's in-memory index: runs in segments, followed by a tail of unsealed records.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use imbl::Vector;

use super::record::{SharedRecord, StoredRecord};
use super::segment::{Entry, Segment};

/// Consecutive records of a chain in one segment.
#[derive(Clone)]
pub(crate) struct Run {
    pub segment: Arc<Segment>,
    /// The first record's position in the chain.
    pub first: u64,
    pub ordinals: Range<u32>,
    /// The fingerprint of the chain's last record in the segment.
    pub fingerprint: u64,
}

impl Run {
    /// Returns a run for each entry in the directory of `segment`.
    pub(super) fn all(
        segment: &Arc<Segment>,
        entries: Vec<Entry>,
    ) -> impl Iterator<Item = (Entry, Run)> {
        let mut next = 0_u32;
        entries.into_iter().map(move |entry| {
            let Entry { first, count, fingerprint, .. } = entry;
            let ordinals = next..next.saturating_add(count);
            next = ordinals.end;
            (entry, Run { segment: segment.clone(), first, ordinals, fingerprint })
        })
    }

    pub(super) fn len(&self) -> u64 {
        self.ordinals.len() as u64
    }

    /// Returns the position after the last record.
    pub(super) fn end(&self) -> u64 {
        self.first + self.len()
    }

    /// Returns the position of the record with `ordinal`.
    pub(super) fn seq(&self, ordinal: u32) -> u64 {
        self.first + u64::from(ordinal - self.ordinals.start)
    }

    /// Returns the positions of this run's placeholders.
    pub(super) fn gaps(&self) -> impl Iterator<Item = Range<u64>> {
        self.segment.footer.lost.iter().filter_map(|lost| {
            let start = lost.start.max(self.ordinals.start);
            let end = lost.end.min(self.ordinals.end);
            (start < end).then(|| self.seq(start)..self.seq(end))
        })
    }

    /// Returns whether the last record is a placeholder, whose fingerprint is meaningless.
    pub(super) fn ends_in_gap(&self) -> bool {
        self.gaps().any(|gap| gap.end == self.end())
    }

    /// Removes and returns the records before position `seq`.
    pub(super) fn split_before(&mut self, seq: u64) -> Run {
        let mut part = self.clone();
        self.advance_to(seq);
        part.ordinals.end = self.ordinals.start;
        part
    }

    /// Drops the records before position `seq` and returns how many there were.
    pub(super) fn advance_to(&mut self, seq: u64) -> u64 {
        let dropped = seq.saturating_sub(self.first).min(self.len());
        self.first += dropped;
        self.ordinals.start += dropped as u32;
        dropped
    }

    /// Removes and returns the leading records that share a block. Returns `None` if the run is
    /// empty.
    pub(super) fn split_block(&mut self) -> Option<Run> {
        if self.ordinals.is_empty() {
            return None;
        }

        let start = self.ordinals.start;
        let (_, block) = self.segment.block_of(start);
        let end = block.end.clamp(start + 1, self.ordinals.end);
        let part = Run { ordinals: start..end, ..self.clone() };
        self.advance_to(part.end());
        Some(part)
    }

    /// Returns this run's records within its `block`.
    pub(super) fn slice<'a>(&self, block: &'a [SharedRecord]) -> &'a [SharedRecord] {
        let (_, ordinals) = self.segment.block_of(self.ordinals.start);
        let start = (self.ordinals.start - ordinals.start) as usize;
        &block[start..start + self.ordinals.len()]
    }
}

/// The records of one chain.
///
/// Positions `first..=head` are readable. After [`Chain::skip_to`], earlier runs are kept until the
/// tail is sealed, because a restart still needs them.
#[derive(Clone)]
pub(crate) struct Chain {
    /// A log index at or after the chain's creation. If the state at a later index does not list
    /// the chain, the chain was deleted.
    pub created_by: u64,
    pub first: u64,
    pub head: u64,
    // Every append clones the chain, so both lists must be cheap to clone.
    runs: Arc<Vec<Run>>,
    tail: Vector<SharedRecord>,
}

impl Chain {
    pub(super) fn new(created_by: u64) -> Chain {
        Chain { created_by, first: 1, head: 0, runs: Arc::default(), tail: Vector::new() }
    }

    /// Returns the unsealed records at or after position `seq`, together with the position of the
    /// first record returned.
    pub(super) fn tail_from(&self, seq: u64) -> (u64, impl Iterator<Item = &SharedRecord>) {
        let first = self.head + 1 - self.tail.len() as u64;
        let skip = seq.saturating_sub(first).min(self.tail.len() as u64);
        (first + skip, (skip as usize..self.tail.len()).map(move |nth| &self.tail[nth]))
    }

    /// Returns the rest of the run that contains position `seq`.
    pub(super) fn run_from(&self, seq: u64) -> Option<Run> {
        self.run_within(seq, &(seq..u64::MAX))
    }

    /// Returns the run that contains position `seq`, clipped to `bounds`.
    pub(super) fn run_within(&self, seq: u64, bounds: &Range<u64>) -> Option<Run> {
        let nth = self.runs.partition_point(|run| run.end() <= seq);
        let mut run = self.runs.get(nth).filter(|run| run.first <= seq)?.clone();
        run.ordinals.end -= run.end().saturating_sub(bounds.end) as u32;
        run.advance_to(bounds.start);
        Some(run)
    }

    /// Returns the runs in the segments whose [`Segment::order`] is within `orders`.
    pub(super) fn runs_in(&self, orders: &RangeInclusive<u64>) -> &[Run] {
        &self.runs[self.indexes(orders)]
    }

    fn indexes(&self, orders: &RangeInclusive<u64>) -> Range<usize> {
        let start = self.runs.partition_point(|run| run.segment.order < *orders.start());
        let end = self.runs.partition_point(|run| run.segment.order <= *orders.end());
        start..end
    }

    pub(super) fn push(&mut self, record: StoredRecord) {
        self.tail.push_back(Arc::new(record));
        self.head += 1;
    }

    /// Returns whether `record` is known to differ from the one at `seq`, without reading from
    /// disk. In a sealed run, only the last record can be checked. If the state machine links its
    /// records, that check covers all earlier ones too.
    pub(super) fn contradicts(&self, seq: u64, record: &StoredRecord) -> bool {
        if record.is_lost() {
            return false;
        }

        let (first, mut tail) = self.tail_from(seq);
        if first == seq
            && let Some(stored) = tail.next()
        {
            return !stored.is_lost() && **stored != *record;
        }

        let Some(run) = self.run_from(seq) else { return false };
        run.len() == 1 && !run.ends_in_gap() && run.fingerprint != record.fingerprint()
    }

    /// Continues the chain at position `first`, which is beyond its head.
    pub(super) fn skip_to(&mut self, first: u64) {
        self.first = first;
        self.head = first - 1;
        self.tail = Vector::new();
    }

    /// Adds a run from the newest segment, and removes its records from the tail. If the run is not
    /// contiguous with the previous one, it replaces all earlier runs.
    pub(super) fn add_run(&mut self, run: Run) {
        if self.runs.last().is_none_or(|last| last.end() != run.first) {
            self.remove_before(u64::MAX);
            self.first = self.first.max(run.first);
        }

        self.tail = {
            let (_, unsealed) = self.tail_from(run.end());
            unsealed.cloned().collect()
        };
        self.head = self.head.max(run.end() - 1);

        run.segment.live.fetch_add(run.len(), Ordering::Relaxed);
        Arc::make_mut(&mut self.runs).push(run);
    }

    /// Replaces the runs in a range of segments with `copy`, which holds the same records. `orders`
    /// selects the segments by [`Segment::order`].
    pub(super) fn replace_runs(&mut self, orders: &RangeInclusive<u64>, mut copy: Run) {
        let indexes = self.indexes(orders);
        // Records may have been removed during the copy.
        let Some(oldest) = self.runs[indexes.clone()].first() else { return };
        copy.advance_to(oldest.first);
        copy.segment.live.fetch_add(copy.len(), Ordering::Relaxed);
        Arc::make_mut(&mut self.runs).splice(indexes, [copy]);
    }

    /// Returns whether any record before position `seq` has yet to be released.
    pub(super) fn starts_before(&self, seq: u64) -> bool {
        self.first < seq || self.runs.first().is_some_and(|run| run.first < seq)
    }

    /// Releases the sealed records before position `seq`.
    pub(super) fn remove_before(&mut self, seq: u64) {
        let runs = Arc::make_mut(&mut self.runs);
        let affected = runs.partition_point(|run| run.first < seq);
        for run in &mut runs[..affected] {
            let dropped = run.advance_to(seq);
            run.segment.live.fetch_sub(dropped, Ordering::Relaxed);
        }

        let emptied = runs.partition_point(|run| run.ordinals.is_empty());
        runs.drain(..emptied);
    }
}
